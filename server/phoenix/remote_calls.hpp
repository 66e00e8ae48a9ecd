// The functions that the bridge calls on an Erlang node, through the node's `rex` server. Pure.
#pragma once

#include "phoenix/term.hpp"

#include <optional>
#include <string_view>

namespace rollcall::phoenix {

/// Returns a call of `erlang:nodes(which)`. The reply is `{which, Nodes}`.
term list_nodes(const erlang_pid& self, std::string_view which);
/// Returns a call of `erlang:whereis(name)`. The reply is `{whereis, Pid | undefined}`.
term find_process(const erlang_pid& self, std::string_view name);

// Erlang disconnects a hung node after `net_ticktime`, but not a hung hidden node whose socket is
// full: the tick to it blocks, and so does every process that broadcasts. The bridge therefore sets
// TCP_USER_TIMEOUT on Erlang's end of its own connection. Unlike Erlang's `send_timeout`, this
// option never interrupts a large message that is still being read.

/// Returns the first of the calls that set the timeout.
term start_timeout_setup(const erlang_pid& self);

struct timeout_setup_step {
  std::optional<term> next_call{};
  bool failed = false;
};
/// Handles the reply `{tag, result}`. Ignores replies to other calls.
timeout_setup_step continue_timeout_setup(const erlang_pid& self, std::string_view tag,
                                          const term& result);

} // namespace rollcall::phoenix
