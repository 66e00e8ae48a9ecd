// Starts gateways as real processes, and connects the real client to them.
import { AsyncLocalStorage } from "node:async_hooks"
import { spawn } from "node:child_process"
import { createHmac, sign } from "node:crypto"
import { createSocket } from "node:dgram"
import { mkdtempSync, readFileSync, readdirSync, rmSync } from "node:fs"
import { createServer } from "node:net"
import { tmpdir } from "node:os"
import { createInterface } from "node:readline"
import { once } from "node:events"
import { Socket, Presence, LongPoll } from "phoenix"
import WebSocket from "ws"

export { Presence, LongPoll, WebSocket }

export const patience = 60_000 // the machine may be loaded; no test measures time
export const ownedByTest = new AsyncLocalStorage() // See runner.mjs.

// Returns the first port of a block that no other test process uses. A process holds its block by
// binding the first port for UDP until it exits. test/support/relay.cpp does the same.
const portsPerBlock = 250
async function claimPortBlock() {
  for (let first = 20_000; first < 32_500; first += portsPerBlock) {
    const socket = createSocket("udp4").bind(first, "127.0.0.1")
    try {
      await once(socket, "listening")
      socket.unref()
      return first
    } catch (error) {
      socket.close()
      if (error.code !== "EADDRINUSE") throw error
    }
  }
  throw new Error("every block of test ports is taken: run fewer tests at once")
}

// Returns a port below those that the system hands out, so that it stays free until it is used.
let portBlock, portsTaken = 0
export async function freePort() {
  const port = await (portBlock ??= claimPortBlock()) + portsTaken++ % portsPerBlock
  const server = createServer().listen(port, "127.0.0.1")
  try {
    await once(server, "listening")
  } catch (error) {
    if (error.code === "EADDRINUSE") return freePort()
    throw error
  }
  await once(server.close(), "close")
  return port
}

// Returns options that put a program's ports into this process's block. Nodes and clients keep dialing
// the port of a program that has ended, and the system may give that port to another test's program.
async function ownPorts(command, args) {
  const result = []
  for (const option of command === "gateway" ? ["--listen", "--http"] : ["--listen"])
    if (!args.includes(option) && !args.includes("--config")) result.push(option, `127.0.0.1:${await freePort()}`)
  // Such a node is to behave as one on port 0, which waits for no peers unless it has seeds.
  if (command === "node" && result.includes("--listen") && !args.some(x => /^--(seed|alone-after)/.test(x)))
    result.push("--alone-after", "0ms")
  // With tokens, `metric` reads the health port.
  if (command === "gateway" && args.some(x => /^--jwt-/.test(x)) && !args.includes("--health"))
    result.push("--health", `127.0.0.1:${await freePort()}`)
  return result
}

// Returns a path at which a gateway can create its state directory.
const states = mkdtempSync(tmpdir() + "/rollcall-state-")
process.on("exit", () => rmSync(states, { recursive: true, force: true, maxRetries: 3 }))
let statesTaken = 0
export const newStateDirectory = () => `${states}/${++statesTaken}`
process.env.STATE_DIRECTORY = newStateDirectory() // for programs that a test starts by itself

// A `rollcall gateway` or `rollcall node` process. `ask` sends an operation and returns its answer.
export class Program {
  static async start(args, { command = "gateway", executable = process.env.ROLLCALL, onOutput, variables } = {}) {
    const program = new Program()
    program.args = args
    const env = { ...process.env, STATE_DIRECTORY: newStateDirectory(), ...variables } // as it is at the call
    const ports = await ownPorts(command, args)
    const all = [...ports, ...args]
    if (all.some(x => /^--jwt-/.test(x)) && all.includes("--health")) program.metrics = all[all.indexOf("--health") + 1]
    program.child = spawn(executable, [command, ...all], { env, stdio: ["pipe", "pipe", "pipe"] })
    ownedByTest.getStore()?.programs.push(program)
    program.log = ""
    program.child.stderr.on("data", chunk => { program.log = (program.log + chunk).slice(-20_000) })
    program.child.stdin.on("error", () => {})
    program.exit = once(program.child, "exit")
    program.closed = once(program.child, "close") // all its output was read
    // It ends with this process, which must not wait for it: a test that fails early leaves it behind.
    for (const x of [program.child, ...program.child.stdio]) x.unref()
    program.waiting = new Map()
    program.next = 1
    program.ready = await program.while_it_runs(new Promise(resolve => {
      createInterface({ input: program.child.stdout }).on("line", line => {
        const x = JSON.parse(line)
        onOutput?.(x, program)
        if (x.event === "ready") resolve(x)
        if (x.id !== undefined) program.waiting.get(x.id)?.(x)
      })
    }), "ready")
    return program
  }
  get http() { return this.ready.http }
  get url() { return "http://" + this.http }
  // Waits for something that the program says, and fails with its log if it ends before.
  while_it_runs(promise, what) {
    const ended = this.closed.then(() => { throw new Error(`ended before ${what}: ${this.log}`) })
    return within(Promise.race([promise, ended]), what)
  }
  ask(op, members = {}) {
    const id = this.next++
    const answer = new Promise(resolve => this.waiting.set(id, resolve))
    this.child.stdin.write(JSON.stringify({ id, op, ...members }) + "\n")
    return this.while_it_runs(answer, `the answer to ${op}`)
  }
  async kill(signal = "SIGKILL") {
    this.child.kill(signal)
    await within(this.exit, `the end after ${signal}`)
  }
  // The other threads keep running until the one that got the signal has had its turn on a CPU.
  async suspend() {
    this.child.kill("SIGSTOP")
    const tasks = `/proc/${this.child.pid}/task`
    const isStopped = id => {
      try { return /\) T /.test(readFileSync(`${tasks}/${id}/stat`, "utf8")) } catch { return true } // It has exited.
    }
    await until(() => readdirSync(tasks).every(isStopped), "all threads have stopped")
  }

  async stop() {
    this.child.stdin.end()
    const timer = setTimeout(() => this.child.kill("SIGKILL"), patience)
    await this.exit
    clearTimeout(timer)
  }
}

export const gateway = (...args) => Program.start(["--name", "a", ...args])

export function within(promise, what, ms = patience) {
  let timer
  const late = new Promise((_, reject) => {
    timer = setTimeout(() => reject(new Error(`${what} did not come in ${ms} ms`)), ms)
  })
  return Promise.race([promise, late]).finally(() => clearTimeout(timer))
}

export async function until(condition, what) {
  const end = Date.now() + patience
  for (;;) {
    const value = await condition()
    if (value) return value
    if (Date.now() > end) throw new Error(`not in time: ${what}`)
    await new Promise(resolve => setTimeout(resolve, 20))
  }
}

export function connect(where, { transport = WebSocket, base = transport === LongPoll ? "http://" : "ws://", ...options } = {}) {
  const socket = new Socket(`${base}${where.http ?? where}/socket`, {
    transport, reconnectAfterMs: () => 100, rejoinAfterMs: () => 100, timeout: patience, ...options,
  })
  ownedByTest.getStore()?.clients.push(() => socket.disconnect())
  socket.connect()
  return socket
}

// Ends a client of version 1, whose timers go on.
export function end(socket) {
  socket.disconnect()
  clearInterval(socket.heartbeatTimer)
  socket.reconnectTimer.reset()
}

// Joins. `reply` is what the server replied: {ok: …} or {error: …}.
export function join(socket, topic, params = {}) {
  const channel = socket.channel(topic, params)
  const presence = new Presence(channel)
  const synced = new Promise(resolve => presence.onSync(() => resolve()))
  const reply = within(new Promise(resolve => {
    channel.join().receive("ok", ok => resolve({ ok })).receive("error", error => resolve({ error }))
  }), `the reply to the join of ${topic}`)
  return { channel, presence, reply, synced }
}

// Joins, and returns why the server refused it. The channel is left: else phoenix.js would join
// again after rejoinAfterMs, and then leave any other channel of the topic first.
export async function refusal(socket, topic, params = {}) {
  const { channel, reply } = join(socket, topic, params)
  const { error } = await reply
  channel.leave()
  return error
}

export const push = (channel, event, payload) => within(new Promise(resolve => {
  channel.push(event, payload).receive("ok", ok => resolve({ ok })).receive("error", error => resolve({ error }))
}), `the reply to ${event}`)

export const keys = presence => presence.list(key => key).sort()
export const metas = (presence, key) => presence.state[key]?.metas ?? []

// Opens a WebSocket without phoenix.js, to send and receive frames directly.
export async function raw(where, { path = "/socket/websocket?vsn=2.0.0", protocols, ...options } = {}) {
  const socket = new WebSocket(`${options.ca ? "wss" : "ws"}://${where.http}${path}`, protocols, options)
  ownedByTest.getStore()?.clients.push(() => socket.terminate())
  const frames = []
  socket.on("message", data => frames.push(JSON.parse(data)))
  socket.closed = new Promise(resolve => socket.on("close", (code, reason) => resolve({ code, reason: reason.toString() })))
  socket.on("error", error => { socket.failed = error })
  await within(new Promise((resolve, reject) => {
    socket.on("open", resolve)
    socket.on("unexpected-response", (_, response) => reject(Object.assign(new Error("refused"), { status: response.statusCode })))
    socket.on("error", reject)
  }), "the upgrade")
  socket.frames = frames
  socket.say = (...frame) => socket.send(JSON.stringify(frame))
  socket.hear = (event, from = 0) => until(() => frames.slice(from).find(f => f[3] === event), `${event} among ${JSON.stringify(frames)}`)
  socket.reply = ref => until(() => frames.find(f => f[3] === "phx_reply" && f[1] === ref), `a reply to ${ref}`)
  return socket
}

// Joins a topic with a raw WebSocket, and waits for the state.
export async function member(where, topic, key) {
  const x = await raw(where)
  x.say("1", "1", topic, "phx_join", { key })
  await x.hear("presence_state")
  return x
}

// Returns the payloads of the frames with this event that a raw WebSocket has received.
export const named = (client, event) => client.frames.filter(f => f[3] === event).map(f => f[4])

export function token(claims, { secret, key, alg = secret ? "HS256" : "RS256" }) {
  const part = x => Buffer.from(JSON.stringify(x)).toString("base64url")
  const text = `${part({ alg, typ: "JWT" })}.${part(claims)}`
  const signature = secret
    ? createHmac("sha256", secret).update(text).digest("base64url")
    : sign("sha256", Buffer.from(text), { key, dsaEncoding: "ieee-p1363" }).toString("base64url")
  return `${text}.${signature}`
}

// Returns the members of a JSON response, and its status. A body that is a string is sent as it is.
export async function ask(where, method, path, body, headers = {}) {
  const answer = await fetch(where.url + path, { method, headers, body: typeof body === "string" ? body : JSON.stringify(body) })
  return { status: answer.status, ...await answer.json() }
}

export const metric = async (where, name) => {
  const text = await (await fetch(`http://${where.metrics ?? where.http}/metrics`)).text()
  const line = text.split("\n").find(x => x.startsWith(name + " ") || x.startsWith(name + "{"))
  return line === undefined ? undefined : Number(line.split(" ").pop())
}
