// What the backend of an application tells browsers, on all gateways: by HTTP and by JSON Lines.
import assert from "node:assert/strict"
import { createRequire } from "node:module"
import { LongPoll, WebSocket, ask, connect, end, gateway, join, keys, metric, patience, token, until, within } from "./harness.mjs"
import { file } from "./identity.mjs"
import { linkedPair } from "./network.mjs"
import test from "./runner.mjs"

const phoenixChannels = createRequire(import.meta.url)("phoenix-channels")

test("the backend sends events to a topic on all gateways, in order", async t => {
  const [a, b] = await linkedPair(t)
  const heard = [[], []]
  for (const [i, where] of [a, b].entries()) {
    const socket = connect(where)
    const x = join(socket, "room:1", { track: i === 0, key: "ada" })
    await x.reply
    x.channel.on("news", m => heard[i].push(m))
  }
  const news = [{ n: 12.917521550408111, id: 2 ** 53 }, { text: "half \ud83d" }, {}]
  for (const payload of news)
    assert.equal((await ask(a, "POST", "/api/topics/room%3A1/events", { event: "news", payload })).status, 202)
  await until(() => heard.every(x => x.length === 3), "both hear all")
  assert.deepEqual(heard[0], [news[0], { text: "half \ufffd" }, {}])
  assert.deepEqual(heard[1], heard[0])
  assert.ok((await b.ask("broadcast", { topic: "room:1", event: "news", payload: { from: "lines" } })).ok)
  await until(() => heard.every(x => x.at(-1).from === "lines"), "JSON Lines, too")
  for (const [body, error] of [
    [{ event: "phx_close" }, "bad_option"], [{}, "bad_option"], [{ event: "e", payload: 7 }, "bad_frame"],
    ["{", "bad_json"], ["[]", "bad_json"], [{ event: "e", payload: { x: "x".repeat(1_048_500) } }, "too_large"],
  ]) assert.equal((await ask(a, "POST", "/api/topics/room%3A1/events", body)).error, error)
  assert.equal((await a.ask("broadcast", { topic: "", event: "e" })).error, "bad_topic")
  assert.equal((await ask(a, "GET", "/api/topics/room%3A1/events")).status, 405)
})

test("a user is disconnected on all gateways, and stays away", async t => {
  const [a, b] = await linkedPair(t, { args: ["--leave-grace", "1h"] })
  const watcher = connect(a)
  const w = join(watcher, "room", { key: "bob" })
  await w.reply
  const closed = []
  const clients = [[a, WebSocket], [b, WebSocket], [b, LongPoll]].map(([where, transport]) => {
    const socket = connect(where, { transport })
    const x = join(socket, "room", { key: "ada" })
    x.channel.onClose(() => closed.push(transport.name))
    return x
  })
  // This one connects again whatever the gateway says, but has nothing to join.
  const old = new phoenixChannels.Socket(`ws://${b.http}/socket`, { reconnectAfterMs: () => 50, timeout: patience })
  old.connect()
  t.after(() => end(old))
  const channel = old.channel("room", { key: "ada" })
  await within(new Promise(resolve => channel.join().receive("ok", resolve)), "the join")
  await Promise.all(clients.map(x => x.reply))
  await until(() => w.presence.state.ada?.metas.length === 4, "ada four times")
  let joins = 0
  w.presence.onJoin(() => ++joins)
  assert.equal((await ask(a, "DELETE", "/api/connections/ada")).status, 202)
  await until(() => keys(w.presence).join() === "bob", "ada has left everywhere, without the grace")
  await until(() => closed.length === 3 && channel.state === "closed", "all are told")
  await new Promise(resolve => setTimeout(resolve, 1000)) // ten times the time after which they connect again
  assert.equal(joins, 0)
  assert.equal(await metric(a, "rollcall_gateway_disconnected_total"), 1)
  assert.equal((await b.ask("count", { topic: "room" })).count, 1)
  // Nobody keeps her away who comes back by herself.
  const again = connect(b)
  assert.ok((await join(again, "room", { key: "ada" }).reply).ok)
  assert.ok((await b.ask("disconnect", { key: "ada" })).ok)
  await until(async () => (await a.ask("count", { topic: "room" })).count === 1, "by JSON Lines, too")
  assert.equal((await b.ask("disconnect", { key: "" })).error, "bad_key")
})

test("a client that is disconnected between two polls is told at the next one", async () => {
  const a = await gateway()
  const url = a.url + "/socket/longpoll?vsn=2.0.0"
  const poll = async token => (await fetch(`${url}&token=${token}`)).json()
  const { token } = await poll("")
  await fetch(`${url}&token=${token}`, { method: "POST", body: JSON.stringify(["1", "1", "room", "phx_join", { key: "ada" }]) })
  const count = async () => (await a.ask("count", { topic: "room" })).count
  await until(async () => await count() === 1, "ada")
  assert.equal((await ask(a, "DELETE", "/api/connections/ada")).status, 202)
  await until(async () => await count() === 0, "she has left")
  const last = await poll(token)
  assert.equal(last.status, 200)
  assert.ok(last.messages.some(x => JSON.parse(x)[3] === "phx_close"), last.messages.join())
  // phoenix.js would drop that message, and join again, if one of its posts failed now.
  const late = await fetch(`${url}&token=${last.token}`, { method: "POST", body: JSON.stringify(["1", "2", "room", "hello", {}]) })
  assert.deepEqual(await late.json(), { status: 200 })
  assert.equal((await poll(last.token)).status, 410)
})

test("tokens decide who may send events and disconnect", async () => {
  const secret = "0123456789abcdef0123456789abcdef"
  const a = await gateway("--jwt-secret-file", file(secret))
  const as = (sub, topics) => ({ authorization: "Bearer " + token({ sub, topics }, { secret }) })
  const event = { event: "e", payload: {} }
  const send = headers => ask(a, "POST", "/api/topics/room/events", event, headers)
  assert.equal((await send({})).status, 401)
  assert.equal((await send(as("x", { room: ["read", "track"] }))).status, 403)
  assert.equal((await send(as("x", { room: ["broadcast"] }))).status, 202)
  const cut = (key, headers) => ask(a, "DELETE", "/api/connections/" + key, undefined, headers)
  assert.equal((await cut("ada", as("x", { "*": ["read", "broadcast"], "room:*": ["disconnect"] }))).status, 403)
  assert.equal((await cut("ada", as("x", { "*": ["disconnect"] }))).status, 202)
  assert.equal((await cut("ada", as("ada", {}))).status, 202) // oneself: all own devices
})

test("dispatch neither counts browsers nor sends to them", async t => {
  const [a, b] = await linkedPair(t)
  const socket = connect(a), other = connect(b)
  await Promise.all([join(socket, "room", { key: "ada" }).reply, join(other, "room", { key: "eve" }).reply])
  await a.ask("track", { as: "worker", topic: "room", key: "worker" })
  await until(async () => (await b.ask("count", { topic: "room" })).count === 3, "all are seen")
  for (const where of [a, b]) {
    const { nodes, actors } = await where.ask("dispatch", { topic: "room", text: "hi" })
    assert.deepEqual({ nodes, actors }, { nodes: 1, actors: 1 })
  }
  await Promise.all([a.ask("stats"), b.ask("stats")])
  assert.doesNotMatch(a.log + b.log, /unexpected/)
})
