// Decides which requests make a tracker list an actor as that actor wants.
//
// It knows each place (a topic and a key) where the actor may be listed, in the order of the
// actor's calls. The actor leaves a place once it is listed in a later one. A shard serves requests
// in order, so only the result of the latest request for a place counts.
//
// Pure: no CAF, no clock. Thread-safety: none.
#pragma once

#include "rollcall/meta.hpp"

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace rollcall::actors {

class presence_plan {
public:
  /// A shard restarts within milliseconds. The pause doubles while the failures last.
  static constexpr std::chrono::milliseconds first_pause{100};
  /// An overloaded shard needs a second or two to work off its mailbox.
  static constexpr std::chrono::milliseconds longest_pause{3200};

  struct listing {
    std::string topic;
    std::string key;
    meta data{};
    bool is_claim = false;
  };
  enum class operation : std::uint8_t { join, update, leave };
  struct request {
    std::uint64_t number = 0;
    operation what = operation::join;
    listing where;
  };
  enum class outcome : std::uint8_t {
    done,
    already_listed,
    not_listed,
    try_again, ///< The request may have taken effect.
    rejected,
  };
  struct actions {
    std::vector<request> requests{};
    std::optional<std::chrono::milliseconds> pause{}; ///< Call `resume` after this time.
    bool report_error = false;
  };

  actions set(listing);
  actions untrack();
  actions finish(std::uint64_t number, outcome);
  actions resume();

  /// Returns true if the actor is listed nowhere, and does not want to be.
  bool empty() const noexcept { return places_.empty(); }

private:
  struct place {
    listing wanted;
    operation next = operation::join; ///< Is `update` once the actor is listed here.
    std::uint64_t in_flight = 0;      ///< The number of the request whose result counts.
    bool is_due = true;
    bool is_paused = false;
    /// The actor may be listed here by a claim instead of a track, or the reverse.
    bool may_have_other_kind = false;
    bool leaves_first = false;             ///< A join has found that listing.
    bool may_be_listed = false;            ///< An earlier request may have joined.
    bool inherits_claim = false;           ///< The latest call has only set the meta of a claim.
    std::optional<bool> listed_as_claim{}; ///< Is set while the actor is known to be listed here.
    /// The unsent meta that `wanted` has replaced. It has its turn if `wanted` is rejected.
    std::optional<meta> superseded{};

    void begin(operation);
  };

  const place* goal() const;
  void give_up_join(std::vector<place>::iterator);
  void leave_old_places();
  actions send_due(actions);

  std::vector<place> places_;
  std::uint64_t requests_ = 0;
  std::chrono::milliseconds pause_ = first_pause;
  bool is_pausing_ = false;
};

} // namespace rollcall::actors
