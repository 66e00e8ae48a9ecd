// Starts an embedded gateway (../application.cpp) whose handlers are functions of the test.
import { dirname } from "node:path"
import { createInterface } from "node:readline"
import { Program } from "./harness.mjs"

// `joins` and `events` return "pass", "ok" or the reason of a refusal, and `fetch` returns names by key.
// A handler that returns nothing gives no answer. `program.calls` has the requests, by handler.
export async function application(args, handlers) {
  const names = Object.keys(handlers), executable = dirname(process.env.ROLLCALL) + "/gateway_application"
  const program = await Program.start([...args, ...names.flatMap(x => ["--handler", x])], { executable })
  program.calls = Object.fromEntries(names.map(x => [x, []]))
  createInterface({ input: program.child.stdout }).on("line", async line => {
    const { handler, call, request } = JSON.parse(line)
    if (!handler) return
    program.calls[handler].push(request)
    program.child.stdin.write(JSON.stringify({ call, result: await handlers[handler](request) }) + "\n")
  })
  return program
}
