// The backend removes a user from one room, on all gateways.
import test from "node:test"
import assert from "node:assert/strict"
import { mkdtempSync, writeFileSync } from "node:fs"
import { tmpdir } from "node:os"
import { join as path } from "node:path"
import { LongPoll, Program, WebSocket, connect, gateway, join, keys, metric, push, token, until } from "./harness.mjs"
import { exitAfterTests } from "./network.mjs"

exitAfterTests()

const remove = (where, topic, key, jwt) => fetch(`${where.url}/api/topics/${encodeURIComponent(topic)}/connections/${key}`,
  { method: "DELETE", headers: jwt ? { authorization: `Bearer ${jwt}` } : {} })

test("a user leaves one room on all gateways, and stays in the others", async t => {
  const a = await gateway("--leave-grace", "1h")
  const b = await Program.start(["--name", "b", "--seed", a.ready.listen, "--leave-grace", "1h"])
  t.after(() => Promise.all([a.stop(), b.stop()]))
  const enter = async (where, key, transport = WebSocket) => {
    const socket = connect(where, { transport })
    t.after(() => socket.disconnect())
    const rooms = ["room:1", "room:2"].map(topic => join(socket, topic, { key }))
    await Promise.all(rooms.map(x => x.reply))
    return { socket, rooms }
  }
  const bob = await enter(b, "bob")
  const tabs = [await enter(a, "ada"), await enter(b, "ada"), await enter(b, "ada", LongPoll)]
  const tabsIn = n => bob.rooms[n].presence.state.ada?.metas.length
  // If b learned of the tab on a only later, it would take that for a reload of the closed tab.
  await until(() => tabsIn(0) === 3 && tabsIn(1) === 3, "ada three times")
  const closedTab = await enter(b, "ada") // its presences stay for the grace
  closedTab.socket.disconnect()
  await until(() => tabsIn(0) === 4 && tabsIn(1) === 4, "ada four times")
  let met = false
  bob.rooms[0].channel.on("hello", () => { met = true })
  await until(async () => await a.ask("broadcast", { topic: "room:1", event: "hello" }) && met, "the gateways have met")

  const response = await remove(a, "room:1", "ada")
  assert.deepEqual([response.status, await response.json()], [202, {}])
  await until(() => keys(bob.rooms[0].presence).join() === "bob", "ada has left the room")
  await until(() => tabs.every(x => x.rooms[0].channel.state === "closed"), "her channels are closed")
  for (const { rooms } of tabs) assert.ok((await push(rooms[1].channel, "line", {})).ok)
  assert.equal(tabsIn(1), 4)
  assert.equal(await metric(a, "rollcall_gateway_removed_total"), 1)

  assert.ok((await b.ask("remove", { topic: "room:2", key: "ada" })).ok)
  await until(() => keys(bob.rooms[1].presence).join() === "bob", "by JSON Lines, too")
  const watcher = join(bob.socket, "room:3", { track: false }), eve = connect(a)
  await join(eve, "room:3", { key: "eve" }).reply
  await until(() => keys(watcher.presence).join() === "eve", "eve")
  eve.disconnect()
  await until(async () => await metric(a, "rollcall_gateway_channels") === 0, "her tab is closed")
  assert.ok((await b.ask("disconnect", { key: "eve" })).ok)
  await until(() => keys(watcher.presence).length === 0, "a disconnect ends the grace, too")
  assert.equal((await b.ask("remove", { topic: "", key: "ada" })).error, "bad_topic")
  assert.equal((await b.ask("remove", { topic: "room:2", key: "" })).error, "bad_key")
})

test("a removal needs the permission disconnect for that topic, or the user's own token", async t => {
  const secret = "0123456789abcdef0123456789abcdef"
  const file = path(mkdtempSync(path(tmpdir(), "rollcall-")), "secret")
  writeFileSync(file, secret)
  const a = await gateway("--jwt-secret-file", file)
  t.after(() => a.stop())
  const moderator = token({ sub: "eve", topics: { "room:1": ["disconnect"], "room:*": ["read", "track", "broadcast"] } }, { secret })
  assert.equal((await remove(a, "room:1", "ada")).status, 401)
  assert.equal((await remove(a, "room:1", "ada", moderator)).status, 202)
  assert.equal((await remove(a, "room:2", "ada", moderator)).status, 403)
  assert.equal((await remove(a, "room:2", "eve", moderator)).status, 202)
})
