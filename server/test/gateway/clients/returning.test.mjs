// phoenix.js and realtime-js get their channels and presences back, without any code in the page.
import assert from "node:assert/strict"
import { RealtimeClient } from "@supabase/realtime-js"
import { LongPoll, WebSocket, connect, gateway, join, member, metric, named, patience, push, raw, until } from "./harness.mjs"
import { linkedPair } from "./network.mjs"
import test from "./runner.mjs"

// Each opens a page that is present in these rooms. `errors` has what it was told.
const phoenixPage = transport => (at, key, rooms) => {
  const socket = connect(at, { transport }), errors = []
  const channels = rooms.map(room => socket.channel("realtime:" + room, { key }))
  for (const x of channels) x.join().receive("error", ({ reason }) => errors.push(reason))
  return { channels, errors, close: () => socket.disconnect() }
}
function realtimePage(at, key, rooms) {
  const client = new RealtimeClient(`ws://${at.http}/socket`, { transport: WebSocket, params: { apikey: "any" }, timeout: patience })
  const channels = rooms.map(room => client.channel(room, { config: { presence: { key } } })), errors = []
  for (const x of channels)
    x.subscribe(async status => {
      const result = status === "SUBSCRIBED" ? await x.track({}) : status
      if (result !== "ok") errors.push(result)
    })
  return { channels, errors, close: () => client.disconnect() }
}

const presences = async (at, room) => (await at.ask("list", { topic: "realtime:" + room })).presences
const roomCount = async at => Object.keys((await (await fetch(at.url + "/api/topics")).json()).topics).length
const numbers = count => Array.from({ length: count }, (_, i) => `${i}`)

for (const [name, page] of [["phoenix.js", phoenixPage(WebSocket)], ["phoenix.js by long poll", phoenixPage(LongPoll)], ["realtime-js", realtimePage]]) {
  const open = (t, ...args) => {
    const x = page(...args)
    t.after(x.close)
    return x
  }

  for (const limits of [[], ["--message-rate", "80"], ["--join-rate", "60"]])
    test(`${name} is present in all of --max-channels ${limits.join(" ")}`, async t => {
      const a = await gateway(...limits)
      const ada = open(t, a, "ada", numbers(100))
      await until(async () => await roomCount(a) === 100, "all rooms")
      if (!limits.includes("--join-rate")) assert.deepEqual(ada.errors, [])
    })

  test(`${name} keeps its seat in a full room on any gateway, and a new user waits for one`, async t => {
    const [a, b] = await linkedPair(t, { args: ["--leave-grace", "1h", "--max-presences-per-topic", "2"] })
    await member(a, "realtime:room", "cy")
    const refs = new Set()
    let ada
    for (const at of [a, a, b]) {
      ada?.close()
      ada = open(t, at, "ada", ["room"])
      const { ref } = await until(async () => {
        assert.deepEqual(ada.errors, [])
        return (await presences(b, "room")).find(x => x.key === "ada" && !refs.has(x.ref))
      }, "the new presence")
      refs.add(ref)
    }
    const bob = open(t, b, "bob", ["room"])
    await until(() => bob.errors.length > 0, "the rejection")
    assert.equal(bob.errors[0], page === realtimePage ? "error" : "limit_reached")
    await b.ask("disconnect", { key: "ada" })
    await until(async () => (await presences(b, "room"))[0]?.key === "bob", "the free seat")
  })

  test(`${name} connects when a full gateway has room again`, async t => {
    const a = await gateway("--max-connections", "5")
    const others = []
    while (others.length < 5) others.push(await raw(a))
    open(t, a, "ada", ["room"])
    await until(async () => await metric(a, "rollcall_gateway_refused_connections_total") > 0, "the rejection")
    for (const x of others) x.close()
    await until(async () => (await presences(a, "room")).length === 1, "the presence")
  })

  test(`${name} is tracked when a full tracker has room again`, async t => {
    const a = await gateway("--max-presences", "10")
    for (const key of numbers(10)) await a.ask("track", { as: "x", topic: "other", key })
    const ada = open(t, a, "ada", ["room"])
    await until(() => ada.errors.length > 0, "the rejection")
    await a.ask("untrack", { as: "x", topic: "other", key: "0" })
    await until(async () => (await presences(a, "room")).length === 1, "the presence")
  })
}

for (const limit of ["--max-presences", "--max-presences-per-topic"])
  test(`realtime-js keeps its channel and its broadcasts at ${limit}`, async t => {
    const a = await gateway(limit, "10"), topic = "realtime:room"
    for (const key of numbers(10)) await a.ask("track", { as: "x", topic, key })
    const ada = realtimePage(a, "ada", ["room"]), socket = connect(a), { channel } = join(socket, topic, { track: false })
    t.after(ada.close)
    let received = 0
    ada.channels[0].on("broadcast", { event: "news" }, () => ++received)
    await until(() => ada.errors.length > 0, "the rejection")
    await push(channel, "broadcast", { type: "broadcast", event: "news", payload: {} })
    await a.ask("untrack", { as: "x", topic, key: "0" })
    await until(async () => (await presences(a, "room")).some(x => x.key === "ada"), "the presence")
    assert.deepEqual(ada.errors, ["error"])
    await until(() => received === 1, "the broadcast")
  })

test("the tabs of one member neither fill a room without bounds nor cost another member's seat", async () => {
  const a = await gateway("--max-presences-per-topic", "2")
  const statuses = []
  for (const key of ["ada", "bob", "cy", "ada", "ada", "ada", "bob", "bob"]) {
    const tab = await raw(a)
    tab.say("1", "1", "room", "phx_join", { key })
    statuses.push((await tab.reply("1"))[4].status)
    if (key === "cy") assert.equal((await a.ask("track", { as: "x", topic: "room", key: "ada" })).error, "limit_reached")
  }
  assert.deepEqual(statuses, ["ok", "ok", "error", "ok", "ok", "error", "ok", "error"])
})

test("the renewal of a token reaches no other client of a gateway without tokens", async () => {
  const a = await gateway(), socket = connect(a)
  const bob = await member(a, "room", "bob"), { channel } = join(socket, "room")
  assert.deepEqual(await push(channel, "access_token", { access_token: "secret" }), { ok: {} })
  await push(channel, "hello", {})
  await bob.hear("hello")
  assert.deepEqual(named(bob, "access_token"), [])
})
