#include "crdt/view.hpp"

#include "crdt/store.hpp"

#include <algorithm>
#include <cassert>
#include <utility>

namespace rollcall::crdt {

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
  std::erase(leaving_, &s);
}

bool view::may_take_over(const slice& of, const birth& b) const {
  return any_leaving() && table_.find(of.no, b) == 0;
}

bool view::take_over_same_ref(const birth& b, changes& out) {
  if (!b.ref) return false;
  for (auto* s : leaving_) {
    const auto former = table_.find_among(true, s->no, b);
    if (former == 0 || table_.view(former).ref() != *b.ref) continue;
    table_.take(former);
    s->has_taken = true;
    out.push_back({former, false, leave_reason::moved});
    return true;
  }
  return false;
}

void view::take_over(const slice& joined, const birth& b, changes& out) {
  if (take_over_same_ref(b, out)) return;
  const auto below = [](const slice* s, slice_no n) { return s->no < n; };
  for (auto i = leaving_.begin(); i != leaving_.end();) {
    // The presences of a key are in order of slice, so slices without it are skipped.
    const auto h = table_.first_shown((*i)->no, b.topic, b.key);
    if (h == 0) return;
    const auto whose = table_.slice_of(h);
    i = std::lower_bound(i, leaving_.end(), whose, below);
    if (i == leaving_.end() || (*i)->no != whose) continue;
    if (*i == &joined) {
      ++i;
      continue;
    }
    table_.take(h);
    (*i)->has_taken = true;
    out.push_back({h, false, leave_reason::moved});
    return;
  }
}

// -- slices that are hidden, shown or dropped ---------------------------------

void sweeper::turn(remote_slice& s) {
  for (auto& j : jobs_)
    if (j.what == &s) {
      j.cursor = 0;
      return;
    }
  if (!s.living.empty()) jobs_.push_back({&s, nullptr, 0});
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
      if (table_.visible(h)) out.push_back({h, false, s.why_hidden});
      table_.erase_later(h);
    });
    carry_out();
    if (!s.living.empty()) return false;
    table_.close_slice(s.no);
    return true;
  }
  const auto done = s.living.walk(j.cursor, UINT64_MAX, [&](dot d, handle h) {
    if (budget == 0) return false;
    --budget;
    j.cursor = d;
    if (s.has_taken && !s.leaving) table_.untake(h);
    const bool show = s.shown && !table_.taken(h) && (!s.only_new || table_.visible(h));
    if (table_.visible(h) != show) {
      table_.set_visible_later(h, show);
      out.push_back({h, show, s.why_hidden});
    }
    return true;
  });
  carry_out();
  if (done && !s.leaving) s.has_taken = false;
  return done;
}

void sweeper::carry_out() {
  std::vector<handle> none;
  table_.carry_out(none);
  assert(none.empty());
}

} // namespace rollcall::crdt
