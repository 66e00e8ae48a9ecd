#include "sim/faults.hpp"

#include "sim/world.hpp"

#include <algorithm>
#include <tuple>

namespace rollcall::sim {

namespace {

using type = deed::type;

instant moment(const script& s, random& r) {
  return instant{static_cast<std::int64_t>(r.below(static_cast<std::uint64_t>(s.span.count())))};
}

/// Returns the length of a fault: short, or longer than a timeout of the protocol.
instant length(const script& s, random& r) {
  auto& o = s.cluster.options;
  return r.pick({instant{100}, instant{2'000}, instant{10'000},
                 o.effective_down_period() + instant{5'000}, o.permdown_period + instant{5'000}});
}

deed& add(script& s, type what, instant at, int node) {
  auto& d = s.deeds.emplace_back();
  d.what = what;
  d.at = at;
  d.node = node;
  return d;
}

/// Calls `what` one to three times, each time with a random time and node.
template <class F>
void some(script& s, random& r, F&& what) {
  for (int i = r.pick({1, 1, 2, 3}); i > 0; --i) {
    const auto t = moment(s, r);
    what(t, r.index(static_cast<std::size_t>(s.cluster.nodes)));
  }
}

// -- network ------------------------------------------------------------------

void loss(script& s, random& r) { s.cluster.weather.loss = r.pick({.02, .1, .3}); }
void duplication(script& s, random& r) { s.cluster.weather.duplication = r.pick({.05, .3}); }
void corruption(script& s, random& r) { s.cluster.weather.corruption = r.pick({.02, .1}); }
void delay(script& s, random& r) { s.cluster.weather.delay = instant{r.pick({500, 3000})}; }
void reordering(script& s, random& r) {
  s.cluster.weather.in_order = false;
  s.cluster.weather.straggling = r.pick({0., .02, .02});
  s.cluster.weather.delay = std::max(s.cluster.weather.delay, instant{r.pick({50, 500})});
}

// -- links --------------------------------------------------------------------

void cut(script& s, instant t, instant length, links pairs) {
  auto& d = add(s, type::cut, t, 0);
  d.length = length;
  d.pairs = std::move(pairs);
}

/// Returns all pairs for which f(a, b) holds.
template <class F>
links where(const script& s, F&& f) {
  links pairs;
  for (int a = 0; a < s.cluster.nodes; ++a)
    for (int b = 0; b < s.cluster.nodes; ++b)
      if (a != b && f(a, b)) pairs.insert({a, b});
  return pairs;
}

/// Returns the links between two random groups of nodes, neither of them empty.
links between_halves(const script& s, random& r, bool both_ways) {
  const auto n = static_cast<std::size_t>(s.cluster.nodes);
  std::vector<bool> side(n);
  for (std::size_t i = 0; i < n; ++i) side[i] = r.below(2) == 0;
  const auto one = r.below(n), other = (one + 1 + r.below(n - 1)) % n;
  side[one] = true;
  side[other] = false;
  return where(s, [&](int a, int b) {
    const bool from = side[static_cast<std::size_t>(a)], to = side[static_cast<std::size_t>(b)];
    return from != to && (from || both_ways);
  });
}

void cut_between_halves(script& s, random& r, instant t, bool both_ways) {
  auto pairs = between_halves(s, r, both_ways);
  cut(s, t, length(s, r), std::move(pairs));
}

void partition(script& s, random& r) {
  some(s, r, [&](instant t, int) {
    if (r.below(4) == 0) // each node alone
      cut(s, t, length(s, r), where(s, [](int, int) { return true; }));
    else
      cut_between_halves(s, r, t, true);
  });
}

void oneway(script& s, random& r) {
  some(s, r, [&](instant t, int) { cut_between_halves(s, r, t, false); });
}

/// Each node hears only its two neighbours. In a chain the nodes at the ends hear only one.
void ring(script& s, random& r) {
  some(s, r, [&](instant t, int) {
    const bool chain = r.below(2) == 0;
    const int n = s.cluster.nodes;
    cut(s, t, length(s, r), where(s, [&](int a, int b) {
          const int apart = a < b ? b - a : a - b;
          return apart != 1 && (chain || apart != n - 1);
        }));
  });
}

void isolate(script& s, random& r) {
  some(s, r, [&](instant t, int n) {
    cut(s, t, length(s, r), where(s, [&](int a, int b) { return a == n || b == n; }));
  });
}

void flapping(script& s, random& r) {
  some(s, r, [&](instant t, int n) {
    const int m =
        (n + 1 + r.index(static_cast<std::size_t>(s.cluster.nodes - 1))) % s.cluster.nodes;
    const instant off{r.pick({100, 700, 2'000, 5'000})}, on{r.pick({100, 700, 2'000})};
    for (int i = r.pick({4, 10}); i > 0; --i, t += off + on) cut(s, t, off, {{n, m}, {m, n}});
  });
}

void clog(script& s, random& r) {
  some(s, r, [&](instant t, int n) {
    auto& d = add(s, type::clog, t, 0);
    d.length = length(s, r);
    d.pairs = r.below(2) == 0 ? between_halves(s, r, false)
                              : where(s, [&](int a, int) { return a == n; });
  });
}

// -- processes ----------------------------------------------------------------

void suspend(script& s, random& r) {
  some(s, r, [&](instant t, int n) { add(s, type::suspend, t, n).length = length(s, r); });
}

void slow(script& s, random& r) {
  some(s, r, [&](instant t, int n) {
    auto& d = add(s, type::slow, t, n);
    d.length = r.pick({instant{2'000}, instant{10'000},
                       s.cluster.options.effective_down_period() + instant{5'000}});
    d.amount = r.pick({5, 50, 300});
  });
}

void end_and_start(script& s, random& r, instant t, int n, bool bye) {
  add(s, bye ? type::bye : type::crash, t, n);
  add(s, type::start, t + instant{r.pick({0, 50, 2'000, 40'000})}, n);
}

void crash(script& s, random& r) {
  some(s, r, [&](instant t, int n) { end_and_start(s, r, t, n, false); });
}

void gone(script& s, random& r) {
  const int n = r.index(static_cast<std::size_t>(s.cluster.nodes));
  const auto t = moment(s, r);
  add(s, type::crash, t, n);
  std::erase_if(s.deeds,
                [&](const deed& d) { return d.what == type::start && d.node == n && d.at >= t; });
  s.ends[static_cast<std::size_t>(n)] = ending::crashed;
}

void bye(script& s, random& r) {
  some(s, r, [&](instant t, int n) { end_and_start(s, r, t, n, true); });
}

/// A node says bye right after an operation, whose change may be unflushed or under way. It starts
/// again at once, or later.
void badbye(script& s, random& r) {
  std::vector<std::pair<instant, int>> busy;
  for (auto& d : s.deeds)
    if (d.what >= type::track) busy.emplace_back(d.at, d.node);
  some(s, r, [&](instant t, int n) {
    if (!busy.empty()) std::tie(t, n) = busy[r.below(busy.size())];
    t += instant{r.pick({0, 0, 1, 10, 26})};
    add(s, type::bye, t, n);
    add(s, type::start, t + instant{r.pick({0, 1, 50, 2'000})}, n);
    if (r.below(2) == 0) // and its last frames are lost
      cut(s, t, instant{r.pick({1, 100, 2'000})}, where(s, [&](int a, int) { return a == n; }));
  });
}

/// A node drains, and then stops and starts again, or stays. Its keys may be tracked on another
/// node meanwhile.
void drain(script& s, random& r) {
  some(s, r, [&](instant t, int n) {
    add(s, type::drain, t, n).length = r.pick({instant{1'000}, instant{5'000}, instant{20'000}});
    if (r.below(2) == 0) { // the keys that operations use most move
      const int to =
          (n + 1 + r.index(static_cast<std::size_t>(s.cluster.nodes - 1))) % s.cluster.nodes;
      for (int i = 0; i < 4; ++i) {
        auto& d = add(s, type::track, t + instant{r.pick({1, 60, 400, 2'000})}, to);
        d.topic = "t0";
        d.key = "k" + std::to_string(i);
      }
    }
    if (r.below(4) == 0) return;
    const bool says_bye = r.below(3) != 0;
    end_and_start(s, r, t + instant{r.pick({0, 30, 1'500, 6'000})}, n, says_bye);
  });
}

/// All nodes are drained and restarted, one after the other.
void deploy(script& s, random& r) {
  auto t = moment(s, r);
  const instant lease{r.pick({2'000, 10'000, 20'000})}, apart{r.pick({500, 3'000, 10'000})};
  for (int n = 0; n < s.cluster.nodes; ++n, t += apart) {
    add(s, type::drain, t, n).length = lease;
    add(s, type::bye, t + instant{r.pick({0, 50})}, n);
    add(s, type::start, t + instant{r.pick({60, 1'000})}, n);
    for (int i = 0; i < 4; ++i) {
      auto& d =
          add(s, type::track, t + instant{r.pick({100, 400, 1'500})}, (n + 1) % s.cluster.nodes);
      d.topic = "t0";
      d.key = "k" + std::to_string(i);
    }
  }
}

void shardcrash(script& s, random& r) {
  some(s, r, [&](instant t, int n) {
    for (int i = r.pick({1, 1, 2, 4}); i > 0; --i, t += instant{r.pick({0, 20, 1'000})})
      add(s, type::shard_crash, t, n).amount = r.index(static_cast<std::size_t>(s.cluster.shards));
  });
}

void wall_clock(script& s, random& r) {
  some(s, r, [&](instant t, int n) {
    add(s, type::wall_clock, t, n).amount =
        r.pick<std::int64_t>({-1'000'000'000, -1'000'000, 1'000'000, 1'000'000'000});
    // The wall clock determines the incarnation of the next life, so the node is restarted. If it
    // is also cut off, the other nodes cannot detect the new life immediately.
    if (r.below(4) == 0) return;
    const auto end = t + instant{static_cast<std::int64_t>(r.below(3'000))};
    end_and_start(s, r, end, n, false);
    if (r.below(2) == 0)
      cut(s, end, length(s, r), where(s, [&](int a, int b) { return a == n || b == n; }));
  });
}

// -- the whole cluster --------------------------------------------------------

void version(script& s, random& r) {
  s.cluster.newer = static_cast<unsigned>(1 + r.below((1u << s.cluster.nodes) - 1));
}

void rolling(script& s, random& r) {
  auto t = moment(s, r);
  const instant apart{r.pick({200, 2'000, 10'000})}, off{r.pick({0, 500, 3'000})};
  const bool says_bye = r.below(2) == 0;
  for (int n = 0; n < s.cluster.nodes; ++n, t += apart) {
    add(s, says_bye ? type::bye : type::crash, t, n);
    add(s, type::start, t + off, n);
  }
}

void massjoin(script& s, random& r) {
  const auto t = moment(s, r);
  const int first = r.index(2);
  for (auto& d : s.deeds)
    if (d.what == type::start && d.at <= instant{5'000} && d.node >= first) d.at = t;
}

void massdeath(script& s, random& r) {
  const auto t = moment(s, r);
  const int spared = r.index(static_cast<std::size_t>(s.cluster.nodes) + 1);
  const bool back = r.below(3) != 0;
  const auto off = r.pick({instant{0}, instant{50}, instant{2'000},
                           s.cluster.options.effective_down_period() + instant{5'000}});
  for (int n = 0; n < s.cluster.nodes; ++n) {
    if (n == spared) continue;
    add(s, r.below(8) == 0 ? type::bye : type::crash, t, n);
    if (back) add(s, type::start, t + off, n);
  }
}

/// Frames of a node are delivered only after the other nodes have dropped its slice, or after it
/// has ended.
void oldframes(script& s, random& r) {
  auto& o = s.cluster.options;
  some(s, r, [&](instant t, int n) {
    const auto off = r.pick({o.effective_down_period(), o.permdown_period, o.permdown_period});
    const bool to_all = r.below(2) == 0;
    const int one =
        (n + 1 + r.index(static_cast<std::size_t>(s.cluster.nodes - 1))) % s.cluster.nodes;
    auto& d = add(s, type::clog, t, 0);
    d.length = off + instant{r.pick({-500, 200, 5'000})};
    d.pairs = where(s, [&](int a, int b) { return a == n && (to_all || b == one); });
    switch (r.below(4)) {
    case 0:
      add(s, type::crash, t + instant{2'000}, n);
      break;
    case 1:
      end_and_start(s, r, t + instant{2'000}, n, false);
      break;
    case 2:
      end_and_start(s, r, t + instant{2'000}, n, true);
      break;
    default:
      break;
    }
  });
}

// -- malicious members, and full tables -----------------------------------------

/// One node sends false frames for a while. It crashes just before all faults end, and starts again
/// as an honest node.
void liar(script& s, random& r) {
  const int n = r.index(static_cast<std::size_t>(s.cluster.nodes));
  const auto from = moment(s, r);
  const auto length = instant{
      static_cast<std::int64_t>(r.below(static_cast<std::uint64_t>((s.span - from).count()) + 1))};
  for (int i = r.pick({5, 20, 60}); i > 0; --i) {
    const auto t = from
                   + instant{static_cast<std::int64_t>(
                       r.below(static_cast<std::uint64_t>(length.count()) + 1))};
    add(s, type::lie, t, n).amount = r.index(world::kinds_of_lies);
  }
  add(s, type::crash, s.span - instant{1}, n);
}

/// The limits are so low that the nodes and presences that live at the end fit only after replicas
/// that are down were evicted.
void crowded(script& s, random& r) {
  const auto living = std::max<std::size_t>(
      2, static_cast<std::size_t>(std::count(s.ends.begin(), s.ends.end(), ending::runs)));
  auto& lim = s.cluster.options.limits;
  s.crowded = true;
  if (r.below(3) != 0) lim.max_replicas = living - 1;
  if (r.below(3) != 0) {
    lim.max_presences_per_replica = r.pick<std::size_t>({2, 4, 20});
    lim.max_presences = lim.max_presences_per_replica * living;
  }
}

} // namespace

const std::vector<fault>& all_faults() {
  static const std::vector<fault> table{
      {"loss", "frames are lost", loss},
      {"duplication", "frames come twice", duplication},
      {"corruption", "frames are damaged on their way", corruption},
      {"delay", "frames take up to 3 s", delay},
      {"reordering", "frames overtake each other, some come 20 s late", reordering},
      {"clog", "a link holds all frames for a while, then delivers them at once", clog},
      {"partition", "no frames pass between two parts of the cluster, or between any nodes",
       partition},
      {"oneway", "no frames pass from one part of the cluster to the other", oneway},
      {"ring", "nodes hear only their neighbours in a ring or chain", ring},
      {"isolate", "no frames to or from one node", isolate},
      {"flapping", "a link goes down and up repeatedly", flapping},
      {"suspend", "a process is suspended, and its timers fire late", suspend},
      {"slow", "a process handles every event slowly", slow},
      {"crash", "a process ends without a bye, and starts again", crash},
      {"gone", "a process ends without a bye, and does not start again", gone},
      {"bye", "a process says bye, and starts again", bye},
      {"badbye", "a process says bye right after a change, and its last frames may be lost",
       badbye},
      {"drain", "a node drains, then restarts or stays; its keys may move to another node", drain},
      {"deploy", "all nodes are drained and restarted, one after the other", deploy},
      {"shardcrash", "a shard crashes and is restarted with its presences", shardcrash},
      {"wallclock", "a host's wall clock steps back or forward", wall_clock},
      {"version", "some nodes speak a later version", version},
      {"rolling", "all nodes are restarted, one after the other", rolling},
      {"massjoin", "all nodes, or all but one, start at once, late", massjoin},
      {"massdeath", "all nodes, or all but one, die at once", massdeath},
      {"oldframes", "frames of a node arrive after it is permdown or dead", oldframes},
      {"liar", "a member sends well-formed false frames of every kind", liar},
      {"crowded", "limits so low that living nodes fit only if dead ones are evicted", crowded},
  };
  return table;
}

bool parse_faults(std::string_view list, std::vector<const fault*>& out, std::string& unknown) {
  out.clear();
  if (list == "none") return true;
  if (list == "all") {
    for (auto& f : all_faults()) out.push_back(&f);
    return true;
  }
  while (!list.empty()) {
    const auto name = list.substr(0, list.find(','));
    list.remove_prefix(std::min(list.size(), name.size() + 1));
    const auto& all = all_faults();
    auto i = std::find_if(all.begin(), all.end(), [&](auto& f) { return f.name == name; });
    if (i == all.end()) {
      unknown = name;
      return false;
    }
    out.push_back(&*i);
  }
  return true;
}

} // namespace rollcall::sim
