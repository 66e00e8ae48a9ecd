// The simulated client (server/sim/gateway/page.cpp) keeps the same lists as phoenix.js and realtime-js. Here
// ROLLCALL is the program rollcall_gateway_sim.
import test from "node:test"
import assert from "node:assert/strict"
import { execFileSync } from "node:child_process"
import { RealtimeClient } from "@supabase/realtime-js"
import { Presence, Socket } from "phoenix"
import WebSocket from "ws"
import { exitAfterTests } from "./network.mjs"

exitAfterTests()

// Returns a channel of phoenix.js, or the one inside realtime-js, and a function that reads its list.
function mount(topic, realtime) {
  if (!realtime) {
    const channel = new Socket("ws://127.0.0.1/socket", { transport: WebSocket }).channel(topic)
    const presence = new Presence(channel)
    return { channel, refs: () => presence.list().flatMap(x => x.metas.map(m => m.phx_ref)) }
  }
  const client = new RealtimeClient("ws://127.0.0.1/socket", { transport: WebSocket, params: { apikey: "any" } })
  const outer = client.channel(topic.replace("realtime:", ""))
  return { channel: outer.channelAdapter.getChannel(), refs: () => Object.values(outer.presenceState()).flat().map(m => m.presence_ref) }
}

// With the seeded bug, stale diffs are held back and applied after the state.
for (const options of [[], ["--canary", "stale_diffs"]])
  test(`the real packages have the simulated client's list after each frame ${options.join(" ")}`, () => {
    let recording
    try {
      recording = execFileSync(process.env.ROLLCALL, ["--record", "--seeds", "60", ...options], { maxBuffer: 1 << 28 })
    } catch (error) {
      if (options.length === 0) throw error
      recording = error.stdout
    }
    const channels = new Map(), compared = { true: 0, false: 0 }
    let seed
    for (const x of recording.toString().split("\n").filter(line => line.startsWith("{")).map(line => JSON.parse(line))) {
      const name = `${x.page} ${x.topic}`
      seed = x.seed ?? seed
      if (x.mount) channels.set(name, mount(x.topic, x.realtime))
      if (x.join_ref) channels.get(name).channel.joinPush.ref = x.join_ref
      if (!x.frame) continue
      const { channel, refs } = channels.get(name)
      channel.socket.onConnMessage({ data: JSON.stringify(x.frame) })
      assert.deepEqual(refs().sort(), x.refs, `seed ${seed}, ${name}, after ${JSON.stringify(x.frame)}`)
      ++compared[x.realtime]
    }
    assert.ok(compared.true > 300 && compared.false > 300, JSON.stringify(compared))
  })
