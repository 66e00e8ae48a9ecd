// Notices for operators: a refused peer, a name in use, periods or tracker names that
// differ, a handler that threw, a limit that was reached.
//
//     rollcall::send_notices_to_stderr();
//     rollcall::send_notices_to([](const rollcall::notice& x) { my_log(to_string(x)); });
//     rollcall::send_notices_to_caf_log();       // of the actor system concerned
//
// The process has one sink; the last call sets it. A program that calls none of these functions
// writes warnings and errors to stderr, at most 100 a minute, so that it says why it is alone: a
// wrong seed, another cluster name. To be silent, call `send_notices_to(nullptr)`; a notice with
// `ends` set is still written to stderr: a program that has left its cluster, or that cannot end,
// must not be silent. An equal notice comes at most once a minute. Observers of trackers and nodes
// get every event.
//
// Thread-safety: any thread. The sink is called from a thread for callbacks
// (subscription.hpp), one call at a time and in order. At most 1024 notices wait; more
// are counted and reported as `notices_lost`. Exceptions of the sink are ignored.
#pragma once

#include "rollcall/errc.hpp"

#include <cstdint>
#include <functional>
#include <string>

namespace rollcall {

enum class notice_level : std::uint8_t { info, warning, error };

struct notice {
  notice_level level = notice_level::warning;
  /// The kind, such as `refused`, `handler_failed` or `overloaded`. docs/operating/monitoring.md
  /// lists all kinds under "Notices".
  std::string what;
  errc code = errc::none;
  std::string node;    ///< this node
  std::string tracker; ///< empty: the notice concerns the node
  std::string text;
  bool ends = false; ///< the node left its cluster, the tracker ended, or cannot end
};

using notice_sink = std::function<void(const notice&)>;

/// "rollcall: error name_in_use node=a: another living node has ..."
std::string to_string(const notice&);

/// Replaces the sink. After the call returns, the previous sink is not called any more
/// (called inside that sink: it is not called again). An empty function removes the sink.
void send_notices_to(notice_sink);
void send_notices_to_stderr(notice_level least = notice_level::warning);
/// Writes notices to CAF's log under the component "rollcall"; CAF's own options decide
/// where that goes.
void send_notices_to_caf_log();

} // namespace rollcall
