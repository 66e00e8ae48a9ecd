// What the metrics say about the asks and the services' requests of this node's callers.
#pragma once

#include "rollcall/tracker.hpp"

#include <cstddef>
#include <cstdint>

namespace rollcall::actors {

struct request_counts {
  void add(const caf::error& why) {
    const auto code = code_of(why);
    if (code == errc::none)
      ++failed; // It is the actor's own error.
    else if (code == errc::outcome_unknown)
      ++outcome_unknown;
    else
      ++not_delivered;
  }
  void add(const expected<ask_reply>& result) { result ? void(++ok) : add(result.error()); }
  /// Each key counts as a request.
  void add(const expected<ask_all_reply>& result) {
    if (!result) return add(result.error());
    for (const auto& [key, reply] : result->replies) add(reply);
  }

  std::uint64_t ok = 0;
  std::uint64_t failed = 0;
  std::uint64_t not_delivered = 0;
  std::uint64_t outcome_unknown = 0;
  std::size_t open = 0;
  std::size_t avoided_workers = 0;
};

struct count_requests_msg {};
expected<request_counts> count_requests(const tracker&, std::size_t shard);

} // namespace rollcall::actors
