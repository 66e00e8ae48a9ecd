// The part of a merge that applies a `leave_timing` to each leave (pending_leaves.hpp).
#include "crdt/merge.hpp"

#include <algorithm>
#include <unordered_map>

namespace rollcall::crdt {

/// Carries out the delta, except for the leaves that have to wait. Requires that the copy has not
/// learned its clocks yet.
void merger::apply_in_time(remote_slice& s, clock_value after, const leave_timing& timing,
                           changes& out) {
  const auto first = out.size();
  ended_ = gone_.size();
  const auto fresh = set_leaves_aside(s, after, timing);
  apply(s, out);
  if (s.pending.empty()) return;

  std::vector<dot> due;
  for (auto i = first; i < out.size() && !timing.joins_early; ++i) { // Rule "rejoin".
    if (!out[i].join) continue;
    const auto key = hash_of_key(table_.as_birth(out[i].what));
    std::ranges::copy(s.pending.of_key(key), std::back_inserter(due));
    s.pending.forget_key(key);
  }
  std::unordered_map<std::uint64_t, bool> stays; // A key may have very many presences.
  const auto is_last = [&](dot d, handle h) {
    const auto [key, is_new] = stays.try_emplace(s.pending.at(d).key);
    if (is_new) key->second = key_stays(s, table_.as_birth(h));
    return !key->second;
  };
  for (const auto& [d, h] : fresh) {
    if (!s.pending.contains(d)) continue; // A join of the same actor has replaced it.
    const bool is_update = s.pending.at(d).why == leave_reason::updated;
    // Rules "held_update" and "held_last".
    if (timing.holds_since && (is_update || table_.taken(h) || is_last(d, h)))
      s.pending.hold({d, s.prefix, *timing.holds_since});
    else if (timing.is_deferred(h))
      s.pending.defer(d);
    else
      due.push_back(d);
  }
  const auto joined = std::ssize(out);
  release(s, std::move(due), out);
  std::rotate(out.begin() + static_cast<std::ptrdiff_t>(first), out.begin() + joined, out.end());
}

/// Moves the leaves that may have to wait from `gone_` to `s.pending`, and returns them.
merger::presences merger::set_leaves_aside(remote_slice& s, clock_value after,
                                           const leave_timing& timing) {
  const bool holds = timing.holds_since.has_value();
  const auto may_wait = [&](const auto& x) { return holds || timing.is_deferred(x.second); };
  if (std::ranges::none_of(gone_, may_wait)) return {};
  why_.resize(gone_.size(), leave_reason::untracked);
  std::vector<handle> replaced;
  for (const auto* b : born_)
    if (holds && b->prev_ref) replaced.push_back(table_.find(s.no, *b));
  std::ranges::sort(replaced);

  auto all = std::exchange(gone_, {});
  auto reasons = std::exchange(why_, {});
  std::vector<std::size_t> waiting;
  for (std::size_t i = 0; i < all.size(); ++i) {
    const auto [d, h] = all[i];
    const bool has_join =
        holds ? std::ranges::binary_search(replaced, h) : reasons[i] == leave_reason::updated;
    if (!has_join && may_wait(all[i]) && !s.doubted(d)
        && (table_.visible(h) || (holds && table_.taken(h)))) {
      waiting.push_back(i);
    } else {
      gone_.push_back(all[i]);
      why_.push_back(reasons[i]);
    }
  }
  if (limit_for(s) != limit::none) { // The births need their room.
    gone_.swap(all);
    why_.swap(reasons);
    return {};
  }
  presences result;
  for (const auto i : waiting) {
    const auto [d, h] = result.emplace_back(all[i]);
    s.pending.add(d, {reasons[i], after, hash_of_key(table_.as_birth(h))});
  }
  return result;
}

/// Returns true if the copy shows a presence of that key that has not left, other than by an
/// update.
bool merger::key_stays(const remote_slice& s, const identity& x) const {
  for (auto h = table_.first_shown(s.no, x.topic, x.key); h != 0; h = table_.next_shown(h)) {
    if (table_.slice_of(h) != s.no) return false;
    const auto d = table_.dot_of(h);
    if (!s.pending.contains(d) || s.pending.at(d).why == leave_reason::updated) return true;
  }
  return false;
}

bool merger::has_rejoin(const remote_slice& s, const range& r, const topic_filter& counts) {
  if (r.adds.empty() || !well_formed(r)) return false;
  find_gone(s, r);
  std::unordered_multimap<std::uint64_t, handle> leaving;
  for (std::size_t i = 0; i < gone_.size(); ++i)
    if (i >= why_.size() || why_[i] != leave_reason::updated)
      leaving.emplace(hash_of_key(table_.as_birth(gone_[i].second)), gone_[i].second);
  if (leaving.empty() && s.pending.empty()) return false;
  return std::ranges::any_of(r.adds, [&](const birth& b) {
    if (!counts(b.topic)) return false;
    const auto is_other = [&](handle h) { return table_.view(h).actor() != b.actor; };
    const auto key = hash_of_key(b);
    const auto [from, to] = leaving.equal_range(key);
    return std::any_of(from, to, [&](const auto& x) { return is_other(x.second); })
           || std::ranges::any_of(s.pending.of_key(key),
                                  [&](dot d) { return is_other(s.living.find(d)); });
  });
}

void merger::release(remote_slice& s, std::vector<dot> dots, changes& out) {
  if (dots.empty()) return;
  std::ranges::sort(dots);
  gone_.clear();
  why_.clear();
  born_.clear();
  for (const auto d : dots) {
    if (!s.pending.contains(d)) continue;
    gone_.emplace_back(d, s.living.find(d));
    why_.push_back(s.pending.erase(d).why);
  }
  apply(s, out);
}

void merger::release_held(remote_slice& s, cluster::instant up_to, bool defers, changes& out) {
  std::vector<dot> due;
  for (auto left = limits_.batch; left != 0; --left) {
    const auto* held = s.pending.first_held();
    if (held == nullptr || held->since > up_to) break;
    const auto d = held->what;
    s.pending.add(d, s.pending.erase(d));
    defers ? s.pending.defer(d) : due.push_back(d);
  }
  release(s, std::move(due), out);
}

void merger::release_deferred(remote_slice& s, clock_value before, const presence_filter& stays,
                              changes& out) {
  std::vector<dot> due;
  for (const auto& [after, d] : s.pending.deferred()) {
    if (after >= before) break;
    if (!stays || !stays(s.living.find(d))) due.push_back(d);
  }
  release(s, std::move(due), out);
  if (stays) return;
  for (const auto d : s.pending.take_listed()) // Rule "unlisted".
    if (s.pending.contains(d)) table_.unlist(s.living.find(d));
}

} // namespace rollcall::crdt
