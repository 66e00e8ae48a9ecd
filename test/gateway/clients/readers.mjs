// The "last seen" readers of docs/following.md, as real processes.
import { spawn } from "node:child_process"
import { createInterface } from "node:readline"
import { manualBlocks } from "./identity.mjs"

export const languages = ["JavaScript", "Python"]

// Returns the rows that the reader saves: [key, null] for online, and [key, time] for offline.
export function lastSeenReader(t, language, url, topic = "online", { token, ca } = {}) {
  const code = manualBlocks("Last seen", "following.md")[languages.indexOf(language)]
    .replace("http://127.0.0.1:4000", url).replace("topic=online", "topic=" + topic + (token ? "&token=" + token : ""))
  const [program, ...args] = language === "Python" ? ["python3", "-c"] : [process.execPath, "--input-type=module", "-e"]
  const env = { ...process.env, no_proxy: "*", ...ca && { NODE_EXTRA_CA_CERTS: ca, SSL_CERT_FILE: ca } }
  const child = spawn(program, [...args, code], { stdio: ["ignore", "pipe", "inherit"], env })
  t.after(() => child.kill("SIGKILL"))
  const rows = []
  createInterface({ input: child.stdout }).on("line", line => rows.push(JSON.parse(line)))
  return { rows }
}
