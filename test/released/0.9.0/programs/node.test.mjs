// `rollcall node` and `rollcall_sim`, as of 0.9.0: the options of links, and new metrics.
import test from "node:test"
import assert from "node:assert/strict"
import { Node, folder, run } from "../../0.1.0/programs/harness.mjs"

test("the timeouts and limits of links, and the metrics of a node", async t => {
  const certs = folder("certs")
  assert.equal((await run("rollcall-certs", [certs, "a", "b"])).code, 0)
  const options = name => ["--name", name, "--health", "127.0.0.1:0",
    "--tls-cert", `${certs}/${name}.pem`, "--tls-key", `${certs}/${name}.key`, "--tls-ca", `${certs}/ca.pem`,
    "--link-timeout", "60s", "--link-keepalive", "1s", "--link-connect-timeout", "30s",
    "--link-handshake-timeout", "30s", "--reachable", "none", "--max-unfinished", "16",
    "--max-connections-per-node", "4", "--max-connections-per-certificate", "8",
    "--max-link-message-bytes", "8388608", "--max-write-queue", "67108864", "--max-remote-actors", "1000",
    "--max-dispatch-backlog", "16777216", "--max-dispatch-bytes", "65536", "--max-replicas", "100"]
  const a = await Node.start(t, "node", options("a"))
  await Node.start(t, "node", [...options("b"), "--seed", a.ready.listen])
  await a.event("replica_up")
  const text = await (await fetch(`http://${a.ready.health}/metrics`)).text()
  for (const name of ["rollcall_dispatches_dropped_total", "rollcall_draining", "rollcall_links_lost_total",
    "rollcall_peers_behind"])
    assert.match(text, new RegExp(`^${name}\\{.*\\} 0$`, "m"))
  for (const which of ["node", "ca"])
    assert.match(text, new RegExp(`^rollcall_certificate_expiry_timestamp_seconds\\{.*certificate="${which}"`, "m"))
  assert.equal((await fetch(`http://${a.ready.health}/health`, { method: "OPTIONS" })).status, 200)
})

test("-h, and an address that is none", async () => {
  assert.match((await run("rollcall", ["node", "-h"])).stdout, /--link-timeout/)
  assert.equal((await run("rollcall", ["peers", "--health", "no address"])).code, 2)
})

test("the simulations of gateways and of slow lines", async () => {
  for (const args of [["gateway", "--seeds", "2", "--from", "1"], ["gateway", "--seed", "1"], ["--lines", "--seed", "1"]])
    assert.equal((await run("rollcall_sim", args)).code, 0, args.join(" "))
})
