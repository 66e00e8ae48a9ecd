// A backend follows joins and leaves as server-sent events: GET /api/changes.
import { describe } from "node:test"
import assert from "node:assert/strict"
import http from "node:http"
import https from "node:https"
import { spawn } from "node:child_process"
import { once } from "node:events"
import { readFileSync } from "node:fs"
import { createInterface } from "node:readline"
import { Program, connect, gateway, join, metric, push, token, until, within } from "./harness.mjs"
import { certificate, file } from "./identity.mjs"
import { documentedProxy, installed } from "./network.mjs"
import test from "./runner.mjs"

const secret = "0123456789abcdef0123456789abcdef"

// Collects the events of a stream. `next()` returns them one by one.
function eventsOf(input) {
  const events = []
  let name, taken = 0
  createInterface({ input }).on("error", () => {}).on("line", line => {
    if (line.startsWith("event: ")) name = line.slice(7)
    if (line.startsWith("data: ") && name !== "keepalive") events.push({ name, ...JSON.parse(line.slice(6)) })
  })
  const next = async () => {
    const x = await until(() => events[taken], `event ${taken}, after ${JSON.stringify(events.slice(-3)).slice(0, 1000)}`)
    ++taken
    assert.equal(x.name, x.event)
    return x
  }
  const state = async reason => {
    const { time, ...reset } = await next()
    assert.ok(Number.isInteger(time))
    assert.deepEqual(reset, { name: "reset", event: "reset", reason })
    const all = []
    for (let x = await next(); ; x = await next()) {
      if (x.event === "synced") {
        assert.equal(x.count, all.length)
        return all
      }
      assert.equal(x.event, "present")
      all.push(x)
    }
  }
  return { events, next, state }
}

async function follow(t, where, query, { bearer, ...options } = {}) {
  const client = where.url.startsWith("https") ? https : http
  const headers = bearer ? { authorization: "Bearer " + bearer } : {}
  const request = client.get(`${where.url}/api/changes?${query}`, { agent: false, headers, ...options }).on("error", () => {})
  t.after(() => request.destroy())
  const [response] = await within(once(request, "response"), "the response")
  const closed = new Promise(resolve => response.on("error", () => {}).on("close", resolve))
  return { response, status: response.statusCode, closed, ...eventsOf(response) }
}

const brief = ({ event, topic, key, first, last, reason }) => [event, topic, key, reason, first && "first", last && "last"].filter(Boolean).join(" ")

// Runs the command that the manual shows, for another address.
function documentedCurl(t, url, more = "") {
  const page = readFileSync(process.env.ROLLCALL_DOCS + "/web/backends.md", "utf8")
  const command = page.match(/```sh\n(curl .*)\n/)[1].replace("http://127.0.0.1:4000", url)
  const child = spawn("sh", ["-c", `exec ${command} ${more}`], { stdio: ["ignore", "pipe", "ignore"] })
  t.after(() => child.kill())
  return { exit: once(child, "exit"), ...eventsOf(child.stdout) }
}

describe("server-sent events", { concurrency: true }, () => {
  test("a stream has the state, and then who comes and goes on any node, also if that node dies", async t => {
    const a = await gateway("--pool-size", "4")
    const b = await Program.start(["--name", "b", "--seed", a.ready.listen, "--pool-size", "4"])
    const rooms = ["room:1", "room:2", "room:3", "room:4", "room:5"]
    for (const topic of [...rooms, "other"]) await a.ask("track", { as: "x", topic, key: "eve", meta: { line: "a\n\ndata: b" } })
    const all = await follow(t, a, "prefix=room:"), one = await follow(t, a, "topic=room%3A1")
    assert.match(all.response.headers["content-type"], /^text\/event-stream/)
    assert.deepEqual((await all.state("start")).map(x => x.topic).sort(), rooms)
    assert.deepEqual((await one.state("start")).map(x => x.meta), [{ line: "a\n\ndata: b" }])

    const tab = async () => {
      const socket = connect(b)
      const room = join(socket, "room:1", { key: "ada" })
      await room.reply
      return { socket, ...room, joined: await one.next() }
    }
    const tabs = [await tab(), await tab(), await tab(), await tab()]
    assert.deepEqual(tabs.map(x => brief(x.joined)), ["join room:1 ada first", ...Array(3).fill("join room:1 ada")])
    await push(tabs[0].channel, "update", { status: "away" })
    const update = await one.next()
    assert.deepEqual([update.event, update.meta, update.prev_ref, update.replica], ["update", { status: "away" }, tabs[0].joined.ref, "b"])
    tabs[0].channel.leave()
    assert.equal(brief(await one.next()), "leave room:1 ada untracked")
    tabs[1].socket.disconnect()
    assert.equal(brief(await one.next()), "leave room:1 ada ended")
    await b.kill()
    assert.deepEqual([await one.next(), await one.next()].map(brief), ["leave room:1 ada node_down", "leave room:1 ada node_down last"])

    await a.ask("untrack", { as: "x", topic: "other", key: "eve" })
    // Each stream reads the clock for itself.
    for (const x of one.events.slice(3)) assert.deepEqual({ ...await all.next(), time: x.time }, x)
    await a.ask("untrack", { as: "x", topic: "room:5", key: "eve" })
    assert.equal(brief(await all.next()), "leave room:5 eve untracked last")
    assert.equal(await metric(a, "rollcall_gateway_streams"), 2)
    for (const x of [all, one]) x.response.destroy()
    await until(async () => await metric(a, "rollcall_gateway_streams") === 0, "the gateway notices that the readers are gone")
  })

  test("a user whose gateway is deployed does not go offline", async t => {
    const a = await gateway()
    const b = await Program.start(["--name", "b", "--seed", a.ready.listen, "--drain-on-terminate", "120s"])
    const stream = await follow(t, a, "topic=room"), atB = await follow(t, b, "topic=other")
    await stream.state("start")
    await atB.state("start")
    const before = connect(b), after = connect(a)
    join(before, "room", { key: "ada" })
    assert.equal(brief(await stream.next()), "join room ada first")
    const closed = new Promise(resolve => before.onClose(resolve))
    b.child.kill("SIGTERM")
    await within(closed, "the request to reconnect")
    assert.equal((await atB.next()).error, "shutting_down")
    await b.kill()
    join(after, "room", { key: "ada" })
    assert.deepEqual([await stream.next(), await stream.next()].map(brief), ["join room ada", "leave room ada moved"])
  })

  test("a page that reloads within --leave-grace does not go offline, on whichever gateway it lands", async t => {
    const a = await gateway("--leave-grace", "300s")
    const b = await Program.start(["--name", "b", "--seed", a.ready.listen, "--leave-grace", "300s"])
    const stream = await follow(t, a, "topic=room")
    await stream.state("start")
    const load = where => {
      const socket = connect(where)
      join(socket, "room", { key: "ada" })
      return socket
    }
    let page = load(a)
    assert.equal(brief(await stream.next()), "join room ada first")
    for (const where of [a, b]) {
      page.disconnect()
      await until(async () => await metric(a, "rollcall_gateway_channels") === 0, "the page is gone")
      page = load(where)
      assert.deepEqual([await stream.next(), await stream.next()].map(brief), ["join room ada", "leave room ada untracked"])
    }
  })

  test("a slow reader gets the state again, and one that reads nothing is closed", async t => {
    const a = await gateway("--max-waiting-bytes", "4096", "--send-timeout", "300s")
    const b = await gateway("--send-timeout", "3s")
    const slow = await follow(t, a, "topic=room"), stuck = await follow(t, b, "topic=room")
    const flood = async (where, stream, counter) => {
      await stream.state("start")
      stream.response.pause()
      await where.ask("track", { as: "x", topic: "room", key: "ada" })
      await until(async () => {
        for (let i = 0; i < 10; ++i) await where.ask("update", { as: "x", topic: "room", key: "ada", meta: { text: "x".repeat(50_000) } })
        return await metric(where, counter) > 0
      }, counter)
    }
    await flood(a, slow, "rollcall_gateway_stream_resets_total")
    await a.ask("kill", { as: "x" })
    await a.ask("track", { as: "y", topic: "room", key: "bob" })
    await until(async () => (await (await fetch(a.url + "/api/topics/room")).json()).count === 1, "ada has left")
    slow.response.resume()
    // A busy gateway may fall behind before its reader does, so any number of states may come.
    const known = new Set()
    let resets = 0, synced = false
    while (!synced || !known.has("bob") || known.has("ada")) {
      const x = await slow.next()
      if (x.event === "reset") {
        assert.equal(x.reason, "behind")
        ++resets
        known.clear()
      }
      if (x.event === "leave") known.delete(x.key)
      else if (x.key) known.add(x.key)
      synced = !["reset", "present"].includes(x.event)
    }
    assert.ok(resets > 0)
    await a.ask("kill", { as: "y" })
    await until(() => brief(slow.events.at(-1)) === "leave room bob ended last", "changes follow again")

    await flood(b, stuck, "rollcall_gateway_closed_slow_total")
    assert.equal(await metric(b, "rollcall_gateway_streams"), 0)
  })

  test("a stream needs the permission to read, and ends with its token or its user", async t => {
    const a = await gateway("--jwt-secret-file", file(secret))
    const signed = more => token({ sub: "ada", topics: { "room:*": ["read"], "staff": ["track"] }, ...more }, { secret })
    const refusal = async query => {
      const response = await fetch(`${a.url}/api/changes?${query}`)
      return `${response.status} ${(await response.json()).message}`
    }
    assert.match(await refusal("topic=room:1"), /^401/)
    assert.match(await refusal(`topic=staff&token=${signed()}`), /^403 .*read/)
    assert.match(await refusal(`prefix=r&token=${signed()}`), /^403 .*r\*/)
    assert.match(await refusal(`token=${signed()}`), /^400 .*one topic or one prefix/)

    const lasting = await follow(t, a, "prefix=room:", { bearer: signed() })
    await lasting.state("start")
    // On a busy machine, a token may expire before its request arrives.
    const brieflyValid = await until(async () => {
      const x = await follow(t, a, "prefix=room:", { bearer: signed({ exp: Math.ceil(Date.now() / 1000) + 2 }) })
      return x.status === 200 && x
    }, "a stream")
    await within(brieflyValid.closed, "the end of the token")
    assert.equal(brieflyValid.events.at(-1).error, "unauthorized")
    assert.ok(brieflyValid.response.complete)

    await a.ask("disconnect", { key: "ada" })
    assert.equal((await lasting.next()).error, "disconnected")
    await within(lasting.closed, "the end of the stream")
  })

  test("rules give the permission to follow, to users and to guests", async t => {
    const a = await gateway("--jwt-secret-file", file(secret),
      "--allow", "read on org:{org}:*", "--allow", "read on lobby for guests")
    const status = async (query, org) => (await follow(t, a, query, { bearer: org && token({ sub: "ada", org }, { secret }) })).status
    assert.deepEqual([await status("prefix=org:1:", "1"), await status("prefix=org:2:", "1"), await status("prefix=org:", "*")], [200, 403, 403])
    assert.deepEqual([await status("topic=lobby"), await status("prefix=lobby"), await status("topic=org:1:a")], [200, 403, 403])
  })

  test("a subscription that the tracker rejects ends the stream, and a closed stream frees its subscription", async t => {
    const a = await gateway("--max-subscriptions", "3", "--pool-size", "1")
    const attempt = async () => {
      const x = await follow(t, a, "topic=room")
      return { ...x, first: await x.next() }
    }
    const open = []
    while (open.at(-1)?.first.event !== "end" && open.length < 5) open.push(await attempt())
    assert.equal(open.at(-1).first.error, "limit_reached")
    open[0].response.destroy()
    await until(async () => (await attempt()).first.event === "reset", "there is room again")
  })

  for (const way of ["directly", "with HTTP/1.0", "nginx", "haproxy"]) {
    const isProxy = way === "nginx" || way === "haproxy"
    test(`curl gets each event at once, and the end of the gateway: ${way}`, { skip: isProxy && !installed(way) }, async t => {
      const a = await gateway("--origin", "https://example.org", "--no-tokens")
      const stream = documentedCurl(t, (isProxy ? await documentedProxy(t, way, [a]) : a).url, way === "with HTTP/1.0" ? "--http1.0" : "")
      assert.deepEqual(await stream.state("start"), [])
      await a.ask("track", { as: "x", topic: "room:1", key: "ada" })
      assert.equal(brief(await stream.next()), "join room:1 ada first")
      await a.stop()
      await until(() => stream.events.at(-1).error === "shutting_down", "the event end")
      assert.deepEqual(await within(stream.exit, "the exit of curl"), [0, null])
      assert.deepEqual(await a.exit, [0, null])
    })
  }

  test("a large state arrives whole over TLS", async t => {
    const { ca, keyFile, cert } = certificate()
    const a = await gateway("--http-cert", ca, "--http-key", keyFile, "--max-listed", "100")
    await a.ask("track_many", { as: "x", topic: "room", keys: [0, 5000], meta: {} })
    const stream = await follow(t, { url: "https://" + a.http }, "prefix=", { ca: cert })
    assert.equal(new Set((await stream.state("start")).map(x => x.key)).size, 5000)
  })
})

test("a stream has both halves of each brief visit, so it also continues a list that was read over HTTP", async t => {
  const a = await gateway()
  const request = http.get(a.url + "/api/changes?topic=room")
  t.after(() => request.destroy())
  const { next, state } = eventsOf((await once(request, "response"))[0])
  await state("start")
  const ada = { as: "ada", topic: "room", key: "ada" }, replies = []
  for (let i = 0; i < 50; ++i) replies.push(a.ask("track", ada), a.ask("update", { ...ada, meta: { i } }), a.ask("untrack", ada))
  await Promise.all(replies)
  for (let i = 0; i < replies.length; ++i) assert.equal((await next()).name, ["join", "update", "leave"][i % 3])
})
