// The changes that lists have shown before the diffs. It is a part of `hosting::reported_view`.
//
// Thread-safety: any thread. Each topic has its own lock.
#pragma once

#include "rollcall/roster.hpp"

#include <mutex>

namespace rollcall::actors {

class roster_reads {
  struct change {
    presence what;
    bool is_join = false;
    std::uint64_t resyncs = 0; ///< The number of states that the shard had sent again before.
  };
  struct topic_state {
    std::mutex mutex;
    std::map<ref, change> changes;
    std::size_t users = 0; ///< It requires `mutex_`.
  };
  using topic_map = std::map<std::string, topic_state>;

public:
  /// Only a roster that has stalled gets near this number of changes in one topic.
  static constexpr std::size_t max_changes = 1'000'000;

  class locked_topic {
  public:
    locked_topic(roster_reads&, const std::string& topic);
    ~locked_topic();
    locked_topic(const locked_topic&) = delete;
    locked_topic& operator=(const locked_topic&) = delete;

    /// Notes how a list of the topic, or of one key, differs from what was reported. Returns false
    /// at the limit. Complexity: linear in the keys of both.
    bool record(const std::optional<std::string>& key, const presence_list&,
                const roster_metas& reported, std::uint64_t resyncs);
    /// Call it for each diff that is reported.
    void forget(const topic_diff&);
    /// Returns true if a list has shown a change of that presence which is not reported yet.
    bool has(const ref& x) const { return topic_->second.changes.contains(x); }
    /// Returns the changes that were listed before that resync, and that neither `now` nor the diff
    /// of the resync shows.
    topic_diff undone(std::uint64_t resync, const presence_list& now, const topic_diff&) const;

  private:
    friend class roster_reads;

    roster_reads& owner_;
    topic_map::iterator topic_;
  };

  /// Returns the topics that have changes, or are being read.
  std::vector<std::string> topics();
  void clear();

private:
  std::mutex mutex_;
  topic_map topics_;
};

} // namespace rollcall::actors
