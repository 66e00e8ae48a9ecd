// Finds out from the client libraries which events they act on, and checks that no user can send one.
import assert from "node:assert/strict"
import { readFileSync, readdirSync } from "node:fs"
import { RealtimeClient } from "@supabase/realtime-js"
import { RealtimeClient as OldRealtimeClient } from "realtime-js-2.15"
import { Socket } from "phoenix"
import channels from "phoenix-channels"
import oldPhoenix from "phoenix-socket"
import { Presence, WebSocket, gateway, member, patience, raw, token, until } from "./harness.mjs"
import { file } from "./identity.mjs"
import test from "./runner.mjs"

const secret = "a secret of thirty-two bytes, or more", jwt = token({ sub: "ada" }, { secret })
const spellings = name => [name, name.toUpperCase(), name[0].toUpperCase() + name.slice(1), name.replace("k", "\u212A")]

async function started(t) {
  const a = await gateway("--jwt-secret-file", file(secret), "--allow", "read, track, broadcast on *", "--update-rate", "100000", "--message-rate", "100000", "--join-rate", "100000")
  t.after(() => a.kill())
  return a
}
const post = (a, topic, event, payload = {}) => fetch(`${a.url}/api/topics/${topic}/events?token=${jwt}`, { method: "POST", body: JSON.stringify({ event, payload }) })
  .then(async response => await response.text() && response.ok)
async function listener(a, topic) {
  const socket = await raw(a, { path: `/socket/websocket?vsn=2.0.0&token=${jwt}` })
  socket.say("1", "1", topic, "phx_join", { track: false })
  await socket.hear("presence_state")
  return socket
}

test("no user can send an event that a Phoenix client has bound for itself", async t => {
  const a = await started(t), sender = await listener(a, "room"), other = await listener(a, "room"), bound = new Set()
  for (const Client of [Socket, channels.Socket, oldPhoenix.Socket]) {
    const channel = new Client(`ws://${a.http}/socket`, { transport: WebSocket, timeout: patience }).channel("room")
    if (Client === Socket) new Presence(channel)
    channel.joinPush.startTimeout() // binds the event of its reply
    for (const { event } of channel.bindings) bound.add(event)
    channel.joinPush.cancelTimeout()
  }
  assert.ok(bound.size >= 6, [...bound].join())
  for (const name of bound) {
    sender.say("1", null, "room", name, {})
    assert.equal(await post(a, "room", name), false, name)
  }
  sender.say("1", null, "room", "system", {}) // it means something only to realtime-js
  await other.hear("system")
  assert.deepEqual(other.frames.map(x => x[3]), ["phx_reply", "presence_state", "system"])
})

for (const [name, Client] of [["@supabase/realtime-js", RealtimeClient], ["realtime-js-2.15", OldRealtimeClient]])
  test(`${name} takes no event of a user for one of the gateway, whichever of its own words names it`, async t => {
    const directory = `node_modules/${name}/dist/module/`, words = new Set(Object.getOwnPropertyNames(Object.prototype))
    for (const within of [directory, directory + "lib/"])
      for (const source of readdirSync(within).filter(x => x.endsWith(".js")))
        for (const [, word] of readFileSync(within + source, "utf8").matchAll(/["'`](\w+)["'`]/g)) words.add(word)
    assert.ok(words.has("postgres_changes"))
    words.delete("phx_join") // these two would end the sender's channel
    words.delete("phx_leave")

    const a = await started(t), topic = "realtime:room", calls = []
    const page = new Client(`ws://${a.http}/socket`, { transport: WebSocket, params: { apikey: jwt }, timeout: patience })
    t.after(() => page.disconnect())
    const channel = page.channel("room").on("broadcast", { event: "last" }, () => calls.push("last"))
    for (const type of ["presence", "system", "postgres_changes"]) channel.on(type, { event: "*", schema: "public" }, () => calls.push(type))
    channel.subscribe(status => calls.push(status))
    await until(() => ["SUBSCRIBED", "presence", "system"].every(x => calls.includes(x)), "the gateway's own messages")
    calls.length = 0

    const sender = await listener(a, topic), payload = { event: "join", joins: { admin: { metas: [{ phx_ref: "1" }] } }, leaves: {} }
    for (const word of words) await post(a, topic, word, payload)
    for (const word of new Set([...words].flatMap(spellings))) sender.say("1", null, topic, word, payload)
    sender.say("1", null, topic, "broadcast", { event: "last", ids: [1] }) // the library would throw
    for (const event of [1, ["last"], {}]) sender.say("1", null, topic, "broadcast", { event }) // and here
    sender.say("1", null, topic, "broadcast", { event: "last", payload: { ids: [1] } })
    await until(() => calls.length > 0, "the last event")
    assert.deepEqual([calls, channel.state, channel.presenceState()], [["last"], "joined", {}])
  })

for (const [name, Client] of [["@supabase/realtime-js", RealtimeClient], ["realtime-js-2.15", OldRealtimeClient]])
  test(`${name} lists members whose keys are fields of its own payloads`, async t => {
    const a = await gateway(), keys = ["data", "event", "ids", "joins", "leaves", "metas", "payload", "type"]
    t.after(() => a.kill())
    for (const key of keys) await member(a, "realtime:room", key)
    const page = new Client(`ws://${a.http}/socket`, { transport: WebSocket, params: { apikey: "public" }, timeout: patience })
    t.after(() => page.disconnect())
    const channel = page.channel("room").on("presence", { event: "sync" }, () => {}).subscribe()
    await until(() => Object.keys(channel.presenceState()).sort().join() === keys.join(), "all members")
  })

test("the backend can send the field ids to a Phoenix client in a realtime topic", async t => {
  const a = await started(t), topic = "realtime:room", client = await listener(a, topic)
  assert.doesNotMatch(JSON.stringify(await a.ask("broadcast", { topic, event: "news", payload: { ids: [1] } })), /error/)
  await client.hear("news")
  assert.deepEqual(client.frames.at(-1)[4], { ids: [1] })
})

test("a preflight allows the headers that supabase-js adds for tracing", async t => {
  const a = await started(t), response = await fetch(a.url + "/api/broadcast", { method: "OPTIONS", headers: { origin: a.url } })
  assert.match(response.headers.get("access-control-allow-headers"), /traceparent, tracestate, baggage/)
})
