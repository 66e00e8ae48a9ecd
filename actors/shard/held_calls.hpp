// Decides which calls of a shard wait until its tracker is ready, and for how long.
//
//   call          waits                                        at its deadline
//   query         for readiness                                is refused
//   dispatch      for readiness                                is refused, unless nobody would hear
//   ask           for readiness, or until its key is listed    is refused
//   topic_ask     for readiness, even on a node that is alone  is refused
//   subscription  for readiness                                begins with what is known
//   change        behind any held message of its topic         takes place
//   sync          behind any held message, track or change     takes place
//
// Besides, no call overtakes a held call of its sender or its `author` in its topic.
//
// Pure: no actor, no clock. Thread-safety: none.
#pragma once

#include "rollcall/options.hpp"

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

namespace rollcall::actors {

class held_calls {
public:
  /// Longer than a first node waits for its seeds, and shorter than the default timeout of a call.
  static constexpr millis max_wait{4500};
  static_assert(detail::default_alone_after < max_wait);
  /// At this size, all waits end. It includes `overhead_bytes` for each call.
  static constexpr std::size_t max_bytes = std::size_t{64} << 20;
  /// An estimate for a call with its function and its promise.
  static constexpr std::size_t overhead_bytes = 512;

  enum class stage : std::uint8_t {
    starting,
    alone, ///< It expects no peers, or the program does not wait for them. Peers may still come.
    ready,
  };
  enum class kind : std::uint8_t {
    query,
    dispatch,
    local_dispatch,
    ask,
    topic_ask,
    subscription,
    track,
    change, ///< An update, an untrack or an exit.
    sync,
    ordered, ///< Any other call that must stay behind those of its sender.
  };
  enum class verdict : std::uint8_t {
    proceed,
    proceed_incomplete, ///< It takes place without the presences of the peers.
    refuse,
    abandon, ///< The shard has exited.
  };
  struct call {
    kind what = kind::ordered;
    std::uint64_t sender = 0;           ///< All threads and anonymous senders have 0.
    std::string topic{};                ///< An empty one stands for any.
    std::optional<std::string> lacks{}; ///< The key of an ask, while that is not listed.
    bool hears_errors = true;           ///< Its sender could try again after a refusal.
    bool blocks_sender = false;         ///< Nothing that follows can be from the same thread.
    millis timeout_at = millis::max();  ///< That of an ask.
    std::size_t bytes = 0;              ///< The size of the message.
    std::uint64_t author = 0; ///< The actor that has called a function, if there is no sender.
    std::function<void(verdict)> resume{};
  };
  struct released {
    std::function<void(verdict)> resume;
    verdict result;
  };
  using key_test = std::function<bool(const std::string& topic, const std::string& key)>;

  stage current_stage() const noexcept { return stage_; }
  /// A stage never goes back. Call `release` afterwards.
  void advance_to(stage) noexcept;

  /// If it returns false, no call of that kind waits.
  bool may_hold(kind what) const noexcept {
    return stage_ < (what == kind::topic_ask ? stage::ready : stage::alone);
  }
  bool needs_peers(const call&) const noexcept;
  bool must_wait(const call&) const;
  /// Requires that the call must wait.
  void add(call, millis now);

  /// Returns the calls whose wait is over at that time, in their order. Complexity: O(n log n).
  std::vector<released> release(millis now, const key_test& is_listed);
  /// Returns all calls, in their order.
  std::vector<released> abandon();
  /// Returns when to call `release`. `has_new_keys`: presences have changed since the last call.
  std::optional<millis> wake_at(millis now, bool has_new_keys = false) const;

  bool empty() const noexcept { return calls_.empty(); }
  /// The held dispatches leave all at once, so they must fit into the backlog of a link.
  bool is_full(const limits& allowed) const noexcept {
    return bytes_ >= max_bytes || dispatched_bytes_ >= allowed.max_dispatch_backlog / 2;
  }
  std::size_t memory_bytes() const noexcept { return bytes_; }

private:
  struct entry {
    call what;
    millis deadline;
  };

  void insert(entry);
  std::vector<entry> take_all();
  bool has_sent(std::uint64_t sender, const std::string& topic) const;
  verdict verdict_at_deadline(const call&) const noexcept;

  stage stage_ = stage::starting;
  std::vector<entry> calls_;

  // These follow from `calls_`.
  std::set<std::pair<std::uint64_t, std::string>> senders_; ///< With their topics.
  std::set<std::string> topics_with_messages_;
  bool has_changes_ = false;
  bool awaits_keys_ = false;
  std::size_t bytes_ = 0;
  std::size_t dispatched_bytes_ = 0;
  millis next_deadline_ = millis::max();
};

} // namespace rollcall::actors
