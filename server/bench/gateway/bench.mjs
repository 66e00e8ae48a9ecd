// Compares the gateway with socket.io 4 in one task: rooms, joins, leaves, and the list of members.
// Clients and servers share the machine; only CPU time and memory of the server are counted, from
// /proc.
//
//     bench.mjs ROLLCALL [--connections 10000] [--seconds 10] [--only NAME,…]
//
// Prints a JSON line for each row.
import { spawn } from "node:child_process"
import { once } from "node:events"
import { readFileSync } from "node:fs"
import { createInterface } from "node:readline"
import WebSocket from "ws"

const args = process.argv.slice(2)
const program = args.shift()
const option = (name, fallback) => {
  const at = args.indexOf("--" + name)
  return at < 0 ? fallback : args[at + 1]
}
const connections = Number(option("connections", 10_000))
const seconds = Number(option("seconds", 10))
const only = option("only", "")?.split(",").filter(Boolean)
const sleep = ms => new Promise(resolve => setTimeout(resolve, ms))

class Server {
  static async start(name, command, params) {
    const server = new Server()
    server.name = name
    server.child = spawn(command, params, { stdio: ["pipe", "pipe", "inherit"] })
    const [line] = await once(createInterface({ input: server.child.stdout }), "line")
    server.child.stdout.resume()
    Object.assign(server, JSON.parse(line), { name })
    return server
  }
  get memory() { return Number(/VmRSS:\s+(\d+)/.exec(readFileSync(`/proc/${this.pid}/status`, "utf8"))[1]) }
  get cpu() {
    const fields = readFileSync(`/proc/${this.pid}/stat`, "utf8").split(") ")[1].split(" ")
    return (Number(fields[11]) + Number(fields[12])) / 100
  }
  async stop() { this.child.stdin.end(); this.child.kill("SIGTERM"); await once(this.child, "exit") }
}

// One interface for both protocols: join, leave, and received changes.
class Client {
  constructor(server) {
    this.changes = 0
    this.phoenix = server.name === "rollcall"
    this.socket = new WebSocket(`ws://${server.http}${this.phoenix ? "/socket/websocket?vsn=2.0.0" : "/socket.io/?EIO=4&transport=websocket"}`, { perMessageDeflate: false })
    this.socket.on("message", data => this.heard(data.toString()))
    this.socket.on("error", e => { this.failed = e })
    this.open = new Promise((resolve, reject) => {
      this.opened = resolve
      this.socket.on("close", () => reject(this.failed ?? new Error("closed")))
      if (this.phoenix) this.socket.on("open", resolve)
    })
    this.ref = 0
  }
  heard(text) {
    if (this.phoenix) {
      if (text.includes('"presence_diff"')) this.diff(JSON.parse(text)[4])
      return
    }
    if (text[0] === "0") this.socket.send("40")
    else if (text[0] === "2") this.socket.send("3")
    else if (text.startsWith("40")) this.opened()
    else if (text.startsWith("42")) {
      const [event, payload] = JSON.parse(text.slice(2))
      if (event === "diff") this.diff(payload)
    }
  }
  diff({ joins, leaves }) {
    this.changes += Object.keys(joins).length + Object.keys(leaves).length
  }
  join(room, key) {
    const meta = { name: key, status: "online" }
    this.room = room
    if (this.phoenix) {
      this.join_ref = String(++this.ref)
      this.socket.send(JSON.stringify([this.join_ref, this.join_ref, room, "phx_join", { key, meta }]))
    } else this.socket.send("42" + JSON.stringify(["join", room, key, meta]))
  }
  leave() {
    if (this.phoenix) this.socket.send(JSON.stringify([this.join_ref, String(++this.ref), this.room, "phx_leave", {}]))
    else this.socket.send("42" + JSON.stringify(["leave", this.room]))
  }
  close() { this.socket.terminate() }
}

async function open(server, n) {
  const all = []
  for (let i = 0; i < n; i += 200) {
    const some = Array.from({ length: Math.min(200, n - i) }, () => new Client(server))
    await Promise.all(some.map(c => c.open))
    all.push(...some)
  }
  return all
}
const row = x => console.log(JSON.stringify(x))

const benches = {
  // memory of an idle connection in a room of ten
  async idle(server) {
    await (await open(server, 200)).forEach(c => c.close()) // warm
    await sleep(1000)
    const before = server.memory
    const all = await open(server, connections)
    await sleep(2000)
    all.forEach((c, i) => c.join("room:" + Math.floor(i / 10), "k" + i))
    await sleep(5000)
    row({ bench: "idle", server: server.name, connections, kib_per_connection_in_a_room: +((server.memory - before) / connections).toFixed(2) })
    all.forEach(c => c.close())
    await sleep(2000)
  },
  // 50 rooms of 20: every second a tenth of all members leaves and joins again
  async churn(server) {
    const all = await open(server, 1000)
    all.forEach((c, i) => c.join("room:" + i % 50, "k" + i))
    await sleep(3000)
    const from = all.reduce((sum, c) => sum + c.changes, 0), cpu = server.cpu
    let i = 0, began = Date.now(), changes = 0
    while (Date.now() - began < seconds * 1000) {
      for (let n = 0; n < 5; ++n, ++i) {
        const c = all[i * 7 % all.length]
        c.leave()
        c.join(c.room, "k" + i * 7 % all.length)
        changes += 2
      }
      await sleep(50)
    }
    await sleep(2000)
    const delivered = all.reduce((sum, c) => sum + c.changes, 0) - from
    const used = server.cpu - cpu
    row({ bench: "churn", server: server.name, changes, delivered, cpu_s: +used.toFixed(2), cpu_us_per_delivered_change: +(used * 1e6 / delivered).toFixed(2) })
    all.forEach(c => c.close())
    await sleep(2000)
  },
}

for (const [name, run] of Object.entries(benches)) {
  if (only.length && !only.includes(name)) continue
  for (const start of [
    () => Server.start("rollcall", program, ["gateway", "--name", "a", "--max-connections", "20000", "--log-level", "error"]),
    () => Server.start("socket.io", process.execPath, [import.meta.dirname + "/socketio_server.mjs"]),
  ]) {
    const server = await start()
    try { await run(server) } finally { await server.stop() }
  }
}
process.exit(0)
