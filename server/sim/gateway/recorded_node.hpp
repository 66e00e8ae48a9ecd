// The operations of one gateway on its node, with the record that the judges of its clients need.
#pragma once

#include "sim/gateway/stage.hpp"

#include <map>
#include <set>
#include <string>
#include <tuple>

namespace rollcall::sim::gateways {

class recorded_node {
public:
  recorded_node(stage& s, int node) : stage_(s), node_(node) {}

  errc track(const std::string& topic, const std::string& key, std::uint64_t who,
             const meta& data) {
    const auto code = stage_.nodes.track(node_, topic, key, who, &data);
    if (code == errc::none)
      stage_.owners.join(refs_[{who, topic, key}] = newest_ref(), world::name_of(node_), topic,
                         key);
    return code;
  }
  errc update(const std::string& topic, const std::string& key, std::uint64_t who,
              const meta& data) {
    const auto code = stage_.nodes.update(node_, topic, key, who, &data);
    if (code == errc::none)
      stage_.owners.update(std::exchange(refs_.at({who, topic, key}), newest_ref()), newest_ref());
    return code;
  }
  void untrack(const std::string& topic, const std::string& key, std::uint64_t who) {
    stage_.nodes.untrack(node_, topic, key, who);
    if (const auto x = refs_.extract({who, topic, key})) stage_.owners.leave(x.mapped());
  }
  void untrack_all(std::uint64_t who) {
    stage_.nodes.untrack_all(node_, who);
    for (auto x = refs_.lower_bound({who, "", ""});
         x != refs_.end() && std::get<0>(x->first) == who; x = refs_.erase(x))
      stage_.owners.leave(x->second);
  }

  /// Pages are told no reasons, so the exceptions to S30 are taken from what their gateway is told.
  void note_exceptions(const topic_diff& changes) {
    for (const auto& x : changes.leaves)
      if (x.reason > leave_reason::updated
          && std::ranges::count(changes.joins, x.ref, &join::ref) == 0)
        excused_.insert(x.who.replica.name);
  }
  /// The shard has lost its copies, so all nodes are down for it.
  void excuse_all() {
    for (int n = 0; n < stage_.nodes.size(); ++n) excused_.insert(world::name_of(n));
  }
  /// `path::healthy` would also judge the order of leaves and joins, which a stream reverses.
  client_judge make_judge() const {
    return client_judge{stage_.owners, [this](const std::string& from) {
                          return excused_.contains(from) ? path::excused : path::catching_up;
                        }};
  }

private:
  std::string newest_ref() const {
    const auto& machine = stage_.nodes.machine(node_);
    return to_string(ref{machine.self().inc, machine.state().clock()});
  }

  stage& stage_;
  const int node_;
  std::map<std::tuple<std::uint64_t, std::string, std::string>, std::string> refs_;
  std::set<std::string> excused_;
};

} // namespace rollcall::sim::gateways
