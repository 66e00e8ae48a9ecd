// Takes the manual's recipes through the ordinary events of a cluster. Three services (server/test/gateway/tour_node.cpp) and two
// gateways share one room. After each event, every recipe must show what the users have done.
import assert from "node:assert/strict"
import { spawn } from "node:child_process"
import { once } from "node:events"
import { readFileSync } from "node:fs"
import { dirname } from "node:path"
import { setTimeout as sleep } from "node:timers/promises"
import { Socket } from "phoenix"
import { Presence, Program, freePort, join, until, within } from "./harness.mjs"
import { manualBlocks, manualFile } from "./identity.mjs"
import { way } from "./network.mjs"
import { languages, lastSeenReader } from "./readers.mjs"
import test from "./runner.mjs"

const bin = dirname(process.env.ROLLCALL)
const printed = (heading, page) => manualBlocks(heading, `web/${page}.md`)[0]
const sorted = all => [...all].sort().join()
const matchOptions = readFileSync(process.env.ROLLCALL_DOCS + "/../examples/match.cpp", "utf8").match(/--leave-grace \w+/)?.[0].split(" ") ?? []

async function becomes(what, measure, wanted) {
  let value
  await until(async () => (value = await measure()) === wanted, what).catch(error => {
    throw new Error(`${error.message}: "${value}" instead of "${wanted}"`)
  })
}

// The processes, and the proxies that all their links pass.
class Cluster {
  services = new Map()
  gateways = new Map()
  proxies = new Map()

  static async of(t, names) {
    const x = new Cluster()
    for (const name of names) x.proxies.set(name, Object.assign(await way(t), { to: await freePort() }))
    t.after(() => Promise.all([...x.services.values(), ...x.gateways.values()].map(one => one.kill())))
    return x
  }
  get seeds() { return [...this.proxies.values()].map(x => x.address) }
  async startService(name) {
    const { to, address } = this.proxies.get(name)
    const x = await Program.start(["--listen", `127.0.0.1:${to}`, name, "rollcall", address, ...this.seeds],
      { command: "node", executable: bin + "/tour_node" })
    x.output = x.log
    x.child.stderr.on("data", text => { x.output += text })
    x.worker = name + x.child.pid // A successor has another key, so it takes nothing over.
    this.services.set(name, x)
  }
  async startGateway(name) {
    const { to, address } = this.proxies.get(name)
    const x = await Program.start(["--name", name, "--listen", `127.0.0.1:${to}`, "--advertise", address, "--link-grace", "15s",
      "--passages=no", "--drain-on-terminate", "1min", ...matchOptions, ...this.seeds.flatMap(seed => ["--seed", seed])])
    this.gateways.set(name, x)
    await until(async () => (await fetch(x.url + "/ready")).ok, "a ready gateway")
  }
  async ask(name, op, key, text) { return (await this.services.get(name).ask(op, { key, text })).result }
  async withoutLinks(meanwhile) {
    for (const x of this.proxies.values()) x.cut()
    await meanwhile()
    for (const x of this.proxies.values()) x.open = true
  }
}

// What the users have done, and the recipes that must show it.
class Tour {
  tabs = new Map() // USER/TAB -> { status }, with the service in `home`, or with a `page`
  devices = new Map() // the service of the newest session
  offline = [] // the users that any recipe has announced as offline since the last check
  serial = 0

  constructor(t, cluster, front) {
    Object.assign(this, { t, cluster, front, ask: cluster.ask.bind(cluster), url: "http://" + front.address })
    this.whoIsOnline = new Function(manualFile("examples/who_is_online.mjs").replace("127.0.0.1:4000", front.address) + "return whoIsOnline")()
  }
  startReaders() { this.readers = languages.map(x => ({ ...lastSeenReader(this.t, x, this.url, "room:1"), name: x, online: new Set() })) }
  serveFrom(name) { this.front.to = Number(this.cluster.gateways.get(name).http.split(":")[1]) }

  async open(id, home, status = "here") {
    this.tabs.set(id, { home, status })
    await this.ask(home, "open", id, status)
  }
  openPage(id) {
    const script = printed("Quickstart", "first-steps").match(/phoenix\.mjs"\n([^]*)<\/script>/)[1].replace("127.0.0.1:4000", this.front.address)
    const key = id.split("/")[0], element = {}
    const page = new Function("Socket", "Presence", "prompt", "document", `${script}${printed("Set a status", "browsers")}return { socket, update }`)(
      Socket, Presence, () => key, { querySelector: () => element })
    join(page.socket, "lobby", { key }) // Its user also plays a match.
    this.t.after(() => page.socket.disconnect())
    this.tabs.set(id, { page, element, status: "busy" })
  }
  async close(id) {
    const { home, page } = this.tabs.get(id)
    this.tabs.delete(id)
    await (page ? page.socket.disconnect() : this.ask(home, "close", id))
  }
  async updateAll() {
    for (const [id, tab] of this.tabs) {
      const status = tab.status = "status" + ++this.serial
      await (tab.page ? tab.page.update({ status }) : this.ask(tab.home, "status", id, status))
    }
  }
  async connectDevice(device, home) {
    this.devices.set(device, home)
    await this.ask(home, "device", device)
  }
  async reconnect(from, to) {
    for (const [id, { home, status }] of this.tabs) if (home === from) await this.open(id, to, status)
    for (const [device, home] of this.devices) if (home === from) await this.connectDevice(device, to)
  }
  async runJobs(name) {
    const jobs = Array.from({ length: 20 }, () => `job${++this.serial}`), x = this.cluster.services.get(name)
    for (const job of jobs) await this.ask(name, "job", job)
    for (const job of jobs) {
      const [result] = await until(() => x.output.match(`${job} (is done|has failed.*)\n`), job)
      assert.equal(result, job + " is done\n")
    }
  }

  // Returns who is online according to an observer's announcements, which must alternate.
  announced(observer, news) {
    observer.online ??= new Set()
    for (const [key, isOnline] of news.slice(observer.read)) {
      assert.notEqual(observer.online.has(key), isOnline, `${key} is announced twice`)
      observer.online[isOnline ? "add" : "delete"](key)
      if (!isOnline) this.offline.push(key)
    }
    observer.read = news.length
    return sorted(observer.online)
  }
  async checkRoom() {
    const tabs = sorted([...this.tabs].map(([id, { status }]) => id.replace(/\/.*/, ":" + status)))
    const users = sorted(new Set([...this.tabs.keys()].map(id => id.split("/")[0])))
    for (const [name, x] of this.cluster.services) {
      await becomes(`the copy of ${name}`, () => this.ask(name, "view"), tabs)
      const news = () => [...x.output.split("the announcements begin").at(-1).matchAll(/^(\w+) is o(n|ff)line$/gm)].map(([, key, end]) => [key, end === "n"])
      await becomes(`the announcements of ${name}`, () => this.announced(x, news()), users)
    }
    for (const x of this.readers)
      await becomes(`last seen in ${x.name}`, () => this.announced(x, x.rows.map(([key, time]) => [key, time === null])), users)
    for (const { element } of this.tabs.values())
      if (element) await becomes("a page", () => element.textContent, users.replaceAll(",", ", "))
    await becomes("who is online", () => this.whoIsOnline("room:1").then(sorted, String), users)
  }
  async checkRequests() {
    const { services } = this.cluster
    for (const [name, x] of services) await this.ask(name, "work", x.worker)
    for (const name of services.keys()) {
      await becomes("the sessions of devices", () => this.ask(name, "count", "devices"), `${this.devices.size}`)
      for (const [device, home] of this.devices)
        await becomes(`a command to ${device}`, () => this.ask(name, "command", device, "start"), "start done on node " + home)
      await becomes("the replies of all workers", () => this.ask(name, "ask_all"), [...services.values()].map(x => x.worker).sort().join(""))
    }
    await this.runJobs("a")
    for (const level of ["15", "100"])
      await becomes("the battery", async () => {
        await this.ask("b", "battery", "sensor", level)
        return (await (await fetch(this.url + "/api/topics/fleet:sensors")).json()).presences.map(x => x.meta.battery).join()
      }, level)
  }
  async event(name, happen, mayGoOffline = []) {
    this.t.diagnostic(name)
    await happen()
    await this.checkRoom()
    await this.checkRequests()
    assert.deepEqual(this.offline.splice(0).filter(x => !mayGoOffline.includes(x)), [], `users went offline in: ${name}`)
  }
  usersOf(name) { return [...this.tabs].filter(([, x]) => x.home === name).map(([id]) => id.split("/")[0]) }
}

function startMatch(t, seeds) {
  const child = spawn(bin + "/example_match", seeds, { stdio: ["pipe", "pipe", "ignore"] }), x = { output: "", exit: once(child, "exit") }
  child.stdout.on("data", text => { x.output += text })
  t.after(() => child.kill("SIGKILL"))
  return x
}

test("each recipe does its job through the ordinary events of a cluster", async t => {
  const cluster = await Cluster.of(t, ["a", "b", "c", "web1", "web2"]), tour = new Tour(t, cluster, await way(t))
  const { ask } = tour
  await tour.event("the start", async () => {
    await Promise.all([cluster.startService("a"), cluster.startService("b"), cluster.startGateway("web1")])
    tour.serveFrom("web1")
    tour.startReaders()
    for (let i = 0; i < 10; ++i) {
      await tour.open(`user${i}/1`, "ab"[i % 2])
      await tour.connectDevice(`pump${i}`, "ab"[i % 2])
    }
    for (const id of ["ada/1", "bob/1"]) tour.openPage(id)
  })
  await tour.event("updates", () => tour.updateAll())
  await tour.event("nodes that start late", () => Promise.all([cluster.startService("c"), cluster.startGateway("web2")]))
  await tour.event("second tabs", async () => {
    await tour.open("user0/2", "c")
    tour.openPage("ada/2")
  })
  await tour.event("a link drop", () => cluster.withoutLinks(async () => {
    await tour.updateAll()
    await sleep(300)
    tour.command = ask("a", "command", "pump1", "start")
    await sleep(1500)
  }))
  assert.doesNotMatch(await tour.command, /offline/)

  const match = startMatch(t, cluster.seeds)
  await becomes("the match", () => match.output, "table-1: ada and bob\n")
  await tour.event("reloads, and first tabs that close", async () => {
    for (const id of ["ada/1", "bob/1", "user0/1", "user1/1"]) await tour.close(id)
    await sleep(300)
    tour.openPage("bob/2")
    await tour.open("user1/2", "c")
  }, ["user1"]) // A service has no grace.

  for (const [name, next] of ["ab", "bc", "ca"])
    await tour.event(`the deploy of ${name}`, async () => {
      const old = cluster.services.get(name)
      // The worker of b stays listed, as if that service had left this step out.
      if (name !== "b") await Promise.all([tour.runJobs(next), ask(name, "retire")])
      await ask(name, "drain")
      await old.stop()
      assert.deepEqual(await old.exit, [0, null], old.log)
      await cluster.startService(name)
      await tour.reconnect(name, next)
    })
  for (const [name, next] of [["web1", "web2"], ["web2", "web1"]])
    await tour.event(`the deploy of ${name}`, async () => {
      tour.serveFrom(next)
      await cluster.gateways.get(name).kill("SIGTERM")
      await cluster.startGateway(name)
      await tour.updateAll()
    })
  assert.equal(match.output, "table-1: ada and bob\n")
  const twin = startMatch(t, cluster.seeds)
  assert.deepEqual(await within(Promise.race([match.exit, twin.exit]), "the exit of a match without a tracker"), [1, null])

  await tour.event("a crash", async () => {
    await tour.open("stranded/1", "a")
    await tour.checkRoom()
    tour.serveFrom("web2")
    await Promise.all([cluster.services.get("a").kill(), cluster.gateways.get("web1").kill()])
    tour.tabs.delete("stranded/1")
    await tour.reconnect("a", "b")
    await cluster.startService("a")
  }, ["stranded", "ada", "bob", ...tour.usersOf("a")])
  await tour.event("the restart of a shard", async () => {
    await ask("b", "kill", "shard")
    await tour.updateAll()
  })
  await tour.event("the restart of a tracker", async () => {
    const b = cluster.services.get("b"), before = b.output.length
    await ask("b", "kill", "tracker")
    await until(() => b.output.includes("the announcements begin", before), "the new announcer")
    Object.assign(b, { online: new Set(), read: 0 })
    await tour.reconnect("b", "b")
  }, tour.usersOf("b"))
  await tour.event("old claims that a shard restores after their devices have moved", () => cluster.withoutLinks(async () => {
    for (const device of tour.devices.keys()) await tour.connectDevice(device, "c")
    await ask("b", "kill", "shard")
    await becomes("the old claims", () => ask("b", "count", "devices"), `${tour.devices.size}`)
  }))
})

test("the service recovers from the exits of its parts in every order", async t => {
  const cluster = await Cluster.of(t, ["a", "b"])
  await Promise.all(["a", "b"].map(x => cluster.startService(x)))
  await cluster.ask("a", "open", "ada/1", "here")
  let serial = 0
  const recovery = async () => {
    await cluster.ask("a", "status", "ada/1", `${++serial}`)
    for (const name of "ab") await becomes(`the copy of ${name}`, () => cluster.ask(name, "view"), "ada:" + serial)
  }
  for (const order of ["nst", "nts", "snt", "stn", "tns", "tsn"])
    for (const oneAtATime of [true, false]) {
      for (const letter of order) {
        await cluster.ask("a", "kill", { n: "node", s: "shard", t: "tracker" }[letter])
        if (letter !== "s") await cluster.ask("a", "open", "ada/1", "here") // Her session has exited, so she reconnects.
        if (oneAtATime) await recovery()
      }
      await recovery()
    }
})

function startSkeleton(t, ...options) {
  const child = spawn(bin + "/example_service", ["--rollcall.node-name=a", ...options]), x = { child, output: "", exit: once(child, "close") }
  for (const stream of [child.stdout, child.stderr]) stream.on("data", text => { x.output += text })
  t.after(() => child.kill("SIGKILL"))
  return x
}

test("the skeleton exits with the reason if its port is in use", async t => {
  const x = startSkeleton(t, "--rollcall.listen=" + (await way(t)).address)
  assert.deepEqual(await within(x.exit, "the exit"), [1, null])
  assert.match(x.output, /^cannot_listen/m)
})

test("the skeleton gives up if its name is in use", async t => {
  const first = startSkeleton(t)
  const [, address] = await until(() => first.output.match(/listens at (.*)\n/), "the first node")
  const twin = startSkeleton(t, `--rollcall.seeds=["${address}"]`)
  assert.deepEqual(await within(twin.exit, "the exit"), [1, null])
  assert.match(twin.output, /name_in_use/)
})
