// The recipes of docs/gateway.md and docs/following.md, as they are printed there.
import test from "node:test"
import assert from "node:assert/strict"
import { execSync } from "node:child_process"
import { EventSource } from "eventsource"
import { connect, gateway, join, member, until } from "./harness.mjs"
import { manualBlocks } from "./identity.mjs"
import { exitAfterTests } from "./network.mjs"
import { languages, lastSeenReader } from "./readers.mjs"

exitAfterTests()

async function started(t, ...args) {
  const x = await gateway(...args)
  t.after(() => x.stop())
  return x
}

test("a backend asks who is online with curl", async t => {
  const a = await started(t)
  await member(a, "room:1", "ada")
  const [command] = manualBlocks("Ask who is online", "gateway.md")
  const { presences } = JSON.parse(execSync(command.replace("127.0.0.1:4000", a.http)))
  assert.deepEqual(presences.map(x => x.key), ["ada"])
})

test("others see who is typing, until that user pauses", async t => {
  const a = await started(t)
  const recipe = new Function("input", "channel", "presence", "show", "meta",
    manualBlocks("Set a status", "gateway.md")[0] + manualBlocks("Show who is typing", "gateway.md")[0])
  const [ada, bob] = ["ada", "bob"].map(key => {
    const socket = connect(a), page = { input: new EventTarget(), ...join(socket, "room:1", { key }) }
    t.after(() => socket.disconnect())
    recipe(page.input, page.channel, page.presence, keys => { page.typing = keys.join() }, {})
    return page
  })
  await until(() => ada.input.dispatchEvent(new Event("input")) && bob.typing === "ada", "ada is typing")
  await until(() => bob.typing === "", "ada has paused")
  assert.equal(bob.presence.state.ada.metas[0].status, "busy")
})

for (const language of languages)
  test(`the reader in ${language} keeps "last seen", also when its gateway crashes`, async t => {
    const a = await started(t)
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
    await started(t, "--http", a.http)
    const [missing, lastSeen] = await saved(4)
    assert.ok(missing === "ada" && time <= lastSeen && lastSeen <= crashed, `ada was last seen at ${lastSeen}`)
  })

test("no text of a user puts a line break into a stream", async t => {
  const a = await started(t)
  const breaks = "\n\v\f\r\x1c\x1d\x1e\x85\u2028\u2029", meta = { [breaks]: [breaks] }
  const socket = connect(a)
  t.after(() => socket.disconnect())
  assert.ok((await join(socket, breaks, { key: breaks, meta }).reply).ok)
  let text = ""
  for await (const part of (await fetch(a.url + "/api/changes?prefix=")).body.pipeThrough(new TextDecoderStream()))
    if ((text += part).includes('"synced"')) break
  const x = JSON.parse(text.split(new RegExp(`[${breaks}]`)).find(line => line.includes('"present"')).slice(5))
  assert.deepEqual([x.topic, x.key, x.meta], [breaks, breaks, meta])
})

test("an EventSource survives a drain and a restart", async t => {
  const a = await started(t)
  const source = new EventSource(a.url + "/api/changes?prefix="), events = []
  t.after(() => source.close())
  for (const name of ["synced", "end"]) source.addEventListener(name, ({ data }) => events.push(JSON.parse(data).error ?? name))
  await until(() => events.length === 1, "the state")
  assert.ok((await a.ask("drain", { lease: "1min" })).ok)
  await until(() => events.length >= 3 || source.readyState === EventSource.CLOSED, "another attempt")
  assert.deepEqual(events.slice(0, 3), ["synced", "shutting_down", "shutting_down"])
  assert.equal((await fetch(a.url + "/api/changes?prefix=")).status, 503, "other clients get the status")
  await a.stop()
  await started(t, "--http", a.http)
  await until(() => events.at(-1) === "synced", "the state of the new gateway")
})
