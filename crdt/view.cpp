#include "crdt/view.hpp"

#include "crdt/store.hpp"

#include <algorithm>
#include <cassert>
#include <utility>

namespace rollcall::crdt {

namespace {

/// Far more joins than arrive in a round trip. They take about 10 MB.
constexpr std::size_t max_recorded_joins = 65'536;

bool is_within(const std::map<replica_id, clock_value>& clocks, const replica_id& whose, dot d) {
  const auto i = clocks.find(whose);
  return i != clocks.end() && d <= i->second;
}

/// A peer that has merged up to this clock does not take the birth for a new join.
dot known_from(const slice& of, const birth& b) {
  return b.prev_ref && b.prev_ref->inc == of.id.inc ? b.prev_ref->clock : b.dot;
}

/// Returns true if the peer that passed on the presence had already applied the join.
bool is_counted(const slice& of, dot presence, const replica_id& whose, dot join) {
  auto piece = of.counted_joins.lower_bound(presence);
  return piece != of.counted_joins.begin() && is_within((--piece)->second, whose, join);
}

/// A slice may show both a claim and plain presences of one key.
handle prefer_same_kind(const presence_table& table, handle first, const birth& b) {
  const auto whose = table.slice_of(first);
  for (auto h = first; h != 0 && table.slice_of(h) == whose; h = table.next_shown(h))
    if ((table.rank_of(h) == 0) == (b.rank == 0)) return h;
  return first;
}

} // namespace

// -- keys that move -----------------------------------------------------------

void view::begin_leaving(slice& s) {
  if (s.leaving) return;
  s.leaving = true;
  const auto by_number = [](const slice* a, const slice* b) { return a->no < b->no; };
  leaving_.insert(std::upper_bound(leaving_.begin(), leaving_.end(), &s, by_number), &s);
}

void view::end_leaving(slice& s) {
  if (!s.leaving) return;
  s.leaving = false;
  s.counted_joins.clear();
  std::erase(leaving_, &s);
}

bool view::may_take_over(const slice& of, const birth& b) const {
  return any_leaving() && table_.find(of.no, b) == 0;
}

view::former_presence view::former_self(const slice& joined, const birth& b) const {
  former_presence found;
  if (!b.ref && !b.prev_ref) return found;
  for (const auto* slices : {&leaving_, &dropping_})
    for (auto* s : *slices) {
      const bool is_same_node = s->id.name == joined.id.name;
      if (s == &joined || (!is_same_node && !b.ref)) continue;
      const auto h = table_.find(s->no, b);
      if (h == 0 || table_.rank_of(h) != b.rank || table_.find(joined.no, b) != 0) continue;
      if (table_.visible(h) && table_.view(h).ref() == b.ref) return {s, h};
      if (is_same_node && (found.what == 0 || table_.visible(h))) found = {s, h};
    }
  return found;
}

view::former_presence view::find_former(const slice& joined, const birth& b) const {
  if (const auto self = former_self(joined, b); self.what != 0 && table_.visible(self.what))
    return self;
  const auto below = [](const slice* s, slice_no n) { return s->no < n; };
  for (auto i = leaving_.begin(); i != leaving_.end();) {
    // The presences of a key are in order of slice, so slices without it are skipped.
    auto h = table_.first_shown((*i)->no, b.topic, b.key);
    if (h == 0) break;
    const auto whose = table_.slice_of(h);
    i = std::lower_bound(i, leaving_.end(), whose, below);
    if (i == leaving_.end() || (*i)->no != whose) continue;
    if ((*i)->highest_rank != 0) h = prefer_same_kind(table_, h, b);
    const bool loses =
        table_.rank_of(h) != 0 && standing{b.rank, joined.id.name, b.actor} < table_.standing_of(h);
    if (!loses && *i != &joined
        && !is_counted(**i, table_.dot_of(h), joined.id, known_from(joined, b)))
      return {*i, h};
    ++i;
  }
  return {};
}

void view::take_over(const slice& joined, const birth& b, changes& out) {
  if (joins_ && ++recorded_ > max_recorded_joins) joins_.reset();
  const auto [of, h] = find_former(joined, b);
  if (joins_)
    (*joins_)[hash_of_key(b)].push_back(
        h == 0 ? recorded_join{joined.id, known_from(joined, b)}
               : recorded_join{joined.id, known_from(joined, b), of->no, table_.dot_of(h)});
  if (h == 0) return;
  table_.take(h);
  of->has_taken = true;
  out.push_back({h, false, leave_reason::moved});
}

void view::record_joins(bool on) {
  joins_.reset();
  recorded_ = 0;
  if (on) joins_.emplace();
}

bool view::use_recorded_join(const slice& of, const birth& b, dot first_of_piece,
                             const std::map<replica_id, clock_value>& merged) {
  if (!joins_) return false;
  const auto i = joins_->find(hash_of_key(b));
  while (i != joins_->end() && !i->second.empty()) {
    const auto join = std::move(i->second.back());
    i->second.pop_back();
    // A join replaces one presence. The takeovers in this piece and in later ones are made anew.
    const bool is_spent = join.took != 0 && (join.took_from != of.no || join.took < first_of_piece);
    if (!is_spent && join.whose != of.id && !is_within(merged, join.whose, join.at)) return true;
  }
  return false;
}

/// If a shard has restarted in its drain, only one incarnation shows a ref that both have.
bool view::yields_to_other_life(const slice& of, handle h, changes& out) {
  for (const auto* slices : {&leaving_, &dropping_})
    for (auto* other : *slices) {
      if (other == &of || other->id.name != of.id.name) continue;
      const auto same = table_.find_among(true, other->no, table_.as_birth(h));
      if (same == 0 || table_.view(same).ref() != table_.view(h).ref()) continue;
      if (other->id.inc > of.id.inc) return true;
      table_.take(same);
      other->has_taken = true;
      out.push_back({same, false, leave_reason::moved});
    }
  bool is_shown = false; // An incarnation that is not leaving may show it.
  if (const auto b = table_.as_birth(h); b.ref)
    table_.each_of_key(b.topic, b.key, [&](handle x) {
      is_shown = is_shown || (x != h && table_.visible(x) && table_.view(x).ref() == b.ref);
    });
  return is_shown;
}

void view::copy_takeovers(remote_slice& s, std::span<const birth> presences,
                          std::span<const dot> moved,
                          const std::map<replica_id, clock_value>& merged, changes& out) {
  s.taken_up_to = 0;
  for (const auto& b : presences) {
    const auto h = s.living.find(b.dot);
    if (h == 0 || s.pending.contains(b.dot)) continue;
    const bool has_moved = std::binary_search(moved.begin(), moved.end(), b.dot)
                           || use_recorded_join(s, b, presences.front().dot, merged)
                           || yields_to_other_life(s, h, out);
    has_moved ? table_.mark_taken(h) : table_.untake(h);
    s.has_taken = s.has_taken || has_moved;
    if (table_.visible(h) != has_moved) continue;
    table_.set_visible(h, !has_moved);
    // The reason `moved` would promise a join in the same diff.
    out.push_back({h, !has_moved, has_moved ? leave_reason::node_left : leave_reason::untracked});
  }
}

// -- slices that are hidden, shown or dropped ---------------------------------

void sweeper::turn(remote_slice& s) {
  for (auto& j : jobs_)
    if (j.what == &s) {
      j.cursor = 0;
      return;
    }
  s.is_swept = !s.living.empty();
  if (s.is_swept) jobs_.push_back({&s, nullptr, 0});
}

void sweeper::give_up(std::unique_ptr<remote_slice> s) {
  const auto old =
      std::find_if(jobs_.begin(), jobs_.end(), [&](const job& j) { return j.what == s.get(); });
  if (old != jobs_.end()) jobs_.erase(old);
  showing_.end_leaving(*s);
  if (s->living.empty()) {
    table_.close_slice(s->no);
    return;
  }
  auto* what = s.get();
  showing_.begin_dropping(*what);
  jobs_.push_back({what, std::move(s), 0});
}

bool sweeper::giving_up(const replica_id& id) const {
  return std::any_of(jobs_.begin(), jobs_.end(),
                     [&](const job& j) { return j.owned && j.owned->id == id; });
}

std::size_t sweeper::given_up() const {
  return static_cast<std::size_t>(
      std::count_if(jobs_.begin(), jobs_.end(), [](const job& j) { return j.owned != nullptr; }));
}

bool sweeper::step(std::size_t max, replica_id& whose, changes& out) {
  auto budget = std::max<std::size_t>(max, 1);
  const auto before = out.size();
  while (!jobs_.empty() && budget > 0 && out.size() == before) {
    auto j = std::move(jobs_.front());
    jobs_.pop_front();
    whose = j.what->id;
    if (!work(j, budget, out)) jobs_.push_back(std::move(j));
  }
  return out.size() > before || !jobs_.empty();
}

bool sweeper::work(job& j, std::size_t& budget, changes& out) {
  auto& s = *j.what;
  if (j.owned) {
    s.living.take_back(budget, [&](dot, handle h) {
      --budget;
      if (table_.reported(h)) out.push_back({h, false, s.why_hidden});
      table_.erase_later(h);
    });
    carry_out();
    if (!s.living.empty()) return false;
    showing_.end_dropping(s);
    table_.close_slice(s.no);
    return true;
  }
  const auto done = s.living.walk(j.cursor, UINT64_MAX, [&](dot d, handle h) {
    if (budget == 0) return false;
    --budget;
    j.cursor = d;
    if (s.has_taken && !s.leaving) table_.untake(h);
    const bool may_return = !s.only_new && !s.pending.contains(d);
    const bool show = s.shown && !table_.taken(h) && (may_return || table_.visible(h));
    if (table_.visible(h) != show) {
      table_.set_visible_later(h, show);
      out.push_back({h, show, s.why_hidden});
    }
    return true;
  });
  carry_out();
  if (done && !s.leaving) s.has_taken = false;
  s.is_swept = !done;
  return done;
}

void sweeper::carry_out() {
  std::vector<handle> none;
  table_.carry_out(none);
  assert(none.empty());
}

} // namespace rollcall::crdt
