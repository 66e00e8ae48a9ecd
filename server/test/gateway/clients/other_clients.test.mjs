// Clients other than phoenix.js, unmodified from npm: those of version 1 of the serializer, and
// Supabase's realtime-js.
import assert from "node:assert/strict"
import { createRequire } from "node:module"
import { RealtimeClient } from "@supabase/realtime-js"
import { Program, WebSocket, connect, gateway, join, keys, metas, patience, end, push, token, until, within } from "./harness.mjs"
import { file } from "./identity.mjs"
import test from "./runner.mjs"

const require = createRequire(import.meta.url)
const old = { "phoenix-socket": require("phoenix-socket"), "phoenix-channels": require("phoenix-channels") }

// phoenix-socket asks for a browser. Its long polls need XMLHttpRequest, here by fetch.
globalThis.window = globalThis
globalThis.XMLHttpRequest = class {
  open(method, url) { Object.assign(this, { method, url, headers: {} }) }
  setRequestHeader(name, value) { this.headers[name] = value }
  async send(body) {
    try {
      const answer = await fetch(this.url, { method: this.method, headers: this.headers, body: body ?? undefined })
      this.responseText = await answer.text()
      this.readyState = 4
      this.onreadystatechange()
    } catch { this.onerror?.() }
  }
}

// Joins with a client of version 1, and follows the presences as its documentation says.
function join1({ Presence }, socket, topic, params) {
  const channel = socket.channel(topic, params)
  const x = { channel, state: {}, left: [] }
  channel.on("presence_state", state => { x.state = Presence.syncState(x.state, state) })
  channel.on("presence_diff", diff => { x.state = Presence.syncDiff(x.state, diff, undefined, key => x.left.push(key)) })
  x.reply = within(new Promise(resolve => {
    channel.join().receive("ok", ok => resolve({ ok })).receive("error", error => resolve({ error }))
  }), `the reply to the join of ${topic}`)
  return x
}

for (const [name, library, transport] of [
  ["phoenix-channels", old["phoenix-channels"], undefined],
  ["phoenix-socket", old["phoenix-socket"], WebSocket],
  ["phoenix-socket by long poll", old["phoenix-socket"], old["phoenix-socket"].LongPoll],
])
  test(`${name} joins, updates, speaks and leaves beside phoenix.js`, async t => {
    const a = await gateway()
    const bob = connect(a), socket = new library.Socket(`ws://${a.http}/socket`, { transport, reconnectAfterMs: () => 100, timeout: patience })
    socket.connect()
    t.after(() => { bob.disconnect(); end(socket) })
    const x = join1(library, socket, "room", { key: "ada", meta: { n: 1 } })
    assert.equal((await x.reply).ok.key, "ada")
    const y = join(bob, "room", { key: "bob" })
    await y.reply
    await until(() => Object.keys(x.state).sort().join() === "ada,bob" && keys(y.presence).length === 2, "both see both")
    const heard = []
    x.channel.on("said", m => heard.push(m))
    y.channel.on("said", m => heard.push(m))
    assert.ok((await push(x.channel, "update", { n: 2 })).ok.ref)
    await until(() => metas(y.presence, "ada")[0].n === 2, "the update")
    await push(x.channel, "said", { by: "ada" })
    await push(y.channel, "said", { by: "bob", digits: 12.917521550408111 })
    await until(() => heard.length === 2, "both events")
    assert.deepEqual(heard, [{ by: "ada" }, { by: "bob", digits: 12.917521550408111 }])
    assert.equal((await push(x.channel, "update", 7)).error.reason, "bad_meta")
    bob.disconnect()
    await until(() => x.left.includes("bob"), "the leave of bob")
    // A second join of the same page takes the place of the first, which learns of its end.
    const closed = new Promise(resolve => x.channel.onClose(resolve))
    x.channel.leave()
    await within(closed, "the end of the channel")
    await until(async () => (await a.ask("count", { topic: "room" })).count === 0, "the leave")
  })

const realtime = (where, options = {}) => new RealtimeClient(`ws://${where.http}/socket`, {
  transport: WebSocket, params: { apikey: "any" }, timeout: patience, reconnectAfterMs: () => 100, ...options,
})
const subscribe = channel => within(new Promise((resolve, reject) => {
  channel.subscribe((status, error) => (status === "SUBSCRIBED" ? resolve() : reject(error ?? new Error(status))))
}), "SUBSCRIBED")

for (const vsn of ["2.0.0", "1.0.0"])
  test(`realtime-js with vsn ${vsn}: presence and broadcast, on two gateways`, async t => {
    const a = await gateway(), b = await Program.start(["--name", "b", "--seed", a.ready.listen])
    const ada = realtime(a, { vsn }), bob = realtime(b, { vsn })
    t.after(() => Promise.all([ada.disconnect(), bob.disconnect()]))
    const heard = { ada: [], bob: [] }, seen = []
    const x = ada.channel("room", { config: { presence: { key: "ada" }, broadcast: { self: true, ack: true } } })
      .on("broadcast", { event: "cursor" }, m => heard.ada.push(m.payload))
      .on("presence", { event: "join" }, ({ key, newPresences }) => seen.push([key, newPresences[0].mood]))
      .on("presence", { event: "leave" }, ({ key }) => seen.push([key]))
    const y = bob.channel("room", { config: { presence: { key: "bob" } } })
      .on("broadcast", { event: "*" }, m => heard.bob.push(m.payload))
      .on("presence", { event: "sync" }, () => {})
    await Promise.all([subscribe(x), subscribe(y)])
    // Nobody is present who has not asked for it.
    assert.equal((await a.ask("count", { topic: "realtime:room" })).count, 0)
    assert.equal(await x.track({ mood: "calm" }), "ok")
    assert.equal(await y.track({ mood: "new" }), "ok")
    await until(() => seen.some(([key]) => key === "bob") && y.presenceState().ada, "both see both")
    assert.equal(y.presenceState().ada[0].mood, "calm")
    assert.equal(await y.track({ mood: "old" }), "ok")
    await until(() => x.presenceState().bob[0].mood === "old", "the update")
    // The gateways have found each other when a broadcast arrives.
    await until(async () => {
      assert.equal(await x.send({ type: "broadcast", event: "cursor", payload: { warm: "up" } }), "ok")
      return heard.bob.length > 0
    }, "the first broadcast")
    await x.send({ type: "broadcast", event: "cursor", payload: { x: 1.5, text: "é" } })
    await until(() => heard.bob.at(-1).x, "the broadcast")
    assert.deepEqual(heard.bob.at(-1), { x: 1.5, text: "é" })
    await until(() => heard.ada.at(-1)?.x, "its own broadcast")
    assert.equal(await y.untrack(), "ok")
    await until(() => Object.keys(x.presenceState()).join() === "ada", "the leave")
    assert.deepEqual(seen.at(-1), ["bob"])
    assert.deepEqual(await x.httpSend("cursor", { by: "http" }), { success: true })
    await until(() => heard.bob.at(-1).by === "http", "the broadcast by HTTP")
    // Before `subscribe`, the client sends by HTTP itself.
    const early = bob.channel("other")
    const listener = ada.channel("other").on("broadcast", { event: "hello" }, m => heard.ada.push(m.payload))
    await subscribe(listener)
    assert.equal(await early.send({ type: "broadcast", event: "hello", payload: { early: true } }), "ok")
    await until(() => heard.ada.at(-1).early, "the early broadcast")
    assert.equal(await ada.removeChannel(x), "ok")
    await until(async () => (await b.ask("count", { topic: "realtime:room" })).count === 0, "ada has left")
  })

test("realtime-js learns that there are no tables, and stays in its channel", async t => {
  const a = await gateway()
  const client = realtime(a), told = []
  t.after(() => client.disconnect())
  const x = client.channel("room").on("system", {}, m => told.push(m))
    .on("postgres_changes", { event: "*", schema: "public", table: "messages" }, () => {})
  await subscribe(x)
  await until(() => told.length > 0, "the message")
  assert.equal(told[0].status, "error")
  assert.equal(await x.track({}), "ok")
})

test("realtime-js hears that no replication will be ready, and joins although it waits for tables", async t => {
  const a = await gateway(), client = realtime(a), told = []
  t.after(() => { client.disconnect(); return a.stop() })
  await subscribe(client.channel("room", { config: { broadcast: { replication_ready: true } } }).on("system", {}, m => told.push(m)))
  await until(() => told.length > 0, "the event")
  assert.deepEqual(told.map(x => [x.extension, x.status]), [["system", "error"]])
  await subscribe(client.channel("hall", { config: { postgres_changes_options: { wait: true } } })
    .on("postgres_changes", { event: "*", schema: "public" }, () => {}))
})

test("realtime-js shows its token in the join, and later ones", async t => {
  const secret = "0123456789abcdef0123456789abcdef"
  const a = await gateway("--jwt-secret-file", file(secret))
  const sign = (sub, seconds, topics = { "realtime:*": ["read", "track", "broadcast"] }) =>
    token({ sub, exp: Math.floor(Date.now() / 1000) + seconds, topics }, { secret })
  const none = realtime(a)
  t.after(() => none.disconnect())
  await assert.rejects(subscribe(none.channel("room")), /unauthorized/)
  await none.disconnect()

  let current = sign("ada", 6)
  const ada = realtime(a, { accessToken: async () => current })
  t.after(() => ada.disconnect())
  await ada.setAuth()
  const x = ada.channel("room")
  await subscribe(x)
  assert.equal(await x.track({ n: 1 }), "ok")
  const [{ key, ref }] = (await a.ask("list", { topic: "realtime:room" })).presences
  assert.equal(key, "ada")
  // The connection outlives the first token.
  current = sign("ada", 3600)
  await ada.setAuth()
  await new Promise(resolve => setTimeout(resolve, 7000))
  assert.equal(await x.track({ n: 2 }), "ok")
  const [now] = (await a.ask("list", { topic: "realtime:room" })).presences
  assert.equal(now.prev_ref, ref)
})
