// Every kind of caller tries every action by every way in. The responses, and what listeners on two
// gateways see, must be those of access_model.mjs. ACCESS_SEEDS=FIRST-LAST selects other cases.
import assert from "node:assert/strict"
import { isDeepStrictEqual } from "node:util"
import { Model, randomCase, ruleText, topics } from "./access_model.mjs"
import { application } from "./application.mjs"
import { Program, raw, token, until } from "./harness.mjs"
import { file } from "./identity.mjs"
import test from "./runner.mjs"
import { http, longPoll, webSocket } from "./transports.mjs"

const secret = "a secret of thirty-two bytes, or more"
const root = { jwt: token({ root: true, topics: { "*": ["read", "track", "broadcast", "disconnect", "backend"] } }, { secret }) }
const wantedKeys = [undefined, "ada"], events = ["said", "rude", "news", "System"]
const kindOfKey = key => /^guest:/.test(key) ? "guest" : /^[0-9a-f]{16}$/.test(key) ? "random" : key
const banPath = (topic, key) => `api/${topic === "*" ? "" : `topics/${topic}/`}bans/${key}`
let lastId = 0

// What the listeners on both gateways see, and should see, by the id in each payload and meta.
class Audience {
  expected = new Map()
  seen = []

  async listen(where) {
    const socket = await raw(where, { path: `/socket/websocket?vsn=2.0.0&token=${root.jwt}` }), seen = new Map()
    this.seen.push(seen)
    socket.on("message", data => {
      const [, , , event, x] = JSON.parse(data), sender = x.phx_sender
      if (sender) seen.set(x.id ?? x.payload.id, sender.key ? { ...sender, key: kindOfKey(sender.key) } : sender)
      if (event.startsWith("presence_"))
        for (const [key, { metas }] of Object.entries(x.joins ?? x))
          for (const { id, role } of metas) seen.set(id, { key: kindOfKey(key), role })
    })
    for (const topic of topics) socket.say("1", topic, topic, "phx_join", { track: false })
    await until(() => socket.frames.filter(x => x[3] === "presence_state").length >= topics.length, "the states")
  }
  has(id) { return this.seen.every(x => x.has(id)) }
}

// The attempts of one caller by one way.
class Trial {
  constructor(round, name, caller, byHttp) {
    Object.assign(this, round, { name, caller, model: new Model(round.rules, caller, round.closed, byHttp) })
  }
  check(what, actual, expected) {
    this.count[expected ? "allowed" : "denied"]++
    if (!isDeepStrictEqual(actual, expected))
      this.faults.push(`${this.name}: ${what}: ${JSON.stringify(actual)} instead of ${JSON.stringify(expected)}`)
  }
  // Carries out an action that others see as `expected`, or that is denied if that is null.
  async visible(what, expected, act) {
    const id = ++lastId, ok = await act({ id, role: "forged" })
    this.check(what, ok, expected !== null)
    this.audience.expected.set(id, { trial: this, what, expected, ok })
    return ok && id
  }
  // A presence that leaves at once may never be shown, so this waits for the listeners.
  async present(what, key, byHttp, act) {
    const id = await this.visible(what, key && { key, role: this.model.role(byHttp) }, act)
    if (id) await until(() => this.audience.has(id), `${this.name}: ${what}`)
    return id
  }
  async inChannel(send, topic, key) {
    this.check(`list ${topic}`, await send(topic, "presence_list", {}), this.model.may("read", topic))
    for (const event of events)
      await this.visible(`send ${event} to ${topic} as ${key}`, this.model.sender(topic, event, key), x => send(topic, event, x))
    await send(topic, "phx_leave", {})
  }

  async phoenix(connection) {
    this.check("connect", connection !== null, this.model.admitted)
    if (!connection) return
    const { send } = connection
    for (const topic of topics) {
      const listens = await send(topic, "phx_join", { track: false })
      this.check(`listen to ${topic}`, listens, this.model.may("read", topic))
      if (listens) await this.inChannel(send, topic, null)
      for (const wanted of wantedKeys) {
        const key = this.model.key("track", topic, wanted)
        if (!await this.present(`join ${topic} as ${wanted}`, key, false, meta => send(topic, "phx_join", { key: wanted, meta }))) continue
        await this.present(`update in ${topic}`, key, false, meta => send(topic, "update", meta))
        await this.inChannel(send, topic, key)
      }
    }
    connection.close()
  }

  // A client that had all permissions keeps none of them when it shows another token.
  async renewed(connection) {
    for (const topic of ["start", ...topics]) assert.ok(await connection.send(topic, "phx_join", { track: false }))
    const accepted = await connection.send("start", "access_token", { access_token: this.caller.jwt })
    await connection.send("barrier", "phx_join", { track: false }) // The handler answers in order.
    for (const topic of accepted ? topics : [])
      this.check(`stay in ${topic}`, await connection.send(topic, "presence_list", {}), this.model.may("read", topic))
    await this.phoenix(accepted ? connection : null)
  }

  async realtime(connection) {
    this.check("connect", connection !== null, !this.caller.origin)
    if (!connection) return
    const { send } = connection, { model } = this
    for (const topic of topics)
      for (const wanted of wantedKeys) {
        const key = model.key(["track", "broadcast", "read"].find(x => model.may(x, topic)), topic, wanted)
        const joined = await send(topic, "phx_join", { config: { presence: { key: wanted } }, access_token: this.caller.jwt })
        this.check(`join ${topic} as ${wanted}`, joined, model.may("read", topic) && key !== null)
        if (!joined) continue
        for (const event of ["said", "news"])
          await this.visible(`broadcast ${event} to ${topic}`, model.sender(topic, event, key), payload => send(topic, "broadcast", { event, payload }))
        await this.present(`track in ${topic}`, model.key("track", topic, wanted), false, payload => send(topic, "presence", { event: "track", payload }))
        await this.inChannel(send, topic, key)
      }
    connection.close()
  }

  async queries(url) {
    const { model } = this, get = path => http(url, this.caller, "GET", "api/" + path)
    const readable = model.admitted && !model.isBanned("*") && topics.filter(x => model.may("read", x))
    const [listed, fullest, cluster] = await Promise.all(["topics", "fullest", "cluster"].map(get))
    this.check("list topics", listed.ok && Object.keys(listed.topics), readable)
    this.check("list the fullest", fullest.ok && fullest.fullest.map(x => x.topic).sort(), readable)
    this.check("read totals", cluster.ok, model.grants.length > 0 && !model.isBanned("*"))
    this.check("read peers", cluster.peers?.length > 0, model.may("read", "*"))
    this.check("health", (await http(url, this.caller, "GET", "health")).ok, !this.caller.origin)
    const several = await get("presences?topic=" + topics.join("&topic="))
    this.check("read several topics", several.ok && Object.keys(several.presences), topics.every(x => model.giving("read", x).length > 0) && readable)
    for (const prefix of ["", "realtime:room:", topics[0]]) {
      const { ok, text } = await get("changes?prefix=" + prefix), shown = ok && topics.filter(x => text.includes(`"topic":"${x}"`))
      this.check(`follow ${prefix}*`, shown, model.may("read", prefix + "*") && readable.filter(x => x.startsWith(prefix)))
    }
    for (const topic of topics)
      for (const path of ["topics/", "presences?topic=", "changes?topic="])
        this.check(path + topic, (await get(path + topic)).ok, model.may("read", topic))
  }

  async writes(url, topic) {
    const { model } = this, channel = topic.replace("realtime:", "")
    const ok = async (method, path, body) => (await http(url, this.caller, method, "api/" + path, body)).ok
    for (const event of events) {
      const sender = model.sender(topic, event, null, true)
      await this.visible(`post ${event} to ${topic}`, sender, payload => ok("POST", `topics/${topic}/events`, { event, payload }))
      if (event === "System") continue // the name within a broadcast means nothing to the library
      await this.visible(`broadcast ${event} to ${topic}`, sender, payload => ok("POST", `broadcast/${channel}/events/${event}`, payload))
      await this.visible(`a batch of ${event} to ${topic}`, sender, payload => ok("POST", "broadcast", { messages: [{ topic: channel, event, payload }] }))
    }
    for (const key of wantedKeys)
      await this.present(`lease in ${topic} as ${key}`, model.key("track", topic, key, true), true, meta => ok("POST", `topics/${topic}/presences`, { key, meta, ttl: "1h" }))
    const { lease } = await http(this.a.url, root, "POST", `api/topics/${topic}/presences`, { key: "ada", ttl: "1h" })
    await this.present(`renew in ${topic}`, model.key("track", topic, "ada", true), true, meta => ok("PUT", `leases/${lease}`, { meta }))
    this.check(`delete a lease in ${topic}`, await ok("DELETE", `leases/${lease}`), model.deletesLease("ada"))
  }

  async removals(url) {
    for (const topic of [...topics, "*"]) {
      const victim = await raw(this.a, { path: `/socket/websocket?vsn=2.0.0&token=${root.jwt}` })
      victim.say("1", "1", topic, "phx_join", { key: "ada" })
      await victim.reply("1")
      const { ok } = await http(url, this.caller, "DELETE", `api/${topic === "*" ? "" : `topics/${topic}/`}connections/ada`)
      this.check(`remove ada from ${topic}`, ok, this.model.removes(topic, "ada"))
      if (ok) {
        await victim.hear("phx_close")
      } else {
        victim.say("1", "2", topic, "update", {})
        assert.equal((await victim.reply("2"))[4].status, "ok")
      }
      victim.terminate()
    }
  }

  async bans(url) {
    const ok = async (...request) => (await http(url, this.caller, ...request)).ok
    this.check("list the bans", await ok("GET", "api/bans"), this.model.bans("*"))
    for (const topic of [...topics, "*"]) {
      this.check(`ban from ${topic}`, await ok("PUT", banPath(topic, "nobody"), { ttl: "1h" }), this.model.bans(topic))
      const own = this.caller.banned ? this.caller.claims.sub : "nobody"
      this.check(`lift a ban from ${topic}`, await ok("DELETE", banPath(topic, own)), this.model.bans(topic))
    }
  }
}

async function startRound(t, rules, closed) {
  const args = ["--jwt-secret-file", file(secret), "--event-sender", "--backend-event", "news", "--meta-claim", "role",
    "--join-rate", "100000", "--update-rate", "100000", ...rules.flatMap(x => ["--allow", ruleText(x)])]
  const start = more => !closed ? Program.start([...more, ...args]) : application([...more, ...args], {
    joins: ({ topic, claims }) => !claims.root && closed[claims.role] === topic ? "closed" : "ok",
    events: ({ event, payload }) => [event, payload.event].includes("rude") ? "rude" : "pass",
  })
  const a = await start(["--name", "a"]), b = await start(["--name", "b", "--seed", a.ready.listen])
  t.after(() => Promise.all([a.kill(), b.kill()]))
  const audience = new Audience()
  for (const where of [a, b]) await audience.listen(where)
  for (const where of [a, b]) {
    const id = ++lastId
    await until(async () => await where.ask("broadcast", { topic: topics[0], event: "said", payload: { id } }) && audience.has(id), "the link")
  }
  for (const topic of topics) { // so that each topic is listed
    const id = ++lastId
    await http(a.url, root, "POST", `api/topics/${topic}/presences`, { key: "resident", meta: { id }, ttl: "1h" })
    await until(() => audience.has(id), "the resident")
  }
  return { a, b, rules, closed, audience, faults: [], count: { allowed: 0, denied: 0 } }
}

const [first, last = first] = (process.env.ACCESS_SEEDS ?? "1-3").split("-").map(Number)
for (let seed = first; seed <= last; seed++) for (const handlers of [false, true])
  test(`callers may do what the model says${handlers ? ", with handlers" : ""} (ACCESS_SEEDS=${seed})`, async t => {
    const { rules, callers, closed } = randomCase(seed)
    const round = await startRound(t, rules, handlers ? closed : undefined), { a, b, audience } = round
    const removals = []
    for (const { banned, claims } of Object.values(callers))
      if (banned) assert.deepEqual(await http(b.url, root, "PUT", banPath(banned, claims.sub), { ttl: "1h" }), { ok: true })
    await Promise.all(Object.entries(callers).flatMap(([name, caller]) => {
      caller.jwt = caller.claims && token(caller.claims, { secret: caller.invalid ? "another secret" : secret })
      const by = way => new Trial(round, `${name} ${JSON.stringify(caller.claims)}, by ${way}`, caller, way.startsWith("HTTP"))
      const socket = (vsn, jwt = caller.jwt ?? "") => webSocket(a, `/socket/websocket?vsn=${vsn}&token=${jwt}`, caller)
      const urls = Object.entries({ "HTTP": a.url, "HTTP through the other gateway": b.url + "/realtime/v1" })
      removals.push(...urls.map(([way, url]) => () => by(way).removals(url)))
      return [
        ...["1.0.0", "2.0.0"].map(async vsn => by("WebSocket " + vsn).phoenix(await socket(vsn))),
        ...[a, b].map(async through => by("long poll at " + through.args[1]).phoenix(await longPoll(a, through, caller))),
        webSocket(a, "/realtime/v1/websocket?vsn=2.0.0&apikey=public", caller).then(x => by("realtime").realtime(x)),
        caller.jwt && !caller.origin && socket("2.0.0", root.jwt).then(x => by("renewal").renewed(x)),
        ...urls.map(async ([way, url]) => {
          await by(way).bans(url)
          await by(way).queries(url)
          for (const topic of topics) await by(way).writes(url, topic)
        }),
      ]
    }))
    for (const run of removals) await run() // they would disturb the other attempts
    for (const [id, { trial, what, expected, ok }] of audience.expected) {
      if (ok) await until(() => audience.has(id), `${trial.name}: ${what}`)
      for (const seen of audience.seen) trial.check(`${what}, as others see it`, seen.get(id) ?? null, expected)
    }
    t.diagnostic(JSON.stringify(round.count))
    assert.ok(round.faults.length === 0, [...rules.map(ruleText), ...new Set(round.faults)].join("\n"))
  })
