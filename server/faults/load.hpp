// Chooses the next operation of the load, and knows what should live.
//
// Each node has some actors with some presences each. The operations (track, update, untrack,
// death of an actor) keep the number of presences near a target. Each actor has at most one
// operation in progress, so that their order is known.
//
// Pure.
#pragma once

#include "base/random_stream.hpp"
#include "faults/history.hpp"

#include <cstddef>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

namespace rollcall::faults {

struct operation {
  enum class kind { track, update, untrack, kill };
  kind what = kind::track;
  int actor = 0; ///< part of its name; not reused within a life
  int topic = 0;
  int key = 0;
  element_id adds = 0;          ///< track, update
  std::vector<element_id> ends; ///< one for update and untrack; all of the actor for kill
};

/// The load on one node in one life.
class load {
public:
  struct settings {
    int topics = 3;
    int keys = 6; ///< per actor and topic; few, so that keys are reused
    std::size_t presences = 24;
    int actors = 8;
  };
  explicit load(const settings& s) : settings_(s) {}

  /// Returns nothing if every actor waits for an answer. Increments `next_id`.
  std::optional<operation> next(random_stream&, element_id& next_id);
  /// Handles the answer. A refused operation changes nothing.
  void answered(const operation&, bool ok);

  std::size_t living() const noexcept { return living_; }

private:
  using place = std::pair<int, int>; ///< topic, key
  struct actor {
    std::map<place, element_id> presences;
    bool waits = false;
  };

  std::optional<operation> track(int actor, random_stream&, element_id& next_id);

  settings settings_;
  std::map<int, actor> actors_;
  int next_actor_ = 0;
  std::size_t living_ = 0; ///< acknowledged
};

} // namespace rollcall::faults
