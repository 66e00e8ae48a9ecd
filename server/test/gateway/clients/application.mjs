// Starts an embedded gateway (../application.cpp) whose handlers are functions of the test.
import { dirname } from "node:path"
import { Program } from "./harness.mjs"

// `joins` and `events` return "pass", "ok", "fail" or the reason of a refusal, and `fetch` returns names by key.
// `joins` may also return { admit: PERMISSIONS }. `authorize` is not called: it returns what the op of that name has set.
// `isBanned` is the database of the manual's `joins`.
// A handler that returns nothing gives no answer. `program.calls` has the requests, by handler.
export async function application(args, handlers) {
  const names = Object.keys(handlers), executable = dirname(process.env.ROLLCALL) + "/gateway_application"
  const calls = Object.fromEntries(names.map(x => [x, []]))
  // A handler may be called before the program has said that it is ready.
  async function onOutput({ handler, call, request }, { child }) {
    if (!handler) return
    calls[handler].push(request)
    child.stdin.write(JSON.stringify({ call, result: await handlers[handler](request) }) + "\n")
  }
  return Object.assign(await Program.start([...args, ...names.flatMap(x => ["--handler", x])], { executable, onOutput }), { calls })
}
