// Presences of clients whose connection has ended, during `leave_grace`.
//
// A client that comes back, as a reloaded page does, joins before its former presence has left:
// the new one then takes the place of the old, so it is never counted twice.
//
// Pure but for the actors, which it only stores. Thread-safety: gateway's thread only.
#pragma once

#include <caf/actor.hpp>

#include <cstdint>
#include <map>
#include <string>
#include <utility>
#include <vector>

namespace rollcall::gateway {

class lingering_members {
public:
  using number = std::uint64_t;
  using place = std::pair<std::string, std::string>; ///< topic and key

  number add(caf::actor who, const std::vector<place>& tracked) {
    const auto n = next_++;
    for (const auto& x : tracked) places_.emplace(x, n);
    members_.emplace(n, member{std::move(who), tracked});
    return n;
  }
  struct former {
    caf::actor who; ///< null: there is none
    number member = 0;
  };
  /// Returns the actor whose presence a new one replaces. Each is returned once.
  former replace(const place& x) {
    const auto found = places_.find(x);
    if (found == places_.end()) return {};
    const auto n = found->second;
    places_.erase(found);
    return {members_.at(n).who, n};
  }
  /// The new presence was refused: another one may replace the former, if that is still there.
  void keep(const place& x, number n) {
    if (members_.count(n) != 0) places_.emplace(x, n);
  }
  /// Returns the actor, which is to be ended; null if it was taken before.
  caf::actor take(number n) {
    const auto found = members_.find(n);
    if (found == members_.end()) return {};
    auto x = std::move(found->second);
    members_.erase(found);
    for (const auto& at : x.tracked) {
      const auto [first, last] = places_.equal_range(at);
      for (auto i = first; i != last; ++i)
        if (i->second == n) {
          places_.erase(i);
          break;
        }
    }
    return std::move(x.who);
  }
  std::vector<caf::actor> take_all() {
    std::vector<caf::actor> all;
    for (auto& [n, x] : members_) all.push_back(std::move(x.who));
    members_.clear();
    places_.clear();
    return all;
  }

private:
  struct member {
    caf::actor who;
    std::vector<place> tracked;
  };
  std::map<number, member> members_;
  std::multimap<place, number> places_;
  number next_ = 0;
};

} // namespace rollcall::gateway
