// `rollcall gateway` and `rollcall token`, as of 0.10.0: --explain, stricter access, and streams.
import test from "node:test"
import assert from "node:assert/strict"
import { once } from "node:events"
import { writeFileSync } from "node:fs"
import { get } from "node:http"
import { createInterface } from "node:readline"
import { Node, folder, run, until } from "../../0.1.0/programs/harness.mjs"
import { connect } from "../../0.1.0/programs/web_socket.mjs"

const secret = `${folder("keys")}/secret`
writeFileSync(secret, "a secret of at least thirty-two bytes")
const trust = ["--jwt-secret-file", secret]
const token = async (...args) => (await run("rollcall", ["token", ...trust, "--ttl", "2h", ...args])).stdout.trim()
const ask = (x, method, path, bearer, body) => fetch(`http://${x.ready.http}${path}`,
  { method, headers: bearer ? { authorization: `Bearer ${bearer}` } : {}, body: JSON.stringify(body) })

test("--explain names the topics of a token, and its status tells a bad token from bad settings", async () => {
  const config = `${folder("explain")}/gateway.conf`
  const explain = caller => run("rollcall", ["token", "--explain", caller, ...trust, "--config", config])
  writeFileSync(config, "allow = read on user:{sub}\nallow = read on staff:{sub} if role=admin\n")
  for (const caller of ['{"sub":"ada"}', await token("--sub", "ada")]) {
    const { code, stdout } = await explain(caller)
    assert.deepEqual([code, stdout.includes("user:ada"), stdout.includes("staff:ada")], [0, true, false])
  }
  assert.equal((await explain("no.valid.token")).code, 1)
  writeFileSync(config, "allow = read on team, #ops if role=admin\n")
  assert.equal((await explain("{}")).code, 2)
})

test("rules read arrays of objects and flags that are off, in tokens of up to 16 KiB", async t => {
  const a = await Node.start(t, "gateway", ["--name", "a", ...trust,
    "--allow", "read on org:{orgs.id} if orgs.role=admin", "--allow", "read on paid if plan"])
  const status = async (claim, topic) =>
    (await ask(a, "GET", `/api/topics/${encodeURIComponent(topic)}`, await token("--sub", "ada", "--claim", claim))).status
  const orgs = 'orgs=[{"id":1,"role":"admin"},{"id":2,"role":"member"}]'
  assert.deepEqual([await status(orgs, "org:1"), await status(orgs, "org:2")], [200, 403])
  for (const off of ["0", "False", "no", "off", '"null"']) assert.equal(await status(`plan=${off}`, "paid"), 403, off)
  assert.equal(await status(`plan=${"x".repeat(12_000)}`, "paid"), 200)
})

test("a user cannot send reserved events, and has few leases, which a disconnect ends", async t => {
  const a = await Node.start(t, "gateway", ["--name", "a", ...trust, "--allow", "read, track, broadcast on room", "--max-channels", "2"])
  const ada = await token("--sub", "ada")
  const socket = await connect(a.ready.http, `/socket/websocket?vsn=2.0.0&token=${ada}`)
  t.after(() => socket.end())
  assert.equal((await socket.push("room", "phx_join", { key: "ada" })).status, "ok")
  for (const [event, status] of [["wave", "ok"], ["Phx_close", "error"], ["Presence_diff", "error"], ["chan_reply_1", "error"]])
    assert.equal((await socket.push("room", event)).status, status, event)
  for (const accepted of [true, true, false])
    assert.equal((await ask(a, "POST", "/api/topics/room/presences", ada, { key: "ada", ttl: "1h" })).ok, accepted)
  await a.ask("disconnect", { key: "ada" })
  await until(async () => (await a.ask("list", { topic: "room" })).presences.length === 0)
})

test("stream events have a time, an idle stream gets keepalives, and an EventSource gets no 503", async t => {
  const a = await Node.start(t, "gateway", ["--name", "a"])
  async function follow() {
    const [response] = await once(get(`http://${a.ready.http}/api/changes?topic=room`, { headers: { accept: "text/event-stream" } }), "response")
    assert.equal(response.statusCode, 200)
    const events = []
    createInterface({ input: response }).on("error", () => {})
      .on("line", line => line.startsWith("data:") && events.push(JSON.parse(line.slice(5))))
    return name => until(() => events.find(x => x.event === name))
  }
  const event = await follow()
  for (const name of ["reset", "synced", "keepalive"])
    assert.ok(Math.abs((await event(name)).time - Date.now()) < 86_400_000, `${name} has milliseconds since 1970`)
  await a.ask("drain", { lease: "10min" })
  await event("end")
  assert.equal((await (await follow())("end")).error, "shutting_down")
})

test("metrics show the limit of connections, and a key file that cannot be used", async t => {
  const file = `${folder("reload")}/secret`
  writeFileSync(file, "another secret of thirty-two bytes or more")
  const a = await Node.start(t, "gateway", ["--name", "a", "--jwt-secret-file", file, "--max-connections", "77", "--health", "127.0.0.1:0"])
  const value = async name =>
    Number((await (await fetch(`http://${a.ready.health}/metrics`)).text()).match(new RegExp(`^rollcall_gateway_${name}\\b.* (.*)$`, "m"))[1])
  assert.deepEqual(await Promise.all(["max_connections", "internal_errors_total", "reload_failed"].map(value)), [77, 0, 0])
  writeFileSync(file, "")
  a.child.kill("SIGHUP")
  await until(async () => await value("reload_failed") === 1)
})
