// Several gateways, and what lies between them and their clients.
import { createServer, request as ask } from "node:http"
import { connect as dial, createServer as listen } from "node:net"
import { request as askSecurely } from "node:https"
import { Readable } from "node:stream"
import { once } from "node:events"
import { spawn, spawnSync } from "node:child_process"
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs"
import { tmpdir } from "node:os"
import { after } from "node:test"
import { Program, freePort, member, named, until } from "./harness.mjs"

// As nginx does by default: each request goes to the next gateway. If that does not accept the
// connection, the request goes to the one after it, and a GET also if no answer comes.
export async function balancer(t, gateways) {
  let next = 0
  const server = createServer((request, response) => {
    const parts = []
    request.on("data", x => parts.push(x)).on("end", () => {
      const first = next++
      const pass = tried => {
        const to = gateways[(first + tried) % gateways.length]
        const headers = { ...request.headers, host: to.http }
        const onward = ask(to.url + request.url, { method: request.method, headers, agent: false }, answer => {
          response.writeHead(answer.statusCode, answer.headers)
          answer.pipe(response)
        })
        onward.on("error", error => {
          const again = error.code === "ECONNREFUSED" || (request.method === "GET" && !response.headersSent)
          if (again && !response.destroyed && tried + 1 < gateways.length) return pass(tried + 1)
          if (!response.headersSent) response.writeHead(502)
          response.end()
        })
        response.on("close", () => onward.destroy())
        onward.end(Buffer.concat(parts))
      }
      pass(0)
    })
  })
  server.listen(0, "127.0.0.1")
  await once(server, "listening")
  t.after(() => { server.closeAllConnections(); server.close() })
  return `127.0.0.1:${server.address().port}`
}

// Starts two gateways, and waits until events pass between them in both directions.
export async function linkedPair(t, { args = [], executables = [] } = {}) {
  const a = await Program.start(["--name", "a", ...args], { executable: executables[0] })
  const b = await Program.start(["--name", "b", "--seed", a.ready.listen, ...args], { executable: executables[1] })
  t.after(() => Promise.all([a.stop(), b.stop()]))
  for (const [from, to] of [[a, b], [b, a]]) {
    const topic = "probe:" + to.ready.name, probe = await member(to, topic, "probe")
    await until(async () => {
      await from.ask("broadcast", { topic, event: "hello" })
      return named(probe, "hello").length > 0
    }, "the gateways have found each other")
  }
  return [a, b]
}

export async function three(t, ...args) {
  const a = await Program.start(["--name", "a", ...args])
  const b = await Program.start(["--name", "b", "--seed", a.ready.listen, ...args])
  const c = await Program.start(["--name", "c", "--seed", a.ready.listen, ...args])
  const all = [a, b, c]
  t.after(() => Promise.all(all.map(x => x.stop())))
  for (const x of all)
    await until(async () => (await (await fetch(x.url + "/api/cluster")).json()).nodes.length === 3, "all nodes")
  return all
}

// A TCP proxy to a node's port that can be cut: the node advertises it, so all its links pass through.
// `route` returns the port for each connection, in place of `to`. `lag` returns the current delay of the
// bytes to that port, in ms, for the connection with the given number.
export async function way(t, { route, lag } = {}) {
  const sockets = new Set()
  const x = { open: true, to: null }
  let connections = 0
  const server = listen({ allowHalfOpen: true }, near => {
    const port = route?.() ?? x.to, number = ++connections
    if (!x.open || !port) return near.destroy()
    const far = dial(port, "127.0.0.1")
    for (const one of [near, far]) sockets.add(one.on("close", () => sockets.delete(one)))
    const later = f => lag ? data => setTimeout(f, lag(number), data) : f, end = later(() => far.end())
    near.on("data", later(data => far.write(data))).on("end", end).on("error", end)
    far.on("error", () => near.destroy()).pipe(near)
  })
  server.listen(await freePort(), "127.0.0.1")
  await once(server, "listening")
  t.after(() => { x.cut(); server.close() })
  x.address = `127.0.0.1:${server.address().port}`
  x.cut = () => { x.open = false; for (const s of sockets) s.destroy() }
  return x
}

export const installed = name => [`/usr/sbin/${name}`, `/usr/local/sbin/${name}`, name].find(x => spawnSync(x, ["-v"]).status === 0)

// Skips all tests of the file unless this proxy is installed.
export function requireProxy(name) {
  if (installed(name)) return
  console.log(`SKIPPED: no ${name}: script/bootstrap --extended installs it`)
  process.exit(0)
}

// Returns a `fetch` that trusts this certificate. That of Node.js has no such option.
const fetchTrusting = ca => (url, { method, headers, body, signal } = {}) => new Promise((resolve, reject) => {
  askSecurely(url, { method, headers, signal, ca, agent: false },
    x => resolve(new Response(Readable.toWeb(x), { status: x.statusCode, headers: x.headers }))).on("error", reject).end(body)
})

export const proxySettings = name =>
  readFileSync(`${process.env.ROLLCALL_DOCS}/../packaging/proxies/${name === "nginx" ? "nginx.conf" : "haproxy.cfg"}`, "utf8")

// Runs a proxy with its configuration from packaging/proxies, with these gateways. It uses
// TLS only if nginx gets a certificate, `tls`. Returns the address of the gateways behind it.
export async function documentedProxy(t, name, gateways, tls) {
  const port = await freePort(), folder = mkdtempSync(tmpdir() + "/rollcall-"), file = folder + "/settings"
  const shown = proxySettings(name)
    .replace(/^.*127\.0\.0\.1:4010.*\n/gm, "")
    .replace(/^.*127\.0\.0\.1:4000.*\n/gm, line => gateways.map((x, i) => line.replace("127.0.0.1:4000", x.http).replace("web1", "web" + i)).join(""))
    .replace(/^( *ssl_certificate(_key)?) .*\n/gm, (_, directive, isKey) => tls ? `${directive} ${isKey ? tls.keyFile : tls.ca};\n` : "")
    .replace("listen 443 ssl", `listen 127.0.0.1:${port}${tls ? " ssl" : ""}`).replace(/bind :443.*/, `bind 127.0.0.1:${port}`)
  const places = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"].map(x => `${x}_temp_path ${folder}/${x};`).join("\n")
  mkdirSync(folder + "/logs")
  writeFileSync(file, name === "haproxy" ? "global\n  maxconn 256\n" + shown : `daemon off; master_process off; pid ${folder}/pid; error_log stderr crit;
    events { worker_connections 1024; }
    http { access_log off; ${places}\n${shown}\n}`)
  const child = spawn(installed(name), name === "haproxy" ? ["-db", "-f", file] : ["-p", folder, "-c", file], { stdio: ["ignore", "ignore", "pipe"] })
  let log = ""
  child.stderr.on("data", x => { log += x })
  const exit = once(child, "exit")
  t.after(async () => { child.kill("SIGKILL"); await exit; rmSync(folder, { recursive: true }) })
  const where = `127.0.0.1:${port}${name === "nginx" ? "/presence" : ""}`
  const url = (tls ? "https://" : "http://") + where, request = tls ? fetchTrusting(tls.cert) : fetch
  await until(async () => {
    if (child.exitCode !== null) throw new Error(`${name} ended: ${log}`)
    return await request(url + "/ready").then(x => x.status === 200, () => false)
  }, `${name} responds`)
  return { http: where, url, fetch: request, log: () => log }
}

// Ends the process soon after its last test, with the result of the tests. The timers of clients can
// outlive `disconnect`: those of unanswered pushes, and those that reconnect.
export function exitAfterTests() {
  after(() => { setTimeout(() => process.exit(), 2000).unref() })
}
