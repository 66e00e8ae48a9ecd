// Leases through any gateway, and across restarts.
import assert from "node:assert/strict"
import { ask, freePort, gateway, until } from "./harness.mjs"
import { manualFile } from "./identity.mjs"
import { linkedPair, three } from "./network.mjs"
import test from "./runner.mjs"

const listed = async where => (await where.ask("list", { topic: "devices" })).presences

async function device(t) {
  const all = await three(t)
  const { lease } = await ask(all[0], "POST", "/api/topics/devices/presences", { key: "pump", meta: { n: 0 }, ttl: "10min" })
  for (const x of all)
    await until(async () => (await ask(x, "PUT", "/api/leases/" + lease)).status === 200, "the gateways have found each other")
  return { all, path: "/api/leases/" + lease }
}

test("any gateway renews, changes and deletes a lease", async t => {
  const { all: [a, b, c], path } = await device(t)
  assert.equal((await ask(b, "PUT", path, { meta: { n: 1 } })).status, 200)
  assert.deepEqual((await listed(a)).map(p => p.meta), [{ n: 1 }])
  assert.equal((await ask(c, "PUT", path, { key: "other" })).error, "bad_key")
  assert.equal((await ask(c, "DELETE", path)).status, 200)
  assert.deepEqual(await listed(a), [])
  for (const x of [a, b, c]) assert.equal((await ask(x, "PUT", path)).error, "no_such_lease")
})

test("a lease survives the shutdown of one gateway after another, and a drain", async t => {
  const { all: [a, b, c], path } = await device(t)
  await a.kill("SIGTERM")
  for (const x of [b, c]) assert.equal((await ask(x, "PUT", path, { meta: { n: 1 } })).status, 200)
  assert.ok((await b.ask("drain", { lease: "1min" })).ok)
  assert.equal((await ask(b, "GET", "/ready")).status, 503)
  await until(async () => (await listed(c)).map(p => p.replica.split("@")[0]).join() === "c", "the lease is on c, once")
  assert.equal((await ask(b, "PUT", path)).status, 200)
  await b.kill("SIGTERM")
  assert.equal((await ask(c, "PUT", path)).status, 200)
  assert.deepEqual((await listed(c)).map(p => p.meta), [{ n: 1 }])
})

test("a gateway that drains passes on the leases that it is handed", async t => {
  const { all: [a, b, c], path } = await device(t)
  const second = await ask(a, "POST", "/api/topics/devices/presences", { key: "valve", ttl: "10min" }) // one for each
  await b.ask("drain", { lease: "1min" })
  await a.kill("SIGTERM")
  await until(async () => (await listed(c)).map(p => p.replica.split("@")[0]).join() === "c,c", "both are on c")
  for (const x of [path, "/api/leases/" + second.lease]) assert.equal((await ask(c, "PUT", x)).status, 200)
  assert.equal((await ask(c, "DELETE", path)).status, 200)
  assert.equal((await ask(c, "PUT", path)).status, 404)
})

test("a lease on a gateway that does not respond is not reported as expired", async t => {
  const { all: [a, b], path } = await device(t)
  await a.suspend()
  const pending = ask(b, "PUT", path)
  await new Promise(resolve => setTimeout(resolve, 1200)) // several rounds
  a.child.kill("SIGCONT")
  assert.equal((await pending).status, 200)
})

test("a lone gateway that stops warns each device that its lease will be lost", async () => {
  const a = await gateway()
  const path = "/api/leases/" + (await ask(a, "POST", "/api/topics/devices/presences", { ttl: "10min" })).lease
  assert.equal((await ask(a, "PUT", path)).warning, undefined)
  await a.ask("drain", { lease: "5min" })
  const warning = await until(async () => (await ask(a, "PUT", path)).warning, "the warning")
  assert.match(warning, /no other gateway has taken over the lease.*404/)
  assert.match((await ask(a, "PUT", path, { tll: "1min" })).warning, /tll.*; the gateway is stopping/)
  assert.equal((await listed(a)).length, 1)
  // Otherwise the client's next request on that connection would fail.
  assert.equal((await fetch(a.url + path, { method: "PUT" })).headers.get("connection"), "close")
})

test("the manual's loop brings a device back after a restart of a lone gateway, and nothing else", async t => {
  const args = ["--http", `127.0.0.1:${await freePort()}`, "--drain-on-terminate", "0s"]
  let a = await gateway(...args), running = true
  t.after(() => { running = false; return a.stop() })
  const faster = (then, ms) => setTimeout(() => running && then(), ms / 100)
  const loop = manualFile("examples/stay_present.mjs")
  const stayPresent = new Function("setTimeout", "console", loop + "return stayPresent")(faster, { error() {} })
  const deleted = "/api/leases/" + (await ask(a, "POST", "/api/topics/devices/presences", { ttl: "10min" })).lease
  assert.equal((await ask(a, "DELETE", deleted)).status, 200)
  const pump = { key: "pump", meta: { on: true } }
  stayPresent(a.url, "devices", pump)
  for (const signal of ["SIGTERM", "SIGKILL"]) {
    await until(async () => (await listed(a)).length > 0, "the device")
    await a.kill(signal)
    a = await gateway(...args)
  }
  await until(async () => (await listed(a)).length > 0, "the device")
  const { status, message } = await ask(a, "PUT", deleted)
  assert.equal(status, 404)
  assert.match(message, /create a new one with POST \/api\/topics/)
  assert.deepEqual((await listed(a)).map(({ key, meta }) => ({ key, meta })), [pump])
})

test("a stop that has waited in vain for the heir of a lease does not wait for its link, too", async t => {
  const [a, b] = await linkedPair(t, { args: ["--link-timeout", "2min", "--down-period", "5min"] })
  assert.equal((await ask(a, "POST", "/api/topics/room/presences", { key: "pump", ttl: "1h" })).status, 201)
  await b.suspend()
  await a.stop()
  b.child.kill("SIGCONT")
  assert.deepEqual(await a.closed, [0, null])
  assert.match(a.log, /no gateway has taken over 1 .*a peer has not confirmed the shutdown/s)
})

test("a lease does not expire while its gateway is suspended", async t => {
  const [a] = await three(t)
  const { lease } = await ask(a, "POST", "/api/topics/devices/presences", { key: "pump", ttl: "8s" })
  await a.suspend()
  await new Promise(resolve => setTimeout(resolve, 8400))
  a.child.kill("SIGCONT")
  assert.equal((await listed(a)).length, 1)
  assert.equal((await ask(a, "PUT", "/api/leases/" + lease)).status, 200)
})

test("a gateway that is frozen during its stop still hands over its leases", async t => {
  const { all: [a, b, c], path } = await device(t), sleep = ms => new Promise(resolve => setTimeout(resolve, ms))
  for (const x of [b, c]) await x.suspend() // They respond only once the freeze has begun.
  a.child.kill("SIGTERM")
  await until(() => fetch(a.url + "/health").then(() => false, () => true), "its port is closed")
  await sleep(100)
  await a.suspend()
  for (const x of [b, c]) x.child.kill("SIGCONT")
  await sleep(3500) // That is longer than a stop waits for its peers.
  await a.kill("SIGCONT")
  assert.equal((await ask(b, "PUT", path)).status, 200)
})
