// The HTTP interface.
import assert from "node:assert/strict"
import { once } from "node:events"
import { request } from "node:http"
import { Program, connect, gateway, join, keys, metric, raw, until, within } from "./harness.mjs"
import test from "./runner.mjs"

const json = async (a, path, options = {}) => {
  const answer = await fetch(a.url + path, options)
  return { status: answer.status, body: await answer.json() }
}
const send = (a, method, path, body) => json(a, path, { method, ...(body === undefined ? {} : { body: JSON.stringify(body), headers: { "content-type": "application/json" } }) })

test("a prefix realtime: too many or too few causes a warning", async () => {
  const a = await gateway()
  await a.ask("track", { as: "x", topic: "realtime:room", key: "ada" })
  const warning = async (...request) => (await send(a, ...request)).body.warning ?? "none"
  const batch = topic => ({ messages: [{ topic, event: "e", payload: {} }] })
  assert.equal(await warning("POST", "/api/broadcast", batch("room")), "none")
  assert.match(await warning("POST", "/api/broadcast", batch("realtime:room")), /without that prefix/)
  assert.match(await warning("POST", "/api/broadcast/realtime:room/events/e", {}), /without that prefix/)
  await a.ask("ban", { topic: "room", key: "ada", ttl: "1h" })
  await until(() => /without that prefix[^]*the topic realtime:NAME/.test(a.log), "both warnings")
  assert.match(await warning("PUT", "/api/topics/room/bans/ada", { ttl: "1h" }), /the topic realtime:NAME/)
  for (const topic of ["hall", "realtime:room"]) assert.equal(await warning("PUT", `/api/topics/${topic}/bans/ada`, { ttl: "1h" }), "none")
})

test("topics and presences are listed in pages", async () => {
  const a = await gateway()
  for (const topic of ["room:1", "room:2", "room:/ü", "other"])
    await a.ask("track", { as: "x", topic, key: "k", meta: { n: 1 } })
  await a.ask("track_many", { as: "y", topic: "room:1", keys: [0, 25], meta: {} })
  assert.deepEqual((await json(a, "/api/topics")).body, { topics: { other: 1, "room:/ü": 1, "room:1": 26, "room:2": 1 }, next: null })
  const first = (await json(a, "/api/topics?prefix=room:&limit=2")).body
  assert.deepEqual(Object.keys(first.topics).length, 2)
  const second = (await json(a, "/api/topics?prefix=room:&limit=2&after=" + encodeURIComponent(first.next))).body
  assert.deepEqual([Object.keys(second.topics).length, second.next], [1, null])

  const fullest = (await json(a, "/api/fullest?limit=1&prefix=room:&people=3")).body
  assert.equal(fullest.topics, 3)
  assert.deepEqual(fullest.fullest.map(x => x.topic), ["room:1"])
  assert.deepEqual(fullest.first, (await json(a, "/api/topics/room:1?limit=3")).body)
  assert.equal((await json(a, "/api/fullest?people=x")).status, 400)
  const one = (await json(a, "/api/topics/" + encodeURIComponent("room:/ü"))).body
  assert.equal(one.count, 1)
  const { ref, ...rest } = one.presences[0]
  assert.match(ref, /^\d+-[0-9a-f]{16}-\d+$/)
  assert.deepEqual(rest, { key: "k", meta: { n: 1 }, replica: "a", pid: rest.pid })
  let after = "", seen = []
  do {
    const page = (await json(a, `/api/topics/room:1?limit=10&after=${after}`)).body
    seen.push(...page.presences.map(p => p.key))
    after = page.next
  } while (after)
  assert.equal(new Set(seen).size, 26)
  const many = (await json(a, "/api/presences?topic=room:1&topic=other&topic=nothing")).body
  assert.deepEqual(Object.entries(many.presences).map(([k, v]) => [k, v.length]), [["nothing", 0], ["other", 1], ["room:1", 26]])
  for (const path of ["/api/topics?limit=x", "/api/topics?limit=0", "/api/presences"])
    assert.equal((await json(a, path)).status, 400, path)
  for (const path of ["/api", "/api/x", "/x", "/api/topics/a/b"]) assert.equal((await json(a, path)).status, 404, path)
  assert.equal((await send(a, "POST", "/api/topics")).status, 405)
})

test("numbers keep their last digit, whoever sends and reads them", async () => {
  const a = await gateway("--echo-events")
  const n = '"n":[12.917521550408111,0.1,1.7976931348623157e+308,5e-324,1.0,9007199254740993,-9223372036854775808]'
  const count = text => text.split(n).length - 1
  let answers = "", heard = ""
  a.child.stdout.on("data", x => { answers += x })
  const socket = await raw(a)
  socket.on("message", x => { heard += x })
  socket.send(`["1","1","room","phx_join",{"key":"by a channel","meta":{${n}}}]`)
  assert.equal((await socket.reply("1"))[4].status, "ok")
  await socket.hear("presence_state") // a presence that comes earlier may be in it and in a diff
  a.child.stdin.write(`{"op":"track","as":"x","topic":"room","key":"by a line","meta":{${n}}}\n`)
  const posted = await fetch(a.url + "/api/topics/room/presences", { method: "POST", body: `{"key":"by HTTP","ttl":"1h","meta":{${n}}}` })
  assert.equal(posted.status, 201)
  assert.equal((await a.ask("list", { topic: "room" })).presences.length, 3)
  assert.equal(count(answers), 3)
  assert.equal(count(await (await fetch(a.url + "/api/topics/room")).text()), 3)
  socket.send(`["1","2","room","moved",{${n}}]`)
  await until(() => count(heard) === 4, `all numbers in ${heard}`)
})

test("a client that waits for 100 Continue is told to send its body", async () => {
  const a = await gateway()
  const [host, port] = a.http.split(":"), body = JSON.stringify({ key: "k", ttl: "1h" })
  const asked = request({ host, port, method: "POST", path: "/api/topics/t/presences", headers: { expect: "100-continue", "content-length": body.length } })
  asked.flushHeaders()
  await within(once(asked, "continue"), "100 Continue")
  asked.end(body)
  const [answer] = await within(once(asked, "response"), "the response")
  assert.equal(answer.statusCode, 201)
  answer.resume()
})

test("a page of large metas ends early, and says where the next one begins", async () => {
  const a = await gateway("--max-listed", "10")
  await a.ask("track_many", { as: "x", topic: "t", keys: [0, 60], meta: { text: "x".repeat(60_000) } })
  const s = await raw(a)
  s.say("1", "1", "t", "phx_join", { track: false })
  await s.reply("1")
  const by = {
    http: async after => {
      const { presences, next } = (await json(a, `/api/topics/t?after=${after}`)).body
      return { keys: presences.map(p => p.key), next }
    },
    channel: async after => {
      s.say("1", "p" + after, "t", "presence_list", { after, limit: 1000 })
      const { presences, next } = (await s.reply("p" + after))[4].response
      return { keys: Object.keys(presences), next }
    },
  }
  for (const [name, page] of Object.entries(by)) {
    const seen = []
    let after = "", pages = 0
    do {
      const { keys, next } = await page(after)
      assert.ok(keys.length > 0 && keys.length < 30, `${name}: ${keys.length} keys`)
      seen.push(...keys)
      after = next
      ++pages
    } while (after)
    assert.equal(new Set(seen).size, 60, name)
    assert.ok(pages >= 3, name)
  }
  const { presences, truncated } = (await json(a, "/api/presences?topic=t&topic=u")).body
  assert.ok(presences.t.length < 30)
  assert.deepEqual([truncated, presences.u], [["t"], []])
})

test("health, metrics, the cluster and the page", async () => {
  const a = await gateway()
  const b = await Program.start(["--name", "b", "--seed", a.ready.listen], { command: "node" })
  await b.ask("track", { as: "x", topic: "t", key: "k" })
  await until(async () => (await json(a, "/api/topics")).body.topics.t === 1, "it is seen")
  const health = await json(a, "/health")
  assert.deepEqual([health.status, health.body.status, health.body.name], [200, "ok", "a"])
  const cluster = (await json(a, "/api/cluster")).body
  assert.deepEqual(cluster.nodes.map(n => [n.name, n.status, n.presences]), [["a", "up", 0], ["b", "up", 1]])
  assert.equal(await metric(a, "rollcall_presences"), 1)
  assert.equal(await metric(a, 'rollcall_replica_up{node="b",shard="0"}'), 1)
  const page = await fetch(a.url + "/")
  assert.match(page.headers.get("content-security-policy"), /default-src 'none'/)
  assert.match(page.headers.get("content-type"), /text\/html/)
  assert.ok((await page.text()).length > 100)
})

test("a presence made by HTTP is a lease: it stays as long as it is renewed", async () => {
  const a = await gateway()
  const socket = connect(a)
  const x = join(socket, "t", { track: false })
  await x.reply
  const made = await send(a, "POST", "/api/topics/t/presences", { key: "lamp", meta: { on: true }, ttl: "1h" })
  assert.equal(made.status, 201)
  await until(() => keys(x.presence).join() === "lamp", "the lamp is seen")
  const changed = await send(a, "PUT", "/api/leases/" + made.body.lease, { meta: { on: false } })
  assert.equal(changed.status, 200)
  await until(() => x.presence.state.lamp?.metas[0].on === false, "its change")
  assert.equal(x.presence.state.lamp.metas[0].phx_ref_prev, made.body.ref)
  assert.equal((await send(a, "PUT", "/api/leases/" + made.body.lease)).status, 200)
  assert.equal((await send(a, "PUT", "/api/leases/" + made.body.lease, { key: "lamp", ttl: "1h" })).status, 200)
  assert.equal((await send(a, "PUT", "/api/leases/" + made.body.lease, { key: "other" })).status, 400)
  assert.equal((await send(a, "DELETE", "/api/leases/" + made.body.lease)).status, 200)
  await until(() => keys(x.presence).length === 0, "its end")
  assert.equal((await send(a, "PUT", "/api/leases/" + made.body.lease)).status, 404)
  assert.equal((await send(a, "DELETE", "/api/leases/" + made.body.lease)).status, 404)
  const short = await send(a, "POST", "/api/topics/t/presences", { key: "short", ttl: "300ms" })
  const listed = (await json(a, "/api/topics/t")).body.presences[0]
  assert.ok(listed === undefined || BigInt(listed.pid.slice(2)) >= 1n << 63n, "a lease, and no actor")
  await until(async () => (await json(a, "/api/topics/t")).body.count === 0, "it ends by itself")
  assert.equal((await send(a, "PUT", "/api/leases/" + short.body.lease)).status, 404)
  await until(() => keys(x.presence).length === 0, "and leaves")
  assert.equal(await metric(a, "rollcall_gateway_leases_total"), 2)
  const text = made.body.lease
  for (const other of ["x", text + "0", text.replace(/-\d+-/, "-17-"), text.slice(0, -1) + (text.endsWith("0") ? "1" : "0"), "99" + text.slice(1)])
    assert.equal((await send(a, "PUT", "/api/leases/" + other)).status, 404, other)
  for (const body of [{ key: "k" }, { key: "k", ttl: "soon" }, { key: "k", ttl: 10 }, { key: 7, ttl: "10s" }, { key: "", ttl: "10s" }, { key: "k", ttl: "10s", meta: 1 }, []])
    assert.equal((await send(a, "POST", "/api/topics/t/presences", body)).status, 400, JSON.stringify(body))
})
