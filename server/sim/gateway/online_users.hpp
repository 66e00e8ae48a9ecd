// Who must be shown as online (G12), judged only by what the users themselves have done and heard.
#pragma once

#include "sim/gateway/link_stall.hpp"

#include <algorithm>
#include <map>
#include <set>
#include <string>
#include <utility>

namespace rollcall::sim::gateways {

class online_users {
public:
  /// The user has sent a join, which may replace its former presence before any reply arrives.
  void joins(const std::string& topic, const std::string& key, const std::string& gateway) {
    auto& x = all_[topic][key];
    x.homes.insert(gateway);
    x.joining.insert(gateway);
  }
  /// The user has been told that it is tracked on that gateway, which runs on `node`.
  void tracked(const std::string& topic, const std::string& key, const std::string& gateway,
               int node, const link_stall& stall, instant now) {
    auto& x = all_[topic][key];
    // A return is in time if the former gateway hears of it in time, or after a drain all nodes.
    const auto heard = stall.heard_from(node, now);
    const bool is_delayed = stall.joins(x.node, node) || drains_.contains(x.gateway);
    if ((is_delayed ? heard : now) >= x.until) x.since = std::max(x.since, heard);
    x.former_node = std::exchange(x.node, node);
    x.former_until = x.until;
    x.heard = heard;
    x.homes.insert(gateway);
    x.joining.clear();
    const auto drain = drains_.find(gateway);
    x.until = drain == drains_.end() ? instant::max() : drain->second;
    x.gateway = gateway;
  }
  /// A new stall may also delay a return that has not crossed the link yet.
  void stalls(const link_stall& stall) {
    for (auto& [topic, users] : all_)
      for (auto& [key, x] : users)
        if (stall.joins(x.former_node, x.node) && stall.heard_from(x.node, x.heard) == stall.ends
            && stall.ends >= x.former_until)
          x.since = std::max(x.since, stall.ends);
  }
  /// The user counts as online until then, and longer only if it is tracked again by then.
  void away(const std::string& topic, const std::string& key, instant until) {
    auto& x = all_[topic][key];
    x.until = std::min(x.until, until);
  }
  /// The backend removes the user, which may hit any of its joins until then.
  void removed(const std::string& topic, const std::string& key, instant until) {
    all_[topic][key] = {until, instant{0}, {}};
  }
  /// The users of that gateway must be back by then.
  void drains(const std::string& gateway, instant until) {
    drains_[gateway] = until;
    for (auto& [topic, users] : all_)
      for (auto& [key, x] : users)
        if (x.gateway == gateway) x.until = std::min(x.until, until);
  }
  /// The presences of that gateway leave now, also those that it keeps for users who have moved.
  void stops(const std::string& gateway, instant now) {
    drains(gateway, now);
    for (auto& [topic, users] : all_)
      for (auto& [key, x] : users) {
        if (x.homes.contains(gateway)) x.since = std::max(x.since, x.heard);
        if (x.joining.contains(gateway)) x.until = std::min(x.until, now);
      }
  }

  /// Returns a user who has been online for `lag`, and whom `shows` denies; empty if there is none.
  template <class Shows>
  std::string find_missing(const std::string& topic, instant now, instant lag, Shows shows) const {
    if (const auto users = all_.find(topic); users != all_.end())
      for (const auto& [key, x] : users->second)
        if (x.since + lag <= now && now < x.until && !shows(key)) return key;
    return {};
  }

private:
  struct stay {
    instant since{0}, until{0};
    std::string gateway;
    int node = -1, former_node = -1;
    instant former_until{0};
    instant heard{0};                ///< from when on all nodes can hear of its last join
    std::set<std::string> homes{};   ///< all gateways that may have tracked it
    std::set<std::string> joining{}; ///< those since it was last told of a track
  };
  std::map<std::string, std::map<std::string, stay>> all_; ///< by topic and key
  std::map<std::string, instant> drains_;                  ///< by gateway
};

} // namespace rollcall::sim::gateways
