// A test that fails while a program runs that it has started: see harness.test.mjs.
import test from "node:test"
import { Program, gateway } from "./harness.mjs"

test("a node crashes at its start", async t => {
  const a = await gateway(), b = await Program.start(["--name", "b", "--seed", "nowhere"])
  t.after(async () => { await a.stop(); await b.stop() })
})
