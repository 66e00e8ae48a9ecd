// Keys by URL, from an identity provider that the test runs on loopback.
import { describe } from "node:test"
import assert from "node:assert/strict"
import { execFile, spawnSync } from "node:child_process"
import { chmodSync } from "node:fs"
import { promisify } from "node:util"
import { RealtimeClient } from "@supabase/realtime-js"
import { Program, WebSocket, connect, freePort, gateway, join, patience, push, raw, refusal, token, until, within } from "./harness.mjs"
import { Provider, SigningKey, certificate, file, manualFile } from "./identity.mjs"
import test from "./runner.mjs"

const identity = certificate()
const ec = new SigningKey("ec"), rsa = new SigningKey("rsa", "RS256")
const now = Math.floor(Date.now() / 1000), times = { iat: now, exp: now + 3600 }
const rule = ["--allow", "read, track on room:*"]

// On a busy machine the first fetch may time out, and the keys arrive after the start.
async function withKeys(...args) {
  const a = await gateway(...args)
  await until(async () => (await fetch(a.url + "/ready")).ok, "the keys")
  return a
}
// Returns the error of a gateway that does not start.
async function startError(...args) {
  for (;;) {
    const a = await gateway(...args).catch(error => error)
    if (a instanceof Error) return a.message
    await a.stop()
    await a.closed
    assert.match(a.log, /within five seconds/)
  }
}
async function providerOf(t, ...keys) {
  const provider = await Provider.start(t, identity)
  provider.keys = keys.map(x => x.jwk)
  return provider
}
// Returns why the gateway rejects a token, or "" if it accepts it.
async function rejection(a, jwt) {
  const response = await fetch(a.url + "/api/topics", { headers: { authorization: `Bearer ${jwt}` } })
  return (await response.json()).message ?? ""
}

const statusFor = async (a, jwt, path = "/api/topics") => (await fetch(`${a.url}${path}?token=${jwt}`)).status

// For each file in examples/providers: the claims and the key set as that provider writes them, and a
// claim by which a token of another application differs.
const shapes = {
  "Supabase Auth": {
    key: ec, published: [{ ...ec.jwk, ext: true, key_ops: ["verify"] }], topic: "realtime:room",
    claims: {
      iss: "https://PROJECT.supabase.co/auth/v1", sub: "8ccaa7af-909f-44e7-84cb-67cdccb56be6", aud: "authenticated",
      role: "authenticated", session_id: "5b0c1f7e-3a52-4d19-8e66-0f4a9d2c7b13", aal: "aal1", email: "ada@example.org", phone: "", is_anonymous: false,
      app_metadata: { provider: "email", providers: ["email"] }, user_metadata: {}, amr: [{ method: "password", timestamp: now }],
    },
    foreign: { aud: undefined },
  },
  "Auth0": {
    key: rsa, published: [{ ...rsa.jwk, x5t: "AAAA", x5c: ["AAAA"] }], header: { typ: "at+jwt" }, // the profile of RFC 9068
    claims: {
      iss: "https://TENANT.REGION.auth0.com/", sub: "auth0|65f1c2", aud: ["https://api.example.org", "https://TENANT.REGION.auth0.com/userinfo"],
      scope: "openid profile", client_id: "client", jti: "a1", "https://example.org/roles": ["editor"],
    },
    foreign: { aud: "https://shop.example.org" },
  },
  "Clerk": {
    key: rsa, published: [rsa.jwk], header: { cat: "cl_B7d4PD111AAA" },
    claims: { iss: "https://clerk.example.org", aud: undefined, sub: "user_2abc", azp: "https://example.org", sid: "sess_2abc", nbf: now - 10, fva: [7, -1], v: 2 },
    foreign: { azp: "https://other.example.org" },
  },
  "Keycloak": {
    key: rsa, published: [{ ...rsa.jwk, kid: "enc", alg: "RSA-OAEP", use: "enc" }, rsa.jwk],
    claims: {
      iss: "https://id.example.org/realms/REALM", sub: "f3b1c9e2-5d0a-4b7e-9c11-2a6d8e4f7b30", aud: "account", typ: "Bearer", azp: "CLIENT",
      realm_access: { roles: ["offline_access"] }, resource_access: { account: { roles: ["view-profile"] } }, preferred_username: "ada",
    },
    foreign: { azp: "admin-cli" },
  },
  "Firebase": {
    key: rsa, published: [{ ...rsa.jwk, kid: "next" }, rsa.jwk],
    claims: {
      iss: "https://securetoken.google.com/PROJECT", aud: "PROJECT", sub: "Xb7kQ2", user_id: "Xb7kQ2", auth_time: now,
      firebase: { identities: { email: ["ada@example.org"] }, sign_in_provider: "password" },
    },
    foreign: { aud: "other" },
  },
}

describe("an identity provider", { concurrency: 4 }, () => {
  test("an unknown kid causes a fetch at a bounded rate, and a withdrawn key stops working", async t => {
    const next = new SigningKey("next"), last = new SigningKey("last"), provider = await providerOf(t, ec)
    const a = await withKeys(...provider.options, ...rule)
    const requestsAtStart = provider.requests.length
    assert.equal(await rejection(a, ec.token({ sub: "ada" })), "")
    assert.match(await rejection(a, next.token({ sub: "ada" }, { kid: "ec" })), /signature is invalid/)
    assert.equal(provider.requests.length, requestsAtStart)
    const began = performance.now()
    provider.keys = [next.jwk]
    await until(async () => await rejection(a, next.token({ sub: "ada" })) === "", "the new key")
    assert.match(await rejection(a, ec.token({ sub: "ada" })), /does not know/)
    // A token cannot name its own keys.
    for (let i = 0; i < 50; i++)
      assert.notEqual(await rejection(a, last.token({ sub: "ada" }, { kid: `${i}`, jku: provider.origin + "/other", jwk: last.jwk })), "")
    provider.keys = [last.jwk]
    await until(async () => await rejection(a, last.token({ sub: "ada" })) === "", "the key that came within the interval")
    assert.ok(provider.requests.length <= requestsAtStart + 1 + (performance.now() - began) / 10_000, `${provider.requests.length} requests`)
    assert.deepEqual([...new Set(provider.requests)], ["/keys"])
  })

  test("a user stays signed in when the provider signs with a new key at once, but not with a foreign key", async t => {
    const provider = await providerOf(t, ec), next = new SigningKey("next"), statuses = []
    const a = await withKeys(...provider.options, "--allow", "read, track on realtime:*", "--allow", "broadcast on * if renewed")
    let jwt = ec.token({ sub: "ada" })
    const page = new RealtimeClient(`ws://${a.http}/socket`, { transport: WebSocket, params: { apikey: "public" }, accessToken: async () => jwt, timeout: patience })
    t.after(() => page.disconnect())
    await page.setAuth()
    const channel = page.channel("room", { config: { broadcast: { ack: true } } }).subscribe(x => statuses.push(x))
    await until(() => statuses.length > 0, "the subscription")
    assert.equal(await channel.track({}), "ok")
    const listed = async () => (await (await fetch(`${a.url}/api/topics/realtime:room?token=${jwt}`)).json()).presences[0]?.ref
    const before = await until(listed, "the presence")
    provider.keys = [next.jwk]
    jwt = next.token({ sub: "ada", renewed: true })
    await page.setAuth()
    await until(async () => statuses.length > 1 || await channel.send({ type: "broadcast", event: "e", payload: {} }) === "ok", "the new token")
    assert.deepEqual(statuses, ["SUBSCRIBED"])
    assert.equal(await listed(), before)
    jwt = new SigningKey("foreign").token({ sub: "ada" })
    assert.equal(await statusFor(a, jwt), 503)
    await page.setAuth()
    await until(() => statuses.includes("CHANNEL_ERROR"), "the sign-out")
    assert.equal(await statusFor(a, jwt), 401)
  })

  test("the last key can be withdrawn, and published again", async t => {
    const provider = await providerOf(t, ec), a = await withKeys(...provider.options), jwt = ec.token({ sub: "ada" })
    provider.keys = []
    a.child.kill("SIGHUP")
    await until(() => a.log.includes("no public key"), "the warning")
    assert.equal(await statusFor(a, jwt), 401)
    provider.keys = [ec.jwk]
    await until(async () => await statusFor(a, jwt) === 200, "the key")
  })

  test("keys arrive after an interim response, without a length, and under an intermediate CA", async t => {
    const issuer = certificate("DNS:ca", identity), provider = await Provider.start(t, { ...certificate(undefined, issuer), ca: issuer.ca })
    provider.respond = (_, { socket }) => socket.write(`HTTP/1.1 103 Early Hints\r\n\r\nHTTP/1.1 200 OK\r\n\r\n${JSON.stringify({ keys: [ec.jwk] })}`, () => socket.destroy())
    assert.equal(await rejection(await withKeys(...provider.options), ec.token({ sub: "ada" })), "")
    const explained = () => promisify(execFile)(process.env.ROLLCALL, ["token", "--explain", ec.token({ sub: "ada" }), ...provider.options])
      .catch(error => assert.match(error.stderr, /within five seconds/))
    assert.match((await until(explained, "the keys")).stdout, /^Accepted as the user "ada"/)
  })

  test("clients are served with the last good keys while the provider hangs or fails", async t => {
    const provider = await providerOf(t, ec), serve = provider.respond, next = new SigningKey("next")
    const a = await withKeys(...provider.options, ...rule)
    const held = new Promise(resolve => { provider.respond = resolve })
    assert.match(await rejection(a, next.token({ sub: "bob" })), /does not know/)
    await within(held, "the request")
    assert.equal(await rejection(a, ec.token({ sub: "ada" })), "")
    provider.respond = response => response.end("<html>maintenance</html>")
    await until(() => /within five seconds.*previous keys stay[^]*not a JSON Web Key Set/.test(a.log), "both warnings")
    assert.equal(await rejection(a, ec.token({ sub: "ada" })), "")
    assert.equal((await fetch(a.url + "/ready")).status, 200)
    provider.keys = [next.jwk]
    provider.respond = serve
    await until(async () => await rejection(a, ec.token({ sub: "ada" })) !== "", "the retry")
    assert.equal(await rejection(a, next.token({ sub: "bob" })), "")
  })

  test("a gateway that starts while the provider is away is ready once it has the keys", async t => {
    const port = await freePort(), health = `127.0.0.1:${await freePort()}`
    const a = await gateway("--jwt-key-url", `https://127.0.0.1:${port}/keys`, "--jwt-ca-file", identity.ca, "--jwt-audience", "app", "--health", health, ...rule)
    await until(() => /cannot connect.*is not ready until/.test(a.log), "the warning")
    for (const host of [a.http, health]) {
      const response = await fetch(`http://${host}/ready`)
      assert.equal(response.status, 503)
      assert.match(await response.text(), /keys of --jwt-key-url have not arrived/)
    }
    const jwt = ec.token({ sub: "ada" })
    for (const path of ["/api/topics", "/socket/longpoll"]) assert.equal(await statusFor(a, jwt, path), 503, path)
    for (const name of ["token", "apikey"]) await assert.rejects(raw(a, { path: `/socket/websocket?${name}=${jwt}` }), { status: 503 })
    await assert.rejects(raw(a, { path: "/socket/websocket?apikey=public" }), { status: 503 }, "supabase-js shows its token later")
    assert.equal(await statusFor(a, "no.such.token"), 401)
    const provider = await Provider.start(t, identity, port)
    provider.keys = [ec.jwk]
    for (const host of [a.http, health]) await until(async () => (await fetch(`http://${host}/ready`)).ok, "/ready")
    assert.equal(await rejection(a, ec.token({ sub: "ada" })), "")
  })

  test("a lookup of the provider that never ends delays neither the start nor the exit", async t => {
    if (spawnSync("unshare", ["-rm", "mount", "--bind", file(""), "/etc/hosts"]).status !== 0) return t.skip("no mount namespace")
    // In the gateway's own mount namespace, /etc/hosts is a pipe that nobody writes to.
    const provider = await providerOf(t, ec), executable = file(`#!/bin/sh
      mkfifo "$0.pipe" && exec unshare -rm sh -c 'mount --bind "$0" /etc/hosts && exec "$ROLLCALL" "$@"' "$0.pipe" "$@"`)
    chmodSync(executable, 0o700)
    const a = await Program.start(["--name", "a", ...provider.options.map(x => x.replace("127.0.0.1", "localhost"))], { executable })
    t.after(() => a.kill())
    await until(() => a.log.includes("DNS did not respond"), "the warning")
    await a.stop()
    assert.equal(a.child.exitCode, 0)
  })

  test("a wrong certificate, URL or key set is refused at the start with its cause", async t => {
    const provider = await providerOf(t, ec), otherName = certificate("DNS:id.example.org")
    const misnamed = await Provider.start(t, otherName)
    assert.match(await startError("--jwt-key-url", provider.origin, "--jwt-audience", "app"), /certificate is not trusted.*--jwt-ca-file/)
    assert.match(await startError(...misnamed.options), /not trusted \(IP address mismatch/)
    assert.match(await startError(...misnamed.options.map(x => x.replace("127.0.0.1", "localhost"))), /not trusted \(hostname mismatch/)
    assert.match(await startError("--jwt-key-url", provider.origin, "--jwt-audience", "app", "--jwt-ca-file", file("text")), /--jwt-ca-file.*holds no certificate/)
    assert.match(await startError("--jwt-key-url", provider.origin.replace("https", "http")), /must start with https/)
    assert.deepEqual([...provider.requests, ...misnamed.requests], [])
    const body = x => response => response.end(JSON.stringify(x)), large = JSON.stringify({ keys: [ec.jwk], more: "x".repeat(300_000) })
    for (const [respond, cause] of [
      [response => response.writeHead(404).end(), /status 404: check the URL/],
      [response => response.writeHead(302, { location: provider.origin + "/moved" }).end(), /redirects to https:.*\/moved/],
      [body({ keys: [new SigningKey("short", "RS256", 1024).jwk] }), /RSA key of 1024 bits/],
      [response => response.end(large), /too large/],
      [response => { response.write(large); response.end() }, /too large/], // in chunks
      [response => { response.write("{}"); response.addTrailers({ note: "x".repeat(70_000) }); response.end() }, /too large for a key set/],
    ]) {
      provider.respond = respond
      assert.match(await startError(...provider.options), cause)
    }
    assert.deepEqual([...new Set(provider.requests)], ["/keys"])
  })

  test("a host name, a chunked response, SIGHUP, and a secret for the backend beside the URL", async t => {
    const provider = await providerOf(t, ec), secret = "a secret of thirty-two bytes, or more", next = new SigningKey("next")
    const names = []
    provider.respond = (response, request) => {
      names.push(request.socket.servername)
      response.write('{"keys":')
      response.end(JSON.stringify([...provider.keys, { kty: "oct", k: Buffer.from("published").toString("base64url") }]) + "}")
    }
    const a = await withKeys(...provider.options.map(x => x.replace("127.0.0.1", "localhost")), "--jwt-secret-file", file(secret), ...rule)
    assert.equal(names[0], "localhost")
    assert.equal(await rejection(a, token({ aud: "app" }, { secret })), "")
    assert.match(await rejection(a, token({}, { secret: "published" })), /signature is invalid/)
    provider.keys = [next.jwk]
    a.child.kill("SIGHUP")
    await until(async () => await rejection(a, ec.token({ sub: "ada" })) !== "", "the reload")
    assert.equal(await rejection(a, next.token({ sub: "ada" })), "")
  })

  for (const hasSecret of [false, true])
    test(`the Keycloak file of 1.0.0 starts, and its log names the audience that it lacks${hasSecret ? ", with a secret" : ""}`, async t => {
      const { key, published, claims } = shapes.Keycloak, provider = await providerOf(t), secret = "a secret of thirty-two bytes, or more"
      provider.keys = published
      const settings = `jwt-key-url = ${provider.origin}/realms/REALM/protocol/openid-connect/certs
jwt-issuer = https://id.example.org/realms/REALM
allow = read, track, broadcast on room:* if azp=CLIENT
${hasSecret ? "jwt-secret-file = " + file(secret) : ""}\n`
      const start = text => withKeys("--config", file(text), "--jwt-ca-file", identity.ca)
      const user = key.token({ ...claims, ...times }), backend = aud => token({ iss: claims.iss, aud, topics: { "*": ["read", "backend"] } }, { secret })
      const before = await start(settings)
      assert.equal(await statusFor(before, user, "/api/topics/room:1"), 401)
      await until(() => /add --jwt-audience \\?"account\\?", and give your backend's tokens that aud claim/.test(before.log), "the step")
      if (hasSecret) assert.equal(await rejection(before, backend()), "")
      const after = await start(settings + "jwt-audience = account\n")
      assert.equal(await statusFor(after, user, "/api/topics/room:1"), 200)
      assert.match(await rejection(after, key.token({ ...claims, aud: "the-shop" })), /not in --jwt-audience/)
      if (!hasSecret) return
      assert.match(await rejection(after, backend()), /no aud claim: add one that matches --jwt-audience/)
      assert.equal(await rejection(after, backend("account")), "")
    })

  for (const [name, { key, published, header, claims, foreign, topic = "room:1" }] of Object.entries(shapes))
    test(`a user of ${name} gets in with the manual's settings`, async t => {
      const provider = await providerOf(t), settings = manualFile(`examples/providers/${name.split(" ")[0].toLowerCase()}.conf`)
      provider.keys = published
      assert.ok(settings.match(/^[^#\n]/gm).length <= 4)
      const [, host, path] = settings.match(/^jwt-key-url = (https:\/\/[^/]+)(\S+)/m)
      const config = file(settings.replace(`jwt-key-url = ${host}`, `jwt-key-url = ${provider.origin}`))
      const a = await withKeys("--config", config, "--jwt-ca-file", identity.ca)
      assert.equal(provider.requests[0], path)
      const signed = changes => key.token({ ...claims, ...times, ...changes }, header)
      const socket = connect(a, { authToken: signed() })
      const { channel, reply } = join(socket, topic)
      assert.equal((await reply).ok.key, claims.sub)
      assert.ok((await push(channel, "typing", {})).ok)
      assert.match((await refusal(socket, "other")).message, /track permission.*--allow "track on other if sub=/)
      assert.match(await rejection(a, signed({ iss: claims.iss + "x" })), /not in --jwt-issuer/)
      const response = await fetch(`${a.url}/api/topics/${topic}`, { headers: { authorization: `Bearer ${signed(foreign)}` } })
      assert.equal((await response.json()).error, "unauthorized")
    })
})
