// Takes every route through the manual's proxies while embedded gateways restart, and counts the effects of each request.
// RESTARTS sets the number of restarts for each proxy and kind of handler.
import { describe } from "node:test"
import assert from "node:assert/strict"
import { readFileSync } from "node:fs"
import { Agent, request } from "node:http"
import { text } from "node:stream/consumers"
import { setTimeout as sleep } from "node:timers/promises"
import { application } from "./application.mjs"
import { freePort, raw, token, until, within } from "./harness.mjs"
import { file } from "./identity.mjs"
import { documentedProxy, requireProxy } from "./network.mjs"
import test from "./runner.mjs"

requireProxy("nginx")
requireProxy("haproxy")

const secret = "a secret of thirty-two bytes, or more", room = "realtime:room"
const settings = ["--jwt-secret-file", file(secret), "--allow", "read, track, broadcast on *", "--trusted-proxy", "127.0.0.1", "--join-rate", "10000"]
const backend = token({ topics: { "*": ["read", "disconnect", "backend"] } }, { secret })
const address = async () => `127.0.0.1:${await freePort()}`
const countOf = (all, x) => all.filter(y => y === x).length

// Unlike `fetch`, this leaves the path as it is, and can send the body after the header.
const send = (where, method, path, { body, bodyDelay, ...options }) => within(new Promise((resolve, reject) => {
  const { hostname, port, pathname } = new URL(where.url)
  const x = request({ hostname, port, method, path: pathname.replace(/\/$/, "") + path, ...options }).on("error", reject)
  const hangUp = ({ statusCode, socket }) => { resolve({ status: statusCode }); socket.destroy() }
  x.on("upgrade", hangUp).on("response", response => {
    if (response.headers["content-type"]?.includes("event-stream")) return hangUp(response)
    text(response).then(all => resolve({ ...all.startsWith("{") && JSON.parse(all), status: response.statusCode }), reject)
  })
  if (!body || !bodyDelay) return x.end(body)
  x.setHeader("content-length", body.length).flushHeaders()
  setTimeout(() => x.end(body), bodyDelay)
}), `${method} ${path}`)

// Each visit has its own user. It returns how many events and leases that user must have caused.
const upgrade = { connection: "Upgrade", upgrade: "websocket", "sec-websocket-version": "13", "sec-websocket-key": "c2l4dGVlbiBieXRlcyEhIQ==" }
const createLease = (ask, prefix = "") => ask(201, "POST", prefix + "/api/topics/hall%2F1/presences?a=b", { ttl: "1h" })
const posts = (path, body) => (ask, user) => ask(202, "POST", path, body({ user })).then(() => ({ events: 1 }))
const visits = [
  ...["/", "/health", "/ready", "/api/cluster", "/api/fullest", "/api/topics", "/api/topics/a", "/api/presences?topic=a", "/api/changes?topic=a"]
    .map(path => async ask => { await ask(200, "GET", path) }),
  async ask => { await ask(403, "GET", "/metrics") },
  async ask => { await ask(101, "GET", "/socket/websocket", undefined, upgrade) },
  async (ask, user) => {
    const path = "/socket/longpoll?vsn=2.0.0", session = (await ask(200, "GET", path)).token
    for (const frame of [["phx_join", { track: false }], ["e", { user }]]) await ask(200, "POST", `${path}&token=${session}`, ["1", frame[0], room, ...frame])
    return { events: null } // The session may have closed before.
  },
  posts(`/api/topics/${room}/events`, payload => ({ event: "presences", payload })),
  posts("/api/broadcast?/api/topics/a/presences", payload => ({ messages: [{ topic: "room", event: "e", payload }] })),
  // nginx decodes and normalizes a path before it chooses a location.
  ...["e", "presences", "api/topics/a/presences", "../../../topics/a/presences"]
    .map(name => posts("/realtime/v1/api/broadcast/room/events/" + encodeURIComponent(name), payload => payload)),
  ask => createLease(ask, "/realtime/v1").then(() => ({ leases: 1 })),
  async ask => ask(200, "PUT", "/api/leases/" + (await createLease(ask)).lease, { ttl: "2h" }).then(() => ({ leases: 1 })),
  async ask => { await ask(200, "DELETE", "/api/leases/" + (await createLease(ask)).lease) },
  ...["/api", "/api/topics/hall%2F1"].map(path => async (ask, user) => {
    await createLease(ask)
    await ask(202, "DELETE", `${path}/connections/${user}`)
  }),
  ...["/api", "/api/topics/hall%2F1"].map(path => async (ask, user) => {
    const headers = { authorization: "Bearer " + backend }
    await ask(202, "PUT", `${path}/bans/${user}`, { ttl: "1h" }, headers)
    await ask(200, "GET", "/api/bans", undefined, headers)
    await ask(202, "DELETE", `${path}/bans/${user}`, undefined, headers)
  }),
]

test("the visits use every route", async () => {
  const used = [], source = readFileSync(process.env.ROLLCALL_DOCS + "/../server/gateway/api/routes.cpp", "utf8")
  for (const visit of visits) await visit(async (_, method, path) => used.push(`${method} ${path.replace(/^\/realtime\/v1|\?.*/g, "")}`), "ada")
  const routes = [...source.matchAll(/\{"([A-Z]+)", "(.*?)"/g)].map(([, method, path]) => `^${method} /${path.replace(/\{\w+\}/g, "[^/]+")}$`)
  assert.notEqual(routes.length, 0)
  assert.deepEqual(routes.filter(route => !used.some(x => x.match(route))), [])
})

// Users who come through the proxy. Every second one sends her bodies late.
class Traffic {
  results = []
  agent = new Agent({ keepAlive: true, maxSockets: 200 }) // HAProxy takes 256 connections here.

  constructor(proxy) { this.proxy = proxy }
  next(bodyDelay = this.results.length % 2 * 20) {
    const n = this.results.length, user = "user" + n, authorization = "Bearer " + token({ sub: user }, { secret })
    const ask = async (status, method, path, body, headers) => {
      const x = await send(this.proxy, method, path, { body: JSON.stringify(body), bodyDelay, agent: this.agent, headers: { authorization, ...headers } })
      if (x.status !== status) throw new Error(`${method} ${path}: ${x.status} ${x.error}`)
      return x
    }
    this.results.push(visits[n % visits.length](ask, user).then(x => ({ user, events: 0, leases: 0, ...x }), x => ({ user, failure: x.message })))
    return this.results.at(-1)
  }
  round(bodyDelay) { return Promise.all(visits.map(() => this.next(bodyDelay))) }
}

// `tooSlow` names the handler that does not respond within `answer_timeout`.
async function restartBehind(t, name, { delay = 0, tooSlow }) {
  const seeds = [await address(), await address(), await address()], ports = [await address(), await address(), await address()]
  const all = [], stored = [], asked = new Set(), never = new Promise(() => {})
  t.after(() => Promise.all(all.map(x => x.kill())))
  const decide = handler => handler === tooSlow ? never : sleep(delay, "pass")
  const handlers = {
    joins({ user }) { asked.add(user); return decide("joins") },
    events({ user }) { stored.push(user); return decide("events") },
  }
  const start = async i => {
    all[i] = await application(["--name", "web" + i, "--listen", seeds[i], "--http", ports[i], ...seeds.flatMap(x => ["--seed", x]),
      "--answer-timeout", tooSlow ? "500" : "50000", ...settings], i < 2 ? handlers : {})
    await all[i].ask("catch_signals")
    await until(async () => (await fetch(all[i].url + "/ready")).ok, "a gateway is ready")
  }
  await Promise.all([0, 1, 2].map(start))
  const witness = all[2], listener = await raw(witness, { path: "/socket/websocket?vsn=2.0.0&token=" + backend })
  listener.say("1", "1", room, "phx_join", { track: false })
  await listener.hear("presence_state")

  const traffic = new Traffic(await documentedProxy(t, name, all.slice(0, 2))), steady = setInterval(() => traffic.next(), 33)
  t.after(() => { clearInterval(steady); traffic.agent.destroy() })
  for (let n = 0; n < (process.env.RESTARTS ?? 1); ++n) {
    await until(() => all.slice(0, 2).every(x => x.calls.joins.length > 0), "the proxy uses both gateways")
    await traffic.round() // This leaves idle connections in the proxy.
    for (const bodyDelay of [0, 200, 3000]) traffic.round(bodyDelay) // The last bodies come when the gateway no longer reads.
    all[n % 2].child.kill("SIGTERM")
    assert.ok((await all[n % 2].ask("drain_at_signal")).ok)
    await all[n % 2].stop()
    await start(n % 2)
  }
  clearInterval(steady)
  const results = await Promise.all(traffic.results), served = results.filter(x => !x.failure)
  t.diagnostic(`${results.length} visits, ${served.length} served, ${stored.length} events stored`)

  assert.deepEqual(results.filter(x => countOf(stored, x.user) > 1), [])
  // A request that a handler has let time out fails anyway. If its last attempt finds the port closed,
  // nginx responds with 502, and HAProxy may hang up.
  const mayFail = x => tooSlow && asked.has(x.user) && / 50[23] |hang up/.test(x.failure)
  assert.deepEqual(results.filter(x => x.failure && !mayFail(x)), [])
  assert.equal(stored.length === 0, tooSlow === "joins")
  const heard = () => JSON.stringify(listener.frames).match(/user\d+/g) ?? []
  await until(() => served.every(x => !x.events || heard().includes(x.user)), "the accepted events")
  assert.deepEqual(heard(), tooSlow ? [] : [...new Set(heard())])
  assert.deepEqual(served.filter(x => x.events !== null && countOf(stored, x.user) !== x.events), [])
  let wrong
  await until(async () => {
    const keys = (await send(witness, "GET", "/api/topics/hall%2F1?limit=1000&token=" + backend, {})).presences.map(x => x.key)
    wrong = results.map(x => ({ ...x, listed: countOf(keys, x.user) })).filter(x => x.failure ? x.listed > 1 : x.listed !== x.leases)
    return wrong.length === 0
  }, "the leases").finally(() => assert.deepEqual(wrong, []))
}

describe("a rolling restart", { concurrency: 2 }, () => {
  for (const name of ["nginx", "haproxy"]) {
    for (const delay of [0, 50, 800])
      test(`behind ${name}, each request takes effect once, with handlers of ${delay} ms`, t => restartBehind(t, name, { delay }))
    for (const tooSlow of ["joins", "events"])
      test(`behind ${name}, no request takes effect twice if ${tooSlow} is too slow`, t => restartBehind(t, name, { tooSlow }))
  }
})
