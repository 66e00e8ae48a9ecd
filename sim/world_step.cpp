// One step of one machine, its checks, and the timers and frames that follow from it. Operations.
#include "cluster/gossip/diff_builder.hpp"
#include "base/hash.hpp"
#include "base/presence_rules.hpp"
#include "sim/promises.hpp"
#include "sim/world.hpp"

#include <algorithm>
#include <charconv>
#include <cstring>

namespace rollcall::sim {

using namespace cluster;

int world::number_of(std::string_view name) {
  int n = 0;
  std::from_chars(name.data() + 1, name.data() + name.size(), n);
  return n;
}

/// What the checks of a step must know of the state before it.
struct world::step_start {
  incarnation before{};
  std::uint64_t merges = 0, refused = 0, unknown = 0;
  bool drained = false;
};

class world::checking_host final : public shard_host {
public:
  checking_host(world& all, int n, int s) : world_(all), n_(n), s_(s) {}

  instant now() override { return world_.now_ + offset(); }
  std::uint64_t wall_us() override { return world_.wall_clock(world_.host_at(n_)); }
  std::list<arrival> take_arrivals() override {
    own().is_in_inbox = true;
    return std::exchange(own().arrivals, {});
  }
  std::size_t local_actors() override { return world_.room_size_; }
  std::size_t local_receivers(std::string_view /*topic*/) override { return world_.room_size_; }

  void report(std::span<const unpublished_step> steps) override {
    world_.check_published(n_, s_, steps.front().actions);
  }
  void carry_out(actions& did) override {
    world_.ship(n_, s_, did.frames);
    world_.follow_order(n_, s_, did);
  }
  void deliver(const dispatch_order::released& due) override { world_.deliver(n_, s_, due); }
  void wake(std::uint32_t number, wake_up due) override {
    const auto to = static_cast<int>(number);
    auto when = due.at ? std::max(world_.now_, *due.at - offset()) : world_.now_;
    if (due.what == wake_up::kind::proceed) when += instant{world_.r_.index(3)};
    world_.post(n_, to, when, [=, this] { world_.shard_at(n_, to).driver->on(due); });
  }

  void before_frame(const frame_in& input) override { frame_ = world_.read_frame(n_, s_, input); }
  void before_step(const event& ev) override { start_ = world_.begin_step(n_, s_, ev); }
  void after_step(const event& ev, const actions& did, instant) override {
    if (!frame_) return world_.check_step(n_, s_, ev, did, start_);
    const auto e = *std::exchange(frame_, std::nullopt);
    const auto* read = e->intact();
    world_.check_step(n_, s_, ev, did, start_, read, e->damaged != nullptr);
    if (did.is_postponed) return;
    auto& x = own();
    if (read && !read->newer && read->announces)
      x.lateness->announced(*x.machine, read->sender->id, *read->announces);
    x.unread.erase(e);
  }
  void on_inbox_served() override {
    auto& x = own();
    x.is_in_inbox = false;
    if (x.thrown) std::rethrow_exception(std::exchange(x.thrown, {}));
  }

private:
  shard& own() { return world_.shard_at(n_, s_); }
  instant offset() { return world_.offset(world_.host_at(n_)); }

  world& world_;
  int n_, s_;
  step_start start_;
  std::optional<std::list<happening>::iterator> frame_; ///< The current step takes this frame.
};

std::unique_ptr<shard_host> world::host_of(int n, int s) {
  return std::make_unique<checking_host>(*this, n, s);
}

actions world::give(int n, const event& ev, int s) {
  auto did = shard_at(n, s).driver->step(ev);
  shard_at(n, s).driver->commit(actions{did});
  return did;
}

std::list<world::happening>::iterator world::read_frame(int n, int s, const frame_in& input) {
  auto& x = shard_at(n, s);
  const auto e = std::ranges::find(x.unread, number_of(input.link), &happening::from);
  if (e == x.unread.end() || input.bytes != (e->damaged ? *e->damaged : *e->sent->bytes))
    fail("S22: the inbox has reordered the frames of a link", *x.machine);
  if (story_) tell(*e);
  if (const auto* read = e->intact()) x.eyes->reads(*x.machine, *read, e->from, now_);
  if (e->sent->lie && e->sent->sender) x.eyes->hears_lie(*e->sent->sender, now_);
  return e;
}

world::step_start world::begin_step(int n, int s, const event& ev) {
  auto& x = shard_at(n, s);
  ++count_.events;
  if (const auto* up = std::get_if<link_up>(&ev)) x.eyes->link(number_of(up->node), true, now_);
  if (const auto* down = std::get_if<link_down>(&ev))
    x.eyes->link(number_of(down->node), false, now_);
  if (const auto* busy = std::get_if<link_receiving>(&ev))
    if (const auto* sender = shard_at(number_of(busy->node), s).own) x.eyes->hears(*sender, now_);
  const auto& stats = x.machine->stats();
  return {x.machine->self().inc, stats.merges, stats.frames_in[0] + stats.frames_unknown,
          stats.frames_unknown, x.machine->draining()};
}

/// Checks all that does not depend on publishing the step.
void world::check_step(int n, int s, const event& ev, const actions& did, step_start start,
                       const letter* read, bool damaged) {
  auto& h = host_at(n);
  auto& x = shard_at(n, s);
  auto& m = *x.machine;
  const auto [before, merges, refused, unknown, drained] = start;
  if (did.deferred_leaves != 0 || std::holds_alternative<op_release_leaves>(ev))
    x.eyes->defers(did.deferred_leaves != 0);

  absorb(static_cast<std::uint64_t>(now_.count()) * 256 + static_cast<std::uint64_t>(n) * 16
         + ev.index());
  for (auto& f : did.frames) absorb(*f.bytes);
  for (auto& r : did.reports) absorb(r.changes.size());

  if (m.self().inc != before) {
    if (m.self().inc < before) throw violation("S5: an incarnation went back, at " + h.name);
    x.own->over = true;
    x.own = &truth_at(s).begin(m.self());
    if (!std::holds_alternative<op_restart>(ev)) ++count_.rebirths;
  }
  if (story_) tell(n, s, did);
  if (damaged) {
    ++count_.refused;
    if (m.stats().frames_in[0] + m.stats().frames_unknown != refused + 1 || !did.reports.empty())
      throw violation("S6: a damaged frame was read, at " + h.name);
  }
  if (read && read->newer) {
    ++count_.unknown;
    if (m.stats().frames_unknown != unknown + 1 || m.stats().merges != merges)
      throw violation("S6: a frame of a later kind was not skipped and counted, at " + h.name);
  }
  for (auto& e : did.events) {
    if (e.what == tracker_event_kind::diverged)
      throw violation("S14: the audit found a copy wrong: " + to_string(e.whose) + ", at "
                      + h.name);
    if (e.what != tracker_event_kind::replica_down) continue;
    ++count_.downs;
    if (const auto* l = truth_at(s).find(e.whose);
        settings_.no_false_downs && l && !l->over && !truth_at(s).is_below_an_ended(e.whose))
      throw violation("L3: called down a living replica: " + to_string(e.whose) + ", at " + h.name);
  }
  const bool seen = x.eyes->saw(m, did, m.stats().merges - merges, now_);
  views_changed_ |= seen || !did.own_changes.empty();
  // When the lease of a draining node ends, its presences leave without an untrack.
  for (auto& c : did.own_changes)
    if (!c.join && c.why == leave_reason::node_left) {
      const auto v = m.state().table().view(c.what);
      record_leave(s, v.ref());
      x.acked.erase(truth_at(s).number_of(v.topic(), v.key(), v.actor()));
    }
  count_.reports += did.reports.size();
  if (m.state().clock() != x.own->clock)
    throw violation("S5: the own clock is " + std::to_string(m.state().clock()) + ", not "
                    + std::to_string(x.own->clock) + ", at " + h.name);
  x.lateness->forget_dropped(did);
  if (x.judged) record_operation(n, s, ev, did);
  if (std::holds_alternative<op_drain>(ev) && !drained) x.drain_asked = now_;
  if (std::holds_alternative<say_bye>(ev)) x.drain_asked.reset(); // it ends without waiting
  if (x.drain_asked && !m.drain_waits()) check_drain(n, s);
}

void world::check_published(int n, int s, const actions& did) {
  auto& x = shard_at(n, s);
  x.eyes->check_changed_topics(*x.machine);
  if (++x.steps % 64 == 0) x.eyes->check_all(*x.machine);
  if (x.judged) judge_history(n, s, did);
  try {
    if (host_at(n).hears != nullptr) tell_listener(n, s, did);
  } catch (...) {
    if (!x.is_in_inbox) throw;
    if (!x.thrown) x.thrown = std::current_exception();
  }
}

/// S15: when the first drain is acknowledged, every linked peer has heard of it, or the time limit
/// has passed. From then on, a join on such a peer takes over a presence of this node.
void world::check_drain(int n, int s) {
  auto& x = shard_at(n, s);
  if (now_ - *std::exchange(x.drain_asked, std::nullopt) >= most_drain_wait) return;
  const auto& self = x.machine->self();
  for (const auto& r : x.machine->replicas()) {
    if (r.status != replica_status::up || !r.linked) continue;
    const int other = number_of(r.id.name);
    if (!host_at(other).running) continue;
    const auto& machine = *shard_at(other, s).machine;
    if (machine.self() == r.id && machine.state().find(self) && !machine.state().leaving(self))
      throw violation("S15: a drain was acknowledged at " + host_at(n).name + ", but " + r.id.name
                      + " has not heard of it");
  }
}

// -- operations ---------------------------------------------------------------

int world::shard_of(std::string_view topic) const {
  return static_cast<int>(phash2(topic, static_cast<std::uint32_t>(shards())));
}

errc world::track(int n, std::string_view topic, std::string_view key, std::uint64_t actor,
                  const rollcall::meta* data) {
  return operate(n, topic, key, actor, op::track, data);
}
errc world::update(int n, std::string_view topic, std::string_view key, std::uint64_t actor,
                   const rollcall::meta* data) {
  return operate(n, topic, key, actor, op::update, data);
}
errc world::untrack(int n, std::string_view topic, std::string_view key, std::uint64_t actor) {
  return operate(n, topic, key, actor, op::untrack);
}

errc world::operate(int n, std::string_view topic, std::string_view key, std::uint64_t actor,
                    op what, const rollcall::meta* data) {
  auto& h = host_at(n);
  if (!h.running || h.paused) return errc::shutting_down;
  if (const auto e = check_names(options().limits, topic, key); e != errc::none) return e;
  if (data)
    if (const auto e = check_meta(options().limits, *data); e != errc::none) return e;
  const int s = shard_of(topic);
  auto& x = shard_at(n, s);
  const auto no = truth_at(s).number_of(topic, key, actor);
  ++serial_;
  const auto bytes = data ? *data : rollcall::meta{{"n", static_cast<std::int64_t>(serial_)}};
  std::string meta{bytes.bytes()};
  const auto old = x.acked.find(no);
  const bool there = old != x.acked.end();
  if (story_)
    say(h.name, std::string{what == op::track    ? "tracks "
                            : what == op::update ? "updates "
                                                 : "untracks "}
                    + std::string{topic} + "/" + std::string{key} + "/" + std::to_string(actor));
  errc want = errc::none;
  actions did;
  switch (what) {
  case op::track:
    if (there) want = errc::already_tracked;
    if (x.machine->draining()) want = errc::draining;
    did = give(n, op_track{topic, key, actor, meta}, s);
    break;
  case op::update:
    if (!there) want = errc::nopresence;
    did = give(n, op_update{topic, key, actor, meta}, s);
    break;
  case op::untrack:
    if (there) record_leave(s, old->second.ref);
    did = give(n, op_untrack{topic, key, actor}, s);
    break;
  }
  // A full shard returns limit_reached.
  const auto& lim = options().limits;
  const bool full = x.acked.size() >= lim.max_presences_per_replica
                    || x.machine->state().table().size() >= lim.max_presences;
  if (did.code == errc::limit_reached && full && want != errc::nopresence) return did.code;
  if (did.code != want)
    throw violation("S2: an operation returned " + to_string(did.code) + ", at " + h.name);
  if (did.code == errc::none) {
    if (what == op::untrack) {
      if (there) x.acked.erase(old);
    } else {
      if (!did.ref || (what == op::update && did.prev_ref != old->second.ref))
        throw violation("S2: an operation returned a wrong ref, at " + h.name);
      x.acked[no] = {std::move(meta), *did.ref, did.prev_ref};
    }
  }
  check_own(n, s);
  return did.code;
}

void world::track_many(int n, std::string_view topic, std::int64_t amount, std::uint64_t actor) {
  auto& h = host_at(n);
  if (!h.running || h.paused) return;
  const int s = shard_of(topic);
  auto& x = shard_at(n, s);
  std::vector<std::string> keys;
  for (auto i = amount; i > 0; --i) keys.push_back("m" + std::to_string(i));
  const auto number = [&](const std::string& key) {
    return truth_at(s).number_of(topic, key, actor);
  };
  const auto known = std::find_if(keys.begin(), keys.end(),
                                  [&](auto& key) { return x.acked.count(number(key)) != 0; });
  auto want = known == keys.end() ? errc::none : errc::already_tracked;
  auto most = static_cast<std::size_t>(known - keys.begin());
  if (x.machine->draining()) want = errc::draining, most = 0;
  const rollcall::meta data{{"n", static_cast<std::int64_t>(++serial_)}};
  const std::string meta{data.bytes()};
  if (story_) say(h.name, "tracks m" + std::to_string(amount) + " to m1 in " + std::string{topic});
  const auto did = give(n, op_track_many{topic, keys, actor, meta}, s);
  const auto& state = x.machine->state();
  const bool full =
      did.code == errc::limit_reached && did.tracked < most
      && (state.table().size() >= options().limits.max_presences
          || state.find(state.self())->living.size() >= options().limits.max_presences_per_replica);
  if (!full && (did.code != want || did.tracked != most))
    throw violation("S2: tracked " + std::to_string(did.tracked) + " of " + std::to_string(most)
                    + ", " + to_string(did.code) + ", at " + h.name);
  for (std::size_t i = 0; i < did.tracked; ++i) {
    const auto found = state.table().find(state.find(state.self())->no, {topic, keys[i], actor});
    if (found == 0) throw violation("S2: " + keys[i] + " is not there, at " + h.name);
    x.acked[number(keys[i])] = {meta, state.table().view(found).ref(), std::nullopt};
  }
  check_own(n, s);
}

void world::untrack_all(int n, std::uint64_t actor) {
  auto& h = host_at(n);
  if (!h.running || h.paused) return;
  if (story_) say(h.name, "actor " + std::to_string(actor) + " dies");
  for (int s = 0; s < shards(); ++s) {
    std::erase_if(shard_at(n, s).acked, [&](const auto& x) {
      const bool ends = truth_at(s).identity_at(x.first).actor == actor;
      if (ends) record_leave(s, x.second.ref);
      return ends;
    });
    give(n, op_untrack_all{actor}, s);
    check_own(n, s);
  }
}

void world::tell_listener(int n, int s, const actions& did) const {
  auto& to = *host_at(n).hears;
  actors::diff_builder diffs;
  actors::first_and_last keys;
  const auto& table = machine(n, s).state().table();
  for (const auto& x : did.reports) keys.expect(x.changes);
  for (const auto& x : did.reports) {
    keys.passed(x.changes);
    diffs.build(table, x.changes, nullptr);
    keys.fill_in(table, diffs);
    to.told(s, diffs.last());
  }
  for (const auto& x : did.events) to.changed(s, x);
}

void world::absorb(std::uint64_t x) noexcept {
  digest_ = (digest_ ^ x) * 0x9E3779B97F4A7C15ull;
  digest_ ^= digest_ >> 29;
}

void world::absorb(std::string_view bytes) noexcept {
  while (bytes.size() >= 8) {
    std::uint64_t word = 0;
    std::memcpy(&word, bytes.data(), 8);
    absorb(word);
    bytes.remove_prefix(8);
  }
  for (auto c : bytes) digest_ = (digest_ ^ static_cast<unsigned char>(c)) * 0x100000001B3ull;
}

} // namespace rollcall::sim
