// What a handler of a simulated shard is told.
#pragma once

#include "cluster/gossip/diff_builder.hpp"
#include "sim/history_judge.hpp"

namespace rollcall::sim {

/// Passes the diffs of a published step to the judge, with `first` and `last`.
inline void show_diffs(const cluster::gossip& machine, std::span<const cluster::report> reports,
                       history_judge<ref>& history) {
  const auto& table = machine.state().table();
  actors::diff_builder diffs;
  actors::first_and_last counts;
  for (const auto& one : reports) counts.expect(one.changes);
  for (const auto& one : reports) {
    counts.passed(one.changes);
    diffs.build(table, one.changes, nullptr);
    counts.fill_in(table, diffs);
    history.see(told_by(diffs.last()));
  }
}

/// The exceptions to the rule on going offline that a shard has announced in its events and its
/// log.
class announced_exceptions {
public:
  void hear(const cluster::gossip& machine, const cluster::actions& did) {
    for (const auto& event : did.events) {
      if (event.what == tracker_event_kind::replica_down) down_.insert(event.whose.name);
      if (event.what == tracker_event_kind::replica_up) down_.erase(event.whose.name);
      if (event.what == tracker_event_kind::no_room) is_full_ = true;
    }
    if (did.report_behind) behind_ = machine.peers_behind();
    // An exception lasts until its leaves are reported, which may take several steps.
    if (!std::exchange(is_busy_, did.more)) excused_.clear();
    excused_.insert(behind_.begin(), behind_.end());
    excused_.insert(down_.begin(), down_.end());
  }
  bool excuses(const std::string& node) const { return is_full_ || excused_.contains(node); }

private:
  std::set<std::string> down_;
  std::vector<std::string> behind_;
  std::set<std::string> excused_;
  bool is_busy_ = false;
  bool is_full_ = false;
};

} // namespace rollcall::sim
