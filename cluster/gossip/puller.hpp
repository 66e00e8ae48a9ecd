// Finds the gaps in our copies, and asks their owners for what is missing.
#pragma once

#include "cluster/gossip/sender.hpp"

#include <optional>

namespace rollcall::cluster {

class puller {
public:
  puller(shard_context& ctx, sender& sending) : ctx_(ctx), sender_(sending) {}

  void hear_clock(peer&, crdt::clock_value); ///< of its own slice, from itself
  bool lacks(const peer&) const;             ///< we lack something that the peer announced
  bool is_catching_up(const peer&) const;    ///< that, or our copy is not whole
  void count_gap(peer&);                     ///< what `lacks` returns may have changed
  bool has_gaps() const noexcept { return gaps_ != 0; }

  void pull_gaps();
  /// Starts a state transfer if `may_pull` allows it.
  void pull(peer&);
  void ask(peer&, std::optional<answer_position>);

private:
  bool may_pull(const peer&) const;
  std::size_t count_gaps() const;

  shard_context& ctx_;
  sender& sender_;
  std::size_t gaps_ = 0; ///< Invariant: equals `count_gaps()` between steps.
};

} // namespace rollcall::cluster
