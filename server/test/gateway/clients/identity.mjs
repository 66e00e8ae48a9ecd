// What the tests of authentication share: files, and an identity provider on loopback.
import { after } from "node:test"
import { execFileSync } from "node:child_process"
import { generateKeyPairSync, sign } from "node:crypto"
import { once } from "node:events"
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs"
import { createServer } from "node:https"
import { tmpdir } from "node:os"
import { join as path } from "node:path"

const folder = mkdtempSync(path(tmpdir(), "rollcall-"))
after(() => rmSync(folder, { recursive: true }))

let files = 0
export function file(text) {
  const name = path(folder, `file-${++files}`)
  writeFileSync(name, text)
  return name
}

// Returns the fenced blocks under a heading of a page in docs/.
export function manualBlocks(heading, name = "web/authentication.md") {
  const page = readFileSync(`${process.env.ROLLCALL_DOCS}/${name}`, "utf8")
  const section = page.split(/^#{2,} /m).find(x => x.startsWith(heading + "\n"))
  return [...section.matchAll(/^```\w+\n([^]*?)^```/gm)].map(x => x[1])
}

// Returns a file that the manual links to, as a script without exports. `name` is relative to the repository.
export const manualFile = name => readFileSync(`${process.env.ROLLCALL_DOCS}/../${name}`, "utf8").replace(/^export /gm, "")

// Returns a self-signed certificate. `ca` is its file. With an `issuer`, that one signs it.
export function certificate(names = "IP:127.0.0.1,DNS:localhost", issuer = undefined) {
  const ca = file(""), key = file("")
  execFileSync("openssl", ["req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-days", "2",
    "-subj", `/CN=test ${files}`, ...issuer ? ["-CA", issuer.ca, "-CAkey", issuer.keyFile] : [],
    "-addext", `subjectAltName=${names}`, "-keyout", key, "-out", ca], { stdio: "ignore" })
  return { ca, keyFile: key, cert: readFileSync(ca), key: readFileSync(key) }
}

export class SigningKey {
  constructor(kid, alg = "ES256", modulusLength = 2048) {
    const pair = alg === "ES256" ? generateKeyPairSync("ec", { namedCurve: "P-256" }) : generateKeyPairSync("rsa", { modulusLength })
    this.privateKey = pair.privateKey
    this.jwk = { ...pair.publicKey.export({ format: "jwk" }), kid, alg, use: "sig" }
  }
  token(claims, header = {}) {
    const text = [{ alg: this.jwk.alg, typ: "JWT", kid: this.jwk.kid, ...header }, { aud: "app", ...claims }]
      .map(x => Buffer.from(JSON.stringify(x)).toString("base64url")).join(".")
    return `${text}.${sign("sha256", Buffer.from(text), { key: this.privateKey, dsaEncoding: "ieee-p1363" }).toString("base64url")}`
  }
}

// Serves `keys` at every path, until `respond` is replaced. `requests` has the paths that were asked for.
export class Provider {
  requests = []
  keys = []
  respond = response => response.end(JSON.stringify({ keys: this.keys }))

  static async start(t, identity, port = 0) {
    const provider = new Provider()
    const server = createServer(identity, (request, response) => {
      provider.requests.push(request.url)
      provider.respond(response, request)
    })
    await once(server.listen(port, "127.0.0.1"), "listening")
    t.after(() => { server.close(); server.closeAllConnections() })
    provider.origin = `https://127.0.0.1:${server.address().port}`
    provider.options = ["--jwt-key-url", provider.origin + "/keys", "--jwt-ca-file", identity.ca, "--jwt-audience", "app"]
    return provider
  }
}
