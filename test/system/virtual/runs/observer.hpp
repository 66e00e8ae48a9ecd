// Passes what one observer is told to the judge of histories. A diff may precede the reply with its
// ref, so each meta has a number of its own, in the field "n".
#pragma once

#include "test/system/virtual/runs/run.hpp"

#include <utility>

namespace runs {

using meta_number = std::int64_t;
using owner_log = sim::owner_log<meta_number>;

inline meta_number number_in(meta_view data) { return data["n"].as_int().value_or(0); }

/// Requires a subscription to one topic, with `first_and_last`.
class observer {
public:
  observer(run& its_run, const owner_log& owners, const process& home, const std::string& kind)
      : run_(its_run),
        home_(home),
        name_(kind + " on " + home.name),
        judge_(owners, [&its_run](const std::string& /*node*/) { return its_run.path(); }) {}

  /// A state gives no reasons, so the history begins anew.
  void see(const std::vector<presence>& state) {
    std::vector<meta_number> all;
    all.reserve(state.size());
    for (const auto& one : state) all.push_back(number_in(one.meta.view()));
    judge_ = blank_;
    run_.judge(name_, [&] { judge_.see_state(all); });
  }

  void see(const diff& changes) {
    std::vector<sim::told<meta_number>> all;
    std::map<ref, meta_number> left;
    for (const auto& topic : changes) {
      for (const auto& one : topic.leaves) {
        left[one.ref] = number_in(one.meta.view());
        const bool is_down = one.reason == leave_reason::superseded
                             && run_.may_be_down_in_restart(one.who.replica.name);
        all.push_back(
            {left[one.ref], false, is_down ? leave_reason::node_down : one.reason, one.last});
      }
      for (const auto& one : topic.joins)
        all.push_back({number_in(one.meta.view()),
                       true,
                       {},
                       one.first,
                       left[one.prev_ref().value_or(ref{})]});
    }
    run_.judge(name_, [&] { judge_.see(all); });
  }

  void check_present(meta_number number) {
    run_.judge(name_, [&] { judge_.check_present(number); });
  }

  void check_at_rest(std::string_view topic) {
    if (home_.has_ended) return;
    run_.judge(name_, [&] { judge_.check_at_rest(); });
    std::set<meta_number> listed;
    for (const auto one : home_.lobby.list(topic)) listed.insert(number_in(one.meta()));
    run_.require(listed == judge_.listed(), name_ + ": the list differs from the sum of the diffs");
  }

private:
  run& run_;
  const process& home_;
  std::string name_;
  sim::history_judge<meta_number> judge_;
  sim::history_judge<meta_number> blank_ = judge_;
};

} // namespace runs
