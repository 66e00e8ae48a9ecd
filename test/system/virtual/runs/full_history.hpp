// All joins and leaves that one tracker has reported, including those that a state or a combined
// diff omits. A diff may precede the reply with its ref, so each meta has a number of its own.
#pragma once

#include "rollcall/rollcall.hpp"

#include <algorithm>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

namespace runs {

using meta_number = std::int64_t;

inline meta_number number_in(rollcall::meta_view data) { return data["n"].as_int().value_or(0); }

struct reported_change {
  meta_number number = 0;
  bool is_join = false;
  bool hides = false; ///< Another node has taken it over, or its own node is down or has left.
};

using full_history = std::map<std::string, std::vector<reported_change>>; ///< By topic.

class history_recorder : public rollcall::tracker_handler {
public:
  explicit history_recorder(std::shared_ptr<full_history> history) : history_(std::move(history)) {}

  void handle_diff(const rollcall::diff& changes) override {
    for (const auto& topic : changes) {
      auto& all = (*history_)[topic.topic];
      for (const auto& one : topic.leaves)
        all.push_back({number_in(one.meta.view()), false, hides(one, topic)});
      for (const auto& one : topic.joins) all.push_back({number_in(one.meta.view()), true});
    }
  }

private:
  static bool hides(const rollcall::leave& left, const rollcall::topic_diff& topic) {
    if (left.reason != rollcall::leave_reason::moved)
      return left.reason == rollcall::leave_reason::node_down
             || left.reason == rollcall::leave_reason::node_left;
    return std::ranges::any_of(topic.joins, [&](const rollcall::join& one) {
      return one.key == left.key && one.who.replica.name != left.who.replica.name;
    });
  }

  std::shared_ptr<full_history> history_;
};

} // namespace runs
