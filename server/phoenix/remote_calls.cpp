#include "phoenix/remote_calls.hpp"

#include <algorithm>
#include <array>
#include <bit>
#include <utility>

namespace rollcall::phoenix {

namespace {

// These are the values on the Erlang node's system, so they do not come from our headers.
constexpr int linux_ipproto_tcp = 6, linux_tcp_user_timeout = 18;
constexpr std::int64_t default_ticktime_s = 60, max_ticktime_s = 86'400;

term remote_call(const erlang_pid& self, std::string_view tag, std::string_view module,
                 std::string_view function, std::vector<term> arguments = {}) {
  return tuple({atom("$gen_call"), tuple({pid(self), atom(tag)}),
                tuple({atom("call"), atom(module), atom(function), list(std::move(arguments)),
                       atom("user")})});
}

/// Erlang needs at least three quarters of `net_ticktime` to drop a hung node. Half of it leaves
/// time for the socket to fill. Both hosts are assumed to have the same byte order.
term timeout_option(const term& ticktime) {
  const auto seconds = ticktime.is(term::kind::integer) ? ticktime.number : default_ticktime_s;
  const auto ms = std::clamp<std::int64_t>(seconds, 1, max_ticktime_s) * 1000 / 2;
  const auto value = std::bit_cast<std::array<char, 4>>(static_cast<std::uint32_t>(ms));
  return tuple({atom("raw"), integer(linux_ipproto_tcp), integer(linux_tcp_user_timeout),
                binary({value.data(), value.size()})});
}

} // namespace

term list_nodes(const erlang_pid& self, std::string_view which) {
  return remote_call(self, which, "erlang", "nodes", {atom(which)});
}

term find_process(const erlang_pid& self, std::string_view name) {
  return remote_call(self, "whereis", "erlang", "whereis", {atom(name)});
}

term start_timeout_setup(const erlang_pid& self) { return remote_call(self, "os", "os", "type"); }

timeout_setup_step continue_timeout_setup(const erlang_pid& self, std::string_view tag,
                                          const term& result) {
  if (tag == "os") {
    if (result != tuple({atom("unix"), atom("linux")})) return {.failed = true};
    return {remote_call(self, "ticktime", "net_kernel", "get_net_ticktime")};
  }
  if (tag == "ticktime")
    return {remote_call(self, "setopts", "net_kernel", "setopts",
                        {atom(self.node), list({timeout_option(result)})})};
  return {.failed = tag == "setopts" && !result.is_atom("ok")};
}

} // namespace rollcall::phoenix
