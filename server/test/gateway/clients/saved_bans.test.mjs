// Bans survive the restart of all gateways, in a file that each of them writes.
import test from "node:test"
import assert from "node:assert/strict"
import { execFileSync, spawn } from "node:child_process"
import { once } from "node:events"
import { appendFileSync, chmodSync, chownSync, cpSync, existsSync, mkdirSync, readFileSync, readdirSync, renameSync, rmSync, statSync, symlinkSync, writeFileSync } from "node:fs"
import { setTimeout as sleep } from "node:timers/promises"
import { Program, freePort, member, metric, newStateDirectory, token, until } from "./harness.mjs"
import { file } from "./identity.mjs"
import { exitAfterTests } from "./network.mjs"

exitAfterTests()

// Returns a function that starts a gateway, each time with the same address and directory.
async function restartable(t, args = []) {
  const directory = newStateDirectory()
  const defaults = [["--name", "a"], ["--http", `127.0.0.1:${await freePort()}`]].filter(([name]) => !args.includes(name)).flat()
  const start = async (...more) => {
    const x = await Program.start([...defaults, "--state-directory", directory, ...args, ...more])
    t.after(() => x.kill())
    return x
  }
  return Object.assign(start, { directory, file: () => `${directory}/${readdirSync(directory)[0]}` })
}

const send = async (at, method, key, body) => (await fetch(`${at.url}/api/bans/${key}`, { method, body })).json()
const ban = (at, key, ttl = "1h") => send(at, "PUT", key, JSON.stringify({ ttl }))
const listOf = async at => (await (await fetch(at.url + "/api/bans?limit=10000")).json()).bans
const banned = async at => (await listOf(at)).map(x => x.key).join()

test("bans and lifts survive kill -9, and a torn record loses only itself", async t => {
  const start = await restartable(t)
  let a = await start()
  await member(a, "room", "bob")
  await a.kill("SIGTERM")
  assert.ok(!existsSync(start.directory), "nothing is written without bans")
  a = await start()
  for (const key of ["ada", "bob"]) assert.deepEqual(await ban(a, key), {})
  assert.equal((await a.ask("unban", { key: "bob" })).unsaved, undefined)
  const before = await listOf(a)
  await a.kill()
  assert.deepEqual([start.directory, start.file()].map(x => statSync(x).mode & 0o777), [0o700, 0o600])
  appendFileSync(start.file(), '{"key":"torn')
  a = await start()
  assert.deepEqual(await listOf(a), before)
  await until(() => /1 damaged line.*line 5 is incomplete/.test(a.log), "the warning")
  appendFileSync(start.file(), '{"key":"torn')
  await ban(a, "eve")
  await a.kill()
  assert.equal(await banned(await start()), "ada,eve")
})

test("a gateway saves the bans of its peers, and brings back none that was lifted while it was down", async t => {
  const listen = `127.0.0.1:${await freePort()}`
  const startA = await restartable(t, ["--listen", listen]), startB = await restartable(t, ["--name", "b"])
  let a = await startA(), b = await startB("--seed", listen)
  await listOf(b) // It is ready.
  for (const key of ["ada", "bob"]) await ban(a, key)
  await b.stop()
  await send(a, "DELETE", "ada")
  await a.kill()
  b = await startB()
  assert.equal(await banned(b), "ada,bob")
  await ban(b, "eve")
  a = await startA("--seed", b.ready.listen)
  assert.equal(await banned(a), "bob,eve")
  await until(async () => await banned(b) === "bob,eve", "the lift")
})

test("a file that has been removed is written again with all bans", async t => {
  const start = await restartable(t), a = await start()
  await ban(a, "ada")
  rmSync(start.file())
  assert.deepEqual(await ban(a, "bob"), {})
  await a.kill()
  assert.equal(await banned(await start()), "ada,bob")
})

test("a gateway does not start if it cannot look into the directory that it was given", async t => {
  const start = await restartable(t)
  symlinkSync(start.directory, start.directory)
  await assert.rejects(start(), /cannot be read/)
  rmSync(start.directory)
  writeFileSync(start.directory, "")
  await assert.rejects(start(), /cannot be read \(Not a directory\)/)
})

test("a starting gateway renews the lease of a user whose ban was lifted while it was down", async t => {
  const secret = "a secret of thirty-two bytes, or more", tokens = ["--jwt-secret-file", file(secret)]
  const leases = async (at, method, path) => (await fetch(`${at.url}/api/${path}`, {
    method, body: '{"ttl":"1h"}', headers: { authorization: `Bearer ${token({ sub: "eve" }, { secret })}` },
  })).json()
  const rules = [...tokens, "--allow", "read, track on room"]
  const a = await (await restartable(t, rules))()
  const startB = await restartable(t, ["--name", "b", "--seed", a.ready.listen, "--alone-after", "10min", ...rules])
  const earlier = await startB()
  await earlier.ask("ban", { key: "eve", ttl: "1h" })
  await earlier.stop()
  await a.ask("unban", { key: "eve" })
  const { lease } = await leases(a, "POST", "topics/room/presences")
  assert.ok(lease)
  const node = await Program.start(["--name", "plain", "--seed", a.ready.listen], { command: "node" })
  t.after(() => node.kill())
  await until(async () => (await node.ask("count", { topic: "room" })).count === 1, "the lease")
  await a.suspend()
  const b = await startB("--seed", node.ready.listen) // With a link, it lets renewals pass.
  const renewal = until(() => leases(b, "PUT", "leases/" + lease).then(x => x.error !== "unavailable" && x), "a renewal")
  await sleep(1500)
  a.child.kill("SIGCONT")
  assert.equal((await renewal).error, undefined)
})

test("a ban that cannot be saved holds, and is saved once the directory works", async t => {
  const start = await restartable(t), a = await start()
  writeFileSync(start.directory, "")
  assert.deepEqual(await ban(a, "ada"), { unsaved: true })
  assert.equal((await a.ask("ban", { key: "bob", ttl: "1h" })).unsaved, true)
  assert.equal(await banned(a), "ada,bob")
  await until(() => a.log.includes(start.directory + ": Not a directory"), "the cause")
  assert.equal(await metric(a, "rollcall_gateway_ban_save_failed"), 1)
  rmSync(start.directory)
  assert.deepEqual(await ban(a, "eve"), {})
  assert.equal(await metric(a, "rollcall_gateway_ban_save_failed"), 0)
  await a.kill()
  assert.equal(await banned(await start()), "ada,bob,eve")
})

test("a gateway that stops repeats a write that has failed", async t => {
  const start = await restartable(t), a = await start()
  writeFileSync(start.directory, "")
  for (const key of ["ada", "bob"]) assert.deepEqual(await ban(a, key), { unsaved: true })
  rmSync(start.directory)
  await a.kill("SIGTERM")
  assert.equal(await banned(await start()), "ada,bob")
})

test("a file that does not fit on the disk leaves no part behind", async t => {
  const start = await restartable(t), a = await start()
  execFileSync("prlimit", [`--pid=${a.child.pid}`, "--fsize=10"])
  assert.deepEqual(await ban(a, "ada"), { unsaved: true })
  await until(() => readdirSync(start.directory).length === 0, "the removal of the part")
})

test("a disk that hangs delays only the response to a ban, and not the exit", async t => {
  const start = await restartable(t), a = await start()
  mkdirSync(start.directory)
  const lock = spawn("flock", [start.directory, "sh", "-c", "echo locked; exec cat"])
  t.after(() => lock.stdin.end())
  await once(lock.stdout, "data")
  const response = ban(a, "ada")
  await until(async () => await banned(a) === "ada", "the ban")
  await member(a, "room", "bob")
  assert.deepEqual(await response, { unsaved: true })
  await until(() => /disk has not responded/.test(a.log), "the cause")
  await a.stop()
  assert.equal(a.child.exitCode, 0)
})

test("the directory comes from the environment, with a file for each cluster and address", async t => {
  const root = newStateDirectory()
  const all = { STATE_DIRECTORY: `${root}/unit:${root}/second`, XDG_STATE_HOME: root + "/xdg", HOME: root + "/home" }
  const banWith = async (variables, ...args) => {
    const a = await Program.start(["--name", "a", ...args], { variables })
    t.after(() => a.kill())
    assert.equal(await banned(a), "")
    return ban(a, "ada").finally(() => a.kill())
  }
  for (const [variable, directory] of Object.entries({ STATE_DIRECTORY: "unit", XDG_STATE_HOME: "xdg/rollcall", HOME: "home/.local/state/rollcall" })) {
    await banWith(all)
    assert.equal(readdirSync(`${root}/${directory}`).length, 1)
    all[variable] = ""
  }
  assert.deepEqual(await banWith(all), { unsaved: true })
  const others = [["--cluster-name", "../other"], ["--cluster-name", "rollcall-eu"], ["--tracker", "other"],
    ["--tracker", "third", "--http", "127.0.0.1:0"]]
  for (const args of others) await banWith({ STATE_DIRECTORY: root + "/unit" }, ...args)
  assert.equal(readdirSync(root + "/unit").length, 5)
  for (const made of ["", "/home", "/home/.local", "/home/.local/state"]) assert.equal(statSync(root + made).mode & 0o777, 0o700)
})

test("in a directory that was given, bans and lifts follow a gateway to another address", async t => {
  const directory = newStateDirectory(), port = await freePort()
  const addresses = [`127.0.0.1:${port}`, `localhost:${port}`, "127.0.0.1:0"]
  const at = async (address, use) => {
    const byOption = address === addresses[1] ? ["--state-directory", directory] : []
    const a = await Program.start(["--name", "a", "--http", address, ...byOption], { variables: byOption.length ? {} : { STATE_DIRECTORY: directory } })
    t.after(() => a.kill())
    return use(a).finally(() => a.kill("SIGTERM"))
  }
  await at(addresses[0], async a => { for (const key of ["ada", "bob"]) await ban(a, key) })
  const [first] = readdirSync(directory)
  await at(addresses[1], async a => {
    assert.equal(await banned(a), "ada,bob")
    await send(a, "DELETE", "ada")
  })
  for (const address of addresses) assert.equal(await at(address, banned), "bob")
  writeFileSync(`${directory}/${first}`, '{"rollcall_bans":2}\n')
  await at(addresses[2], async a => {
    assert.equal(await banned(a), "bob")
    await until(() => a.log.includes(first + " cannot be read"), "the warning")
  })
})

// Starts a gateway, and stops it after `use`.
async function visit(t, directory, args, use) {
  const a = await Program.start(["--name", "a", "--state-directory", directory, ...args])
  t.after(() => a.kill())
  return use(a).finally(() => a.kill())
}

test("the file of a former address is removed once later bans prove that its own have ended", async t => {
  const directory = newStateDirectory(), day = 86_400_000, now = Date.now()
  await visit(t, directory, [], a => ban(a, "ada"))
  const former = `${directory}/${readdirSync(directory)[0]}`
  await visit(t, directory, ["--http", "127.0.0.1:0"], a => ban(a, "bob"))
  const latest = readdirSync(directory).map(x => `${directory}/${x}`).find(x => x !== former)
  const line = (key, version) => JSON.stringify({ key, topic: "", version, until: version + day, kept_until: version + day }) + "\n"
  writeFileSync(former, '{"rollcall_bans":1}\n' + line("old", now - 9 * day))
  appendFileSync(latest, line("later", now - 2 * day))
  await visit(t, directory, ["--http", "127.0.0.1:0"], async a => {
    await until(() => !existsSync(former), "the removal")
    assert.equal(await banned(a), "ada,bob")
  })
  assert.doesNotMatch(readFileSync(latest, "utf8"), /"old"/)
})

test("a file of another user counts only in a directory to which no other user can write", { skip: process.getuid() !== 0 }, async t => {
  const directory = newStateDirectory(), own = ["--http", "127.0.0.1:0"]
  await visit(t, directory, own, a => ban(a, "ada"))
  chownSync(`${directory}/${readdirSync(directory)[0]}`, 4001, 4001)
  chmodSync(directory, 0o1777)
  await visit(t, directory, [], async a => {
    assert.equal(await banned(a), "")
    await until(() => a.log.includes("which belongs to another user"), "the warning")
  })
  await assert.rejects(visit(t, directory, own, banned), /it belongs to another user/)
  chmodSync(directory, 0o755)
  for (const args of [own, []]) assert.equal(await visit(t, directory, args, banned), "ada")
})

test("a gateway at another tracker's former address neither takes nor erases that tracker's bans", async t => {
  const directory = newStateDirectory(), http = ["--http", `127.0.0.1:${await freePort()}`]
  await visit(t, directory, [...http, "--tracker", "game"], a => ban(a, "cheater"))
  const path = `${directory}/${readdirSync(directory)[0]}`
  writeFileSync(path, " " + readFileSync(path, "utf8")) // The next ban rewrites an edited file.
  await visit(t, directory, [...http, "--tracker", "chat"], async a => {
    await ban(a, "troll")
    assert.equal(await banned(a), "troll")
    await until(() => a.log.includes("without the bans of another tracker"), "the warning")
  })
  assert.equal(await visit(t, directory, ["--tracker", "game"], banned), "cheater")
})

test("a gateway names a file whose name was cut, and restores its bans after the step that it gives", async t => {
  const directory = newStateDirectory(), ports = [await freePort(), await freePort()]
  const start = async port => {
    const a = await Program.start(["--name", "a", "--cluster-name", "c".repeat(95), "--http", `127.0.0.1:${port}`, "--state-directory", directory])
    t.after(() => a.kill())
    return a
  }
  let a = await start(ports[0])
  await ban(a, "ada")
  await a.stop()
  a = await start(ports[1])
  const step = /without the bans in (\S+), whose name is too long.* rename that file to (bans-[\w.-]+\.jsonl)/
  await until(() => step.test(a.log), "the warning")
  await a.stop()
  const [, from, to] = a.log.match(step)
  renameSync(from, `${directory}/${to}`)
  assert.equal(await banned(await start(ports[1])), "ada")
})

test("in the default directory, a gateway without a file only warns of another one", async t => {
  const variables = { STATE_DIRECTORY: "", XDG_STATE_HOME: newStateDirectory() }
  const ports = [await freePort(), await freePort()], seen = []
  for (const port of [ports[0], ports[1], ports[1]]) {
    const a = await Program.start(["--name", "a", "--http", `127.0.0.1:${port}`], { variables })
    t.after(() => a.kill())
    const keys = await banned(a)
    await ban(a, "of" + ports.indexOf(port))
    await a.stop()
    await a.closed
    seen.push([keys, /saved at another address.*--state-directory/.test(a.log)])
  }
  assert.deepEqual(seen, [["", false], ["", true], ["of1", false]])
})

const faketime = readdirSync("/usr/lib").map(x => `/usr/lib/${x}/faketime/libfaketimeMT.so.1`).find(existsSync)

test("a gateway that starts with a clock that is ahead enforces its bans after the correction", { skip: !faketime }, async t => {
  const directory = newStateDirectory(), clock = directory + ".clock"
  const setClock = offset => {
    writeFileSync(clock + ".new", offset)
    renameSync(clock + ".new", clock)
  }
  const start = async variables => {
    const a = await Program.start(["--name", "a", "--http", "127.0.0.1:0", "--state-directory", directory], { variables })
    t.after(() => a.kill())
    return a
  }
  let a = await start()
  await ban(a, "ada")
  await a.stop()
  setClock("+2h")
  a = await start({
    LD_PRELOAD: faketime, FAKETIME_TIMESTAMP_FILE: clock, FAKETIME_CACHE_DURATION: "1", FAKETIME_DONT_FAKE_MONOTONIC: "1",
    FAKETIME_FORCE_MONOTONIC_FIX: "0", NO_FAKE_STAT: "1", ASAN_OPTIONS: "verify_asan_link_order=0",
  })
  assert.equal(await banned(a), "")
  const ada = await member(a, "room", "ada")
  t.after(() => ada.terminate())
  setClock("+0")
  assert.equal((await ada.hear("phx_close"))[4].reason, "banned")
  await a.kill()
  assert.equal(await banned(await start()), "ada")
})

test("gateways that share a file keep each other's bans when they rewrite it", async t => {
  const start = await restartable(t, ["--http", "127.0.0.1:0"]), a = await start(), b = await start()
  await ban(b, "bob")
  for (let i = 0; i < 200; ++i) await a.ask("ban", { key: "ada", ttl: "1h" })
  assert.ok(readFileSync(start.file(), "utf8").split("\n").length < 100)
  assert.equal(await banned(await start()), "ada,bob")
})

test("the sample of version 1 opens, and a file of another version is left alone", async t => {
  const start = await restartable(t, ["--http", "127.0.0.1:0"])
  cpSync(process.env.ROLLCALL_DOCS + "/../server/test/data/bans-v1", start.directory, { recursive: true })
  assert.deepEqual(await listOf(await start()), [
    { key: "ada", topic: null, expires: 4102444800000 },
    { key: "bob", topic: "room:1", expires: 4102444800000 },
    { key: 'm\uFFFDfcller "zoë"', topic: "a\nb", expires: 4102441260000 },
  ])
  writeFileSync(start.file(), '{"rollcall_bans":2}\n')
  await assert.rejects(start(), /cannot be read \(it is damaged, or of a later release\)/)
  assert.equal(readFileSync(start.file(), "utf8"), '{"rollcall_bans":2}\n')
})

test("the file that release 1.0.0 has written opens whole, also at another address", async t => {
  const sample = process.env.ROLLCALL_DOCS + "/../server/test/data/bans-1.0.0"
  const { bans } = JSON.parse(readFileSync(sample + "/listed.json", "utf8")) // the response of that release
  for (const address of ["127.0.0.1:0", `127.0.0.1:${await freePort()}`]) {
    const start = await restartable(t, ["--http", address])
    cpSync(sample, start.directory, { recursive: true })
    const a = await start()
    assert.deepEqual(await listOf(a), bans)
    assert.doesNotMatch(a.log, /damaged/)
  }
})

test("10,000 bans are saved", async t => {
  const start = await restartable(t), a = await start()
  const cpuSeconds = () => readFileSync(`/proc/${a.child.pid}/stat`, "utf8").split(" ").slice(13, 15).reduce((sum, x) => sum + Number(x), 0) / 100
  const before = cpuSeconds()
  const replies = await Promise.all(Array.from({ length: 10_000 }, (_, i) => a.ask("ban", { key: "user" + i, ttl: "1h" })))
  t.diagnostic(`10,000 bans took ${(cpuSeconds() - before).toFixed(2)} s of CPU time`)
  assert.ok(replies.every(x => x.ok && !x.unsaved))
  await a.kill()
  assert.equal((await listOf(await start())).length, 10_000)
})
