// Keys by URL, from an identity provider that the test runs on loopback.
import { describe, test } from "node:test"
import assert from "node:assert/strict"
import { connect, freePort, gateway, join, push, refusal, token, until, within } from "./harness.mjs"
import { Provider, SigningKey, certificate, file, manualBlocks } from "./identity.mjs"
import { exitAfterTests } from "./network.mjs"

exitAfterTests()

const identity = certificate()
const ec = new SigningKey("ec"), rsa = new SigningKey("rsa", "RS256")
const now = Math.floor(Date.now() / 1000), times = { iat: now, exp: now + 3600 }
const rule = ["--allow", "read, track on room:*"]

async function started(t, ...args) {
  const a = await gateway(...args)
  t.after(() => a.stop())
  return a
}
// On a busy machine the first fetch may time out, and the keys arrive after the start.
async function withKeys(t, ...args) {
  const a = await started(t, ...args)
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

// For each section of the manual: the claims and the key set as that provider writes them, and a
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
    claims: { iss: "https://clerk.example.org", sub: "user_2abc", azp: "https://example.org", sid: "sess_2abc", nbf: now - 10, fva: [7, -1], v: 2 },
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
    const a = await withKeys(t, ...provider.options, ...rule)
    const requestsAtStart = provider.requests.length
    await until(() => a.log.includes("even one for another application"), "the warning about iss and aud")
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

  test("clients are served with the last good keys while the provider hangs or fails", async t => {
    const provider = await providerOf(t, ec), serve = provider.respond, next = new SigningKey("next")
    const a = await withKeys(t, ...provider.options, ...rule)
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
    const a = await started(t, "--jwt-key-url", `https://127.0.0.1:${port}/keys`, "--jwt-ca-file", identity.ca, "--health", health, ...rule)
    await until(() => /cannot connect.*is not ready until/.test(a.log), "the warning")
    for (const host of [a.http, health]) {
      const response = await fetch(`http://${host}/ready`)
      assert.equal(response.status, 503)
      assert.match(await response.text(), /keys of --jwt-key-url have not arrived/)
    }
    const provider = await Provider.start(t, identity, port)
    provider.keys = [ec.jwk]
    for (const host of [a.http, health]) await until(async () => (await fetch(`http://${host}/ready`)).ok, "/ready")
    assert.equal(await rejection(a, ec.token({ sub: "ada" })), "")
  })

  test("a wrong certificate, URL or key set is refused at the start with its cause", async t => {
    const provider = await providerOf(t, ec), otherName = certificate("DNS:id.example.org")
    const misnamed = await Provider.start(t, otherName)
    assert.match(await startError("--jwt-key-url", provider.origin), /certificate is not trusted.*--jwt-ca-file/)
    assert.match(await startError(...misnamed.options), /not trusted \(IP address mismatch/)
    assert.match(await startError(...misnamed.options.map(x => x.replace("127.0.0.1", "localhost"))), /not trusted \(hostname mismatch/)
    assert.match(await startError("--jwt-key-url", provider.origin, "--jwt-ca-file", file("text")), /--jwt-ca-file.*holds no certificate/)
    assert.match(await startError("--jwt-key-url", provider.origin.replace("https", "http")), /must start with https/)
    assert.deepEqual([...provider.requests, ...misnamed.requests], [])
    const body = x => response => response.end(JSON.stringify(x)), large = JSON.stringify({ keys: [ec.jwk], more: "x".repeat(300_000) })
    for (const [respond, cause] of [
      [response => response.writeHead(404).end(), /status 404: check the URL/],
      [response => response.writeHead(302, { location: provider.origin + "/moved" }).end(), /redirects to https:.*\/moved/],
      [body({ keys: [new SigningKey("short", "RS256", 1024).jwk] }), /RSA key of 1024 bits/],
      [response => response.end(large), /too large/],
      [response => { response.write(large); response.end() }, /too large/], // in chunks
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
    const a = await withKeys(t, ...provider.options.map(x => x.replace("127.0.0.1", "localhost")), "--jwt-secret-file", file(secret), ...rule)
    assert.equal(names[0], "localhost")
    assert.equal(await rejection(a, token({}, { secret })), "")
    assert.match(await rejection(a, token({}, { secret: "published" })), /signature is invalid/)
    provider.keys = [next.jwk]
    a.child.kill("SIGHUP")
    await until(async () => await rejection(a, ec.token({ sub: "ada" })) !== "", "the reload")
    assert.equal(await rejection(a, next.token({ sub: "ada" })), "")
  })

  for (const [name, { key, published, header, claims, foreign, topic = "room:1" }] of Object.entries(shapes))
    test(`a user of ${name} gets in with the manual's settings`, async t => {
      const provider = await providerOf(t), [settings] = manualBlocks(name)
      provider.keys = published
      assert.ok(settings.trim().split("\n").length <= 4)
      const [, host, path] = settings.match(/^jwt-key-url = (https:\/\/[^/]+)(\S+)/m)
      const config = file(settings.replace(`jwt-key-url = ${host}`, `jwt-key-url = ${provider.origin}`))
      const a = await withKeys(t, "--config", config, "--jwt-ca-file", identity.ca)
      assert.equal(provider.requests[0], path)
      const signed = changes => key.token({ ...claims, ...times, ...changes }, header)
      const socket = connect(a, { authToken: signed() })
      t.after(() => socket.disconnect())
      const { channel, reply } = join(socket, topic)
      assert.equal((await reply).ok.key, claims.sub)
      assert.ok((await push(channel, "typing", {})).ok)
      assert.match((await refusal(socket, "other")).message, /track permission.*--allow "track on TOPIC"/)
      assert.match(await rejection(a, signed({ iss: claims.iss + "x" })), /not in --jwt-issuer/)
      const response = await fetch(`${a.url}/api/topics/${topic}`, { headers: { authorization: `Bearer ${signed(foreign)}` } })
      assert.equal((await response.json()).error, "unauthorized")
    })
})
