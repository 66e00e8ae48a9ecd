#include "test/sim/program/arguments.hpp"

#include "test/sim/program/modes.hpp"
#include "test/sim/program/scale.hpp"

#include <algorithm>
#include <format>

namespace rollcall::sim {

namespace {

using test::bad_argument;

template <class Table>
std::string names_of(const Table& table) {
  std::string s = ": there are";
  for (auto& x : table) s += " " + std::string{x.name};
  return s;
}

constexpr test::long_option known_options[] = {
    {"seed", "SEED", "one run; may be given any number of times", true},
    {"verbose", "", "print the story of the run"},
    {"shrink", "", "with --seed: make a failing run as short as possible"},
    {"seeds", "N", "number of runs (default 1000)"},
    {"from", "SEED", "their first seed (default 1)"},
    {"no-shrink", "", "with --seeds: do not shrink the first failing run"},
    {"threads", "N", "for --seeds, 1 to 64 (default 2)"},
    {"replicas", "N", "number of nodes, 2 to 9 (default: random)"},
    {"shards", "N", "per node, 1 to 3 (default: random)"},
    {"ops", "N", "number of operations (default: random)"},
    {"story", "NAME", "one scenario, by the name of its rule"},
    {"canary", "NAME", "with this bug built in (with --seed, --seeds or --story)"},
    {"canaries", "", "checks that each bug that can be built in is caught"},
    {"starts", "", "installations that start and restart instead (with --seed or --seeds)"},
    {"cuts", "", "partial partitions of the mesh instead (with --seed or --seeds)"},
    {"lines", "", "nodes that join over slow lines instead (with --seed or --seeds)"},
    {"keys", "", "claims and requests to keys instead (with --seed or --seeds)"},
    {"loads", "", "steady loads with costly work instead (with --seed or --seeds)"},
    {"scale", "N", "number of nodes (2 to 1000), for ten virtual minutes"},
    {"faults", "LIST", "all, none, or names separated by commas (default all)"},
};

} // namespace

test::program_usage usage() {
  std::string lists = "Faults:\n";
  for (auto& f : all_faults()) lists += std::format("  {:13} {}\n", f.name, f.what);
  lists += "\nBugs that can be built in:\n";
  for (auto& c : canary_rows) lists += std::format("  {:13} {}\n", c.name, c.text);
  return {"rollcall_sim",
          "Runs whole rollcall clusters in one thread, on virtual time, from a seed, and checks them\n"
          "after every event. The same seed and build give the same run, to the bit.\n",
          known_options, lists + "\nExit code: 0 all passed, 1 a check failed, 2 bad arguments.\n"};
}

arguments read_arguments(const test::long_options& given) {
  const auto has = [&](const std::string& name) { return given.has(name); };
  arguments a;
  if (has("seed") && (has("seeds") || has("from")))
    throw bad_argument("give --seed for one run, or --seeds and --from for many");
  for (auto& x : given.all("seed"))
    a.only.push_back(test::long_options::to_number<std::uint64_t>("seed", x));
  given.read("seeds", a.seeds, 1);
  given.read("from", a.from);
  given.read("threads", a.threads, 1, 64);
  a.verbose = has("verbose");
  a.shrink = has("shrink") || (a.only.empty() && !has("no-shrink"));
  a.canaries = has("canaries");
  a.starts = has("starts");
  if (has("story")) {
    const auto& name = given.text("story");
    a.tale = find_story(name);
    if (!a.tale) throw bad_argument("no story is named '" + name + "'" + names_of(all_stories()));
  }
  if (has("canary")) {
    const auto& name = given.text("canary");
    const auto* row = std::ranges::find(canary_rows, name, &canary_row::name);
    if (row == std::end(canary_rows))
      throw bad_argument("no bug is named '" + name + "': --help lists them");
    a.canary = row->what;
    a.mix.wall_time = a.canary == bug::wall_clock;
    a.mix_text += " --canary " + name;
  }
  if (a.tale && (!a.only.empty() || a.canaries || has("seeds")))
    throw bad_argument("give --story alone, or with --canary and --verbose");
  if (a.canaries && (!a.only.empty() || has("canary")))
    throw bad_argument("--canaries runs them all: give it without --seed and --canary");
  if ((a.canaries || has("canary")) && !canaries_alive)
    throw bad_argument("no bug is built into this rollcall_sim: it was built with assertions or "
                       "sanitizers, or with ROLLCALL_CANARIES=OFF; use the one that script/build makes");
  const auto mode = [&](const std::string& name, auto run,
                        std::initializer_list<const char*> bars) {
    if (!has(name)) return;
    if (a.canaries || a.tale || has("faults") || std::ranges::any_of(bars, has))
      throw bad_argument("give --" + name + " alone, with --seed, or with --seeds and --from");
    a.mode = run;
  };
  mode("starts", run_cuts, {"cuts", "lines", "loads", "keys", "canary"});
  mode("cuts", run_cuts, {"canary"});
  mode("keys", run_keys, {"loads", "lines", "cuts"});
  mode("loads", run_loads, {"lines", "cuts"});
  mode("lines", run_lines, {"cuts", "canary"});
  if (a.verbose && a.only.empty() && !a.tale)
    throw bad_argument("--verbose tells one run: give it with --seed or --story");
  if (has("replicas")) given.read("replicas", a.mix.nodes.emplace(), 2, 9);
  if (has("shards")) given.read("shards", a.mix.shards.emplace(), 1, 3);
  if (has("ops")) given.read("ops", a.mix.ops.emplace(), 0, 1'000'000);
  if (has("scale")) {
    if (a.canaries || has("canary") || a.tale || a.verbose || has("seeds") || a.only.size() > 1)
      throw bad_argument("give --scale alone, or with one --seed");
    given.read("scale", a.scale, least_scale, most_scale);
  }
  std::string unknown;
  if (!parse_faults(has("faults") ? given.text("faults") : "all", a.mix.faults,
                    unknown))
    throw bad_argument("no fault is named '" + unknown + "': --help lists them");
  for (const std::string name : {"replicas", "shards", "ops", "faults"})
    if (has(name)) a.mix_text += " --" + name + " " + given.text(name);
  return a;
}

} // namespace rollcall::sim
