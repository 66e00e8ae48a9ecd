// Bare clients for each transport, for suites that make thousands of attempts. A caller is { jwt?, origin? }.
import assert from "node:assert/strict"
import { Agent, request as httpRequest } from "node:http"
import { raw, within } from "./harness.mjs"

let lastId = 0

// With `fetch`, these suites would take much more CPU time.
const agent = new Agent({ keepAlive: true })

export async function http(url, { jwt, origin }, method, path, body) {
  const headers = { ...jwt && { authorization: `Bearer ${jwt}` }, ...origin && { origin } }
  const response = await new Promise((resolve, reject) =>
    httpRequest(`${url}/${path}`, { method, headers, agent }, resolve).on("error", reject).end(JSON.stringify(body)))
  assert.ok(response.statusCode < 429, `${method} ${path}: ${response.statusCode}`)
  let text = ""
  await new Promise((resolve, reject) => response.setEncoding("utf8").on("error", reject).on("close", resolve).on("data", part => {
    if ((text += part).includes("event: synced")) response.destroy()
  }))
  const ok = response.statusCode < 300
  if (response.headers["content-type"].startsWith("application/json")) return { ok, ...JSON.parse(text) }
  return { ok, text }
}

// A connection is { send, close }, where `send` returns whether the reply is "ok". Null: it was rejected.
export async function webSocket(where, path, { origin }) {
  const socket = await raw(where, { path, origin }).catch(error => assert.equal(error.status, 403))
  if (!socket) return null
  const waiting = new Map()
  socket.on("message", data => {
    const x = JSON.parse(data), [, ref, , event, payload] = Array.isArray(x) ? x : [null, x.ref, null, x.event, x.payload]
    if (event === "phx_reply") waiting.get(ref)(payload.status === "ok")
  })
  const send = (topic, event, payload) => within(new Promise(resolve => {
    const ref = `${++lastId}`
    waiting.set(ref, resolve)
    socket.send(JSON.stringify(path.includes("vsn=2") ? ["1", ref, topic, event, payload] : { ref, topic, event, payload }))
  }), `the reply to ${event}`)
  return { send, close: () => socket.terminate() }
}

export async function longPoll(home, through, caller) {
  const path = "socket/longpoll?vsn=2.0.0"
  let { token: session } = await http(home.url, caller, "GET", path)
  const request = (method, body) => http(through.url, {}, method, `${path}&token=${encodeURIComponent(session)}`, body)
  async function send(topic, event, payload) {
    const ref = `${++lastId}`
    assert.equal((await request("POST", ["1", ref, topic, event, payload])).status, 200)
    for (;;) {
      const polled = await request("GET")
      assert.ok(polled.status < 300, JSON.stringify(polled))
      session = polled.token
      const reply = polled.messages?.map(x => JSON.parse(x)).find(x => x[1] === ref && x[3] === "phx_reply")
      if (reply) return reply[4].status === "ok"
    }
  }
  return session ? { send, close() {} } : null
}
