// The handlers of an embedded gateway, judged by what phoenix.js and realtime-js show.
import assert from "node:assert/strict"
import { get } from "node:http"
import { RealtimeClient } from "@supabase/realtime-js"
import { EventSource } from "eventsource"
import { application } from "./application.mjs"
import { Program, WebSocket, ask, connect, join, member, metas, named, patience, push, raw, refusal, token, until } from "./harness.mjs"
import { file } from "./identity.mjs"
import test from "./runner.mjs"

const secret = "a secret of thirty-two bytes, or more"
const withTokens = ["--jwt-secret-file", file(secret), "--allow", "read on *", "--allow", "track, broadcast on * if role"]
const jwt = (sub, role, more) => token({ sub, role, ...more }, { secret })
const staffOnly = ({ topic, claims }) => topic.includes("staff") && claims.role !== "staff" ? "staff_only" : "pass"

async function embedded(t, handlers, args = [], name = "a") {
  const x = await application(["--name", name, ...args], handlers)
  t.after(() => x.kill())
  return x
}
async function tab(where, topic, params, authToken) {
  const socket = connect(where, { authToken })
  const x = join(socket, topic, params)
  assert.ok((await x.reply).ok)
  return { ...x, socket }
}
function supabase(t, where, given) {
  const accessToken = async () => typeof given === "function" ? given() : given
  const client = new RealtimeClient(`ws://${where.http}/realtime/v1`, {
    transport: WebSocket, params: { apikey: "sb_publishable_x" }, timeout: patience, accessToken,
  })
  t.after(() => client.disconnect())
  return client.setAuth().then(() => client)
}
const http = (where, bearer, path, body) => fetch(`${where.url}/api/${path}`,
  { method: body ? "POST" : "GET", body, headers: { authorization: `Bearer ${bearer}` } })
// Returns a promise with a method that resolves it.
function latch() {
  const { promise, resolve } = Promise.withResolvers()
  return Object.assign(promise, { open: resolve })
}

test("the fallback of realtime-js to HTTP passes joins and events", async t => {
  const a = await embedded(t, { joins: staffOnly, events: () => "pass" }, withTokens), heard = []
  const ada = await tab(a, "realtime:staff", {}, jwt("ada", "staff"))
  ada.channel.on("broadcast", x => heard.push(x.event))
  for (const [key, role, result] of [["bob", "member", "error"], ["cy", "staff", "ok"]]) {
    const client = await supabase(t, a, jwt(key, role))
    assert.equal(await client.channel("staff").send({ type: "broadcast", event: key, payload: {} }), result)
  }
  await until(() => heard.length > 0, "the event")
  assert.deepEqual(heard, ["cy"])
  assert.deepEqual(a.calls.events.map(x => [x.key, x.event, x.payload.event, x.byHttp]), [["cy", "broadcast", "cy", true]])
})

test("a batch with a refused event is not sent, and the listeners hear of the part that was stored", async t => {
  const a = await embedded(t, { events: x => x.payload.event }, withTokens), heard = []
  const ada = await tab(a, "realtime:1", {}, jwt("ada", "staff"))
  for (const name of ["broadcast", "phx_missed"]) ada.channel.on(name, x => heard.push(x.event ?? x.missed))
  const send = (...events) => http(a, jwt("bob", "member"), "broadcast", JSON.stringify({ messages: events.map(event => ({ topic: "1", event })) }))
  assert.equal((await send("ok", "pass")).status, 202)
  assert.equal((await (await send("pass", "muted", "pass")).json()).error, "muted")
  await until(() => heard.length === 2, "the notice")
  assert.deepEqual(heard, ["pass", 1])
})

test("a stream asks joins for each topic that appears, and ends if there is no answer", async t => {
  const a = await embedded(t, { joins: x => x.byHttp && x.topic === "room:broken" ? undefined : staffOnly(x) }, withTokens), seen = []
  const stream = new EventSource(`${a.url}/api/changes?prefix=room:&token=${jwt("bob")}`)
  t.after(() => stream.close())
  for (const name of ["synced", "join", "end"])
    stream.addEventListener(name, ({ data }) => seen.push(JSON.parse(data).topic ?? JSON.parse(data).error ?? name))
  await until(() => seen.length === 1, "the snapshot")
  for (const topic of ["room:staff", "room:1"]) await tab(a, topic, {}, jwt("ada", "staff"))
  await until(() => seen.includes("room:1"), "the join")
  await tab(a, "room:broken", {}, jwt("ada", "staff"))
  await until(() => seen.length >= 3, "the end")
  assert.deepEqual(seen.slice(0, 3), ["synced", "room:1", "unavailable"])
  for (const path of ["topics", "topics/room:broken"]) assert.equal((await http(a, jwt("bob"), path)).status, 503)
})

test("lists of topics are filled with admitted topics, and their cursor names no other", async t => {
  const a = await embedded(t, { joins: staffOnly }, withTokens)
  for (const topic of ["a", "b-staff", "b-staff", "c-staff", "c-staff", "d", "e", "f-staff"]) await tab(a, topic, {}, jwt("ada", "staff"))
  const read = async path => (await http(a, jwt("bob"), path)).json()
  assert.deepEqual(await read("topics?limit=2"), { topics: { a: 1, d: 1 }, next: "d" })
  assert.deepEqual(await read("topics?limit=2&after=d"), { topics: { e: 1 }, next: null })
  assert.deepEqual((await read("fullest?limit=2")).fullest.map(x => x.topic), ["e", "d"])
})

for (const path of ["topics", "changes?prefix=room:"])
  test(`joins is not asked for further topics after the client of /api/${path} has closed`, async t => {
    const closed = latch(), isBob = x => x.key === "bob"
    const a = await embedded(t, { joins: x => isBob(x) ? closed : "pass" }, [...withTokens, "--join-rate", "1000"])
    const enter = i => http(a, jwt("user" + i, "member"), `topics/room:${i}/presences`, '{"ttl":"1h"}')
    for (let i = 0; i < 80; ++i) await enter(i)
    const request = get(`${a.url}/api/${path}`, { headers: { authorization: `Bearer ${jwt("bob")}` } }).on("error", () => {})
    await until(() => a.calls.joins.filter(isBob).length === 64, "the first topics")
    await new Promise(resolve => request.destroy().on("close", resolve))
    await enter(80) // The gateway has then seen the close.
    closed.open("pass")
    for (const i of [81, 82]) await enter(i)
    assert.equal(a.calls.joins.filter(isBob).length, 64)
  })

test("a refusal is final, whatever its reason", async t => {
  const a = await embedded(t, { joins: x => x.topic }, withTokens)
  for (const reason of ["internal", "overloaded", "timed_out"]) assert.equal((await http(a, jwt("bob"), "topics/" + reason)).status, 403)
})

test("joins is asked again if a new token has other claims", async t => {
  const a = await embedded(t, { joins: staffOnly, departed() {} }, withTokens)
  const { channel } = await tab(a, "staff", { ticket: 7 }, jwt("ada", "staff"))
  const renew = (role, more) => push(channel, "access_token", { access_token: jwt("ada", role, more) })
  await renew("staff", { iat: 1, jti: "next" })
  await renew("staff", { name: "Ada" })
  await tab(a, "barrier", { track: false }, jwt("bob"))
  assert.deepEqual(a.calls.joins.slice(0, -1).map(x => [x.key, x.payload.ticket, x.claims.name]), [["ada", 7, undefined], ["ada", 7, "Ada"]])
  assert.ok((await push(channel, "update", {})).ok)
  await renew("member")
  await until(() => channel.state === "closed" && a.calls.departed.length > 0, "the end of the channel")
  await a.ask("stop")
  assert.deepEqual(a.calls.departed, [{ why: "the client's new token lacks the permission" }])
})

test("a disconnect and a lost permission take effect while joins decides", async t => {
  const decided = latch(), a = await embedded(t, { joins: x => x.key === "ada" && x.claims.role ? "pass" : decided }, withTokens)
  const { channel } = await tab(a, "room", {}, jwt("ada", "member"))
  channel.push("access_token", { access_token: jwt("ada") })
  await until(() => channel.state === "closed", "the end of the channel")
  const bob = jwt("bob", "member"), requests = [http(a, bob, "changes?topic=room"), http(a, bob, "topics/room/presences", '{"ttl":"1h"}')]
  await until(() => a.calls.joins.filter(x => x.byHttp).length === 2, "both requests")
  await a.ask("disconnect", { key: "bob" })
  decided.open("pass")
  assert.deepEqual((await Promise.all(requests)).map(x => x.status), [403, 403])
})

for (const more of [{}, { authorize() {} }])
  test(`a publishable key connects, and joins gets nobody without a token${more.authorize ? ", with authorize" : ""}`, async t => {
    const a = await embedded(t, { joins: () => ({ admit: ["read"] }), ...more }, withTokens.slice(0, 2))
    const eve = await raw(a, { path: "/realtime/v1/websocket?vsn=2.0.0&apikey=sb_publishable_x" })
    const steps = [["phx_join", {}], ["phx_join", { config: {}, access_token: jwt("eve") }], ["access_token", { access_token: "a.b.c" }], ["phx_join", {}]]
    for (const [i, step] of steps.entries()) {
      eve.say(null, `${i}`, "realtime:1", ...step)
      assert.equal((await eve.reply(`${i}`))[4].status, i === 1 ? "ok" : "error")
    }
    const channel = (await supabase(t, a, jwt("ada"))).channel("1").subscribe()
    await until(() => channel.state === "joined", "the join")
    assert.deepEqual(a.calls.joins.map(x => x.claims.sub), ["eve", "ada"])
  })

test("realtime-js tracks in a topic that it may not read", async t => {
  const a = await embedded(t, {}, ["--jwt-secret-file", file(secret), "--allow", "track on realtime:online"])
  const channel = (await supabase(t, a, jwt("ada"))).channel("online")
  assert.equal(await new Promise(resolve => channel.subscribe(resolve)), "SUBSCRIBED")
  assert.equal(await channel.track({}), "ok")
  assert.deepEqual(channel.presenceState(), {})
})

test("a program that relied on more than its callers' permissions is told its step", async t => {
  const a = await embedded(t, { joins: () => "ok", events: () => "pass" }, [...withTokens.slice(0, 2), "--allow", "track on online"])
  const { channel, socket } = await tab(a, "online", {}, jwt("ada"))
  await until(() => /said `ok` to a client without the permission read.*`answer::admit`/.test(a.log), "the warning")
  assert.match((await refusal(socket, "staff")).message, /lacks the track permission.*`answer::admit`/)
  assert.match((await push(channel, "say", {})).error.message, /lacks the broadcast permission.*`reader_events`/)
  await until(() => /track permission.*`answer::admit`[^]*`reader_events`/.test(a.log), "both steps in the log")
  const b = await embedded(t, { authorize() {} }, withTokens.slice(0, 2), "b")
  await b.ask("authorize", { grant: { topics: { room: ["track"] } } })
  assert.match((await refusal(connect(b, { authToken: jwt("ada") }), "room", { key: "bob" })).message, /omit the key.*`grant::subject`/)
})

const bearer = x => ({ authorization: "Bearer " + x })
const keysIn = async (at, topic) =>
  (await ask(at, "GET", "/api/topics/" + topic, undefined, bearer(jwt("reader", undefined, { topics: { "*": ["read"] } })))).presences.map(x => x.key).join()

test("a grant without a subject hides the token's user, but does not free her from a ban", async t => {
  const a = await embedded(t, { authorize() {} }, withTokens.slice(0, 2))
  const guest = { guest: true, subject: "ada", topics: { room: ["read", "track"] } }
  await a.ask("authorize", { grant: guest })
  await tab(a, "room", {}, jwt("ada"))
  assert.match(await keysIn(a, "room"), /^guest:/)
  await a.ask("authorize", { grant: { everything: true } })
  for (const path of ["/api/bans/bob", "/api/topics/room/bans/eve"])
    assert.equal((await ask(a, "PUT", path, { ttl: "1h" }, bearer(jwt("admin")))).status, 202)
  assert.equal((await ask(a, "DELETE", "/api/bans/bob", undefined, bearer(jwt("bob")))).status, 401)
  for (const [subject, caller] of [[undefined, "eve"], ["eve", "ada"]]) {
    await a.ask("authorize", { grant: { ...guest, subject } })
    assert.match((await ask(a, "GET", "/api/topics/room", undefined, bearer(jwt(caller)))).message, /banned/)
  }
})

test("a ban, a removal or a disconnect ends the open channel of a grant without a subject", async t => {
  const a = await embedded(t, { authorize() {} }, withTokens.slice(0, 2))
  const sanctions = [["PUT", "bans"], ["PUT", "topics/room/bans"], ["DELETE", "topics/room/connections"], ["DELETE", "connections"]]
  let users = 0
  for (const grant of [{ guest: true, topics: { room: ["read", "track"] } }, { everything: true }])
    for (const [method, path] of sanctions) {
      const user = "user" + ++users
      await a.ask("authorize", { grant })
      const x = await tab(a, "room", grant.guest ? {} : { key: "alias" }, jwt(user))
      await a.ask("authorize", { grant: { everything: true } })
      assert.notEqual(await keysIn(a, "room"), "")
      const body = method === "PUT" ? { ttl: "1h" } : undefined
      assert.equal((await ask(a, method, `/api/${path}/${user}`, body, bearer(jwt("admin")))).status, 202)
      await until(() => x.channel.state === "closed", `the end of the channel after ${path}`)
      await until(async () => await keysIn(a, "room") === "", "the leave")
    }
})

test("a ban ends the streams of grant::all(), and its leases under the token's subject", async t => {
  const a = await embedded(t, { authorize() {} }, withTokens.slice(0, 2))
  await a.ask("authorize", { grant: { everything: true } })
  for (const key of ["ada", "bob"])
    assert.equal((await ask(a, "POST", "/api/topics/room/presences", { key, ttl: "1h" }, bearer(jwt("ada")))).status, 201)
  const stream = await http(a, jwt("ada"), "changes?topic=room")
  assert.equal(stream.status, 200)
  let text
  stream.text().then(all => { text = all })
  assert.equal((await ask(a, "PUT", "/api/bans/ada", { ttl: "1h" }, bearer(jwt("admin")))).status, 202)
  assert.match(await until(() => text, "the end of the stream"), /banned/)
  await until(async () => await keysIn(a, "room") === "bob", "the end of her own lease")
})

test("the presence of a grant without a subject leaves when another user signs in", async t => {
  const a = await embedded(t, { authorize() {} }, withTokens.slice(0, 2))
  for (const grant of [{ guest: true, topics: { "*": ["read", "track"] } }, { everything: true }])
    for (const next of [jwt("bob"), jwt(undefined, "anon")]) {
      await a.ask("authorize", { grant })
      let current = jwt("ada")
      const client = await supabase(t, a, () => current)
      const channel = client.channel("room")
      await new Promise(resolve => channel.subscribe(status => status === "SUBSCRIBED" && resolve()))
      assert.equal(await channel.track({ name: "Ada" }), "ok")
      assert.notEqual(await keysIn(a, "realtime:room"), "")
      current = next
      await client.setAuth()
      await until(async () => await keysIn(a, "realtime:room") === "", "her leave")
      await client.disconnect()
    }
})

test("phoenix.js cannot pass the presence of grant::all() to another user", async t => {
  const a = await embedded(t, { authorize() {} }, withTokens.slice(0, 2))
  await a.ask("authorize", { grant: { everything: true } })
  const { channel } = await tab(a, "room", {}, jwt("ada"))
  assert.ok((await push(channel, "access_token", { access_token: jwt("ada", "staff") })).ok)
  assert.ok(!(await push(channel, "access_token", { access_token: jwt("bob") })).ok)
})

test("a page whose track was denied is listed once a new token allows it", async t => {
  const rules = [...withTokens, "--allow", "read on * for guests"]
  for (const handlers of [{}, { joins: () => "pass" }])
    for (let current of ["sb_publishable_x", jwt("ada")]) {
      const a = await embedded(t, handlers, rules), results = []
      const client = await supabase(t, a, () => current)
      const channel = client.channel("room")
      channel.subscribe(async status => status === "SUBSCRIBED" && results.push(await channel.track({})))
      await until(() => results.length === 1, "the first track")
      current = jwt("ada", "member")
      await client.setAuth()
      await until(() => results.length === 2, "the second track")
      assert.deepEqual(results, ["error", "ok"])
      assert.equal(await keysIn(a, "realtime:room"), "ada")
    }
})

test("Supabase's anon key stays a guest's, whatever permissions the handlers give it", async t => {
  const grant = { topics: { room: ["read", "track"] } }
  for (const handlers of [{ authorize() {} }, { joins: () => ({ admit: ["read", "track"] }) }]) {
    const a = await embedded(t, handlers, withTokens.slice(0, 2))
    await a.ask("authorize", { grant })
    const anon = connect(a, { authToken: jwt(undefined, "anon") })
    assert.match((await refusal(anon, "room", { key: "ada" }))?.message ?? "admitted", /a guest cannot choose its key/)
    await tab(a, "room", {}, jwt(undefined, "anon"))
    await tab(a, "room", { key: "ada" }, jwt(undefined, "service_role"))
    assert.match(await keysIn(a, "room"), /^ada,guest:/)
  }
})

test("without the handler warned, warnings reach the library's log", async t => {
  const a = await embedded(t, { authorize() {} }, ["--default-log"])
  await ask(a, "GET", "/api/topics?throw=oops")
  await until(() => /rollcall: warning .*threw an exception: oops/.test(a.log), "the notice")
})

test("the permissions of admit end when joins next says only ok", async t => {
  const a = await embedded(t, { joins: ({ claims }) => claims.paid ? { admit: ["track"] } : "ok" }, withTokens)
  const { channel } = await tab(a, "room", {}, jwt("ada", undefined, { paid: true }))
  await push(channel, "access_token", { access_token: jwt("ada") })
  await until(() => channel.state === "closed", "the end of the channel")
})

test("reader_events needs the handler, and names of events", async () => {
  await assert.rejects(application(["--name", "a", "--reader-event", "vote"], {}), /has no effect without the handler `events`/)
  await assert.rejects(application(["--name", "a", "--reader-event", "*:vote"], { events() {} }), /a star only as its last character/)
})

test("events learns whether its client may broadcast", async t => {
  const a = await embedded(t, { events: () => "ok" }, [...withTokens, "--reader-event", "s*"])
  for (const role of [undefined, "member"]) await push((await tab(a, "room", { track: false }, jwt("ada", role))).channel, "say", {})
  assert.deepEqual(a.calls.events.map(x => [x.mayBroadcast, x.byHttp]), [[false, false], [true, false]])
})

test("an exception of authorize is temporary, and texts of clients stay in their place", async t => {
  const a = await embedded(t, { authorize() {} })
  assert.equal((await http(a, "any", "topics?throw=away")).status, 503)
  assert.equal((await http(a, "any", "broadcast/1/events/e", '{},"x":1')).status, 400)
  await fetch(a.url + "/socket/longpoll?vsn=3%0Asecond")
  await until(() => a.log.includes("second"), "the warning")
  assert.doesNotMatch(a.log, /^second/m)
})

for (const how of ["its sender leaves", "its sender closes", "the gateway stops"])
  test(`an event that waits for the application is heard although ${how}`, async t => {
    const stored = latch(), b = await embedded(t, {}, [], "b")
    const a = await embedded(t, { events: () => stored }, ["--seed", b.ready.listen])
    const bob = await member(b, "room", "bob"), ada = await member(a, "room", "ada")
    for (const n of [1, 2]) ada.say("1", "e" + n, "room", "said", { n })
    await until(() => a.calls.events.length === 2 && JSON.stringify(bob.frames).includes("ada"), "the handler")
    if (how.endsWith("leaves")) ada.say("1", "2", "room", "phx_leave", {})
    if (how.endsWith("closes")) ada.close()
    const stopped = how.endsWith("stops") && a.ask("stop")
    await until(() => named(bob, "presence_diff").some(x => x.leaves.ada), "her leave")
    stored.open("pass")
    await until(() => named(bob, "said").length === 2, "the events")
    assert.deepEqual(named(bob, "said"), [{ n: 1 }, { n: 2 }])
    await stopped
  })

for (const how of ["late", "only when it is asked again"])
  test(`open pages get a profile that comes ${how}, and a new one after a rejoin`, async t => {
    const recovered = latch(), names = { ada: "Ada" }
    let isBack = false
    const a = await embedded(t, {
      async fetch({ keys }) {
        if (keys.includes("bob") && how === "late") await recovered
        if (isBack || keys.every(x => names[x])) return names
      },
    })
    const ada = await tab(a, "realtime:1", { key: "ada" })
    const other = (await supabase(t, a, "any")).channel("1").on("presence", { event: "sync" }, () => {}).subscribe()
    const show = (...wanted) => until(() => [metas(ada.presence, "bob"), other.presenceState().bob ?? []]
      .every(all => all.map(x => x.name ?? "nameless").join() === wanted.join()), wanted.join())
    const bob = await tab(a, "realtime:1", { key: "bob" })
    const joined = (await bob.reply).ok
    await show("nameless")
    assert.equal(metas(ada.presence, "bob")[0].phx_ref, joined.ref)
    names.bob = "Bob"
    isBack = true
    recovered.open()
    await show("Bob")
    await until(() => metas(ada.presence, "bob")[0].phx_ref === joined.ref, "the ref of the join")
    names.bob = "Robert"
    bob.channel.leave()
    join(bob.socket, "realtime:1", { key: "bob" })
    await show("Robert")
    names.bob = "Rob"
    const second = await tab(a, "realtime:1", { key: "bob" })
    await show("Rob", "Rob")
    delete names.bob
    const third = await tab(a, "realtime:1", { key: "bob" })
    await show("Rob", "Rob", "Rob")
    third.socket.disconnect()
    names.bob = ""
    const { ref } = (await push(second.channel, "update", {})).ok
    await show("nameless", "nameless")
    await until(() => metas(ada.presence, "bob").some(x => x.phx_ref === ref), "the ref of the reply")
    for (const x of [bob, second]) x.socket.disconnect()
    await show()
  })

for (const before of ["Bob", undefined])
  test(`a new page sees no update for a profile that has ${before ? "changed" : "come late"} before its join`, async t => {
    let name = before
    const a = await embedded(t, { fetch: () => name && { bob: name } })
    const bob = await tab(a, "room", { key: "bob" })
    const shows = (x, ...names) => until(() => JSON.stringify(metas(x.presence, "bob").map(one => one.name)) === JSON.stringify(names), name)
    await shows(bob, name)
    name = "Robert"
    await tab(a, "room", { key: "bob" })
    await shows(bob, name, name)
    const ada = join((await tab(a, "other", { track: false })).socket, "room", { track: false }), leaves = []
    ada.channel.on("presence_diff", x => leaves.push(...Object.keys(x.leaves)))
    await shows(ada, name, name)
    await tab(a, "room", { key: "cy" })
    await until(() => metas(ada.presence, "cy").length === 1, "a later diff")
    assert.deepEqual(leaves, [])
  })

test("the joins in a count have their profiles", async t => {
  const a = await embedded(t, { fetch: ({ keys }) => Object.fromEntries(keys.map(x => [x, "known"])) }, ["--max-listed", "1"])
  const ada = await member(a, "room", "ada")
  let guests = 0
  await until(async () => {
    await tab(a, "room", { key: "guest" + ++guests })
    return JSON.stringify(named(ada, "presence_count")).includes('"name":"known"')
  }, "a profile")
})

test("a user can leave and return while a dispatch waits for readiness", async t => {
  const stranger = await Program.start(["--name", "n", "--tracker", "jobs"], { command: "node" })
  const a = await application(["--name", "a", "--seed", stranger.ready.listen], { departed() {} })
  t.after(() => Promise.all([a.kill(), stranger.kill()]))
  const ada = await raw(a)
  ada.say("1", "1", "room", "phx_join", { key: "ada" })
  await ada.reply("1")
  const dispatched = a.ask("dispatch", { topic: "room" })
  await a.ask("throw", { on: false })
  ada.say("1", "2", "room", "phx_leave", {})
  await until(() => a.calls.departed.length === 1, "her leave")
  ada.say("3", "3", "room", "phx_join", { key: "ada" })
  assert.deepEqual((await ada.reply("3"))[4].status, "ok")
  await dispatched
})
