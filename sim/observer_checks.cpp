// Compares the state of a machine with the history of the owners.
#include "sim/observer.hpp"

#include "cluster/gossip/freshness.hpp"

#include <algorithm>
#include <set>
#include <unordered_map>

namespace rollcall::sim {

void observer::check_all(const cluster::gossip& machine) {
  std::size_t up = 0;
  for (auto& r : machine.replicas()) {
    if (r.id == machine.self()) continue;
    const auto* l = truth_.find(r.id);
    if (!l) fail("S6: sound: holds a slice of a replica that never was", machine);
    const bool is_up = r.status == cluster::replica_status::up;
    if (!at(*l).held || at(*l).up != is_up)
      fail("S10: the status differs from the reported events: " + rollcall::to_string(r.id),
           machine);
    ++up;
    check_slice(machine, *l);
  }
  const auto held = static_cast<std::size_t>(
      std::count_if(lives_.begin(), lives_.end(), [](auto& s) { return s.held; }));
  if (held != up) fail("S10: the events reported more replicas than are held", machine);
  if (!machine.state().sweeping())
    for (std::size_t i = 0; i < lives_.size(); ++i)
      if (!lives_[i].held && !lives_[i].shown.empty() && truth_.lives()[i]->id != machine.self()
          && !machine.state().leaving(truth_.lives()[i]->id))
        fail("S4: still shows presences of a permdown replica: "
                 + rollcall::to_string(truth_.lives()[i]->id),
             machine);
  for (auto& [topic, members] : by_topic_) check_topic(machine, topic, members);
  if (!defers_ && machine.state().table().topics().size() != by_topic_.size())
    fail("S10: topics differ", machine);
  check_bounds(machine);
  check_table(machine);
}

// -- reads --------------------------------------------------------------------

void observer::check_topic(const cluster::gossip& machine, std::string_view topic,
                           const fact_list& told) const {
  auto& table = machine.state().table();
  const auto shown = table.list(topic);
  fact_list listed; // Readers may see a deferred leave before it is reported.
  if (defers_)
    std::ranges::copy_if(told, std::back_inserter(listed), [&](const fact* f) {
      const auto same = table.get_by_key(topic, f->key());
      return f->died == 0
             || std::any_of(same.begin(), same.end(), [&](auto p) { return truth::same(*f, p); });
    });
  const auto& want = defers_ ? listed : told;
  if (shown.size() != want.size() || table.count(topic) != want.size())
    fail("S10: the diffs add up to " + std::to_string(want.size()) + ", list "
             + std::to_string(shown.size()) + ", count " + std::to_string(table.count(topic))
             + " in " + std::string{topic},
         machine);
  std::size_t i = 0;
  for (auto p : shown) {
    const auto* f = want[i];
    if (!truth::same(*f, p)) {
      // After a rebirth there are two presences with the same ref until all leaves of the former
      // life are reported.
      auto equal = [&](const fact* x) { return x->key() == f->key() && x->ref == f->ref; };
      auto other = std::find_if(want.begin(), want.end(),
                                [&](const fact* x) { return equal(x) && truth::same(*x, p); });
      if (other == want.end())
        fail("S10: list returns a presence that no diff reported, or a wrong order: "
                 + std::string{p.key()},
             machine);
    }
    ++i;
  }
  if (want.empty()) return;
  const auto& key = want[want.size() / 2]->key();
  const auto n =
      std::count_if(want.begin(), want.end(), [&](const fact* x) { return x->key() == key; });
  if (table.get_by_key(topic, key).size() != static_cast<std::size_t>(n))
    fail("S10: get_by_key returns a wrong number of presences of " + key, machine);
}

// -- slices -------------------------------------------------------------------

void observer::check_slice(const cluster::gossip& machine, const life& l) {
  if (l.id.name == machine.self().name) return;
  auto& st = machine.state();
  auto& seen = at(l);
  const auto* copy = static_cast<const crdt::remote_slice*>(st.find(l.id));
  if (!copy) {
    if (seen.held)
      fail("S10: no event reported the end of a slice: " + rollcall::to_string(l.id), machine);
    return;
  }
  if (!seen.held)
    fail("S4: a slice is held, and no event reported " + rollcall::to_string(l.id), machine);
  if (copy->prefix > l.clock)
    fail("S6: sound: knows clocks that its owner has not reached", machine);
  seen.may_hold_leaves |= is_catching_up(l); // This step may have ended the catch-up.
  check_known(machine, seen, *copy);
  if (copy->beyond.intervals() > opt_.limits.max_beyond) fail("S11: too many gaps", machine);
  for (auto* f : l.alive)
    if (copy->knows(f->dot) && copy->living.find(f->dot) == 0)
      fail("S6: sound: lost: " + to_string(*f), machine);

  seen.may_hold_leaves = is_catching_up(l) || (seen.may_hold_leaves && has_more_);
  const bool leaves_may_wait = defers_ || seen.may_hold_leaves;
  std::size_t held = 0;
  static thread_local std::vector<identity_no> ids;
  ids.clear();
  copy->living.walk(0, ~crdt::dot{0}, [&](crdt::dot d, crdt::handle h) {
    const auto* f = l.at(d);
    if (!f) fail("S6: sound: holds a presence that never was", machine);
    held += find_dot(seen.shown, d) != nullptr || f->died == 0 || !leaves_may_wait;
    if (d <= copy->prefix && f->died != 0 && f->died <= copy->prefix && !leaves_may_wait)
      fail("S6: complete: holds a dead presence: " + to_string(*f) + ", prefix "
               + std::to_string(copy->prefix),
           machine);
    ids.push_back(f->no);
    if (st.table().reported(h) != (find_dot(seen.shown, d) != nullptr))
      fail("S10: shown or hidden, unlike the reports: " + to_string(*f), machine);
    return true;
  });
  std::sort(ids.begin(), ids.end());
  if (auto i = std::adjacent_find(ids.begin(), ids.end()); i != ids.end())
    fail("S9: unique: held twice: " + truth_.identity_at(*i).key, machine);
  // A replica that is back may have hidden presences while some of its changes are missing: S17.
  if (copy->only_new && seen.up && (copy->prefix < l.clock || seen.has_lied)) return;
  // During a sweep only a part is hidden or shown. While a replica is leaving, its presences may be
  // taken over, or all be hidden: S12, S13.
  if (!st.sweeping() && !st.leaving(l.id) && seen.shown.size() != (seen.up ? held : 0))
    fail("S10: shows " + std::to_string(seen.shown.size()) + " of " + std::to_string(held)
             + " presences of " + rollcall::to_string(l.id),
         machine);
}

/// S5: a copy keeps every clock that it knew.
void observer::check_known(const cluster::gossip& machine, sight& seen,
                           const crdt::remote_slice& copy) {
  if (seen.forgotten != copy.forgotten) { // the owner sends all of it again
    seen.forgotten = copy.forgotten;
    seen.prefix = 0;
    seen.beyond.clear();
  }
  bool kept = copy.prefix >= seen.prefix;
  for (auto& run : seen.beyond) {
    const auto from = std::max(run.a, copy.prefix);
    kept = kept && (from >= run.b || copy.beyond.run_after(from) >= run.b);
  }
  if (!kept) fail("S5: a known clock is forgotten, of " + rollcall::to_string(copy.id), machine);
  seen.prefix = copy.prefix;
  seen.beyond = copy.beyond.runs();
}

/// Returns how many deltas of the frame may be applied: all ranges, and the parts that follow the
/// part that was applied last.
std::uint64_t observer::may_apply(const cluster::gossip& machine, const letter& l) const {
  std::uint64_t n = l.ranges.size();
  for (std::size_t i = 0; i < l.parts.size(); ++i) {
    const auto& p = l.parts[i];
    // The owner also continues a copy that a peer has passed on.
    const auto* copy =
        p.of->id.name == machine.self().name ? nullptr : machine.state().any_copy(p.of->id);
    const bool ranged = std::find(l.ranges.begin(), l.ranges.end(), p.of) != l.ranges.end();
    bool turn = p.x == 0;
    auto prefix = copy ? copy->prefix : 0;
    if (copy) turn = turn || (copy->progress.y == p.x && copy->progress.answer == p.answer);
    for (std::size_t j = 0; j < i; ++j) // earlier in this frame
      if (auto& q = l.parts[j]; q.of == p.of && q.answer == p.answer) {
        turn = turn || q.y == p.x;
        prefix = std::max(prefix, q.y);
      }
    n += turn && (ranged || prefix >= p.a);
  }
  return n;
}

// -- limits and time ----------------------------------------------------------

void observer::check_bounds(const cluster::gossip& machine) const {
  auto& lim = opt_.limits;
  auto& st = machine.state();
  const auto held = machine.holdings();
  auto bound = [&](const char* what, std::size_t is, std::size_t most) {
    if (is > most)
      fail(std::string{"S11: "} + what + ": " + std::to_string(is) + " of " + std::to_string(most),
           machine);
  };
  bound("removal log", st.removal_log_size(), lim.max_removal_log);
  bound("ended lives", held.ended, lim.max_ended);
  bound("lives", held.lives, lim.max_replicas);
  bound("peers", held.peers, lim.max_replicas + std::max<std::size_t>(1024, lim.max_replicas));
  bound("bytes under way", held.most_outstanding, lim.max_outstanding_bytes);
  bound("answers", held.answers, held.peers);
  bound("pulls", held.pulls, held.peers);
  bound("frames being merged", held.merging, held.peers);
  bound("presences", st.table().size(), lim.max_presences);
}

/// The table holds exactly the presences of all slices, and `dirty_list` returns them.
void observer::check_table(const cluster::gossip& machine) const {
  auto& st = machine.state();
  // Presences that a sweep is removing, and those of ended lives, are in the table but in no slice.
  if (st.sweeping() || st.lingering() > 0) return;
  std::unordered_map<std::string_view, std::size_t> held;
  std::size_t all = 0;
  for (auto& r : machine.replicas()) {
    const auto* l = truth_.find(r.id);
    st.find(r.id)->living.walk(0, ~crdt::dot{0}, [&](crdt::dot d, crdt::handle) {
      const auto* f = l->at(d);
      if (!f) fail("S6: sound: holds a presence that never was", machine);
      ++held[f->topic()];
      ++all;
      return true;
    });
  }
  if (st.table().size() != all)
    fail("S4: the table holds " + std::to_string(st.table().size()) + ", the slices "
             + std::to_string(all),
         machine);
  for (auto& [topic, n] : held)
    if (st.table().dirty_list(topic).size() != n)
      fail("S10: dirty_list shows " + std::to_string(st.table().dirty_list(topic).size()) + " of "
               + std::to_string(n) + " in " + std::string{topic},
           machine);
}

void observer::check_silence(const cluster::gossip& machine, instant now) const {
  const auto most = opt_.effective_down_period() + opt_.broadcast_period;
  for (std::size_t i = 0; i < lives_.size(); ++i) {
    const auto& s = lives_[i];
    if (s.up && s.back_at && now - *s.back_at >= cluster::behind_after
        && machine.state().copy_of(truth_.lives()[i]->id)->only_new)
      fail("S17: still hides presences of a replica that is back: "
               + rollcall::to_string(truth_.lives()[i]->id),
           machine);
    if (s.up && now - std::max(s.heard, stalled_at_) > most)
      fail("L3: silent for " + std::to_string((now - std::max(s.heard, stalled_at_)).count())
               + " ms, and still up: " + rollcall::to_string(truth_.lives()[i]->id),
           machine);
  }
}

} // namespace rollcall::sim
