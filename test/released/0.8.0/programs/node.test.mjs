// `rollcall node`, as of 0.8.0: a read is never older than an event before it, and a journal file has
// one writer.
import test from "node:test"
import assert from "node:assert/strict"
import { Node, folder, until } from "../../0.1.0/programs/harness.mjs"

test("replicas has a node after its replica_up", async t => {
  const a = await Node.start(t, "node", ["--name", "a"])
  await Node.start(t, "node", ["--name", "b", "--seed", a.ready.listen])
  await a.event("replica_up", x => JSON.stringify(x).includes('"b"'))
  assert.match(JSON.stringify(await a.ask("replicas")), /"b"/)
})

test("the second node with the same journal file says so", async t => {
  const journal = `${folder("shared")}/journal`
  const a = await Node.start(t, "node", ["--name", "a", "--journal", journal])
  await a.ask("track", { as: "ada", topic: "room", key: "ada" })
  const { readFileSync } = await import("node:fs")
  await until(() => readFileSync(journal, { encoding: "utf8", flag: "a+" }).includes("ada"))
  const b = await Node.start(t, "node", ["--name", "b", "--journal", journal])
  await b.ask("track", { as: "bob", topic: "room", key: "bob" })
  await until(() => b.log.includes(journal))
  assert.doesNotMatch(readFileSync(journal, "utf8"), /bob/)
})
