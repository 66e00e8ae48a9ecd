// Node.js loads this before the programs of 0.1.0. Their harness looks for a node's `ready` event every
// 20 ms, and throws if it sees the node's exit first, even if the event is in the node's output. A node
// that loses its name may live for less than that. So a child's exit is reported only after its output
// has been read and the harness has looked again. Timers of equal duration fire in order.
import { ChildProcess } from "node:child_process"
import { finished } from "node:stream"

const pollInterval = 20
const { emit } = ChildProcess.prototype

ChildProcess.prototype.emit = function (event, ...values) {
  if (event !== "exit" || !this.stdout) return emit.call(this, event, ...values)
  finished(this.stdout, () => setTimeout(() => emit.call(this, event, ...values), pollInterval))
  return true
}
