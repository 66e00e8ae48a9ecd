#include "crdt/merge.hpp"

#include "crdt/view.hpp"

#include <algorithm>
#include <cassert>
#include <utility>

namespace rollcall::crdt {

namespace {

/// Reads the reasons of a range, dot by dot.
class reason_reader {
public:
  explicit reason_reader(const range& r) : r_(r) {}

  /// Requires dead dots in ascending order.
  leave_reason of(dot d) {
    while (r_.dead[dead_] != d) ++dead_;
    for (; run_ < r_.reasons.size(); ++run_) {
      if (dead_ < end_ + r_.reasons[run_].count) return r_.reasons[run_].why;
      end_ += r_.reasons[run_].count;
    }
    return leave_reason::untracked;
  }

private:
  const range& r_;
  std::size_t dead_ = 0;
  std::size_t run_ = 0;
  std::uint64_t end_ = 0; ///< end of the runs so far
};

/// Longer runs of numbers are skipped; shorter ones are walked.
constexpr dot long_run = 64;

/// Returns true if a birth updates a presence that the copy has known. That one's leave may have
/// come in an earlier delta, so that the copy no longer holds it.
bool updates_known(const remote_slice& s, const birth& b) noexcept {
  return b.prev_ref && b.prev_ref->inc == s.id.inc && s.knows(b.prev_ref->clock);
}

clock_value end_of(const delta& d) {
  const auto* r = std::get_if<range>(&d.what);
  return r ? r->b : std::get<part>(d.what).y;
}

/// Returns the timing for a delta of (x, y]. One that leaves the copy whole holds nothing.
leave_timing timing_for(const remote_slice& s, clock_value x, clock_value y, clock_value as_of,
                        leave_timing timing) {
  const bool whole = x <= s.prefix && std::max(as_of, s.as_of) <= std::max(y, s.prefix);
  if (!s.holds_leaves(whole)) timing.holds_since.reset();
  return timing;
}

} // namespace

store::merged merger::merge(remote_slice& s, const delta& d, std::size_t most, clock_value& done,
                            changes& out, leave_timing timing) {
  const auto before = s.prefix;
  const auto forgotten = s.forgotten;
  const auto as_of = std::max(d.as_of, end_of(d));
  if (as_of < s.told_anew_at && s.prefix < s.told_anew_at) return {};
  store::merged result;
  if (const auto* r = std::get_if<range>(&d.what)) {
    result.applied = merge(s, *r, as_of, timing, out);
  } else {
    const auto& p = std::get<part>(d.what);
    result.applied = merge(s, p, as_of, std::max<std::size_t>(most, 1), done, timing, out);
    result.more = result.applied && done < p.y;
  }
  // A delta that was cut earlier could replace a pending presence by an older one.
  if (limit_ != limit::none && !s.pending.empty() && as_of >= s.as_of) {
    made_room_ = s.pending.all();
    std::ranges::sort(made_room_);
    release(s, made_room_, out);
    result = merge(s, d, most, done, out, timing);
    made_room_ = {};
    return result;
  }
  // Also after a piece: its leaves are as recent as those at the end of the delta.
  if (result.applied) s.as_of = std::max(s.as_of, as_of);
  if (s.is_whole()) s.whole_at = s.prefix;
  result.exceeded = limit_;
  result.gone = result.applied ? ended_ : 0;
  result.moved = s.prefix > before || s.forgotten != forgotten;
  return result;
}

bool merger::merge(remote_slice& s, const range& r, clock_value as_of, leave_timing timing,
                   changes& out) {
  limit_ = limit::none;
  if (!well_formed(r)) return false;
  steps_ += 1 + r.adds.size() + 2 * r.dead.size();
  if (s.beyond.intervals() + r.dead.size() + 1 > limits_.max_beyond) {
    if (!r.dead.empty()) steps_ += s.beyond.intervals();
    if (s.intervals_after(r) > limits_.max_beyond) return false;
  }
  const auto told = find_gone(s, r);
  find_born(s, r.adds, r.a, r.b);
  check_limits(s, r.a, r.b, as_of, out);
  if (limit_ != limit::none) return false;
  if (gone_.size() > told) find_updated(s);
  apply_in_time(s, std::max(s.prefix, r.a), timing_for(s, r.a, r.b, as_of, timing), out);
  // A range past a gap may move all intervals behind it; eight count as one step.
  if (r.a > s.prefix || !r.dead.empty()) steps_ += s.beyond.intervals() / 8;
  s.learn_dead(r.dead);
  s.learn(r.a, r.b);
  return true;
}

bool merger::merge(remote_slice& s, const part& p, clock_value as_of, std::size_t most,
                   clock_value& done, leave_timing timing, changes& out) {
  limit_ = limit::none;
  if (!well_formed(p) || s.prefix < p.a) return false;
  const auto x = std::max(p.x, done);
  const bool follows = s.progress.answer == p.answer && s.progress.y == x;
  if (x != 0 && !follows) return false;
  gone_.clear();
  why_.clear();
  steps_ += 1 + p.adds.size() + p.known.intervals();
  auto add = p.adds.begin();
  auto run = p.known.runs().begin();
  const auto runs = p.known.runs().end();
  auto y = p.y;
  const auto look = [&](dot d, handle h) {
    ++steps_;
    while (run != runs && run->b < d) ++run;
    if (run != runs && run->a < d) return true;
    while (add != p.adds.end() && add->dot < d) ++add;
    if (add != p.adds.end() && add->dot == d) return true;
    if (s.pending.contains(d)) return true;
    --steps_;
    gone_.emplace_back(d, h);
    if (gone_.size() < most) return true;
    y = d;
    return false;
  };
  // All dots of a long run live and need not be visited.
  auto at = x;
  for (auto far = run; at < p.y; ++far) {
    while (far != runs && (far->b <= at || far->b - std::max(far->a, at) < long_run)) ++far;
    const auto upto = far == runs ? p.y : std::min(p.y, std::max(far->a, at));
    if (!s.living.walk(at, upto, look) || far == runs) break;
    at = far->b;
  }
  find_born(s, p.adds, x, y);
  check_limits(s, x, y, as_of, out);
  if (limit_ != limit::none) return false;
  find_updated(s);
  apply_in_time(s, s.prefix, timing_for(s, 0, y, as_of, {timing.holds_since}), out);
  s.learn(s.prefix, y);
  s.progress.answer = p.answer;
  s.progress.y = done = y;
  return true;
}

std::size_t merger::find_gone(const remote_slice& s, const range& r) {
  gone_.clear();
  why_.clear();
  reason_reader reasons{r};
  s.living.find_all(r.dead, [&](dot d, handle h) {
    if (s.pending.contains(d)) return;
    gone_.emplace_back(d, h);
    if (!r.reasons.empty()) why_.push_back(reasons.of(d));
  });
  table_.fetch(gone_);
  const auto told = gone_.size();
  auto add = r.adds.begin();
  s.living.walk(r.a, r.b, [&](dot d, handle h) {
    while (add != r.adds.end() && add->dot < d) ++add;
    if (s.pending.contains(d))
      ++steps_;
    else if (add == r.adds.end() || add->dot != d)
      gone_.emplace_back(d, h);
    return true;
  });
  return told;
}

/// Collects the births in (x, y] that are not known yet, and the presences that they correct.
void merger::find_born(const remote_slice& s, const std::vector<birth>& adds, clock_value x,
                       clock_value y) {
  born_.clear();
  const auto before = gone_.size();
  auto b = std::partition_point(adds.begin(), adds.end(), [=](auto& i) { return i.dot <= x; });
  for (; b != adds.end() && b->dot <= y; ++b) {
    if (s.knows(b->dot)) continue;
    if (b->dot <= s.doubtful)
      if (const auto h = s.living.find(b->dot)) {
        if (table_.as_birth(h) == *b) continue; // confirmed
        gone_.emplace_back(b->dot, h);
      }
    born_.push_back(&*b);
  }
  if (gone_.size() > before) { // corrections need no reason
    std::sort(gone_.begin(), gone_.end());
    why_.clear();
  }
}

/// Finds reasons for leaves without one. A presence that a birth of this delta updates is
/// recognized by the ref that the birth names, else by its identity.
void merger::find_updated(const remote_slice& s) {
  if (gone_.empty()) return;
  const auto mark = [&](dot d) {
    const auto i = std::lower_bound(gone_.begin(), gone_.end(), std::pair<dot, handle>{d, 0});
    if (i == gone_.end() || i->first != d) return false;
    why_.resize(gone_.size(), leave_reason::untracked);
    why_[static_cast<std::size_t>(i - gone_.begin())] = leave_reason::updated;
    return true;
  };
  for (const auto* b : born_) {
    if (!b->prev_ref || (b->prev_ref->inc == s.id.inc && mark(b->prev_ref->clock))) continue;
    if (const auto h = table_.find(s.no, *b); h != 0) mark(table_.dot_of(h));
  }
}

/// Returns the limit that the births would exceed, if any.
limit merger::limit_for(const remote_slice& s) const noexcept {
  if (born_.empty()) return limit::none;
  if (table_.nearly_full()) return limit::max_presences;
  const auto after = [&](std::size_t now) { return now - gone_.size() + born_.size(); };
  if (born_.size() > gone_.size()) {
    if (after(table_.size()) > limits_.max_presences) return limit::max_presences;
    if (after(s.living.size()) > limits_.max_presences_per_replica)
      return limit::max_presences_per_replica;
  }
  auto cost = table_.cost_of_slice(s.no);
  for (const auto* b : born_) cost += record::cost(b->key.size(), b->meta.size());
  if (cost <= limits_.max_bytes_per_replica) return limit::none;
  for (const auto& [d, h] : gone_) cost -= table_.cost_of(h);
  return cost <= limits_.max_bytes_per_replica ? limit::none : limit::max_bytes_per_replica;
}

/// Sets `limit_` for a delta of (x, y]. See merge.hpp: the limits.
void merger::check_limits(remote_slice& s, clock_value x, clock_value y, clock_value as_of,
                          changes& out) {
  limit_ = limit_for(s);
  if (limit_ == limit::none || s.leaving || x > s.prefix || table_.nearly_full()) return;
  if (!s.pending.empty()) return; // Those leaves make room first.
  // A delta that was cut earlier may bring back a presence that one past the gap has replaced.
  if (as_of < s.highest()) return;
  const auto keep = std::max(s.prefix, y);
  const auto excess = [&](std::size_t now, std::size_t most) {
    const auto after = now + born_.size() - gone_.size();
    return after > most ? after - most : 0;
  };
  const bool all = limit_ == limit::max_bytes_per_replica;
  const auto need = all ? SIZE_MAX
                        : std::max(excess(table_.size(), limits_.max_presences),
                                   excess(s.living.size(), limits_.max_presences_per_replica));
  if (need == 0) return;
  std::size_t past = 0; // counted up to `need` only
  s.living.walk(keep, UINT64_MAX, [&](dot, handle) { return ++past < need; });
  steps_ += past;
  if (past == 0 || (!all && past < need)) return;
  auto lowest = dot{0};
  s.living.take_back(past, [&](dot d, handle h) {
    if (table_.visible(h)) out.push_back({h, false, leave_reason::node_down});
    s.counted_out(table_.as_birth(h));
    table_.erase(h);
    lowest = d;
  });
  s.told_anew_at = std::max(s.told_anew_at, s.highest());
  s.beyond.erase_past(lowest - 1);
  ++s.forgotten;
  limit_ = limit_for(s);
}

// All changes are made in batches by `carry_out`, which makes a delta cheap. Births whose
// identity already lives in this slice are done one by one afterwards.
void merger::apply(remote_slice& s, changes& out) {
  const auto before = out.size();
  s.living.erase_all(gone_); // while the prefetched records arrive
  for (std::size_t i = 0; i < gone_.size(); ++i) {
    const auto h = gone_[i].second;
    const auto why = i < why_.size() ? why_[i] : leave_reason::untracked;
    if (table_.reported(h)) out.push_back({h, false, why}); // a hidden one was not reported
    s.counted_out(table_.as_birth(h));
    table_.erase_later(h);
  }
  twins_.clear();
  for (const auto* b : born_) {
    if (const auto other = table_.find_among(!s.shown, s.no, *b); other != 0) {
      // A sweep has not reached the other one yet, or it was taken over.
      twins_.emplace_back(b, b->prev_ref && table_.taken(other));
      continue;
    }
    const auto former = showing_.former_self(s, *b).what;
    if (former != 0 && s.leaving && table_.taken(former)) { // Rule "stays_moved".
      twins_.emplace_back(b, true);
      continue;
    }
    // `former_self` cannot tell an update if its predecessor has left to make room for it.
    const bool is_restored =
        former != 0 && table_.visible(former)
        && !(updates_known(s, *b) && std::ranges::binary_search(made_room_, b->prev_ref->clock));
    if (s.shown && (is_restored || (showing_.may_take_over(s, *b) && !updates_known(s, *b))))
      showing_.take_over(s, *b, out);
    const auto h = table_.insert_later(s.no, *b, s.shown);
    s.living.insert(b->dot, h);
    s.counted_in(*b);
    if (s.shown) out.push_back({h, true});
  }
  left_out_.clear();
  table_.carry_out(left_out_);
  if (!left_out_.empty()) {
    std::sort(left_out_.begin(), left_out_.end());
    const auto was_not = [&](const change& c) {
      return c.join && std::binary_search(left_out_.begin(), left_out_.end(), c.what);
    };
    out.erase(std::remove_if(out.begin() + static_cast<std::ptrdiff_t>(before), out.end(), was_not),
              out.end());
  }
  steps_ += left_out_.size() + twins_.size();
  for (const auto h : left_out_) {
    const auto b = table_.as_birth(h);
    s.living.erase(b.dot);
    s.counted_out(b);
    begin(s, b, false, out);
    table_.discard(h);
  }
  for (const auto& [b, taken] : twins_) begin(s, *b, taken, out);
}

void merger::begin(remote_slice& s, const birth& b, bool taken, changes& out) {
  const auto twin = table_.find(s.no, b);
  if (twin != 0) {
    const auto d = table_.dot_of(twin);
    // Dead already: its clock becomes known with the rest. A doubted presence may never have
    // existed.
    if (d > b.dot && !s.doubted(d)) return;
    auto why = s.pending.erase(d).why;
    if (b.prev_ref && why == leave_reason::untracked) why = leave_reason::updated;
    if (table_.reported(twin)) out.push_back({twin, false, why});
    s.living.erase(d);
    s.counted_out(table_.as_birth(twin));
    table_.erase(twin);
  }
  const bool show = s.shown && !taken;
  const auto h = table_.insert(s.no, b, show);
  if (taken) table_.mark_taken(h);
  s.living.insert(b.dot, h);
  s.counted_in(b);
  if (show) out.push_back({h, true});
}

} // namespace rollcall::crdt
