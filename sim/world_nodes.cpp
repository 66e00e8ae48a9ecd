// The processes of a simulated cluster: start, stop, suspension, drain, and crashes of shards.
#include "sim/promises.hpp"
#include "sim/world.hpp"

#include <algorithm>

namespace rollcall::sim {

using namespace cluster;

void world::start_all() {
  for (int n = 0; n < size(); ++n) start(n);
}

std::uint64_t world::wall_clock(const host& h) const {
  return static_cast<std::uint64_t>(std::max<std::int64_t>(1, h.wall_us + now_.count() * 1000));
}

void world::start(int n) {
  auto& h = host_at(n);
  if (h.running) return;
  ++h.life;
  h.running = true;
  h.has_lied = false;
  h.drain_ends = instant::max();
  h.paused = h.serving = false;
  h.slow_until = instant{-1};
  h.mailbox.clear();
  std::fill(h.told.begin(), h.told.end(), 0u);
  for (auto& s : h.shards) s.acked.clear();
  views_changed_ = true;
  const auto wall = wall_clock(h);
  for (int s = 0; s < shards(); ++s) begin(n, s, wall + static_cast<std::uint64_t>(s));
  watch_readiness(n);
  if (settings_.links == link_mode::given) {
    for (int other = 0; other < size(); ++other)
      if (other != n) {
        h.told[static_cast<std::size_t>(other)] = 1;
        for (int s = 0; s < shards(); ++s) change_link(n, s, other, arrival::kind::link_up);
      }
  } else {
    relink_all();
  }
}

/// Begins a new life of a shard.
void world::begin(int n, int s, std::uint64_t start_us) {
  auto& h = host_at(n);
  auto& x = shard_at(n, s);
  replica_id id{h.name, {start_us, r_.below(1 << 16)}};
  // A ref does not name its node. Real salts have 64 bits, so no two nodes share an incarnation.
  const auto is_taken = [&](const auto& other) { return truth_at(s).find({other.name, id.inc}); };
  while (std::ranges::any_of(hosts_, is_taken)) ++id.inc.salt;
  x.own = &truth_at(s).begin(id);
  const auto quarter = static_cast<std::uint64_t>(options().broadcast_period.count() / 4);
  const auto first_tick = now_ + instant{static_cast<std::int64_t>(r_.below(quarter))};
  ++x.life_no;
  const auto progress = [&h](std::uint32_t other) -> shard_progress& {
    return h.shards[other].progress;
  };
  if (!x.driver)
    x.driver = std::make_unique<shard_driver>(static_cast<std::uint32_t>(s), options(), progress);
  x.driver->set_machine({id, options(), now_ + offset(h), first_tick + offset(h), wall_clock(h)});
  if (!x.driver_host) x.driver_host = host_of(n, s);
  x.driver->start(*x.driver_host);
  x.machine = &x.driver->machine();
  x.eyes = std::make_unique<observer>(truth_at(s), options(), now_);
  x.lateness = std::make_shared<behind_watch>();
  begin_order(n, s);
  begin_history(n, s);
  if (h.hears != nullptr) h.hears->begins(s, id);
  if (story_)
    say(h.name, (shards() > 1 ? "shard " + std::to_string(s) + " starts as " : "starts as ")
                    + to_string(id.inc));
  set_tick(n, s, first_tick);
}

void world::end(int n, int s) {
  auto& x = shard_at(n, s);
  if (auto* hears = host_at(n).hears) hears->ends(s);
  x.own->over = true;
  x.machine = nullptr;
  x.eyes.reset();
  ++x.life_no;
}

void world::set_tick(int n, int s, instant t) {
  post(n, s, t, [=, this] {
    auto& x = shard_at(n, s);
    x.eyes->ticks(now_);
    x.driver->heartbeat();
    x.eyes->check_silence(*x.machine, now_);
    x.lateness->check(*x.machine, options().broadcast_period);
    check_readiness(n);
    set_tick(n, s, now_ + options().broadcast_period);
  });
}

void world::stop(int n, bool bye) {
  auto& h = host_at(n);
  if (!h.running) return;
  say(h.name, bye ? "stops with bye" : "crashes");
  if (bye && !h.paused)
    for (auto& x : h.shards) x.driver->shut_down(true);
  for (int s = 0; s < shards(); ++s) {
    auto& x = shard_at(n, s);
    end(n, s);
    truth_at(s).owners.stop(h.name);
    // The inbox outlasts a crash of its shard, but not the process.
    x.driver.reset();
    x.unread.clear();
    x.order.reset();
  }
  h.running = h.paused = h.serving = false;
  h.mailbox.clear();
  ++h.life;
  views_changed_ = true;
  if (settings_.links == link_mode::signalled) relink_all();
}

void world::crash_shard(int n, int s, bool within_step) {
  auto& h = host_at(n);
  if (!h.running || h.paused || s >= shards()) return;
  if (shard_at(n, s).is_in_inbox)
    return schedule(now_, [=, this] { crash_shard(n, s, within_step); });
  say(h.name, "shard " + std::to_string(s) + " dies and is replaced");
  auto& x = shard_at(n, s);
  // Within a process incarnations only grow, whatever the clock does.
  const auto above = std::max(wall_clock(h), x.machine->self().inc.start_us + 1);
  if (!within_step) {
    give(n, op_restart{{above, r_.next()}}, s);
    return check_own(n, s);
  }
  end(n, s);
  begin(n, s, above);
  for (auto& [no, p] : x.acked) {
    const auto& who = truth_at(s).identity_at(no);
    const auto did =
        give(n, op_restore{{0, who.topic, who.key, who.actor, p.meta, p.ref, p.prev_ref}}, s);
    if (did.code != errc::none || did.ref != p.ref || did.prev_ref != p.prev_ref)
      throw violation("S2: a restored shard changed " + who.key + ", at " + h.name);
  }
  for (int other = 0; other < size(); ++other)
    if (h.told[static_cast<std::size_t>(other)] != 0)
      change_link(n, s, other, arrival::kind::link_up);
  x.driver->receive_all();
  views_changed_ = true;
  check_own(n, s);
}

void world::pause(int n, instant length) {
  auto& h = host_at(n);
  if (!h.running || h.paused) return;
  say(h.name, "is suspended");
  h.paused = true;
  at(now_ + length, [this, n, life = h.life] {
    if (host_at(n).life == life) wake(n);
  });
}

void world::wake(int n) {
  auto& h = host_at(n);
  if (!h.running || !h.paused) return;
  say(h.name, "wakes");
  h.paused = false;
  // After the suspension either the timers or the received messages may come first.
  auto timer = [](const happening& e) { return e.timer(); };
  if (r_.below(2) == 0)
    std::stable_partition(h.mailbox.begin(), h.mailbox.end(), timer);
  else
    std::stable_partition(h.mailbox.begin(), h.mailbox.end(), std::not_fn(timer));
  if (h.serving) return; // it is slow, and its next event is scheduled
  serve(n);
  // A real shard takes its whole backlog at once, so no part of it waits for the next window.
  for (auto& x : h.shards)
    if (x.driver) x.driver->receive_all();
}

void world::slow_down(int n, instant length, instant cost) {
  auto& h = host_at(n);
  if (!h.running) return;
  say(h.name, "is slow");
  h.slow_until = std::max(h.slow_until, now_ + length);
  h.cost = cost;
}

void world::drain(int n, instant lease) {
  auto& h = host_at(n);
  if (!h.running || h.paused) return;
  say(h.name, "drains for " + std::to_string(lease.count()) + " ms");
  leases_end_ = std::max(leases_end_, now_ + lease);
  h.drain_ends = std::min(h.drain_ends, now_ + lease);
  for (int s = 0; s < shards(); ++s)
    if (const auto code = give(n, op_drain{lease}, s).code; code != errc::none)
      throw violation("S2: a drain returned " + to_string(code) + ", at " + h.name);
}

void world::step_wall_clock(int n, std::int64_t us) {
  auto& h = host_at(n);
  say(h.name, "wall clock steps by " + std::to_string(us) + " us");
  h.wall_us = std::max<std::int64_t>(1, h.wall_us + us);
  h.has_set_clock = true;
}

} // namespace rollcall::sim
