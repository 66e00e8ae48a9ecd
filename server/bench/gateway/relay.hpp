// The floor: the least work that a server can do for the same clients.
#pragma once

namespace fanout {

/// Serves a free port of 127.0.0.1 until the process is killed, and prints the port as the gateway
/// does. Each frame goes unchanged to the others in the sender's room, and each socket is written
/// once per turn of the loop. Joins are echoed. Nothing is parsed or checked.
[[noreturn]] void run_relay();

} // namespace fanout
