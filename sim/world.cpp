// The event loop of the simulated cluster, and the mailboxes of its processes.
#include "sim/world.hpp"

#include "sim/promises.hpp"

#include <algorithm>

namespace rollcall::sim {

world::world(std::uint64_t seed, settings s, std::ostream* story)
    : weather(s.weather), settings_(std::move(s)), r_(seed, "world"), story_(story) {
  settings_.options.pool_size = static_cast<std::size_t>(settings_.shards);
  if (auto wrong = validate(settings_.options)) throw violation("options: " + wrong.message);
  hosts_ = std::vector<host>(static_cast<std::size_t>(settings_.nodes));
  ways_.resize(hosts_.size() * hosts_.size());
  truths_ = std::vector<truth>(static_cast<std::size_t>(settings_.shards));
  for (int n = 0; n < size(); ++n) {
    host_at(n).name = name_of(n);
    host_at(n).told.resize(hosts_.size());
    host_at(n).shards = std::vector<shard>(truths_.size());
  }
}

void world::run_until(instant t) {
  while (next(t)) {
  }
}

bool world::next(instant t) {
  if (queue_.empty() || queue_.next_at() > t) {
    now_ = std::max(now_, t);
    return false;
  }
  now_ = std::max(now_, queue_.next_at());
  auto e = queue_.pop();
  const auto* receiver = e.what == happening::type::frame ? &shard_at(e.node, e.shard) : nullptr;
  happen(e);
  // A frame and the rest of its millisecond count as one event. So a script sees changes together
  // that were made together, whether a shard has batched them or not. Work that the receiver
  // splits into steps stays split.
  while (receiver && !(receiver->driver && receiver->driver->will_proceed()) && !queue_.empty()
         && queue_.next_at() <= now_) {
    e = queue_.pop();
    happen(e);
  }
  return true;
}

void world::at(instant t, std::function<void()> what) {
  happening e;
  e.script = true;
  e.call = std::move(what);
  queue_.push(std::max(t, now_), std::move(e));
}

void world::forget_scripts() {
  queue_.erase_if([](const happening& e) { return e.script; });
}

void world::happen(happening& e) {
  switch (e.what) {
  case happening::type::call:
    return e.call();
  case happening::type::wake:
    if (host_at(e.node).life == e.life) wake(e.node);
    return;
  case happening::type::serve:
    if (host_at(e.node).life == e.life) serve(e.node);
    return;
  case happening::type::relink:
    return relink(e.node, e.from);
  default:
    return arrive(e);
  }
}

/// Delivers an event to a process. A suspended or slow process keeps it in its mailbox.
void world::arrive(happening& e) {
  auto& h = host_at(e.node);
  if (!h.running) return;
  if (e.what == happening::type::frame) {
    auto& w = way_at(e.from, e.node);
    if (w.blocked || (e.life != 0 && e.life != h.life)) return;
    if (now_ < w.clogged_until) return w.stuck.push_back(std::move(e));
  }
  if (!h.paused && !slow(h)) return take(e);
  // A suspended process reads its sockets when it wakes. If it is also slow, only its shards hang.
  if (!h.paused || now_ <= h.slow_until) e.queued_at = now_;
  h.mailbox.push_back(std::move(e));
  if (!h.paused && !std::exchange(h.serving, true)) {
    happening next;
    next.what = happening::type::serve;
    next.node = h.mailbox.back().node;
    next.life = h.life;
    queue_.push(now_ + instant{r_.index(static_cast<std::size_t>(h.cost.count()) + 1)},
                std::move(next));
  }
}

bool world::slow(const host& h) const { return now_ < h.slow_until || !h.mailbox.empty(); }

/// A slow process handles one event at a time, and the whole mailbox once it is no longer slow.
void world::serve(int n) {
  auto& h = host_at(n);
  h.serving = false;
  if (h.paused || !h.running) return;
  const auto life = h.life;
  do {
    if (h.mailbox.empty()) return;
    const auto e = std::move(h.mailbox.front());
    h.mailbox.pop_front();
    take(e);
    if (h.life != life || h.paused) return;
  } while (now_ >= h.slow_until);
  if (h.mailbox.empty()) return;
  h.serving = true;
  happening again;
  again.what = happening::type::serve;
  again.node = n;
  again.life = life;
  queue_.push(now_ + instant{r_.index(static_cast<std::size_t>(h.cost.count()) + 1)},
              std::move(again));
}

void world::receive(int n, int s, cluster::arrival next) {
  next.at += offset(host_at(n));
  shard_at(n, s).arrivals.push_back(std::move(next));
  shard_at(n, s).driver->on({cluster::wake_up::kind::receive});
}

void world::change_link(int n, int s, int peer, cluster::arrival::kind what) {
  receive(n, s, {what, now_, host_at(peer).name});
}

/// Lets a process handle an event.
void world::take(const happening& e) {
  using kind = cluster::arrival::kind;
  auto& h = host_at(e.node);
  if (!h.running) return;
  auto& s = shard_at(e.node, e.shard);
  if (e.timer() && s.life_no != e.life) return;
  switch (e.what) {
  case happening::type::frame:
    s.unread.push_back(e);
    receive(e.node, e.shard,
            {kind::frame, e.queued_at.value_or(now_), host_at(e.from).name,
             e.damaged ? *e.damaged : *e.sent->bytes});
    return check_readiness(e.node);
  case happening::type::link_receiving:
    for (int i = 0; i < shards(); ++i) change_link(e.node, i, e.from, kind::link_receiving);
    return;
  case happening::type::link_up:
    for (int i = 0; i < shards(); ++i) change_link(e.node, i, e.from, kind::link_up);
    return;
  case happening::type::link_down:
    for (int i = 0; i < shards(); ++i) change_link(e.node, i, e.from, kind::link_down);
    return;
  case happening::type::tick:
    s.eyes->ticks(now_);
    s.driver->heartbeat();
    s.eyes->check_silence(*s.machine, now_);
    s.lateness->check(*s.machine, options().broadcast_period);
    check_readiness(e.node);
    return set_tick(e.node, e.shard, now_ + options().broadcast_period);
  case happening::type::task:
    return e.call();
  default:
    return;
  }
}

} // namespace rollcall::sim
