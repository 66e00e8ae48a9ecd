// The changes that a roster's lists have shown before its diffs.
//
// A roster that falls behind skips the changes that undid each other. A view that has listed the
// topic between two such changes must still get the second one.
//
// Pure. Thread-safety: none.
#pragma once

#include "rollcall/roster.hpp"

namespace rollcall::actors {

class roster_reads {
public:
  /// Only a roster that has stalled gets near this number of changes in one topic.
  static constexpr std::size_t max_changes = 1'000'000;

  /// Notes how a list of the topic, or of one key, differs from what was reported. Returns false at
  /// the limit. Complexity: O(n log n) for the presences of that topic or key.
  bool record(const std::string& topic, const std::optional<std::string>& key, const presence_list&,
              const roster_metas& reported);
  /// Call it for each diff that is reported.
  void forget(const topic_diff&);
  /// Returns, by topic, the opposite of each recorded change that the tracker no longer shows.
  std::map<std::string, topic_diff>
  take_undone(const std::function<bool(const std::string& topic)>& covers,
              const std::function<presence_list(const std::string& topic)>& list);

private:
  struct change {
    presence what;
    bool is_join = false;
  };
  std::map<std::string, std::map<ref, change>> topics_;
};

} // namespace rollcall::actors
