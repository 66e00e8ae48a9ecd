// `rollcall phoenix`, as of 0.11.0: its metrics and its readiness.
import test from "node:test"
import assert from "node:assert/strict"
import { spawn, spawnSync } from "node:child_process"
import { once } from "node:events"
import { createServer } from "node:net"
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

test("a bridge counts its links to Erlang nodes, and is not ready without one", async t => {
  if (spawnSync("erl", ["-version"]).status !== 0) return t.skip("no Erlang")
  const cwd = folder("phoenix"), env = { ...await startEpmd(t), HOME: cwd }
  const erlang = spawn("erl", ["-noinput", "-name", "app@127.0.0.1", "-setcookie", "a_cookie", "-start_epmd", "false",
    "-kernel", "inet_dist_use_interface", "{127,0,0,1}"], { env, stdio: "ignore" })
  t.after(() => erlang.kill("SIGKILL"))
  const a = await Node.start(t, "phoenix", ["--name", "a", "--health", "127.0.0.1:0", "--erlang-name", "bridge@127.0.0.1",
    "--erlang-node", "app@127.0.0.1", "--pubsub", ":my_pubsub", "--phoenix-tracker", ":my_tracker"],
  { cwd, env: { ...env, ROLLCALL_ERLANG_COOKIE: "a_cookie" } })
  const ask = path => fetch(`http://${a.ready.health}${path}`)
  const value = async name =>
    Number((await (await ask("/metrics")).text()).match(new RegExp(`^rollcall_bridge_${name}\\b.* (.*)$`, "m"))?.[1])

  await until(async () => await value("links") === 1 && await value("active") === 1 && (await ask("/ready")).ok)
  assert.deepEqual(await Promise.all(["not_shown", 'losses_total.*reason="refused'].map(value)), [0, 0])
  erlang.kill("SIGKILL")
  await until(async () => await value("links") === 0 && await value("links_lost_total") > 0)
  await until(async () => (await ask("/ready")).status === 503)
})
