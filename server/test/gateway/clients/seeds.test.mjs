// Gateways are one cluster and give no wrong list, however they were started.
// test/sim/mesh/installations.hpp explores the same cases under many seeds.
import assert from "node:assert/strict"
import { spawnSync } from "node:child_process"
import { chmodSync, writeFileSync } from "node:fs"
import { setTimeout as sleep } from "node:timers/promises"
import { Program, freePort, raw, until } from "./harness.mjs"
import { file } from "./identity.mjs"
import { documentedProxy, installed, way } from "./network.mjs"
import test from "./runner.mjs"

const address = async () => `127.0.0.1:${await freePort()}`
const ready = x => until(async () => (await fetch(x.url + "/ready")).ok, "/ready")
const listed = x => until(async () => {
  const response = await fetch(x.url + "/api/topics/room"), body = await response.json()
  return response.ok && body.presences.map(p => p.key).sort()
}, "a list")

// Starts a gateway with one user of the same name.
async function start(t, name, seed, { listen, http, executable } = {}) {
  const place = { listen: listen ?? await address(), http: http ?? await address(), executable }
  const x = await Program.start(["--name", name, "--listen", place.listen, "--http", place.http, "--seed", seed,
    "--trusted-proxy", "127.0.0.1", "--no-tokens", "--join-rate", "100000"], { executable })
  t.after(() => x.kill())
  await x.ask("track", { as: name, topic: "room", key: name })
  return Object.assign(x, { again: () => start(t, name, seed, place) })
}

async function together(all) {
  for (const x of all) await until(async () => (await listed(x)).length === all.length, "one cluster")
  await Promise.all(all.map(ready))
  return all
}

async function withOneSeed(t, names) {
  const seed = await address()
  return together(await Promise.all(names.map((name, i) => start(t, name, seed, i === 0 ? { listen: seed } : {}))))
}

// Returns the address of a load balancer for TCP, which asks `pick` where each connection goes.
const tcpBalancer = async (t, pick) => (await way(t, { route: () => Number(pick().split(":")[1]) })).address

for (const name of ["nginx", "haproxy"])
  for (const names of [["a"], ["a", "b", "c"]])
    test(`the manual's ${name} turns nobody away once the first of ${names.length} gateways is back`, { skip: !installed(name) }, async t => {
      const all = await withOneSeed(t, names), proxy = await documentedProxy(t, name, all)
      await Promise.all(all.map(x => x.kill("SIGTERM")))
      if (name === "haproxy") await until(() => names.every((_, i) => proxy.log().includes(`web${i} is DOWN`)), "the checks")
      const [stream, other] = await Promise.all(["text/event-stream", "*/*"]
        .map(accept => fetch(`${proxy.url}/api/changes?topic=room`, { headers: { accept } })))
      assert.deepEqual([stream.status, stream.headers.get("content-type")], [200, "text/event-stream"], "an EventSource retries")
      assert.ok(other.status >= 502)
      await all.at(-1).again()
      const tabs = await Promise.all(Array.from({ length: 12 }, () => raw(proxy)))
      for (const tab of tabs) tab.say("1", "1", "room", "phx_join", { key: "ada" })
      for (const tab of tabs) await tab.reply("1")
      assert.deepEqual(await listed(proxy), [names.at(-1), ...tabs.map(() => "ada")].sort())
      for (const tab of tabs) await tab.hear("presence_state")
    })

test("the seed and another gateway restart together, and list the third one's user", async t => {
  const [a, b] = await withOneSeed(t, ["a", "b", "c"])
  await Promise.all([a.stop(), b.stop()])
  for (const list of await Promise.all([a, b].map(x => x.again().then(listed)))) assert.ok(list.includes("c"))
})

test("a gateway that was killed in a drain passes on its users, but not its long polls", async t => {
  const [a] = await withOneSeed(t, ["a", "b"]), polls = `${a.url}/socket/longpoll?vsn=2.0.0`
  const { token } = await (await fetch(polls)).json()
  await a.ask("track", { as: "ada", topic: "room", key: "ada" })
  assert.ok((await a.ask("drain", { lease: "120s" })).ok)
  await a.kill()
  const next = await a.again()
  assert.ok((await listed(next)).includes("ada"))
  // A request to a gateway that is still listed would time out, with status 500.
  assert.equal((await (await fetch(`${polls}&token=${token}`)).json()).status, 410)
})

test("a seed whose host name vanishes with it is found before it is ready", async t => {
  // In b's own mount namespace, this file is the only source of host names. nscd would ask DNS.
  const entry = "127.0.0.1 seed.invalid\n", hosts = file(entry)
  const executable = file(`#!/bin/sh
    exec unshare -rm sh -ec 'mount --bind ${hosts} /etc/hosts; mount --bind ${file("hosts: files\n")} /etc/nsswitch.conf
      [ ! -d /var/run/nscd ] || mount -t tmpfs none /var/run/nscd; exec "$ROLLCALL" "$@"' sh "$@"`)
  chmodSync(executable, 0o700)
  if (spawnSync(executable, ["--version"]).status !== 0) return t.skip("no mount namespace")
  const listen = await address(), seed = listen.replace("127.0.0.1", "seed.invalid")
  const [a] = await together([await start(t, "a", listen, { listen }), await start(t, "b", seed, { executable })])
  writeFileSync(hosts, "")
  await a.stop()
  await sleep(13_000) // An unlimited backoff would exceed --alone-after by then.
  writeFileSync(hosts, entry)
  assert.deepEqual(await listed(await a.again()), ["a", "b"])
})

test("a gateway that restarts after its seed was retired is found by the remaining one", async t => {
  const [a, b] = await withOneSeed(t, ["a", "b", "c"])
  await a.stop()
  await b.stop()
  assert.deepEqual(await listed(await b.again()), ["b", "c"])
})

test("two groups that a balancer has formed become one cluster", async t => {
  let paired = false
  const places = await Promise.all([..."abcd"].map(address))
  // Each gateway has its own port of the balancer, which leads to its partner at first.
  const all = await Promise.all([..."abcd"].map(async (name, i) => {
    let dials = 0
    return start(t, name, await tcpBalancer(t, () => places[paired ? ++dials % 4 : i ^ 1]), { listen: places[i] })
  }))
  for (const x of all) await until(async () => (await x.ask("peers")).peers.every(p => p.state === "up"), "two groups")
  paired = true
  await together(all)
})

test("a gateway that a balancer leads to itself tries again before it is ready", async t => {
  const other = await address(), listen = await address()
  await start(t, "a", other, { listen: other })
  let dials = 0
  const seed = await tcpBalancer(t, () => ++dials <= 3 ? listen : other)
  assert.deepEqual(await listed(await start(t, "b", seed, { listen })), ["a", "b"])
})

// DEPLOY_ROUNDS sets the number of rolling restarts.
for (const name of ["nginx", "haproxy"])
  test(`the manual's ${name} hides a rolling restart from GETs and POSTs`, { skip: !installed(name) }, async t => {
    const all = await withOneSeed(t, ["a", "b", "c"]), proxy = await documentedProxy(t, name, all), failed = []
    let deploying = true
    t.after(() => { deploying = false })
    const traffic = Promise.all([["room"], ["room/events", { event: "news", payload: {} }], ["hall/presences", { key: "device", ttl: "2s" }]]
      .map(async ([path, body]) => {
        for (; deploying; await sleep(20)) {
          const response = await fetch(`${proxy.url}/api/topics/${path}`, body && { method: "POST", body: JSON.stringify(body) })
          const text = await response.text()
          if (!response.ok) failed.push(`${path}: ${response.status} ${text}`)
        }
      }))
    for (let round = 0; round < (process.env.DEPLOY_ROUNDS ?? 1); ++round)
      for (const [i, x] of all.entries()) {
        await x.kill("SIGTERM")
        await ready(all[i] = await x.again())
        // The next gateway may stop only when the proxy uses this one again.
        await until(async () => (await (await fetch(proxy.url + "/health")).text()).includes(`"${all[i].args[1]}"`), "the proxy")
      }
    deploying = false
    await traffic
    assert.deepEqual(failed, [])
  })

test("a relay passes on the bye of a node whose own link to it has already ended", async t => {
  // The first two connections are the relay's links. The legs of the relayed link are slower.
  const port = await freePort()
  let lag = 0
  const { address: relay } = await way(t, { route: () => port, lag: connection => connection > 2 ? lag : 0 })
  const node = async (name, ...args) => {
    const x = await Program.start(["--name", name, ...args])
    t.after(() => x.kill())
    return x
  }
  await node("relay", "--listen", `127.0.0.1:${port}`, "--advertise", relay)
  const [a, b] = await Promise.all(["a", "b"].map(async x => node(x, "--seed", relay, "--advertise", await address())))
  for (const x of [a, b]) await until(async () => (await x.ask("peers")).peers.some(p => p.via), "a relayed link")
  a.log = ""
  lag = 200
  await b.stop()
  assert.match(await until(() => a.log.match(/peer_down name=b .*\n/)?.[0], "the end of the link"), /it has left/)
})
