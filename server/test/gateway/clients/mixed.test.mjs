// A gateway of the previous release and one of this build in one cluster, as during a rolling upgrade.
// OLDER_ROLLCALL names the `rollcall` program of that release. Without it the suite is skipped.
import assert from "node:assert/strict"
import { once } from "node:events"
import { connect as dial, createServer } from "node:net"
import { LongPoll, Program, connect, freePort, join, keys, member, metas, metric, named, newStateDirectory, push, until } from "./harness.mjs"
import { linkedPair } from "./network.mjs"
import test from "./runner.mjs"

const older = process.env.OLDER_ROLLCALL
if (!older) console.log("SKIPPED: no older program: set OLDER_ROLLCALL")

const send = (where, method, path, body) => fetch(where.url + path, { method, body: JSON.stringify(body) })
const upTo = n => Array.from({ length: n }, (_, i) => i)

const directions = { "old to new": [older, process.env.ROLLCALL], "new to old": [process.env.ROLLCALL, older] }

for (const [direction, executables] of Object.entries(directions)) {
  const mixed = (name, body) => test(`${direction}: ${name}`, { skip: !older }, async t => body(t, ...await linkedPair(t, { executables })))

  mixed("events of clients and of the backend arrive once and in order", async (t, from, to) => {
    const ada = await member(from, "realtime:room", "ada"), bob = await member(to, "realtime:room", "bob")
    for (const n of upTo(20)) ada.say("1", "e" + n, "realtime:room", "said", { n })
    await ada.reply("e19")
    const messages = upTo(2000).map(n => ({ topic: "room", event: "x", payload: { n } }))
    assert.equal((await send(from, "POST", "/api/broadcast", { messages })).status, 202)
    assert.equal((await send(from, "POST", "/api/topics/realtime%3Aroom/events", { event: "last", payload: {} })).status, 202)
    await bob.hear("last")
    assert.deepEqual(named(bob, "said").map(x => x.n), upTo(20))
    assert.deepEqual(named(bob, "broadcast").map(x => x.payload.n), upTo(2000))
    assert.deepEqual([named(bob, "phx_missed"), named(bob, "system")], [[], []])
    for (const x of [from, to]) assert.equal(await metric(x, "rollcall_gateway_broadcasts_dropped_total"), 0)
  })

  mixed("a disconnect closes the client on the other gateway, and nobody else", async (t, from, to) => {
    const ada = await member(to, "room", "ada"), bob = await member(to, "room", "bob")
    const listed = names => until(async () => (await from.ask("list", { topic: "room" })).presences.map(p => p.key).join() === names, names)
    await listed("ada,bob")
    assert.equal((await send(from, "DELETE", "/api/connections/ada")).status, 202)
    await ada.hear("phx_close")
    await listed("bob")
    assert.deepEqual(named(bob, "phx_close"), [])
  })

  test(`${direction}: the file of the bans opens whole`, { skip: !older }, async () => {
    const args = ["--name", "a", "--http", `127.0.0.1:${await freePort()}`, "--state-directory", newStateDirectory()]
    const listOf = async at => (await (await send(at, "GET", "/api/bans")).json()).bans
    const writer = await Program.start(args, { executable: executables[0] })
    for (const n of upTo(200)) await writer.ask("ban", { key: "zoë", ttl: `${n + 60}min` }) // The file is rewritten.
    for (const key of ["ada", "bob"]) await writer.ask("ban", { key, topic: "room", ttl: "1h" })
    await writer.ask("unban", { key: "ada", topic: "room" })
    const written = await listOf(writer)
    await writer.stop()
    const reader = await Program.start(args, { executable: executables[1] })
    assert.deepEqual([written.length, await listOf(reader)], [2, written])
    assert.doesNotMatch(reader.log, /damaged/)
  })

  mixed("a ban is confirmed, and closes the client on the other gateway", async (t, from, to) => {
    const ada = await member(to, "room", "ada")
    const response = await send(from, "PUT", "/api/bans/ada", { ttl: "1h" })
    assert.ok(response.ok)
    assert.equal((await response.json()).unconfirmed, undefined)
    assert.equal((await ada.hear("phx_close"))[4].reason, "banned")
  })

  mixed("a lift arrives, and a gateway that starts gets the bans and lifts", async (t, from, to) => {
    const banned = async at => (await (await send(at, "GET", "/api/bans")).json()).bans.map(x => x.key).join()
    for (const key of ["ada", "bob"]) await send(to, "PUT", "/api/bans/" + key, { ttl: "1h" })
    assert.deepEqual(await (await send(from, "DELETE", "/api/bans/ada")).json(), {})
    assert.equal(await banned(to), "bob")
    await to.stop()
    const late = await Program.start(["--name", "c", "--seed", from.ready.listen], { executable: executables[1] })
    assert.equal(await banned(late), "bob")
  })

  mixed("the requests of a long poll are forwarded to the gateway that has the session", async (t, from, to) => {
    // Only the request that creates the session goes to its gateway.
    class Forwarded extends LongPoll {
      endpointURL() { return this.token ? super.endpointURL().replace(to.http, from.http) : super.endpointURL() }
    }
    const sockets = [connect(to, { transport: Forwarded, base: "http://" }), connect(from)]
    const people = sockets.map((x, i) => join(x, "room", { key: ["ada", "bob"][i] })), heard = [[], []]
    for (const [i, x] of people.entries()) {
      x.channel.on("said", m => heard[i].push(m.n))
      await until(() => keys(x.presence).join() === "ada,bob", "each sees both")
    }
    for (const n of upTo(10)) for (const x of people) assert.ok((await push(x.channel, "said", { n })).ok)
    assert.ok((await push(people[0].channel, "update", { status: "away" })).ok)
    for (const x of people) await until(() => metas(x.presence, "ada")[0]?.status === "away", "the update")
    await until(() => heard.every(x => x.length >= 10), "all events")
    assert.deepEqual(heard, [upTo(10), upTo(10)])
    assert.deepEqual(await Promise.all([from, to].map(x => metric(x, "rollcall_gateway_long_polls"))), [0, 1])
    assert.ok(await metric(from, "rollcall_gateway_polls_passed_on_total") > 10)
  })
}

// Starts the previous release and this build. Their link passes through a tap, and `sent` returns what the
// previous release has written to it.
async function tappedPair(t, command, ...argsOfOld) {
  const sockets = [], chunks = [], address = `127.0.0.1:${await freePort()}`, advertised = await freePort()
  const tap = createServer(near => {
    const far = dial(address.split(":")[1], "127.0.0.1")
    for (const one of [near, far]) sockets.push(one.on("error", () => {}))
    near.on("data", x => chunks.push(x)).pipe(far).pipe(near)
  }).listen(advertised, "127.0.0.1")
  await once(tap, "listening")
  const current = await Program.start(["--name", "b", "--listen", address, "--advertise", `127.0.0.1:${advertised}`], { command })
  // Nothing listens at the address that it advertises, so it is the one that dials.
  const old = await Program.start(["--name", "a", "--seed", `127.0.0.1:${advertised}`,
    "--advertise", `127.0.0.1:${await freePort()}`, ...argsOfOld], { command, executable: older })
  t.after(async () => {
    await Promise.all([current.stop(), old.stop()])
    for (const one of sockets) one.destroy()
    tap.close()
  })
  return { old, current, sent: () => Buffer.concat(chunks).toString("latin1") }
}

// A packet's letter and the start of its envelope (docs/internals/protocol.md).
const envelopeOf = letter => letter + "RE\x01\x01\x00"

test("the previous release defers the acknowledgments of its dispatches to this one", { skip: !older }, async t => {
  const { old, current, sent } = await tappedPair(t, "node")
  await current.ask("track", { as: "bob", topic: "room", key: "bob" })
  await until(async () => (await old.ask("dispatch", { topic: "room", text: "hello" })).nodes === 1, "a dispatch is sent")
  await until(() => sent().includes(envelopeOf("d")), "it has arrived")
  const bytes = Buffer.from(sent(), "latin1"), tags = []
  // The fields follow the letter and a header of 9 bytes, and end with the payload. All are shorter than 128 bytes.
  for (let at = sent().indexOf(envelopeOf("d")) + 10; at < bytes.length && tags.at(-1) !== 3; at += 2 + bytes[at + 1]) tags.push(bytes[at])
  assert.ok(tags.includes(5), `the envelope has the fields ${tags}`)
})

test("the previous release sends this one its messages in batches", { skip: !older }, async t => {
  const { old, current, sent } = await tappedPair(t, "gateway")
  const path = "/socket/longpoll?vsn=2.0.0", { token } = await (await fetch(current.url + path)).json()
  // Each forwarded request is one message.
  await until(async () => {
    await Promise.all(upTo(30).map(n => send(old, "POST", `${path}&token=${encodeURIComponent(token)}`, [null, `${n}`, "phoenix", "heartbeat", {}])))
    return sent().includes(envelopeOf("m"))
  }, "a batch")
})

test("the previous release asks this one whether it shows a tab that has reloaded", { skip: !older }, async t => {
  const { old, current, sent } = await tappedPair(t, "gateway", "--leave-grace", "1min")
  let tries = 0
  await until(async () => {
    const key = `user${++tries}`, tab = await member(old, "room", key)
    tab.terminate()
    await tab.closed
    await member(current, "room", key)
    return sent().includes("\x05shows" + "\0".repeat(8)) // This is the kind of the message, and its ID.
  }, "the question")
})
