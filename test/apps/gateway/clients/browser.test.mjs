// The page, in a real browser: Debian's Chromium, driven by playwright-core.
//
// With ROLLCALL_SCREENSHOTS=FOLDER it leaves the pictures of the README there.
import test from "node:test"
import assert from "node:assert/strict"
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs"
import { createRequire } from "node:module"
import { tmpdir } from "node:os"
import { join as path } from "node:path"
import { Program, gateway, token, until } from "./harness.mjs"
import { exitAfterTests } from "./network.mjs"

exitAfterTests()

const chromium = ["/usr/bin/chromium", "/usr/bin/chromium-browser"].find(existsSync)
if (!chromium) {
  console.log("SKIPPED: no Chromium: apt-get install chromium")
  process.exit(0)
}
const require = createRequire(import.meta.url)
const { chromium: driver } = require("playwright-core")
const axe = readFileSync(require.resolve("axe-core/axe.min.js"), "utf8")

const flags = ["--no-sandbox", "--disable-gpu", "--disable-quic", "--no-first-run", "--disable-background-networking",
  "--disable-component-update", "--disable-sync", "--disable-dev-shm-usage"]

let browser
test.before(async () => { browser = await driver.launch({ executablePath: chromium, args: flags }) })
test.after(() => browser.close())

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

test("two tabs see each other, one closes, and the page follows", async t => {
  const a = await gateway()
  t.after(() => a.stop())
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
  await shows(ada, "#summary", "2 people here, in 1 room")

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

test("the fullest room is open, and people are shown as people", async t => {
  const a = await gateway()
  t.after(() => a.stop())
  const b = await Program.start(["--name", "b", "--seed", a.ready.listen], { command: "node" })
  t.after(() => b.stop())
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

test("names are found where applications keep them, and stand next to their faces", async t => {
  const a = await gateway()
  t.after(() => a.stop())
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

test("a room beyond the limit is read by pages", async t => {
  const a = await gateway("--max-listed", "100")
  t.after(() => a.stop())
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

test("nothing looks alive while the gateway is silent", async t => {
  const a = await gateway()
  t.after(() => a.stop())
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
  const folder = mkdtempSync(path(tmpdir(), "rollcall-"))
  t.after(() => rmSync(folder, { recursive: true }))
  const secret = "0123456789abcdef0123456789abcdef"
  writeFileSync(path(folder, "secret"), secret)
  const a = await gateway("--jwt-secret-file", path(folder, "secret"))
  t.after(() => a.stop())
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

test("the page works on a phone, and is small", async t => {
  const a = await gateway()
  t.after(() => a.stop())
  const html = await (await fetch(a.url)).text()
  let bytes = html.length
  for (const [, file] of html.matchAll(/(?:href|src)="([\w.]+\.(?:js|css|svg))"/g)) bytes += (await (await fetch(`${a.url}/${file}`)).arrayBuffer()).byteLength
  assert.ok(bytes > 10_000 && bytes < 100_000, `${bytes} bytes`)
  const page = await open(a.url, { viewport: { width: 360, height: 740 } })
  await shows(page, "#health", "1 node, up")
  // Joins by keyboard only.
  await page.focus("#name")
  await page.keyboard.press("Enter")
  await until(async () => (await names(page)).startsWith("guest-"), "joined by keyboard")
  const wide = await page.evaluate(() => document.documentElement.scrollWidth > document.documentElement.clientWidth)
  assert.equal(wide, false, "nothing is wider than the screen")
})

test("the pictures of the README", { skip: !process.env.ROLLCALL_SCREENSHOTS }, async t => {
  const a = await gateway()
  t.after(() => a.stop())
  const b = await Program.start(["--name", "b", "--seed", a.ready.listen], { command: "node" })
  t.after(() => b.stop())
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
