// Draws the script of a random run from its seed.
#include "sim/run.hpp"

#include <algorithm>

namespace rollcall::sim {

namespace {

/// Returns a few random kinds of faults, or none. A list that does not have all kinds is returned
/// whole.
std::vector<const fault*> chosen(const mix& m, random& r) {
  auto left = m.faults;
  if (left.size() < all_faults().size()) return left;
  std::vector<const fault*> some;
  for (auto n = r.pick<std::size_t>({0, 1, 2, 3, 3, 4, 5, 6, 8, 12}); n > 0 && !left.empty(); --n) {
    const auto i = left.begin() + r.index(left.size());
    some.push_back(*i);
    left.erase(i);
  }
  // These kinds find the most errors in combination with others, so they are added more often.
  if (!some.empty())
    for (auto* f : left)
      if ((f->name == "loss" || f->name == "reordering" || f->name == "wallclock")
          && r.below(3) == 0)
        some.push_back(f);
  return some;
}

deed operation(random r, int shards) {
  deed d;
  if (r.below(2) == 0) { // one presence that is tracked and untracked all the time
    d.topic = "t0";
    d.key = "k0";
  } else {
    d.topic = "t" + std::to_string(r.below(static_cast<std::uint64_t>(2 * shards)));
    d.key = "k" + std::to_string(r.below(4));
    d.actor = 1 + r.below(2);
  }
  switch (r.below(50)) {
  case 0:
    d.what = deed::type::end_actor;
    return d;
  case 1:
    d.what = deed::type::track_many;
    d.amount = static_cast<std::int64_t>(r.below(40));
    return d;
  default:
    break;
  }
  d.what = r.pick({deed::type::track, deed::type::track, deed::type::update, deed::type::update,
                   deed::type::untrack});
  return d;
}

/// Adds dispatches and syncs right after some operations, while their changes are in flight.
void add_dispatches_and_syncs(script& s, random r) {
  const auto nodes = static_cast<std::size_t>(s.cluster.nodes);
  const auto share = r.pick({0., 0., .1, .5}); // They repair gaps, which could hide other bugs.
  for (std::size_t i = nodes, end = s.deeds.size(); i < end; ++i) {
    if (!r.chance(share)) continue;
    auto next = s.deeds[i];
    next.at += instant{r.pick({0, 0, 1, 20})};
    next.what = r.pick({deed::type::dispatch, deed::type::dispatch, deed::type::sync});
    next.topic = "t" + std::to_string(r.below(6));
    next.amount = 1 + r.index(std::max<std::size_t>(1, nodes - 1));
    next.length = instant{r.pick({50, 3000, 20'000})};
    if (next.what == deed::type::sync) next.node = r.index(nodes);
    s.deeds.push_back(std::move(next));
  }
}

} // namespace

script drawn(std::uint64_t seed, const mix& m) {
  random plan{seed, "plan"};
  script s;
  s.seed = seed;
  s.cluster = settings::drawn(plan);
  if (m.nodes) s.cluster.nodes = *m.nodes;
  if (m.shards) s.cluster.shards = *m.shards;
  s.cluster.wall_time = m.wall_time;
  s.cluster.judges_histories = true;
  s.span = instant{plan.pick({5'000, 20'000, 60'000, 200'000})};
  const auto nodes = static_cast<std::size_t>(s.cluster.nodes);

  random ends{seed, "ends"};
  const auto must = ends.below(nodes);
  for (std::size_t n = 0; n < nodes; ++n) {
    const bool runs = ends.chance(.85) || n == must;
    s.ends.push_back(runs ? ending::runs : ends.below(2) == 0 ? ending::said_bye : ending::crashed);
  }
  for (int n = 0; n < s.cluster.nodes; ++n) {
    deed d;
    d.what = deed::type::start;
    d.at = instant{plan.pick({0, 0, 10, 5'000})};
    d.node = n;
    s.deeds.push_back(d);
  }
  random r{seed, "operations"};
  const int ops = r.pick({5, 20, 60, 150});
  for (int i = m.ops.value_or(ops); i > 0; --i) {
    const instant at{
        static_cast<std::int64_t>(r.below(static_cast<std::uint64_t>(s.span.count())))};
    const int n = r.index(nodes);
    auto& d = s.deeds.emplace_back(operation(random{r.next()}, s.cluster.shards));
    d.at = at;
    d.node = n;
  }
  add_dispatches_and_syncs(s, random{seed, "order"});
  for (auto* f : chosen(m, plan)) {
    random own{seed, f->name};
    f->arrange(s, own);
  }
  if (std::none_of(s.ends.begin(), s.ends.end(), [](auto e) { return e == ending::runs; }))
    s.ends[must] = ending::runs; // at least one node must run
  return s;
}

} // namespace rollcall::sim
