// `rollcall node`, as of 0.10.0: the values of new metrics, --wait-for-dns, and lists in variables.
import test from "node:test"
import assert from "node:assert/strict"
import { X509Certificate } from "node:crypto"
import { readFileSync, writeFileSync } from "node:fs"
import { Node, folder, run, until } from "../../0.1.0/programs/harness.mjs"

const health = ["--health", "127.0.0.1:0"]
const ask = (x, path) => fetch(`http://${x.ready.health}${path}`)
const series = async (x, name) => (await (await ask(x, "/metrics")).text()).split("\n").filter(line => line.startsWith(name + "{"))
const reaches = (x, name, value, label = "") =>
  until(async () => (await series(x, name)).some(line => line.includes(label) && line.endsWith(` ${value}`)))

test("metrics count listed and leaving presences, lost nodes, and the use of limits", async t => {
  const common = ["--cluster-name", "shop", "--link-grace", "100ms"]
  const a = await Node.start(t, "node", ["--name", "a", ...common, ...health, "--max-replicas", "4"])
  const [b, c] = await Promise.all(["b", "c"].map(name => Node.start(t, "node", ["--name", name, ...common, "--seed", a.ready.listen])))
  await b.ask("track", { as: "bob", topic: "room", key: "bob" })
  await c.ask("track", { as: "eve", topic: "room", key: "eve" })
  await reaches(a, "rollcall_cluster_info", 1, 'cluster_name="shop"')
  await reaches(a, "rollcall_listed_presences", 2)
  await reaches(a, "rollcall_limit_usage_ratio", 0.5, 'limit="max_replicas"')
  for (const limit of ["max_presences", "max_presences_per_replica"])
    assert.ok((await series(a, "rollcall_limit_usage_ratio")).some(line => line.includes(`limit="${limit}"`)), limit)
  await c.end("SIGKILL")
  await reaches(a, "rollcall_replica_down", 1, 'peer="c"')
  await reaches(a, "rollcall_listed_presences", 1)
  await reaches(a, "rollcall_leaving_presences", 0)
  await b.ask("drain", { lease: "10min" })
  await reaches(a, "rollcall_leaving_presences", 1)
})

test("metrics name the CA, and show TLS files that cannot be used", async t => {
  const certs = folder("certs")
  assert.equal((await run("rollcall-certs", [certs, "a"])).code, 0)
  const a = await Node.start(t, "node", ["--name", "a", ...health,
    "--tls-cert", `${certs}/a.pem`, "--tls-key", `${certs}/a.key`, "--tls-ca", `${certs}/ca.pem`])
  const digits = text => text.replaceAll(":", "").toLowerCase()
  const [line] = await series(a, "rollcall_tls_ca_info")
  assert.equal(digits(line.match(/fingerprint="(.*?)"/)[1]), digits(new X509Certificate(readFileSync(`${certs}/ca.pem`)).fingerprint256))
  for (const [content, failed] of [["no certificate", 1], [readFileSync(`${certs}/a.pem`), 0]]) {
    writeFileSync(`${certs}/a.pem`, content)
    a.child.kill("SIGHUP")
    await reaches(a, "rollcall_tls_reload_failed", failed)
  }
})

test("a node with --wait-for-dns is ready once its seeds, one in each line, have answered", async t => {
  const seeds = await Promise.all(["a", "b"].map(name => Node.start(t, "node", ["--name", name])))
  const env = { ...process.env, ROLLCALL_SEED: seeds.map(x => x.ready.listen.replace("127.0.0.1", "localhost") + "\n").join("") }
  const c = await Node.start(t, "node", ["--name", "c", "--wait-for-dns", ...health], { env })
  await Promise.all(seeds.map(x => x.event("replica_up")))
  await until(async () => (await ask(c, "/ready")).ok)
})
