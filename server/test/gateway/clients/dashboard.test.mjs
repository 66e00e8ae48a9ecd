// The dashboard says only what is true, and keeps what its user has chosen. It runs in Chromium.
import { after, afterEach, before } from "node:test"
import assert from "node:assert/strict"
import { createHmac } from "node:crypto"
import { once } from "node:events"
import { connect as dial, createServer } from "node:net"
import { launchChromium } from "./chromium.mjs"
import { Program, freePort, gateway, token, until } from "./harness.mjs"
import { file } from "./identity.mjs"
import test from "./runner.mjs"

const errors = []
let browser
before(async () => { browser = await launchChromium() })
afterEach(async () => {
  await Promise.all(browser.contexts().map(x => x.close())) // Their pages would keep reconnecting.
  assert.deepEqual(errors.splice(0), [])
})
after(() => browser.close())

async function open(url) {
  const page = await (await browser.newContext({ viewport: { width: 1280, height: 900 } })).newPage()
  page.on("pageerror", e => errors.push(String(e)))
  await page.goto(url)
  return page
}
const text = async (page, selector) => (await page.textContent(selector)).replace(/[\u2068\u2069]/g, "")
async function says(page, selector, wanted) {
  let found
  const fits = () => wanted instanceof RegExp ? wanted.test(found) : found === wanted
  await until(async () => { found = await text(page, selector); return fits() }, `${selector} says ${wanted}`)
    .catch(error => { throw new Error(`${error.message}, but: ${found}`) })
}
const names = page => page.$$eval("#people .name", all => all.map(x => x.textContent).join())
const lists = (page, wanted) => until(async () => await names(page) === wanted, `the page lists ${wanted}`)
const keysIn = async (where, topic) => (await where.ask("list", { topic })).presences.map(x => x.key).join()
const holds = (where, topic, keys) => until(async () => await keysIn(where, topic) === keys, `${topic} has ${keys}`)
async function join(page, room) {
  await page.fill("#topic", room)
  await page.click("#enter")
}

const secret = "0123456789abcdef0123456789abcdef"
const gatewayWithTokens = (...args) => gateway("--jwt-secret-file", file(secret), ...args)
const asEve = (where, topics = { "room:*": ["read", "track"] }) => `${where.url}/?token=${token({ sub: "eve", topics }, { secret })}`

// A proxy that can lose connections as a network does: it drops their bytes, and closes nothing.
async function losingProxy(t, to) {
  const all = new Set(), proxy = { losesNew: false }
  const server = createServer(near => {
    const far = dial(Number(to.http.split(":")[1]), "127.0.0.1"), x = { near, far, isLost: proxy.losesNew }
    all.add(x)
    near.once("data", data => { x.isSocket = /^upgrade: websocket/im.test(data) })
    for (const [from, onward] of [[near, far], [far, near]]) {
      from.on("data", data => x.isLost || onward.write(data)).on("error", () => {})
      from.on("close", () => x.isLost || onward.destroy())
    }
  }).listen(await freePort(), "127.0.0.1")
  await once(server, "listening")
  const close = which => { for (const x of all) if (which(x)) for (const end of [x.near, x.far]) end.destroy() }
  t.after(() => { close(() => true); server.close() })
  const lose = which => { for (const x of all) x.isLost ||= which(x) }
  return Object.assign(proxy, { url: `http://127.0.0.1:${server.address().port}`, lose, close })
}

test("the presences of a down node count, also in rooms that only it had", async () => {
  const a = await gateway()
  const b = await Program.start(["--name", "b", "--seed", a.ready.listen], { command: "node" })
  await a.ask("track", { as: "x", topic: "shared", key: "ada" })
  for (const [topic, count] of [["shared", 5], ["own:1", 200], ["own:2", 60]]) await b.ask("track_many", { as: "x", topic, keys: [0, count] })
  const counts = async () => (await (await fetch(a.url + "/api/cluster")).json()).nodes.map(x => `${x.status} ${x.presences}`).join()
  await until(async () => await counts() === "up 1,up 265", "all presences")
  const page = await open(a.url)
  await b.kill()
  await says(page, "#attention", /it is down.* Its 265 presences are not counted/)
  assert.equal(await counts(), "up 1,down 265")
})

for (const [what, losesHttp] of [["all connections are", true], ["only the socket is", false]])
  test(`after ${what} lost in silence, the page is grey until a socket has answered`, async t => {
    const a = await gateway(), proxy = await losingProxy(t, a)
    await a.ask("track", { as: "ada", topic: "room", key: "ada" })
    const page = await open(proxy.url)
    await lists(page, "ada")
    await says(page, "#health", "1 node, up")
    proxy.losesNew = losesHttp
    proxy.lose(x => losesHttp || x.isSocket)
    await a.ask("track", { as: "bob", topic: "room", key: "bob" })
    await a.ask("kill", { as: "ada" })
    await page.waitForSelector("body.stale")
    await page.evaluate(() => {
      const $ = x => document.querySelector(x)
      globalThis.shownAsLive = new Set()
      new MutationObserver(() => {
        if (!$("body.stale") || $("#health.good")) globalThis.shownAsLive.add($("#people .name").textContent)
      }).observe(document.body, { attributes: true, childList: true, subtree: true })
    })
    if (losesHttp) await says(page, "#refusal-title", /No answer since/)
    proxy.losesNew = false
    proxy.close(x => x.isLost && !x.isSocket)
    await says(page, "#attention", /This page: its connection does not answer/)
    assert.equal(await text(page, "#health"), "Not connected")
    await says(page, "#health", "1 node, up")
    assert.deepEqual(await page.evaluate(() => [...globalThis.shownAsLive]), ["bob"])
    assert.equal(await page.isHidden("#attention"), true)
  })

test("the form no longer says that there is no connection when it is back", async t => {
  const a = await gateway(), proxy = await losingProxy(t, a)
  const page = await open(proxy.url)
  await join(page, "room")
  await says(page, "#join-state", /^You are in room/)
  proxy.losesNew = true
  proxy.close(() => true)
  await says(page, "#join-state", /^There is no connection/)
  await page.click("#leave")
  await says(page, "#join-state", /^There is no connection, so room may list you/)
  proxy.losesNew = false
  proxy.close(() => true)
  await says(page, "#join-state", "You left.")
})

test("the message of a ban names its scope, and goes with a lift or an expiry", async () => {
  const a = await gatewayWithTokens()
  await a.ask("track", { as: "x", topic: "room:1", key: "ada" })
  const page = await open(asEve(a))
  const endings = [ban => a.ask("unban", ban), ban => a.ask("ban", { ...ban, ttl: "100ms" })]
  for (const [topic, message, end] of [
    ["room:1", /^You are banned from room:1 until /, endings[0]],
    ["room:1", /^You are banned from room:1 until /, endings[1]],
    [null, /^You are banned until /, endings[0]],
  ]) {
    await join(page, "room:1")
    await lists(page, "ada,eve")
    await a.ask("ban", { key: "eve", topic, ttl: "1h" })
    for (const place of ["#join-state", "#nobody"]) await says(page, place, message)
    await end({ key: "eve", topic })
    await says(page, "#join-state", "")
    await lists(page, "ada")
    await says(page, "#health", "1 node, up")
    assert.doesNotMatch(await page.innerText("body"), /banned/)
    // Only a list that follows its channel again tells who comes.
    let visitors = 0
    await until(async () => {
      await a.ask("kill", { as: "visitor" })
      await a.ask("track", { as: "visitor", topic: "room:1", key: `${topic} ${endings.indexOf(end)} ${++visitors}` })
      await page.waitForTimeout(300)
      return (await text(page, "#news")).includes(`${topic} ${endings.indexOf(end)}`)
    }, "the news of a visitor")
    await a.ask("kill", { as: "visitor" })
  }
})

test("a reload during a ban keeps the room", async () => {
  const a = await gatewayWithTokens()
  await a.ask("track_many", { as: "x", topic: "room:full", keys: [0, 5] })
  const page = await open(asEve(a))
  await join(page, "room:quiet")
  await holds(a, "room:quiet", "eve")
  await a.ask("ban", { key: "eve", ttl: "1h" })
  await page.reload()
  await says(page, "#refusal-title", /^You are banned until /)
  await a.ask("unban", { key: "eve" })
  await says(page, "#topic-title", /^room:/)
  assert.deepEqual([await text(page, "#topic-title"), await page.inputValue("#topic")], ["room:quiet", "room:quiet"])
})

test("a typed room stays when somebody else joins one, until the user picks another", async () => {
  const a = await gateway()
  const page = await open(a.url)
  await says(page, "#summary", "Nobody is here yet")
  await page.fill("#topic", "my own")
  await a.ask("track", { as: "x", topic: "other", key: "ada" })
  await lists(page, "ada")
  assert.equal(await page.inputValue("#topic"), "my own")
  await page.click("#topics button")
  assert.equal(await page.inputValue("#topic"), "other")
})

test("a refused Join leaves the user in her room", async () => {
  const a = await gatewayWithTokens()
  const page = await open(asEve(a))
  await join(page, "room:1")
  await holds(a, "room:1", "eve")
  const presences = async () => (await a.ask("list", { topic: "room:1" })).presences, before = await presences()
  await a.ask("ban", { key: "eve", topic: "room:closed", ttl: "1h" })
  for (const [room, why] of [["staff", "not in staff: "], ["room:closed", "banned from room:closed "]]) {
    await join(page, room)
    await says(page, "#join-state", new RegExp(`^You are ${why}.* You are in room:1 as eve\\.$`))
    assert.deepEqual(await presences(), before)
    assert.equal(await text(page, "#topic-title"), "room:1")
    await lists(page, "eve")
  }
  await a.ask("unban", { key: "eve", topic: "room:closed" })
  await says(page, "#join-state", "You are in room:1 as eve.")
  await page.click("#enter")
  await holds(a, "room:closed", "eve")
  await holds(a, "room:1", "")
})

test("a refused name leaves the user in her room under the earlier one", async () => {
  const a = await gatewayWithTokens()
  const page = await open(`${a.url}/?token=${token({ topics: { "*": ["read", "track"] } }, { secret })}`)
  await a.ask("ban", { key: "mallory", topic: "room", ttl: "1h" })
  await page.fill("#name", "ada")
  await join(page, "room")
  await says(page, "#join-state", "You are in room as ada.")
  await page.fill("#name", "mallory")
  await page.click("#enter")
  await says(page, "#join-state", "A ban has kept you out of room. You are in room as ada.")
  await holds(a, "room", "ada")
})

test("a guest joins, with or without a name", async () => {
  const a = await gatewayWithTokens("--allow", "read, track on room:* for guests")
  const page = await open(a.url)
  await page.fill("#name", "Ada")
  await join(page, "room:1")
  await says(page, "#join-state", "You are in room:1 as Ada.")
  assert.match(await keysIn(a, "room:1"), /^guest:\w+$/)
  await page.selectOption("#status", "busy")
  await page.click("#enter")
  await says(page, "#people", /Ada.*busy/)
  await page.fill("#name", "")
  await join(page, "room:2")
  await says(page, "#join-state", /^You are in room:2 as guest:\w+\.$/)
})

test("a user whose sub is an integer joins under it, with all its digits", async () => {
  const a = await gatewayWithTokens()
  for (const sub of ["42", "18446744073709551615"]) {
    const signed = ['{"alg":"HS256"}', `{"sub":${sub},"topics":{"*":["read","track"]}}`].map(x => Buffer.from(x).toString("base64url")).join(".")
    const page = await open(`${a.url}/?token=${signed}.${createHmac("sha256", secret).update(signed).digest("base64url")}`)
    await join(page, "room:" + sub)
    await says(page, "#join-state", `You are in room:${sub} as ${sub}.`)
    assert.equal(await keysIn(a, "room:" + sub), sub)
  }
})

test("each number says what it counts, also during a search and beside hidden rooms", async () => {
  const a = await gatewayWithTokens()
  await a.ask("track_many", { as: "x", topic: "staff", keys: [0, 5] })
  const page = await open(asEve(a))
  await says(page, "#summary", "5 people in the cluster. You can see no room.")
  assert.equal(await text(page, "#topics"), "None that you can see.")
  for (let i = 0; i < 9; ++i) await a.ask("track", { as: "x", topic: "room:" + i, key: "ada" })
  await says(page, "#summary", "6 people in the cluster. You can see 9 rooms.")
  await page.fill("#search", "room:3")
  await says(page, "#topics", "room:31")
  await a.ask("track", { as: "x", topic: "room:new", key: "ada" })
  await says(page, "#summary", "6 people in the cluster. You can see 10 rooms.")
})
