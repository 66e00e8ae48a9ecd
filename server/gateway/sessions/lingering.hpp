// Presences of clients whose connection has closed, during `leave_grace`.
//
// A client that comes back, as a reloaded page does, joins before its former presence has left.
// The new presence then replaces the old one, so the client is not counted twice.
//
// Pure.
#pragma once

#include "gateway/basics/environment.hpp"

#include <map>
#include <set>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

namespace rollcall::gateway {

class lingering_members {
public:
  using place = std::pair<std::string, std::string>; ///< topic and key

  bool empty() const noexcept { return members_.empty(); }

  void add(member_id who, const std::vector<place>& tracked) {
    for (const auto& x : tracked) places_.emplace(x, who);
    members_.emplace(who, tracked);
  }
  /// Returns the member whose presence a new one replaces, or 0. Each presence is returned once.
  member_id replace(const place& x) {
    return replace_if(x, [](member_id) { return true; });
  }
  template <class Predicate>
  member_id replace_if(const place& x, Predicate accepts) {
    for (auto i = places_.lower_bound({x, 0}); i != places_.end() && i->first == x; ++i)
      if (accepts(i->second)) return places_.extract(i).value().second;
    return 0;
  }
  /// Returns the topics in which that key lingers.
  std::set<std::string> topics_of(const std::string& key) const {
    std::set<std::string> topics;
    for (auto i = places_.lower_bound({{{}, key}, 0}); i != places_.end() && i->first.second == key;
         ++i)
      topics.insert(i->first.first);
    return topics;
  }
  /// Undoes `replace`, because the new presence was rejected.
  void keep(const place& x, member_id who) {
    if (members_.contains(who)) places_.emplace(x, who);
  }
  /// Takes the presences of a member that nothing has replaced.
  std::vector<place> take_unreplaced(member_id who) {
    auto all = members_.at(who);
    std::erase_if(all, [&](const place& x) { return places_.erase({x, who}) == 0; });
    return all;
  }
  /// Forgets the member, and returns the places with which it was added.
  std::vector<place> remove(member_id who) {
    auto member = members_.extract(who);
    if (!member) return {};
    for (const auto& x : member.mapped()) places_.erase({x, who});
    return std::move(member.mapped());
  }

private:
  using entry = std::pair<place, member_id>;
  struct by_key {
    bool operator()(const entry& a, const entry& b) const noexcept {
      return std::tie(a.first.second, a.first.first, a.second)
             < std::tie(b.first.second, b.first.first, b.second);
    }
  };

  std::map<member_id, std::vector<place>> members_;
  std::set<entry, by_key> places_;
};

} // namespace rollcall::gateway
