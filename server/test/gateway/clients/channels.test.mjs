// phoenix.js, the client library of Phoenix channels, with real gateways.
import assert from "node:assert/strict"
import { Program, LongPoll, WebSocket, connect, freePort, gateway, join, keys, metas, metric, push, raw, until, within } from "./harness.mjs"
import test from "./runner.mjs"

test("who connects to a gateway that has just started gets the people of the other nodes with the first list", async () => {
  const n = await Program.start(["--name", "n"], { command: "node" })
  await n.ask("track", { as: "ada", topic: "room:1", key: "ada" })
  await n.suspend() // so it answers the gateway later than the client joins
  const a = await gateway("--seed", n.ready.listen)
  const socket = connect(a)
  const x = join(socket, "room:1", { track: false })
  const first = new Promise(resolve => x.presence.onSync(() => resolve(keys(x.presence))))
  await x.reply
  n.child.kill("SIGCONT")
  assert.deepEqual(await within(first, "the first list"), ["ada"])
})

for (const [name, transport] of [["WebSocket", WebSocket], ["long poll", LongPoll]]) {
  test(`${name}: two clients see each other join, update and leave`, async () => {
    const a = await gateway()
    const ada = connect(a, { transport }), bob = connect(a, { transport })
    const x = join(ada, "room:1", { key: "ada", meta: { status: "here" } })
    const joined = await x.reply
    assert.equal(joined.ok.key, "ada")
    await within(x.synced, "the state")
    assert.deepEqual(keys(x.presence), ["ada"])
    assert.equal(metas(x.presence, "ada")[0].phx_ref, joined.ok.ref)

    const came = [], went = []
    x.presence.onJoin((key, before, now) => came.push([key, before?.metas?.length ?? 0, now.metas[0]]))
    x.presence.onLeave((key, left, gone) => went.push([key, left.metas.length, gone.metas[0]]))
    const y = join(bob, "room:1", { key: "bob", meta: { status: "new" } })
    await y.reply
    await until(() => keys(x.presence).length === 2 && keys(y.presence).length === 2, "both see both")
    assert.equal(came[0][0], "bob")

    const before = metas(x.presence, "bob")[0].phx_ref
    const changed = await push(y.channel, "update", { status: "away" })
    await until(() => metas(x.presence, "bob")[0]?.status === "away", "the new meta")
    const now = metas(x.presence, "bob")
    assert.equal(now.length, 1)
    assert.equal(now[0].phx_ref, changed.ok.ref)
    assert.equal(now[0].phx_ref_prev, before)

    y.channel.leave()
    await until(() => keys(x.presence).length === 1, "the leave")
    assert.equal(went.at(-1)[0], "bob")
    assert.deepEqual((await a.ask("list", { topic: "room:1" })).presences.map(p => p.key), ["ada"])
  })

  test(`${name}: a client that only listens is not tracked`, async () => {
    const a = await gateway()
    const socket = connect(a, { transport })
    await a.ask("track", { as: "x", topic: "t", key: "x" })
    const y = join(socket, "t", { track: false })
    assert.deepEqual((await y.reply).ok, {})
    await within(y.synced, "the state")
    assert.deepEqual(keys(y.presence), ["x"])
    assert.equal((await a.ask("count", { topic: "t" })).count, 1)
    assert.equal((await push(y.channel, "update", {})).error.reason, "nopresence")
  })
}

test("when a connection ends, its presences leave on all gateways", async () => {
  const a = await Program.start(["--name", "a", "--link-grace", "1s"])
  const b = await Program.start(["--name", "b", "--seed", a.ready.listen, "--link-grace", "1s"])
  const ada = connect(a), bob = connect(b)
  const x = join(ada, "r", { key: "ada" }), y = join(bob, "r", { key: "bob" })
  await Promise.all([x.reply, y.reply])
  await until(() => keys(x.presence).length === 2 && keys(y.presence).length === 2, "both see both")
  const ref = metas(x.presence, "bob")[0].phx_ref
  bob.conn.terminate()
  await until(() => metas(x.presence, "bob")[0]?.phx_ref !== ref, "the lost connection's presence leaves")
  bob.disconnect()
  await until(() => keys(x.presence).join() === "ada", "bob has left")
  const z = join(connect(b), "r", { key: "eve" })
  await z.reply
  await until(() => keys(x.presence).length === 2, "eve is seen")
  await b.kill()
  await until(() => keys(x.presence).join() === "ada", "the people of a killed gateway leave")
  z.channel.socket.disconnect()
})

test("a client joins again by itself after its gateway was killed and restarted", async () => {
  let a = await gateway("--http", `127.0.0.1:${await freePort()}`)
  const socket = connect(a)
  const x = join(socket, "r", { key: "ada" })
  await x.reply
  const old = metas(x.presence, "ada")[0]?.phx_ref
  await a.kill()
  a = await gateway("--http", a.http)
  await until(async () => (await a.ask("list", { topic: "r" })).presences.length === 1, "ada is tracked again")
  await until(() => metas(x.presence, "ada").length === 1 && metas(x.presence, "ada")[0].phx_ref !== old, "ada sees herself")
})

test("a client that abandons its long poll leaves, unless it polls again", async () => {
  const a = await gateway()
  const url = a.url + "/socket/longpoll?vsn=2.0.0"
  const begin = async key => {
    let { token } = await (await fetch(url)).json()
    const poll = async signal => {
      const answer = await (await fetch(url + "&token=" + token, { signal })).json()
      token = answer.token
      return answer.messages.map(x => JSON.parse(x))
    }
    await fetch(url + "&token=" + token, { method: "POST", body: JSON.stringify(["1", "1", "t", "phx_join", { key }]) })
    while (!(await poll()).some(f => f[3] === "presence_state"));
    return poll
  }
  const ada = await begin("ada"), bob = await begin("bob")
  // A poll that finds news is answered at once, and cannot be abandoned.
  while (!(await ada()).some(f => f[3] === "presence_diff" && f[4].joins.bob));
  let asked = 0
  const others = async () => (await metric(a, "rollcall_gateway_requests_total")) - ++asked
  const abandon = async poll => {
    const before = await others(), end = new AbortController()
    const answer = poll(end.signal).catch(() => {})
    await until(async () => (await others()) > before, "the poll waits at the gateway")
    end.abort()
    await answer
  }
  await abandon(bob)
  const before = await others()
  let next = bob()
  await until(async () => (await others()) > before, "bob polls again")
  await abandon(ada)
  for (let empty = 0;;) {
    const heard = await next
    // a session that is not polled ends after one and a half windows
    assert.ok(heard.length > 0 || ++empty < 2, "she leaves before two polls have ended without news")
    if (heard.some(f => f[3] === "presence_diff" && f[4].leaves.ada)) break
    next = bob()
  }
  assert.deepEqual((await a.ask("list", { topic: "t" })).presences.map(p => p.key), ["bob"])
})

test("a second join of a topic closes the first channel", async () => {
  const a = await gateway()
  const s = await raw(a)
  s.say("1", "1", "t", "phx_join", { key: "ada" })
  assert.equal((await s.reply("1"))[4].status, "ok")
  s.say("2", "2", "t", "phx_join", { key: "ada" })
  assert.equal((await s.reply("2"))[4].status, "ok")
  assert.deepEqual(await s.hear("phx_close"), ["1", "1", "t", "phx_close", {}])
  // Messages of the first join are ignored.
  s.say("1", "3", "t", "phx_leave", {})
  s.say(null, "4", "t", "update", { n: 1 })
  assert.equal((await s.reply("4"))[4].status, "ok")
  assert.equal(s.frames.find(f => f[1] === "3"), undefined)
  assert.equal((await a.ask("list", { topic: "t" })).presences.length, 1)
  s.say("2", "5", "t", "phx_leave", {})
  assert.deepEqual(await s.reply("5"), ["2", "5", "t", "phx_reply", { status: "ok", response: {} }])
  await until(() => s.frames.find(f => f[3] === "phx_close" && f[0] === "2"), "the close")
  await until(async () => (await a.ask("count", { topic: "t" })).count === 0, "the leave")
})

test("the state follows the reply, with the reference of the join", async () => {
  const a = await gateway()
  const s = await raw(a)
  s.say(null, "9", "t", "phx_join", {})
  const state = await s.hear("presence_state")
  assert.deepEqual(state.slice(0, 3), [null, null, "t"])
  assert.equal(s.frames[0][3], "phx_reply")
  assert.equal(Object.keys(state[4]).length, 1)
  s.say(null, "10", "phoenix", "heartbeat", {})
  assert.deepEqual(await s.reply("10"), [null, "10", "phoenix", "phx_reply", { status: "ok", response: {} }])
  s.say(null, "11", "other", "update", {})
  assert.equal((await s.reply("11"))[4].response.reason, "unmatched topic")
})

test("names of built-in properties of JavaScript objects work as keys", async () => {
  const a = await gateway()
  const names = ["__proto__", "constructor", "toString", "ключ", "💡", " "]
  const sockets = names.map(() => connect(a))
  const all = names.map((key, i) => join(sockets[i], "t", { key, meta: { __proto__: null, n: i } }))
  await Promise.all(all.map(x => x.reply))
  for (const x of all) await until(() => keys(x.presence).length === names.length, "all are seen by all")
  assert.deepEqual(keys(all[0].presence), [...names].sort())
})

test("a broadcast reaches the clients of other gateways, once, in order, and those that only listen", async () => {
  const a = await gateway("--update-rate", "1000")
  const b = await Program.start(["--name", "b", "--seed", a.ready.listen])
  const sockets = [connect(a), connect(a), connect(b), connect(b, { transport: LongPoll }), connect(b)]
  const all = [
    join(sockets[0], "t", { key: "ada" }), join(sockets[1], "t", { key: "bob" }), join(sockets[2], "t", { key: "eve" }),
    join(sockets[3], "t", { track: false }), join(sockets[4], "u", { key: "ida" }),
  ]
  await Promise.all(all.map(x => x.reply))
  const heard = all.map(() => [])
  all.forEach((x, i) => x.channel.on("broadcast", payload => heard[i].push(payload.n ?? payload)))
  // The gateways have found each other when a broadcast arrives.
  await until(async () => {
    await push(all[0].channel, "broadcast", { hello: "?" })
    return heard[2].length > 0
  }, "the gateways have found each other")
  await until(() => heard[3].length > 0, "the listener hears, too")
  const numbers = Array.from({ length: 20 }, (_, n) => n)
  for (const n of numbers) await push(all[0].channel, "broadcast", { n })
  const counted = i => heard[i].filter(x => typeof x === "number")
  for (const i of [1, 2, 3]) await until(() => counted(i).length >= 20, `client ${i} has heard all`)
  await push(all[2].channel, "broadcast", { n: "back" })
  await until(() => heard[0].includes("back") && heard[1].includes("back") && heard[3].includes("back"), "the other way, too")
  for (const i of [1, 2, 3]) assert.deepEqual(counted(i), numbers, `client ${i}`)
  assert.deepEqual([heard[0], heard[4]], [["back"], []])
  await until(async () => (await b.ask("count", { topic: "t" })).count === 3, "all are on b")
  // The topic by which gateways find each other is not listed.
  assert.deepEqual((await b.ask("topics")).topics, { t: 3, u: 1 })
})

test("a message may have any length, and come in several WebSocket frames", async () => {
  const a = await gateway()
  const s = await raw(a)
  let n = 0
  for (const length of [60, 255, 256, 257, 512, 1535, 1536, 1537, 5000])
    for (const pieces of [[], [1], [256], [100, 256, 20]]) {
      const ref = String(++n)
      const head = `["${ref}","${ref}","pieces:${ref}","phx_join",{`, text = head + " ".repeat(Math.max(0, length - head.length - 2)) + "}]"
      let from = 0
      for (const piece of pieces.filter(x => x < 60 || x < text.length / 2)) {
        s.send(text.slice(from, from + piece), { fin: false })
        from += piece
      }
      s.send(text.slice(from), { fin: true })
      assert.equal((await s.reply(ref))[4].status, "ok", `${text.length} bytes, first ${pieces}`)
    }
})

test("other versions of the protocol are refused", async () => {
  const a = await gateway()
  for (const query of ["?vsn=1.1.0", "?vsn=3.0.0", "?vsn=2"])
    await assert.rejects(raw(a, { path: "/socket/websocket" + query }), { status: 400 })
  const answer = await fetch(`${a.url}/socket/websocket?vsn=3.0.0`, { headers: { connection: "keep-alive" } })
  assert.equal(answer.status, 400)
  assert.equal((await fetch(`${a.url}/socket/longpoll?vsn=3.0.0`)).status, 400)
})

test("a topic with too many members is sent as a count, and can be read in pages", async () => {
  const a = await gateway("--max-listed", "10")
  await a.ask("track_many", { as: "x", topic: "big", keys: [0, 50], meta: {} })
  const s = await raw(a)
  s.say("1", "1", "big", "phx_join", { track: false })
  const first = await s.hear("presence_count")
  assert.equal(first[4].count, 50)
  assert.equal(first[4].listed, false)
  assert.equal(s.frames.find(f => f[3] === "presence_state"), undefined)
  let after, seen = []
  do {
    const ref = "p" + seen.length
    s.say("1", ref, "big", "presence_list", after ? { after, limit: 20 } : { limit: 20 })
    const page = (await s.reply(ref))[4].response
    seen.push(...Object.keys(page.presences))
    after = page.next
  } while (after)
  assert.equal(seen.length, 50)
  await a.ask("track", { as: "y", topic: "big", key: "new", meta: {} })
  const more = await until(() => s.frames.find(f => f[3] === "presence_count" && f[4].count === 51), "the change")
  assert.deepEqual(Object.keys(more[4].changes.joins), ["new"])
  // The full state is sent when the topic is small again.
  await a.ask("kill", { as: "x" })
  const state = await s.hear("presence_state")
  assert.deepEqual(Object.keys(state[4]), ["new"])
})

test("a thousand clients at once", { timeout: 5 * 60_000 }, async () => {
  const a = await gateway()
  const sockets = Array.from({ length: 1000 }, () => connect(a))
  const all = sockets.map((s, i) => join(s, "room:" + i % 20, { key: "k" + i }))
  await Promise.all(all.map(x => x.reply))
  await until(() => all.every(x => keys(x.presence).length === 50), "all see all of their room")
  assert.equal(await metric(a, "rollcall_gateway_channels"), 1000)
  sockets.slice(0, 500).forEach(s => s.disconnect())
  await until(() => all.slice(500).every(x => keys(x.presence).length === 25), "half are gone")
})

test("the page's socket reconnects when a heartbeat is not answered", async t => {
  const a = await gateway()
  const source = await (await fetch(a.url + "/channel.js")).text()
  const { Socket } = await import("data:text/javascript," + encodeURIComponent(source))
  const beats = [], all = [], { setInterval, clearInterval, WebSocket: real } = globalThis
  t.after(() => Object.assign(globalThis, { setInterval, clearInterval, WebSocket: real }))
  let elapsed = 0
  const { now } = Date
  t.mock.method(Date, "now", () => now() + elapsed)
  globalThis.setInterval = (beat, interval) => beats.push(() => { elapsed += interval; beat() })
  globalThis.clearInterval = () => {}
  globalThis.WebSocket = class {
    static OPEN = 1
    constructor() { all.push(this); this.readyState = 1; this.sent = [] }
    send(text) { this.sent.push(JSON.parse(text)) }
    close() { this.readyState = 2 } // and no close event: the other side does not answer
  }
  const socket = new Socket("ws://nowhere", () => {})
  all[0].onopen()
  beats[0]()
  const [, ref] = all[0].sent[0]
  all[0].onmessage({ data: JSON.stringify([null, ref, "phoenix", "phx_reply", { status: "ok", response: {} }]) })
  beats[0]() // the first one was answered
  assert.equal(all[0].readyState, 1)
  beats[0]()
  assert.equal(all[0].readyState, 2)
  await until(() => all.length === 2, "the next connection")
  all[1].onopen()
  assert.ok(socket.open)
})

test("bursts of updates end with the newest meta for everybody", async () => {
  const a = await gateway("--update-rate", "20")
  const ada = connect(a), bob = connect(a)
  const x = join(ada, "room", { key: "ada", meta: { x: 0 } }), y = join(bob, "room", { key: "bob" })
  await Promise.all([x.reply, y.reply])
  const replies = await Promise.all(Array.from({ length: 120 }, (_, i) => push(x.channel, "update", { x: i + 1 })))
  assert.ok(replies.every(r => r.ok), JSON.stringify(replies.find(r => r.error)))
  assert.ok(replies.at(-1).ok.ref)
  await until(() => metas(y.presence, "ada")[0]?.x === 120, "the newest meta")
})

test("who joins while somebody updates all the time sees each person once", async () => {
  const a = await gateway("--update-rate", "100000", "--message-rate", "100000")
  const ada = connect(a)
  const x = join(ada, "room", { key: "ada" })
  await x.reply
  let n = 0, done = false
  const updates = (async () => {
    while (!done) await Promise.all(Array.from({ length: 5 }, () => push(x.channel, "update", { n: ++n })))
  })()
  const others = []
  for (let i = 0; i < 30; i++) {
    const socket = connect(a)
    others.push(join(socket, "room", { track: false }))
    await others.at(-1).reply
    await others.at(-1).synced
  }
  done = true
  await updates
  await push(x.channel, "update", { n: "last" })
  for (const { presence } of others) await until(() => metas(presence, "ada").some(m => m.n === "last"), "the last update")
  assert.deepEqual(others.map(y => metas(y.presence, "ada").length), others.map(() => 1))
})

test("an event of the application reaches the others under its own name", async () => {
  const a = await gateway(), echo = await gateway("--echo-events")
  for (const [where, hears] of [[a, false], [echo, true]]) {
    const ada = connect(where), bob = connect(where)
    const x = join(ada, "room", { key: "ada" }), y = join(bob, "room", { key: "bob" })
    await Promise.all([x.reply, y.reply])
    const heard = { ada: [], bob: [] }
    x.channel.on("new_msg", m => heard.ada.push(m.body))
    y.channel.on("new_msg", m => heard.bob.push(m.body))
    assert.ok((await push(x.channel, "new_msg", { body: "hi" })).ok)
    await until(() => heard.bob.length === 1, "the message")
    assert.deepEqual(heard, { ada: hears ? ["hi"] : [], bob: ["hi"] })
  }
})

test("a topic that is left and joined at once is an update for others", async () => {
  const a = await gateway(), b = await Program.start(["--name", "b", "--seed", a.ready.listen])
  const ada = connect(a), bob = connect(b)
  const y = join(bob, "room", { track: false })
  await y.reply
  const x = join(ada, "room", { key: "ada" })
  await x.reply
  await until(() => keys(y.presence).length === 1, "ada on the other gateway")
  const gone = []
  y.presence.onLeave((key, left) => { if (left.metas.length === 0) gone.push(key) })
  for (let n = 1; n <= 10; n++) {
    const s = await raw(a)
    s.say("1", "1", "room", "phx_join", { key: "eve", meta: { n } })
    await s.reply("1")
    await until(() => metas(y.presence, "eve")[0]?.n === n, "eve")
    // as a component does that is mounted twice
    s._socket.cork() // no pause of this process comes between the two
    s.say("1", "2", "room", "phx_leave", {})
    s.say("3", "3", "room", "phx_join", { key: "eve", meta: { n: -n } })
    s._socket.uncork()
    assert.equal((await s.reply("3"))[4].status, "ok")
    await until(() => metas(y.presence, "eve")[0]?.n === -n, "eve again")
    assert.deepEqual(gone, [])
    s.close()
    await until(() => gone.length === 1, "the leave")
    gone.length = 0
  }
})

test("with --leave-grace a reloaded page takes the place of the old one", async () => {
  const a = await gateway("--leave-grace", "1h")
  const bob = connect(a)
  const y = join(bob, "room", { track: false })
  await y.reply
  for (let n = 1; n <= 3; n++) {
    const page = await raw(a)
    page.say("1", "1", "room", "phx_join", { key: "ada", meta: { n } })
    assert.equal((await page.reply("1"))[4].status, "ok")
    await until(() => metas(y.presence, "ada").length === 1 && metas(y.presence, "ada")[0].n === n, "one presence")
    page.close()
    await page.closed
  }
  assert.equal((await a.ask("list", { topic: "room" })).presences.length, 1)
})

test("with --leave-grace a join that is refused leaves the old presence in place", async () => {
  const a = await gateway("--leave-grace", "1h", "--max-presences", "10")
  const old = await raw(a)
  old.say("1", "1", "room", "phx_join", { key: "ada" })
  const { ref } = (await old.reply("1"))[4].response
  for (let i = 1; i < 10; ++i) await a.ask("track", { as: "x", topic: "other", key: `${i}` })
  old.close()
  await old.closed
  const page = await raw(a)
  for (const n of ["2", "3"]) {
    page.say(n, n, "room", "phx_join", { key: "ada" })
    assert.equal((await page.reply(n))[4].response.reason, "limit_reached")
  }
  // An operation on the same shard, so all that the joins began was carried out before.
  await a.ask("track", { as: "x", topic: "room", key: "y" })
  assert.deepEqual((await a.ask("list", { topic: "room" })).presences.map(p => p.ref), [ref])
})

test("nobody sees a restart of a gateway by SIGTERM", async () => {
  const a = await gateway(), b = await Program.start(["--name", "b", "--seed", a.ready.listen])
  const bob = connect(b)
  const y = join(bob, "room", { key: "bob" })
  await y.reply
  const ada = await raw(a)
  ada.say("1", "1", "room", "phx_join", { key: "ada" })
  await ada.reply("1")
  await until(() => keys(y.presence).length === 2, "ada on the other gateway")
  const gone = []
  y.presence.onLeave((key, left) => { if (left.metas.length === 0) gone.push(key) })
  await a.kill("SIGTERM")
  const again = await raw(b)
  again.say("1", "1", "room", "phx_join", { key: "ada", meta: { back: true } })
  assert.equal((await again.reply("1"))[4].status, "ok")
  await until(() => metas(y.presence, "ada").length === 1 && metas(y.presence, "ada")[0].back, "ada once, and back")
  assert.deepEqual(gone, [])
})
