// The site in $SITE, as a reader sees it on a laptop and on a phone. The script `site` runs this file.
import test from "node:test"
import assert from "node:assert/strict"
import { once } from "node:events"
import { existsSync, readFileSync } from "node:fs"
import { createServer } from "node:http"
import { extname } from "node:path"
import { chromium } from "playwright-core"

const laptop = 1366, phone = 390
const types = { ".html": "text/html", ".css": "text/css", ".js": "text/javascript", ".svg": "image/svg+xml" }

function fileOf(url) {
  const path = new URL(url, "http://127.0.0.1").pathname.replace(/\/$/, "/index.html")
  const file = process.env.SITE + path.slice("/manual".length)
  return path.startsWith("/manual/") && existsSync(file) ? file : null
}

function serve(request, response) {
  const found = fileOf(request.url), file = found ?? fileOf("/manual/404.html")
  response.writeHead(found ? 200 : 404, { "content-type": types[extname(file)] ?? "text/plain" }).end(readFileSync(file))
}

test("the site", async t => {
  const server = createServer(serve).listen(0, "127.0.0.1")
  t.after(() => server.close())
  await once(server, "listening")
  const root = `http://127.0.0.1:${server.address().port}/manual/`
  const executablePath = ["/usr/bin/chromium", "/usr/bin/chromium-browser"].find(existsSync)
  const browser = await chromium.launch({ executablePath, args: ["--disable-gpu", "--disable-background-networking"] })
  t.after(() => browser.close())
  const page = await browser.newPage()
  page.setDefaultTimeout(120_000)

  async function open(path, width = laptop) {
    await page.setViewportSize({ width, height: 768 })
    await page.goto(root + path)
  }

  // Returns the title and the address of the best section on the first page of the results.
  async function firstHit(text) {
    await open("docs/index.html?q=" + encodeURIComponent(text))
    await page.locator(".md-search-result__meta", { hasText: "matching" }).waitFor()
    return page.$$eval(".md-search-result__item:first-child > a", links => {
      const best = links[1] ?? links[0]
      return { title: best?.querySelector("h1").textContent, url: best?.href }
    })
  }

  await t.test("a search for an option leads to its row", async () => {
    for (const option of ["--seed", "--link-grace", "--drain-on-terminate"]) {
      const { title, url } = await firstHit(option)
      assert.equal(title, option)
      await page.goto(url)
      assert.ok((await page.textContent("tr:target td")).startsWith(option))
    }
  })

  await t.test("a search prefers a whole name, and still completes a part of one", async () => {
    assert.match((await firstHit("track")).title, /\btrack$/)
    assert.equal((await firstHit("tracker::stop")).title, "tracker::stop")
    assert.match((await firstHit("tracks_ref")).title, /tracks_refused$/)
  })

  await t.test("a search finds the field's other words for a thing", async () => {
    for (const word of ["split brain", "netsplit"]) assert.equal((await firstHit(word)).title, "Network partitions")
    assert.match((await firstHit("REST")).url, /backends|gateway-protocol/)
  })

  await t.test("a header's page has the comments on groups of names, but not those on private code", async () => {
    await open("include/rollcall/tracker.hpp.html")
    const text = await page.textContent("article")
    assert.match(text, /tracker::stop¶[^¶]*no\s+callback runs or begins/)
    assert.match(text, /any handle of a local actor/)
    assert.doesNotMatch(text, /NOLINT/)
    assert.equal(await page.locator("li", { hasText: /^new tracks fail/ }).count(), 1)
    await open("include/rollcall/meta.hpp.html")
    assert.match(await page.textContent("article"), /a loop over them is quadratic/)
    await open("include/rollcall/presence_list.hpp.html")
    assert.doesNotMatch(await page.textContent("article"), /cache line/)
  })

  await t.test("no code block scrolls sideways on a laptop", async () => {
    for (const name of ["cpp/tutorial", "cpp/guide", "web/browsers"]) {
      await open(`docs/${name}.html`)
      const hidden = await page.$$eval("pre > code", all => all.map(x => x.scrollWidth - x.clientWidth))
      assert.equal(Math.max(...hidden), 0, name)
    }
  })

  await t.test("the colors follow the reader's scheme, as those of the pictures do", async () => {
    for (const colorScheme of ["dark", "light"]) {
      const reader = await browser.newPage({ colorScheme })
      await reader.goto(root)
      const color = await reader.$eval("body", x => x.ownerDocument.defaultView.getComputedStyle(x).backgroundColor)
      assert.equal(color === "rgb(255, 255, 255)", colorScheme === "light", color)
      await reader.close()
    }
  })

  await t.test("a phone shows every cell of a table", async () => {
    for (const name of ["reference/options", "reference/metrics", "install"]) {
      await open(`docs/${name}.html`, phone)
      const edges = await page.$$eval("td", all => all.map(x => x.getBoundingClientRect().left + x.scrollWidth))
      assert.ok(edges.length > 0 && Math.max(...edges) <= phone, name)
    }
  })

  await t.test("the links, styles and scripts of the page for a wrong address exist", async () => {
    await open("docs/no/such/page.html")
    const urls = await page.$$eval("[href], [src]", all => all.map(x => x.href ?? x.src).filter(x => x.startsWith(origin)))
    assert.ok(urls.length > 0)
    assert.deepEqual(urls.filter(x => !fileOf(x)), [])
  })
})
