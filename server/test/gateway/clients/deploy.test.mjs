// The rolling restart of docs/operating/deploying.md: three gateways behind the manual's nginx, with TLS and tokens.
import test from "node:test"
import assert from "node:assert/strict"
import { setTimeout as sleep } from "node:timers/promises"
import { RealtimeClient } from "@supabase/realtime-js"
import { EventSource } from "eventsource"
import { Presence, Socket } from "phoenix"
import { Program, WebSocket, freePort, join, keys, token, until, within } from "./harness.mjs"
import { Provider, SigningKey, certificate, file, manualBlocks } from "./identity.mjs"
import { documentedProxy, exitAfterTests, requireProxy } from "./network.mjs"
import { languages, lastSeenReader } from "./readers.mjs"

exitAfterTests()
requireProxy("nginx")

const rounds = 10
const tls = certificate(), origin = "https://example.org", secret = "0123456789abcdef".repeat(2)
const signed = claims => token({ aud: "app", exp: Math.floor(Date.now() / 1000) + 3600, ...claims }, { secret })
const backend = signed({ role: "service_role" }), headers = { authorization: "Bearer " + backend }
const settings = ["--origin", origin, "--trusted-proxy", "127.0.0.1", "--jwt-secret-file", file(secret),
  "--config", file(manualBlocks("Rules")[0] + "allow = read, track on realtime:online\n")]
const api = (at, path, options) => (at.fetch ?? fetch)(`${at.url}/api/${path}`, { headers, ...options })

class PageSocket extends WebSocket {
  constructor(url, protocols) { super(url, protocols, { ca: tls.cert, origin }) }
}

function eventSource(t, proxy, topic) {
  const source = new EventSource(`${proxy.url}/api/changes?topic=${topic}&token=${backend}`, { fetch: proxy.fetch })
  t.after(() => source.close())
  return source
}

const names = (prefix, count) => Array.from({ length: count }, (_, i) => prefix + i)
const listedAt = async (x, topic) => (await (await api(x, `topics/${topic}`)).json()).presences.map(p => p.key).sort()
const ready = x => until(async () => (await fetch(x.url + "/ready")).ok, "a gateway is ready")

async function cluster(t, { seedCount = 3, args = [], executable } = {}) {
  const address = async () => `127.0.0.1:${await freePort()}`
  const seeds = [await address(), await address(), await address()], all = []
  t.after(() => Promise.all(all.map(x => x.stop())))
  // The drain is longer than the default only because the machine may be loaded.
  for (const [i, listen] of seeds.entries())
    all.push(await Program.start(["--name", "web" + i, "--listen", listen, "--http", await address(), "--drain-on-terminate", "30s",
      ...settings, ...args, ...seeds.slice(0, seedCount).flatMap(x => ["--seed", x])], { executable }))
  for (const x of all) await ready(x)
  return all
}

// Returns a function that renews all of them, and checks that none is lost.
async function createLeases(where, topic, devices) {
  const leases = await Promise.all(devices.map(async key => {
    const body = JSON.stringify({ key, ttl: "10min" })
    return (await (await api(where, `topics/${topic}/presences`, { method: "POST", body })).json()).lease
  }))
  return at => Promise.all(leases.map(async lease => {
    const response = await api(at, `leases/${lease}`, { method: "PUT" })
    assert.equal(response.status, 200, await response.text())
  }))
}

// Starts the gateways from `executable`, and replaces them with this build in that order. Then it replaces those in
// `rollback` with `executable` again.
async function restartInOrder(t, order, executable, rollback = []) {
  const all = await cluster(t, { executable }), proxy = await documentedProxy(t, "nginx", all, tls), topic = "realtime:online"
  const [phoenix, realtime, devices] = ["phoenix", "realtime", "device"].map(x => names(x, 6))
  const everybody = [...phoenix, ...realtime, ...devices], complete = new Set(), wrong = []
  const shows = (viewer, list) => {
    const missing = everybody.filter(x => !list.includes(x))
    if (missing.length === 0) complete.add(viewer)
    else if (complete.has(viewer)) wrong.push(`${viewer} lacks ${missing}`)
  }

  // Both libraries reconnect after their default delays.
  for (const key of phoenix) {
    const socket = new Socket(`wss://${proxy.http}/socket`, { transport: PageSocket, authToken: signed({ sub: key }) })
    t.after(() => socket.disconnect())
    socket.connect()
    const { presence } = join(socket, topic, { key })
    presence.onSync(() => shows(key, keys(presence)))
  }
  for (const key of realtime) {
    const client = new RealtimeClient(`wss://${proxy.http}/socket`, { transport: PageSocket, params: { apikey: signed({ sub: key }) } })
    t.after(() => client.disconnect())
    const channel = client.channel("online", { config: { presence: { key } } })
    channel.on("presence", { event: "sync" }, () => shows(key, Object.keys(channel.presenceState())))
      .subscribe(status => status === "SUBSCRIBED" && channel.track({}))
  }
  const renewLeases = await createLeases(proxy, topic, devices)
  const readers = languages.map(language => lastSeenReader(t, language, proxy.url, topic, { token: backend, ca: tls.ca }))
  const source = eventSource(t, proxy, topic), streamed = new Set()
  for (const name of ["present", "join"]) source.addEventListener(name, ({ data }) => streamed.add(JSON.parse(data).key))
  const allCaughtUp = () => until(() => complete.size === phoenix.length + realtime.length && streamed.size === everybody.length
    && readers.every(x => x.rows.length >= everybody.length), "all see everybody")
  await allCaughtUp()

  complete.add("a ready gateway")
  for (const [step, i] of [...order, ...rollback].entries()) {
    await all[i].kill("SIGTERM")
    await ready(all[i] = await Program.start(all[i].args, step < order.length ? {} : { executable }))
    shows("a ready gateway", await listedAt(all[i], topic))
    assert.deepEqual(wrong, [], `restart ${step}`)
    if (i === Math.floor(step / all.length) % all.length) await renewLeases(proxy)
  }

  // A newcomer shows that all pages and backends are still following.
  complete.clear()
  everybody.push("newcomer")
  await createLeases(proxy, topic, ["newcomer"])
  await allCaughtUp()
  await renewLeases(proxy)
  for (const { rows } of readers) assert.deepEqual(rows.filter(([, lastSeen]) => lastSeen !== null), [])
}

test("ten rolling restarts show nobody as offline, and lose no lease",
  t => restartInOrder(t, Array.from({ length: 3 * rounds }, (_, i) => i % 3)))

// OLDER_ROLLCALL names the `rollcall` program of the previous release. New gateways restart beside it, too.
const older = process.env.OLDER_ROLLCALL
test("a rolling upgrade and its rollback show nobody as offline, and lose no lease", { skip: !older },
  t => restartInOrder(t, [0, 0, 1, 0, 1, 2], older, [0, 1, 2]))

// Runs the quickstart's script, and then a recipe. Only its socket differs. Returns the page's objects.
function manualPage(proxy, key, authToken, recipe = "") {
  const script = manualBlocks("Quickstart", "web/first-steps.md")[0].match(/phoenix\.mjs"\n([^]*)<\/script>/)[1]
  class ProxiedSocket extends Socket {
    constructor(_, options) { super(`wss://${proxy.http}/socket`, { ...options, transport: PageSocket, authToken }) }
  }
  return new Function("Socket", "Presence", "prompt", "document", `${script}${recipe}return { socket, channel, presence }`)(
    ProxiedSocket, Presence, () => key, { querySelector: () => ({}) })
}

// DEPLOY_ROUNDS sets the number of rolling restarts.
for (const seedCount of [1, 3])
  test(`with ${seedCount} of 3 gateways as seeds, a deploy gives no wrong answer while tabs open and close`, async t => {
    const provider = await Provider.start(t, tls), signer = new SigningKey("one"), serveKeys = provider.respond
    provider.keys = [signer.jwk]
    const roomSize = 40, users = names("user", 6), wrong = [], waits = []
    const all = await cluster(t, { seedCount, args: [...provider.options, "--alone-after", "1min", "--max-presences-per-topic", `${roomSize}`] })
    const proxy = await documentedProxy(t, "nginx", all, tls)
    const open = (key, recipe) => manualPage(proxy, key, signer.token({ sub: key }), recipe)
    const pages = users.map(key => open(key, manualBlocks("Set a status", "web/browsers.md")[0]))
    t.after(() => pages.forEach(x => x.socket.disconnect()))
    const notBusy = metasOf => users.filter(key => !metasOf(key)?.length || metasOf(key).some(x => x.status !== "busy"))
    const check = (viewer, metasOf) => wrong.push(...notBusy(metasOf).map(key => `${viewer} has ${key} as ${JSON.stringify(metasOf(key))}`))
    const metasOn = page => key => page.presence.state[key]?.metas
    const metasIn = ({ presences }) => key => presences.filter(x => x.key === key).map(x => x.meta)

    const inFullRoom = pages.map(x => join(x.socket, "room:full"))
    for (const { channel } of inFullRoom)
      channel.joinPush.receive("error", ({ reason }) => reason === "draining" || wrong.push("the full room says " + reason))
    await Promise.all(inFullRoom.map(x => x.reply))
    const renewLeases = await createLeases(proxy, "room:full", names("device", roomSize - users.length))
    for (const x of all) await until(async () => notBusy(metasIn(await x.ask("list", { topic: "room:1" }))).length === 0, "all are busy")
    await until(() => pages.every(x => notBusy(metasOn(x)).length === 0), "all pages show that")
    for (const x of pages) x.presence.onSync(() => check("a page", metasOn(x)))
    const { rows } = lastSeenReader(t, "JavaScript", proxy.url, "room:1", { token: backend, ca: tls.ca })
    await until(() => rows.length === users.length, "the stream")

    let deploying = true, queries = 0
    t.after(() => { deploying = false })
    const repeat = async (pause, step) => { for (; deploying; await sleep(pause)) await step() }
    const visit = async () => {
      const began = performance.now(), tab = open("visitor"), steps = []
      const note = what => () => steps.push(`${what} at ${(performance.now() - began).toFixed()}`)
      tab.socket.onOpen(note("connected"))
      tab.socket.onClose(note("closed"))
      tab.channel.joinPush.receive("ok", note("joined")).receive("error", note("rejected"))
      await within(new Promise(resolve => tab.presence.onSync(resolve)), "the list of a new tab")
      waits.push({ ms: performance.now() - began, steps: steps.join(", ") })
      check("a new tab", metasOn(tab))
      tab.socket.disconnect()
    }
    const traffic = Promise.all([repeat(50, visit), repeat(20, async () => {
      const response = await api(proxy, "topics/room:1")
      ++queries
      if (response.ok) check("a query", metasIn(await response.json()))
      else wrong.push(`a query gets ${response.status}`)
    })])

    for (let round = 0; round < (process.env.DEPLOY_ROUNDS ?? 2); ++round)
      for (const [i, x] of all.entries()) {
        const closedTab = new Socket(`ws://${x.http}/socket`, { transport: WebSocket, authToken: signed({ sub: "gone" }) })
        closedTab.onClose(() => closedTab.disconnect())
        closedTab.connect()
        await join(closedTab, `room:${round}:${i}`).reply
        const lacksKeys = round % 2 === 1 && i === round % all.length
        if (lacksKeys) provider.respond = response => response.writeHead(503).end()
        await x.kill("SIGTERM")
        all[i] = await Program.start(x.args)
        if (lacksKeys) await Promise.all(all.map(visit))
        provider.respond = serveKeys
        await ready(all[i])
        assert.deepEqual(wrong, [], `round ${round}`)
      }
    deploying = false
    await traffic
    await until(() => [...pages, ...inFullRoom].every(x => x.channel.state === "joined"), "all have moved")
    await renewLeases(proxy)
    assert.deepEqual([wrong, rows.filter(([key, lastSeen]) => users.includes(key) && lastSeen !== null)], [[], []])
    waits.sort((a, b) => a.ms - b.ms)
    t.diagnostic(`${queries} queries; ${waits.length} new tabs waited for their list: `
      + `median ${waits[waits.length >> 1].ms.toFixed()} ms, maximum ${waits.at(-1).ms.toFixed()} ms (${waits.at(-1).steps})`)
  })

test("an EventSource behind nginx survives while all gateways are down", async t => {
  const all = await cluster(t), proxy = await documentedProxy(t, "nginx", all, tls), source = eventSource(t, proxy, "online")
  let states = 0, errors = 0
  source.addEventListener("synced", () => ++states)
  await until(() => states > 0, "the state")
  await Promise.all(all.map(x => x.kill("SIGTERM")))
  source.onerror = () => ++errors
  await until(() => errors >= 2 || source.readyState === EventSource.CLOSED, "an attempt without a gateway")
  assert.notEqual(source.readyState, EventSource.CLOSED)
  assert.equal((await api(proxy, "changes?topic=online")).status, 502, "other clients get the status")
  states = 0
  await Promise.all(all.map(async (x, i) => { all[i] = await Program.start(x.args) }))
  await until(() => states > 0, "the state of a new gateway")
})

test("no lease is lost when two of three gateways stop together", async t => {
  const all = await cluster(t), devices = names("device", 30).sort()
  const renewLeases = await createLeases(all[0], "devices", devices)
  for (let round = 0; round < rounds; ++round) {
    const [first, second, survivor] = [0, 1, 2].map(x => (2 * round + x) % 3) // The first one has all leases.
    await Promise.all([all[second].kill("SIGTERM"), sleep(2 * round).then(() => all[first].kill("SIGTERM"))])
    await renewLeases(all[survivor])
    await Promise.all([first, second].map(async i => ready(all[i] = await Program.start(all[i].args))))
    assert.deepEqual([...new Set(await listedAt(all[first], "devices"))], devices)
  }
})

test("a gateway that has crashed and is back confirms removals", async t => {
  const all = await cluster(t)
  await all[1].kill()
  await ready(all[1] = await Program.start(all[1].args))
  const response = await api(all[0], "connections/ada", { method: "DELETE" })
  assert.ok(response.ok)
  assert.deepEqual((await response.json()).unconfirmed ?? [], [])
})
