// Access control: tokens, origins, and plain HTTP beyond loopback.
import { after } from "node:test"
import assert from "node:assert/strict"
import { sign as signBytes, generateKeyPairSync } from "node:crypto"
import { mkdtempSync, writeFileSync, rmSync } from "node:fs"
import { tmpdir } from "node:os"
import { join as path } from "node:path"
import { LongPoll, Program, WebSocket, connect, gateway, join, keys, metric, push, raw, refusal, token, until, within } from "./harness.mjs"
import test from "./runner.mjs"

const secret = "a secret of thirty-two bytes, or more"
const folder = mkdtempSync(path(tmpdir(), "rollcall-"))
after(() => rmSync(folder, { recursive: true }))
const file = (name, text) => {
  writeFileSync(path(folder, name), text)
  return path(folder, name)
}
const soon = () => Math.floor(Date.now() / 1000) + 3600
const topics = { "room:*": ["read", "track", "broadcast"], "news": ["read"] }
const good = () => token({ sub: "ada", exp: soon(), topics }, { secret })

test("the algorithm Ed25519, and half an emoji in a claim, are accepted", async () => {
  const { publicKey, privateKey } = generateKeyPairSync("ed25519"), file = path(folder, "ed25519")
  writeFileSync(file, JSON.stringify({ keys: [{ ...publicKey.export({ format: "jwk" }), alg: "Ed25519" }] }))
  const a = await gateway("--jwt-key-file", file)
  for (const alg of ["Ed25519", "EdDSA"]) {
    const text = [{ alg }, { name: "Ada \ud83d", topics: { "*": ["read"] } }].map(x => Buffer.from(JSON.stringify(x)).toString("base64url")).join(".")
    const authorization = `Bearer ${text}.${signBytes(null, Buffer.from(text), privateKey).toString("base64url")}`
    assert.equal((await fetch(a.url + "/api/topics", { headers: { authorization } })).status, 200, alg)
  }
})

test("a valid token allows what its claims name, and nothing else", async () => {
  const a = await gateway("--jwt-secret-file", file("secret", secret + "\n"))
  for (const transport of [undefined, LongPoll]) {
    const socket = connect(a, { authToken: good(), ...(transport ? { transport } : {}) })
    const x = join(socket, "room:1")
    assert.equal((await x.reply).ok.key, "ada")
    assert.equal((await push(x.channel, "broadcast", {})).ok !== undefined, true)
    for (const [topic, params, why] of [
      ["room:2", { key: "bob" }, /the key must equal the token's sub claim/], ["news", {}, /the track permission/], ["other", {}, /the track permission/],
      ["other", { track: false }, /the read permission/], ["room", {}, /the track permission/],
    ]) {
      const { reason, message } = await refusal(socket, topic, params)
      assert.equal(reason, "unauthorized", topic)
      assert.match(message, why, topic)
    }
    const news = join(socket, "news", { track: false })
    assert.ok((await news.reply).ok)
    assert.equal((await push(news.channel, "broadcast", {})).error.reason, "unauthorized")
    socket.disconnect()
  }
  // The token may also be a parameter of the URL.
  const socket = connect(a, { params: { token: good() } })
  assert.ok((await join(socket, "room:1").reply).ok)
})

test("phoenix.js: a refused channel that is not left closes the next one of its topic", async () => {
  const a = await gateway("--jwt-secret-file", file("secret", secret))
  const socket = connect(a, { authToken: good() })
  const refused = join(socket, "news")
  assert.equal((await refused.reply).error.reason, "unauthorized")
  const second = socket.channel("news", { track: false })
  second.join()
  await until(() => second.state === "closed", "the end of the second channel")
  refused.channel.leave()

  assert.equal((await refusal(socket, "news")).reason, "unauthorized")
  assert.deepEqual(socket.channels, []) // so nothing is joined again
  const news = join(socket, "news", { track: false })
  assert.ok((await news.reply).ok)
  assert.equal((await push(news.channel, "broadcast", {})).error.reason, "unauthorized")
})

test("a token that is wrong, expired or missing is refused, and nothing is tracked", async () => {
  const a = await gateway("--jwt-secret-file", file("secret", secret))
  const none = Buffer.from('{"alg":"none"}').toString("base64url") + "." + Buffer.from(JSON.stringify({ sub: "ada", topics })).toString("base64url") + "."
  const bad = {
    missing: "",
    garbage: "garbage",
    "of another secret": token({ sub: "ada", exp: soon(), topics }, { secret: "another" }),
    expired: token({ sub: "ada", exp: 1000, topics }, { secret }),
    "without a signature": none,
    "with claims of another form": token({ sub: [7], topics }, { secret }),
  }
  for (const [what, text] of Object.entries(bad)) {
    await assert.rejects(raw(a, { path: `/socket/websocket?vsn=2.0.0&token=${text}` }), { status: 403 }, what)
    const poll = await (await fetch(`${a.url}/socket/longpoll?vsn=2.0.0&token=${text}`)).json()
    assert.equal(poll.status, 403, what)
    assert.equal((await fetch(`${a.url}/api/topics`, { headers: { authorization: `Bearer ${text}` } })).status, 401, what)
  }
  assert.ok(await metric(a, "rollcall_gateway_refused_unauthorized_total") >= 18)
  assert.deepEqual((await a.ask("topics")).topics, {})
})

test("who is refused learns why, and the log says it once", async () => {
  const a = await gateway("--jwt-secret-file", file("secret", secret))
  const page = { origin: "https://app.example" }
  const expired = token({ sub: "ada", exp: 1000, topics }, { secret })
  const cases = [
    [`vsn=2.0.0&token=${expired}`, {}, 200, "unauthorized", /has expired.*authToken/],
    [`vsn=2.0.0&token=${token({ topics }, { secret: "another" })}`, {}, 200, "unauthorized", /signature.*--jwt-secret-file/],
    ["vsn=9.0.0", {}, 400, "bad_version", /9\.0\.0/],
    ["vsn=2.0.0", page, 403, "bad_origin", /--origin https:\/\/app\.example/],
  ]
  for (const [query, headers, status, error, text] of [...cases, ...cases]) {
    const answer = await fetch(`${a.url}/socket/longpoll?${query}`, { headers })
    assert.equal(answer.status, status)
    const said = await answer.json()
    assert.deepEqual([said.status, said.error], [403, error])
    assert.match(said.message, text)
    await assert.rejects(raw(a, { path: `/socket/websocket?${query}`, headers }))
  }
  for (const [, , , , text] of cases) {
    const lines = await until(() => {
      const found = a.log.split("\n").filter(x => text.test(x))
      return found.length > 0 && found
    }, `${text} in ${a.log}`)
    assert.equal(lines.length, 1, lines.join("\n"))
  }
})

test("a token without rights learns nothing about the cluster, and names of peers need all of them", async () => {
  const a = await gateway("--jwt-secret-file", file("secret", secret))
  const b = await Program.start(["--name", "b", "--seed", a.ready.listen])
  const get = async claims => {
    const authorization = "Bearer " + token({ exp: soon(), ...claims }, { secret })
    const answer = await fetch(a.url + "/api/cluster", { headers: { authorization } })
    return { status: answer.status, ...(await answer.json()) }
  }
  assert.equal((await get({ sub: "ada" })).status, 403)
  await until(async () => (await get({ topics: { "*": ["read"] } })).peers.some(p => p.address === b.ready.listen), "the peer")
  const some = await get({ topics })
  assert.deepEqual([some.status, some.name, some.peers], [200, "a", []])
})

test("tokens can be signed by RSA and EC keys, and a public key is no valid secret", async () => {
  for (const [alg, pair] of [
    ["RS256", generateKeyPairSync("rsa", { modulusLength: 2048 })],
    ["ES256", generateKeyPairSync("ec", { namedCurve: "P-256" })],
  ]) {
    const pem = pair.publicKey.export({ type: "spki", format: "pem" })
    const a = await gateway("--jwt-key-file", file("key", pem))
    const claims = { sub: "ada", exp: soon(), topics }
    const s = await raw(a, { path: `/socket/websocket?vsn=2.0.0&token=${token(claims, { key: pair.privateKey, alg })}` })
    s.close()
    const other = generateKeyPairSync(...(alg === "RS256" ? ["rsa", { modulusLength: 2048 }] : ["ec", { namedCurve: "P-256" }]))
    for (const text of [token(claims, { key: other.privateKey, alg }), token(claims, { secret: pem, alg: "HS256" })])
      await assert.rejects(raw(a, { path: `/socket/websocket?vsn=2.0.0&token=${text}` }), { status: 403 })
  }
})

test("a key file that is written again is in use without a signal", async () => {
  const pairs = [1, 2].map(() => generateKeyPairSync("ec", { namedCurve: "P-256" }))
  const set = (...some) => JSON.stringify({ keys: some.map((x, i) => ({ ...x.publicKey.export({ format: "jwk" }), kid: "k" + i })) })
  const a = await gateway("--jwt-key-file", file("keys.json", set(pairs[0])))
  const status = async pair => {
    const authorization = "Bearer " + token({ sub: "ada", exp: soon(), topics }, { key: pair.privateKey, alg: "ES256" })
    return (await fetch(a.url + "/api/topics", { headers: { authorization } })).status
  }
  assert.deepEqual([await status(pairs[0]), await status(pairs[1])], [200, 401])
  file("keys.json", set(...pairs))
  await until(async () => await status(pairs[1]) === 200, "the new key")
  assert.equal(await status(pairs[0]), 200)
  file("keys.json", "{")
  await until(() => /keys\.json.*previous keys stay in use/.test(a.log), "the warning")
  assert.equal(await status(pairs[1]), 200)
  file("keys.json", set(pairs[1]))
  await until(async () => await status(pairs[0]) === 401, "the end of the old key")
})

test("only clients that may track in its topic can renew or change a lease", async () => {
  const a = await gateway("--jwt-secret-file", file("secret", secret))
  const ask = async (method, path, claims, body) => {
    const authorization = "Bearer " + token({ exp: soon(), ...claims }, { secret })
    const answer = await fetch(a.url + path, { method, body: body && JSON.stringify(body), headers: { authorization } })
    return { status: answer.status, ...(await answer.json()) }
  }
  const { lease } = await ask("POST", "/api/topics/room:1/presences", { sub: "ada", topics }, { ttl: "1h" })
  const path = "/api/leases/" + lease, reader = { sub: "ada", topics: { "*": ["read"] } }
  assert.equal((await ask("PUT", path, { sub: "bob", topics }, { ttl: "2h" })).status, 404)
  assert.equal((await ask("PUT", path, reader, { meta: { n: 1 } })).status, 403)
  assert.equal((await ask("PUT", path, reader)).status, 403)
  assert.equal((await ask("PUT", path, { sub: "ada", topics }, { ttl: "2h" })).status, 200)
  assert.equal((await ask("DELETE", path, reader)).status, 200)
})

test("pages of topics have those that the token may read, each once and in order", async () => {
  const a = await gateway("--jwt-secret-file", file("secret", secret))
  const names = ["hall", "room:1", "room:10", "room:2", "shop:a", "shop:b", "zoo"]
  for (const topic of names) await a.ask("track_many", { as: "x", topic, keys: [0, names.indexOf(topic) + 1], meta: {} })
  const read = async (path, topics) => {
    const authorization = "Bearer " + token({ exp: soon(), topics }, { secret })
    return (await fetch(a.url + path, { headers: { authorization } })).json()
  }
  const pages = async (topics, prefix = "") => {
    const seen = []
    for (let after = ""; after !== null;) {
      const page = await read(`/api/topics?limit=2&prefix=${prefix}&after=${after}`, topics)
      seen.push(...Object.keys(page.topics))
      after = page.next
    }
    return seen
  }
  const narrow = { "zoo": ["read"], "room:1*": ["read"], "room:*": ["read"], "room:2": ["read"], "shop:b": ["read"], "hall": ["track"] }
  assert.deepEqual(await pages({ "*": ["read"] }), names)
  assert.deepEqual(await pages(narrow), ["room:1", "room:10", "room:2", "shop:b", "zoo"])
  assert.deepEqual(await pages(narrow, "room:1"), ["room:1", "room:10"])
  assert.deepEqual(await pages(narrow, "s"), ["shop:b"])
  const { fullest, topics } = await read("/api/fullest?limit=2", narrow)
  assert.deepEqual([fullest.map(x => [x.topic, x.keys, x.presences]), topics], [[["zoo", 7, 7], ["shop:b", 6, 6]], 5])
})

test("a connection is closed when its token expires", async () => {
  const a = await gateway("--jwt-secret-file", file("secret", secret))
  const exp = Math.floor(Date.now() / 1000) + 4
  const s = await raw(a, { path: `/socket/websocket?vsn=2.0.0&token=${token({ sub: "ada", exp, topics }, { secret })}` })
  s.say("1", "1", "room:1", "phx_join", {})
  await s.reply("1")
  const { code, reason } = await within(s.closed, "the end")
  assert.equal(code, 1008)
  assert.match(reason, /expired/)
  await until(async () => (await a.ask("count", { topic: "room:1" })).count === 0, "the leave")
})

test("a client shows a new token on its connection, whose rights and end follow it", async () => {
  const a = await gateway("--jwt-secret-file", file("secret", secret))
  for (const transport of [WebSocket, LongPoll]) {
    const exp = Math.floor(Date.now() / 1000) + 5
    const socket = connect(a, { transport, params: { token: token({ sub: "ada", exp, topics }, { secret }) } })
    const x = join(socket, "room:1"), news = join(socket, "news", { track: false })
    const { ref } = (await x.reply).ok
    await news.reply
    const renew = claims => push(x.channel, "access_token", { access_token: token(claims, { secret }) })
    for (const [claims, why] of [[{ sub: "ada", exp: 1000, topics }, /has expired/], [{ sub: "bob", topics }, /a different key/]]) {
      const { error } = await renew(claims)
      assert.equal(error.reason, "unauthorized")
      assert.match(error.message, why)
    }
    assert.equal((await refusal(socket, "other", { track: false })).reason, "unauthorized")
    assert.ok((await renew({ sub: "ada", exp: soon(), topics: { "room:*": ["read", "track"], other: ["read"] } })).ok)
    await until(() => news.channel.state === "closed", "the end of a channel that the new token does not allow")
    assert.ok((await join(socket, "other", { track: false }).reply).ok)
    assert.match((await push(x.channel, "said", {})).error.message, /the broadcast permission/)
    await until(() => Date.now() / 1000 > exp + 1, "the end of the first token")
    assert.ok((await push(x.channel, "update", { still: "here" })).ok)
    const [now] = (await a.ask("list", { topic: "room:1" })).presences
    assert.equal(now.prev_ref, ref)
    socket.disconnect()
    await until(async () => (await a.ask("count", { topic: "room:1" })).count === 0, "the leave")
  }
  assert.equal(await metric(a, "rollcall_gateway_closed_expired_total"), 0)
})

test("pages of other origins may not connect", async () => {
  const a = await gateway("--origin", "https://example.org")
  for (const origin of ["https://example.org", `http://${a.http}`, undefined])
    (await raw(a, origin ? { origin } : {})).close()
  for (const origin of ["https://evil.example", "null", `https://${a.http}`, "https://example.org.evil.example"]) {
    await assert.rejects(raw(a, { origin }), { status: 403 })
    assert.equal((await fetch(`${a.url}/socket/longpoll?vsn=2.0.0`, { headers: { origin } })).status, 403)
  }
  // DNS rebinding: an attacker's name that resolves to this address is not the gateway's origin.
  await assert.rejects(raw(a, { origin: "http://evil.example", headers: { host: "evil.example" } }), { status: 403 })
})

test("plain HTTP beyond loopback needs --insecure-http; a certificate needs its key", async () => {
  for (const args of [["--http", "0.0.0.0:0"], ["--http-cert", "x"]])
    await assert.rejects(gateway(...args), /--insecure-http|--http-key/)
  const a = await gateway("--http", "0.0.0.0:0", "--insecure-http", "--no-tokens")
  await a.stop()
})

// The time left was computed in nanoseconds, and overflowed.
test("a token that expires after thousands of years is accepted", async () => {
  const a = await gateway("--jwt-secret-file", file("secret", secret + "\n"))
  const socket = connect(a, { authToken: token({ sub: "ada", exp: 253402300799, topics }, { secret }) })
  assert.ok((await join(socket, "room:1").reply).ok)
  assert.ok((await join(socket, "room:2").reply).ok)
  assert.equal(await metric(a, "rollcall_gateway_closed_expired_total"), 0)
})
