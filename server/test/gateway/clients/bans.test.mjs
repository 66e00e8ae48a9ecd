// A ban keeps a user out, whatever her connection and the links between the gateways do.
import { describe, test } from "node:test"
import assert from "node:assert/strict"
import { once } from "node:events"
import { connect as dial, createServer } from "node:net"
import { setTimeout as sleep } from "node:timers/promises"
import { RealtimeClient } from "@supabase/realtime-js"
import { createClient } from "@supabase/supabase-js"
import { EventSource } from "eventsource"
import { Socket } from "phoenix"
import { application } from "./application.mjs"
import { LongPoll, Program, WebSocket, ask, freePort, metric, raw, token, until } from "./harness.mjs"
import { file, manualFile } from "./identity.mjs"
import { exitAfterTests, way } from "./network.mjs"

exitAfterTests()

const secret = "a secret of thirty-two bytes, or more", secretFile = file(secret)
const usual = ["read", "track", "broadcast"]
const userToken = sub => token({ sub, topics: { "realtime:*": usual } }, { secret })
const backend = token({ topics: { "*": [...usual, "disconnect", "backend"] } }, { secret })

let names = 0
async function start(t, ...args) {
  const x = await Program.start([...args.includes("--name") ? [] : ["--name", "g" + ++names], "--jwt-secret-file", secretFile, ...args])
  t.after(() => x.kill())
  await until(async () => (await fetch(x.url + "/ready")).ok, "the gateway is ready")
  return x
}

const api = (at, method, path, body, jwt = backend) => ask(at, method, "/api" + path, body, { authorization: "Bearer " + jwt })
const banPath = (topic, key) => `${topic ? "/topics/" + topic : ""}/bans/${key}`
const ban = (at, topic, key, ttl = "1h") => api(at, "PUT", banPath(topic, key), { ttl })
const isListed = async (at, topic, key) => (await api(at, "GET", "/topics/" + topic)).presences.some(x => x.key === key)
const bansOf = async at => (await api(at, "GET", "/bans")).bans.map(x => `${x.key} ${x.topic}`)

// Joins on a new socket, and returns "ok" or the reason of the rejection.
async function tryJoin(at, topic, user) {
  const socket = await raw(at, { path: "/socket/websocket?vsn=2.0.0&token=" + userToken(user) })
  socket.say("1", "1", topic, "phx_join", {})
  const { status, response } = (await socket.reply("1"))[4]
  socket.terminate()
  return response.reason ?? status
}

// A TCP proxy before a gateway. `stall` holds back what the gateway sends, and `cut` drops that with the connections.
async function unreliableLine(t, to) {
  const open = new Set(), x = { to, refuses: false }
  let held = null
  const server = createServer(client => {
    if (x.refuses) return client.destroy()
    const upstream = dial(x.to.http.split(":")[1], "127.0.0.1"), pass = f => held ? held.push(f) : f()
    open.add(client)
    client.on("error", () => {}).on("close", () => { open.delete(client); upstream.destroy() }).pipe(upstream)
    upstream.on("error", () => {}).on("data", data => pass(() => client.write(data))).on("close", () => pass(() => client.end()))
  })
  await once(server.listen(await freePort(), "127.0.0.1"), "listening")
  t.after(() => { x.cut(); server.close() })
  return Object.assign(x, {
    http: `127.0.0.1:${server.address().port}`,
    stall() { held ??= [] },
    resume() { for (const f of held.splice(0)) f(); held = null },
    cut() { held = null; for (const client of open) client.destroy() },
  })
}

// A page with its library's own retries. `reasons` has those of the rejections and closes that it has got.
function page(t, kind, at, getToken, options = {}) {
  const x = { heard: 0, reasons: [] }, url = `ws://${at.http}/socket`
  options.logger = (_, text, payload) => {
    const reason = payload?.reason ?? payload?.response?.reason
    if (/phx_(reply|close)/.test(text) && reason) x.reasons.push(reason)
  }
  if (kind === "supabase-js") {
    x.socket = new RealtimeClient(url, { transport: WebSocket, params: { apikey: "public" }, accessToken: async () => getToken(), ...options })
    x.join = async topic => {
      await x.socket.setAuth()
      x.channel = x.socket.channel(topic.replace("realtime:", "")).on("broadcast", { event: "probe" }, () => ++x.heard)
      x.channel.subscribe(status => status === "SUBSCRIBED" && x.channel.track({}))
    }
  } else {
    x.socket = new Socket(url, { transport: kind === "long poll" ? LongPoll : WebSocket, authToken: getToken, ...options })
    x.join = topic => {
      x.channel = x.socket.channel(topic)
      x.channel.on("broadcast", () => ++x.heard)
      x.channel.join()
    }
    x.socket.connect()
  }
  t.after(() => { x.socket.disconnect() })
  return x
}

// Waits until the page has given up for good, and checks that she is out.
async function assertOut({ at, topic, user, page }) {
  await until(() => page.channel.state === "closed" && page.reasons.includes("banned"), `${user} is told of the ban`)
  await until(async () => !await isListed(at, topic, user), `${user} has left`)
  const told = page.reasons.length
  await api(at, "POST", "/broadcast", { messages: [{ topic: topic.replace("realtime:", ""), event: "probe", payload: {} }] })
  await sleep(2500) // The libraries would retry after one second, and after two more.
  assert.deepEqual([page.heard, page.channel.state, page.reasons.length], [0, "closed", told])
}

async function enter(t, x, kind) {
  x.page = page(t, kind, x.line, () => x.token)
  await x.page.join(x.topic)
  await until(async () => x.page.channel.state === "joined" && await isListed(x.at, x.topic, x.user), "her presence")
}

// The response that has her `phx_close` is lost with her gateway.
const gatewayEnds = signal => async (t, x, kind) => {
  x.at = await start(t)
  const home = x.line.to = await start(t, "--seed", x.at.ready.listen, "--drain-on-terminate", "2s")
  await enter(t, x, kind)
  x.line.stall()
  await x.ban()
  await home.kill(signal)
  x.line.to = x.at
  x.line.cut()
}

const everyClient = ["WebSocket", "long poll", "supabase-js"]
const waysToMissTheNotice = {
  "nothing goes wrong": [everyClient, async (t, x, kind) => {
    await enter(t, x, kind)
    await x.ban()
  }],
  "her join times out": [["WebSocket", "supabase-js"], async (t, x, kind) => {
    x.page = page(t, kind, x.line, () => x.token, { timeout: 2000 })
    x.page.socket.connect()
    await until(() => x.page.socket.isConnected(), "the socket")
    x.line.stall()
    await x.page.join(x.topic)
    await sleep(700)
    await x.ban()
    await until(() => x.page.channel.state === "errored", "the timeout")
    x.line.resume()
  }],
  "her connection breaks": [everyClient, async (t, x, kind) => {
    await enter(t, x, kind)
    x.line.stall()
    await x.ban()
    x.line.cut()
  }],
  "she is offline": [everyClient, async (t, x, kind) => {
    await enter(t, x, kind)
    x.line.refuses = true
    x.line.cut()
    await until(() => x.page.channel.state === "errored", "she is offline")
    await x.ban()
    x.line.refuses = false
  }],
  "she is signed in as another user": [["supabase-js"], async (t, x, kind) => {
    await enter(t, x, kind)
    x.token = userToken("somebody")
    await x.page.socket.setAuth()
    await until(() => x.page.channel.state === "errored", "user_changed")
    await x.ban()
    x.token = userToken(x.user)
    await x.page.socket.setAuth()
  }],
  "her gateway stops": [["long poll"], gatewayEnds("SIGTERM")],
  "her gateway crashes": [["long poll"], gatewayEnds("SIGKILL")],
  "she creates her lease again": [["HTTP"], async (t, x) => {
    const create = () => api(x.at, "POST", `/topics/${x.topic}/presences`, { ttl: "1h" }, x.token)
    const { lease } = await create()
    await x.ban()
    assert.match((await api(x.at, "PUT", "/leases/" + lease, {}, x.token)).error, /no_such_lease|banned/)
    assert.equal((await create()).error, "banned")
    await until(async () => !await isListed(x.at, x.topic, x.user), "her lease has ended")
  }],
  "the end of her stream is lost": [["EventSource"], async (t, x) => {
    const source = new EventSource(`http://${x.line.http}/api/changes?topic=${x.topic}&token=${x.token}`)
    t.after(() => source.close())
    await once(source, "synced")
    x.line.stall()
    await x.ban()
    x.line.cut()
    await until(() => source.readyState === EventSource.CLOSED, "the EventSource gives up")
  }],
}

for (const scope of ["one topic", "all topics"])
  test(`a ban from ${scope} holds`, async t => {
    const shared = await start(t), runs = []
    for (const [name, [kinds, story]] of Object.entries(waysToMissTheNotice))
      for (const kind of kinds) runs.push((async () => {
        const user = `${name} by ${kind}`.replaceAll(" ", "-"), topic = "realtime:" + user
        const x = { user, topic, at: shared, token: userToken(user), line: await unreliableLine(t, shared) }
        x.ban = async () => assert.deepEqual(await ban(x.at, scope === "one topic" ? topic : "", user), { status: 202 })
        await story(t, x, kind)
        if (x.page) await assertOut(x)
      })().catch(error => { throw new Error(`if ${name}, by ${kind}: ${error.stack}`) }))
    await Promise.all(runs)
  })

describe("a ban reaches a gateway after a partition", { concurrency: true }, () => {
  for (const restarts of [false, true])
    test(restarts ? "even if the backend's gateway has never met it" : "that the relay has given up", async t => {
      const ways = [await way(t), await way(t)], topic = "realtime:room"
      for (const x of ways) x.to = await freePort()
      const startAt = i => start(t, "--name", "p" + i, "--listen", "127.0.0.1:" + ways[i].to, "--advertise", ways[i].address,
        "--broadcast-period", "500ms", "--max-silent-periods", "4", "--down-period", "5s", ...ways.flatMap(x => ["--seed", x.address]))
      let [a, b] = await Promise.all([0, 1].map(startAt))
      const x = { user: "ada", topic, at: a, line: b, token: userToken("ada") }
      await enter(t, x, "WebSocket")
      assert.deepEqual(await ban(a, topic, "bob"), { status: 202 })
      for (const one of ways) one.cut()
      if (restarts) {
        await a.kill()
        a = x.at = await startAt(0)
      }
      await until(async () => !await isListed(a, topic, "ada"), "the partition")
      assert.deepEqual((await ban(a, topic, "ada")).unconfirmed, restarts ? undefined : ["p1"])
      await api(a, "DELETE", banPath(topic, "bob"))
      await sleep(12_000) // The relay keeps its log for ten seconds.
      assert.equal(x.page.channel.state, "joined")
      for (const one of ways) one.open = true
      await assertOut(x)
      await until(async () => await tryJoin(b, topic, "bob") === "ok", "the lift has arrived, too")
      for (const at of [a, b]) assert.deepEqual(await bansOf(at), ["ada " + topic])
    })
})

test("bans outlast a rolling deploy, and a gateway has them when it is ready", async t => {
  const a = await start(t, "--max-dispatch-bytes", "4096")
  await Promise.all(Array.from({ length: 2000 }, (_, i) => a.ask("ban", { key: "user" + i, ttl: "1h" })))
  const b = await start(t, "--seed", a.ready.listen)
  assert.equal(await metric(b, "rollcall_gateway_bans"), 2000)
  await a.kill("SIGTERM")
  const c = await start(t, "--seed", b.ready.listen)
  assert.equal(await tryJoin(c, "realtime:room", "user1999"), "banned")
})

test("a starting gateway admits no user before it has the bans", async t => {
  const a = await start(t), topic = "realtime:room", eve = userToken("eve")
  await ban(a, "", "eve")
  await a.suspend()
  const b = await Program.start(["--name", "late", "--jwt-secret-file", secretFile, "--seed", a.ready.listen, "--alone-after", "10min"])
  t.after(() => b.kill())
  // After 8 s the gateway gives up, and a client tries again.
  const joinOf = user => until(() => tryJoin(b, topic, user).catch(error => assert.equal(error.status, 503)), "a join")
  const errorOf = (...request) => until(() => api(b, ...request, eve).then(x => x.status !== 503 && (x.error ?? "ok")), "a response")
  const results = Promise.all([joinOf("ada"), joinOf("eve"), errorOf("GET", "/topics/" + topic, undefined),
    errorOf("POST", `/topics/${topic}/presences`, { ttl: "1h" }), errorOf("POST", `/topics/${topic}/events`, { event: "x" })])
  await sleep(1500)
  a.child.kill("SIGCONT")
  assert.deepEqual(await results, ["ok", "banned", "banned", "banned", "banned"])
})

test("a ban ends when it expires or is lifted, and a later one replaces it", async t => {
  const a = await start(t), b = await start(t, "--seed", a.ready.listen)
  const results = () => Promise.all(["realtime:1", "realtime:2"].map(topic => tryJoin(b, topic, "ada")))
  assert.equal((await a.ask("ban", { topic: "realtime:1", key: "ada", ttl: "1h" })).ok, true)
  assert.deepEqual(await results(), ["banned", "ok"])
  await ban(b, "", "ada")
  assert.deepEqual(await results(), ["banned", "banned"])
  await a.ask("unban", { key: "ada" })
  assert.deepEqual(await results(), ["banned", "ok"])
  await ban(b, "realtime:1", "ada", "100ms")
  await until(async () => (await results()).join() === "ok,ok", "the shorter ban has expired")
  assert.deepEqual(await bansOf(a), [])
})

test("a stream of a prefix lacks a topic for as long as the ban lasts", async t => {
  const a = await start(t)
  for (const topic of ["realtime:1", "realtime:2", "realtime:3"]) await a.ask("track", { as: "bob", topic, key: "bob" })
  await ban(a, "realtime:1", "ada")
  const source = new EventSource(`${a.url}/api/changes?prefix=realtime:&token=${userToken("ada")}`)
  t.after(() => source.close())
  let loading, shown, ended
  source.addEventListener("reset", () => { loading = [] })
  source.addEventListener("present", ({ data }) => loading.push(JSON.parse(data).topic.at(-1)))
  source.addEventListener("synced", () => { shown = loading.sort().join("") })
  source.addEventListener("end", ({ data }) => { ended = JSON.parse(data) })
  await until(() => shown === "23", "the first state")
  await ban(a, "realtime:2", "ada")
  await until(() => shown === "3", "the second ban")
  await api(a, "DELETE", banPath("realtime:1", "ada"))
  await until(() => shown === "13", "the lift")
  await ban(a, "", "ada")
  await until(() => source.readyState === EventSource.CLOSED, "the end")
  assert.deepEqual([ended.error, ended.expires], ["banned", (await api(a, "GET", "/bans")).bans[0].expires])
})

test("with tokens, only the backend reads /metrics on the port of the browsers", async t => {
  const a = await start(t, "--allow", "read on * for guests"), b = await start(t)
  const statusOf = async (at, jwt) => (await fetch(at.url + "/metrics", { headers: jwt && { authorization: "Bearer " + jwt } })).status
  assert.deepEqual(await Promise.all([[a], [b], [b, userToken("ada")], [b, backend]].map(x => statusOf(...x))), [403, 401, 403, 200])
  assert.equal(await metric(b, "rollcall_gateway_refused_unauthorized_total"), 2) // on the health port
})

test("each refusal by HTTP says when the ban ends", async t => {
  const a = await start(t), topic = "realtime:room", headers = { authorization: "Bearer " + userToken("ada") }
  await ban(a, topic, "ada", "2h")
  const { expires } = (await api(a, "GET", "/bans")).bans[0]
  for (const [path, body] of [["topics/" + topic], ["changes?topic=" + topic], [`topics/${topic}/presences`, { ttl: "1h" }], [`topics/${topic}/events`, { event: "x" }]]) {
    const before = Date.now(), response = await fetch(`${a.url}/api/${path}`, { method: body ? "POST" : "GET", body: JSON.stringify(body), headers })
    const seconds = Number(response.headers.get("retry-after"))
    assert.deepEqual([response.status, (await response.json()).expires], [403, expires], path)
    assert.ok(seconds * 1000 >= expires - Date.now() && seconds * 1000 < expires - before + 1000, path)
  }
})

test("with the manual's recipe, a page returns when its ban ends", async t => {
  const a = await start(t), code = manualFile("examples/after_ban.mjs")
  const { stayWithPhoenix, stayWithSupabase } = new Function(code + "return { stayWithPhoenix, stayWithSupabase }")()
  await Promise.all(everyClient.flatMap(kind => [true, false].map(async fromAll => {
    const user = `${kind}-${fromAll}`.replace(" ", "-"), topic = "realtime:" + user, channels = []
    if (kind === "supabase-js") {
      const client = createClient(a.url, "public", { accessToken: async () => userToken(user), realtime: { transport: WebSocket } })
      t.after(() => { client.realtime.disconnect() })
      await client.realtime.setAuth()
      stayWithSupabase(client, user, x => channels.push(x))
    } else {
      stayWithPhoenix(page(t, kind, a, () => userToken(user)).socket, topic, x => channels.push(x))
    }
    await until(() => isListed(a, topic, user), user + " has joined")
    await ban(a, fromAll ? "" : topic, user, "2s")
    await until(() => channels[0].state === "closed", user + " is out")
    await ban(a, fromAll ? "" : topic, user, "5s") // Her first retry is refused.
    await until(async () => channels.length > 1 && channels.at(-1).state === "joined" && await isListed(a, topic, user), user + " is back")
  })))
})

test("the backend's own lease stays, and a client without a token is banned by its key", async t => {
  const a = await start(t), topic = "realtime:room"
  const { lease } = await api(a, "POST", `/topics/${topic}/presences`, { key: "ada", ttl: "1h" })
  await ban(a, topic, "ada")
  const device = token({ topics: { "*": ["track"] } }, { secret })
  assert.equal((await api(a, "POST", `/topics/${topic}/presences`, { key: "ada", ttl: "1h" }, device)).error, "banned")
  const other = await api(a, "POST", `/topics/${topic}/presences`, { key: "eve", ttl: "1h" }, device)
  assert.equal((await api(a, "PUT", "/leases/" + other.lease, {}, device)).status, 200)
  assert.equal((await api(a, "PUT", "/leases/" + lease)).status, 200)
  const service = await raw(a, { path: "/socket/websocket?vsn=2.0.0&token=" + backend })
  for (const key of ["ada", "bob"]) service.say(key, key, topic, "phx_join", { key })
  assert.equal((await service.reply("ada"))[4].response.reason, "banned")
  assert.equal((await service.reply("bob"))[4].status, "ok")
})

test("bans are listed in pages, and a wrong request says what is wrong", async t => {
  const a = await start(t), wanted = [["", "a.b"], ["", "ada"], ["room", "ada"], ["room", "bob"], ["", "zoë"]], listed = []
  for (const [topic, key] of wanted) await ban(a, topic, key)
  for (let next = ""; next !== null;) {
    const one = await api(a, "GET", "/bans?limit=2&after=" + next)
    listed.push(...one.bans)
    next = one.next
  }
  assert.deepEqual(listed.map(x => [x.topic ?? "", x.key]), wanted)
  assert.ok(listed.every(x => x.expires > Date.now() && x.expires <= Date.now() + 3_600_000))
  for (const body of [undefined, {}, { ttl: 60 }, { ttl: "0" }, { ttl: "25h" }]) assert.equal((await api(a, "PUT", "/bans/eve", body)).error, "bad_ttl")
  assert.equal((await api(a, "PUT", "/bans/eve", [])).error, "bad_json")
  assert.equal((await ban(a, "", "x".repeat(1025))).error, "bad_key")
  assert.match((await ban(a, "room:*", "eve")).message, /not a wildcard/)
  assert.equal((await api(a, "PUT", "/topics//bans/eve", { ttl: "1h" })).error, "bad_topic")
  assert.equal((await api(a, "GET", "/bans?after=x")).error, "bad_request")
  assert.equal((await a.ask("ban", { key: "eve" })).error, "bad_option")
  for (const request of [["PUT", "/bans/eve?topic=room", { ttl: "1h" }], ["PUT", "/bans/eve", { ttl: "1h", topic: "room" }],
    ["DELETE", "/bans/ada?topic=room"], ["DELETE", "/bans/ada", { topic: "room" }], ["GET", "/bans?key=ada"]])
    assert.match(await api(a, ...request).then(x => `${x.status} ${x.message}`), /^400 this route has no \w+ "(topic|key)"/)
  for (const op of ["ban", "unban"]) assert.equal((await a.ask(op, { key: "ada", topics: "room", ttl: "1h" })).error, "bad_command")
  assert.equal((await api(a, "GET", "/bans?token=" + backend, undefined, "")).bans.length, wanted.length)
  for (const x of listed) assert.equal((await a.ask("ban", { ...x, ttl: "2h" })).ok, true)
  for (const x of listed) assert.equal((await a.ask("unban", x)).ok, true)
  assert.deepEqual(await bansOf(a), [])
})

test("a full list rejects new bans, but still changes and lifts those that it has", async t => {
  const a = await start(t), keyOf = i => `${i}`.padEnd(1024, "x"), topic = "t".repeat(1024)
  let count = 0
  while ((await Promise.all(Array.from({ length: 500 }, () => a.ask("ban", { topic, key: keyOf(count++), ttl: "1h" })))).every(x => x.ok))
    assert.ok(count < 20_000)
  assert.equal((await a.ask("ban", { key: "ada", ttl: "1h" })).error, "limit_reached")
  assert.equal((await ban(a, "", "ada")).status, 429)
  assert.equal((await ban(a, topic, keyOf(0), "2h")).status, 202)
  assert.equal((await a.ask("ban", { topic, key: keyOf(0), ttl: "3h" })).ok, true)
  assert.equal((await api(a, "DELETE", banPath(topic, keyOf(0)))).status, 202)
  assert.match((await ban(a, "", "ada")).message, / 0 % of the room is taken by lifted/)
  const first = await api(a, "GET", "/bans?limit=10000"), second = await api(a, "GET", "/bans?limit=1&after=" + first.next)
  assert.ok(JSON.stringify(first).length < 1.1 * 2 ** 20)
  assert.deepEqual((await api(a, "GET", `/bans?limit=${first.bans.length - 1}`).then(x => api(a, "GET", "/bans?limit=2&after=" + x.next))).bans, [first.bans.at(-1), ...second.bans])
})

test("a handler's refusal as banned is no ban, and a ban is not put to the handler", async t => {
  const a = await application(["--name", "a", "--jwt-secret-file", secretFile], { joins: ({ claims }) => claims.sub === "bob" ? "banned" : "ok" })
  t.after(() => a.kill())
  const bob = await raw(a, { path: "/socket/websocket?vsn=2.0.0&token=" + userToken("bob") })
  for (const ref of ["1", "2"]) {
    bob.say(ref, ref, "realtime:room", "phx_join", {})
    assert.equal((await bob.reply(ref))[4].response.reason, "banned")
  }
  assert.deepEqual(bob.frames.map(x => x[3]), ["phx_reply", "phx_reply"], "his library keeps retrying")
  await ban(a, "realtime:room", "ada")
  assert.equal(await tryJoin(a, "realtime:room", "ada"), "banned")
  assert.equal((await api(a, "GET", "/topics/realtime:room", undefined, userToken("ada"))).error, "banned")
  assert.equal(a.calls.joins.length, 2)
})

test("a ban overtakes a list of topics that waits for the handler", async t => {
  // The refusal of the second topic makes the gateway ask for the third, after it has decided on the first.
  const joins = async ({ topic, claims }) => {
    if (topic === "realtime:3") await ban(a, claims.sub === "ada" ? "realtime:1" : "", claims.sub)
    return topic === "realtime:2" ? "closed" : "ok"
  }
  const a = await application(["--name", "a", "--jwt-secret-file", secretFile], { joins })
  t.after(() => a.kill())
  for (const i of [1, 2, 3]) await api(a, "POST", `/topics/realtime:${i}/presences`, { ttl: "1h" })
  const listOf = user => api(a, "GET", "/topics?limit=2", undefined, userToken(user))
  assert.deepEqual((await listOf("ada")).topics, { "realtime:3": 1 })
  assert.equal((await listOf("eve")).error, "banned")
})

test("a lease under a banned key is not put to the handler", async t => {
  const a = await application(["--name", "a", "--jwt-secret-file", secretFile], { joins: () => "ok" })
  t.after(() => a.kill())
  await ban(a, "", "ada")
  const service = token({ topics: { "realtime:*": usual } }, { secret })
  assert.equal((await api(a, "POST", "/topics/realtime:room/presences", { key: "ada", ttl: "1h" }, service)).error, "banned")
  assert.equal(a.calls.joins.length, 0)
})
