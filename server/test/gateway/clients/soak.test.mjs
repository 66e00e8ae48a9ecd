// Three gateways behind nginx, with real clients and random signals. After each round, every page's
// list must become the truth. SOAK_ROUNDS makes it longer, and SOAK_SEED changes the choices.
import assert from "node:assert/strict"
import { RealtimeClient } from "@supabase/realtime-js"
import { LongPoll, Presence, Program, WebSocket, connect, freePort, until } from "./harness.mjs"
import { documentedProxy, requireProxy } from "./network.mjs"
import test from "./runner.mjs"

requireProxy("nginx")

const topic = "realtime:room", rounds = Number(process.env.SOAK_ROUNDS ?? 3), seed = Number(process.env.SOAK_SEED ?? 1)
let state = seed
const below = n => (state = (state * 48271) % 2147483647) % n
const sleep = ms => new Promise(resolve => setTimeout(resolve, ms))

// A page has `mount`, `leave`, `update`, `refs` and `end`. `shown` says whether it is in the room.
function phoenixPage(where, key, transport) {
  const socket = connect(where, { transport, timeout: 10_000 })
  let channel, presence
  const x = {
    key,
    leave() { channel?.leave(); x.shown = false },
    mount() {
      x.leave()
      presence = new Presence(channel = socket.channel(topic, { key }))
      channel.join()
      x.shown = true
    },
    update() { if (channel.isJoined()) channel.push("update", { n: below(1000) }) },
    refs: () => presence.list().flatMap(p => p.metas.map(m => m.phx_ref)),
    end: () => socket.disconnect(),
  }
  return x
}

function realtimePage(where, key) {
  const client = new RealtimeClient(`ws://${where.http}/socket`, { transport: WebSocket, params: { apikey: "any" }, reconnectAfterMs: () => 100 })
  const channel = client.channel("room", { config: { presence: { key } } }).on("presence", { event: "sync" }, () => {})
  const track = () => channel.track({ n: below(1000) }).then(result => { x.tracked = result === "ok" })
  const x = {
    key, shown: true, leave() {}, mount() {},
    update() { if (channel.state === "joined") track() },
    refs() {
      if (!x.tracked && channel.state === "joined") { x.tracked = true; track() } // a draining gateway has rejected it
      return Object.values(channel.presenceState()).flat().map(m => m.presence_ref)
    },
    end: () => client.disconnect(),
  }
  channel.subscribe(status => status === "SUBSCRIBED" && track())
  return x
}

test(`every list becomes the truth after each of ${rounds} rounds of seed ${seed}`, async t => {
  const places = []
  for (const name of "abc") places.push({ name, listen: "127.0.0.1:" + await freePort(), http: "127.0.0.1:" + await freePort() })
  const start = x => Program.start(["--name", x.name, "--listen", x.listen, "--http", x.http, "--drain-on-terminate", "2s", "--no-tokens",
    ...places.flatMap(other => other === x ? [] : ["--seed", other.listen])])
  const all = await Promise.all(places.map(start))
  t.after(() => Promise.all(all.map(x => x.kill())))
  const proxy = await documentedProxy(t, "nginx", all)
  const pages = Array.from({ length: 15 }, (_, i) => i % 5 === 4 ? realtimePage(proxy, "p" + i) : phoenixPage(proxy, "p" + i, i % 5 === 3 ? LongPoll : WebSocket))
  t.after(() => pages.forEach(x => x.end()))
  pages.forEach(x => x.mount())

  for (let round = 0; round < rounds; ++round) {
    const victim = below(3), signal = ["SIGTERM", "SIGKILL", "SIGSTOP"][(round + seed) % 3]
    const fault = (async () => {
      await sleep(below(1500))
      if (signal !== "SIGSTOP") {
        await all[victim].kill(signal)
        all[victim] = await start(places[victim])
        return
      }
      all[victim].child.kill(signal)
      await sleep(below(4000))
      all[victim].child.kill("SIGCONT")
    })()
    for (let step = 0; step < 200; ++step) {
      const x = pages[below(pages.length)], choice = below(10)
      if (choice < 2) x.mount()
      else if (choice < 3) x.leave()
      else x.update()
      await sleep(10)
    }
    await fault
    const present = pages.filter(x => x.shown)
    let wrong
    await until(async () => {
      const lists = present.map(x => x.refs().sort().join())
      const { presences } = await all[0].ask("list", { topic })
      const truth = presences.map(p => p.ref).sort().join()
      wrong = present.filter((_, i) => lists[i] !== truth).map(x => x.key)
      if (presences.map(p => p.key).join() !== present.map(x => x.key).sort().join()) wrong.push("the tracker")
      return wrong.length === 0
    }, "rest").catch(() => assert.fail(`after ${signal} in round ${round}, these stay wrong: ${wrong}`))
  }
})
