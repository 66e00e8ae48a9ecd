// `rollcall phoenix`, as of 0.11.0: its metrics, its readiness, and the presences that it rejects.
import test from "node:test"
import assert from "node:assert/strict"
import { spawn, spawnSync } from "node:child_process"
import { once } from "node:events"
import { createServer } from "node:net"
import { fileURLToPath } from "node:url"
import { Node, folder, until } from "../../0.1.0/programs/harness.mjs"

// Starts an epmd on a free port, and returns the environment that leads to it.
const startEpmd = t => until(async () => {
  const probe = createServer().listen(0, "127.0.0.1")
  await once(probe, "listening")
  const env = { ...process.env, ERL_EPMD_PORT: String(probe.address().port), ERL_EPMD_ADDRESS: "127.0.0.1" }
  await new Promise(resolve => probe.close(resolve))
  const epmd = spawn("epmd", [], { env, stdio: "ignore" })
  t.after(() => epmd.kill())
  // It exits if another process has taken the port meanwhile.
  await until(() => epmd.exitCode !== null || spawnSync("epmd", ["-names"], { env, timeout: 5000 }).status === 0)
  return epmd.exitCode === null && env
})

const withErlang = { skip: spawnSync("erl", ["-version"]).status !== 0 && "no Erlang" }

// Starts tracker.escript, and a bridge to it with these options.
async function startBridge(t, options) {
  const cwd = folder("phoenix"), env = { ...await startEpmd(t), HOME: cwd }
  const flags = "-noinput -name app@127.0.0.1 -setcookie a_cookie -start_epmd false -kernel inet_dist_use_interface {127,0,0,1}"
  const erlang = spawn("escript", [fileURLToPath(new URL("tracker.escript", import.meta.url))],
    { env: { ...env, ERL_FLAGS: flags }, stdio: ["ignore", 2, 2] })
  erlang.on("exit", () => assert.ok(erlang.killed, "tracker.escript has exited"))
  t.after(() => erlang.kill("SIGKILL"))
  const bridge = await Node.start(t, "phoenix", ["--name", "a", "--health", "127.0.0.1:0", "--erlang-name", "bridge@127.0.0.1",
    "--erlang-node", "app@127.0.0.1", "--pubsub", "PS", "--phoenix-tracker", "TR", ...options],
  { cwd, env: { ...env, ROLLCALL_ERLANG_COOKIE: "a_cookie" } })
  const ask = path => fetch(`http://${bridge.ready.health}${path}`)
  const value = async name =>
    Number((await (await ask("/metrics")).text()).match(new RegExp(`^rollcall_bridge_${name}\\b.* (.*)$`, "m"))?.[1])
  return { erlang, bridge, ask, value }
}

test("a bridge counts its links to Erlang nodes, and is not ready without one", withErlang, async t => {
  const { erlang, ask, value } = await startBridge(t, [])
  await until(async () => await value("links") === 1 && await value("active") === 1 && (await ask("/ready")).ok)
  erlang.kill("SIGKILL")
  await until(async () => await value("links") === 0 && await value("links_lost_total") > 0)
  await until(async () => (await ask("/ready")).status === 503)
})

test("a bridge logs and counts a presence that it rejects, and copies the others", withErlang, async t => {
  const { bridge, value } = await startBridge(t, [])
  await until(() => /presence_rejected.*key=large/.test(bridge.log))
  await until(async () => await value('losses_total.*reason="refused') > 0)
  await until(async () => (await bridge.ask("list", { topic: "room" })).presences.length === 2)
  assert.equal(await value("not_shown"), 0)
})

test("a bridge counts the presences that it has no lease for", withErlang, async t => {
  const { value } = await startBridge(t, ["--max-leases", "1"])
  await until(async () => await value("not_shown") > 0)
})
