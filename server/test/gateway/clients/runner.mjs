// The `test` of Node.js, which also ends the programs and the clients that a test has started.
import nodeTest, { after } from "node:test"
import { ownedByTest } from "./harness.mjs"

export default function test(...args) {
  const body = args.pop()
  return nodeTest(...args, async t => {
    const owned = { clients: [], programs: [] }
    try {
      await ownedByTest.run(owned, body, t)
    } finally {
      t.after(() => { // This follows the test's own hooks.
        for (const close of owned.clients) close()
        for (const x of owned.programs) x.child.kill("SIGCONT")
        return Promise.all(owned.programs.map(x => x.stop()))
      })
    }
  })
}

// Ends the process soon after its last test, with the result of the tests. The timers of clients can
// outlive `disconnect`: those of unanswered pushes, and those that reconnect.
after(() => { setTimeout(() => process.exit(), 2000).unref() })
