// The page, in a real browser: Debian's Chromium, driven by playwright-core.
//
// With ROLLCALL_SCREENSHOTS=FOLDER it leaves the pictures of the README there.
import { after, afterEach, before } from "node:test"
import assert from "node:assert/strict"
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs"
import { createRequire } from "node:module"
import { tmpdir } from "node:os"
import { join as path } from "node:path"
import { launchChromium } from "./chromium.mjs"
import { Program, freePort, gateway, token, until } from "./harness.mjs"
import test from "./runner.mjs"

const require = createRequire(import.meta.url)
const axe = readFileSync(require.resolve("axe-core/axe.min.js"), "utf8")

let browser
before(async () => { browser = await launchChromium() })
afterEach(() => Promise.all(browser.contexts().map(x => x.close()))) // Their pages would keep reconnecting.
after(() => browser.close())

// Opens the page. `errors` gets what its scripts report.
async function open(url, { errors = [], ...options } = {}) {
  const page = await (await browser.newContext({ viewport: { width: 1280, height: 900 }, ...options })).newPage()
  page.on("pageerror", e => errors.push(String(e)))
  page.on("console", m => m.type() === "error" && errors.push(m.text()))
  await page.goto(url)
  return page
}
const text = async (page, selector) => (await page.textContent(selector)).replace(/[\u2068\u2069]/g, "")
const names = page => page.$$eval("#people .name", all => all.map(x => x.textContent).join())
const shows = (page, selector, wanted) => until(async () => (await text(page, selector)).includes(wanted), `${selector} shows ${wanted}`)
const join = async (page, name, room) => {
  await page.fill("#name", name)
  if (room) await page.fill("#topic", room)
  await page.click("#enter")
}

const phone = { viewport: { width: 360, height: 740 } }
const listed = async (where, topic) => (await where.ask("list", { topic })).presences.map(x => `${x.key} ${x.meta.status}`).join()

const secret = "0123456789abcdef0123456789abcdef"
async function gatewayWithTokens(t) {
  const folder = mkdtempSync(path(tmpdir(), "rollcall-"))
  t.after(() => rmSync(folder, { recursive: true }))
  writeFileSync(path(folder, "secret"), secret)
  const a = await gateway("--jwt-secret-file", path(folder, "secret"))
  return a
}
// Returns the dashboard's address with the token of docs/web/first-steps.md.
const asEve = where => `${where.url}/?token=${token({ sub: "eve", topics: { "*": ["read", "track"] } }, { secret })}`

test("two tabs see each other, one closes, and the page follows", async () => {
  const a = await gateway()
  const errors = []
  const ada = await open(a.url, { errors }), eve = await open(a.url, { errors, colorScheme: "dark" })
  await shows(ada, "#nobody", "Nobody is in any room")
  await join(ada, "ada", "room:lobby")
  await until(async () => await names(eve) === "ada", "eve sees ada without a click")
  await join(eve, "eve")
  await until(async () => await names(ada) === "ada,eve", "ada sees eve")
  await shows(ada, "#news", "eve joined.")
  await ada.selectOption("#status", "busy")
  await ada.click("#enter")
  await shows(eve, "#people", "busy")
  await shows(ada, "#summary", "2 people in the cluster. You can see 1 room.")

  for (const [page, scheme] of [[ada, "light"], [eve, "dark"]]) {
    await page.evaluate(axe)
    const found = await page.evaluate(() => axe.run())
    const serious = found.violations.filter(v => v.impact === "serious" || v.impact === "critical")
    assert.deepEqual(serious.map(v => `${v.id}: ${v.nodes[0].html}`), [], `accessibility, ${scheme}`)
  }
  // The list follows the room while this tab leaves it, and comes again.
  await eve.click("#leave")
  await until(async () => await names(ada) === "ada" && await names(eve) === "ada", "eve has left, and still watches")
  await eve.click("#enter")
  await until(async () => await names(ada) === "ada,eve" && await names(eve) === "ada,eve", "eve is back")
  await eve.context().close()
  await until(async () => await names(ada) === "ada", "eve's tab is closed: she leaves")
  assert.deepEqual(errors, [])
})

test("the fullest room is open, and people are shown as people", async () => {
  const a = await gateway()
  const b = await Program.start(["--name", "b", "--seed", a.ready.listen], { command: "node" })
  const track = (as, topic, key, meta) => a.ask("track", { as, topic, key, meta })
  for (let i = 0; i < 10; ++i) await track(`tab${i}`, "room:quiet", "17", { user: { id: 17, name: "Grace Hopper" }, status: "away" })
  const name = "Wolfeschlegelsteinhausenbergerdorff-Featherstonehaugh von und zu Hohenlohe"
  await track("w", "room:full", "1", { name, avatar: "data:image/png;base64,AAAA", online_at: "1700000000" })
  await track("x", "room:full", "2", { name: "<img src=x onerror=alert(1)>", status: "<b>busy</b>" })
  await b.ask("track", { as: "y", topic: "room:full", key: "محمد", meta: { role: "admin", nested: { a: [1] } } })
  const errors = []
  const page = await open(a.url, { errors })
  await until(async () => (await names(page)).includes(name), "people are there without a click")
  // Ten tabs are one person, so the other room is the fullest.
  await shows(page, "#topic-title", "room:full")
  await shows(page, "#topic-count", "3 people")
  assert.equal((await names(page)).includes("<img src=x onerror=alert(1)>"), true, "markup stays text")
  const lines = await page.$$eval("#people .name", all => all.map(x => Math.round(x.getBoundingClientRect().height / parseFloat(getComputedStyle(x).lineHeight))))
  assert.ok(lines.every(n => n <= 3), `no name is torn apart: ${lines}`)
  await page.click('#topics button:has-text("room:quiet")')
  await until(async () => await names(page) === "Grace Hopper", "the other room")
  await shows(page, "#topic-count", "1 person, 10 connections")
  await shows(page, "#people .line", "away")
  await page.click("#people summary")
  await shows(page, "#people pre", '"id": 17')

  await b.ask("track_many", { as: "z", topic: "room:many", keys: [0, 5], meta: {} })
  // With a few rooms there is nothing to search for.
  for (let i = 0; i < 8; ++i) await track("other", `other:${i}`, "k", {})
  await page.fill("#search", "room:m")
  await until(async () => (await page.$$eval("#topics button", all => all.map(x => x.textContent))).join() === "room:many5", "the search narrows the list")
  // The presences of a node that is gone are not counted.
  await b.kill()
  await shows(page, "#attention", "it is down")
  await shows(page, "#health", "needs attention")
  await shows(page, "#summary", "4 people") // 1, 2, 17 and k
  assert.equal(await page.$eval("#nodes", x => x.querySelectorAll(".good").length), 1)
  assert.deepEqual(errors.filter(x => !x.includes("data:image")), [])
})

test("names are found where applications keep them, and stand next to their faces", async () => {
  const a = await gateway()
  const uuid = i => `7c9e6679-7425-40de-944b-e07fc1f90a${10 + i}`
  const people = [
    ["ada", { user: "ada", online_at: "2024-05-01T10:00:00Z" }],
    ["bob@example.org", { email: "bob@example.org" }],
    ["Carol Shaw", { firstName: "Carol", lastName: "Shaw", username: "cshaw" }],
    ["Dana Ulery", { email: "d@example.org", user_metadata: { full_name: "Dana Ulery" } }],
    ["edsger", { preferred_username: "edsger", email: "e@example.org" }],
    ["Frances Allen", { user: { id: 6, email: "f@example.org", user_metadata: { name: "Frances Allen" } } }],
    ["Grace", { given_name: "Grace", family_name: "", name: " " }],
    ["hedy@example.org", { username: uuid(50), user: uuid(51), email: "hedy@example.org" }],
    ["José", { info: { name: "José" } }],
    ["דוד לוי", { name: "דוד לוי", status: "away" }],
    ["محمد علي", { name: "محمد علي" }],
  ]
  for (const [i, [, meta]] of people.entries()) await a.ask("track", { as: "x", topic: "room", key: uuid(i), meta })
  const page = await open(a.url)
  await shows(page, "#topic-count", `${people.length} people`)
  assert.deepEqual((await names(page)).split(","), people.map(([name]) => name))
  assert.equal((await text(page, "#people")).split("bob@example.org").length, 2, "a name is not repeated below itself")
  const gaps = await page.$$eval("#people summary", all => all.map(row => {
    const letters = document.createRange()
    letters.selectNodeContents(row.querySelector(".name"))
    return letters.getBoundingClientRect().left - row.querySelector(".face").getBoundingClientRect().right
  }))
  assert.ok(gaps.every(x => x > 0 && x < 20), `pixels between face and name: ${gaps}`)

  await a.ask("track_many", { as: "many", topic: "room", keys: [0, 60], meta: {} })
  await page.fill("#find", "jose")
  await until(async () => await names(page) === "José", "found by name")
  assert.equal(await page.getAttribute("#find", "placeholder"), "Find by name or key")
  await page.fill("#find", "zoe")
  await shows(page, "#nobody", "No name or key here contains “zoe”.")
  assert.equal(await text(page, "#find-note"), "")
})

test("a room beyond the limit is read by pages", async () => {
  const a = await gateway("--max-listed", "100")
  await a.ask("track_many", { as: "x", topic: "room:big", keys: [100, 150], meta: { name: "Ada", status: "online" } })
  const page = await open(a.url)
  await shows(page, "#topic-count", "150 people")
  await shows(page, "#place", "1 to 60 of 150")
  await page.click("#later")
  await shows(page, "#place", "61 to 120 of 150")
  await page.click("#later")
  await shows(page, "#place", "121 to 150 of 150")
  assert.equal(await page.isDisabled("#later"), true)
  await page.click("#earlier")
  await shows(page, "#place", "61 to 120 of 150")
  await page.fill("#find", "k24")
  await until(async () => (await names(page)).split(",").length === 10, "k240 to k249 are found by the begin of the key")
  assert.equal(await page.getAttribute("#find", "placeholder"), "Key begins with…")
  // Everybody here has this name, so the page must not say that nobody has.
  await page.fill("#find", "Ada")
  await shows(page, "#nobody", "No key here begins with “Ada”.")
  await shows(page, "#find-note", "not at names")
})

test("nothing looks alive while the gateway is silent", async () => {
  const a = await gateway()
  await a.ask("track", { as: "x", topic: "room", key: "ada", meta: { status: "online" } })
  const page = await open(a.url)
  await until(async () => await names(page) === "ada", "ada")
  await shows(page, "#health", "1 node, up")
  await a.suspend()
  await page.waitForSelector("body.stale")
  assert.match(await text(page, "#refusal-title"), /No answer since/)
  assert.equal(await text(page, "#health"), "Not connected")
  assert.equal(await names(page), "ada", "what was known stays, in grey")
  a.child.kill("SIGCONT")
  await page.waitForSelector("body:not(.stale)")
  await shows(page, "#health", "1 node, up")
})

test("who is not let in learns why", async t => {
  const a = await gatewayWithTokens(t)
  await a.ask("track", { as: "x", topic: "room", key: "ada", meta: {} })
  await shows(await open(a.url), "#refusal", "wants a token")
  await shows(await open(a.url + "/?token=x"), "#refusal", "does not accept the token")
  const good = token({ sub: "eve", topics: { room: ["read", "track"] } }, { secret })
  const page = await open(`${a.url}/?token=${good}`)
  await until(async () => await names(page) === "ada", "the room that the token opens")
  assert.equal(await page.inputValue("#name"), "eve", "the name is that of the token")
  await page.click("#enter")
  await until(async () => await names(page) === "ada,eve", "eve is in")
})

test("the page works on a phone, and is small", async () => {
  const a = await gateway()
  const html = await (await fetch(a.url)).text()
  let bytes = html.length
  for (const [, file] of html.matchAll(/(?:href|src)="([\w.]+\.(?:js|css|svg))"/g)) bytes += (await (await fetch(`${a.url}/${file}`)).arrayBuffer()).byteLength
  assert.ok(bytes > 10_000 && bytes < 100_000, `${bytes} bytes`)
  const page = await open(a.url, phone)
  await shows(page, "#health", "1 node, up")
  // Joins by keyboard only.
  await page.focus("#name")
  await page.keyboard.press("Enter")
  await until(async () => (await names(page)).startsWith("guest-"), "joined by keyboard")
  const wide = await page.evaluate(() => document.documentElement.scrollWidth > document.documentElement.clientWidth)
  assert.equal(wide, false, "nothing is wider than the screen")
})

test("a page whose gateway drains says that it has no connection, and what becomes of Update and Leave", async () => {
  const a = await gateway()
  const options = ["--name", "b", "--seed", a.ready.listen, "--http", `127.0.0.1:${await freePort()}`]
  let b = await Program.start(options)
  const ada = await open(b.url), eve = await open(b.url)
  for (const [page, name] of [[ada, "ada"], [eve, "eve"]]) await join(page, name, "room")
  await until(async () => await listed(a, "room") === "ada online,eve online", "both have joined")
  await shows(ada, "#health", "All 2 nodes up")

  await b.ask("drain", { lease: "5min" })
  for (const page of [ada, eve]) await shows(page, "#attention", "no connection (the node is draining)")
  assert.equal(await text(ada, "#health"), "Not connected")
  await ada.selectOption("#status", "busy")
  await ada.click("#enter")
  await shows(ada, "#join-state", "There is no connection. When it is back, you will be busy in room.")
  await eve.click("#leave")
  await shows(eve, "#join-state", "There is no connection, so room may list you for a while.")

  await b.kill("SIGINT")
  b = await Program.start(options)
  await shows(ada, "#join-state", "You are in room as ada.")
  for (const page of [ada, eve]) await shows(page, "#health", "All 2 nodes up")
  await until(async () => await listed(a, "room") === "ada busy,eve online", "ada is back, and the drain keeps eve")
  // The presence that Ada had before the drain is hidden, and must not count.
  const { nodes } = await (await fetch(b.url + "/api/cluster")).json()
  assert.deepEqual(nodes.map(x => x.presences), [0, 2])
  await shows(ada, "#nodes", "bup2")
})

test("a change of status is neither a join nor a leave", async () => {
  const a = await gateway()
  const b = await Program.start(["--name", "b", "--seed", a.ready.listen])
  const page = await open(a.url)
  await shows(page, "#health", "All 2 nodes up")
  await join(page, "ada", "room")
  for (const status of ["online", "busy", "away", "online", "busy", "away"]) {
    await page.selectOption("#status", status)
    await page.click("#enter")
    await until(async () => await listed(b, "room") === "ada " + status, status)
  }
  for (const where of [a, b]) {
    const { joins, leaves } = await (await fetch(where.url + "/api/cluster")).json() // The plot shows their rates.
    assert.deepEqual({ joins, leaves }, { joins: 1, leaves: 0 })
  }
})

test("a second click or key press on Leave does not join again", async () => {
  const a = await gateway()
  const page = await open(a.url)
  const twice = [() => page.dblclick("#leave"), async () => { await page.press("#leave", "Enter"); await page.keyboard.press("Enter") }]
  for (const leave of twice) {
    await join(page, "ada", "room")
    await shows(page, "#join-state", "You are in room as ada.")
    await leave()
    await until(async () => /You (left|are in)/.test(await text(page, "#join-state")), "the reply")
    assert.equal(await text(page, "#join-state"), "You left.")
    await until(async () => await listed(a, "room") === "", "she has left")
  }
})

test("the links of the footer carry the token, and leave the page open", async t => {
  const a = await gatewayWithTokens(t)
  const page = await open(asEve(a))
  await page.click("#enter")
  await shows(page, "#join-state", "You are in room:lobby as eve.")
  for (const [link, field] of [["rooms", "fullest"], ["cluster", "nodes"], ["health", "status"]]) {
    const [tab] = await Promise.all([page.context().waitForEvent("page", { timeout: 60_000 }), page.click(`footer a:text("${link}")`)])
    await shows(tab, "body", `"${field}":`)
    await tab.close()
  }
  assert.equal(await text(page, "#join-state"), "You are in room:lobby as eve.")
})

test("an empty cluster, a removal and a ban are told in plain words", async t => {
  const a = await gatewayWithTokens(t)
  const backend = token({ topics: { "*": ["backend", "disconnect"] } }, { secret })
  const call = async (method, route, body) =>
    assert.equal((await fetch(`${a.url}/api/${route}?token=${backend}`, { method, body })).status, 202)
  const page = await open(asEve(a))
  await shows(page, "#summary", "Nobody is here yet")
  assert.match(await text(page, "#nobody"), /^Nobody is in any room/)
  await a.ask("track", { as: "x", topic: "room:lobby", key: "ada", meta: {} })
  await shows(await open(`${a.url}/?token=${token({ topics: { other: ["read"] } }, { secret })}`), "#nobody", "your token")
  const enter = async () => {
    await page.click("#enter")
    await shows(page, "#topic-count", "2 people")
  }

  await enter()
  await call("DELETE", "topics/room:lobby/connections/eve")
  await shows(page, "#join-state", "The backend has removed you from room:lobby.")
  await shows(page, "#topic-count", "1 person")

  await enter()
  await call("PUT", "topics/room:lobby/bans/eve", '{"ttl":"1h"}')
  await shows(page, "#join-state", "You are banned from room:lobby until ")
  await shows(page, "#nobody", "You are banned from room:lobby until ")
  assert.deepEqual([await text(page, "#topic-count"), await names(page), await page.title()], ["", "", "room:lobby"])
  await call("DELETE", "topics/room:lobby/bans/eve")
  await shows(page, "#topic-count", "1 person")

  // A page that only watches is told, too.
  await page.reload()
  await until(async () => await names(page) === "ada" && await text(page, "#health") === "1 node, up", "the list")
  await call("PUT", "topics/room:lobby/bans/eve", '{"ttl":"1h"}')
  await shows(page, "#nobody", "You are banned from room:lobby until ")
  await call("PUT", "bans/eve", '{"ttl":"1h"}')
  await shows(page, "#refusal-title", "You are banned until ")
})

test("a reload and a second tab keep the name and the room", async () => {
  const a = await gateway()
  await a.ask("track_many", { as: "x", topic: "full", keys: [0, 5] })
  const page = await open(a.url), guest = await page.inputValue("#name")
  const has = async (tab, name, room) => {
    await shows(tab, "#health", "1 node, up")
    assert.deepEqual([await tab.inputValue("#name"), await tab.inputValue("#topic"), await text(tab, "#topic-title")], [name, room, room])
  }
  await page.reload()
  await has(page, guest, "full")
  await join(page, "ada", "quiet")
  const second = await page.context().newPage()
  await second.goto(a.url)
  await has(second, "ada", "quiet")
  await second.click('#topics button:has-text("full")')
  for (const [tab, room] of [[page, "quiet"], [second, "full"]]) {
    await tab.reload()
    await has(tab, "ada", room)
  }
})

test("on a phone or a tablet, all rooms can be reached, and the form and the people are on the first screen", async () => {
  const a = await gateway()
  await a.ask("track_many", { as: "x", topic: "hall", keys: [0, 60] })
  for (let i = 1; i < 43; ++i) await a.ask("track", { as: "x", topic: `room:${i}`, key: "ada" })
  for (const options of [phone, { viewport: { width: 820, height: 1180 } }]) {
    const page = await open(a.url, options)
    await shows(page, "#topic-count", "60 people")
    for (const part of ["#enter", "#people li"]) {
      const bottom = await page.$eval(part, x => x.getBoundingClientRect().bottom)
      assert.ok(bottom < options.viewport.height, `${part} ends at ${bottom} px`)
    }
    await page.click("#more-topics")
    await until(async () => await page.locator("#topics button").count() === 43, "all rooms")
    await page.click("#topics li:last-child button")
    await shows(page, "#topic-count", "1 person")
    assert.ok(await page.evaluate(() => document.documentElement.scrollWidth <= innerWidth), "nothing is wider than the screen")
  }
})

test("the pictures of the README", { skip: !process.env.ROLLCALL_SCREENSHOTS }, async () => {
  const a = await gateway()
  const b = await Program.start(["--name", "b", "--seed", a.ready.listen], { command: "node" })
  const people = ["Ada Lovelace", "Alan Turing", "Anita Borg", "Barbara Liskov", "Carol Shaw", "Edsger Dijkstra", "Frances Allen",
    "Grace Hopper", "Hedy Lamarr", "John Backus", "Karen Spärck Jones", "Leslie Lamport", "Margaret Hamilton", "Radia Perlman"]
  const rooms = { "room:lobby": 14, "room:chess": 8, "room:music": 5, "doc:roadmap": 3 }
  for (const [topic, n] of Object.entries(rooms))
    for (let i = 0; i < n; ++i)
      await (i % 3 ? a : b).ask("track", { as: topic + i, topic, key: String(100 + i), meta: { name: people[i], status: ["online", "online", "away", "online", "busy"][i % 5], ...(i % 4 === 1 ? { device: "phone" } : {}) } })
  for (const scheme of ["light", "dark"]) {
    const page = await open(a.url, { colorScheme: scheme, viewport: { width: 1280, height: 720 } })
    await shows(page, "#health", "All 2 nodes up")
    for (let i = 0; i < 12; ++i) {
      await a.ask("track_many", { as: "many" + i, topic: "room:chess", keys: [0, 1 + (i * 7) % 5], meta: {} })
      await a.ask("kill", { as: "many" + i })
      await new Promise(r => setTimeout(r, 2000))
    }
    await page.screenshot({ path: `${process.env.ROLLCALL_SCREENSHOTS}/page-${scheme}.png` })
  }
})
