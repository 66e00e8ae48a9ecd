// The backend of the live room. It serves the page, signs tokens, and announces who comes and goes.
import { createHmac } from "node:crypto"
import { readFileSync } from "node:fs"
import { createServer } from "node:http"
import { createInterface } from "node:readline"
import { Readable } from "node:stream"

const { GATEWAY: gateway = "http://127.0.0.1:4000", PORT: port = 8080 } = process.env
const secret = readFileSync("secret", "utf8").trim(), encode = x => Buffer.from(JSON.stringify(x)).toString("base64url")
function sign(claims) {
  const text = encode({ alg: "HS256" }) + "." + encode({ ...claims, exp: Math.floor(Date.now() / 1000) + 3600 })
  return text + "." + createHmac("sha256", secret).update(text).digest("base64url")
}

const files = { "/": "index.html", "/room.js": "room.js", "/phoenix.js": "node_modules/phoenix/priv/static/phoenix.mjs" }
createServer((request, response) => {
  const [path, query] = request.url.split("?"), name = new URLSearchParams(query).get("name")?.trim().slice(0, 40)
  // This login believes any name. Yours would look at the session of the request.
  if (path === "/login" && name) return response.end(JSON.stringify({ gateway, token: sign({ sub: name.toLowerCase(), name }) }))
  if (!Object.hasOwn(files, path)) return response.writeHead(404).end()
  response.writeHead(200, { "content-type": path === "/" ? "text/html" : "text/javascript" }).end(readFileSync(files[path]))
}).listen(port, "127.0.0.1", () => console.log(`Open http://127.0.0.1:${port}`))

async function call(path, options) {
  const request = new AbortController(), timer = setTimeout(() => request.abort(), 30_000) // until the response begins
  const response = await fetch(gateway + path, { headers: { authorization: "Bearer " + sign({ role: "backend" }) }, signal: request.signal, ...options }).finally(() => clearTimeout(timer))
  return response.ok ? response : Promise.reject(new Error(await response.text()))
}
const announce = (topic, text) => call(`/api/topics/${encodeURIComponent(topic)}/events`,
  { method: "POST", body: JSON.stringify({ event: "notice", payload: { text } }) }).catch(error => console.error(error.message))

async function follow() {
  const input = Readable.fromWeb((await call("/api/changes?prefix=room:")).body)
  for await (const line of createInterface({ input }).on("close", () => input.destroy())) {
    const change = line.startsWith("data:") ? JSON.parse(line.slice(5)) : {}
    if (change.first) await announce(change.topic, `${change.meta.name} is online`)
    if (change.last) await announce(change.topic, `${change.meta.name} went offline`)
  }
}
for (; ; await new Promise(resume => setTimeout(resume, 1000))) await follow().catch(error => console.error(error.message))
