// Clients on slow connections: they reach the newest state, and hear everything.
import assert from "node:assert/strict"
import { gateway, raw, until, connect, join, member, metric, push } from "./harness.mjs"
import test from "./runner.mjs"

// Reads at most `bytes` at a time, and pauses in between.
function slowly(client, bytes, pause) {
  const tcp = client._socket
  let read = 0
  tcp.on("data", chunk => {
    read += chunk.length
    if (read < bytes) return
    read = 0
    tcp.pause()
    setTimeout(() => tcp.resume(), pause)
  })
}

test("a phone in a room with avatars gets the state once, then every change and message", { timeout: 5 * 60_000 }, async () => {
  const a = await gateway("--max-waiting-bytes", "262144", "--update-rate", "10000")
  // Far more than the buffers of the kernel hold.
  const people = 400
  const avatar = "x".repeat(60_000)
  for (let i = 0; i < people; i++)
    assert.ok((await a.ask("track", { as: `p${i}`, topic: "room", key: `p${i}`, meta: { avatar } })).ok)

  const phone = await raw(a)
  slowly(phone, 1_000_000, 20)
  phone.send(JSON.stringify(["1", "1", "room", "phx_join", { track: false }]))
  const named = event => phone.frames.filter(x => x[3] === event)
  await until(() => named("phx_reply").length > 0, "the join")

  const socket = connect(a)
  const { channel, reply } = join(socket, "room", { key: "ada", meta: { n: 0 } })
  assert.ok((await reply).ok)
  const messages = 90
  for (let n = 1; n <= messages; n++) {
    assert.ok((await push(channel, "broadcast", { n })).ok)
    assert.ok((await push(channel, "update", { n })).ok)
  }

  await until(() => named("broadcast").length === messages, "all messages")
  assert.deepEqual(named("broadcast").map(x => x[4].n), Array.from({ length: messages }, (_, i) => i + 1))
  const newest = () => named("presence_diff").flatMap(x => x[4].joins.ada?.metas ?? []).at(-1)?.n
  await until(() => newest() === messages, "the newest meta")
  assert.equal(named("presence_state").length, 1)
  assert.equal(Object.keys(named("presence_state")[0][4]).length >= people, true)
})

test("a room that hovers around the limit of listed members sends its state once", async () => {
  const a = await gateway("--max-listed", "20")
  for (let i = 0; i < 20; i++) await a.ask("track", { as: `p${i}`, topic: "room", key: `p${i}` })
  const client = await raw(a)
  client.send(JSON.stringify(["1", "1", "room", "phx_join", { track: false }]))
  const named = event => client.frames.filter(x => x[3] === event)
  await until(() => named("presence_state").length === 1, "the state")
  for (let i = 0; i < 10; i++) {
    const counts = named("presence_count").length
    await a.ask("track", { as: "late", topic: "room", key: "late" })
    await until(() => named("presence_count").length > counts, "a count")
    await a.ask("untrack", { as: "late", topic: "room", key: "late" })
    await until(() => named("presence_count").at(-1)[4].count === 20, "the count without the last one")
  }
  assert.equal(named("presence_state").length, 1)
  // Well below the limit it is listed again.
  for (let i = 0; i < 3; i++) await a.ask("untrack", { as: `p${i}`, topic: "room", key: `p${i}` })
  await until(() => named("presence_state").length === 2, "the state of a smaller room")
})

test("presences and heartbeats overtake the events that wait for a slow client", async () => {
  const a = await gateway("--max-waiting-bytes", "33554432", "--send-timeout", "10min")
  const phone = await member(a, "room", "phone"), events = 400 // far more than the kernel holds
  phone._socket.pause()
  for (let n = 0; n < events; n++)
    assert.ok((await a.ask("broadcast", { topic: "room", event: "news", payload: { n, text: "x".repeat(60_000) } })).ok)
  await until(async () => await metric(a, "rollcall_gateway_broadcasts_total") === events, "all events are queued")
  phone.say(null, "beat", "phoenix", "heartbeat", {})
  await member(a, "room", "ada")
  await until(async () => await metric(a, "rollcall_gateway_changes_delivered_total") >= 1, "the diff is queued")
  await a.ask("disconnect", { key: "phone" })
  phone._socket.resume()
  await phone.hear("phx_close")
  const rest = phone.frames.slice(-events / 2).map(x => x[3])
  assert.deepEqual([...new Set(rest)], ["news", "phx_close"], "only the disconnect waits for the events")
  assert.ok(phone.frames.some(x => x[1] === "beat") && phone.frames.some(x => x[4].joins?.ada))
  assert.deepEqual(phone.frames.filter(x => x[3] === "news").map(x => x[4].n), [...Array(events).keys()])
})
