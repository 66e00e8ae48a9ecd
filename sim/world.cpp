// The event loop of the simulated cluster, and the mailboxes of its processes.
#include "sim/world.hpp"

#include "sim/promises.hpp"

#include <algorithm>

namespace rollcall::sim {

world::world(std::uint64_t seed, settings s, std::ostream* story)
    : weather(s.weather), settings_(std::move(s)), r_(seed, "world"), story_(story) {
  if (random{seed, "rooms"}.index(4) == 0) room_size_ = cluster::arrival_pacer::max_deliveries;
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
  happen(std::move(e));
  // A frame and the rest of its millisecond count as one event. So a script sees changes together
  // that were made together, whether a shard has batched them or not. Work that the receiver
  // splits into steps stays split.
  while (receiver && !(receiver->driver && receiver->driver->will_proceed()) && !queue_.empty()
         && queue_.next_at() <= now_)
    happen(queue_.pop());
  return true;
}

void world::at(instant t, std::function<void()> what) {
  queue_.push(std::max(t, now_), {.script = true, .call = std::move(what)});
}

void world::forget_scripts() {
  queue_.erase_if([](const happening& e) { return e.script; });
}

/// A suspended or slow process keeps its events in its mailbox.
void world::happen(happening&& e) {
  if (e.what == happening::type::call) return e.call();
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
  if (!h.paused && !h.serving) serve_later(h.mailbox.back().node);
}

void world::serve_later(int n) {
  auto& h = host_at(n);
  h.serving = true;
  const instant cost{r_.index(static_cast<std::size_t>(h.cost.count()) + 1)};
  schedule(now_ + cost, [this, n, life = h.life] {
    if (host_at(n).life == life) serve(n);
  });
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
  if (!h.mailbox.empty()) serve_later(n);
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
  if (!running(e.node)) return;
  auto& s = shard_at(e.node, e.shard);
  if (e.timer() && s.life_no != e.life) return;
  if (e.what != happening::type::frame) return e.call();
  s.unread.push_back(e);
  receive(e.node, e.shard,
          {cluster::arrival::kind::frame, e.queued_at.value_or(now_), host_at(e.from).name,
           e.damaged ? *e.damaged : *e.sent->bytes});
  check_readiness(e.node);
}

} // namespace rollcall::sim
