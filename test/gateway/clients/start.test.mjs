// A gateway that has just started is right or unavailable, on every route.
import test from "node:test"
import assert from "node:assert/strict"
import { readFileSync } from "node:fs"
import { Program, freePort, gateway, member, named, raw, until } from "./harness.mjs"
import { Provider, SigningKey, certificate } from "./identity.mjs"
import { exitAfterTests } from "./network.mjs"

exitAfterTests()

const table = readFileSync(process.env.ROLLCALL_DOCS + "/../gateway/api/routes.cpp", "utf8").match(/route_table\[\] = \{([^]*?)\n\};/)[1]
const routes = [...table.matchAll(/\{"([A-Z]+)",\s+"([^"]+)"/g)].map(([, method, path]) => ({ method, path }))
const ungated = ["GET health", "GET metrics", "POST socket/longpoll"]

async function checkAllRoutes(at, reason, token) {
  assert.equal(routes.length, table.match(/access_to::/g).length)
  await Promise.all(routes.flatMap(({ method, path }) => ["", "realtime/v1/"].map(async alias => {
    if (alias && path === "metrics") return
    const response = await fetch(`${at.url}/${alias}${path.replace(/\{\w+\}/g, "room")}?topic=room&apikey=${token}`, { method })
    const what = `${method} ${path}`
    assert.deepEqual([what, response.status, response.headers.get("retry-after")], ungated.includes(what) ? [what, 200, null] : [what, 503, "1"])
    const text = await response.text()
    if (!response.ok) assert.match(text, reason, what)
  })))
  await assert.rejects(raw(at, { path: "/socket/websocket?apikey=public", headers: { "x-forwarded-for": "127.0.0.1" } }), { status: 503 })
}

test("no route responds before the presences of the peers have arrived", async t => {
  const n = await Program.start(["--name", "n"], { command: "node" })
  t.after(() => n.kill())
  await n.ask("track", { as: "ada", topic: "room", key: "ada" })
  n.child.kill("SIGSTOP")
  const a = await gateway("--seed", n.ready.listen, "--alone-after", "10min")
  t.after(() => a.stop())
  await checkAllRoutes(a, /seed|link/)
  n.child.kill("SIGCONT")
  const first = await until(() => fetch(a.url + "/api/topics/room").then(x => x.ok && x.json()), "a list")
  assert.equal(first.count, 1)
})

test("no route responds before the keys have arrived", async t => {
  const provider = await Provider.start(t, certificate()), key = new SigningKey("one")
  provider.respond = response => response.writeHead(503).end()
  const a = await gateway(...provider.options, "--allow", "read on * for guests")
  t.after(() => a.stop())
  await checkAllRoutes(a, /key/, key.token({ sub: "ada" }))
})

test("a restarted seed lists everybody, and does not wait for a tab that was closed", async t => {
  const seed = `127.0.0.1:${await freePort()}`
  const start = () => gateway("--listen", seed, "--seed", seed, "--drain-on-terminate", "10min", "--alone-after", "10min")
  const ready = x => until(async () => (await fetch(x.url + "/ready")).ok, "/ready")
  let a = await start()
  const b = await Program.start(["--name", "b", "--seed", seed])
  t.after(() => Promise.all([a.stop(), b.stop()]))
  await Promise.all([a, b].map(ready))
  await Promise.all([member(a, "room", "closed"), member(b, "room", "staying")])
  await a.kill("SIGTERM")
  a = await start()
  const tab = await until(() => member(a, "room", "new").catch(error => assert.equal(error.status, 503)), "a list")
  assert.deepEqual(Object.keys(named(tab, "presence_state")[0]), ["closed", "new", "staying"])
})
