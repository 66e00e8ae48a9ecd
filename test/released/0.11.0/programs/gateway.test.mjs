// `rollcall gateway`, as of 0.11.0: its responses while it starts, and the streams of a removed user.
import test from "node:test"
import assert from "node:assert/strict"
import { spawn, spawnSync } from "node:child_process"
import { once } from "node:events"
import { writeFileSync } from "node:fs"
import { get } from "node:http"
import { createInterface } from "node:readline"
import { Node, folder, program, run, until } from "../../0.1.0/programs/harness.mjs"

// Returns an array that grows by the JSON of each line with this prefix.
function collect(input, prefix = "") {
  const values = []
  createInterface({ input }).on("error", () => {})
    .on("line", line => line.startsWith(prefix) && values.push(JSON.parse(line.slice(prefix.length))))
  return values
}

test("with a long --alone-after, a gateway responds with 503 until it has its seed's presences", async t => {
  const a = await Node.start(t, "node", ["--name", "a"])
  await a.ask("track", { as: "ada", topic: "room", key: "ada" })
  let list
  a.child.kill("SIGSTOP")
  try {
    const b = await Node.start(t, "gateway", ["--name", "b", "--seed", a.ready.listen, "--alone-after", "10min"])
    list = () => fetch(`http://${b.ready.http}/api/topics/room`)
    assert.equal((await list()).status, 503)
  } finally {
    a.child.kill("SIGCONT")
  }
  assert.equal((await until(() => list().then(x => x.ok && x.json()))).count, 1)
})

test("with --wait-for-dns and an unresolved seed, a gateway responds with 503 until a peer connects", async t => {
  // In the gateway's own mount namespace, the only source of host names is an empty file. nscd would ask DNS.
  const cwd = folder("dns")
  writeFileSync(`${cwd}/hosts`, "")
  writeFileSync(`${cwd}/nsswitch.conf`, "hosts: files\n")
  const withoutNames = ["-rm", "sh", "-ec", `
    for x in hosts nsswitch.conf; do mount --bind $x /etc/$x; done
    [ ! -d /var/run/nscd ] || mount -t tmpfs none /var/run/nscd
    exec "$@"`, "sh"]
  if (spawnSync("unshare", [...withoutNames, "true"], { cwd }).status !== 0) return t.skip("no mount namespace")
  const a = spawn("unshare", [...withoutNames, program("rollcall"), "gateway", "--name", "a", "--seed", "seed.invalid:4001",
    "--alone-after", "1ms", "--wait-for-dns"], { cwd, stdio: ["pipe", "pipe", "ignore"] })
  t.after(() => a.kill("SIGKILL"))
  const events = collect(a.stdout)
  const ready = await until(() => events.find(x => x.event === "ready"))
  const status = async () => (await fetch(`http://${ready.http}/api/topics/room`)).status
  assert.equal(await status(), 503)
  await Node.start(t, "node", ["--name", "b", "--seed", ready.listen])
  await until(async () => await status() === 200)
})

test("a prefix stream is reset without the topic that its user is removed from", async t => {
  const secret = `${folder("keys")}/secret`
  writeFileSync(secret, "a secret of at least thirty-two bytes")
  const trust = ["--jwt-secret-file", secret]
  const a = await Node.start(t, "gateway", ["--name", "a", ...trust, "--allow", "read on room:*"])
  for (const topic of ["room:1", "room:2"]) await a.ask("track", { as: "bob", topic, key: "bob" })
  const ada = (await run("rollcall", ["token", ...trust, "--ttl", "2h", "--sub", "ada"])).stdout.trim()
  const [response] = await once(get(`http://${a.ready.http}/api/changes?prefix=room:`, { headers: { authorization: `Bearer ${ada}` } }), "response")
  assert.equal(response.statusCode, 200)
  const events = collect(response, "data:")
  const named = name => events.filter(x => x.event === name)
  assert.equal((await until(() => named("synced")[0])).count, 2)
  events.length = 0
  await a.ask("remove", { topic: "room:1", key: "ada" })
  await until(() => named("synced")[0])
  assert.deepEqual([named("reset")[0].reason, named("present").map(x => x.topic)], ["removed", ["room:2"]])
})
