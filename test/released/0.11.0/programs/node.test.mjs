// `rollcall node` and `rollcall_sim`, as of 0.11.0: drained presences, unsent dispatches, and --loads.
import test from "node:test"
import assert from "node:assert/strict"
import { Node, run, until } from "../../0.1.0/programs/harness.mjs"

const lists = (x, key) => until(async () => (await x.ask("list", { topic: "room" })).presences.some(y => y.key === key))

test("a node that starts during a drain lists the presences of the node that has exited", async t => {
  const a = await Node.start(t, "node", ["--name", "a"])
  const b = await Node.start(t, "node", ["--name", "b", "--seed", a.ready.listen])
  await b.ask("track", { as: "bob", topic: "room", key: "bob" })
  await lists(a, "bob")
  await b.ask("drain", { lease: "10min" })
  assert.equal(await b.end(), 0)
  await lists(await Node.start(t, "node", ["--name", "c", "--seed", a.ready.listen]), "bob")
})

test("a metric counts the dispatches to a node without a link", async t => {
  const patient = ["--link-grace", "10min", "--down-period", "10min"]
  const a = await Node.start(t, "node", ["--name", "a", "--health", "127.0.0.1:0", ...patient])
  const b = await Node.start(t, "node", ["--name", "b", "--seed", a.ready.listen, ...patient])
  const unsent = async () =>
    Number((await (await fetch(`http://${a.ready.health}/metrics`)).text()).match(/^rollcall_dispatches_unsent_total\b.* (.*)$/m)[1])
  await b.ask("track", { as: "bob", topic: "room", key: "bob" })
  await lists(a, "bob")
  assert.equal(await unsent(), 0)
  await b.end("SIGKILL")
  await until(async () => {
    assert.ok((await a.ask("dispatch", { topic: "room", text: "hello" })).ok)
    return await unsent() > 0
  })
})

test("rollcall_sim --loads runs each seed", async () => {
  const { code, stdout } = await run("rollcall_sim", ["--loads", "--seeds", "2", "--from", "1"])
  assert.equal(code, 0)
  assert.match(stdout, /\b2 passed/)
})
