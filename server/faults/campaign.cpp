#include "faults/campaign.hpp"

#include "faults/checker.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <csignal>
#include <cstdint>
#include <cstdio>
#include <numeric>

namespace rollcall::faults {

using namespace std::chrono_literals;
using clock = std::chrono::steady_clock;

namespace {

constexpr milliseconds read_while_broken{300}, read_while_healing{60};
/// Time for which all nodes must agree.
constexpr milliseconds look_on{400};

volatile std::sig_atomic_t last_cycle = 0;

double seconds(clock::duration x) { return std::chrono::duration<double>(x).count(); }

} // namespace

void end_after_this_cycle() noexcept { last_cycle = 1; }

campaign::campaign(const arguments& a, cluster& c, std::vector<fault_kind> kinds)
    : args_(a), cluster_(c), start_(clock::now()) {
  schedule_.seed = a.seed;
  schedule_.nodes = a.nodes;
  schedule_.kinds = std::move(kinds);
  schedule_.periods = a.periods;
}

void campaign::wait(milliseconds time, const std::function<bool()>& until) {
  const auto end = clock::now() + time;
  bool holds = false;
  while (!holds && clock::now() < end && cluster_.failure().empty()) {
    const auto left = std::chrono::ceil<milliseconds>(end - clock::now());
    cluster_.run(std::min(left, milliseconds{1000}), [&] { return holds = until && until(); });
  }
}

bool campaign::over(std::uint64_t done) const {
  if (last_cycle != 0) return true;
  if (args_.duration.count() > 0) return clock::now() - start_ >= args_.duration;
  return done >= args_.cycles;
}

void campaign::play(const std::vector<fault>& faults) {
  struct step {
    milliseconds at;
    const fault* what;
    bool on;
  };
  std::vector<step> steps;
  for (const auto& f : faults) {
    steps.push_back({f.at, &f, true});
    steps.push_back({f.at + f.lasts, &f, false});
  }
  std::stable_sort(steps.begin(), steps.end(),
                   [](const step& a, const step& b) { return a.at < b.at; });
  const auto start = clock::now();
  for (const auto& s : steps) {
    wait(std::max(0ms, std::chrono::ceil<milliseconds>(start + s.at - clock::now())));
    if (!cluster_.failure().empty()) return;
    if (!s.on) {
      cluster_.undo(*s.what);
      continue;
    }
    // A fault must hit presences: a node without any gets new ones first.
    wait(10s, [&] {
      return std::any_of(s.what->nodes.begin(), s.what->nodes.end(),
                         [&](int n) { return cluster_.living(n) > 0; });
    });
    const auto hit = cluster_.inject(*s.what);
    sum_.presences_hit += hit;
    ++sum_.faults;
    if (hit > 0) ++sum_.kinds[s.what->kind];
  }
}

bool campaign::settle(std::uint64_t number, const std::string& story, moment when) {
  auto& records = cluster_.records();
  cluster_.healed();
  cluster_.read_every(read_while_healing);
  auto done = [&] {
    const bool direct = (when != moment::cut_healed || cluster_.links_direct())
                        && (when != moment::the_end || cluster_.beside_the_proxy().empty());
    return direct && cluster_.all_up() && cluster_.linked() && cluster_.all_agree()
           && (when != moment::the_end || all_equal(records.now(), args_.nodes, 3));
  };
  // A node whose links are not back yet shows all presences until it calls the others down. So
  // all nodes must agree for some time.
  const auto end = clock::now() + args_.patience;
  if (when == moment::beside_a_cut) wait(args_.patience, [&] { return cluster_.links_lost(); });
  bool in_time = false;
  while (!in_time && clock::now() < end && cluster_.failure().empty()) {
    wait(std::chrono::ceil<milliseconds>(end - clock::now()), done);
    wait(look_on);
    in_time = done();
  }
  cluster_.read_every(read_while_broken);
  auto v = judge(records.now(), args_.nodes, 3);
  for (const auto& f : v.findings) ++sum_.findings[to_string(f.what)];
  const auto absent = cluster_.take_absent();
  if (!absent.empty()) sum_.findings["absent"] += absent.size();
  const bool passed = v.passed() && absent.empty() && in_time && cluster_.failure().empty();
  if (args_.verbose || !passed)
    fmt::print("cycle {}: {}: {}\n", number, story, passed ? "passed" : "FAILED");
  if (!passed) {
    for (std::size_t i = 0; i < std::min<std::size_t>(v.findings.size(), 10); ++i)
      fmt::print("  {}\n", to_string(v.findings[i]));
    for (std::size_t i = 0; i < std::min<std::size_t>(absent.size(), 10); ++i)
      fmt::print("  absent: {}\n", absent[i]);
    if (const auto what = cluster_.waits_for(); !in_time)
      fmt::print("  still waiting after {} s for {}\n", args_.patience.count() / 1000,
                 what.empty() ? "direct links and equal lists" : what);
    if (const auto pair = cluster_.beside_the_proxy(); when == moment::the_end && !pair.empty())
      fmt::print("  the link of {} does not pass through the proxy\n", pair);
    if (!cluster_.failure().empty()) fmt::print("  {}\n", cluster_.failure());
    if (sum_.first_failed.empty())
      sum_.first_failed = fmt::format("rollcall_faults --seed {} --from-cycle {} --cycles 1{} "
                                      "--verbose",
                                      args_.seed, number, args_.replay);
  }
  std::fflush(stdout);
  records.next_cycle();
  return passed;
}

void campaign::cycle(std::uint64_t number) {
  const auto faults = plan(schedule_, number);
  std::string story;
  for (const auto& f : faults) story += (story.empty() ? "" : ", ") + to_string(f);
  cluster_.read_every(read_while_broken);
  if (leaves_a_way(faults.front().kind)) return count(go_around(number, faults.front(), story));
  play(faults);
  count(settle(number, story, moment::healed));
}

bool campaign::go_around(std::uint64_t number, const fault& cut, const std::string& story) {
  wait(cut.at);
  const auto hit = cluster_.inject(cut);
  sum_.presences_hit += hit;
  ++sum_.faults;
  if (hit > 0) ++sum_.kinds[cut.kind];
  cluster_.keep_shown(cut.nodes);
  bool passed = settle(number, story, moment::beside_a_cut);
  for (int n = 0; n < args_.nodes && cut.kind == fault_kind::kill_between; ++n) {
    if (std::find(cut.nodes.begin(), cut.nodes.end(), n) != cut.nodes.end()) continue;
    std::vector<fault> kill; // A copy of the fault would get a false -Warray-bounds from g++ 14.
    kill.push_back({fault_kind::kill, {n}, 0ms, cut.lasts});
    play(kill);
    passed = settle(number, story + ", " + to_string(kill[0]), moment::healed) && passed;
  }
  // Two links in a row that fall silent within 10 s would count as a failing path.
  if (cut.kind == fault_kind::new_address) wait(7s);
  cluster_.undo(cut);
  if (cut.kind == fault_kind::new_address) { // The way back breaks all its links again.
    cluster_.keep_shown(cut.nodes);
    passed = settle(number, story + ", back", moment::beside_a_cut) && passed;
  }
  passed = settle(number, story + ", healed", moment::cut_healed) && passed;
  cluster_.keep_shown({});
  return passed;
}

std::vector<std::size_t> campaign::fewest_descriptors(milliseconds time,
                                                      const std::vector<std::size_t>& enough) {
  std::vector<std::size_t> fewest(enough.size(), SIZE_MAX);
  auto next_look = clock::now();
  wait(time, [&] {
    if (clock::now() < next_look) return false;
    next_look = clock::now() + 100ms;
    for (std::size_t n = 0; n < fewest.size(); ++n) {
      const int node = static_cast<int>(n);
      const bool counts = cluster_.runs_program(node) && !cluster_.has_dead_names(node);
      fewest[n] = std::min(fewest[n], counts ? open_streams(cluster_.at(node).pid()) : 0);
    }
    return std::ranges::equal(fewest, enough, std::less_equal{});
  });
  return fewest;
}

bool campaign::has_no_leak(const std::vector<std::size_t>& at_start) {
  const auto at_rest = fewest_descriptors(args_.patience, at_start);
  fmt::print("descriptors of each node: {} at the start, {} at rest\n", fmt::join(at_start, " "),
             fmt::join(at_rest, " "));
  if (std::ranges::equal(at_rest, at_start, std::less_equal{})) return true;
  fmt::print("  FAILED: a node has leaked descriptors\n");
  return false;
}

tally campaign::run() {
  const auto at_start =
      fewest_descriptors(1s, std::vector<std::size_t>(static_cast<std::size_t>(args_.nodes)));
  auto told = clock::now();
  std::uint64_t done = 0;
  for (; !over(done) && cluster_.failure().empty(); ++done) {
    cycle(args_.from_cycle + done);
    if (clock::now() - told > 10s) {
      told = clock::now();
      fmt::print(stderr, "{} cycles, {} failed\n", done + 1, sum_.failed);
    }
  }
  // The end: without faults and load, all nodes must show the same elements.
  cluster_.set_load(false);
  wait(500ms);
  if (cluster_.failure().empty())
    count(settle(args_.from_cycle + done, "the end, without load", moment::the_end)
          && has_no_leak(at_start));
  sum_.seconds = seconds(clock::now() - start_);
  return std::move(sum_);
}

tally campaign::run_stalls() {
  // A link is given up after 5 s of silence, and its node is down link_grace, 3 s, later. After
  // a longer stall a node is rightly called down.
  constexpr milliseconds longest{6400};
  const auto stall = std::min(args_.periods.down * 8 / 10, longest);
  const auto most = static_cast<std::uint64_t>(std::max(1, args_.nodes / 2));
  random_stream random{args_.seed};
  std::uint64_t done = 0;
  while (done < args_.stalls && last_cycle == 0 && cluster_.failure().empty()) {
    // Half of the nodes are stopped, one after the other. The other nodes must not call them
    // down.
    std::vector<fault> round;
    std::vector<int> free(static_cast<std::size_t>(args_.nodes));
    std::iota(free.begin(), free.end(), 0);
    for (std::uint64_t i = 0; i < std::min(most, args_.stalls - done); ++i) {
      const auto at = random.up_to(free.size() - 1);
      round.push_back({fault_kind::pause_short,
                       {free[at]},
                       milliseconds{static_cast<std::int64_t>(random.up_to(300))},
                       stall});
      free.erase(free.begin() + static_cast<std::ptrdiff_t>(at));
    }
    std::stable_sort(round.begin(), round.end(),
                     [](const fault& a, const fault& b) { return a.at < b.at; });
    const auto downs = cluster_.counts().downs;
    play(round);
    done += round.size();
    count(settle(done, fmt::format("{} stalls of {} ms", round.size(), stall.count()),
                 moment::healed));
    if (cluster_.counts().downs != downs) {
      fmt::print("  called down: {}\n", cluster_.counts().downs - downs);
      sum_.findings["called down"] += cluster_.counts().downs - downs;
    }
  }
  sum_.seconds = seconds(clock::now() - start_);
  return std::move(sum_);
}

} // namespace rollcall::faults
