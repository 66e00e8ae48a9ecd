// The one rule of SECURITY.md, for every combination of tokens, rules, `authorize`, `joins` and `events`, through every transport:
//
//     A caller has the permissions of its token and the rules, or those that `authorize` returns. Only a call that names
//     further permissions adds any.
import { describe } from "node:test"
import assert from "node:assert/strict"
import { application } from "./application.mjs"
import { raw, token, until } from "./harness.mjs"
import { file } from "./identity.mjs"
import test from "./runner.mjs"
import { http, longPoll, webSocket } from "./transports.mjs"

const secret = "a secret of thirty-two bytes, or more", all = ["read", "track", "broadcast"]
const topics = ["realtime:room", "realtime:news", "realtime:staff"], [room, news, staff] = topics

// -- the tables

const sources = {
  "no tokens": {},
  "tokens": { tokens: true },
  "tokens and rules": { tokens: true, rules: true },
  "authorize": { authorize: true },
  "tokens and authorize": { tokens: true, authorize: true },
}
const rulesForUsers = { [room]: all }, rulesForGuests = { [news]: ["read"] }
const grants = { // what `authorize` returns
  "only topics": { topics: { [room]: all, [news]: ["read"] } },
  "a subject": { subject: "zoe", topics: { [room]: all } },
  "grant::all()": { everything: true },
}
const answersOfJoins = { pass: [], ok: [], admit: ["read", "track"] } // and the permissions that each names
const answersOfEvents = ["pass", "ok"]
const callers = { // their claims
  "no token": undefined,
  "a reader": { sub: "ada", topics: { [staff]: ["read"] } },
  "a member": { sub: "bob", topics: { [staff]: all } },
  "a banned user": { sub: "mallory", topics: Object.fromEntries(topics.map(x => [x, all])) },
  "a service": { topics: { [room]: all } },
  "a public token": {},
}

// -- the rule

// Returns what a caller has in a topic. It does not depend on `events`, and on `joins` only through `named`.
function standing({ tokens, rules }, grant, claims, topic, named) {
  if (tokens && !rules && !claims) return { permissions: [] }
  const { sub, topics: own } = tokens && claims || {}
  const everything = grant ? grant.everything : !tokens, subject = everything ? undefined : grant?.subject ?? sub
  if ((subject ?? sub) === "mallory") return { permissions: [] }
  const tables = grant ? [grant.topics] : [own, rules && sub && rulesForUsers, rules && rulesForGuests]
  const isGuest = rules && !sub && (!own || topic in rulesForGuests)
  return { permissions: everything ? all : [...tables.flatMap(x => x?.[topic] ?? []), ...named], everything, anyKey: !subject && !isGuest }
}

// Returns the result of each attempt. The gateway lets readers send the event `vote` to its handler.
function expected({ permissions, everything, anyKey }, events, byHttp) {
  const may = x => permissions.includes(x), handler = byHttp && everything ? undefined : events // The backend skips it.
  const sent = { accepted: may("broadcast"), handled: may("broadcast") && !!handler, heard: may("broadcast") && handler !== "ok" }
  const onlyVotes = !byHttp && may("read") && !may("broadcast")
  return {
    read: may("read"), track: may("track"), trackAsOther: may("track") && anyKey,
    said: sent, vote: onlyVotes ? { accepted: handler === "ok", handled: !!handler, heard: false } : sent,
  }
}

// -- the transports. Each returns functions that make an attempt, and return whether it was accepted.

const refusing = { read: () => false, send: () => false, track: () => false }

const phoenix = x => !x ? refusing : {
  read: topic => x.send(topic, "phx_join", { track: false }),
  send: (topic, event, payload) => x.send(topic, event, payload),
  track: (topic, key) => x.send(topic, "phx_join", { key }),
  close: x.close,
}

function realtime(x, { jwt }) {
  const read = (topic, key) => x.send(topic, "phx_join", { config: { presence: { key } }, access_token: jwt })
  return {
    read,
    send: (topic, event, payload) => x.send(topic, "broadcast", { event, payload }),
    track: async (topic, key) => await read(topic, key) && x.send(topic, "presence", { event: "track" }),
    close: x.close,
  }
}

function api(at, caller) {
  const ok = async (method, path, body) => (await http(at.url, caller, method, "api/topics/" + path, body)).ok
  return {
    read: topic => ok("GET", topic),
    send: (topic, event, payload) => ok("POST", topic + "/events", { event, payload }),
    track: (topic, key) => ok("POST", topic + "/presences", { key, ttl: "100ms" }),
    byHttp: true,
  }
}

const socketOf = vsn => async (at, caller) => phoenix(await webSocket(at, `/socket/websocket?vsn=${vsn}&token=${caller.jwt ?? ""}`, caller))
const transports = {
  "WebSocket 1.0.0": socketOf("1.0.0"),
  "WebSocket 2.0.0": socketOf("2.0.0"),
  "long poll": async (at, caller) => phoenix(await longPoll(at, at, caller)),
  "realtime-js": async (at, caller) => realtime(await webSocket(at, "/realtime/v1/websocket?vsn=2.0.0&apikey=public", caller), caller),
  "HTTP": api,
}

// -- the trial

const ruleTexts = (table, end) => Object.entries(table).flatMap(([topic, x]) => ["--allow", `${x.join(", ")} on ${topic}${end}`])
const idOf = payload => payload.id ?? payload.payload?.id
let lastId = 0

class Trial {
  answers = { joins: "pass", events: "pass" }
  handled = new Set()
  heard = new Set()
  results = []

  async start(source, hasJoins, hasEvents) {
    this.source = source
    this.at = await application([
      "--name", "a", "--join-rate", "100000", "--update-rate", "100000", ...hasEvents ? ["--reader-event", "vote"] : [],
      ...source.tokens ? ["--jwt-secret-file", file(secret)] : [],
      ...source.rules ? [...ruleTexts(rulesForUsers, ""), ...ruleTexts(rulesForGuests, " for guests")] : [],
    ], {
      ...source.authorize && { authorize() {} },
      ...hasJoins && { joins: () => this.answers.joins === "admit" ? { admit: answersOfJoins.admit } : this.answers.joins },
      ...hasEvents && { events: x => this.handled.add(idOf(x.payload)) && this.answers.events },
    })
    assert.ok((await this.at.ask("ban", { key: "mallory" })).ok)
    const listener = await raw(this.at, { path: "/socket/websocket?vsn=2.0.0&token=" + token({ topics: { "*": ["read"] } }, { secret }) })
    listener.on("message", data => this.heard.add(idOf(JSON.parse(data)[4])))
    for (const topic of topics) listener.say("1", topic, topic, "phx_join", { track: false })
    for (const topic of topics) assert.equal((await listener.reply(topic))[4].status, "ok")
    await this.flush() // The backend's events follow its ban.
  }

  async flush() {
    for (const topic of topics) {
      const id = ++lastId
      await this.at.ask("broadcast", { topic, event: "end", payload: { id } })
      await until(() => this.heard.has(id), "the backend's event")
    }
  }

  async attempt(name, grant, claims, open) {
    const client = await open(this.at, { jwt: claims && token(claims, { secret }) }), { joins, events } = this.answers
    for (const topic of topics) {
      const send = async (event, id = ++lastId) => ({ id, accepted: await client.send(topic, event, { id }) })
      const actual = {
        read: await client.read(topic), said: await send("said"), vote: await send("vote"),
        track: await client.track(topic), trackAsOther: await client.track(topic, "somebody else"),
      }
      const named = client.byHttp ? [] : answersOfJoins[joins] ?? []
      const wanted = expected(standing(this.source, grant, claims, topic, named), events, client.byHttp)
      this.results.push({ name: `${name}, in ${topic}`, actual, wanted })
    }
    client.close?.()
  }

  async judge() {
    const events = ({ actual, wanted }) => ["said", "vote"].map(x => [actual[x], wanted[x]])
    const owed = this.results.flatMap(events).filter(([x, wanted]) => x.accepted && wanted.heard)
    await until(() => owed.every(([x]) => this.heard.has(x.id)), "the accepted events")
    await this.flush()
    const seen = ({ id, accepted }) => ({ accepted, handled: this.handled.has(id), heard: this.heard.has(id) })
    for (const { name, actual, wanted } of this.results)
      assert.deepEqual({ name, ...actual, said: seen(actual.said), vote: seen(actual.vote) }, { name, ...wanted })
  }
}

describe("one rule for permissions", { concurrency: 2 }, () => {
  for (const [title, source] of Object.entries(sources)) for (const hasJoins of [false, true]) for (const hasEvents of [false, true])
    test([title, ...hasJoins ? ["joins"] : [], ...hasEvents ? ["events"] : []].join(", "), async t => {
      const trial = new Trial()
      await trial.start(source, hasJoins, hasEvents)
      t.after(() => trial.at.kill())
      // A gateway without tokens cannot tell the callers apart, so two are enough.
      const tried = Object.entries(callers).filter(([, claims]) => source.tokens || !claims || claims.sub === "mallory")
      for (const [returned, grant] of source.authorize ? Object.entries(grants) : [[]]) {
        if (grant) await trial.at.ask("authorize", { grant })
        for (const joins of hasJoins ? Object.keys(answersOfJoins) : [undefined])
          for (const events of hasEvents ? answersOfEvents : [undefined]) {
            trial.answers = { joins, events }
            await Promise.all(tried.flatMap(([caller, claims]) => Object.entries(transports).map(([way, open]) =>
              trial.attempt(`${caller}, by ${way}, with ${JSON.stringify({ authorize: returned, joins, events })}`, grant, claims, open))))
          }
      }
      await trial.judge()
      t.diagnostic(`${5 * trial.results.length} attempts`)
    })
})
