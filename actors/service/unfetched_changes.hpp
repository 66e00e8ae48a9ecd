// The changes that a roster holds back, because its `fetch` has thrown for them.
//
// A presence that joins and leaves meanwhile takes no memory, unless a list may have shown it.
// Each failure halves the next attempt, and a key that has failed alone is tried after all others.
// So keys that always fail hold up no other key.
//
// Pure: no CAF, no clock. Thread-safety: none.
#pragma once

#include "rollcall/presence.hpp"

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <utility>

namespace rollcall::actors {

/// What a roster reports at once.
struct roster_changes {
  topic_diff net;
  /// The first halves of changes that were undone, and that a list may have shown.
  topic_diff undone{};
};

class unfetched_changes {
public:
  using is_listed = std::function<bool(const ref&)>;

  bool empty() const noexcept { return keys_.empty() && failed_alone_.empty(); }

  /// Holds back changes of keys that have none here.
  void add(const roster_changes&);
  /// Holds back the changes of keys that have some here, and returns the others.
  topic_diff pass(const topic_diff&, const is_listed&);
  void erase_topics(const std::function<bool(const std::string&)>&);

  /// Returns the changes to try next. Requires that there are some, and that the next call is
  /// `end_attempt`.
  roster_changes begin_attempt();
  /// Returns false if the next attempt must wait, because `fetch` seems to fail for every key.
  bool end_attempt(bool has_succeeded);

private:
  struct change {
    presence what;
    bool was_present = false;
    bool is_present = false;
  };
  using place = std::pair<std::string, std::string>; ///< The topic, and the key.
  using key_map = std::map<place, std::map<ref, change>>;

  key_map& holder_of(const place& key) { return keys_.contains(key) ? keys_ : failed_alone_; }
  key_map& keys_to_try() { return keys_.empty() ? failed_alone_ : keys_; }

  key_map keys_;
  key_map failed_alone_;
  place next_;                      ///< Where the next attempt begins.
  std::size_t max_keys_ = SIZE_MAX; ///< The limit of the next attempt.
  std::size_t attempted_keys_ = 0;
  bool fetch_works_ = false; ///< It has succeeded since a key last failed alone.
};

} // namespace rollcall::actors
