// Starts Debian's Chromium with playwright-core. A test that imports this file is skipped without Chromium.
import { existsSync } from "node:fs"
import { chromium } from "playwright-core"

const executablePath = ["/usr/bin/chromium", "/usr/bin/chromium-browser"].find(existsSync)
if (!executablePath) {
  console.log("SKIPPED: no Chromium: apt-get install chromium")
  process.exit(0)
}
const args = ["--no-sandbox", "--disable-gpu", "--disable-quic", "--no-first-run", "--disable-background-networking",
  "--disable-component-update", "--disable-sync", "--disable-dev-shm-usage"]

export const launchChromium = () => chromium.launch({ executablePath, args })
