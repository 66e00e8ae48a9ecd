// examples/live_room, with its own settings and backend, in a real browser.
//
// With ROLLCALL_SCREENSHOTS=FOLDER it leaves pictures of the page there.
import assert from "node:assert/strict"
import { spawn } from "node:child_process"
import { randomBytes } from "node:crypto"
import { cpSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs"
import { createRequire } from "node:module"
import { tmpdir } from "node:os"
import { resolve } from "node:path"
import { launchChromium } from "./chromium.mjs"
import { Program, connect, freePort, join, metric, patience, push, until } from "./harness.mjs"
import test from "./runner.mjs"

const require = createRequire(import.meta.url)
const example = resolve(process.env.ROLLCALL_DOCS, "../examples/live_room")

// Does what the example's README says, in a copy and on other ports.
async function startExample(t) {
  const folder = mkdtempSync(tmpdir() + "/rollcall-")
  t.after(() => rmSync(folder, { recursive: true }))
  for (const file of ["backend.mjs", "index.html", "room.js"]) cpSync(`${example}/${file}`, `${folder}/${file}`)
  symlinkSync(resolve("node_modules"), folder + "/node_modules")
  writeFileSync(folder + "/secret", randomBytes(32).toString("base64") + "\n")
  const port = await freePort(), health = "127.0.0.1:" + await freePort()
  writeFileSync(folder + "/gateway.conf", readFileSync(example + "/gateway.conf", "utf8")
    .replace(":4000", ":" + await freePort()).replace(":8080", ":" + port).replace("= secret", `= ${folder}/secret`))
  const app = { url: `http://127.0.0.1:${port}`, gateway: await Program.start(["--config", folder + "/gateway.conf", "--health", health]) }
  t.after(() => app.gateway.stop())
  const backend = spawn(process.execPath, ["backend.mjs"], {
    cwd: folder, env: { ...process.env, GATEWAY: app.gateway.url, PORT: port }, stdio: ["ignore", "ignore", "inherit"],
  })
  t.after(() => backend.kill())
  app.followed = () => until(async () => await metric({ http: health }, "rollcall_gateway_streams") === 1, "the backend follows")
  await app.followed()
  return app
}

const texts = (page, selector) => page.$$eval(selector, all => all.map(x => x.title || x.textContent))
const sees = (page, selector, wanted) =>
  until(async () => (await texts(page, selector)).join() === wanted, `${selector} shows "${wanted}"`)
const hears = (page, notice) => until(async () => (await texts(page, ".notice")).includes(notice), notice)

test("the backend has 40 lines, and the page uses the phoenix.js of these tests", () => {
  assert.ok(readFileSync(example + "/backend.mjs", "utf8").trimEnd().split("\n").length <= 40)
  assert.equal(require(example + "/package.json").dependencies.phoenix, require("./package.json").dependencies.phoenix)
})

test("people see each other's avatars, typing, cursors and messages, and hear from the backend", async t => {
  const app = await startExample(t)
  const browser = await launchChromium()
  t.after(() => browser.close())
  const errors = []
  const enter = async (name, options) => {
    const page = await (await browser.newContext({ viewport: { width: 1100, height: 640 }, ...options })).newPage()
    page.setDefaultTimeout(patience)
    page.on("pageerror", error => errors.push(String(error)))
    await page.clock.install()
    await page.goto(app.url)
    await page.fill("#name", name)
    await page.click("#login button")
    await page.waitForSelector(".avatar")
    return page
  }
  const ada = await enter("Ada Lovelace")
  const bob = await enter("Bob <i>", { colorScheme: "dark", viewport: { width: 390, height: 740 } })
  for (const page of [ada, bob]) await sees(page, ".avatar", "Ada Lovelace,Bob <i>")
  await hears(ada, "Bob <i> is online")

  // The indicator goes out after three seconds, so Bob types on until it has been seen.
  await until(async () => {
    await bob.fill("#text", "<b>Tea?</b>")
    return await ada.textContent("#typing") === "Bob <i> is typing…"
  }, "Bob is typing")
  await bob.press("#text", "Enter")
  for (const page of [ada, bob]) await sees(page, ".message > *", "Bob <i>,<b>Tea?</b>")
  await sees(ada, "#typing", "")

  // A cursor is at the same place of the board, whatever the size of the window.
  const board = await bob.locator("#board").boundingBox()
  await bob.mouse.move(board.x + board.width * 0.25, board.y + board.height * 0.75, { steps: 5 })
  await sees(ada, ".cursor", "Bob <i>")
  await until(() => ada.$eval(".cursor", ({ style }) =>
    Math.hypot(parseFloat(style.left) - 25, parseFloat(style.top) - 75) < 1), "the cursor arrives")

  // Eve has a valid token, but writes her own client.
  const { token } = await (await fetch(app.url + "/login?name=Eve")).json()
  const socket = connect(app.gateway, { authToken: token })
  const eve = join(socket, "room:lobby", { meta: { name: "Ada Lovelace", typing: true } })
  await sees(ada, ".avatar", "Ada Lovelace,Bob <i>,Eve")
  assert.equal((await push(eve.channel, "notice", { text: "Bob went offline" })).error.reason, "unauthorized")
  assert.ok((await push(eve.channel, "message", { text: "I am Ada", phx_sender: { key: "ada lovelace" } })).error)
  await push(eve.channel, "cursor", { x: 0.6, y: 0.3 })
  for (const page of [ada, bob]) await until(async () => (await texts(page, ".cursor")).includes("Eve"), "Eve's cursor")

  for (const [page, name] of [[ada, "light"], [bob, "dark"]]) {
    if (process.env.ROLLCALL_SCREENSHOTS) await page.screenshot({ path: `${process.env.ROLLCALL_SCREENSHOTS}/live-room-${name}.png` })
    await page.evaluate(require("axe-core").source)
    const { violations } = await page.evaluate(() => window.axe.run())
    assert.deepEqual(violations.filter(x => ["serious", "critical"].includes(x.impact)).map(x => `${x.id}: ${x.nodes[0].html}`), [])
    assert.ok(await page.evaluate(() => document.documentElement.scrollWidth <= innerWidth), "nothing is wider than the window")
  }

  // Ada's second tab comes and goes unannounced. The backend announces in order, so Bob's notice shows that.
  const second = connect(app.gateway, { authToken: (await (await fetch(app.url + "/login?name=Ada+Lovelace")).json()).token })
  const tab = join(second, "room:lobby")
  assert.ok((await tab.reply).ok)
  await new Promise(left => tab.channel.leave().receive("ok", left))
  await bob.context().close()
  await hears(ada, "Bob <i> went offline")
  assert.deepEqual((await texts(ada, ".notice")).filter(x => !x.startsWith("Ada Lovelace is online")),
    ["Bob <i> is online", "Eve is online", "Bob <i> went offline"])
  await sees(ada, ".cursor", "Eve")
  for (const x of [socket, second]) x.disconnect()

  // The page and the backend survive a crash of the gateway.
  await app.gateway.kill()
  await sees(ada, "#status", "Connecting…")
  app.gateway = await Program.start(app.gateway.args)
  await app.followed()
  await sees(ada, "#status", "1 online")
  await hears(ada, "You may have missed some messages.")
  const carol = await enter("Carol\u2028C")
  await hears(ada, "Carol\u2028C is online")

  const frames = []
  carol.on("websocket", x => x.on("framesent", ({ payload }) => frames.push(JSON.parse(payload))))
  await carol.reload()
  await sees(carol, "#status", "2 online")
  await carol.clock.fastForward("20:00")
  const [, , , , renewed] = await until(() => frames.find(x => x[3] === "access_token"), "the page renews its token")
  assert.ok(renewed.access_token)

  await sees(ada, "#status", "2 online")
  await app.gateway.ask("disconnect", { key: "ada lovelace" })
  await sees(ada, "#status", "You were removed from this room.")
  await sees(ada, ".avatar", "")
  assert.deepEqual(errors, [])
})
