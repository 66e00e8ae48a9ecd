// A gateway that is asked for more than it can serve. The tests check counts and conditions.
import assert from "node:assert/strict"
import { gateway, member, metric, named, patience, raw, until, within } from "./harness.mjs"
import { certificate, file } from "./identity.mjs"
import { linkedPair } from "./network.mjs"
import test from "./runner.mjs"

const sleep = ms => new Promise(resolve => setTimeout(resolve, ms))
const upTo = n => Array.from({ length: n }, (_, i) => i)
const sum = (all, part) => all.reduce((total, x) => total + part(x), 0)
const noRateLimits = ["--update-rate", "100000", "--message-rate", "100000", "--join-rate", "100000"]

// Calls `step` again and again. Returns a function that stops that.
function repeat(step) {
  let running = true
  const loop = (async () => { while (running) await step() })()
  return () => { running = false; return loop }
}

// Lets a process run for only a part of the time, and only while this process waits. It is then
// slower than its clients on any machine. Returns a function that ends this.
function slowDown({ child }, times) {
  const never = new Int32Array(new SharedArrayBuffer(4))
  return repeat(async () => {
    child.kill("SIGSTOP")
    await sleep(times.pauseMs)
    child.kill("SIGCONT")
    Atomics.wait(never, 0, 0, times.runMs)
  })
}

// Joins a room, and then only counts its events, which are long, and the replies to its own.
async function countingListener(where, topic) {
  const x = await raw(where, { skipUTF8Validation: true })
  x.say("1", "1", topic, "phx_join", { track: false })
  await x.hear("presence_state")
  Object.assign(x, { sent: 0, accepted: 0, rejections: [], received: 0, missed: 0 })
  x.unanswered = () => x.sent - x.accepted - x.rejections.length
  x.removeAllListeners("message").on("message", data => {
    if (data.length > 1000) return ++x.received
    const [, , topic, event, payload] = JSON.parse(data)
    if (event === "phx_missed") x.missed += payload.missed
    else if (topic === "phoenix") x.heartbeatAnswered = true
    else if (payload.status === "ok") ++x.accepted
    else x.rejections.push(payload.response)
  })
  return x
}

test("an overloaded gateway sheds events, says so, and serves everybody else", async () => {
  const a = await gateway(...noRateLimits)
  const crowd = await Promise.all(upTo(100).map(() => countingListener(a, "busy"))), senders = crowd.slice(0, 20)
  const ada = await member(a, "quiet", "ada"), bob = await member(a, "quiet", "bob")
  const text = "x".repeat(30_000), rejections = () => senders.flatMap(x => x.rejections)
  const send = x => x.say("1", String(++x.sent), "busy", "drawing", { text })

  const times = { pauseMs: 40, runMs: 10 }
  let inFlight = 3, lastShed = { count: 0, at: Date.now() }
  const stops = [slowDown(a, times), repeat(async () => {
    const count = rejections().length, keepsUp = count === lastShed.count && Date.now() - lastShed.at > 3000
    if (keepsUp) { // a fast machine needs more load
      times.runMs = Math.max(2, times.runMs / 2)
      inFlight = Math.min(24, inFlight * 2)
    }
    if (keepsUp || count !== lastShed.count) lastShed = { count, at: Date.now() }
    for (const x of senders) if (x.unanswered() < inFlight) send(x)
    await sleep(20)
  })]
  try {
    await until(() => rejections().length > 0, "the overload")
    assert.equal((await within(fetch(a.url + "/health"), "/health")).status, 200)
    senders[0].say(null, "beat", "phoenix", "heartbeat", {})
    await until(() => senders[0].heartbeatAnswered, "the reply to the heartbeat of a busy client")
    await member(a, "quiet", "eve")
    for (const n of upTo(3)) ada.say("1", "e" + n, "quiet", "said", { n })
    await until(() => named(bob, "said").length === 3, "the events of a quiet room")
    assert.ok(await metric(a, "rollcall_gateway_loop_lag_seconds") > 0)
    const shed = rejections().length
    await until(() => rejections().length > shed, "the overload has lasted all the time")
  } finally {
    await Promise.all(stops.map(stop => stop()))
  }

  const settled = async () => {
    await until(() => senders.every(x => x.unanswered() === 0), "a reply to each event")
    const accepted = sum(senders, x => x.accepted)
    await until(() => crowd.every(x => x.received + x.missed === accepted - x.accepted), "each accepted event, or its notice")
  }
  await settled()
  const shed = rejections().length
  assert.ok(rejections().every(x => x.reason === "overloaded" && x.message), JSON.stringify(rejections()[0]))
  assert.equal(await metric(a, "rollcall_gateway_events_shed_total"), shed)
  assert.equal(await metric(a, "rollcall_gateway_broadcasts_dropped_total"), sum(crowd, x => x.missed))
  assert.equal(a.log.match(/warning.*overloaded/g)?.length, 1, a.log)

  send(senders[0])
  await settled()
  assert.equal(rejections().length, shed, "an event after the overload is accepted")
})

// How many updates are replaced depends on the speed of the tracker. server/test/gateway/load/load.test.cpp stalls it.
test("in a burst of updates the newest wins, and each one that is replaced is counted", async t => {
  const a = await gateway(...noRateLimits)
  const topics = upTo(60).map(n => "room:" + n), versions = upTo(5), last = versions.at(-1)
  const replies = (x, kind) => x.frames.filter(f => f[3] === "phx_reply" && f[1].startsWith(kind))
  const clients = await Promise.all(upTo(10).map(() => raw(a)))
  for (const [i, x] of clients.entries()) for (const topic of topics) x.say("1", "join", topic, "phx_join", { key: "k" + i })
  await until(() => clients.every(x => replies(x, "join").length === topics.length), "the joins")
  const watcher = await member(a, topics[0], "watcher")

  await a.suspend() // so that all updates arrive at once
  for (const x of clients) for (const topic of topics) for (const n of versions) x.say("1", "u" + n, topic, "update", { n })
  a.child.kill("SIGCONT")
  await until(() => clients.every(x => replies(x, "u").length === topics.length * versions.length), "a reply to each update")

  const all = clients.flatMap(x => replies(x, "u")), replaced = all.filter(f => f[4].response.replaced)
  assert.deepEqual(all.filter(f => f[4].status !== "ok"), [])
  t.diagnostic(`${replaced.length} of ${all.length} updates were replaced`)
  assert.deepEqual(replaced.filter(f => f[1] === "u" + last), [])
  assert.equal(await metric(a, "rollcall_gateway_updates_replaced_total"), replaced.length)
  for (const topic of topics) {
    const { presences } = await a.ask("list", { topic })
    assert.deepEqual(presences.filter(p => p.key !== "watcher").map(p => p.meta.n), clients.map(() => last))
  }
  const shown = () => Object.assign({}, ...watcher.frames.map(f => f[3] === "presence_state" ? f[4] : f[4].joins))
  await until(() => clients.every((_, i) => shown()["k" + i].metas[0].n === last), "the newest metas at a listener")
})

test("a burst of the backend gets 429, loses nothing that was accepted, and delays no disconnect", async t => {
  // On a busy machine, this process may take longer for its uploads than the gateway allows by default.
  const args = ["--max-waiting-bytes", "100000000", "--handshake-timeout", `${patience}ms`]
  const [a, b] = await linkedPair(t, { args })
  const text = "x".repeat(9000), batches = upTo(32), perBatch = upTo(100) // twice what may wait
  const post = batch => within(fetch(a.url + "/api/broadcast", {
    method: "POST",
    body: JSON.stringify({ messages: perBatch.map(n => ({ topic: "news", event: "x", payload: { batch, n, text } })) }),
  }), "the response to a batch")
  const heard = x => named(x, "broadcast").map(m => m.payload)

  // A gateway that stalls for seconds no longer holds the backend back. Then the burst is repeated.
  for (let round = 1; ; ++round) {
    const ada = await member(b, "realtime:news", "ada"), eve = await member(b, "realtime:news", "eve" + round)
    const speedUp = slowDown(b, { pauseMs: 250, runMs: 10 })
    let disconnect
    const responses = await Promise.all(batches.map(async batch => {
      const response = await post(batch)
      if (response.status === 429) disconnect ??= fetch(`${a.url}/api/connections/eve${round}`, { method: "DELETE" }).finally(speedUp)
      return response
    })).finally(speedUp)
    for (const response of responses.filter(x => x.status !== 202)) {
      assert.deepEqual([response.status, (await response.json()).error], [429, "overloaded"])
      assert.match(response.headers.get("retry-after"), /^[1-9]\d*$/)
    }
    assert.ok((await a.ask("broadcast", { topic: "realtime:news", event: "end" })).ok)
    await until(() => named(ada, "end").length > 0, "the event after the burst")
    for (const batch of batches)
      assert.deepEqual(heard(ada).filter(x => x.batch === batch).map(x => x.n), responses[batch].status === 202 ? perBatch : [])
    if (disconnect) {
      assert.equal((await disconnect).status, 202)
      await within(eve.closed, "the disconnect")
      t.diagnostic(`round ${round}: the disconnect came after ${heard(eve).length} of ${heard(ada).length} events`)
      if (heard(eve).length < heard(ada).length) break
    }
    assert.ok(round < 4, disconnect ? "the disconnect waits for all events" : "no request gets 429")
    for (const x of [ada, eve]) x.terminate()
  }
  for (const x of [a, b]) assert.equal(await metric(x, "rollcall_gateway_broadcasts_dropped_total"), 0)
  assert.equal((await post(0)).status, 202)
})

test("a client that has the reply to its join misses no later event from another gateway", async t => {
  const [a, b] = await linkedPair(t, { args: noRateLimits })
  const sender = await raw(a), listener = await raw(b), topics = upTo(30).map(n => "room:" + n)
  for (const topic of topics) sender.say("1", topic, topic, "phx_join", { track: false })
  await sender.reply(topics.at(-1))
  for (const topic of topics) {
    // The other gateway has had many events of the topic, and no listener for them.
    for (const n of upTo(30)) sender.say("1", "early", topic, "early", { n })
    await within(new Promise(resolve => {
      listener.on("message", function sendAtOnce(data) {
        if (JSON.parse(data)[1] !== topic) return
        listener.off("message", sendAtOnce)
        sender.say("1", "late", topic, "late", { topic })
        resolve()
      }).say("1", topic, topic, "phx_join", { track: false })
    }), "the reply to the join")
  }
  await until(() => named(listener, "late").length >= topics.length, "each event that followed a reply")
  assert.deepEqual(named(listener, "late").map(x => x.topic), topics)
  assert.deepEqual(named(listener, "phx_missed"), [])
})

// A socket that has waited long for its turn is then read in another way than usual.
for (const secure of [false, true])
  test(`a gateway that reads late loses no message, ${secure ? "with" : "without"} TLS`, async () => {
    const own = secure ? certificate() : {}
    const a = await gateway(...noRateLimits, ...secure ? ["--http-cert", own.ca, "--http-key", file(own.key)] : [])
    const clients = await Promise.all(upTo(20).map(async i => {
      const x = await raw(a, { ca: own.cert })
      x.say("1", "1", "room:" + i, "phx_join", { key: "key" })
      await x.hear("presence_state")
      x.frames.length = 0
      return x
    }))
    const refs = upTo(300).map(n => "e" + n), sizes = [1, 100, 300, 3000, 20_000]
    const stop = slowDown(a, { pauseMs: 50, runMs: 2 })
    try {
      for (const [n, ref] of refs.entries())
        for (const [i, x] of clients.entries()) x.say("1", ref, "room:" + i, "said", { text: "x".repeat(sizes[n % 7] ?? 10) })
      await until(() => clients.some(x => x.frames.length > 200), "most replies")
    } finally {
      await stop()
    }
    for (const x of clients.slice(10)) x.terminate()
    for (const x of clients.slice(0, 10)) {
      await x.reply(refs.at(-1))
      assert.deepEqual(x.frames.map(frame => frame[1]), refs)
    }
    await until(async () => Object.keys((await a.ask("topics")).topics).length === 10, "the closed connections have left")
  })
