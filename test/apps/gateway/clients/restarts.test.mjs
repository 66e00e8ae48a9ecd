// Rolling restarts of embedded gateways behind the manual's proxies, while requests wait for `joins`.
// RESTARTS sets their number for each proxy and delay.
import test, { describe } from "node:test"
import assert from "node:assert/strict"
import { setTimeout as sleep } from "node:timers/promises"
import { application } from "./application.mjs"
import { freePort, token, until } from "./harness.mjs"
import { file } from "./identity.mjs"
import { documentedProxy, exitAfterTests, installed } from "./network.mjs"

exitAfterTests()

if (!installed("nginx") || !installed("haproxy")) {
  console.log("SKIPPED: no nginx or no HAProxy: script/bootstrap --extended installs them")
  process.exit(0)
}

const secret = "a secret of thirty-two bytes, or more"
const settings = ["--jwt-secret-file", file(secret), "--allow", "read, broadcast on *", "--trusted-proxy", "127.0.0.1", "--answer-timeout", "50000"]
const address = async () => `127.0.0.1:${await freePort()}`

async function restartBehind(t, name, delay) {
  const seeds = [await address(), await address()], ports = [await address(), await address()], all = [], results = []
  t.after(() => Promise.all(all.map(x => x.kill())))
  const start = async i => {
    all[i] = await application(["--name", "web" + i, "--listen", seeds[i], "--http", ports[i], ...seeds.flatMap(x => ["--seed", x]), ...settings],
      { joins: () => sleep(delay, "pass") })
    await until(async () => (await fetch(all[i].url + "/ready")).ok, "a gateway is ready")
  }
  await Promise.all([0, 1].map(start))
  const proxy = await documentedProxy(t, name, all)
  const request = (path, method, body) => {
    const headers = { authorization: "Bearer " + token({ sub: "user" + results.length }, { secret }) }
    results.push(fetch(`${proxy.url}/api/topics/${path}`, { method, body, headers })
      .then(async x => `${x.status} ${method} ${await x.text()}`).catch(x => `${method} ${x.cause}`))
    return results.at(-1)
  }
  const read = () => request("room", "GET"), send = () => request("room/events", "POST", '{"event":"e"}')
  const traffic = setInterval(() => [read(), send(), send()], 100) // With an odd number, each gateway gets both kinds.
  t.after(() => clearInterval(traffic))
  for (let n = 0; n < (process.env.RESTARTS ?? 1); ++n) {
    await until(() => all.every(x => x.calls.joins.length > 0), "the proxy uses both gateways")
    await Promise.all(Array.from({ length: 30 }, read)) // This leaves idle connections in the proxy.
    for (const op of ["drain", "stop"]) await all[n % 2].ask(op)
    await all[n % 2].stop()
    await start(n % 2)
  }
  clearInterval(traffic)
  t.diagnostic(`${results.length} requests`)
  assert.deepEqual((await Promise.all(results)).filter(x => !x.startsWith("20")), [])
}

describe("no request fails in a rolling restart", { concurrency: 2 }, () => {
  for (const delay of [0, 50, 800])
    for (const name of ["nginx", "haproxy"]) test(`behind ${name}, with a handler of ${delay} ms`, t => restartBehind(t, name, delay))
})
