// The forms of --jwt-ca-file. The provider runs on loopback, and its CA is always the last in the file.
import assert from "node:assert/strict"
import { execFile } from "node:child_process"
import { readFileSync } from "node:fs"
import { promisify } from "node:util"
import { Provider, SigningKey, certificate, file } from "./identity.mjs"
import test from "./runner.mjs"

const identity = certificate(), key = new SigningKey("k", "ES256")
const ca = readFileSync(identity.ca, "utf8"), other = readFileSync(certificate().ca, "utf8")

// Returns the output of a command that needs the provider's keys.
async function explainWith(t, text) {
  const provider = await Provider.start(t, identity)
  provider.keys = [key.jwk]
  const options = provider.options.map(x => x === identity.ca ? file(text) : x)
  const command = ["token", "--explain", key.token({ sub: "ada", aud: "app" }), ...options]
  const { stdout, stderr } = await promisify(execFile)(process.env.ROLLCALL, command).catch(failed => failed)
  return stdout + stderr
}

test("a file of CAs may underline their names, as curl's does, and may end with Ctrl-Z", async t => {
  const name = "Example Root Certification Authority", heading = `\n${name}\n${"=".repeat(name.length)}\n`
  for (const text of ["##\n## Bundle of CA Root Certificates\n##\n" + heading + other + heading + ca, other + ca + "\x1a"])
    assert.match(await explainWith(t, text), /Accepted as the user .ada/)
})

test("an empty or damaged block is refused with its line, and does not hide the CAs after it", async t => {
  const line = other.split("\n").length + 1, block = body => `# old\n-----BEGIN CERTIFICATE-----\n${body}-----END CERTIFICATE-----\n`
  assert.match(await explainWith(t, other + block("") + ca), new RegExp(`line ${line} begins an empty block`))
  for (const body of ["AAAA\n", "not base64!\n"])
    assert.match(await explainWith(t, other + block(body) + ca), new RegExp(`line ${line} begins a block whose content is damaged`))
})
