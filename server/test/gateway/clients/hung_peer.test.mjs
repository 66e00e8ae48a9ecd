// Beside a gateway that hangs, events and bans still reach the clients of the others.
import test from "./runner.mjs"
import assert from "node:assert/strict"
import { Program, member, named, until } from "./harness.mjs"

test("events and bans neither fail nor wait for the link of a hung gateway", async () => {
  const start = (name, ...args) => Program.start(["--name", name, "--link-timeout", "10min", "--down-period", "15min", ...args])
  const a = await start("a"), b = await start("b", "--seed", a.ready.listen), hung = await start("c", "--seed", a.ready.listen)
  const bob = await member(b, "room", "bob")
  await member(hung, "room", "cy")
  await until(async () => (await a.ask("count", { topic: "room" })).count === 2, "both members")
  await hung.suspend()
  // Together, these exceed the backlog of a link. If each waited for room, the test would time out.
  const text = "x".repeat(50_000), events = 400
  for (let n = 0; n < events; ++n) {
    assert.equal((await a.ask("broadcast", { topic: "room", event: "news", payload: { n, text } })).ok, true)
    if (n % 10 === 9) await until(() => named(bob, "news").length === n + 1, "the events so far")
  }
  assert.deepEqual(named(bob, "news").map(x => x.n), [...Array(events).keys()])
  assert.equal((await a.ask("ban", { key: "bob", ttl: "1h" })).ok, true)
  await until(() => named(bob, "phx_close").some(x => x.reason === "banned"), "the ban")
  await hung.kill()
})
