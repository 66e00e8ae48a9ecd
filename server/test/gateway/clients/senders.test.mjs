// Rules, guests, the senders of events, claims in metas, private channels, and `rollcall token`.
import { describe } from "node:test"
import assert from "node:assert/strict"
import { execFile } from "node:child_process"
import { dirname } from "node:path"
import { promisify } from "node:util"
import { RealtimeClient } from "@supabase/realtime-js"
import { LongPoll, Program, WebSocket, ask, connect, gateway, join, metas, named, patience, push, raw, refusal, token, until, within } from "./harness.mjs"
import { file, manualBlocks } from "./identity.mjs"
import test from "./runner.mjs"

test("without --event-sender, nobody but the backend can name a sender", async () => {
  const secret = "0123456789abcdef".repeat(2), topic = "realtime:room", forged = '"phx_sender":{"backend":true}'
  const a = await gateway("--jwt-secret-file", file(secret))
  const tokenOf = (sub, ...more) => token({ sub, topics: { "*": ["read", "broadcast", ...more] } }, { secret })
  const [ada, eve] = await Promise.all(["ada", "eve"].map(x => raw(a, { path: "/socket/websocket?vsn=2.0.0&token=" + tokenOf(x) })))
  for (const x of [ada, eve]) {
    x.say("1", "1", topic, "phx_join", { track: false })
    await x.reply("1")
  }
  const post = (path, body, jwt = tokenOf("eve")) => fetch(`${a.url}/api/${path}`, { method: "POST", body, headers: { authorization: "Bearer " + jwt } })
  const payloads = new Map([[`{${forged}}`, {}], [`{"n":1, ${forged.replace("_", "\\u005f")} ,${forged},"x":{${forged}}}`, { n: 1, x: JSON.parse(`{${forged}}`) }],
    [`{"payload": {${forged},"n":2}}`, { payload: { n: 2 } }]])
  for (const text of payloads.keys()) eve.send(`["1","2","${topic}","said",${text}]`)
  await until(() => named(ada, "said").length === payloads.size, "her events")
  for (const text of payloads.keys()) await post(`topics/${topic}/events`, `{"event":"said","payload":${text}}`)
  await post("broadcast/room/events/said", `{${forged}}`)
  await post(`topics/${topic}/events`, `{"event":"last","payload":{${forged}}}`, tokenOf("app", "backend"))
  assert.deepEqual((await ada.hear("last"))[4], { phx_sender: { backend: true } })
  assert.deepEqual(named(ada, "said"), [...payloads.values(), ...payloads.values()])
  assert.deepEqual(named(ada, "broadcast")[0].payload, {})
})

const run = promisify(execFile)
const secret = "a secret of thirty-two bytes, or more", tokens = ["--jwt-secret-file", file(secret + "\n")]
const signed = claims => token(claims, { secret })
const backend = signed({ topics: { "*": ["read", "track", "broadcast", "backend"] } })

async function twoGateways(...args) {
  const a = await gateway(...args), b = await Program.start(["--name", "b", "--seed", a.ready.listen, ...args])
  return [a, b]
}
function client(where, claims, options = {}) {
  const socket = connect(where, { authToken: claims && signed(claims), ...options })
  return socket
}
async function joined(socket, topic, params) {
  const x = join(socket, topic, params), reply = await x.reply
  assert.ok(reply.ok, JSON.stringify(reply))
  return { ...x, key: reply.ok.key }
}
const http = (where, method, path, jwt, body) => ask(where, method, "/api/" + path, body, jwt ? { authorization: `Bearer ${jwt}` } : {})
function realtime(t, where, options = {}) {
  const x = new RealtimeClient(`ws://${where.http}/socket`, {
    transport: WebSocket, params: { apikey: "sb_publishable_key" }, timeout: patience, reconnectAfterMs: () => 100, ...options,
  })
  t.after(() => x.disconnect())
  return x
}
// Returns "SUBSCRIBED", or the error of a channel, which is then left.
const subscribe = channel => within(new Promise(resolve => channel.subscribe((status, error) => {
  resolve(error?.message ?? status)
  if (error) channel.unsubscribe()
})), "the subscription")

describe("a gateway with rules", { concurrency: 3 }, () => {
  test("the manual's rules give what it says to users, roles and guests", async () => {
    const a = await gateway(...tokens, "--config", file(manualBlocks("Rules")[0]))
    const ada = client(a, { sub: 7, org_id: "acme" }), star = client(a, { sub: "*", org_id: "*" })
    assert.equal((await joined(ada, "room:1")).key, "7")
    for (const topic of ["user:7", "org:acme:news", "lobby"]) await joined(ada, topic, { track: false })
    await joined(star, "user:*", { track: false })
    for (const socket of [ada, star])
      for (const topic of ["user:8", "org:other:news", "staff"])
        assert.match((await refusal(socket, topic, { track: false })).message, /read permission.*topics claim/)
    await joined(client(a, { sub: "bob", roles: ["editor", "admin"] }), "staff")

    for (const transport of [WebSocket, LongPoll]) {
      const guest = client(a, undefined, { transport })
      assert.match((await refusal(guest, "lobby", { key: "ada" })).message, /a guest cannot choose its key/)
      assert.match((await joined(guest, "lobby")).key, /^guest:[0-9a-f]{16}$/)
      assert.match((await refusal(guest, "room:1")).message, /"room:1": send a token.*{track:false}/)
    }
    for (const none of [null, undefined])
      assert.match((await joined(client(a, undefined, { authToken: () => none }), "lobby")).key, /^guest:/)
    assert.deepEqual(Object.keys((await http(a, "GET", "topics")).topics), ["lobby"])
    assert.equal((await http(a, "POST", "topics/lobby/presences", undefined, { key: "ada", ttl: "10s" })).status, 401)
    assert.equal((await http(a, "GET", "topics/lobby", signed({ sub: "ada", exp: 1 }))).status, 401) // not a guest
    assert.equal((await http(a, "GET", "topics/room:1", signed({ role: "anon" }))).status, 403) // not a user
    assert.equal((await http(a, "DELETE", "connections/bob", signed({ role: "service_role" }))).status, 202)
  })

  test("each HTTP route names the permission that is missing, and its topic", async () => {
    const a = await gateway(...tokens, "--allow", "read on lobby for guests"), ada = signed({ sub: "ada" })
    const { lease } = await http(a, "POST", "topics/leased/presences", backend, { key: "ada", ttl: "10min" })
    const messages = [{ topic: "batch", event: "e", payload: {} }]
    for (const [permission, topic, method, path, body] of [
      ["read", "a/\"b", "GET", "topics/a%2F%22b"],
      ["read", "second", "GET", "presences?topic=lobby&topic=second"],
      ["read", "followed", "GET", "changes?topic=followed"],
      ["read", "room:*", "GET", "changes?prefix=room:"],
      ["track", "devices", "POST", "topics/devices/presences", { ttl: "10s" }],
      ["track", "leased", "PUT", "leases/" + lease],
      ["broadcast", "news", "POST", "topics/news/events", { event: "e" }],
      ["broadcast", "realtime:batch", "POST", "broadcast", { messages }],
      ["broadcast", "realtime:one", "POST", "broadcast/one/events/e", {}],
      ["disconnect", "room:1", "DELETE", "topics/room:1/connections/bob"],
      ["disconnect", "*", "DELETE", "connections/bob"],
    ])
      for (const [jwt, who] of [[ada, "the token lacks"], ...method === "GET" ? [[undefined, "guests lack"]] : []]) {
        const { status, message } = await http(a, method, path, jwt, body)
        assert.equal(status, 403, path)
        assert.equal(message.split(": ")[0], `${who} the ${permission} permission for the topic ${JSON.stringify(topic)}`)
      }
    assert.match((await http(a, "GET", "topics/" + "x".repeat(1000), ada)).message, /topic "x{100}"\.\.\.: /)
  })

  test("another gateway renews a lease whose topic ends with a star from a claim", async () => {
    const [a, b] = await twoGateways(...tokens, "--allow", "track on team:{team}")
    const own = signed({ sub: "ada", team: "a*" })
    const made = await http(a, "POST", "topics/team:a*/presences", own, { ttl: "10min" })
    const renewed = await until(async () => {
      const x = await http(b, "PUT", "leases/" + made.lease, own)
      return ![404, 503].includes(x.status) && x
    }, "the gateways have found each other")
    assert.equal(renewed.status, 200)
    const other = await http(a, "POST", "topics/team:ab/presences", backend, { key: "ada", ttl: "10min" })
    assert.equal((await http(b, "PUT", "leases/" + other.lease, own)).status, 403) // the star is not a wildcard
  })

  test("bad rules and claims are refused at the start, and a variable may hold rules", async () => {
    await assert.rejects(gateway(...tokens, "--config", file("allow = read, write on room:*\n")), /"write" is not a permission/)
    await assert.rejects(gateway("--allow", "read on *"), /--allow needs tokens/)
    await assert.rejects(gateway(...tokens, "--meta-claim", "name="), /--meta-claim "name=": write one CLAIM/)
    await assert.rejects(gateway("--backend-event", "*:news"), /a star must be the last/)
    await assert.rejects(gateway(...tokens, "--config", file("jwt-audience =\n")), /must not be empty/)
    await assert.rejects(gateway("--jwt-key-file", "https://127.0.0.1/keys"), /for a URL, use --jwt-key-url/)
    await assert.rejects(run(process.env.ROLLCALL, ["token", ...tokens, "--claim", "sub="]), /not an empty string/)
    process.env.ROLLCALL_ALLOW = '"read on a, b for guests" "read on c for guests"'
    const starting = gateway(...tokens)
    delete process.env.ROLLCALL_ALLOW
    const a = await starting
    for (const [topic, status] of [["b", 200], ["c", 200], ["d", 403]]) assert.equal((await http(a, "GET", `topics/${topic}`)).status, status)
  })

  test("events name their sender on all gateways, and only the backend sends reserved ones", async () => {
    const [a, b] = await twoGateways(...tokens, "--allow", "read, track, broadcast on room for guests", "--event-sender", "--backend-event", "admin:*")
    const ada = await joined(client(a, { sub: "ada" }), "room"), guest = await joined(client(a), "room")
    const bob = await joined(client(b, { sub: "bob" }), "room"), heard = []
    for (const event of ["said", "admin:news"]) bob.channel.on(event, payload => heard.push(payload))
    let linked = false
    bob.channel.on("hello", () => { linked = true })
    await until(async () => await push(ada.channel, "hello", {}) && linked, "the link of the gateways")
    const post = (jwt, event, payload) => http(a, "POST", "topics/room/events", jwt, { event, payload })

    assert.equal((await push(ada.channel, "said", { phx_sender: { backend: true } })).error.reason, "bad_payload")
    assert.match((await push(ada.channel, "admin:news", {})).error.message, /reserves this event for the backend/)
    assert.equal((await post(signed({ sub: "ada" }), "admin:news", {})).status, 403)
    assert.equal((await post(signed({ sub: "ada" }), "said", { phx_sender: 1 })).status, 400)
    assert.equal((await post(undefined, "said", {})).status, 401)
    await push(ada.channel, "said", { n: 1 })
    await push(guest.channel, "said", {})
    await post(signed({ sub: "ada" }), "said", { n: 2 })
    await post(backend, "admin:news", { n: 3 })
    await a.ask("broadcast", { topic: "room", event: "admin:news", payload: { n: 4 } })
    await until(() => heard.length >= 5, "the events")
    assert.deepEqual(heard, [
      { n: 1, phx_sender: { key: "ada" } }, { phx_sender: { key: guest.key, guest: true } }, { n: 2, phx_sender: { key: "ada" } },
      { n: 3, phx_sender: { backend: true } }, { n: 4, phx_sender: { backend: true } },
    ])
  })

  test("claims are in the metas of joins, updates and leases, and a client cannot set them", async () => {
    const [a, b] = await twoGateways(...tokens, "--allow", "read, track on room", "--config", file(manualBlocks("Claims in the meta")[0]))
    const claims = { sub: "ada", name: "Ada", user_metadata: { avatar_url: "a.png" } }, forged = { name: "Bob", role: "admin", avatar: 1 }
    const ada = await joined(client(a, claims), "room", { meta: { ...forged, n: 1 } })
    const shown = async (key, n) => {
      const { name, role, avatar } = await until(() => metas(ada.presence, key).find(x => x.n === n), `the meta ${n}`)
      return { name, role, avatar }
    }
    const vouched = { name: "Ada", role: undefined, avatar: "a.png" }
    assert.deepEqual(await shown("ada", 1), vouched)
    await push(ada.channel, "update", { ...forged, n: 2 })
    assert.deepEqual(await shown("ada", 2), vouched)
    const { lease } = await http(a, "POST", "topics/room/presences", signed(claims), { meta: { ...forged, n: 3 }, ttl: "1h" })
    assert.deepEqual(await shown("ada", 3), vouched)
    await until(async () => (await http(b, "PUT", `leases/${lease}`, signed(claims), { meta: { ...forged, n: 4 } })).status === 200, "the renewal")
    assert.deepEqual(await shown("ada", 4), vouched)
    await http(a, "POST", "topics/room/presences", backend, { key: "bot", meta: { ...forged, n: 5 }, ttl: "1h" })
    assert.deepEqual(await shown("bot", 5), forged)
  })

  test("a renewed token's claims replace those in a channel's and a lease's meta", async () => {
    const [a, b] = await twoGateways(...tokens, "--allow", "read, track on room", "--meta-claim", "role")
    const as = role => signed({ sub: "ada", role }), bob = await joined(client(b, { sub: "bob" }), "room")
    const shows = (n, role) => until(() => metas(bob.presence, "ada").find(x => x.n === n && x.role === role), `the role ${role} in the meta ${n}`)
    const ada = await joined(client(a, { sub: "ada", role: "moderator" }), "room", { meta: { n: 0 } })
    await push(ada.channel, "update", { n: 1 })
    const { lease } = await http(a, "POST", "topics/room/presences", as("moderator"), { meta: { n: 2 }, ttl: "1h" })
    const renew = (where, jwt, body) => until(() => http(where, "PUT", `leases/${lease}`, jwt, body).then(x => x.status === 200 && x), "the renewal")
    for (const [where, role] of [[a, "member"], [b, undefined], [b, "owner"]]) {
      assert.ok((await push(ada.channel, "access_token", { access_token: as(role) })).ok)
      await shows(1, role)
      await renew(where, as(role))
      await shows(2, role)
    }
    await renew(a, backend, { meta: { n: 2, role: "muted" } })
    assert.equal((await renew(b, as("owner"))).ref, undefined, "the same claims cause no update")
  })

  test("a user cannot keep a claim by filling her meta", async () => {
    const a = await gateway(...tokens, "--allow", "read, track on room", "--meta-claim", "role")
    const ada = await joined(client(a, { sub: "ada", role: "admin" }, { rejoinAfterMs: () => patience }), "room", { meta: { text: "x".repeat(65_400) } })
    await push(ada.channel, "access_token", { access_token: signed({ sub: "ada", role: "r".repeat(200) }) })
    await until(() => ada.channel.state === "errored", "the end of the channel")
    await until(async () => (await http(a, "GET", "topics/room", backend)).count === 0, "her leave")
  })

  test("realtime-js is told that a binary broadcast is dropped", async t => {
    const notices = [], channel = realtime(t, await gateway()).channel("room").on("system", {}, x => notices.push(x))
    assert.equal(await subscribe(channel), "SUBSCRIBED")
    await channel.send({ type: "broadcast", event: "bytes", payload: new ArrayBuffer(4) })
    const { status, extension, message } = await until(() => notices[0], "the notice")
    assert.deepEqual([status, extension, channel.state], ["error", "binary", "joined"])
    assert.match(message, /must be JSON/)
  })

  test("realtime-js: senders, reserved names, and a guest who signs in and out", async t => {
    const a = await gateway(...tokens, "--allow", "read, track, broadcast on realtime:lobby for guests", "--event-sender", "--backend-event", "news")
    let jwt = "sb_publishable_key"
    const page = realtime(t, a, { accessToken: async () => jwt }), heard = []
    const channel = page.channel("lobby", { config: { broadcast: { self: true, ack: true } } }).on("broadcast", { event: "*" }, x => heard.push(x))
    assert.equal(await within(new Promise(resolve => channel.subscribe(resolve)), "the subscription"), "SUBSCRIBED")
    const sender = async () => {
      const before = heard.length
      if (channel.state !== "joined" || await channel.send({ type: "broadcast", event: "said", payload: {} }) !== "ok") return {}
      return (await until(() => heard[before], "the event")).phx_sender
    }
    assert.equal((await sender()).guest, true)
    assert.equal(await channel.send({ type: "broadcast", event: "NEWS", payload: {} }), "error")
    jwt = signed({ sub: "ada" })
    await page.setAuth()
    assert.deepEqual(await sender(), { key: "ada" })
    await assert.rejects(channel.httpSend("news", {}), /unauthorized/)
    assert.equal((await http(a, "POST", "broadcast/lobby/events/news", backend, { n: 1 })).status, 202)
    await until(() => heard.length === 3, "the news")
    assert.deepEqual(heard[2], { type: "broadcast", event: "news", payload: { n: 1 }, phx_sender: { backend: true } })
    let failed = false
    channel.on("phx_error", {}, () => { failed = true })
    jwt = "sb_publishable_key"
    await page.setAuth()
    await until(() => failed, "the end of the user's channel")
    await until(async () => (await sender()).guest, "the guest's event")
  })

  test("realtime-js: private is honoured or refused, and persist and replay are refused", async t => {
    const open = await gateway(), a = await gateway(...tokens, "--allow", "read, broadcast on realtime:*", "--allow", "read on realtime:lobby for guests")
    const ada = signed({ sub: "ada" }), page = realtime(t, a, { accessToken: async () => ada })
    await page.setAuth() // otherwise its first join may be sent before it has the token
    const secretly = (x, name, broadcast = {}) => x.channel(name, { config: { private: true, broadcast } })
    assert.match(await subscribe(secretly(realtime(t, open), "team")), /cannot be private, because this gateway admits everybody/)
    assert.match(await subscribe(realtime(t, a).channel("team")), /guests lack the read permission/)
    const heard = [], notices = []
    const team = secretly(page, "team", { self: true, ack: true }).on("broadcast", { event: "*" }, x => heard.push(x.event)).on("system", {}, x => notices.push(x))
    assert.equal(await subscribe(team), "SUBSCRIBED")
    assert.match(await subscribe(secretly(page, "lobby")), /cannot be private, because --allow opens it for guests/)
    assert.match(await subscribe(secretly(page, "old", { replay: { since: 1 } })), /stores no messages/)
    assert.equal(await team.send({ type: "broadcast", event: "stored", payload: {}, persist: true }), "error")
    for (const persist of [true, { ttl: 60 }]) await assert.rejects(team.httpSend("stored", {}, { persist }), /unsupported/)
    const batch = (where, topic) => http(where, "POST", "broadcast", ada, { messages: [{ topic, event: "batch", payload: {}, private: true }] })
    assert.deepEqual([(await batch(open, "team")).status, (await batch(a, "lobby")).status], [403, 403])
    assert.equal((await http(a, "POST", "broadcast/lobby/events/x?private=true", ada, {})).status, 403)
    assert.equal((await batch(a, "team")).status, 202)
    await team.httpSend("single", {})
    await until(() => heard.length >= 2, "the events")
    assert.deepEqual(heard, ["batch", "single"])
    assert.deepEqual(notices.map(x => [x.status, x.extension]), [["error", "persist"]])
  })

  test("rollcall token signs what the gateway accepts", async () => {
    const [make, sign] = manualBlocks("Two gateways with tokens", "web/first-steps.md").join("").match(/(?<=^\$ )(openssl|TOKEN=).*/gm)
    const saved = file("")
    const { stdout } = await run("sh", ["-ec", `${make}\n${sign}\necho $TOKEN`.replaceAll(/(?<=[ >])secret\b/g, saved)], {
      env: { PATH: `${dirname(process.env.ROLLCALL)}:${process.env.PATH}` },
    })
    const a = await gateway("--jwt-secret-file", saved)
    assert.equal((await joined(client(a, undefined, { authToken: stdout.trim() }), "room:1")).key, "eve")

    const command = (args, env = {}) => run(process.env.ROLLCALL, ["token", ...args], { env: { ...process.env, ...env } })
    const made = await command(["--sub", "7", "--ttl", "0s", "--jwt-audience", "app", "--claim", "name=Ada L.", "--claim", 'roles=["a"]'],
      { ROLLCALL_JWT_SECRET: secret, ROLLCALL_ALLOW: "read on *" })
    assert.equal(made.stdout, signed({ sub: "7", aud: "app", name: "Ada L.", roles: ["a"] }) + "\n")
    assert.match(made.stderr, /only the permissions that the gateway's rules give/)
    for (const [args, stderr] of [
      [[], /the secret is missing/], [[...tokens, "--allow", "read on user:{sub}"], /cannot contain a rule with claims/],
      [[...tokens, "--claim", "name"], /write NAME=VALUE/], [[...tokens, "--claim", "topics=7"], /would reject this token/],
    ]) await assert.rejects(command(args), { code: 2, stdout: "", stderr })
  })
})
