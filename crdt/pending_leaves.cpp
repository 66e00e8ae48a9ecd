#include "crdt/pending_leaves.hpp"

#include "base/hash.hpp"

namespace rollcall::crdt {

std::uint64_t hash_of_key(const identity& x) noexcept {
  return stable_hash(x.key, hash_bytes(x.topic));
}

std::vector<dot> pending_leaves::all() const {
  std::vector<dot> dots;
  dots.reserve(size());
  for (const auto& entry : all_) dots.push_back(entry.first);
  return dots;
}

void pending_leaves::add(dot d, const leave& x) {
  all_.emplace(d, x);
  if (x.why != leave_reason::updated) by_key_[x.key].push_back(d);
}

void pending_leaves::hold(const held_leave& x) {
  // The owner is back, so the time limit applies again.
  for (auto i = held_.rbegin(); i != held_.rend() && i->since > x.since; ++i) i->since = x.since;
  held_.push_back(x);
  has_new_held_ = true;
}

void pending_leaves::defer(dot d) {
  deferred_.emplace(at(d).after, d);
  listed_.push_back(d);
}

void pending_leaves::keep_updated() {
  if (!std::exchange(has_new_held_, false) || held_.empty()) return;
  const auto prefix = held_after();
  held_.remove_if([this](const held_leave& x) { return !contains(x.what); });
  for (auto& x : held_) {
    x.prefix = prefix; // The first one must stand for all.
    if (at(x.what).why == leave_reason::updated) x.since = cluster::instant::max();
  }
  held_.sort([](const held_leave& a, const held_leave& b) { return a.since < b.since; });
}

pending_leaves::leave pending_leaves::erase(dot d) {
  if (!contains(d)) return {};
  auto x = all_.extract(d).mapped();
  deferred_.erase({x.after, d});
  if (deferred_.empty()) listed_.clear();
  while (!held_.empty() && !contains(held_.front().what)) held_.pop_front();
  if (const auto key = by_key_.find(x.key); key != by_key_.end()) {
    auto& dots = key->second;
    while (!dots.empty() && !contains(dots.back())) dots.pop_back();
    if (dots.empty()) by_key_.erase(key);
  }
  if (empty()) *this = {}; // A hash table keeps its largest size otherwise.
  if (x.why == leave_reason::updated) x.why = leave_reason::untracked;
  return x;
}

std::vector<dot> pending_leaves::of_key(std::uint64_t key) const {
  const auto found = by_key_.find(key);
  auto dots = found == by_key_.end() ? std::vector<dot>{} : found->second;
  std::erase_if(dots, [this](dot d) { return !contains(d); });
  return dots;
}

} // namespace rollcall::crdt
