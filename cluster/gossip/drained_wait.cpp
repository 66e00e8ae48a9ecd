#include "cluster/gossip/drained_wait.hpp"

namespace rollcall::cluster {

namespace {

/// A peer that hangs delays `op_await_drained` by twice this time.
constexpr instant drain_round_timeout{3000};

} // namespace

void drained_wait::on(const op_await_drained&) {
  if (check_) return;
  check_ = drain_check{ctx_.now + ctx_.opt.permdown_period}; // No drain lasts longer.
  begin_drain_round();
}

void drained_wait::retry() {
  if (check_ && !check_->is_done() && check_->sync == 0) begin_drain_round();
}

void drained_wait::begin_drain_round() {
  std::vector<std::string> names;
  for (auto& [name, p] : ctx_.peers.in_order())
    if (p.link.up && p.up() && p.sync.support != sync_support::by_pull) names.push_back(name);
  check_->is_clean = true;
  check_->sync = syncer_.open_sync(names, drain_round_timeout);
}

void drained_wait::compare_leaving(const frame& f) {
  if (!check_ || check_->sync == 0) return;
  for (const auto& [whose, clock] : f.leaving) {
    if (whose == ctx_.st.self() || ctx_.known_drains.is_settled(whose)
        || ctx_.st.shown_prefix(whose) >= clock)
      continue;
    check_->is_clean = false;
    check_->missing = f.from.name + " still lists presences that " + whose.name
                      + " has left behind, and they have not moved or expired yet";
  }
}

void drained_wait::end_drain_round() {
  check_->sync = 0;
  if (!check_->is_clean && ctx_.now < check_->deadline) {
    check_->clean_rounds = 0;
    if (!ctx_.deadlines.at(due::sync)) ctx_.deadlines.set(due::sync, ctx_.now + sync_retry);
    return;
  }
  ++check_->clean_rounds;
  if (!check_->is_done()) begin_drain_round();
}

std::string drained_wait::missing() const {
  if (check_ && check_->is_done()) return {};
  if (check_ && !check_->missing.empty()) return check_->missing;
  return "the peers have not said yet whether they list presences of a drained node";
}

} // namespace rollcall::cluster
