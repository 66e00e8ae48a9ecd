// A gateway that has just started is right or unavailable, on every route.
import assert from "node:assert/strict"
import { spawnSync } from "node:child_process"
import { chmodSync, readFileSync } from "node:fs"
import { Program, connect, freePort, gateway, join, member, metric, named, raw, token, until, within } from "./harness.mjs"
import { Provider, SigningKey, certificate, file } from "./identity.mjs"
import test from "./runner.mjs"

const table = readFileSync(process.env.ROLLCALL_DOCS + "/../server/gateway/api/routes.cpp", "utf8").match(/route_table\[\] = \{([^]*?)\n\};/)[1]
const routes = [...table.matchAll(/\{"([A-Z]+)",\s+"([^"]+)"/g)].map(([, method, path]) => ({ method, path }))
const ungated = ["GET health", "POST socket/longpoll"]
const proxied = { "x-forwarded-for": "127.0.0.1" }, trust = ["--trusted-proxy", "127.0.0.1"]

async function checkAllRoutes(at, reason, jwt) {
  // Without a token that needs the missing keys, a session is admitted, and gets its lists later.
  const sessions = jwt ? [] : ["socket/websocket", "socket/longpoll"]
  assert.equal(routes.length, table.match(/access_to::/g).length)
  await Promise.all(routes.flatMap(({ method, path }) => ["", "realtime/v1/"].map(async alias => {
    if ((alias && path === "metrics") || (method === "GET" && sessions.includes(path))) return
    const response = await fetch(`${at.url}/${alias}${path.replace(/\{\w+\}/g, "room")}?topic=room&apikey=${jwt}`, { method, headers: proxied })
    const what = `${method} ${path}`
    const isUngated = ungated.includes(what) || (path === "metrics" && !jwt)
    assert.deepEqual([what, response.status, response.headers.get("retry-after")], isUngated ? [what, 200, null] : [what, 503, "1"])
    const text = await response.text()
    if (!response.ok) assert.match(text, reason, what)
  })))
  if (jwt) await assert.rejects(raw(at, { path: `/socket/websocket?apikey=${jwt}`, headers: proxied }), { status: 503 })
}

test("no route responds before the presences of the peers have arrived", async t => {
  const n = await Program.start(["--name", "n"], { command: "node" })
  t.after(() => n.kill())
  await n.ask("track", { as: "ada", topic: "room", key: "ada" })
  await n.suspend()
  const a = await gateway(...trust, "--no-tokens", "--seed", n.ready.listen, "--alone-after", "10min")
  const socket = connect(a), tab = join(socket, "room", { track: false })
  const state = new Promise(resolve => tab.channel.on("presence_state", resolve))
  await checkAllRoutes(a, /seed|link/)
  await until(() => tab.channel.state === "errored", "a client without a list is sent away")
  await assert.rejects(raw(a, { headers: proxied }), { status: 503 })
  n.child.kill("SIGCONT")
  const first = await until(() => fetch(a.url + "/api/topics/room").then(x => x.ok && x.json()), "a list")
  assert.equal(first.count, 1)
  assert.deepEqual(Object.keys(await within(state, "the state")), ["ada"])
})

test("no route accepts the provider's tokens before its keys have arrived", async t => {
  const provider = await Provider.start(t, certificate()), key = new SigningKey("one")
  provider.respond = response => response.writeHead(503).end()
  const a = await gateway(...provider.options)
  await checkAllRoutes(a, /key/, key.token({ sub: "ada" }))
})

test("a local secret works while the provider is down, and when it publishes no key", async t => {
  const provider = await Provider.start(t, certificate()), serveKeys = provider.respond, secret = "0123456789abcdef".repeat(2)
  provider.respond = response => response.writeHead(503).end()
  const a = await gateway(...trust, ...provider.options, "--jwt-secret-file", file(secret), "--allow", "read, track on *")
  const local = token({ sub: "ada", aud: "app" }, { secret }), foreign = new SigningKey("one").token({ sub: "bob" })
  const status = async jwt => (await fetch(`${a.url}/api/topics/room?token=${jwt}`, { headers: proxied })).status
  for (const ofProvider of [503, 401]) {
    await until(async () => await status(foreign) === ofProvider, `status ${ofProvider}`)
    assert.equal(await status(local), 200)
    for (const name of ["token", "apikey"]) {
      const tab = await raw(a, { path: `/socket/websocket?vsn=2.0.0&${name}=${local}`, headers: proxied })
      tab.say("1", "1", "room", "phx_join", {})
      await tab.hear("presence_state")
    }
    provider.respond = serveKeys
  }
})

test("with --wait-for-dns, no route responds until a seed is resolved or a peer connects", async t => {
  if (spawnSync("unshare", ["-rm", "mount", "--bind", file(""), "/etc/hosts"]).status !== 0) return t.skip("no mount namespace")
  // In the gateway's own mount namespace, /etc/hosts is a pipe that nobody writes to.
  const executable = file(`#!/bin/sh
    mkfifo "$0.pipe" && exec unshare -rm sh -c 'mount --bind "$0" /etc/hosts && exec "$ROLLCALL" "$@"' "$0.pipe" "$@"`)
  chmodSync(executable, 0o700)
  const a = await Program.start(["--name", "a", ...trust, "--no-tokens", "--seed", `localhost:${await freePort()}`, "--wait-for-dns", "--alone-after", "1ms"], { executable })
  t.after(() => a.kill())
  await until(async () => /resolved/.test(await (await fetch(a.url + "/ready")).text()), "the reason")
  await checkAllRoutes(a, /resolved/)
  await Program.start(["--name", "n", "--seed", a.ready.listen], { command: "node" })
  await until(async () => (await fetch(a.url + "/api/topics")).ok, "a list")
})

test("a restarted seed lists everybody, and does not wait for a tab that was closed", async () => {
  const seed = `127.0.0.1:${await freePort()}`
  const start = () => gateway("--listen", seed, "--seed", seed, "--drain-on-terminate", "10min", "--alone-after", "10min")
  const ready = x => until(async () => (await fetch(x.url + "/ready")).ok, "/ready")
  let a = await start()
  const b = await Program.start(["--name", "b", "--seed", seed])
  await Promise.all([a, b].map(ready))
  await Promise.all([member(a, "room", "closed"), member(b, "room", "staying")])
  await a.kill("SIGTERM")
  a = await start()
  const tab = await until(() => member(a, "room", "new").catch(error => assert.equal(error.status, 503)), "a list")
  assert.deepEqual(Object.keys(named(tab, "presence_state")[0]), ["closed", "new", "staying"])
})

test("a gateway that shares no tracker with its peer says so to the proxy", async () => {
  const n = await Program.start(["--name", "n", "--tracker", "jobs"], { command: "node" })
  const a = await gateway(...trust, "--no-tokens", "--seed", n.ready.listen, "--alone-after", "10min")
  await until(async () => /shares no tracker/.test(await (await fetch(a.url + "/api/topics", { headers: proxied })).text()), "the cause")
  await assert.rejects(raw(a, { headers: proxied }), { status: 503 })
})

test("a request that waits for the start gets its response at SIGTERM", async t => {
  const a = await gateway("--seed", `127.0.0.1:${await freePort()}`, "--alone-after", "10min")
  t.after(() => a.kill())
  const response = fetch(a.url + "/api/topics")
  let scrapes = 0
  await until(async () => await metric(a, "rollcall_gateway_requests_total") > ++scrapes, "the request has arrived")
  a.child.kill("SIGTERM")
  assert.equal((await response).status, 503)
})

test("writes that wait for the start count against the rate when they arrive", async () => {
  const a = await gateway("--seed", `127.0.0.1:${await freePort()}`, "--alone-after", "10min", "--join-rate", "2")
  const responses = []
  let scrapes = 0
  while (responses.length < 4) {
    responses.push(fetch(a.url + "/api/topics/room/events", { method: "POST", body: '{"event":"news","payload":{}}' }))
    await until(async () => await metric(a, "rollcall_gateway_requests_total") >= ++scrapes + responses.length, "the request has arrived")
    await new Promise(resolve => setTimeout(resolve, 500))
  }
  await Program.start(["--name", "n", "--listen", a.args[a.args.indexOf("--seed") + 1], "--seed", a.ready.listen], { command: "node" })
  for (const { status } of await Promise.all(responses)) assert.notEqual(status, 429)
})

test("a gateway that is its own only seed keeps its sessions", () => Promise.all(["127.0.0.1", "localhost"].map(async host => {
  const port = await freePort()
  const a = await gateway("--listen", `127.0.0.1:${port}`, "--seed", `${host}:${port}`, "--alone-after", "10s")
  const tab = await raw(a)
  tab.say("1", "1", "room", "phx_join", { key: "ada" })
  assert.equal(await Promise.race([tab.hear("presence_state").then(() => "list"), tab.closed]), "list", host)
})))

test("the only running gateway keeps its sessions", () => Promise.all(["127.0.0.1", "localhost"].map(async host => {
  const a = await gateway("--seed", `${host}:${await freePort()}`, "--alone-after", "10s")
  const tab = await raw(a)
  tab.say("1", "1", "room", "phx_join", { key: "ada" })
  assert.equal(await Promise.race([tab.hear("presence_state").then(() => "list"), tab.closed]), "list", host)
})))

test("commands right after the start reach the other gateways", async t => {
  const a = await gateway(), ada = await member(a, "room", "ada")
  t.after(() => a.kill())
  await a.suspend()
  const job = await Program.start(["--name", "job", "--seed", a.ready.listen, "--alone-after", "10min"])
  await job.ask("broadcast", { topic: "room", event: "news" })
  const disconnected = job.ask("disconnect", { key: "ada" })
  a.child.kill("SIGCONT")
  await disconnected
  await job.kill()
  await ada.hear("phx_close")
  assert.deepEqual(["news", "phx_missed"].map(x => named(ada, x).length), [1, 0])
})

test("a gateway that starts beside a hung peer tracks users, renews leases and gets bans", async t => {
  const secret = "0123456789abcdef".repeat(2), jwt = ["--jwt-secret-file", file(secret)]
  const headers = { authorization: "Bearer " + token({ topics: { "*": ["read", "track", "disconnect", "backend"] } }, { secret }) }
  const api = (at, method, path, body) => fetch(`${at.url}/api${path}`, { method, headers, body: JSON.stringify(body) })
  const a = await gateway(...jwt)
  const hung = await Program.start(["--name", "hung", "--seed", a.ready.listen], { command: "node" })
  t.after(() => Promise.all([a.kill(), hung.kill()]))
  await hung.ask("count", { topic: "room" }) // It waits until the two are linked.
  await hung.suspend()
  const b = await Program.start(["--name", "b", ...jwt, "--seed", a.ready.listen])
  t.after(() => b.kill())
  const listed = async () => (await a.ask("list", { topic: "room" })).presences.map(x => x.key).join()

  const ada = token({ sub: "ada", topics: { room: ["read", "track"] } }, { secret })
  const tab = await raw(b, { path: "/socket/websocket?vsn=2.0.0&token=" + ada })
  tab.say("1", "1", "room", "phx_join", {})
  const { lease } = await (await api(b, "POST", "/topics/room/presences", { key: "pump", ttl: "1h" })).json()
  assert.equal((await api(b, "PUT", "/leases/" + lease)).status, 200)
  await until(async () => await listed() === "ada,pump", "the users of the new gateway")
  await a.ask("ban", { key: "ada", ttl: "1h" })
  await until(async () => await listed() === "pump", "the ban")
  // The hung peer keeps it from being ready for 10 s. A call that waits for 4.5 s of those is logged.
  await until(async () => (await fetch(b.url + "/ready")).ok, "it gives up on the hung peer")
  assert.doesNotMatch(b.log, /not_ready|message_lost/)
})
