#include "crdt/store.hpp"

#include "base/indexed_map.hpp"
#include "base/presence_rules.hpp"
#include "crdt/merge.hpp"
#include "crdt/slice.hpp"
#include "crdt/view.hpp"

#include <algorithm>
#include <cassert>
#include <map>
#include <utility>

namespace rollcall::crdt {

struct store::parts {
  parts(replica_id self, const limits& lim)
      : limits(lim),
        table(std::make_shared<presence_table>()),
        showing(*table),
        own(lim.max_removal_log),
        merging(*table, showing, limits),
        sweeping(*table, showing) {
    own.id = std::move(self);
    own.no = table->open_slice(own.id, true);
  }

  const rollcall::limits limits;
  std::shared_ptr<presence_table> table;
  view showing;
  own_slice own;
  indexed_map<replica_id, std::unique_ptr<remote_slice>> copies;
  std::map<replica_id, std::unique_ptr<remote_slice>> lingering;
  merger merging;
  sweeper sweeping;
  claim_rank highest_dropped_rank = 0;
  claim_rank highest_superseded_rank = 0;
  replica_id scrubbed_next;                     ///< where `scrub` continues
  std::vector<std::pair<dot, handle>> scrubbed; ///< by one `scrub`, which reuses the memory

  remote_slice* copy_of(const replica_id& id) {
    const auto i = copies.find(id);
    return i == copies.end() ? nullptr : i->second.get();
  }

  remote_slice* any_copy(const replica_id& id) {
    const auto i = lingering.find(id);
    return i != lingering.end() ? i->second.get() : copy_of(id);
  }
  std::unique_ptr<remote_slice> make_copy(const replica_id&);

  // The own slice.
  limit limit_reached(const birth&, std::size_t more, std::size_t cost, std::size_t freed = 0) const;
  bool keeps_seat(const birth&) const;
  bool track_at_once(birth, std::span<const std::string> keys, changes& out);
  birth numbered(birth) const;
  void joined(const birth&, handle, bool seen, changes& out);
  void rejoin(const birth&, bool taken, changes& out);
  void leave(handle, leave_reason, changes& out);
};

store::store(replica_id self, const limits& lim)
    : p_(std::make_unique<parts>(std::move(self), lim)) {}
store::~store() = default;
store::store(store&&) noexcept = default;
store& store::operator=(store&&) noexcept = default;

// -- the own slice -----------------------------------------------------------

const replica_id& store::self() const noexcept { return p_->own.id; }
clock_value store::clock() const noexcept { return p_->own.clock; }
bool store::has_claimed() const noexcept { return p_->own.highest_rank != 0; }

/// Returns the limit that refuses so many more presences like this one, if any.
/// Together they cost `cost`, and what they replace is `freed`.
limit store::parts::limit_reached(const birth& b, std::size_t more, std::size_t cost,
                                  std::size_t freed) const {
  if (table->nearly_full()) return limit::max_presences;
  if (more != 0) {
    if (table->size() + more > limits.max_presences) return limit::max_presences;
    if (own.living.size() + more > limits.max_presences_per_replica)
      return limit::max_presences_per_replica;
    if (table->count_of_actor(b.actor) + more > limits.max_presences_per_actor)
      return limit::max_presences_per_actor;
    // A takeover does not add to the topic.
    if (table->topic_size(b.topic) + more > limits.max_presences_per_topic
        && !(more == 1 && (showing.would_take_over(own, numbered(b)) || keeps_seat(b))))
      return limit::max_presences_per_topic;
  }
  const bool fits = table->cost_of_slice(own.no) - freed + cost <= limits.max_bytes_per_replica;
  return fits ? limit::none : limit::max_bytes_per_replica;
}

/// A browser that returns to a full topic joins before its old presence leaves. All members may do
/// so at once, and the tabs of other users cannot keep out a user who has only one.
bool store::parts::keeps_seat(const birth& b) const {
  const auto listed = is_browser(b.actor) ? table->count_of_key(b.topic, b.key) : 0;
  return listed == 1
         || (listed != 0 && table->topic_size(b.topic) / 2 < limits.max_presences_per_topic);
}

/// Returns the birth with the next clock as its dot.
birth store::parts::numbered(birth b) const {
  b.dot = own.clock + 1;
  if (b.ref == ref{own.id.inc, b.dot}) b.ref.reset(); // the default
  return b;
}

/// The presence has been inserted into the table.
void store::parts::joined(const birth& b, handle h, bool seen, changes& out) {
  own.clock = b.dot;
  own.living.insert(b.dot, h);
  own.counted_in(b);
  out.push_back({h, true, {}, seen});
}

/// Adds what was there before, as an update or in another life. It needs no room and takes over
/// nothing; if another presence took its place, it stays hidden.
void store::parts::rejoin(const birth& x, bool taken, changes& out) {
  const auto b = numbered(x);
  const auto h = table->insert(own.no, b, !taken);
  if (taken) table->mark_taken(h);
  joined(b, h, !taken, out);
}

/// The caller erases the presence from the table.
void store::parts::leave(handle h, leave_reason why, changes& out) {
  assert(table->slice_of(h) == own.no);
  const auto d = table->dot_of(h);
  own.log.push({++own.clock, d, why});
  [[maybe_unused]] const auto was = own.living.erase(d);
  assert(was == h);
  own.counted_out(table->as_birth(h));
  out.push_back({h, false, why, table->visible(h)});
}

errc store::track(const birth& x, changes& out) {
  auto& p = *p_;
  // `insert` finds shown presences only; one that was taken over is hidden.
  if (p.own.leaving && p.table->find(p.own.no, x) != 0) return errc::already_tracked;
  if (p.limit_reached(x, 1, record::cost(x.key.size(), x.meta.size())) != limit::none)
    return p.table->find(p.own.no, x) != 0 ? errc::already_tracked : errc::limit_reached;
  const auto b = p.numbered(x);
  if (p.showing.may_take_over(p.own, b)) p.showing.take_over(p.own, b, out);
  const auto h = p.table->insert(p.own.no, b, true);
  if (h == 0) return errc::already_tracked;
  p.joined(b, h, true, out);
  return errc::none;
}

limit store::limit_for(const birth& x) const {
  const auto old = p_->table->find(p_->own.no, x);
  return p_->limit_reached(x, old == 0 ? 1 : 0, record::cost(x.key.size(), x.meta.size()),
                           old == 0 ? 0 : p_->table->cost_of(old));
}

errc store::track_many(birth b, std::span<const std::string> keys, std::size_t& done,
                       changes& out) {
  if (p_->track_at_once(b, keys.subspan(done), out)) {
    done = keys.size();
    return errc::none;
  }
  for (; done < keys.size(); ++done) {
    b.key = keys[done];
    if (const auto e = track(b, out); e != errc::none) return e;
  }
  return errc::none;
}

/// Tracks all keys in one batch of the table, or none: if one of them may be refused, or may take
/// over another presence.
bool store::parts::track_at_once(birth b, std::span<const std::string> keys, changes& out) {
  constexpr std::size_t worth_a_batch = 8;
  constexpr std::size_t most_bytes = 4 * 1024 * 1024; // fits after `nearly_full` was false
  std::size_t cost = 0;
  for (const auto& key : keys) cost += record::cost(key.size(), b.meta.size());
  if (keys.size() < worth_a_batch || cost > most_bytes || showing.any_leaving()
      || limit_reached(b, keys.size(), cost) != limit::none)
    return false;
  const auto clock = own.clock;
  const auto sum = own.sum;
  const auto before = out.size();
  out.reserve(before + keys.size());
  for (const auto& key : keys) {
    b.key = key;
    b.dot = own.clock + 1;
    joined(b, table->insert_later(own.no, b, true), true, out);
  }
  std::vector<handle> there;
  table->carry_out(there);
  if (there.empty()) return true;
  // Some are tracked already. Nobody has seen the others yet.
  std::sort(there.begin(), there.end());
  own.living.take_back(keys.size(), [&](dot, handle h) {
    if (std::binary_search(there.begin(), there.end(), h))
      table->discard(h);
    else
      table->erase_later(h);
  });
  there.clear();
  table->carry_out(there);
  own.clock = clock;
  own.sum = sum;
  out.resize(before);
  return false;
}

errc store::update(std::string_view topic, std::string_view key, std::uint64_t actor,
                   std::string_view meta, changes& out, claim_rank new_rank) {
  auto& p = *p_;
  const auto old = p.table->find(p.own.no, {topic, key, actor});
  if (old == 0) return errc::nopresence;
  birth next{0, topic, key, actor, meta, std::nullopt, p.table->view(old).ref()};
  next.rank = p.table->rank_of(old);
  if (new_rank != 0) next.rank = new_rank;
  const auto cost = record::cost(key.size(), meta.size());
  if (p.limit_reached(next, 0, cost, p.table->cost_of(old)) != limit::none)
    return errc::limit_reached;
  const bool taken = p.table->taken(old);
  p.leave(old, leave_reason::updated, out);
  p.table->erase(old);
  p.rejoin(next, taken, out);
  return errc::none;
}

errc store::untrack(std::string_view topic, std::string_view key, std::uint64_t actor, changes& out,
                    leave_reason why) {
  const auto h = p_->table->find(p_->own.no, {topic, key, actor});
  if (h == 0) return errc::nopresence;
  p_->leave(h, why, out);
  p_->table->erase(h);
  return errc::none;
}

bool store::untrack_all(std::span<const std::uint64_t> actors, std::size_t max, changes& out,
                        leave_reason why) {
  constexpr std::size_t worth_a_batch = 8;
  auto& table = *p_->table;
  std::size_t some = 0;
  for (std::size_t i = 0; i < actors.size() && some <= worth_a_batch; ++i)
    some += table.count_of_actor(actors[i]);
  const bool many = some > worth_a_batch;
  auto all = true;
  for (const auto actor : actors) {
    auto h = table.first_of_actor(actor);
    for (; h != 0 && max > 0; h = table.first_of_actor(actor), --max) {
      p_->leave(h, why, out);
      many ? table.erase_later(h) : table.erase(h);
    }
    all = all && h == 0;
  }
  std::vector<handle> none;
  if (many) table.carry_out(none);
  return all;
}

void store::untrack_any(std::size_t max, leave_reason why, changes& out,
                        std::vector<std::uint64_t>& actors) {
  auto& table = *p_->table;
  std::vector<handle> some;
  p_->own.living.walk(0, UINT64_MAX, [&](dot, handle h) {
    if (some.size() < max) some.push_back(h);
    return some.size() < max;
  });
  for (const auto h : some) {
    actors.push_back(table.view(h).actor());
    p_->leave(h, why, out);
    table.erase_later(h);
  }
  std::vector<handle> none;
  table.carry_out(none);
  std::sort(actors.begin(), actors.end());
  actors.erase(std::unique(actors.begin(), actors.end()), actors.end());
}

void store::rebirth(replica_id next, changes& leaves, changes& joins) {
  auto& p = *p_;
  auto& own = p.own;
  assert(next > own.id);
  const auto old = std::exchange(own.living, {});
  const auto old_id = std::exchange(own.id, std::move(next));
  const bool was_leaving = own.leaving;
  p.showing.end_leaving(own); // leaving slices are in order of their numbers
  const auto old_no = std::exchange(own.no, p.table->open_slice(own.id, true));
  if (was_leaving) p.showing.begin_leaving(own);
  own.clock = 0;
  own.sum = 0;
  own.scrub = {};
  own.log.clear();
  old.walk(0, UINT64_MAX, [&](dot, handle h) {
    auto b = p.table->as_birth(h); // readable until the leave is published
    if (!b.ref) b.ref = ref{old_id.inc, b.dot};
    const bool taken = p.table->taken(h);
    leaves.push_back({h, false, leave_reason::superseded, p.table->visible(h)});
    p.table->erase(h);
    // the memory of the old one is freed later
    if (!p.table->nearly_full()) p.rejoin(b, taken, joins);
    return true;
  });
  p.table->close_slice(old_no);
}

// -- slices of others --------------------------------------------------------

bool store::holds(const replica_id& id) const { return p_->copy_of(id) != nullptr; }

std::size_t store::slices_held() const noexcept { return p_->copies.size(); }

std::unique_ptr<remote_slice> store::parts::make_copy(const replica_id& id) {
  if (id == own.id || any_copy(id) != nullptr || sweeping.giving_up(id)) return nullptr;
  // Slices that are being dropped take memory, too, but not for long. They are not counted, so
  // that a peer that returns as a new life is not refused because of its old one.
  if (sweeping.given_up() > limits.max_replicas) return nullptr;
  auto s = std::make_unique<remote_slice>();
  s->id = id;
  s->no = table->open_slice(id, false);
  return s;
}

bool store::open(const replica_id& id) {
  if (p_->copies.size() >= p_->limits.max_replicas) return false;
  auto s = p_->make_copy(id);
  if (!s) return false;
  p_->copies.try_emplace(id, std::move(s));
  return true;
}

const remote_slice* store::copy_of(const replica_id& id) const { return p_->copy_of(id); }

clock_value store::prefix(const replica_id& id) const {
  const auto* s = p_->copy_of(id);
  return s ? s->prefix : 0;
}

bool store::gap_beyond(const replica_id& id) const {
  const auto* s = p_->copy_of(id);
  return s && !s->beyond.empty();
}

std::uint64_t store::merge_steps() const noexcept { return p_->merging.steps(); }

bool store::full() const { return p_->table->size() >= p_->limits.max_presences; }

store::merged store::merge(const delta& d, changes& out) {
  clock_value done = 0;
  return merge(d, SIZE_MAX, done, out);
}

store::merged store::merge(const delta& d, std::size_t most, clock_value& done, changes& out,
                           leave_timing timing) {
  auto* s = p_->copy_of(d.slice);
  return s ? p_->merging.merge(*s, d, most, done, out, timing) : merged{};
}

bool store::has_rejoin(const delta& d, const topic_filter& counts) {
  const auto* s = p_->copy_of(d.slice);
  const auto* r = std::get_if<range>(&d.what);
  return s != nullptr && r != nullptr && p_->merging.has_rejoin(*s, *r, counts);
}

void store::release_held(const replica_id& id, cluster::instant up_to, bool defers, changes& out) {
  p_->merging.release_held(*p_->any_copy(id), up_to, defers, out);
}

void store::keep_updated(const replica_id& id) { p_->any_copy(id)->pending.keep_updated(); }

void store::release_deferred(const replica_id& id, clock_value before, const presence_filter& stays,
                             changes& out) {
  p_->merging.release_deferred(*p_->any_copy(id), before, stays, out);
}

void store::set_visible(const replica_id& id, bool on, leave_reason why) {
  auto* s = p_->copy_of(id);
  if (!s || (s->shown == on && !s->only_new)) return;
  s->shown = on;
  s->only_new = false;
  s->why_hidden = why;
  p_->sweeping.turn(*s);
}

void store::show_only_new(const replica_id& id) {
  auto* s = p_->copy_of(id);
  if (!s) return;
  s->shown = true;
  s->only_new = true;
}

void store::drop(const replica_id& id, leave_reason why) {
  auto node = p_->copies.extract(id);
  if (!node) node = p_->lingering.extract(id);
  if (!node) return;
  node.mapped()->why_hidden = why;
  const auto rank = std::max(p_->highest_superseded_rank, node.mapped()->highest_rank);
  if (why == leave_reason::superseded)
    p_->highest_superseded_rank = rank;
  else if (why != leave_reason::node_left) // It may be a successor that was never merged.
    p_->highest_dropped_rank = std::max(p_->highest_dropped_rank, rank);
  p_->sweeping.give_up(std::move(node.mapped()));
}

claim_rank store::highest_dropped_rank() const noexcept { return p_->highest_dropped_rank; }
claim_rank store::highest_superseded_rank() const noexcept { return p_->highest_superseded_rank; }

void store::set_leaving(const replica_id& id, bool on) {
  if (id == p_->own.id) return on ? p_->showing.begin_leaving(p_->own) : void();
  auto* s = p_->copy_of(id);
  if (!s || s->leaving == on) return;
  if (on) return p_->showing.begin_leaving(*s);
  p_->showing.end_leaving(*s);
  s->taken_up_to = 0;
  if (s->has_taken) p_->sweeping.turn(*s);
}

bool store::leaving(const replica_id& id) const {
  const auto* s = find(id);
  if (s) return s->leaving;
  return p_->lingering.count(id) != 0;
}

void store::linger(const replica_id& id) {
  auto node = p_->copies.extract(id);
  if (!node) return;
  p_->showing.begin_leaving(*node.mapped());
  p_->lingering.insert(std::move(node));
}

std::size_t store::lingering() const noexcept { return p_->lingering.size(); }

std::vector<std::pair<replica_id, clock_value>> store::leaving_copies(std::size_t max) {
  std::vector<std::pair<replica_id, clock_value>> result;
  const auto add = [&](remote_slice& s) {
    if (!s.leaving || !s.shown || result.size() == max) return;
    const bool all_taken = s.living.walk(s.taken_up_to, UINT64_MAX, [&](dot d, handle h) {
      if (!p_->table->taken(h)) return false;
      s.taken_up_to = std::min(d, s.prefix); // Presences may still arrive above the prefix.
      return true;
    });
    if (!all_taken) result.emplace_back(s.id, s.prefix);
  };
  for (auto& [id, copy] : p_->lingering) add(*copy);
  for (auto& [id, copy] : p_->copies) add(*copy);
  return result;
}

std::size_t store::count_leaving() const {
  const auto* own = find(self());
  std::size_t count = own->leaving ? own->living.size() : 0;
  const auto add = [&](const remote_slice& s) {
    if (s.leaving && s.shown) count += s.living.size();
  };
  for (const auto& [id, copy] : p_->lingering) add(*copy);
  for (const auto& [id, copy] : p_->copies) add(*copy);
  return count;
}

clock_value store::shown_prefix(const replica_id& id) const {
  const auto* s = p_->any_copy(id);
  return s != nullptr && s->shown && !s->has_taken ? s->prefix : 0;
}

bool store::sweep(std::size_t max, replica_id& whose, changes& out) {
  return p_->sweeping.step(max, whose, out);
}

bool store::sweeping() const noexcept { return !p_->sweeping.idle(); }

// -- drained slices that a peer passes on -------------------------------------

const remote_slice* store::any_copy(const replica_id& id) const { return p_->any_copy(id); }

bool store::open_lingering(const replica_id& id) {
  auto s = p_->make_copy(id);
  if (!s) return false;
  p_->showing.begin_leaving(*s);
  p_->lingering.emplace(id, std::move(s));
  return true;
}

bool store::hold_again(const replica_id& id) {
  if (p_->copies.size() >= p_->limits.max_replicas) return false;
  auto node = p_->lingering.extract(id);
  if (node) p_->copies.try_emplace(id, std::move(node.mapped()));
  return !node.empty();
}

void store::record_joins(bool on) { p_->showing.record_joins(on); }
bool store::is_recording_joins() const noexcept { return p_->showing.is_recording(); }

store::merged store::merge_hidden(const delta& d, changes& out) {
  auto& s = *p_->any_copy(d.slice);
  const bool shown = std::exchange(s.shown, false);
  clock_value done = 0;
  const auto result = p_->merging.merge(s, d, SIZE_MAX, done, out);
  s.shown = shown;
  return result;
}

void store::copy_takeovers(const delta& d, std::span<const dot> moved,
                           std::map<replica_id, clock_value> clocks, changes& out) {
  auto& s = *p_->any_copy(d.slice);
  const auto& piece = std::get<part>(d.what);
  p_->showing.copy_takeovers(s, piece.adds, moved, clocks, out);
  // Beyond this limit, later pieces keep the clocks of an earlier one.
  constexpr std::size_t max_clocks = 16'384;
  if (piece.x == 0) s.counted_joins.clear();
  if (s.counted_joins.size() * (clocks.size() + 1) < max_clocks)
    s.counted_joins[piece.x] = std::move(clocks);
}

// -- deltas for others -------------------------------------------------------

extraction store::begin_answer(clock_value a) const {
  extraction e{self().inc, a, clock(), 0, p_->own.log.reaches_back_to(a)};
  if (e.by_log) e.cursor = a;
  if (a >= e.b) e.cursor = e.b; // nothing is missing
  return e;
}

bool store::has_joins_after(clock_value a) const {
  return !p_->own.living.walk(a, clock(), [](dot, handle) { return false; });
}

std::optional<delta> store::next_piece(extraction& e, const answer_id& answer,
                                       std::size_t max_presences, std::size_t max_bytes) const {
  if (done(e) || e.life != self().inc) return std::nullopt;
  const piece_size max{max_presences, max_bytes};
  if (e.by_log && !p_->own.log.reaches_back_to(e.cursor)) {
    if (e.cursor != e.a) return std::nullopt; // the log was cut meanwhile
    e.by_log = false;
    e.cursor = 0;
  }
  if (e.by_log) {
    auto r = cut_range(p_->own, *p_->table, e.cursor, e.b, max);
    e.cursor = r.b;
    return delta{self(), std::move(r), clock()};
  }
  auto piece = cut_part(p_->own, *p_->table, e.cursor, e.b, e.a, max);
  piece.answer = answer;
  e.cursor = piece.y;
  return delta{self(), std::move(piece), clock()};
}

// -- the audit ---------------------------------------------------------------

std::uint64_t store::audit_sum(const replica_id& id) const {
  const auto* s = find(id);
  return s ? s->sum : 0;
}

void store::distrust(const replica_id& id) {
  auto* s = p_->copy_of(id);
  if (!s) return;
  s->forget(s->highest());
}

void store::scrub(std::size_t max) {
  // With a thousand replicas most copies are small, and each one costs cache misses.
  constexpr std::size_t cost_of_copy = 16;
  auto& all = p_->copies;
  auto i = all.lower_bound(p_->scrubbed_next);
  for (std::size_t n = 0; max > 0 && n < all.size(); ++n) {
    if (i == all.end()) i = all.begin();
    max -= std::min(max - 1, cost_of_copy);
    auto& s = *i->second;
    auto& next = p_->scrubbed;
    next.clear();
    const bool whole = s.living.walk(s.scrub.cursor, UINT64_MAX, [&](dot d, handle h) {
      if (max == 0) return false;
      --max;
      next.emplace_back(d, h);
      return true;
    });
    p_->table->fetch(next);
    for (auto& [d, h] : next) s.scrub.sum += audit_hash(p_->table->as_birth(h));
    if (!next.empty()) s.scrub.cursor = next.back().first;
    if (!whole) break;
    s.sum = s.scrub.sum;
    s.scrub = {};
    ++i;
  }
  if (!all.empty()) p_->scrubbed_next = (i == all.end() ? all.begin() : i)->first;
}

bool store::flip_a_bit(std::string_view topic, std::string_view key) {
  for (const auto& [id, s] : p_->copies) {
    handle found = 0;
    s->living.walk(0, UINT64_MAX, [&](dot, handle h) {
      const auto b = p_->table->as_birth(h);
      if (b.topic == topic && b.key == key) found = h;
      return found == 0;
    });
    if (found != 0) return p_->table->flip_a_bit(found);
  }
  return false;
}

// -- all ---------------------------------------------------------------------

void store::publish() { p_->table->publish(); }
presence_table& store::table() noexcept { return *p_->table; }
const presence_table& store::table() const noexcept { return *p_->table; }
const std::shared_ptr<presence_table>& store::shared_table() const noexcept { return p_->table; }
std::size_t store::removal_log_size() const noexcept { return p_->own.log.size(); }

std::vector<replica_id> store::slices() const {
  std::vector<replica_id> out;
  out.reserve(p_->copies.size());
  for (const auto& [id, s] : p_->copies) out.push_back(id);
  return out;
}

const slice* store::find(const replica_id& id) const {
  if (id == p_->own.id) return &p_->own;
  return p_->copy_of(id);
}

bool store::knows(const replica_id& id, clock_value c) const {
  if (id == p_->own.id) return c <= clock();
  const auto* s = p_->copy_of(id);
  return s && s->knows(c);
}

} // namespace rollcall::crdt
