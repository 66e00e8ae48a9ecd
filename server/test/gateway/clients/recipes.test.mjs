// The recipes of docs/web/browsers.md and docs/web/backends.md, as they are printed there.
import assert from "node:assert/strict"
import { once } from "node:events"
import { readFileSync } from "node:fs"
import { EventSource } from "eventsource"
import { RealtimeClient } from "@supabase/realtime-js"
import { createClient } from "@supabase/supabase-js"
import { WebSocket, connect, gateway, join, member, named, raw, token, until } from "./harness.mjs"
import { file, manualBlocks, manualFile } from "./identity.mjs"
import { languages, lastSeenReader } from "./readers.mjs"
import test from "./runner.mjs"

test("a backend learns who is online in a large room, and who may enter it", async () => {
  const a = await gateway()
  await a.ask("track_many", { as: "crowd", topic: "room:1", keys: [0, 2500] })
  const code = manualFile("examples/who_is_online.mjs")
  const { whoIsOnline, mayEnter } = new Function(code.replace("127.0.0.1:4000", a.http) + "return { whoIsOnline, mayEnter }")()
  assert.equal((await whoIsOnline("room:1")).size, 2500)
  assert.ok(await mayEnter("room:1", "k999", 2500))
  assert.ok(!await mayEnter("room:1", "ada", 2500))
  assert.ok(await mayEnter("room:1", "ada", 2501))
})

test("others see who is typing, until that user pauses", async () => {
  const a = await gateway()
  const recipe = new Function("input", "channel", "presence", "show", "meta",
    manualBlocks("Set a status", "web/browsers.md")[0] + manualBlocks("Show who is typing", "web/browsers.md")[0])
  const [ada, bob] = ["ada", "bob"].map(key => {
    const socket = connect(a), page = { input: new EventTarget(), ...join(socket, "room:1", { key }) }
    recipe(page.input, page.channel, page.presence, keys => { page.typing = keys.join() }, {})
    return page
  })
  await until(() => ada.input.dispatchEvent(new Event("input")) && bob.typing === "ada", "ada is typing")
  await until(() => bob.typing === "", "ada has paused")
  assert.equal(bob.presence.state.ada.metas[0].status, "busy")
})

for (const language of languages)
  test(`the reader in ${language} keeps "last seen", also when its gateway crashes`, async t => {
    const a = await gateway()
    const bob = await member(a, "online", "bob")
    const { rows } = lastSeenReader(t, language, a.url)
    const saved = count => until(() => rows[count - 1], `row ${count}`)
    assert.deepEqual(await saved(1), ["bob", null])


    const before = Date.now()
    bob.close()
    const [key, time] = await saved(2)
    assert.ok(key === "bob" && before <= time && time <= Date.now(), `bob left at ${time}`)

    await member(a, "online", "ada")
    assert.deepEqual(await saved(3), ["ada", null])
    await a.kill()
    const crashed = Date.now()
    await gateway("--http", a.http)
    const [missing, lastSeen] = await saved(4)
    assert.ok(missing === "ada" && time <= lastSeen && lastSeen <= crashed, `ada was last seen at ${lastSeen}`)
  })

for (const language of languages)
  test(`the reader in ${language} orders its writes, and continues after its own restart`, async t => {
    const a = await gateway(), database = { online: [], known: 0 }
    const tab = await member(a, "online", "ada")
    const { rows, child } = lastSeenReader(t, language, a.url, "online", { database })
    const leave = async x => {
      x.close()
      await until(async () => (await a.ask("list", { topic: "online" })).presences.length === 0, "the leave")
    }
    await until(() => rows.length === 1, "the state")
    await leave(tab)
    const reloaded = Date.now(), next = await member(a, "online", "ada")
    await until(() => rows.length === 3, "the reload")
    assert.deepEqual(rows[2], ["ada", null])

    await until(() => database.known >= reloaded, "the checkpoint")
    child.kill()
    await once(child, "close")
    const stopped = Date.now()
    await leave(next)
    const successor = lastSeenReader(t, language, a.url, "online", { database: { ...database, online: ["ada"] } })
    const [, lastSeen] = await until(() => successor.rows[0], "the missed leave")
    assert.ok(reloaded <= lastSeen && lastSeen <= stopped, `ada was last seen at ${lastSeen}`)
  })

test("with the rules for the topic online, only the backend gets its changes", async t => {
  const secret = "s".repeat(32), rules = readFileSync(process.env.ROLLCALL_DOCS + "/web/backends.md", "utf8").match(/(?<=^allow = ).*/gm)
  const a = await gateway("--jwt-secret-file", file(secret), ...rules.flatMap(x => ["--allow", x]))
  const signed = claims => token({ ...claims, exp: Math.floor(Date.now() / 1000) + 3600 }, { secret })
  const { rows } = lastSeenReader(t, "JavaScript", a.url, "online", { token: signed({ role: "backend" }) })
  const pages = await Promise.all(["ada", "bob"].map(sub => raw(a, { path: "/socket/websocket?vsn=2.0.0&token=" + signed({ sub }) })))
  for (const x of pages) x.say("1", "1", "online", "phx_join", {})
  await until(() => rows.length === 2, "both users")
  assert.doesNotMatch(JSON.stringify(["presence_state", "presence_diff"].map(x => named(pages[0], x))), /bob/)

  const client = new RealtimeClient(`ws://${a.http}/socket`, { transport: WebSocket, params: { apikey: signed({ sub: "cy" }) } })
  t.after(() => client.disconnect())
  const channel = client.channel("online").subscribe()
  await until(() => channel.state === "joined", "the join of realtime-js")
  for (const n of [1, 2]) assert.equal(await channel.track({ n }), "ok")
  const listed = await fetch(`${a.url}/api/topics/realtime:online?token=${signed({ role: "backend" })}`)
  assert.deepEqual([(await listed.json()).count, channel.presenceState()], [1, {}])
})

test("supabase-js joins with the token of another client's session", async t => {
  const secret = "s".repeat(32)
  const a = await gateway("--jwt-secret-file", file(secret), "--allow", "read, track on realtime:*")
  const session = { access_token: token({ sub: "ada", exp: Math.floor(Date.now() / 1000) + 3600 }, { secret }) }
  const project = { auth: { getSession: async () => ({ data: { session } }) } }
  const code = manualBlocks("supabase-js", "web/browsers.md")[0].replace("127.0.0.1:4000", a.http)
  const recipe = new Function(`return async (createClient, supabase, show) => { ${code} return gateway }`)()
  let online
  const client = await recipe(createClient, project, keys => { online = keys.join() })
  t.after(() => client.realtime.disconnect())
  await until(() => online === "ada", "ada is listed")
})

test("no text of a user puts a line break into a stream", async () => {
  const a = await gateway()
  const breaks = "\n\v\f\r\x1c\x1d\x1e\x85\u2028\u2029", meta = { [breaks]: [breaks] }
  const socket = connect(a)
  assert.ok((await join(socket, breaks, { key: breaks, meta }).reply).ok)
  let text = ""
  for await (const part of (await fetch(a.url + "/api/changes?prefix=")).body.pipeThrough(new TextDecoderStream()))
    if ((text += part).includes('"synced"')) break
  const x = JSON.parse(text.split(new RegExp(`[${breaks}]`)).find(line => line.includes('"present"')).slice(5))
  assert.deepEqual([x.topic, x.key, x.meta], [breaks, breaks, meta])
})

test("an EventSource survives a drain and a restart", async t => {
  const a = await gateway()
  const source = new EventSource(a.url + "/api/changes?prefix="), events = []
  t.after(() => source.close())
  for (const name of ["synced", "end"]) source.addEventListener(name, ({ data }) => events.push(JSON.parse(data).error ?? name))
  await until(() => events.length === 1, "the state")
  assert.ok((await a.ask("drain", { lease: "1min" })).ok)
  await until(() => events.length >= 3 || source.readyState === EventSource.CLOSED, "another attempt")
  assert.deepEqual(events.slice(0, 3), ["synced", "shutting_down", "shutting_down"])
  assert.equal((await fetch(a.url + "/api/changes?prefix=")).status, 503, "other clients get the status")
  await a.stop()
  await gateway("--http", a.http)
  await until(() => events.at(-1) === "synced", "the state of the new gateway")
})
