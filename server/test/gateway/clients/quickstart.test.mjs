// The quickstart of docs/web/first-steps.md, in a real browser, while the other two gateways of
// that page are running. Only the ports are replaced.
import assert from "node:assert/strict"
import { spawn } from "node:child_process"
import { mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs"
import { tmpdir } from "node:os"
import { dirname, resolve } from "node:path"
import { launchChromium } from "./chromium.mjs"
import { Program, freePort, gateway, member, until } from "./harness.mjs"
import { manualBlocks } from "./identity.mjs"
import test from "./runner.mjs"

test("two tabs of the quickstart list each other, and a hidden tab reconnects", async t => {
  const folder = mkdtempSync(tmpdir() + "/rollcall-"), ports = {}
  for (const port of [4000, 4001, 4002, 4003, 8080]) ports[port] = await freePort()
  const printed = (heading, page) => manualBlocks(heading, page).map(x => x.replace(/400\d|8080/g, port => ports[port]))
  t.after(() => rmSync(folder, { recursive: true }))
  const [html, script] = printed("Quickstart", "web/first-steps.md")
  writeFileSync(folder + "/secret", "0123456789abcdef0123456789abcdef")
  const earlier = [...printed("Two gateways with tokens", "web/first-steps.md").join("").matchAll(/^\$ rollcall gateway (.*)/gm)]
  assert.equal(earlier.length, 2)
  for (const [, options] of earlier) {
    const x = await Program.start(options.replace(/secret$/, folder + "/secret").split(" "))
    t.after(() => x.stop())
  }
  writeFileSync(folder + "/index.html", html)
  const [install, ...commands] = script.split("\n")
  assert.equal(install, "npm install phoenix@" + JSON.parse(readFileSync("package.json")).dependencies.phoenix)
  symlinkSync(resolve("node_modules"), folder + "/node_modules")
  const shell = spawn("sh", ["-c", commands.join("\n")], {
    cwd: folder, detached: true, stdio: ["pipe", "ignore", "inherit"],
    env: { ...process.env, PATH: `${dirname(process.env.ROLLCALL)}:${process.env.PATH}` },
  })
  let stopped = false
  const stopShell = () => { stopped ||= process.kill(-shell.pid, "SIGKILL") }
  t.after(stopShell)
  const url = `http://127.0.0.1:${ports[8080]}`
  await until(() => fetch(url).then(x => x.ok, () => false), "the page is served")

  const browser = await launchChromium()
  t.after(() => browser.close())
  const [ada, bob] = await Promise.all(["Ada", "<b>Bob"].map(async name => {
    const page = await browser.newPage({ viewport: { width: 360, height: 740 }, isMobile: true })
    await page.on("dialog", x => x.accept(name)).goto(url)
    return page
  }))
  const shows = (page, text) => until(async () => await page.textContent("p") === text, text)
  for (const page of [ada, bob]) await shows(page, "Online: <b>Bob, Ada")
  assert.equal(await ada.evaluate("innerWidth"), 360, "a phone does not shrink the page")
  await bob.close()
  await shows(ada, "Online: Ada")

  // Headless Chromium hides no tab, so the page is told what a browser would tell it.
  await ada.evaluate(`Object.defineProperty(document, "visibilityState", { value: "hidden" })
    document.dispatchEvent(new Event("visibilitychange", { bubbles: true }))`)
  stopShell()
  const http = `127.0.0.1:${ports[4000]}`
  await until(() => fetch(`http://${http}/health`).then(() => false, () => true), "the gateway is gone")
  await until(async () => /^Online: unknown \(connection_/.test(await ada.textContent("p")), "the error")
  const next = await gateway("--http", http, "--origin", url, "--max-listed", "10")
  t.after(() => next.stop())
  await member(next, "room:1", "Eve")
  await shows(ada, "Online: Ada, Eve")

  await next.ask("track_many", { as: "crowd", topic: "room:1", keys: [0, 20] })
  await shows(ada, "Online: 22")
  await next.ask("track_many", { as: "tabs", topic: "room:1", keys: [0, 21] }) // second tabs, and one more user
  await shows(ada, "Online: 23")
  await next.ask("kill", { as: "tabs" })
  await next.ask("kill", { as: "crowd" })
  await shows(ada, "Online: Ada, Eve")

  await fetch(next.url + "/api/topics/room:1/bans/Ada", { method: "PUT", body: '{"ttl":"1h"}' })
  await until(async () => /^Online: unknown \(.*banned/.test(await ada.textContent("p")), "the reason")
})
