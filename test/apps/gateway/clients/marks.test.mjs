// The fields by which a gateway of 0.17.0 judges its peers. This release does not read them, so no test between
// two of its gateways would notice that one is missing. The reader is the program in OLDER_ROLLCALL, if that is set.
import assert from "node:assert/strict"
import { Program, gateway, until } from "./harness.mjs"
import test from "./runner.mjs"

test("a gateway publishes confirms, shows, bans and repeats", async () => {
  const a = await gateway("--tracker", "web")
  const reader = await Program.start(["--name", "reader", "--tracker", "web.gateways", "--pool-size", "1", "--seed", a.ready.listen],
    { command: "node", executable: process.env.OLDER_ROLLCALL || process.env.ROLLCALL })
  const firstOf = topic => until(async () => (await reader.ask("list", { topic })).presences[0], topic)
  const { key, meta: { confirms, shows, bans } } = await firstOf("gateways")
  const { meta: { repeats } } = await firstOf("polls:" + key)
  assert.deepEqual({ confirms, shows, bans, repeats }, { confirms: true, shows: true, bans: true, repeats: true })
})
