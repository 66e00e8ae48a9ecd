// The events of a client that wait for the application. Those of one topic are concluded in order.
//
// Pure.
#pragma once

#include "gateway/channels/actions.hpp"

#include <map>
#include <optional>
#include <string>
#include <vector>

namespace rollcall::gateway {

class pending_events {
public:
  static constexpr std::size_t max_per_topic = 64;

  struct event {
    std::uint64_t number = 0;
    std::string ref;  ///< JSON text
    std::string tail; ///< for the listeners
    std::optional<answer::outcome> answered{};
  };

  bool is_full(const std::string& topic) const {
    const auto found = topics_.find(topic);
    return found != topics_.end() && found->second.size() >= max_per_topic;
  }
  void add(const std::string& topic, event x) { topics_[topic].push_back(std::move(x)); }
  void forget(const std::string& topic) { topics_.erase(topic); }
  /// Records an answer. Returns the events that no longer wait.
  std::vector<event> answered(const std::string& topic, std::uint64_t number,
                              const answer::outcome& how) {
    auto& all = topics_[topic];
    for (auto& x : all)
      if (x.number == number && !x.answered) x.answered = how;
    std::vector<event> done;
    for (; !all.empty() && all.front().answered; all.erase(all.begin()))
      done.push_back(std::move(all.front()));
    return done;
  }

private:
  std::map<std::string, std::vector<event>> topics_;
};

} // namespace rollcall::gateway
