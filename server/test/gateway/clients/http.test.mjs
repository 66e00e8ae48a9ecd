// HTTP as load balancers speak it, also through HAProxy and nginx as the manual sets them up.
import assert from "node:assert/strict"
import { Agent, request } from "node:http"
import { LongPoll, connect, freePort, gateway, join, keys, raw, until } from "./harness.mjs"
import { documentedProxy, installed, three } from "./network.mjs"
import test from "./runner.mjs"

const ask = (where, method, path, { body, agent = false, headers } = {}) => new Promise((resolve, reject) => {
  const [host, port] = where.http.split("/")[0].split(":")
  const x = request({ host, port, method, path, agent, headers }, answer => {
    let text = ""
    answer.on("data", chunk => { text += chunk })
      .on("end", () => resolve({ status: answer.statusCode, headers: answer.headers, text, reused: x.reusedSocket }))
  })
  x.on("error", reject).end(body)
})

test("a kept connection outlives the timeout for a request", async t => {
  const a = await gateway("--handshake-timeout", "1500ms"), agent = new Agent({ keepAlive: true })
  t.after(() => { agent.destroy(); return a.stop() })
  await ask(a, "GET", "/health", { agent })
  await new Promise(resolve => setTimeout(resolve, 2000))
  const again = await ask(a, "GET", "/health", { agent })
  assert.deepEqual([again.status, again.reused], [200, true])
})

test("idle kept connections give way to clients", async t => {
  const a = await gateway("--max-connections", "3"), agents = [1, 2, 3].map(() => new Agent({ keepAlive: true }))
  t.after(() => { agents.forEach(x => x.destroy()); return a.stop() })
  for (const agent of agents) await ask(a, "GET", "/health", { agent })
  for (let i = 0; i < 3; ++i) await until(() => raw(a).catch(() => false), "a place")
  await assert.rejects(raw(a), { status: 503 })
})

test("status codes and headers follow from the routes", async () => {
  const a = await gateway("--join-rate", "1")
  const ready = await ask(a, "OPTIONS", "/ready")
  assert.ok(JSON.parse(ready.text).ready !== undefined)
  assert.ok(Math.abs(Date.parse(ready.headers.date) - Date.now()) < 600_000, ready.headers.date)
  for (const [method, path, allow] of [["GET", "/api/leases/x", "PUT, DELETE"], ["PUT", "/socket/longpoll", "GET, POST"], ["POST", "/", "GET"], ["POST", "/socket/websocket", "GET"]]) {
    const x = await until(async () => { const y = await ask(a, method, path); return y.status !== 429 && y }, path)
    assert.deepEqual([x.status, x.headers.allow], [405, allow], path)
  }
  for (const path of ["/health/live", "/realtime/v1/health", "/ready/", "/realtime/v1/ready"])
    assert.notEqual((await fetch(a.url + path)).status, 404, path)
  for (const path of ["/metrics/x", "/realtime/v1/metrics", "/api", "/api/topics/a/b"])
    assert.equal((await ask(a, "GET", path)).status, 404, path)
  const limited = await until(async () => {
    const x = await ask(a, "POST", "/api/topics/t/events", { body: '{"event":"x"}' })
    return x.status === 429 && x
  }, "the rate limit")
  assert.equal(limited.headers["retry-after"], "1")
  assert.match(limited.text, /--join-rate/)
})

test("the response to a body that is too large always arrives", async () => {
  const a = await gateway()
  for (let i = 0; i < 10; ++i) {
    const x = await ask(a, "POST", "/api/topics/t/events", { body: Buffer.alloc(3_000_000, " ") })
    assert.equal(x.status, 413)
    assert.match(x.text, /1048576/)
  }
})

test("the origins of local files and devices can be allowed", async () => {
  const a = await gateway("--origin", "null", "--origin", "file://")
  for (const origin of ["null", "file://"]) (await raw(a, { origin })).close()
  await assert.rejects(raw(a, { origin: "https://example.org" }), { status: 403 })
})

test("a long poll's POST may have more than 100 frames", async () => {
  const a = await gateway()
  const path = "/socket/longpoll?vsn=2.0.0", { token } = JSON.parse((await ask(a, "GET", path)).text)
  const body = Array.from({ length: 150 }, (_, n) => JSON.stringify([null, String(n), "phoenix", "heartbeat", {}])).join("\n")
  await ask(a, "POST", `${path}&token=${token}`, { body })
  assert.equal(JSON.parse((await ask(a, "GET", `${path}&token=${token}`)).text).messages.length, 150)
})

for (const name of ["haproxy", "nginx"])
  test(`behind ${name}, clients are served and metrics are not`, { skip: !installed(name) && `no ${name}: script/bootstrap --extended installs it` }, async t => {
    const all = await three(t, "--no-tokens"), proxy = await documentedProxy(t, name, all)
    const sockets = [connect(proxy), connect(proxy, { transport: LongPoll })]
    const people = sockets.map((x, i) => join(x, "room", { key: "p" + i }))
    for (const x of people) await until(() => keys(x.presence).length === 2, "both see both")
    const prefix = name === "nginx" ? "/presence" : ""
    for (const path of ["/metrics", "/metrics/", "/%6Detrics", "/metrics/../x", "/realtime/v1/metrics", "//metrics"])
      assert.doesNotMatch((await ask(proxy, "GET", prefix + path)).text, /rollcall_gateway/, path)
    if (name !== "haproxy") return
    await all[0].ask("drain", { lease: "1min" })
    await until(() => /web0 is DOWN.*503/.test(proxy.log()), "HAProxy takes the draining gateway out")
    for (const x of people) await until(() => keys(x.presence).length === 2, "both still see both")
  })

test("while none of three gateways runs, HAProxy waits for whichever starts", { skip: !installed("haproxy") && "no haproxy: script/bootstrap --extended installs it" }, async t => {
  await Promise.all([0, 1, 2].map(async first => {
    const a = await gateway(), all = []
    for (let i = 0; i < 3; ++i) all.push(i === first ? a : { http: `127.0.0.1:${await freePort()}` })
    t.after(() => a.kill())
    const proxy = await documentedProxy(t, "haproxy", all)
    await a.kill()
    await until(() => /backend '?rollcall'? has no server available/.test(proxy.log()), "all are down")
    const response = ask(proxy, "GET", "/api/topics/room")
    await new Promise(resolve => setTimeout(resolve, 1000))
    const again = await gateway("--http", a.http, "--no-tokens")
    t.after(() => again.kill())
    assert.equal((await response).status, 200, `gateway ${first}`)
  }))
})
