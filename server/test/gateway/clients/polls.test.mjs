// Long polls behind a balancer that sends each request to another gateway.
import assert from "node:assert/strict"
import { LongPoll, Program, connect, gateway, join, keys, metas, metric, push, until, within } from "./harness.mjs"
import { balancer, three, way } from "./network.mjs"
import test from "./runner.mjs"

const path = "/socket/longpoll?vsn=2.0.0"

const sessions = x => metric(x, "rollcall_gateway_long_polls")
const refs = (where, topic) => where.ask("list", { topic }).then(x => x.presences.map(p => p.ref).sort())

// Disconnects a client that then repeats its last poll without end. Returns the statuses that it gets.
async function pollAfterDisconnect() {
  const a = await gateway()
  try {
    const poll = async token => (await fetch(`${a.url}${path}&token=${token}`)).json()
    let { token } = await poll("")
    await fetch(`${a.url}${path}&token=${token}`, { method: "POST", body: JSON.stringify(["1", "1", "room", "phx_join", { key: "ada" }]) })
    await until(async () => {
      const answer = await poll(token)
      token = answer.token
      return answer.messages.some(x => JSON.parse(x)[3] === "presence_state")
    }, "the state")
    await a.ask("disconnect", { key: "ada" })
    const statuses = new Set()
    await until(async () => {
      await new Promise(resolve => setTimeout(resolve, 200))
      return statuses.add((await poll(token)).status).has(410)
    }, "the end of the session")
    await until(async () => await sessions(a) === 0, "a free place")
    return [...statuses]
  } finally {
    await a.stop()
  }
}
// This takes 15 s, so it runs alongside the other tests. The last test checks the result.
const statusesAfterDisconnect = pollAfterDisconnect().catch(error => error)

test("long polls need no sticky sessions", async t => {
  const all = await three(t)
  const where = await balancer(t, all)
  const ada = connect(where, { transport: LongPoll }), bob = connect(where, { transport: LongPoll }), eve = connect(all[2])
  const people = [join(ada, "room", { key: "ada" }), join(bob, "room", { key: "bob" }), join(eve, "room", { key: "eve" })]
  await Promise.all(people.map(x => x.reply))
  for (const x of people) await until(() => keys(x.presence).length === 3, "all see all")
  const before = await refs(all[0], "room")
  assert.equal(before.length, 3)

  const heard = people.map(() => [])
  people.forEach((x, i) => x.channel.on("said", m => heard[i].push(m.n)))
  const numbers = Array.from({ length: 20 }, (_, n) => n)
  for (const n of numbers) await push(people[0].channel, "said", { n })
  for (const i of [1, 2]) {
    await until(() => heard[i].length === 20, "the messages")
    assert.deepEqual(heard[i], numbers)
  }
  // Nobody has connected twice.
  assert.deepEqual(await refs(all[0], "room"), before)
  await push(people[1].channel, "update", { status: "away" })
  for (const x of people) await until(() => metas(x.presence, "bob")[0]?.status === "away", "the update")
  for (const x of people) assert.deepEqual(["ada", "bob", "eve"].map(k => metas(x.presence, k).length), [1, 1, 1])
  const passed = await Promise.all(all.map(x => metric(x, "rollcall_gateway_polls_passed_on_total")))
  assert.ok(passed.every(n => n > 0), passed.join())
})

test("a state of megabytes comes through another gateway", async t => {
  const all = await three(t)
  const text = "é\"".repeat(15_000)
  for (let n = 0; n < 30; n++) await all[0].ask("track", { as: "x", topic: "room", key: "k" + n, meta: { text } })
  const socket = connect(await balancer(t, all), { transport: LongPoll })
  for (const again of [1, 2, 3]) {
    const x = join(socket, "room", { track: false })
    await x.reply
    await until(() => keys(x.presence).length === 30, "the state")
    assert.ok(keys(x.presence).every(k => metas(x.presence, k)[0].text === text), `time ${again}`)
    x.channel.leave()
  }
})

test("a page whose gateway is killed is back at once, and is never seen twice", async t => {
  const all = await three(t, "--link-grace", "1min") // however slow the page is
  const socket = connect(await balancer(t, all), { transport: LongPoll, reconnectAfterMs: () => 500 })
  const x = join(socket, "room", { key: "ada" })
  await x.reply
  const counts = await Promise.all(all.map(sessions))
  assert.deepEqual([...counts].sort(), [0, 0, 1])
  const home = all[counts.indexOf(1)], other = all.find(a => a !== home)
  const watcher = connect(other)
  const y = join(watcher, "room", { track: false })
  await until(() => metas(y.presence, "ada").length === 1, "ada")
  const seen = new Set()
  y.presence.onSync(() => seen.add(metas(y.presence, "ada").length))
  const [{ phx_ref: old }] = metas(y.presence, "ada")
  await home.kill()
  await until(() => metas(y.presence, "ada").some(m => m.phx_ref !== old), "ada is back")
  await until(() => metas(y.presence, "ada").length === 1, "once")
  assert.deepEqual([...seen], [1])
})

test("the end of another gateway does not end a session", async t => {
  const all = await three(t)
  const socket = connect(await balancer(t, all), { transport: LongPoll })
  const x = join(socket, "room", { key: "ada" })
  await x.reply
  const before = await refs(all[0], "room")
  const counts = await Promise.all(all.map(sessions))
  const home = all[counts.indexOf(1)]
  const [first, second] = all.filter(a => a !== home)
  await first.kill("SIGTERM")
  let heard = 0
  x.channel.on("said", () => ++heard)
  const bob = connect(second)
  const y = join(bob, "room", { key: "bob" })
  await y.reply
  for (let n = 1; n <= 5; n++) {
    await push(y.channel, "said", {})
    await until(() => heard === n, "the message")
  }
  assert.ok((await refs(home, "room")).includes(before[0]))
  // Killed while it may hold the poll: the page connects again, and its former presence gives way.
  await second.kill()
  // A message that was under way is lost. One at a time: the gateway limits their rate.
  await until(() => new Promise(resolve => {
    x.channel.push("said", {}, 1000).receive("ok", () => resolve(true))
      .receive("error", () => resolve(false)).receive("timeout", () => resolve(false))
  }), "the page goes on")
  await until(async () => (await home.ask("list", { topic: "room" })).presences.filter(p => p.key === "ada").length === 1, "once")
})

test("a link that breaks between two polls, or during one, is not noticed by anybody", async t => {
  const ways = [await way(t), await way(t)], all = []
  for (const [i, w] of ways.entries()) {
    all.push(await Program.start(["--name", "ab"[i], "--advertise", w.address, ...(i ? ["--seed", ways[0].address] : [])]))
    w.to = all[i].ready.listen.split(":").pop()
  }
  const [a, b] = all
  const linked = async () => (await (await fetch(b.url + "/api/cluster")).json()).peers.some(p => p.name === "a" && p.state === "up")

  // The session is in a, and all its requests go to b, which has just started and does not know a yet.
  const { token } = await (await fetch(a.url + path)).json()
  const messages = []
  let url = `${b.url}${path}&token=${token}`
  const poll = async () => {
    const answer = await within(fetch(url).then(x => x.json()), "the answer to a poll")
    assert.ok([200, 204].includes(answer.status) && answer.token.startsWith(token.slice(0, -8)), `the session goes on: ${JSON.stringify(answer)}`)
    url = `${b.url}${path}&token=${answer.token}`
    messages.push(...answer.messages.map(x => JSON.parse(x)))
  }
  const post = async (...frame) => (await within(fetch(url, { method: "POST", body: JSON.stringify(frame) }).then(x => x.json()), "the answer to a post")).status
  const hear = async is => { while (!messages.some(is)) await poll() }
  assert.equal(await post("1", "1", "room", "phx_join", { key: "ada" }), 200)
  await hear(m => m[3] === "presence_state")
  const watchers = all.map(x => connect(x)), seen = new Set()
  const [near, far] = watchers.map(x => join(x, "room", { track: false }))
  for (const { presence } of [near, far]) {
    await until(() => metas(presence, "ada").length === 1, "ada")
    presence.onSync(() => seen.add(metas(presence, "ada").length))
  }
  const before = await refs(b, "room")
  const broken = async () => { ways.forEach(w => w.cut()); await until(async () => !await linked(), "the end of the link") }
  const mend = () => { for (const w of ways) w.open = true }

  for (const round of [1, 2, 3]) {
    await broken()
    const waiting = [poll(), post("1", "u" + round, "room", "update", { round })]
    await new Promise(resolve => setTimeout(resolve, 100)) // b has got both
    mend()
    assert.equal((await Promise.all(waiting))[1], 200)
    await hear(m => m[1] === "u" + round)
    await until(linked, "the link")
    // What is said while nobody can answer comes when the link is back, and once.
    const open = poll()
    await broken()
    await push(near.channel, "said", { round })
    mend()
    await open
    await hear(m => m[3] === "said" && m[4].round === round)
    await until(linked, "the link")
  }
  assert.deepEqual(messages.filter(m => m[3] === "said").map(m => m[4].round), [1, 2, 3])
  assert.deepEqual(messages.filter(m => m[1]?.startsWith?.("u")).map(m => m[1]), ["u1", "u2", "u3"])
  for (const { presence } of [near, far]) await until(() => metas(presence, "ada")[0]?.round === 3, "the last update")
  assert.deepEqual([...seen], [1])
  assert.equal((await refs(b, "room")).length, before.length)
})

test("a token that is not of a session gives nothing but a new session", async t => {
  const [a, b] = await three(t)
  const get = async (where, token) => (await fetch(`${where.url}${path}&token=${token}`)).json()
  const post = async (where, token, ...frame) =>
    (await fetch(`${where.url}${path}&token=${token}`, { method: "POST", body: JSON.stringify(frame) })).json()
  let { token } = await get(a, "")
  const [gateway, session, secret] = token.split("-")
  const other = secret.replace(/./, x => x === "0" ? "1" : "0")
  const wrong = [
    [gateway, session, other], [gateway, other.slice(0, 16), secret], [other.slice(0, 16), session, secret],
    [gateway, session, ""], ["127.0.0.1:4001", session, secret], ["gateways", session, secret],
  ]
  for (const where of [a, b]) {
    for (const parts of wrong) {
      const text = parts.join("-")
      assert.deepEqual(await post(where, text, "1", "1", "t", "phx_join", {}), { status: 410 }, text)
      const fresh = await get(where, text)
      assert.equal(fresh.status, 410)
      assert.notEqual(fresh.token, token)
    }
    assert.deepEqual(await post(where, token, "1", "1", "t", "phx_join", { key: "ada" }), { status: 200 })
    const answer = await within(get(where, token), "the reply")
    assert.equal(answer.status, 200)
    token = answer.token
  }
  assert.equal((await a.ask("count", { topic: "t" })).count, 1)
})

test("a closed session ends although its client goes on polling", async () => {
  assert.deepEqual(await statusesAfterDisconnect, [200, 410])
})
