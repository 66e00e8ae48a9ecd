// `rollcall gateway` and `rollcall token`, as of 0.9.0: rules, keys from a URL, senders, the stream of
// changes, removals, and leases on any gateway.
import test from "node:test"
import assert from "node:assert/strict"
import { execFileSync } from "node:child_process"
import { generateKeyPairSync, sign } from "node:crypto"
import { once } from "node:events"
import { readFileSync, writeFileSync } from "node:fs"
import { get } from "node:http"
import { createServer } from "node:https"
import { createInterface } from "node:readline"
import { Node, folder, run, until } from "../../0.1.0/programs/harness.mjs"
import { connect } from "../../0.1.0/programs/web_socket.mjs"

const secret = `${folder("keys")}/secret`
writeFileSync(secret, "a secret of at least thirty-two bytes")
const trust = ["--jwt-secret-file", secret, "--jwt-issuer", "us", "--jwt-audience", "app"]
const token = async (...args) => (await run("rollcall", ["token", ...trust, "--ttl", "2h", ...args])).stdout.trim()
const ask = (x, method, path, bearer, body) => fetch(`http://${x.ready.http}${path}`,
  { method, headers: bearer ? { authorization: `Bearer ${bearer}` } : {}, body: JSON.stringify(body) })
const count = async (x, topic) => (await x.ask("list", { topic })).presences.length

async function open(t, x, bearer, headers) {
  const socket = await connect(x.ready.http, `/socket/websocket?vsn=2.0.0${bearer ? `&token=${bearer}` : ""}`, headers)
  t.after(() => socket.end())
  return socket
}

test("each form of a rule", async t => {
  const config = `${folder("rules")}/gateway.conf`
  writeFileSync(config, `allow = read on user:{sub}, org:{org_id}:*
allow = read, track on staff if roles=admin
allow = read on paid if plan and realm_access.roles=buyer
allow = read on site if groups="Site Admins"
allow = read on reports if scope=report
allow = read, track on lobby for guests
`)
  const a = await Node.start(t, "gateway", ["--name", "a", ...trust, "--config", config, "--allow", "read on room:*"])
  const ada = await token("--sub", "ada", ...["org_id=7", 'roles=["admin"]', "plan=true", 'groups=["Site Admins"]',
    'realm_access={"roles":["buyer"]}', "scope=mail report"].flatMap(x => ["--claim", x]))
  const bob = await token("--sub", "bob", "--claim", "plan=false")
  const status = async (who, topic) => (await ask(a, "GET", `/api/topics/${encodeURIComponent(topic)}`, who)).status
  for (const topic of ["user:ada", "org:7:x", "staff", "paid", "site", "reports"])
    assert.deepEqual([await status(ada, topic), await status(bob, topic)], [200, 403], topic)
  assert.deepEqual([await status(bob, "room:1"), await status(null, "lobby")], [200, 200])
})

test("senders, reserved events, claims in the meta, and removals", async t => {
  const a = await Node.start(t, "gateway", ["--name", "a", ...trust, "--allow", "read, track, broadcast on room",
    "--event-sender", "--backend-event", "admin:*", "--meta-claim", "role", "--meta-claim", "avatar=user.picture",
    "--origin", "null", "--origin", "file://"])
  const backend = await token("--allow", "read, broadcast, disconnect, backend on *")
  const ada = await open(t, a, await token("--sub", "ada", "--claim", 'user={"picture":"a.png"}'), { origin: "null" })
  const bob = await open(t, a, await token("--sub", "bob"), { origin: "file://" })
  assert.equal((await ada.push("room", "phx_join", { key: "ada", meta: { role: "admin" } })).status, "ok")
  assert.equal((await bob.push("room", "phx_join", { key: "bob" })).status, "ok")
  await until(async () => await count(a, "room") === 2)
  assert.deepEqual((await a.ask("list", { topic: "room" })).presences[0].meta, { avatar: "a.png" })

  await ada.push("room", "wave")
  assert.deepEqual((await bob.event("wave")).phx_sender, { key: "ada" })
  assert.equal((await ada.push("room", "admin:news")).response.reason, "unauthorized")
  assert.equal((await ask(a, "POST", "/api/topics/room/events", backend, { event: "admin:news", payload: {} })).status, 202)
  assert.deepEqual((await bob.event("admin:news")).phx_sender, { backend: true })

  assert.equal((await ask(a, "DELETE", "/api/topics/room/connections/ada", backend)).status, 202)
  await until(async () => await count(a, "room") === 1)
  assert.equal((await a.ask("remove", { topic: "room", key: "bob" })).error, undefined)
  await until(async () => await count(a, "room") === 0)
})

test("keys from a URL, the algorithm name Ed25519, and an integer as sub", async t => {
  const [key, cert] = ["key", "pem"].map(x => `${folder("provider")}/provider.${x}`)
  execFileSync("openssl", ["req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes",
    "-subj", "/CN=provider", "-addext", "subjectAltName=IP:127.0.0.1", "-keyout", key, "-out", cert], { stdio: "pipe" })
  const { publicKey, privateKey } = generateKeyPairSync("ed25519")
  const provider = createServer({ key: readFileSync(key), cert: readFileSync(cert) }, (_, response) =>
    response.end(JSON.stringify({ keys: [{ ...publicKey.export({ format: "jwk" }), kid: "one" }] })))
  await once(provider.listen(0, "127.0.0.1"), "listening")
  t.after(() => provider.close())
  const a = await Node.start(t, "gateway", ["--name", "a", "--jwt-ca-file", cert, "--jwt-issuer", "provider",
    "--jwt-key-url", `https://127.0.0.1:${provider.address().port}/keys`, "--allow", "read on user:{sub}"])
  await until(async () => (await ask(a, "GET", "/ready")).ok)
  for (const [iss, status] of [["provider", 200], ["another", 401]]) {
    const text = [{ alg: "Ed25519", kid: "one" }, { sub: 7, iss }]
      .map(x => Buffer.from(JSON.stringify(x)).toString("base64url")).join(".")
    const bearer = `${text}.${sign(null, Buffer.from(text), privateKey).toString("base64url")}`
    assert.equal((await ask(a, "GET", "/api/topics/user%3A7", bearer)).status, status)
  }
})

for (const path of ["/api/changes?topic=room%3A1", "/api/changes?prefix=room"])
  test(`the stream ${path}`, async t => {
    const a = await Node.start(t, "gateway", ["--name", "a"])
    await a.ask("track", { as: "ada", topic: "room:1", key: "ada" })
    const [response] = await once(get(`http://${a.ready.http}${path}`), "response")
    assert.match(response.headers["content-type"], /^text\/event-stream/)
    const events = []
    createInterface({ input: response }).on("error", () => {})
      .on("line", line => line.startsWith("data:") && events.push(JSON.parse(line.slice(5))))
    const event = name => until(() => events.find(x => x.event === name))
    assert.equal((await event("reset")).reason, "start")
    for (const field of ["topic", "key", "meta", "ref", "replica", "pid"]) assert.ok(field in await event("present"), field)
    assert.equal((await event("synced")).count, 1)
    const bob = { as: "bob", topic: "room:1", key: "bob" }
    await a.ask("track", bob)
    const { first, ref } = await event("join")
    await a.ask("update", { ...bob, meta: { n: 1 } })
    assert.equal((await event("update")).prev_ref, ref)
    await a.ask("untrack", bob)
    const { reason, last } = await event("leave")
    assert.deepEqual([first, reason, last], [true, "untracked", true])
    await a.end("SIGTERM")
    assert.equal((await event("end")).error, "shutting_down")
  })

test("any gateway renews and deletes a lease", async t => {
  const a = await Node.start(t, "gateway", ["--name", "a"])
  const b = await Node.start(t, "gateway", ["--name", "b", "--seed", a.ready.listen])
  const { lease } = await (await ask(a, "POST", "/api/topics/room/presences", null, { key: "lamp", ttl: "1h" })).json()
  await until(async () => (await ask(b, "PUT", `/api/leases/${lease}`, null, {})).ok)
  assert.ok((await ask(b, "DELETE", `/api/leases/${lease}`)).ok)
  await until(async () => await count(a, "room") === 0)
})

test("the metrics of a gateway", async t => {
  const a = await Node.start(t, "gateway", ["--name", "a"])
  const text = await (await ask(a, "GET", "/metrics")).text()
  const names = `
    rollcall_gateway_accepted_total rollcall_gateway_broadcasts_dropped_total rollcall_gateway_broadcasts_total
    rollcall_gateway_bytes_out_total rollcall_gateway_changes_delivered_total rollcall_gateway_channels
    rollcall_gateway_closed_expired_total rollcall_gateway_closed_slow_total rollcall_gateway_connections
    rollcall_gateway_diffs_encoded_total rollcall_gateway_disconnected_total
    rollcall_gateway_disconnects_unconfirmed_total rollcall_gateway_events_shed_total
    rollcall_gateway_fetches_late_total rollcall_gateway_leases_passed_on_total rollcall_gateway_leases_total
    rollcall_gateway_listeners rollcall_gateway_long_polls rollcall_gateway_loop_lag_seconds
    rollcall_gateway_messages_in_total rollcall_gateway_messages_out_total rollcall_gateway_missed_notices_total
    rollcall_gateway_polls_passed_on_total rollcall_gateway_polls_repeated_total
    rollcall_gateway_refused_backend_events_total rollcall_gateway_refused_channels_total
    rollcall_gateway_refused_connections_total rollcall_gateway_refused_frames_total
    rollcall_gateway_refused_payload_total rollcall_gateway_refused_rate_total
    rollcall_gateway_refused_requests_total rollcall_gateway_refused_subscriptions_total
    rollcall_gateway_refused_total rollcall_gateway_refused_tracker_behind_total
    rollcall_gateway_refused_unauthorized_total rollcall_gateway_removed_total rollcall_gateway_requests_total
    rollcall_gateway_resyncs_total rollcall_gateway_rooms rollcall_gateway_states_encoded_total
    rollcall_gateway_stream_resets_total rollcall_gateway_streams rollcall_gateway_throttled_total
    rollcall_gateway_updates_replaced_total`
  for (const name of names.trim().split(/\s+/)) assert.match(text, new RegExp(`^# TYPE ${name} `, "m"))
})
