#include "tools/sim/canaries.hpp"

#include "tools/sim/modes.hpp"

#include <algorithm>
#include <cstdio>
#include <functional>
#include <set>
#include <span>
#include <string>
#include <thread>
#include <vector>

namespace rollcall::sim {

std::string violation_of(const std::function<void()>& run) {
  try {
    run();
  } catch (const violation& v) {
    return v.what();
  }
  return {};
}

namespace {

constexpr std::uint64_t most_seeds = 1000;

struct finding {
  std::uint64_t seeds = 0; ///< number of seeds until it was caught; 0: never
  std::string by_seed, by_story;
  bool has_story = false;

  const std::string& text() const { return seeds != 0 ? by_seed : by_story; }
  bool caught() const { return !invariant_of(text()).empty(); }
};

finding hunt(const canary_row& c, const arguments& a, const std::set<std::string>& bad) {
  const with_canary in{c.what};
  finding f;
  auto m = a.mix;
  m.wall_time = c.what == bug::wall_clock;
  if (auto* s = find_story(c.name)) {
    f.has_story = true;
    f.by_story = violation_of([&] { s->tell(nullptr); });
  }
  // If its story has caught the bug, seeds only show whether random runs find it easily too.
  const auto seeds = f.caught() ? most_seeds / 10 : most_seeds;
  for (std::uint64_t i = 0; i < seeds; ++i) {
    if (bad.count("seed " + std::to_string(a.from + i)) != 0) continue;
    auto was = run(a.from + i, m);
    if (was.passed()) continue;
    f.seeds = i + 1;
    f.by_seed = std::move(was.what);
    break;
  }
  return f;
}

/// Runs the first n seeds and all stories without a bug. Returns those that fail.
std::set<std::string> failing_without(std::size_t n, const arguments& a) {
  std::set<std::string> bad;
  const auto passes = [&](std::uint64_t i) { return run(a.from + i, a.mix).passed(); };
  search_seeds(n, std::thread::hardware_concurrency(), passes, [&](std::uint64_t i, bool passed) {
    if (!passed) bad.insert("seed " + std::to_string(a.from + i));
  });
  for (auto& s : all_stories())
    if (!violation_of([&] { s.tell(nullptr); }).empty()) bad.insert("story " + std::string{s.name});
  return bad;
}

} // namespace

int show_canaries(const arguments& a) {
  const auto all = std::span{canary_rows};
  std::fprintf(stderr, "%zu seeds without any bug\n", static_cast<std::size_t>(most_seeds));
  const auto bad = failing_without(most_seeds, a);
  std::vector<finding> found;
  const auto bug_at = [&](std::uint64_t i) { return all[static_cast<std::size_t>(i)]; };
  const auto try_bug = [&](std::uint64_t i) { return hunt(bug_at(i), a, bad); };
  search_seeds(all.size(), std::thread::hardware_concurrency(), try_bug, [&](auto i, auto& f) {
    found.push_back(f);
    std::fprintf(stderr, "%zu of %zu: %s\n", found.size(), all.size(),
                 std::string{bug_at(i).name}.c_str());
  });
  std::printf("| bug | seeds | story | caught by | what is wrong | first seen as |\n"
              "|---|---|---|---|---|---|\n");
  const bool stories_hold = std::none_of(
      bad.begin(), bad.end(), [](const std::string& x) { return x.starts_with("story"); });
  std::size_t passed = 0;
  for (std::size_t i = 0; i < all.size(); ++i) {
    const auto& f = found[i];
    passed += f.caught() && stories_hold;
    std::printf("| %s | %s | %s | %s | %s | %s |\n", std::string{all[i].name}.c_str(),
                f.seeds != 0 ? std::to_string(f.seeds).c_str() : "-",
                !f.has_story         ? ""
                : f.by_story.empty() ? "-"
                                     : "fails",
                f.caught() ? std::string{invariant_of(f.text())}.c_str() : "NOT CAUGHT",
                std::string{all[i].text}.c_str(), f.text().c_str());
  }
  for (auto& x : bad) std::printf("%s fails without any bug, and does not count\n", x.c_str());
  return print_totals(all.size(), all.size() - passed);
}

} // namespace rollcall::sim
