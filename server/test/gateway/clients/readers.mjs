// The "last seen" readers of docs/web/backends.md, as real processes.
import { spawn } from "node:child_process"
import { createInterface } from "node:readline"
import { manualFile } from "./identity.mjs"

export const languages = ["JavaScript", "Python"]

// Gives a reader a database that has these contents. In JavaScript, a leave takes longer to write than a join.
function withDatabase(code, { online, known }) {
  const keys = JSON.stringify(online)
  return code.replace("[new Set(), 0]", `[new Set(${keys}), ${known}]`).replace("return set(), 0", `return set(${keys}), ${known}`)
    .replace("known => {}", "known => console.log(known)").replace("    pass\n", "    print(known, flush=True)\n")
    .replace(/console\.log\(JSON.*\)\)/, "new Promise(resume => setTimeout(resume, lastSeen ? 300 : 0)).then(() => $&)")
}

// Returns the rows that the reader saves: [key, null] for online, and [key, time] for offline.
export function lastSeenReader(t, language, url, topic = "online", { token, ca, database } = {}) {
  const source = manualFile(`docs/web/last_seen.${language === "Python" ? "py" : "mjs"}`)
  const code = source
    .replace("http://127.0.0.1:4000", url).replace("topic=online", "topic=" + topic + (token ? "&token=" + token : ""))
  const [program, ...args] = language === "Python" ? ["python3", "-c"] : [process.execPath, "--input-type=module", "-e"]
  const env = { ...process.env, no_proxy: "*", ...ca && { NODE_EXTRA_CA_CERTS: ca, SSL_CERT_FILE: ca } }
  const child = spawn(program, [...args, database ? withDatabase(code, database) : code], { stdio: ["ignore", "pipe", "inherit"], env })
  t.after(() => child.kill("SIGKILL"))
  const rows = []
  createInterface({ input: child.stdout }).on("line", line => {
    if (line.startsWith("[")) rows.push(JSON.parse(line))
    else database.known = Number(line)
  })
  return { rows, child }
}
