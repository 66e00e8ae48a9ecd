// The backend removes a user from one room, on all gateways.
import assert from "node:assert/strict"
import { createInterface } from "node:readline"
import { RealtimeClient } from "@supabase/realtime-js"
import { EventSource } from "eventsource"
import { LongPoll, Program, WebSocket, connect, freePort, gateway, join, keys, member, metric, push, token, until } from "./harness.mjs"
import { file } from "./identity.mjs"
import { linkedPair } from "./network.mjs"
import test from "./runner.mjs"

const secret = "0123456789abcdef0123456789abcdef"
const remove = (where, topic, key, jwt) => fetch(`${where.url}/api/topics/${encodeURIComponent(topic)}/connections/${key}`,
  { method: "DELETE", headers: jwt ? { authorization: `Bearer ${jwt}` } : {} })

test("a route or an op that removes rejects what it would ignore, and removes nobody", async () => {
  const a = await gateway()
  await member(a, "room:2", "ada")
  const { lease } = await (await fetch(a.url + "/api/topics/room:2/presences", { method: "POST", body: '{"ttl":"1h"}' })).json()
  for (const owner of [{ as: "bot" }, { lease: "bot", ttl: "1h" }]) assert.ok((await a.ask("track", { ...owner, topic: "room:2", key: "bot" })).ok)
  for (const path of ["connections/ada", "topics/room:2/connections/ada", "leases/" + lease])
    for (const [query, body] of [["?topic=room:1"], ["", '{"topic":"room:1"}']]) {
      const response = await fetch(`${a.url}/api/${path}${query}`, { method: "DELETE", body })
      assert.match(`${response.status} ${(await response.json()).message}`, /^400 this route has no \w+ "topic": remove it/)
    }
  for (const [op, fields] of [["disconnect", { key: "ada" }], ["remove", { topic: "room:2", key: "ada" }],
    ["untrack", { as: "bot" }], ["untrack", { lease: "bot" }], ["kill", { as: "bot" }]])
    assert.equal((await a.ask(op, { ...fields, [op === "disconnect" ? "topic" : "room"]: "room:1" })).error, "bad_command", op)
  assert.equal((await a.ask("count", { topic: "room:2" })).count, 4)
  assert.ok((await a.ask("untrack", { lease: "bot", ttl: "1h", topic: "room:2", key: "bot", meta: {} })).ok)
  assert.equal((await fetch(a.url + "/api/connections/ada?token=a&apikey=b", { method: "DELETE", body: "{}" })).status, 202)
})

test("a user leaves one room on all gateways, and stays in the others", async () => {
  const a = await gateway("--leave-grace", "1h")
  const b = await Program.start(["--name", "b", "--seed", a.ready.listen, "--leave-grace", "1h"])
  const enter = async (where, key, transport = WebSocket) => {
    const socket = connect(where, { transport })
    const rooms = ["room:1", "room:2"].map(topic => join(socket, topic, { key }))
    await Promise.all(rooms.map(x => x.reply))
    return { socket, rooms }
  }
  const bob = await enter(b, "bob")
  const tabs = [await enter(a, "ada"), await enter(b, "ada"), await enter(b, "ada", LongPoll)]
  const tabsIn = n => bob.rooms[n].presence.state.ada?.metas.length
  // If b learned of the tab on a only later, it would take that for a reload of the closed tab.
  await until(() => tabsIn(0) === 3 && tabsIn(1) === 3, "ada three times")
  const closedTab = await enter(b, "ada") // its presences stay for the grace
  closedTab.socket.disconnect()
  await until(() => tabsIn(0) === 4 && tabsIn(1) === 4, "ada four times")
  let met = false
  bob.rooms[0].channel.on("hello", () => { met = true })
  await until(async () => await a.ask("broadcast", { topic: "room:1", event: "hello" }) && met, "the gateways have met")

  const response = await remove(a, "room:1", "ada")
  assert.deepEqual([response.status, await response.json()], [202, {}])
  await until(() => keys(bob.rooms[0].presence).join() === "bob", "ada has left the room")
  await until(() => tabs.every(x => x.rooms[0].channel.state === "closed"), "her channels are closed")
  for (const { rooms } of tabs) assert.ok((await push(rooms[1].channel, "line", {})).ok)
  assert.equal(tabsIn(1), 4)
  assert.equal(await metric(a, "rollcall_gateway_removed_total"), 1)

  assert.ok((await b.ask("remove", { topic: "room:2", key: "ada" })).ok)
  await until(() => keys(bob.rooms[1].presence).join() === "bob", "by JSON Lines, too")
  const watcher = join(bob.socket, "room:3", { track: false }), eve = connect(a)
  await join(eve, "room:3", { key: "eve" }).reply
  await until(() => keys(watcher.presence).join() === "eve", "eve")
  eve.disconnect()
  await until(async () => await metric(a, "rollcall_gateway_channels") === 0, "her tab is closed")
  assert.ok((await b.ask("disconnect", { key: "eve" })).ok)
  await until(() => keys(watcher.presence).length === 0, "a disconnect ends the grace, too")
  assert.equal((await b.ask("remove", { topic: "", key: "ada" })).error, "bad_topic")
  assert.equal((await b.ask("remove", { topic: "room:2", key: "" })).error, "bad_key")
})

test("a removal needs the permission disconnect for that topic, or the user's own token", async () => {
  const a = await gateway("--jwt-secret-file", file(secret))
  const moderator = token({ sub: "eve", topics: { "room:1": ["disconnect"], "room:*": ["read", "track", "broadcast"] } }, { secret })
  assert.equal((await remove(a, "room:1", "ada")).status, 401)
  assert.equal((await remove(a, "room:1", "ada", moderator)).status, 202)
  assert.equal((await remove(a, "room:2", "ada", moderator)).status, 403)
  assert.equal((await remove(a, "room:2", "eve", moderator)).status, 202)
})

test("a disconnect holds for tabs that are between two gateways, also on a gateway that starts later", async t => {
  const [a, b] = await linkedPair(t, { args: ["--drain-on-terminate", "10min"] })
  await member(b, "realtime:room", "ada")
  await b.kill("SIGTERM")
  assert.deepEqual(await (await fetch(a.url + "/api/connections/ada", { method: "DELETE" })).json(), {})
  const next = await Program.start(b.args)
  await a.ask("disconnect", { key: "bob" })
  const bob = await member(a, "hall", "bob") // He was no client of b, so he may come back at once.
  bob.close()
  const channels = [a, next].flatMap(at => {
    const sockets = [WebSocket, LongPoll].map(transport => connect(at, { transport }))
    const realtime = new RealtimeClient(`ws://${at.http}/socket`, { transport: WebSocket, params: { apikey: "public" } })
    t.after(() => [...sockets, realtime].forEach(x => x.disconnect()))
    return [...sockets.map(x => join(x, "realtime:room", { key: "ada" }).channel),
      realtime.channel("room", { config: { presence: { key: "ada" } } }).subscribe()]
  })
  await until(() => channels.every(x => x.state === "closed"), "all channels are closed")
  for (const x of channels) assert.ok(!x.joinPush.timeoutTimer, "no timeout will repeat the join")
  await until(async () => (await a.ask("count", { topic: "realtime:room" })).count === 0, "the drained presence has left")
})

test("a removal and a disconnect end the user's EventSource for good", async t => {
  const a = await gateway("--jwt-secret-file", file(secret), "--allow", "read on room:*")
  const follow = async query => {
    const source = new EventSource(`${a.url}/api/changes?${query}&token=${token({ sub: "ada" }, { secret })}`)
    t.after(() => source.close())
    await until(() => source.readyState === EventSource.OPEN, query)
    return source
  }
  const closed = source => until(() => source.readyState === EventSource.CLOSED, "the end of the stream")
  const [one, all, other] = await Promise.all(["topic=room:1", "prefix=room:", "topic=room:2"].map(follow))
  await a.ask("remove", { topic: "room:1", key: "ada" })
  await closed(one)
  for (const x of [all, other]) assert.equal(x.readyState, EventSource.OPEN)
  await a.ask("disconnect", { key: "ada" })
  await Promise.all([all, other].map(closed))
  await follow("topic=room:1") // The token is still valid.
})

test("a stream of a prefix loses only the topic of a removal, also when it reconnects", async t => {
  let a = await gateway("--http", `127.0.0.1:${await freePort()}`, "--jwt-secret-file", file(secret), "--allow", "read on room:*")
  const source = new EventSource(`${a.url}/api/changes?prefix=room:&token=${token({ sub: "ada" }, { secret })}`)
  t.after(() => { source.close(); return a.stop() })
  let shown = []
  source.addEventListener("reset", () => { shown = [] })
  for (const name of ["present", "join"]) source.addEventListener(name, ({ data }) => shown.push(JSON.parse(data)))
  const enter = async key => { for (const topic of ["room:1", "room:2"]) await a.ask("track", { as: key, topic, key }) }
  const shows = text => until(() => shown.map(x => `${x.topic} ${x.key}`).sort().join() === text, text)
  await enter("bob")
  await shows("room:1 bob,room:2 bob")
  await a.ask("remove", { topic: "room:1", key: "ada" })
  await shows("room:2 bob")
  await enter("cy")
  await shows("room:2 bob,room:2 cy")
  await a.stop()
  a = await Program.start(a.args)
  await enter("eve")
  await shows("room:2 eve")
})

test("a removal from a pattern is an error, unless a topic has that name", async () => {
  const a = await gateway()
  assert.equal((await remove(a, "room:*", "ada")).status, 400)
  assert.match((await a.ask("remove", { topic: "room:*", key: "ada" })).message, /not a wildcard/)
  const ada = await member(a, "room:*", "ada")
  assert.equal((await remove(a, "room:*", "ada")).status, 202)
  await ada.hear("phx_close")
})

test("a valid key that looks like the spelling of a byte can be removed", async () => {
  const a = await gateway(), key = "m\uFFFDfcller"
  const tab = await member(a, "room", key)
  assert.equal((await remove(a, "room", encodeURIComponent(key))).status, 202)
  await tab.hear("phx_close")
})

test("later lines are carried out while removals wait for a gateway that hangs, and replies keep their order", async t => {
  const [a, b] = await linkedPair(t, { args: ["--down-period", "5min"] }), replies = []
  const ada = await member(a, "room", "ada"), bob = await member(b, "room", "bob")
  await b.suspend()
  const lines = [...Array(50).fill(["disconnect", { key: "eve" }]), ["remove", { topic: "room", key: "bob" }], ["broadcast", { topic: "room", event: "news" }]]
  const all = Promise.all(lines.map((x, i) => a.ask(...x).then(reply => replies.push(reply.ok && i))))
  try {
    await ada.hear("news")
    await all
    assert.equal(await metric(a, "rollcall_gateway_disconnects_unconfirmed_total"), 51)
    const [removal, count] = await Promise.all([a.ask("remove", { topic: "hall", key: "bob" }), a.ask("count", { topic: "hall" })])
    assert.deepEqual([removal.ok, removal.unconfirmed, count.count], [true, ["b"], 0])
  } finally {
    b.child.kill("SIGCONT")
  }
  assert.deepEqual(replies, [...lines.keys()])
  await bob.hear("phx_close")
  await until(async () => !("unconfirmed" in await a.ask("disconnect", { key: "eve" })), "a confirmation")
})

test("events pass the replies that wait for a gateway that hangs, but not the reply to a read", async t => {
  const [a, b] = await linkedPair(t, { args: ["--down-period", "5min"] }), lines = []
  const ada = await member(a, "hall", "ada")
  await a.ask("subscribe", { topic: "room" })
  createInterface({ input: a.child.stdout }).on("line", line => {
    const x = JSON.parse(line)
    if (x.ok || x.joins) lines.push(x.ok ? "reply" : x.joins[0]?.key)
  })
  await b.suspend()
  try {
    a.ask("disconnect", { key: "eve" })
    a.ask("broadcast", { topic: "hall", event: "news" })
    await ada.hear("news")
    await member(a, "room", "bob")
    await until(() => lines.includes("bob"), "his join")
    a.ask("list", { topic: "room" })
    a.ask("broadcast", { topic: "hall", event: "more" })
    await ada.hear("more")
    await member(a, "room", "cy")
  } finally {
    b.child.kill("SIGCONT")
  }
  await until(() => lines.includes("cy"), "her join")
  assert.deepEqual(lines.slice(0, 4), ["bob", "reply", "reply", "reply"])
})
