// Passes what one observer is told to the judge of histories.
#pragma once

#include "test/system/virtual/runs/run.hpp"

#include <utility>

namespace runs {

using owner_log = sim::owner_log<meta_number>;

/// Requires a subscription to one topic, with `first_and_last`.
class observer {
public:
  observer(run& its_run, const owner_log& owners, const process& home, std::string topic,
           const std::string& kind)
      : run_(its_run),
        owners_(owners),
        home_(home),
        topic_(std::move(topic)),
        name_(kind + " on " + home.name),
        judge_(owners, [&its_run](const std::string& /*node*/) { return its_run.path(); }) {}

  /// A state gives no reasons, so the history begins anew.
  void see(const std::vector<presence>& state) {
    std::vector<meta_number> all;
    all.reserve(state.size());
    for (const auto& one : state) all.push_back(number_in(one.meta.view()));
    judge_ = blank_;
    before_state_ = history().size();
    run_.judge(name_, [&] { judge_.see_state(all); });
  }

  /// The first diff of a follower is a state. With little credit, later ones may be combined.
  void see_as_follower(const diff& changes) {
    combines_diffs_ = home_.lobby.options().limits.subscriber_credit < limits{}.subscriber_credit;
    if (!changes.empty() && !std::exchange(has_followed_, true)) before_state_ = history().size();
    see(changes);
  }

  void see(const diff& changes) {
    std::vector<sim::told<meta_number>> all;
    std::map<ref, meta_number> left;
    for (const auto& topic : changes) {
      locate(topic, history());
      for (const auto& one : topic.leaves) {
        left[one.ref] = number_in(one.meta.view());
        const bool is_excused = one.reason != leave_reason::moved
                                && one.reason != leave_reason::updated
                                && (has_omitted_exception(left[one.ref], history())
                                    || ends_long_catch_up(left[one.ref]));
        all.push_back(
            {left[one.ref], false, is_excused ? leave_reason::node_down : one.reason, one.last});
      }
      for (const auto& one : topic.joins)
        all.push_back(
            {number_in(one.meta.view()), true, {}, one.first, left[one.prev_ref.value_or(ref{})]});
    }
    run_.judge(name_, [&] { judge_.see(all); });
  }

  bool lists(meta_number number) const {
    return !home_.has_ended && judge_.listed().contains(number);
  }

  void check_present(meta_number number) {
    run_.judge(name_, [&] { judge_.check_present(number); });
  }

  void check_at_rest() {
    if (home_.has_ended) return;
    run_.judge(name_, [&] { judge_.check_at_rest(); });
    std::set<meta_number> listed;
    for (const auto one : home_.lobby.list(topic_)) listed.insert(number_in(one.meta()));
    run_.require(listed == judge_.listed(), name_ + ": the list differs from the sum of the diffs");
  }

private:
  /// Advances `told_` to the earliest place in the full history at which this diff can end.
  void locate(const topic_diff& topic, const std::vector<reported_change>& history) {
    const auto find = [&](const presence& one, bool is_join) {
      for (std::size_t at = 0; at < history.size(); ++at)
        if (history[at].is_join == is_join && history[at].number == number_in(one.meta.view())) {
          told_ = std::max(told_, at);
          return;
        }
    };
    for (const auto& one : topic.leaves) find(one, false);
    for (const auto& one : topic.joins) find(one, true);
  }

  /// A key that stays on a node may go offline while a session of that stay is taken over, or its
  /// node is down. The judge learns of both from diffs, so it misses those that were omitted.
  bool has_omitted_exception(meta_number left, const std::vector<reported_change>& history) const {
    const auto omitted = combines_diffs_ ? history.size() : std::min(history.size(), before_state_);
    std::set<const owner_log::session*> hidden;
    for (std::size_t at = 0; at < history.size(); ++at) {
      const auto* const session = owners_.at(history[at].number).of;
      if (session->during != owners_.at(left).of->during) continue;
      if (history[at].hides && at < omitted) hidden.insert(session);
      if (history[at].is_join && at <= told_) hidden.erase(session);
    }
    return !hidden.empty();
  }

  bool ends_long_catch_up(meta_number left) const {
    return std::ranges::any_of(history(), [left](const reported_change& one) {
      return one.number == left && one.ends_long_catch_up;
    });
  }

  const std::vector<reported_change>& history() const { return (*home_.history)[topic_]; }

  run& run_;
  const owner_log& owners_;
  const process& home_;
  std::string topic_;
  std::string name_;
  bool has_followed_ = false;
  bool combines_diffs_ = false;
  std::size_t before_state_ = 0; ///< The size of the full history at the latest state.
  std::size_t told_ = 0;
  sim::history_judge<meta_number> judge_;
  sim::history_judge<meta_number> blank_ = judge_;
};

} // namespace runs
