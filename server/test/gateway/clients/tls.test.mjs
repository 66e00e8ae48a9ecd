// HTTPS and WSS by the gateway itself.
import { after } from "node:test"
import assert from "node:assert/strict"
import https from "node:https"
import tls from "node:tls"
import { execFileSync, spawn } from "node:child_process"
import { once } from "node:events"
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs"
import { tmpdir } from "node:os"
import { join as path } from "node:path"
import { Program, WebSocket, connect, gateway, join, keys, raw, until, within } from "./harness.mjs"
import { certificate } from "./identity.mjs"
import test from "./runner.mjs"

const folder = mkdtempSync(path(tmpdir(), "rollcall-"))
after(() => rmSync(folder, { recursive: true }))
const { ca: cert, keyFile: key } = certificate()
const ca = readFileSync(cert)

class Trusting extends WebSocket {
  constructor(url, protocols) { super(url, protocols, { ca }) }
}

const get = (a, where) => within(new Promise((resolve, reject) => {
  const [host, port] = a.http.split(":")
  https.get({ host, port, path: where, ca }, answer => {
    let text = ""
    answer.on("data", x => { text += x }).on("end", () => resolve({ status: answer.statusCode, headers: answer.headers, text }))
  }).on("error", reject)
}), where)

test("the page, the HTTP interface and channels work over TLS", async () => {
  const a = await gateway("--http-cert", cert, "--http-key", key)
  const health = await get(a, "/health")
  assert.deepEqual([health.status, JSON.parse(health.text).status], [200, "ok"])
  const page = await get(a, "/")
  assert.equal(page.status, 200)
  assert.match(page.headers["content-security-policy"], /default-src 'none'/)

  const sockets = ["ada", "bob"].map(() => connect(a, { base: "wss://", transport: Trusting }))
  const all = sockets.map((s, i) => join(s, "room", { key: ["ada", "bob"][i] }))
  for (const x of all) assert.ok((await x.reply).ok)
  for (const x of all) await until(() => keys(x.presence).join() === "ada,bob", "each sees both")
  const big = { text: "x".repeat(100_000) } // many TLS records
  const heard = []
  all[1].channel.on("broadcast", payload => heard.push(payload))
  all[0].channel.push("broadcast", big)
  await until(() => heard.length === 1, "the broadcast")
  assert.deepEqual(heard[0], big)
  sockets[0].disconnect()
  await until(() => keys(all[1].presence).join() === "bob", "the leave")
})

test("connections without TLS are closed, and others are still served", async () => {
  const a = await gateway("--http-cert", cert, "--http-key", key, "--handshake-timeout", "500ms")
  await assert.rejects(fetch(`http://${a.http}/health`))
  await assert.rejects(raw(a))
  const [host, port] = a.http.split(":")
  // an old version of TLS, and a client that says nothing
  await assert.rejects(new Promise((resolve, reject) =>
    tls.connect({ host, port, ca, minVersion: "TLSv1", maxVersion: "TLSv1.1" }, resolve).on("error", reject)))
  const silent = tls.connect({ host, port, ca })
  silent.on("error", () => {})
  await within(new Promise(resolve => silent.on("close", resolve).resume()), "the end of a client that says nothing")
  assert.equal((await get(a, "/health")).status, 200)
})

test("an invalid certificate or key is refused at the start", async () => {
  const bad = path(folder, "bad.pem"), other = path(folder, "other.pem")
  writeFileSync(bad, "no certificate")
  execFileSync("openssl", ["genpkey", "-algorithm", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-out", other], { stdio: "ignore" })
  for (const args of [["--http-cert", cert], ["--http-key", key], ["--http-cert", bad, "--http-key", key], ["--http-cert", cert, "--http-key", bad],
    ["--http-cert", cert, "--http-key", other], ["--http-cert", path(folder, "none"), "--http-key", key]])
    await assert.rejects(Program.start(["--name", "a", ...args]), /http-cert|http-key/, args.join(" "))
})

test("a client that stops reading gets every record whole when it reads on", async t => {
  const a = await gateway("--http-cert", cert, "--http-key", key, "--max-waiting-bytes", "100000000")
  const socket = new Trusting(`wss://${a.http}/socket/websocket?vsn=2.0.0`)
  t.after(() => socket.terminate())
  const frames = []
  socket.on("message", data => frames.push(JSON.parse(data)))
  await within(new Promise(resolve => socket.on("open", resolve)), "the upgrade")
  socket.send(JSON.stringify(["1", "1", "room", "phx_join", { track: false }]))
  await until(() => frames.length === 2, "the reply and the state")
  socket.pause()
  const payloads = Array.from({ length: 600 }, (_, n) => ({ n, text: String(n % 10).repeat(n % 3 === 0 ? 60_000 : n) }))
  for (const payload of payloads) assert.ok((await a.ask("broadcast", { topic: "room", event: "news", payload })).ok)
  socket.resume()
  await until(() => frames.length === 602, "all events")
  assert.deepEqual(frames.slice(2).map(f => f[4]), payloads)
})

test("the gateway sends close_notify before it closes a connection", async t => {
  const a = await gateway("--http-cert", cert, "--http-key", key)
  // Node.js does not report the alert.
  async function request(version, status, line, ...headers) {
    const child = spawn("openssl", ["s_client", "-connect", a.http, version, "-quiet", "-state"]), exit = once(child, "close")
    t.after(() => child.kill())
    let output = "", log = ""
    child.stdout.on("data", x => { output += x })
    child.stderr.on("data", x => { log += x })
    child.stdin.write([line + " HTTP/1.1", "Host: " + a.http, ...headers, "", ""].join("\r\n"))
    await until(() => output.startsWith("HTTP/1.1 " + status), line)
    return async () => {
      await within(exit, "the close")
      assert.match(log, /alert read:warning:close notify/, `${version} ${line}: ${log}`)
    }
  }
  const checks = await Promise.all(["-tls1_2", "-tls1_3"].flatMap(version => [
    [200, "GET /", "Connection: close"], [200, "GET /health"], [200, "GET /api/changes?prefix="],
    [413, "POST /api/broadcast", "Content-Length: 9000000"],
    [101, "GET /socket/websocket", "Connection: Upgrade", "Upgrade: websocket", "Sec-WebSocket-Version: 13", "Sec-WebSocket-Key: a2V5"],
  ].map(x => request(version, ...x))))
  await a.stop()
  for (const check of checks) await check()
})
