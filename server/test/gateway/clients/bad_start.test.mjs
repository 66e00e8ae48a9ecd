// The manual's JavaScript, each recipe in a new process whose first request fails.
import test, { describe } from "node:test"
import assert from "node:assert/strict"
import { spawn } from "node:child_process"
import { once } from "node:events"
import { createServer } from "node:net"
import { gateway, member, metric, until } from "./harness.mjs"
import { manualFile } from "./identity.mjs"
import { exitAfterTests, way } from "./network.mjs"

exitAfterTests()

const printsAda = (_, output) => output.includes("ada")
const recipes = [
  ["Last seen", manualFile("docs/web/last_seen.mjs"), "", printsAda],
  ["Ask who is online", manualFile("examples/who_is_online.mjs"),
    'console.log(await whoIsOnline("online").catch(() => whoIsOnline("online")))', printsAda],
  ["Leases", manualFile("examples/stay_present.mjs"), 'stayPresent("http://127.0.0.1:4000", "devices", { key: "pump" })',
    async a => (await a.ask("list", { topic: "devices" })).presences.length > 0],
  ["Live room", manualFile("examples/live_room/backend.mjs").replace('readFileSync("secret", "utf8")', '"secret"').replace("8080", "0"), "",
    async a => await metric(a, "rollcall_gateway_streams") === 1],
]

describe("a bad start", { concurrency: true }, () => {
  for (const [heading, recipe, call, hasWorked] of recipes)
    for (const isLost of [false, true])
      test(`"${heading}" survives ${isLost ? "a lost request" : "a connection that closes at once"}`, async t => {
        const a = await gateway()
        t.after(() => a.stop())
        await member(a, "online", "ada")
        let connections = 0, output = "", log = "", hasExited = false
        const silent = createServer(socket => socket.resume().on("error", () => {})).listen(0, "127.0.0.1")
        t.after(() => { silent.close() })
        await once(silent, "listening")
        const firstPort = isLost ? silent.address().port : null
        const front = await way(t, { route: () => connections++ > 0 ? a.http.split(":")[1] : firstPort })
        const code = recipe + call
        const child = spawn(process.execPath, ["--input-type=module", "-e", code.replace("127.0.0.1:4000", front.address)])
        t.after(() => child.kill("SIGKILL"))
        child.on("close", () => { hasExited = true })
        child.stdout.on("data", x => { output += x })
        child.stderr.on("data", x => { log += x })
        await until(() => hasExited || hasWorked(a, output), "the result")
        assert.ok(await hasWorked(a, output), `it has exited with ${child.exitCode}: ${log}`)
      })
})
