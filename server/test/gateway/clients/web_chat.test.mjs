// examples/web_chat.cpp: a gateway in a program of its own, which answers and keeps the history.
import assert from "node:assert/strict"
import { spawn } from "node:child_process"
import { readFileSync } from "node:fs"
import { createServer } from "node:net"
import { createInterface } from "node:readline"
import { once } from "node:events"
import { connect, join, metas, push, refusal, until, within } from "./harness.mjs"
import test from "./runner.mjs"

test("a chat whose application stores and answers", async t => {
  const program = spawn(process.env.ROLLCALL, ["127.0.0.1:0"], { stdio: ["pipe", "pipe", "inherit"] })
  const ended = once(program, "exit")
  t.after(() => program.kill("SIGKILL"))
  const early = ended.then(([code]) => { throw new Error(`ended with ${code}`) })
  const first_line = once(createInterface({ input: program.stdout }), "line")
  const [line] = await within(Promise.race([first_line, early]), "the address")
  const where = line.replace("http://", "")
  const ada = connect(where), bob = connect(where)
  const x = join(ada, "chat:tea", { key: "ada" })
  const first = (await x.reply).ok
  assert.equal(first.key, "ada")
  assert.deepEqual(first.history, [])
  await until(() => metas(x.presence, "ada").length === 1, "she sees herself")
  assert.equal(metas(x.presence, "ada")[0].avatar, "/avatars/ada.png")
  const heard = []
  x.channel.on("said", m => heard.push(m))
  const answers = await Promise.all(Array.from({ length: 20 }, (_, n) => push(x.channel, "say", { text: "line " + n })))
  assert.deepEqual(answers.map(a => a.ok.number), answers.map((_, n) => n + 1))
  await until(() => heard.length === 20, "all lines")
  assert.deepEqual(heard[0], { from: "ada", text: "line 0" })
  const y = join(bob, "chat:tea", { key: "bob" })
  assert.deepEqual((await y.reply).ok.history, heard)
  await until(() => metas(x.presence, "bob").length === 1, "bob")
  assert.equal(metas(x.presence, "bob")[0].avatar, "/avatars/bob.png")
  assert.deepEqual(await refusal(bob, "elsewhere"), { reason: "no_such_room", message: "rooms begin with chat:" })
  assert.equal((await push(y.channel, "shout", {})).error.reason, "unknown_event")
  program.stdin.write("tea is ready\n")
  await until(() => heard.at(-1).from === "news", "the news")

  // The page of the example's first comment shows each line once, also after a rejoin.
  const source = readFileSync(process.env.ROLLCALL_DOCS + "/../examples/web_chat.cpp", "utf8")
  const script = source.split("\n//\n")[1].replace(/^\/\//gm, ""), socket = connect(where), shown = []
  const say = new Function("socket", "show", script + "\nreturn say")(socket, lines => shown.push(lines.length))
  await until(() => shown.length === 1, "the history")
  socket.conn.close(3000)
  await until(() => shown.length === 2, "the rejoin")
  say("I am back")
  await until(() => shown.length === 3, "the new line")
  assert.deepEqual(shown, [20, 20, 21])
  program.stdin.end()
  assert.deepEqual(await within(ended, "the end"), [0, null])
})

test("it ends with an error if its port is taken", async t => {
  const other = createServer().listen(0, "127.0.0.1")
  await once(other, "listening")
  t.after(() => other.close())
  const program = spawn(process.env.ROLLCALL, ["127.0.0.1:" + other.address().port], { stdio: "ignore" })
  t.after(() => program.kill("SIGKILL"))
  assert.deepEqual(await within(once(program, "exit"), "the end"), [1, null])
})
