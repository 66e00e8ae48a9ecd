#include "cluster/gossip/lives.hpp"

#include "base/down_period.hpp"
#include "crdt/slice.hpp"

#include <algorithm>

namespace rollcall::cluster {

namespace {

std::size_t ticks_between_beats(const tracker_options& opt) {
  const auto thirds = shortest_down_period(opt).count() / (3 * opt.broadcast_period.count());
  const auto most = std::max<millis::rep>(0, thirds - 1);
  return std::min(opt.max_silent_periods, static_cast<std::size_t>(most));
}

} // namespace

bool peer_life::is_synced() const noexcept {
  // Rule "ready_whole": until it is whole, a copy lacks those who have updated during the transfer.
  const auto merged = fresh.is_catch_up_overdue() ? copy->prefix : copy->whole_at;
  return sync_clock && merged >= *sync_clock && !copy->only_new;
}

liveness::liveness(const tracker_options& opt, instant first_tick)
    : period_(opt.broadcast_period),
      down_(opt.effective_down_period()),
      permdown_(opt.permdown_period),
      grace_(opt.link_grace),
      silent_ticks_(ticks_between_beats(opt)),
      next_tick_(first_tick) {}

instant liveness::tick_came(instant now) {
  const auto lateness = now - next_tick_;
  next_tick_ = now + period_;
  return lateness > period_ / 2 ? lateness : instant{0};
}

void liveness::forgive(peer_life& life, instant lateness, instant now) {
  life.heard = std::min(now, life.heard + lateness);
}

verdict liveness::judge(const peer_life& life, instant now) const {
  const auto silence = now - life.heard;
  if (silence > permdown_) return verdict::permdown;
  return life.up && silence > down_ ? verdict::down : verdict::fine;
}

void liveness::link_lost(link_state& link, instant now) const {
  link.up = false;
  start_grace(link, now);
}

void liveness::start_grace(link_state& link, instant now) const {
  if (grace_ && !link.deadline) link.deadline = now + *grace_;
}

bool liveness::grace_over(link_state& link, instant now) const {
  if (!link.deadline || now < *link.deadline) return false;
  if (now - *link.deadline > period_ / 2) {
    link.deadline = now + *grace_;
    return false;
  }
  link.deadline.reset();
  return true;
}

lives::lives(const tracker_options& opt)
    : period_(opt.permdown_period), beat_(opt.broadcast_period), limit_(opt.limits.max_ended) {}

void lives::end(const replica_id& who, instant now) {
  const auto until = now + period_;
  if (auto i = ended_.find(who.name); i != ended_.end()) {
    if (i->second.inc < who.inc) i->second = {who.inc, until};
    return;
  }
  if (ended_.size() >= limit_) {
    auto sooner = [](const auto& x, const auto& y) { return x.second.until < y.second.until; };
    ended_.erase(std::min_element(ended_.begin(), ended_.end(), sooner));
  }
  ended_.emplace(who.name, entry{who.inc, until});
  next_due_ = std::min(next_due_, until);
}

std::optional<incarnation> lives::ended(std::string_view name) const {
  auto i = ended_.find(name);
  if (i == ended_.end()) return std::nullopt;
  return i->second.inc;
}

void lives::forget(instant now) {
  if (now < next_due_) return;
  next_due_ = instant::max();
  for (auto i = ended_.begin(); i != ended_.end();) {
    if (i->second.until <= now) {
      i = ended_.erase(i);
    } else {
      next_due_ = std::min(next_due_, i->second.until);
      ++i;
    }
  }
}

void lives::forgive(instant lateness, instant now) {
  next_due_ = instant::max();
  for (auto& [name, e] : ended_) {
    e.until = std::min(now + period_, e.until + lateness);
    next_due_ = std::min(next_due_, e.until);
  }
}

bool lives::may_be_reborn(instant now) {
  while (!rebirths_.empty() && now - rebirths_.front() >= period_) rebirths_.pop_front();
  if (rebirths_.size() >= max_rebirths) {
    const auto doubled = std::min<std::size_t>(rebirths_.size() - max_rebirths, 20);
    if (now - rebirths_.back() < beat_ * (std::int64_t{1} << doubled)) return false;
  }
  rebirths_.push_back(now);
  return true;
}

} // namespace rollcall::cluster
