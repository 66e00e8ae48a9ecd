// Bad input and slow clients: the gateway refuses or closes them, counts that, and serves others.
import assert from "node:assert/strict"
import { connect as dial } from "node:net"
import { readFileSync } from "node:fs"
import { LongPoll, connect, gateway, join, keys, metric, push, raw, until, within } from "./harness.mjs"
import test from "./runner.mjs"

// Sends the bytes. Returns what the gateway answers until its first answer or the end.
function send(a, bytes, { until: done = text => text.includes("\r\n\r\n") } = {}) {
  const [host, port] = a.http.split(":")
  return within(new Promise((resolve, reject) => {
    let text = ""
    const socket = dial(Number(port), host, () => socket.write(bytes))
    socket.on("data", chunk => { text += chunk; if (done(text)) { socket.destroy(); resolve(text) } })
    socket.on("close", () => resolve(text))
    socket.on("error", () => resolve(text))
    setTimeout(() => { socket.destroy(); reject(new Error("no answer to " + JSON.stringify(bytes.toString().slice(0, 100)))) }, 50_000).unref()
  }), "an answer")
}

const alive = async a => {
  assert.equal((await fetch(a.url + "/health")).status, 200)
  const s = await raw(a)
  s.say("1", "1", "alive", "phx_join", {})
  assert.equal((await s.reply("1"))[4].status, "ok")
  s.close()
}

test("an invalid message is answered, and its connection goes on", async () => {
  const a = await gateway("--max-message-bytes", "4096")
  const deep = "[".repeat(5000) + "]".repeat(5000)
  const s = await raw(a)
  s.say("1", "1", "t", "phx_join", { key: "ada" })
  assert.equal((await s.reply("1"))[4].status, "ok")
  const bad = [
    "", "x", "{}", "[]", '["1","1","t","phx_join"]', '["1","1",7,"e",{}]', '[{},"1","t","e",{}]',
    '["1","1","t","phx_join",{}', deep.slice(0, 3000), "\0".repeat(100),
    "[null,null,\"t\",\"" + "e".repeat(200) + '",{}]',
    Buffer.from([0, 1, 1, 1, 1, 65, 65, 65, 65]), "[" + " ".repeat(5000) + "]",
  ]
  for (const bytes of bad) {
    const before = s.frames.length
    s.send(bytes)
    await until(() => s.frames.slice(before).find(f => f[4].status === "error"), `an answer to ${String(bytes).slice(0, 40)}`)
  }
  assert.ok(await metric(a, "rollcall_gateway_refused_frames_total") >= bad.length)
  // The channel that sent it learns it, as a join does that is too large.
  s.say("9", "9", "u", "phx_join", { key: "ada", meta: { text: "x".repeat(5000) } })
  const { status, response } = (await s.reply("9"))[4]
  assert.equal(status, "error")
  assert.equal(response.reason, "too_large")
  assert.match(response.message, /4096 bytes/)
  s.say("1", "2", "t", "update", { fine: true })
  assert.equal((await s.reply("2"))[4].status, "ok")
  assert.deepEqual((await a.ask("list", { topic: "t" })).presences.map(p => p.key), ["ada"])
  // Far over the limit, the rest of the message is not read.
  s.send("x".repeat(100_000))
  assert.equal((await within(s.closed, "the close")).code, 1009)
  await alive(a)
})

test("a payload of bytes is refused with the reason, and the channel goes on", async () => {
  const a = await gateway()
  for (const options of [{}, { transport: LongPoll }]) {
    const socket = connect(a, options)
    const { channel, reply } = join(socket, "t", { key: "ada" })
    await reply
    const { error } = await push(channel, "draw", Uint8Array.of(1, 2, 3).buffer)
    assert.match(error.message, /base64/)
    assert.deepEqual(await push(channel, "draw", { bytes: "AQID" }), { ok: {} })
    channel.leave()
  }
})

test("what breaks the protocol of WebSockets ends the connection, with its code", async () => {
  const a = await gateway()
  const upgrade = "GET /socket/websocket?vsn=2.0.0 HTTP/1.1\r\nHost: x\r\nConnection: upgrade\r\nUpgrade: websocket\r\n"
  const good = upgrade + "Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n\r\n"
  const [host, port] = a.http.split(":")
  const socket = dial(Number(port), host), parts = []
  socket.on("data", x => parts.push(x))
  const closed = new Promise(resolve => socket.on("close", resolve))
  socket.write(good)
  await until(() => parts.length > 0, "the upgrade")
  assert.match(parts[0].toString(), /^HTTP\/1\.1 101 .*Sec-WebSocket-Accept: s3pPLMBiTxaQ9kYGzzhZRbK\+xOo=/s)
  parts.length = 0
  socket.write(Buffer.from([0x81, 1, 65])) // not masked
  await within(closed, "the end")
  const close = Buffer.concat(parts)
  assert.deepEqual([...close.subarray(0, 1), ...close.subarray(2, 4)], [0x88, 1002 >> 8, 1002 & 255])
  assert.match(await send(a, upgrade + "Sec-WebSocket-Version: 8\r\nSec-WebSocket-Key: x\r\n\r\n"), /^HTTP\/1\.1 426 .*Sec-WebSocket-Version: 13/s)
  assert.match(await send(a, upgrade + "Sec-WebSocket-Version: 13\r\n\r\n"), /^HTTP\/1\.1 400 /)
  await alive(a)
})

test("joins and updates with a bad payload are refused, each with its own error", async () => {
  const a = await gateway()
  const s = await raw(a)
  let n = 0
  const refused = async (topic, event, payload) => {
    const ref = String(++n)
    s.say(ref, ref, topic, event, payload)
    const reply = (await s.reply(ref))[4]
    assert.equal(reply.status, "error")
    if (topic !== "phoenix") assert.ok(reply.response.message, `${reply.response.reason} has no message`)
    return reply.response.reason
  }
  assert.equal(await refused("", "phx_join", {}), "bad_topic")
  assert.equal(await refused("t".repeat(1025), "phx_join", {}), "too_large")
  assert.equal(await refused("t", "phx_join", []), "bad_payload")
  assert.equal(await refused("t", "phx_join", null), "bad_payload")
  assert.equal(await refused("t", "phx_join", { track: "no" }), "bad_payload")
  assert.equal(await refused("t", "phx_join", { key: 7 }), "bad_key")
  assert.equal(await refused("t", "phx_join", { key: "" }), "bad_key")
  assert.equal(await refused("t", "phx_join", { key: "k".repeat(1025) }), "too_large")
  assert.equal(await refused("t", "phx_join", { meta: [] }), "bad_meta")
  assert.equal(await refused("t", "phx_join", { meta: { n: 2 ** 63 } }), "bad_meta")
  assert.equal(await refused("t", "phx_join", { meta: { s: "x".repeat(70_000) } }), "too_large")
  assert.equal(await refused("phoenix", "phx_join", {}), "unmatched topic")
  s.say("j", "j", "t", "phx_join", { key: "k" })
  assert.equal((await s.reply("j"))[4].status, "ok")
  s.say("j", "u", "t", "nonsense", {})
  assert.equal((await s.reply("u"))[4].status, "ok") // an event of the application
  s.say("j", "w", "t", "phx_nonsense", {})
  assert.equal((await s.reply("w"))[4].response.reason, "unknown_event")
  s.say("j", "v", "t", "update", "x")
  assert.equal((await s.reply("v"))[4].response.reason, "bad_meta")
  for (const [event, payload, message] of [["wave", [], /object/], ["presence_list", [], /object/],
    ["presence_list", { after: 1 }, /after/], ["presence_list", { limit: 0 }, /limit/]]) {
    s.say("j", String(++n), "t", event, payload)
    assert.match((await s.reply(String(n)))[4].response.message, message)
  }
})

test("operations past a limit get an error reply, and are counted", async () => {
  const a = await gateway("--max-channels", "3", "--join-rate", "10", "--update-rate", "5", "--max-connections", "20")
  const socket = connect(a)
  const replies = await Promise.all([1, 2, 3, 4].map(i => join(socket, "t" + i).reply))
  assert.deepEqual(replies.map(r => r.error?.reason ?? "ok"), ["ok", "ok", "ok", "limit_reached"])
  const s = await raw(a)
  for (let i = 0; i < 50; ++i) s.say(String(i), String(i), "t", "phx_join", { key: "k" })
  await s.reply("49")
  const refused = s.frames.filter(f => f[3] === "phx_reply" && f[4].response.reason === "limit_reached").length
  assert.ok(refused >= 20, `${refused} of 50 joins in a burst are refused`)
  for (let i = 0; i < 30; ++i) s.say(null, "b" + i, "t", "broadcast", {})
  await s.reply("b29")
  assert.ok(await metric(a, "rollcall_gateway_refused_rate_total") >= 20)
  assert.equal(await metric(a, "rollcall_gateway_refused_channels_total") >= 1, true)
  const many = []
  for (let i = 0; i < 40; ++i) many.push(raw(a).catch(error => error))
  const results = await Promise.all(many)
  assert.ok(results.some(x => x instanceof Error), "connections beyond the limit are refused")
  results.forEach(x => x instanceof Error || x.terminate())
  await until(() => alive(a).then(() => true, () => false), "it serves again")
  assert.ok(await metric(a, "rollcall_gateway_refused_connections_total") >= 1)
})

test("requests that a proxy might interpret differently are refused", async () => {
  const a = await gateway()
  const get = "GET /health HTTP/1.1\r\nHost: x\r\n"
  for (const bytes of [
    "POST /health HTTP/1.1\r\nHost: x\r\nContent-Length: 5\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\nGET /metrics HTTP/1.1\r\nHost: x\r\n\r\n",
    "POST /health HTTP/1.1\r\nHost: x\r\nContent-Length: 5\r\nContent-Length: 6\r\n\r\nabcdef",
    "POST /health HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked, identity\r\n\r\n0\r\n\r\n",
    "POST /health HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: xchunked\r\n\r\n0\r\n\r\n",
    "POST /health HTTP/1.1\r\nHost: x\r\nContent-Length: -1\r\n\r\n",
    "POST /health HTTP/1.1\r\nHost: x\r\nContent-Length: 1e3\r\n\r\n",
    "GET /health HTTP/1.1\r\n\r\n",
    get + "Host: y\r\n\r\n",
    get + "X : y\r\n\r\n",
    get + " folded: y\r\n\r\n",
    get + "X-Long: " + "y".repeat(70_000) + "\r\n\r\n",
    "GET http://x HTTP/1.1\r\nHost: x\r\n\r\n",
    "GET /%zz HTTP/1.1\r\nHost: x\r\n\r\n",
    "GET /health HTTP/3.9\r\nHost: x\r\n\r\n",
    "\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03",
    "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n",
    "POST /socket/longpoll?vsn=2.0.0 HTTP/1.1\r\nHost: x\r\nContent-Length: 99999999999\r\n\r\n",
    "GET /socket/websocket?vsn=2.0.0 HTTP/1.1\r\nHost: x\r\nConnection: upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Version: 13\r\nSec-WebSocket-Key: x\r\n\r\nGET /metrics HTTP/1.1\r\nHost: x\r\n\r\n",
  ]) {
    const text = await send(a, bytes)
    assert.doesNotMatch(text, /^HTTP\/1\.1 2/, JSON.stringify(bytes.slice(0, 120)))
    assert.equal(text.match(/^HTTP\/1\.1 /gm)?.length ?? 0, text ? 1 : 0, text)
  }
  await alive(a)
})

test("connections with incomplete requests are closed", async () => {
  const a = await gateway("--handshake-timeout", "1s")
  for (const bytes of ["", "GET /he", "GET /health HTTP/1.1\r\nHost: x\r\nX-", "POST /health HTTP/1.1\r\nHost: x\r\nContent-Length: 10\r\n\r\nabc"])
    await send(a, bytes, { until: () => false })
  await alive(a)
})

test("a client that never reads is resynced, then closed, and costs little memory", { timeout: 5 * 60_000 }, async () => {
  const a = await gateway("--max-waiting-bytes", "65536", "--send-timeout", "2s", "--update-rate", "100000", "--message-rate", "100000")
  const [host, port] = a.http.split(":")
  const mute = dial(Number(port), host)
  mute.pause()
  mute.on("error", () => {})
  mute.write("GET /socket/websocket?vsn=2.0.0 HTTP/1.1\r\nHost: x\r\nConnection: upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Version: 13\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n\r\n")
  const frame = text => {
    const data = Buffer.from(text)
    const head = data.length < 126 ? Buffer.from([0x81, 0x80 | data.length, 0, 0, 0, 0]) : Buffer.from([0x81, 0xfe, data.length >> 8, data.length & 255, 0, 0, 0, 0])
    return Buffer.concat([head, data])
  }
  await until(async () => (await metric(a, "rollcall_gateway_connections")) >= 2, "the upgrade")
  await new Promise(resolve => setTimeout(resolve, 300))
  mute.write(frame('["1","1","t","phx_join",{"track":false}]'))
  await until(async () => (await metric(a, "rollcall_gateway_listeners")) === 1, "the join")
  const busy = await raw(a)
  busy.say("1", "1", "t", "phx_join", { key: "busy" })
  await busy.reply("1")
  const memory = () => Number(/VmRSS:\s+(\d+)/.exec(readFileSync(`/proc/${a.ready.pid}/status`, "utf8"))[1])
  const before = memory()
  const fill = "x".repeat(20_000)
  let n = 0
  await until(async () => {
    for (let i = 0; i < 20; ++i) busy.say("1", "u" + n, "t", "update", { n: n++, fill })
    await busy.reply("u" + (n - 1))
    busy.frames.length = 0
    return (await metric(a, "rollcall_gateway_closed_slow_total")) === 1
  }, "the slow one is closed")
  assert.ok(await metric(a, "rollcall_gateway_resyncs_total") >= 1)
  assert.ok(memory() - before < 100_000, `grew by ${memory() - before} KiB`)
  mute.destroy()
  await alive(a)
})

test("a client that reads late gets complete frames in order, with pongs between them", { timeout: 5 * 60_000 }, async () => {
  const a = await gateway("--max-waiting-bytes", "33554432", "--update-rate", "100000", "--message-rate", "100000")
  const late = await raw(a), busy = await raw(a)
  late.say("1", "1", "t", "phx_join", { track: false })
  await late.reply("1")
  busy.say("1", "1", "t", "phx_join", { key: "busy" })
  await busy.reply("1")
  let pongs = 0
  late.on("pong", () => ++pongs)
  late.pause()
  // More than the buffers of both kernels hold, so that a frame is sent in part.
  const fill = "x".repeat(20_000)
  for (let i = 0; i < 1000; ++i) {
    busy.say("1", "b" + i, "t", "broadcast", { i, fill })
    if (i % 20 === 19) late.ping()
  }
  await busy.reply("b999")
  late.resume()
  const heard = () => late.frames.filter(f => f[3] === "broadcast").map(f => f[4].i)
  await until(() => late.failed || (heard().length === 1000 && pongs >= 1), "all that was said")
  assert.equal(late.failed, undefined)
  assert.deepEqual(heard(), Array.from({ length: 1000 }, (_, i) => i))
  assert.equal(await metric(a, "rollcall_gateway_broadcasts_dropped_total"), 0)
})

// The gateway used the connection of a poll after the next request had made a WebSocket of it.
test("a WebSocket on the connection of a long poll ends nothing but itself", async () => {
  const a = await gateway()
  const { token } = await (await fetch(a.url + "/socket/longpoll?vsn=2.0.0")).json()
  assert.ok(token)
  const host = "HTTP/1.1\r\nHost: " + a.http + "\r\n"
  const both = "GET /socket/longpoll?vsn=2.0.0&token=" + encodeURIComponent(token) + " " + host + "\r\n"
    + "GET /socket/websocket?vsn=2.0.0 " + host + "Connection: upgrade\r\nUpgrade: websocket\r\n"
    + "Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n\r\n"
  const text = await send(a, both, { until: x => x.includes(" 101 ") || x.includes(" 400 ") })
  assert.match(text, / 101 | 400 /)
  await alive(a)
})
