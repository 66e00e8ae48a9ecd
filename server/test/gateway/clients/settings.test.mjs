// Mistakes in the settings for access, the advice of denials, and `rollcall token --explain`.
import assert from "node:assert/strict"
import { spawnSync } from "node:child_process"
import { createPublicKey } from "node:crypto"
import { writeFileSync } from "node:fs"
import { application } from "./application.mjs"
import { Program, ask, gateway, patience, token, until } from "./harness.mjs"
import { Provider, SigningKey, certificate, file, manualBlocks } from "./identity.mjs"
import test from "./runner.mjs"

const secret = "a secret of thirty-two bytes, or more", tokens = ["--jwt-secret-file", file(secret)]
const signed = claims => token(claims, { secret })
const run = (args, env = {}, input = "") => spawnSync(process.env.ROLLCALL, args, { env: { ...process.env, ...env }, input, encoding: "utf8", timeout: patience })
const explain = (caller, args, env) => run(["token", "--explain", typeof caller === "string" ? caller : JSON.stringify(caller), ...args], env)
const config = text => ["--config", file(text + "\n")]
const http = (where, jwt, method, path, body) => ask(where, method, "/api/" + path, body, { authorization: `Bearer ${jwt}` })

test("a setting that would open a topic or turn a guard off is refused with its cause", () => {
  const refused = (args, env, cause) => {
    const { status, stderr } = run(["gateway", ...tokens, ...args], env)
    assert.match(stderr, cause, JSON.stringify([args, env, stderr]))
    assert.equal(status, 2)
  }
  for (const [name, value, cause] of [
    ["allow", "read on team, #ops if role=admin", /"#ops if role=admin" is read as a comment.*double quotes/],
    ...["; if is_admin", "#ops if is_admin", "#ops, #dev if role=admin"].map(x => ["allow", "read on team " + x, /would apply without that condition/]),
    ...["# if role = admin", "# IF role=admin", "if role #=admin", "#ops if role=admin", ", # ops if admin"].map(x => ["allow", "read on team " + x, /without that condition/]),
    ["allow", "read on team if paid # and role=admin", /would apply without that condition/],
    ["allow", "read on team, custom:role=admin", /looks like a condition/],
    ["allow", 'read on team, groups="Site Admins"', /looks like a condition/],
    ["allow", "read on *, !team", /rules only add permissions/],
    ["backend-event", "alert; admin:*", /separator.*a, b/],
    ["backend-event", "#alert", /in quotes/],
    ["meta-claim", "role\uFF0Cname", /full-width/],
    ["meta-claim", "role;name", /separator/],
  ]) {
    refused(config(`${name} = ${value}`), {}, cause)
    refused([], { ["ROLLCALL_" + name.toUpperCase().replace("-", "_")]: value }, cause)
  }
  for (const argument of ['--backend-event="alert"', "--meta-claim='role'", '--allow="read on a"', '--jwt-audience="app"'])
    refused([argument], {}, /quotes.*remove them/)
  refused([], { ROLLCALL_JWT_AUDIENCE: "\n" }, /only a line break/)
})

test("an empty variable turns no check off, and is ignored if the option has a value or guards nothing", () => {
  const start = (args, env) => run(["gateway", ...args], env)
  const guards = ["JWT_SECRET", "JWT_SECRET_FILE", "JWT_KEY", "JWT_KEY_FILE", "JWT_KEY_URL", "JWT_CA_FILE", "JWT_ISSUER", "JWT_AUDIENCE",
    "EVENT_SENDER", "BACKEND_EVENT", "META_CLAIM", "TLS_CRL", "CONFIG"]
  for (const [name, value] of [...guards.map(x => [x, ""]), ["JWT_ISSUER", " "], ["JWT_AUDIENCE", "[]"]]) {
    const { status, stderr } = start([], { ["ROLLCALL_" + name]: value })
    assert.match(stderr, new RegExp(`ROLLCALL_${name} is empty.*give it a value`))
    assert.equal(status, 2)
  }
  assert.match(start(["--config", ""]).stderr, /--config: must not be empty/)
  assert.equal(start(config("jwt-secret-file = " + tokens[1]), { ROLLCALL_JWT_SECRET: "", ROLLCALL_ORIGIN: "", ROLLCALL_SEED: "" }).status, 0)
})

test("a misspelt variable of a guard stops the start, unlike those of Kubernetes or of the application", () => {
  for (const [name, meant] of Object.entries({
    JWT_AUDIENCES: "JWT_AUDIENCE", AUDIENCE: "JWT_AUDIENCE", JWT_AUD: "JWT_AUDIENCE", JWT_ISSUERS: "JWT_ISSUER", JWT_SECRETS: "JWT_SECRET",
    JWT_KEY_PATH: "JWT_KEY", jwt_secret: "JWT_SECRET", BACKEND_EVENTS: "BACKEND_EVENT", META_CLAIMS: "META_CLAIM", CONFIG_FILE: "CONFIG", TLS_CRLS: "TLS_CRL",
    TLS_CRL_DIR: "TLS_CRL", JWKS_DIR: "JWT_KEY_URL", JWKS_URL: "JWT_KEY_URL", JWT_JWKS_URL: "JWT_KEY_URL",
  })) {
    const { status, stderr } = run(["gateway"], { ["ROLLCALL_" + name]: secret })
    assert.match(stderr, new RegExp(`ROLLCALL_${name} does not match any option.*rename it to ROLLCALL_${meant},`))
    assert.deepEqual([status, stderr.includes(secret)], [2, false])
  }
  const address = "10.0.0.1", url = `tcp://${address}:80`
  const ofService = name => Object.entries({
    SERVICE_HOST: address, SERVICE_PORT: "80", SERVICE_PORT_CONFIG: "80", PORT: url, PORT_80_TCP: url, PORT_80_TCP_ADDR: address, PORT_80_TCP_PROTO: "tcp",
  }).map(([end, value]) => [`${name}_${end}`, value])
  const others = ["URL", "KEY", "TOKEN", "GATEWAY_URL", "BACKEND_URL", "VERSION", "ORIGINS", "TLS_CA_FILE", "HTTP_KEY_FILE",
    "BACKEND_TOKEN", "CONFIG_DIR", "CONFIG_HASH"].map(x => ["ROLLCALL_" + x, "x"])
  const { status, stderr } = run(["gateway"], Object.fromEntries([...["ROLLCALL", "ROLLCALL_CONFIG", "ROLLCALL_JWT_KEY"].flatMap(ofService), ...others]))
  assert.equal(status, 0, stderr)
})

test("a short secret or RSA key stops the start, and replaces no good one", async () => {
  const short = JSON.stringify(new SigningKey("short", "RS256", 1024).jwk)
  for (const [args, env, cause] of [
    [["--jwt-secret-file", file("x")], {}, /a secret of 1 byte .*openssl rand -base64 32/],
    [[], { ROLLCALL_JWT_SECRET: "x".repeat(31) }, /a secret of 31 bytes/],
    [["--jwt-key-file", file(short)], {}, /RSA key of 1024 bits.*openssl genrsa/],
  ]) {
    const { status, stderr } = run(["gateway", ...args], env)
    assert.match(stderr, cause)
    assert.notEqual(status, 0)
  }
  const path = file(secret), a = await gateway("--jwt-secret-file", path)
  writeFileSync(path, "x")
  await until(() => /a secret of 1 byte .*previous keys stay/.test(a.log), "the warning")
  assert.equal((await http(a, signed({}), "GET", "topics")).status, 200)
})

test("token --explain judges the audience of claims by who could sign them", () => {
  const keys = ["--jwt-key-file", file(JSON.stringify(new SigningKey("k").jwk))], claims = { sub: "ada", aud: "shop" }
  assert.match(explain(claims, keys).stdout, /^Rejected: .*add --jwt-audience "shop"/)
  assert.match(explain(claims, tokens).stdout, /^Accepted/)
  assert.match(explain(claims, [...keys, ...tokens]).stdout, /^Rejected unless the secret signs it: .*\nAccepted/)
})

test("only --no-tokens serves other hosts or a proxy without tokens", () => {
  const { ca, keyFile } = certificate(), start = (...args) => run(["gateway", ...args])
  for (const args of [["--trusted-proxy", "127.0.0.1"], ["--insecure-http"], ["--http", "0.0.0.0:0", "--insecure-http"],
    ["--http", "0.0.0.0:0", "--http-cert", ca, "--http-key", keyFile]]) {
    const { status, stderr } = start(...args)
    assert.match(stderr, /needs tokens: add --jwt-secret-file.*--no-tokens/)
    assert.deepEqual([status, start(...args, "--no-tokens").status, start(...args, ...tokens).status], [2, 0, 0], args.join(" "))
  }
  assert.match(start("--http", "0.0.0.0:0", "--no-tokens").stderr, /plain HTTP is for loopback only/)
  assert.match(start("--no-tokens", ...tokens).stderr, /remove --no-tokens/)
})

test("a gateway without tokens serves a proxy that it was not told of only with --no-tokens", async t => {
  for (const [args, status] of [[[], 403], [["--no-tokens"], 200]]) {
    const a = await gateway(...args)
    t.after(() => a.kill())
    for (const headers of [{ "x-forwarded-for": "192.0.2.1" }, { forwarded: "for=192.0.2.1" }, { "x-real-ip": "192.0.2.1" },
      { "x-forwarded-proto": "https" }, { "x-forwarded-host": "example.org" }, { via: "1.1 proxy" }]) {
      const response = await fetch(a.url + "/api/topics", { headers })
      assert.equal(response.status, status)
      if (status === 403) assert.match((await response.json()).message, /--no-tokens/)
      assert.equal((await fetch(a.url + "/health", { headers })).status, 200)
    }
    assert.equal((await fetch(a.url + "/api/topics")).status, 200)
  }
})

test("an embedded gateway needs tokens for a proxy, too", async () => {
  await assert.rejects(application(["--name", "a", "--trusted-proxy", "127.0.0.1"], {}), /needs tokens.*no_tokens/)
})

test("a provider's keys need an issuer or an audience", async t => {
  const provider = await Provider.start(t, certificate())
  await assert.rejects(gateway("--jwt-key-url", provider.origin), /other applications: add --jwt-audience/)
})

test("a comment that may be a part of the value gets a warning, and the gateway starts", () => {
  for (const [name, value, cause] of [
    ["allow", '"read on team" # only if role=admin', /applies without that condition/],
    ["allow", "read on admin:* # if admin", /applies without that condition/],
    ["allow", "read on team if admins # and admin", /applies without that condition/],
    ["allow", "read on team # if role=admin see below", /applies without that condition/],
    ["backend-event", "kick #ban", /separate names with commas/],
    ["allow", "read on team if name=Team #1", /double quotes/],
    ["allow", "read on a ; track on b", /each rule on a line of its own/],
    ["backend-event", "alert ; admin:*", /separate names with commas/],
    ["meta-claim", "name ; role, plan", /separate names with commas/],
    ...["# if authenticated", "if role=admin # and owners", "# before: if plan=free", "#before: if plan=free"]
      .map(x => ["allow", "read on team " + x, /applies without that condition/]),
    ["backend-event", "alert ; outages, from the pager", /separate names with commas/],
  ]) {
    const variable = "ROLLCALL_" + name.toUpperCase().replace("-", "_")
    for (const [place, { status, stderr }] of [
      ["line 1: " + name, run(["gateway", "--log-level=error", ...tokens, ...config(`${name} = ${value}`)], {}, "\n")],
      [variable, explain({ sub: "ada" }, tokens, { [variable]: value })],
    ]) {
      assert.match(stderr, new RegExp(`${place}: .* is read as a comment: .*${cause.source}`), value + stderr)
      assert.equal(status, 0, value + stderr)
    }
  }
})

test("a list may be in one pair of quotes, unless its values may have commas", () => {
  const lists = config(`backend-event = "alert , admin:*"\nmeta-claim = 'role,team'\njwt-audience = "Shop, Inc."
    origin = "https://a.example, https://b.example"\ntrusted-proxy = "127.0.0.1, ::1"\nseed = "127.0.0.1:1, [::1]:2"\nallow = "read, track on a"`)
  const claims = { sub: "ada", role: "member", team: "red" }
  assert.match(explain(signed({ ...claims, aud: "Shop, Inc." }), [...tokens, ...lists]).stdout, /{"role":"member","team":"red"}\n.*may not send: alert admin:\*\n$/)
  assert.equal(explain(signed({ ...claims, aud: "Shop" }), [...tokens, ...lists]).status, 1)
  for (const value of ['" , "', '"admin news"']) assert.equal(explain(claims, tokens, { ROLLCALL_BACKEND_EVENT: value }).status, 2, value)
})

test("harmless forms are read as they are meant", () => {
  const ada = { sub: "ada", team: "Team #1", role: "member" }
  for (const rule of ['read on a if team="Team #1" # the first', "read on a # only if needed", "read on a ; for users", "read on a #all users",
    "read on a # and more", 'read on "#ops", "x=1", a', "read on rows:id=7, a", "read on a if role=member # if role=member"])
    assert.match(explain(ada, config("allow = " + rule)).stdout, /^ {2}read on "a"$/m, rule)
  const { stdout } = explain(ada, ["--backend-event", "alert\n"], { ROLLCALL_META_CLAIM: "role\r\nteam\r\n", ROLLCALL_ALLOW: "read on a # one\n\n# two\ntrack on b\n" })
  assert.match(stdout, /read on "a"[^]*track on "b"\n.*{"role":"member","team":"Team #1"}\n.*may not send: alert\n$/)
})

test("a public key must be PEM, which may be indented", () => {
  const key = new SigningKey("k", "RS256"), pem = createPublicKey(key.privateKey).export({ type: "spki", format: "pem" })
  const check = text => explain(key.token({ sub: "ada" }), ["--jwt-key-file", file(text), "--jwt-audience", "app"])
  assert.equal(check("key: |\n  " + pem.replaceAll("\n", "\n  ")).status, 0)
  for (const text of [pem.replaceAll("\n", " "), JSON.stringify(pem), pem.replace(/^-.*\n/gm, ""), "# " + pem])
    assert.match(check(text).stderr, /is not valid PEM: line [12] /, text)
})

test("token --explain prints what the manual shows, or why a token is rejected", () => {
  const [command, output] = manualBlocks("Try your rules"), settings = [...tokens, ...config(manualBlocks("Rules")[0])]
  const claims = JSON.parse(command.match(/'(.*)'/)[1])
  for (const caller of [claims, signed(claims)]) assert.equal(explain(caller, settings).stdout, output)
  assert.equal(run(["token", "--explain", "-", ...settings], {}, ` ${signed(claims)}\n`).stdout, output)
  assert.match(explain("", settings).stdout, /^Accepted as a guest[^]*needs the claim sub[^]*read, track on "lobby"\n$/)
  assert.match(explain({ topics: { a: ["track"] } }, settings).stdout, /topics:\n {2}track on "a"\n[^]*"lobby", as a guest\n$/)
  assert.match(explain(signed({ sub: "ada", topics: ["sport"] }), settings).stdout, /^Accepted[^]*nothing: the claim topics.*not an array/)
  for (const [caller, cause] of [[{ exp: 1 }, /has expired/], [token({}, { secret: "other" }), /signature is invalid/], ["{", /not a JSON object/],
    [signed({ text: "x".repeat(13_000) }), /may have 16384/]]) {
    const { status, stdout } = explain(caller, settings)
    assert.match(stdout, cause)
    assert.equal(status, 1)
  }
  assert.match(explain(signed(claims), []).stderr, /verify no tokens/)
})

test("a rule that lets every user disconnect others is warned of, and no denial advises one", async () => {
  const a = await gateway(...tokens, "--allow", "disconnect on room:*")
  const denied = async claims => (await http(a, signed(claims), "DELETE", "connections/bob")).message
  assert.doesNotMatch(await denied({ topics: { "*": ["backend"] } }), /--allow/)
  const [, advised] = (await denied({ sub: "job" })).match(/--allow "(.*)"/)
  assert.match(explain({ sub: "job" }, ["--allow", advised]).stdout, /disconnect on "\*"/)
  assert.match(explain({ sub: "ada" }, ["--allow", advised]).stdout, /It has no permissions/)
  await until(() => a.log.includes("gives disconnect to every user"), "the warning")
  assert.match(explain({}, ["--allow", "backend on * if role=authenticated"]).stderr, /gives backend to every user/)
  assert.doesNotMatch(explain({}, ["--allow", advised, "--allow", "disconnect on home:{sub}"]).stderr, /every user/)
})

test("a user has a share of leases, and the backend ends them through any gateway", async t => {
  const args = [...tokens, "--allow", "track on *", "--max-channels", "3"]
  const a = await gateway(...args), b = await Program.start(["--name", "b", "--seed", a.ready.listen, ...args])
  t.after(() => Promise.all([a.kill(), b.kill()]))
  const ada = signed({ sub: "ada" }), backend = signed({ topics: { "*": ["read", "track", "disconnect", "backend"] } })
  const lease = async (jwt, topic, key) => (await http(a, jwt, "POST", `topics/${topic}/presences`, { key, ttl: "1h" })).status
  assert.equal(await lease(ada, "first"), 201)
  assert.deepEqual((await Promise.all([1, 2, 3, 4].map(() => lease(ada, "second")))).sort(), [201, 201, 429, 429])
  assert.deepEqual([await lease(signed({ sub: "bob" }), "stays"), await lease(backend, "stays", "ada")], [201, 201])
  for (const [path, left] of [["topics/first/connections/ada", '{"second":2,"stays":2}'], ["connections/ada", '{"stays":2}']])
    await until(async () => await http(b, backend, "DELETE", path) && JSON.stringify((await http(a, backend, "GET", "topics")).topics) === left, left)
  assert.equal(await lease(ada, "first"), 201)
})

test("guests do not use up the rate of a backend that has their address", async () => {
  const a = await gateway(...tokens, "--allow", "read on lobby for guests", "--join-rate", "1")
  const post = async jwt => (await http(a, jwt, "POST", "topics/lobby/events", { event: "e" })).status
  await until(async () => await post("") === 429, "the limit of the guests")
  assert.equal(await post(signed({ topics: { "*": ["broadcast", "backend"] } })), 202)
})

test("a secret that is put back right after a SIGHUP is read again", async () => {
  const path = file(secret), a = await gateway("--jwt-secret-file", path)
  const accepted = async () => (await http(a, signed({}), "GET", "topics")).status === 200
  writeFileSync(path, "another " + secret)
  a.child.kill("SIGHUP")
  await until(async () => !await accepted(), "the reload")
  writeFileSync(path, secret)
  await until(accepted, "the first secret")
})

test("-h asks for help, unless it is the value of an option", () => {
  const claims = run(["token", ...tokens, "--sub", "-h"]).stdout.split(".")[1]
  assert.equal(JSON.parse(Buffer.from(claims, "base64url")).sub, "-h")
  for (const args of [["token", "--sub", "ada"], ["gateway", "--no-input"], ["peers", "--json"], ["demo", "--plain"], ["why"]])
    assert.match(run([...args, "-h"]).stdout, /^Usage/, args[0])
})

test("token --explain prints no control character of a claim", () => {
  const text = "\x1b[2J\x7f\x9b\nforged:", rules = ["--allow", "read on {sub}:*", "--allow", "read on a if sub=b", "--meta-claim", "sub"]
  for (const [claims, ...args] of [[{ sub: text, topics: { [text]: ["read"] } }], [{ sub: "ada", topics: text }], [{ iss: text }, "--jwt-issuer", "a"]]) {
    const { stdout } = explain(claims, [...tokens, ...rules, ...args])
    assert.match(stdout, /^(Accepted|Rejected)/)
    for (const line of stdout.split("\n")) assert.doesNotMatch(line, /\p{Cc}|^forged/u)
  }
})
