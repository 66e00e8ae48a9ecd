// harness.mjs itself.
import test from "node:test"
import assert from "node:assert/strict"
import { spawn } from "node:child_process"
import { once } from "node:events"
import { gateway, within } from "./harness.mjs"

test("a node that crashes at its start fails the test with its log, and nothing waits for others", async t => {
  const { NODE_TEST_CONTEXT, ...env } = process.env // else it would report to our own runner
  const run = spawn(process.execPath, ["crash.mjs"], { env, stdio: ["ignore", "pipe", "inherit"] })
  t.after(() => run.kill("SIGKILL"))
  let report = ""
  run.stdout.on("data", x => { report += x })
  assert.deepEqual(await within(once(run, "close"), "the end"), [1, null])
  assert.match(report, /ended before ready: .*--seed/)
})

test("a gateway gets no port that the system hands out, since another test may still be dialing it", async t => {
  const a = await gateway()
  t.after(() => a.stop())
  for (const address of [a.ready.listen, a.http]) assert.ok(Number(address.split(":").pop()) < 32_768, address)
})

test("a node that ends fails what waits for its answer", async () => {
  const a = await gateway()
  await a.suspend()
  const answer = assert.rejects(a.ask("stats"), /ended before the answer to stats/)
  await a.kill()
  await answer
})
