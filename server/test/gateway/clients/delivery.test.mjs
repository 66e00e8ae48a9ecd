// Events and disconnects reach every gateway, and a client that misses events is told.
import assert from "node:assert/strict"
import { Program, gateway, member, metric, named, until } from "./harness.mjs"
import { way } from "./network.mjs"
import test from "./runner.mjs"

const send = (where, method, path, body) => fetch(where.url + path, { method, body: JSON.stringify(body) })

// Two gateways whose link can be cut.
async function two(t, ...args) {
  const ways = [await way(t), await way(t)], all = []
  for (const [i, w] of ways.entries()) {
    all.push(await Program.start(["--name", "ab"[i], "--advertise", w.address, ...(i ? ["--seed", ways[0].address] : []), ...args]))
    w.to = all[i].ready.listen.split(":").pop()
  }
  const [a, b] = all, probe = await member(b, "probe", "probe")
  await until(async () => {
    await a.ask("broadcast", { topic: "probe", event: "hello" })
    return named(probe, "hello").length > 0
  }, "the gateways have found each other")
  const cut = async () => {
    ways.forEach(w => w.cut())
    await until(async () => (await a.ask("peers")).peers.every(p => p.state !== "up"), "the end of the link")
  }
  return { a, b, cut, mend: () => ways.forEach(w => { w.open = true }) }
}

test("events and a disconnect wait for a link that is away", async t => {
  const { a, b, cut, mend } = await two(t, "--link-grace", "10s")
  const ada = await member(b, "room", "ada")
  await cut()
  for (const n of [1, 2, 3]) await a.ask("broadcast", { topic: "room", event: "news", payload: { n } })
  await a.ask("disconnect", { key: "ada" })
  mend()
  await ada.hear("phx_close")
  assert.deepEqual(named(ada, "news").map(x => x.n), [1, 2, 3])
  assert.deepEqual(named(ada, "phx_missed"), [])
})

test("after a long partition the backend and the clients know what was lost", async t => {
  const { a, b, cut, mend } = await two(t, "--link-grace", "100ms")
  const ada = await member(b, "room", "ada")
  await cut()
  await a.ask("broadcast", { topic: "room", event: "news" })
  const answer = await (await send(a, "DELETE", "/api/connections/ada")).json()
  assert.deepEqual(answer.unconfirmed, ["b"])
  assert.equal((await ada.hear("phx_missed"))[4].missed, null)
  // The cut may also have swallowed the acknowledgement of a probe.
  await until(async () => await metric(a, "rollcall_gateway_broadcasts_dropped_total") >= 2, "both are counted")
  mend()
  await until(async () => {
    await a.ask("broadcast", { topic: "room", event: "later" })
    return named(ada, "later").length > 0
  }, "later events")
  assert.deepEqual(named(ada, "news"), [])
})

test("10,000 events at once all reach another gateway, in order", async t => {
  const { a, b } = await two(t, "--max-waiting-bytes", "10000000")
  const ada = await member(b, "realtime:room", "ada")
  const numbers = Array.from({ length: 10_000 }, (_, n) => n)
  const messages = numbers.map(n => ({ topic: "room", event: "x", payload: { n } }))
  assert.equal((await send(a, "POST", "/api/broadcast", { messages })).status, 202)
  await until(() => named(ada, "broadcast").length === numbers.length, "all events")
  assert.deepEqual(named(ada, "broadcast").map(x => x.payload.n), numbers)
})

test("a client that stalls is told how many events it has missed", async () => {
  const a = await gateway("--max-waiting-bytes", "65536", "--join-rate", "10000")
  const slow = await member(a, "room", "slow")
  slow._socket.pause()
  let sent = 0
  for (; await metric(a, "rollcall_gateway_broadcasts_dropped_total") < 3; ++sent)
    await send(a, "POST", "/api/topics/room/events", { event: "news", payload: { text: "x".repeat(500_000) } })
  slow._socket.resume()
  const missed = () => named(slow, "phx_missed").reduce((sum, x) => sum + x.missed, 0)
  await until(() => named(slow, "news").length + missed() === sent, "each event, or its notice")
  assert.equal(missed(), await metric(a, "rollcall_gateway_broadcasts_dropped_total"))
})

test("a misspelt field of an event gets a warning", async () => {
  const a = await gateway()
  const answer = await (await send(a, "POST", "/api/topics/room/events", { event: "news", data: {} })).json()
  assert.match(answer.warning, /data/)
})
