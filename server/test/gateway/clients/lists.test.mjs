// What a page shows is true: after a rejoin, a lost response, a reload, a restart and a sign-in.
import assert from "node:assert/strict"
import { RealtimeClient } from "@supabase/realtime-js"
import { Presence, WebSocket, connect, gateway, join, keys, metric, named, patience, push, raw, token, until } from "./harness.mjs"
import { file, manualBlocks } from "./identity.mjs"
import { three } from "./network.mjs"
import test from "./runner.mjs"

const keysAt = async (where, topic) => (await where.ask("list", { topic })).presences.map(p => p.key)

test("diffs for a channel that was left do not stay in the list of the next one", async () => {
  const a = await gateway()
  const client = await raw(a)
  client.say("1", "1", "room", "phx_join", { track: false })
  await client.hear("presence_state")
  await a.ask("track", { as: "eve", topic: "room", key: "eve" })
  const stale = await client.hear("presence_diff")
  assert.equal(stale[0], "1") // by which phoenix.js drops it
  client.say("1", "2", "room", "phx_leave", {})
  await client.reply("2")
  await a.ask("untrack", { as: "eve", topic: "room", key: "eve" })
  client.say("3", "3", "room", "phx_join", { track: false })
  // A client that does not filter by join_ref applies the stale diff after the first state.
  const states = () => client.frames.filter(f => f[0] === "3" && f[3] === "presence_state").map(f => f[4])
  await until(() => states().length === 2, "a second state")
  const haunted = Presence.syncDiff(Presence.syncState({}, states()[0]), stale[4])
  assert.deepEqual(Object.keys(haunted), ["eve"])
  assert.deepEqual(Object.keys(Presence.syncState(haunted, states()[1])), [])
})

// Runs the manual's recipe in a room of 12 users. `shown` returns the refs that it has shown last.
async function largeRoom() {
  const a = await gateway("--max-listed", "5", "--update-rate", "10000")
  await a.ask("track_many", { as: "crowd", topic: "hall", keys: [0, 12] })
  const socket = connect(a), channel = socket.channel("hall", { track: false })
  let shown = ""
  const read = new Function("channel", "show", manualBlocks("Follow a large room", "web/browsers.md")[0] + "return read")(
    channel, byRef => { shown = [...byRef.keys()].sort().join() })
  channel.join()
  // A marker comes last, so a list that has it has had all changes.
  const isRight = async marker => {
    const { ref } = await a.ask("track", { as: marker, topic: "hall", key: marker })
    await until(() => shown.includes(ref), "the marker")
    assert.equal(shown, (await a.ask("list", { topic: "hall" })).presences.map(x => x.ref).sort().join())
    await a.ask("kill", { as: marker })
  }
  const readPage = () => new Promise(resolve => read().receive("ok", resolve))
  await until(() => channel.state === "joined", "the join")
  await readPage()
  return { a, socket, channel, readPage, isRight }
}

for (const change of ["a leave", "an update"])
  test(`a page and the later changes add up, although ${change} undoes what the page has seen`, async () => {
    const { a, readPage, isRight } = await largeRoom()
    const ada = { as: "ada", topic: "hall", key: "ada" }
    for (let round = 0; round < 20; ++round) {
      await a.ask("track", ada)
      await readPage()
      await a.ask(change === "a leave" ? "untrack" : "update", { ...ada, meta: { round } })
      await isRight("marker" + round)
      await a.ask("untrack", ada)
    }
  })

test("a page of a large room is read again after a reconnect and after a burst", async () => {
  const { a, socket, channel, isRight } = await largeRoom()
  await new Promise(resolve => socket.disconnect(resolve))
  await a.ask("untrack", { as: "crowd", topic: "hall", key: "k3" })
  socket.connect()
  await until(() => channel.state === "joined", "the rejoin")
  await isRight("first")
  await a.ask("track_many", { as: "burst", topic: "hall", keys: [100, 200] })
  await a.ask("kill", { as: "burst" })
  await isRight("second")
})

test("counts and pages have the number of keys, and null asks for the first page", async () => {
  const a = await gateway("--max-listed", "5")
  const client = await raw(a), socket = connect(a)
  client.say("1", "1", "hall", "phx_join", { track: false })
  const { channel, reply } = join(socket, "hall", { track: false })
  await reply
  const has = async (count, users) => {
    const { ok: page } = await until(async () => {
      const x = await push(channel, "presence_list", { after: null, limit: 1 })
      assert.equal(x.error, undefined)
      return x.ok.count === count && x
    }, `${count} presences`)
    assert.deepEqual([Object.keys(page.presences), page.next, page.keys], [["k0"], "k0", users])
    if (count > 5) assert.equal((await until(() => named(client, "presence_count").findLast(x => x.count === count), "the count")).keys, users)
  }
  await a.ask("track_many", { as: "phones", topic: "hall", keys: [0, 4] })
  await has(4, 4)
  await a.ask("track_many", { as: "laptops", topic: "hall", keys: [0, 7] })
  await has(11, 7)
  await a.ask("update", { as: "laptops", topic: "hall", key: "k6", meta: { away: true } })
  await a.ask("untrack", { as: "laptops", topic: "hall", key: "k5" })
  await a.ask("kill", { as: "phones" })
  await has(6, 6)
})

test("a long-poll response that is lost on its way is sent again", async () => {
  const a = await gateway()
  const url = token => `${a.url}/socket/longpoll?vsn=2.0.0&token=${token}`
  const poll = async token => (await fetch(url(token))).json()
  let { token } = await poll("")
  const hear = async event => {
    for (;;) {
      const answer = await poll(token), before = token
      token = answer.token
      if (answer.messages.some(x => JSON.parse(x)[3] === event)) return { answer, before }
    }
  }
  await fetch(url(token), { method: "POST", body: JSON.stringify(["1", "1", "room", "phx_join", { track: false }]) })
  await hear("presence_state")
  await a.ask("track", { as: "eve", topic: "room", key: "eve" })
  const { answer, before } = await hear("presence_diff")
  assert.deepEqual(await poll(before), answer)
  assert.equal(await metric(a, "rollcall_gateway_polls_repeated_total"), 1)
})

test("the dashboard's channel joins again after its subscription was rejected", async () => {
  const a = await gateway("--max-subscriptions", "1")
  const source = await (await fetch(a.url + "/channel.js")).text()
  const { Socket } = await import("data:text/javascript," + encodeURIComponent(source))
  const socket = new Socket(`ws://${a.http}/socket/websocket?vsn=2.0.0`)
  socket.connect = () => {}
  const [first, second] = ["first", "second"].map(topic => socket.channel(topic, { track: false }))
  second.onstatus = status => status === "phx_error" && first.leave()
  await until(() => second.people, "the second state")
})

test("a channel whose subscription is rejected gets an error, and recovers when there is room", async () => {
  const a = await gateway("--max-subscriptions", "1")
  const socket = connect(a)
  const first = join(socket, "first", { key: "ada" })
  await until(() => keys(first.presence).length === 1, "the first state")
  const second = join(socket, "second", { key: "ada" }), errors = []
  second.channel.onError(x => errors.push(x))
  await until(() => errors.length > 0, "the error")
  assert.equal(errors[0].reason, "limit_reached")
  assert.match(errors[0].message, /max_subscriptions/)
  first.channel.leave()
  await until(() => keys(second.presence).length === 1, "the second state")
})

test("a tab is not shown twice after a reload on another gateway, or a shutdown", async t => {
  const [a, b] = await three(t, "--leave-grace", "10min", "--drain-on-terminate", "10min")
  const open = async (where, payload) => {
    const x = await raw(where)
    x.say("1", "1", "room", "phx_join", payload)
    await x.hear("presence_state")
    return x
  }
  const tab = await open(a, { key: "ada" })
  await until(async () => (await keysAt(b, "room")).length === 1, "ada")
  tab.close()
  await until(async () => await metric(a, "rollcall_gateway_channels") === 0, "the end of the connection")
  await open(b, { key: "ada" })
  await until(async () => (await keysAt(b, "room")).length === 1, "ada once")

  await open(a, {})
  await open(a, { key: "bob" })
  await until(async () => (await keysAt(b, "room")).length === 3, "all three")
  await a.kill("SIGTERM")
  // Nobody can take over a random key.
  await until(async () => (await keysAt(b, "room")).join() === "ada,bob", "the end of the guest only")
})

// The gateway subscribes to a room while a presence lingers in it, to notice a reload on another gateway.
test("a lingering presence keeps its subscription when one ends whose subscription was rejected", async () => {
  const secret = "0123456789abcdef0123456789abcdef"
  for (const grace of [2000, 8000, 32_000]) { // a longer one only if the machine was too slow
    const a = await gateway("--jwt-secret-file", file(secret), "--leave-grace", grace + "ms", "--max-subscriptions", "1")
    const open = async (topic, sub, right) => {
      const x = await raw(a, { path: "/socket/websocket?vsn=2.0.0&token=" + token({ sub, topics: { [topic]: [right] } }, { secret }) })
      x.say("1", "1", topic, "phx_join", { track: right === "track" })
      assert.equal((await x.reply("1"))[4].status, "ok")
      return x
    }
    const rooms = () => metric(a, "rollcall_gateway_rooms")
    const occupant = await open("other", "eve", "read")
    await occupant.hear("presence_state")
    const ada = await open("room", "ada", "track"), bob = await open("room", "bob", "track")
    ada.close()
    await until(() => a.log.includes("max_subscriptions"), "the rejection")
    occupant.close()
    await until(async () => await rooms() === 0, "a free subscription")
    await new Promise(resolve => setTimeout(resolve, grace / 2))
    const closed = performance.now()
    bob.close()
    await until(async () => await metric(a, "rollcall_gateway_channels") === 0, "the end of bob's connection")
    await until(async () => !(await keysAt(a, "room")).includes("ada"), "the end of ada's grace")
    const subscribed = await rooms()
    if (performance.now() - closed > grace - 100) continue
    assert.equal(subscribed, 1)
    return until(async () => await rooms() === 0, "the end of bob's grace")
  }
  assert.fail("bob's grace always ended before the check")
})

function realtime(t, where, options = {}) {
  const client = new RealtimeClient(`ws://${where.http}/socket`, {
    transport: WebSocket, params: { apikey: "any" }, timeout: patience, reconnectAfterMs: () => 100, ...options,
  })
  t.after(() => client.disconnect())
  return client
}

// Subscribes as Supabase's guide does it.
function room(client, name, { tracks = false, presence = true } = {}) {
  const x = { channel: client.channel(name), states: [], heard: [], system: [] }
  x.channel.on("broadcast", { event: "*" }, m => x.heard.push(m.payload)).on("system", {}, m => x.system.push(m))
  if (presence) x.channel.on("presence", { event: "sync" }, () => {})
  x.channel.subscribe(state => {
    x.states.push(state)
    if (state === "SUBSCRIBED" && tracks) x.channel.track({})
  })
  x.up = () => until(() => x.states.at(-1) === "SUBSCRIBED", `${name} is subscribed`)
  return x
}

test("realtime-js: a guest signs in, changes the account and signs out", async t => {
  const secret = "0123456789abcdef0123456789abcdef"
  const a = await gateway("--jwt-secret-file", file(secret))
  const guest = token({ topics: { "realtime:news": ["read"] } }, { secret })
  const user = sub => token({ sub, topics: { "realtime:news": ["read"], "realtime:team": ["read", "track"], [`realtime:${sub}`]: ["read"] } }, { secret })
  let current = guest
  const client = realtime(t, a, { params: { apikey: guest }, accessToken: async () => current })
  const use = next => { current = next; return client.setAuth() }
  const news = room(client, "news")
  await news.up()

  await use(user("ada"))
  const team = room(client, "team", { tracks: true }), inbox = room(client, "ada")
  await Promise.all([team.up(), inbox.up()])
  await until(async () => (await keysAt(a, "realtime:team")).join() === "ada", "ada is listed")
  assert.deepEqual(news.states, ["SUBSCRIBED"])

  await use(user("bob"))
  await until(async () => (await keysAt(a, "realtime:team")).join() === "bob", "bob instead of ada")
  await news.up()
  for (const topic of ["ada", "news"])
    await a.ask("broadcast", { topic: "realtime:" + topic, event: "broadcast", payload: { event: "x", payload: { topic } } })
  await until(() => news.heard.length === 1, "the news")
  assert.deepEqual([inbox.heard, inbox.states.at(-1)], [[], "CLOSED"])

  await use(guest)
  await until(async () => (await keysAt(a, "realtime:team")).length === 0, "nobody")
  await news.up()
})

test("realtime-js is told when a channel is too large to list, and gets no presences unasked", async t => {
  const a = await gateway("--max-listed", "3")
  const watcher = room(realtime(t, a), "room"), deaf = room(realtime(t, a), "room", { presence: false })
  await Promise.all([watcher.up(), deaf.up()])
  await a.ask("track", { as: "x", topic: "realtime:room", key: "x" })
  await until(() => watcher.channel.presenceState().x, "x")
  assert.deepEqual(deaf.channel.presenceState(), {})
  await deaf.channel.track({})
  await until(() => Object.keys(deaf.channel.presenceState()).length === 2, "the state after track")
  for (const key of "abc") await a.ask("track", { as: "crowd", topic: "realtime:room", key })
  await until(() => watcher.system.length === 1, "the notice")
  assert.match(watcher.system[0].message, /--max-listed/)
  await until(() => a.log.includes("more members than --max-listed"), "the warning")
})
