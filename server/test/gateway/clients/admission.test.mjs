// Ordinary `joins` handlers, with real clients that renew their tokens while the database fails or the gateway stops.
import { describe } from "node:test"
import assert from "node:assert/strict"
import { connect as dial } from "node:net"
import { setTimeout as sleep } from "node:timers/promises"
import { RealtimeClient } from "@supabase/realtime-js"
import { application } from "./application.mjs"
import { LongPoll, WebSocket, ask, connect, join, patience, push, token, until, within } from "./harness.mjs"
import { file } from "./identity.mjs"
import { way } from "./network.mjs"
import test from "./runner.mjs"

const secret = "a secret of thirty-two bytes, or more", room = "realtime:math", kinds = ["poll", "supabase", "ws"]
const settings = ["--name", "a", "--jwt-secret-file", file(secret), "--allow", "read, track, broadcast on *",
  "--leave-grace", "600000", "--answer-timeout", "600000"]
const jwt = (sub, more) => token({ sub, role: "pupil", ...more }, { secret })
const backend = jwt(undefined, { topics: { "*": ["read", "track", "backend"] } })

async function school(t, handlers, ...args) {
  const x = await application([...settings, ...args], { departed() {}, ...handlers })
  t.after(() => x.kill())
  return x
}
const http = (at, bearer, path, method, body) => ask(at, method, "/api/" + path, body, { authorization: `Bearer ${bearer}` })
const listed = async at => (await http(at, backend, "topics/" + room)).presences.map(x => x.key)
const lists = (at, keys) => until(async () => `${await listed(at)}` === `${keys}`, `the list ${keys}`)
const createLease = (at, bearer, key) => http(at, bearer, `topics/${room}/presences`, "POST", { key, ttl: "1h" })
const warnings = (at, text) => until(() => at.log.split(text).length - 1, "a warning with " + text)

// `told` collects what the page hears of its channel. `renew` without claims signs out.
async function page(t, at, kind, user = kind, payload = {}) {
  const told = [], hears = what => until(() => told.at(-1) === what, `${what} for ${user}`)
  let current = jwt(user), send
  if (kind === "supabase") {
    const client = new RealtimeClient(`ws://${at.http}/realtime/v1`, {
      transport: WebSocket, params: { apikey: "sb_publishable_x" }, timeout: patience, accessToken: async () => current,
    })
    t.after(() => client.disconnect())
    send = () => client.setAuth()
    await send()
    const channel = client.channel("math").on("presence", { event: "sync" }, () => {})
    channel.subscribe(async status => {
      if (status !== "SUBSCRIBED") told.push(status === "CLOSED" ? "closed" : "error")
      else if (await channel.track({}) === "ok") told.push("joined")
    })
  } else {
    const socket = connect(at, { transport: kind === "poll" ? LongPoll : WebSocket, authToken: current })
    const { channel } = join(socket, room, payload)
    channel.joinPush.receive("ok", () => told.push("joined")).receive("error", x => told.push("refused " + x.reason))
    channel.onError(() => told.push("error"))
    channel.onClose(x => told.push("closed " + x.reason))
    send = () => push(channel, "access_token", { access_token: current })
  }
  await until(() => told.length > 0, "the reply to the join")
  return { told, hears, renew(claims) { current = claims ? jwt(user, claims) : "sb_publishable_x"; return send() } }
}
const pages = (t, at) => Promise.all(kinds.map(kind => page(t, at, kind)))

describe("joins", { concurrency: 4 }, () => {
  for (const how of ["fail", "throw", "unavailable"])
    test(`an outage at a renewal takes nobody offline: ${how}`, async t => {
      let verdict = "pass"
      const a = await school(t, { joins: () => verdict }), all = await pages(t, a)
      verdict = how
      await a.ask("throw", { on: how === "throw" })
      for (const x of all) await x.renew({ term: 2 })
      await until(() => all.every(x => x.told.length > 1), "the end of the channels")
      assert.deepEqual(all.map(x => x.told[1]), ["error", "error", "error"])
      verdict = "pass"
      await a.ask("throw", { on: false })
      for (const x of all) await x.hears("joined")
      assert.deepEqual([await listed(a), a.calls.departed], [kinds, []])
    })

  for (const grace of ["0", "600000"])
    test(`a removal during an outage ends the rejoins, with a grace of ${grace} ms`, async t => {
      let verdict = "pass"
      const a = await school(t, { joins: () => verdict }, "--leave-grace", grace), ada = await page(t, a, "supabase", "ada")
      verdict = "unavailable"
      await ada.renew({ term: 2 })
      await ada.hears("error")
      assert.equal((await http(a, jwt("ada"), `topics/${room}/connections/ada`, "DELETE")).status, 202)
      verdict = "pass"
      await ada.hears("closed")
      await lists(a, [])
    })

  for (const [what, path] of [["removal", `topics/${room}/connections/`], ["disconnect", "connections/"]])
    test(`a ${what} ends a first join that is being retried`, async t => {
      let verdict = "fail"
      const a = await school(t, { joins: () => verdict }), all = await pages(t, a)
      for (const user of kinds) assert.equal((await http(a, jwt(user), path + user, "DELETE")).status, 202)
      verdict = "pass"
      for (const x of all) assert.match(await until(() => x.told.find(y => /closed|joined/.test(y)), "the last attempt"), /closed/)
      assert.deepEqual(await listed(a), [])
    })

  for (const transport of [WebSocket, LongPoll]) {
    const name = transport === LongPoll ? "poll" : "ws"
    const remove = async a =>
      assert.equal((await http(a, jwt("ada"), `topics/${room}/connections/ada`, "DELETE")).status, 202)

    test(`a removal closes a join that has timed out, but no new one: ${name}`, async t => {
      let verdict = new Promise(() => {})
      const a = await school(t, { joins: () => verdict })
      const socket = connect(a, { transport, authToken: jwt("ada"), rejoinAfterMs: () => 600_000 })
      await until(() => socket.isConnected(), "the connection")
      const channel = socket.channel(room)
      await new Promise(resolve => { socket.onMessage(x => x.event === "phx_close" && resolve()); channel.join(100) })
      assert.equal(channel.state, "errored")
      await remove(a)
      verdict = "pass"
      channel.rejoin(600_000) // as its timer would
      await until(() => channel.state === "closed", "the end of the retries")
      socket.channel(room).join()
      await lists(a, ["ada"])
    })

    test(`a removal spares the channel that replaces a refused one: ${name}`, async t => {
      let verdict = "full"
      const a = await school(t, { joins: () => verdict })
      const socket = connect(a, { transport, authToken: jwt("ada"), rejoinAfterMs: () => 600_000 })
      const refused = socket.channel(room)
      await new Promise(resolve => refused.join(600_000).receive("error", resolve))
      await remove(a)
      verdict = "pass"
      refused.leave()
      const fresh = socket.channel(room)
      fresh.join(600_000)
      await until(() => fresh.state === "joined", "the new channel")
      await lists(a, ["ada"])
    })
  }

  for (const [what, claims] of [["a refusal"], ["a sign-out", null], ["another user", { sub: "bob" }]])
    test(`${what} ends the grace of an outage`, async t => {
      let verdict = "pass"
      const a = await school(t, { joins: () => verdict }), ada = await page(t, a, "supabase", "ada")
      verdict = "fail"
      await ada.renew({ term: 2 })
      await ada.hears("error")
      if (claims === undefined) verdict = "banned"
      else await ada.renew(claims)
      await lists(a, [])
    })

  test("by HTTP, a failure is no empty list, and a refusal that looks like one is reported", async t => {
    let verdict = "pass"
    const a = await school(t, { joins: x => x.topic === room ? verdict : "pass", events: () => "fail" }), ada = jwt("ada")
    const { lease } = await createLease(a, ada)
    verdict = "fail"
    for (const request of [["topics"], ["fullest"], ["topics/" + room], [`presences?topic=${room}&topic=b`], ["changes?topic=" + room],
      ["leases/" + lease, "PUT"], [`topics/${room}/presences`, "POST", { ttl: "1h" }], ["topics/b/events", "POST", { event: "e" }]])
      assert.equal((await http(a, ada, ...request)).status, 503, request[0])
    const stream = await within(fetch(`${a.url}/api/changes?prefix=&token=${ada}`).then(x => x.text()), "the end of the stream")
    assert.match(stream, /"error":"unavailable"/)
    assert.doesNotMatch(stream + a.log, /synced|answer::fail/)
    for (verdict of ["unavailable", "overloaded"]) assert.equal((await http(a, ada, "presences?topic=" + room)).status, 403)
    assert.equal(await warnings(a, "answer::fail"), 1)
  })

  test("a ticket, a password and one tab are checked only at the entry", async t => {
    const tickets = new Set([1, 2])
    const a = await school(t, {
      async joins({ user, isRenewal, payload }) {
        if (isRenewal) return "pass"
        if (payload.password !== "sesame") return "password"
        if ((await listed(a).catch(() => [user])).includes(user)) return "second_tab"
        return tickets.delete(payload.ticket) ? "pass" : "ticket"
      },
    })
    const enter = (user, ticket, password = "sesame") => page(t, a, "ws", user, { ticket, password })
    const ada = await enter("ada", 1)
    await ada.renew({ term: 2 })
    const others = [await enter("ada", 2), await enter("bob", 1), await enter("bob", 2, "barley")]
    assert.deepEqual([ada, ...others].map(x => x.told.at(-1)), ["joined", "refused second_tab", "refused ticket", "refused password"])
  })

  test("a handler that ignores renewals and services is reported", async t => {
    let verdict = "pass"
    const a = await school(t, { joins: () => verdict }), all = await pages(t, a), { lease } = await createLease(a, jwt("tablet"))
    verdict = "full"
    for (const x of all) await x.renew({ term: 2 })
    await lists(a, ["tablet"])
    await until(() => all.every(x => x.told.length > 1), "the end of the channels")
    assert.deepEqual(all.map(x => x.told[1]), ["closed full", "closed", "closed full"])
    assert.equal((await http(a, jwt("tablet"), "leases/" + lease, "PUT")).error, "full")
    for (const path of ["topics", "fullest"]) await http(a, jwt(undefined, { topics: { "*": ["read"] } }), path)
    for (const text of ["permission `backend`", 'channel with the reason "full"', 'lease with the reason "full"'])
      assert.equal(await warnings(a, text), 1)
  })

  test("by HTTP, only the user of a lease renews it", async t => {
    const a = await school(t, { joins: () => "pass" }), ada = jwt("ada"), { lease } = await createLease(a, ada)
    await http(a, ada, "topics/" + room)
    for (const who of [ada, jwt(undefined, { topics: { "*": ["track"] } })]) await http(a, who, "leases/" + lease, "PUT")
    assert.deepEqual(a.calls.joins.map(x => [x.user, x.isRenewal]), [["ada", false], ["ada", false], ["ada", true], ["", false]])
    await http(a, ada, "leases/" + (await createLease(a, backend, "ada")).lease, "PUT")
    assert.deepEqual(a.calls.joins.slice(4).map(x => [x.key, x.isRenewal]), [["ada", false]])
  })

  test("the manual's handler bans a listener, too", async t => {
    const a = await school(t, { isBanned: x => x.user === "bob" })
    for (const track of [true, false]) assert.equal((await page(t, a, "ws", "bob", { track })).told[0], "refused banned")
    assert.equal((await http(a, jwt("bob"), "topics/" + room)).error, "banned")
  })

  test("the manual's handler keeps the seats of a full room through an outage and a deploy", async t => {
    let query = () => false
    const database = { isBanned: x => sleep(10).then(() => query(x.user)) }, device = x => jwt(x, { role: "device" })
    const a = await school(t, database), b = await school(t, database, "--name", "b", "--seed", a.ready.listen), front = await way(t)
    front.to = a.http.split(":")[1]
    const all = await pages(t, { http: front.address }), { lease } = await createLease(a, device("x")), seated = [...kinds, "x"]
    await until(async () => (await fetch(b.url + "/ready")).ok, "the second gateway")
    await lists(b, seated)
    assert.equal((await page(t, a, "ws", "late")).told[0], "refused full")
    assert.equal((await createLease(a, device("late"))).error, "full")
    assert.equal((await page(t, a, "ws", "teacher", { track: false })).told[0], "joined")
    assert.deepEqual((await http(a, jwt("teacher"), "topics")).topics, { [room]: 4 })
    query = () => null
    for (const x of all) await x.renew({ term: 2 })
    await until(() => all.every(x => x.told.length > 1), "the outage")
    query = () => false
    for (const x of all) await x.hears("joined")
    assert.deepEqual(await listed(a), seated)
    for (const x of all) x.told.length = 0
    front.to = b.http.split(":")[1]
    for (const op of ["drain", "stop"]) await a.ask(op)
    for (const x of all) await x.hears("joined")
    assert.equal((await http(b, device("x"), "leases/" + lease, "PUT")).status, 200)
    query = user => user === "poll"
    await all[0].renew({ term: 3 })
    await all[0].hears("closed banned")
    await all[2].renew({ role: "" })
    await all[2].hears("closed unauthorized")
  })

  for (const handlers of [{}, { joins: () => "pass" }])
    test(`a user signs out and in again where guests are admitted, ${handlers.joins ? "with" : "without"} a handler`, async t => {
      const a = await school(t, handlers, "--allow", "read on lobby for guests"), ada = await page(t, a, "supabase", "ada")
      await ada.renew()
      await lists(a, [])
      assert.equal(await until(() => ada.told[1], "the end of the channel"), "error")
      await ada.renew({})
      await lists(a, ["ada"])
    })

  test("a stop serves the requests that wait for the handler, and not a slow sender", async t => {
    let response = ""
    const decision = Promise.withResolvers(), a = await school(t, { joins: () => decision.promise, events: () => "pass" })
    await createLease(a, backend)
    const slow = dial(a.http.split(":")[1], "127.0.0.1").on("data", x => { response += x })
    await new Promise(resolve => slow.write("POST /api/broadcast HTTP/1.1\r\nHost: a\r\nContent-Length: 9\r\n\r\n{", resolve))
    const requests = [["topics"], ["topics/" + room], [`topics/${room}/events`, "POST", { event: "e" }]]
      .map(x => http(a, jwt("ada"), ...x).then(y => y.status, () => "cut off"))
    await until(() => a.calls.joins.length === 3, "the questions")
    const stopped = a.ask("stop")
    await until(() => slow.destroyed, "the end of the slow request")
    decision.resolve("pass")
    assert.deepEqual(await Promise.all(requests), [200, 200, 202])
    assert.match(response, /^(HTTP\/1.1 503|$)/) // On a busy machine, it may have timed out before.
    await stopped
  })

  test("a stop responds to a request that waits for a peer which hangs", async t => {
    const a = await school(t, {}), b = await school(t, {}, "--name", "b", "--seed", a.ready.listen)
    await until(async () => (await fetch(b.url + "/ready")).ok, "the second gateway")
    const { lease } = await createLease(b, backend, "x"), ada = await page(t, a, "ws", "ada")
    await until(async () => (await http(a, backend, "leases/" + lease, "PUT")).status === 200, "the gateways know each other")
    await b.suspend()
    const request = http(a, jwt("ada"), "connections/ada", "DELETE").then(x => x.status, () => "cut off")
    await until(() => ada.told.length > 1, "the disconnect")
    await a.ask("stop")
    assert.match(`${await request}`, /503|202/)
  })
})
