// Behind nginx, with packaging/proxies/nginx.conf: only its addresses and files are replaced.
import { after } from "node:test"
import assert from "node:assert/strict"
import https from "node:https"
import { spawn } from "node:child_process"
import { once } from "node:events"
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs"
import { tmpdir } from "node:os"
import { join as path } from "node:path"
import { Program, WebSocket, connect, freePort, gateway, join, keys, raw, token, until, within } from "./harness.mjs"
import { certificate } from "./identity.mjs"
import { installed, proxySettings, requireProxy } from "./network.mjs"
import test from "./runner.mjs"

requireProxy("nginx")

const folder = mkdtempSync(path(tmpdir(), "rollcall-"))
after(() => rmSync(folder, { recursive: true }))
const { ca: cert, keyFile: key } = certificate(), secret = path(folder, "secret")
const ca = readFileSync(cert)
writeFileSync(secret, "0123456789abcdef0123456789abcdef")

// Starts nginx before the gateway `a`, and before `b`, if there is one.
async function proxy(t, port, a, b) {
  let shown = proxySettings("nginx")
  const replace = (from, to) => {
    assert.ok(shown.includes(from), `the file has ${from}`)
    shown = shown.replaceAll(from, to)
  }
  replace("server 127.0.0.1:4000 ", `server ${a.http} `)
  if (b) replace("# server 127.0.0.1:4010 ", `server ${b.http} `)
  replace("listen 443 ssl;", `listen 127.0.0.1:${port} ssl;`)
  replace("/etc/ssl/example.org.pem", cert)
  replace("/etc/ssl/example.org.key", key)
  const own = mkdtempSync(path(folder, "nginx-"))
  const places = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"].map(x => `${x}_temp_path ${own}/${x};`).join("\n")
  mkdirSync(path(own, "logs"))
  writeFileSync(path(own, "nginx.conf"), `daemon off; master_process off; pid ${own}/pid; error_log stderr;
    events { worker_connections 256; }
    http { access_log off; ${places}\n${shown}\n}`)
  const child = spawn(installed("nginx"), ["-p", own, "-c", path(own, "nginx.conf")], { stdio: ["ignore", "ignore", "pipe"] })
  let log = ""
  child.stderr.on("data", x => { log += x })
  const exit = once(child, "exit")
  t.after(async () => { child.kill(); await exit })
  await until(async () => {
    if (child.exitCode !== null) throw new Error(`nginx ended: ${log}`)
    return await ask(port, "/presence/health").then(x => x.status === 200, () => false)
  }, "nginx answers")
}

const ask = (port, where, { method = "GET", body, from = "127.0.0.1", headers = {} } = {}) => within(new Promise((resolve, reject) => {
  const request = https.request({ host: "127.0.0.1", port, path: where, method, ca, localAddress: from, agent: false, headers: { ...headers, ...(body ? { "content-type": "application/json" } : {}) } }, answer => {
    let text = ""
    answer.on("data", x => { text += x }).on("end", () => resolve({ status: answer.statusCode, headers: answer.headers, text }))
  })
  request.on("error", reject)
  request.end(body && JSON.stringify(body))
}), where)

class Trusting extends WebSocket {
  constructor(url, protocols) { super(url, protocols, { ca, origin: new URL(url).origin.replace("wss", "https") }) }
}

test("channels, topics with a slash and the page work behind nginx", async t => {
  const port = await freePort()
  const a = await gateway("--origin", `https://127.0.0.1:${port}`, "--trusted-proxy", "127.0.0.1", "--no-tokens")
  await proxy(t, port, a)

  const where = `127.0.0.1:${port}/presence`
  const ada = connect(where, { base: "wss://", transport: Trusting })
  const room = join(ada, "room:a/b", { key: "ada" })
  assert.ok((await room.reply).ok)
  await until(() => keys(room.presence).join() === "ada", "the presence, by WebSocket")

  const topic = await ask(port, "/presence/api/topics/room%3Aa%2Fb?limit=5")
  assert.equal(topic.status, 200, topic.text)
  assert.deepEqual([JSON.parse(topic.text).topic, JSON.parse(topic.text).count], ["room:a/b", 1])
  const poll = await ask(port, "/presence/socket/longpoll?vsn=2.0.0")
  assert.equal(JSON.parse(poll.text).status, 410, "a long poll begins")

  const moved = await ask(port, "/presence")
  assert.deepEqual([moved.status, moved.headers.location], [301, `https://127.0.0.1:${port}/presence/`])
  const page = await ask(port, "/presence/")
  assert.equal(page.status, 200)
  // Browsers send an origin with a module script.
  for (const [, file] of page.text.matchAll(/(?:href|src)="([\w.]+\.(?:js|css|svg))"/g)) {
    const answer = await ask(port, "/presence/" + file, { headers: { origin: `https://127.0.0.1:${port}` } })
    assert.equal(answer.status, 200, file)
  }
  assert.equal((await ask(port, "/presence/metrics")).status, 403)
})

test("a token of 16 KiB works behind nginx, wherever a client puts it", async t => {
  const port = await freePort()
  const a = await gateway("--origin", `https://127.0.0.1:${port}`, "--jwt-secret-file", secret, "--allow", "read, track on room")
  await proxy(t, port, a)
  const jwt = token({ sub: "ada", groups: "g".repeat(12_202) }, { secret: readFileSync(secret) })
  assert.equal(jwt.length, 16_384)
  for (const where of ["/presence/", "/presence/api/topics/room"]) assert.equal((await ask(port, `${where}?token=${jwt}`)).status, 200, where)
  assert.equal((await ask(port, "/presence/api/topics/room", { headers: { authorization: "Bearer " + jwt, apikey: jwt } })).status, 200)
  assert.match((await ask(port, "/presence/socket/longpoll?vsn=2.0.0", { headers: { "x-phoenix-authtoken": jwt } })).text, /"status":410/)
  const ada = connect(`127.0.0.1:${port}/presence`, { base: "wss://", transport: Trusting, authToken: jwt })
  assert.ok((await join(ada, "room").reply).ok)
})

test("nginx sends clients to gateways as soon as they are back", async t => {
  const port = await freePort()
  const start = async name => Program.start(["--name", name, "--http", `127.0.0.1:${await freePort()}`])
  const before = [await start("a"), await start("b")]
  await proxy(t, port, ...before)
  for (const x of before) await x.kill()
  assert.equal((await ask(port, "/presence/health")).status, 502, "nginx has noticed that both are gone")
  for (const x of before) {
    await Program.start(x.args)
  }
  assert.equal((await ask(port, "/presence/health")).status, 200)
})

test("behind nginx one client does not use up the rate of another", async t => {
  const port = await freePort()
  const a = await gateway("--trusted-proxy", "127.0.0.1", "--join-rate", "1", "--no-tokens")
  await proxy(t, port, a)
  const track = options => ask(port, "/presence/api/topics/t/presences", { method: "POST", body: { ttl: "1h" }, ...options })
  // Each request has a connection of its own, and names another address, which nginx does not pass on.
  const statuses = []
  for (let i = 0; i < 50 && !statuses.includes(429); ++i)
    statuses.push((await track({ from: "127.0.0.2", headers: { "x-forwarded-for": `192.0.2.${i}` } })).status)
  assert.ok(statuses.includes(429), "the rate holds for the client, not for a connection")
  assert.equal((await track({ from: "127.0.0.3" })).status, 201)
})

test("with tokens the rate is that of the user", async t => {
  const port = await freePort()
  const a = await gateway("--trusted-proxy", "127.0.0.1", "--join-rate", "1", "--jwt-secret-file", secret)
  await proxy(t, port, a)
  const track = (sub, from) => ask(port, "/presence/api/topics/t/presences", {
    method: "POST", body: { ttl: "1h" }, from,
    headers: { authorization: "Bearer " + token({ sub, topics: { t: ["track"] } }, { secret: readFileSync(secret) }) },
  })
  const statuses = []
  for (let i = 0; i < 50 && !statuses.includes(429); ++i) statuses.push((await track("ada", `127.0.0.${2 + i}`)).status)
  assert.ok(statuses.includes(429), "another address is no other user")
  assert.equal((await track("bob", "127.0.0.2")).status, 201)
})

test("a client that sends the gateway's own URL as its origin, as React Native does, needs the manual's option", async () => {
  const page = readFileSync(process.env.ROLLCALL_DOCS + "/web/authentication.md", "utf8")
  const [, host, origin] = page.match(/React Native[^]*?`wss:\/\/(\S+)`[^]*?`--origin (\S+)`/)
  for (const [args, status] of [[[], 403], [["--origin", origin], 101]]) {
    const a = await gateway(...args)
    assert.equal(await raw(a, { origin: "https://" + host, headers: { host } }).then(() => 101, x => x.status), status)
  }
})
