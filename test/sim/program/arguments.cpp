#include "test/sim/program/arguments.hpp"

#include "cli/settings/command_line.hpp"
#include "test/sim/program/modes.hpp"
#include "test/sim/program/scale.hpp"

#include <algorithm>
#include <charconv>
#include <iomanip>
#include <sstream>
#include <vector>

namespace rollcall::sim {

namespace {

namespace po = boost::program_options;

using tool::bad_argument;

std::uint64_t number(const char* name, const std::string& text, std::uint64_t least,
                     std::uint64_t most) {
  std::uint64_t x = 0;
  const auto* end = text.data() + text.size();
  const auto [rest, wrong] = std::from_chars(text.data(), end, x);
  if (wrong != std::errc{} || rest != end || x < least || x > most)
    throw bad_argument("--" + std::string{name} + " must be a number from " + std::to_string(least)
                       + " to " + std::to_string(most) + ", not '" + text + "'");
  return x;
}

std::uint64_t number(const po::variables_map& given, const char* name, std::uint64_t least,
                     std::uint64_t most) {
  return number(name, given[name].as<std::string>(), least, most);
}

template <class Table>
std::string names_of(const Table& table) {
  std::string s = ": there are";
  for (auto& x : table) s += " " + std::string{x.name};
  return s;
}

po::options_description described() {
  po::options_description d{
      "Runs whole rollcall clusters in one thread, on virtual time, from a seed, "
      "and checks them\nafter every event. The same seed and build give the same run, to the "
      "bit.\n\nOptions"};
  auto text = [] { return po::value<std::string>(); };
  d.add_options()("help", "this text");
  d.add_options()("seed", po::value<std::vector<std::string>>()->composing(),
                  "one run; may be given any number of times");
  d.add_options()("verbose", "print the story of the run");
  d.add_options()("shrink", "with --seed: make a failing run as short as possible");
  d.add_options()("seeds", text(), "number of runs (default 1000)");
  d.add_options()("from", text(), "their first seed (default 1)");
  d.add_options()("no-shrink", "with --seeds: do not shrink the first failing run");
  d.add_options()("threads", text(), "for --seeds, 1 to 64 (default 2)");
  d.add_options()("replicas", text(), "number of nodes, 2 to 9 (default: random)");
  d.add_options()("shards", text(), "per node, 1 to 3 (default: random)");
  d.add_options()("ops", text(), "number of operations (default: random)");
  d.add_options()("story", text(), "one scenario, by the name of its rule");
  d.add_options()("canary", text(), "with this bug built in (with --seed, --seeds or --story)");
  d.add_options()("canaries", "checks that each bug that can be built in is caught");
  d.add_options()("starts", "installations that start and restart instead (with --seed or --seeds)");
  d.add_options()("cuts", "partial partitions of the mesh instead (with --seed or --seeds)");
  d.add_options()("lines", "nodes that join over slow lines instead (with --seed or --seeds)");
  d.add_options()("keys", "claims and requests to keys instead (with --seed or --seeds)");
  d.add_options()("loads", "steady loads with costly work instead (with --seed or --seeds)");
  d.add_options()("scale", text(), "number of nodes (2 to 1000), for ten virtual minutes");
  d.add_options()("faults", text(), "all, none, or names separated by commas (default all)");
  return d;
}

std::string help_text() {
  std::ostringstream s;
  s << std::left << described() << "\nFaults:\n";
  for (auto& f : all_faults()) s << "  " << std::setw(13) << f.name << ' ' << f.what << '\n';
  s << "\nBugs that can be built in:\n";
  for (auto& c : canary_rows) s << "  " << std::setw(13) << c.name << ' ' << c.text << '\n';
  s << "\nExit code: 0 all passed, 1 a check failed, 2 bad arguments.\n";
  return s.str();
}

arguments read(const po::variables_map& given) {
  constexpr auto top = ~std::uint64_t{0};
  const auto has = [&](const std::string& name) { return given.contains(name); };
  arguments a;
  if (has("seed") && (has("seeds") || has("from")))
    throw bad_argument("give --seed for one run, or --seeds and --from for many");
  if (has("seed")) {
    for (auto& x : given["seed"].as<std::vector<std::string>>())
      a.only.push_back(number("seed", x, 0, top));
  }
  if (has("seeds")) a.seeds = number(given, "seeds", 1, top);
  if (has("from")) a.from = number(given, "from", 0, top);
  if (has("threads")) a.threads = static_cast<unsigned>(number(given, "threads", 1, 64));
  a.verbose = has("verbose");
  a.shrink = has("shrink") || (a.only.empty() && !has("no-shrink"));
  a.canaries = has("canaries");
  a.starts = has("starts");
  if (has("story")) {
    const auto& name = given["story"].as<std::string>();
    a.tale = find_story(name);
    if (!a.tale) throw bad_argument("no story is named '" + name + "'" + names_of(all_stories()));
  }
  if (has("canary")) {
    const auto& name = given["canary"].as<std::string>();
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
  if (has("replicas")) a.mix.nodes = static_cast<int>(number(given, "replicas", 2, 9));
  if (has("shards")) a.mix.shards = static_cast<int>(number(given, "shards", 1, 3));
  if (has("ops")) a.mix.ops = static_cast<int>(number(given, "ops", 0, 1'000'000));
  if (has("scale")) {
    if (a.canaries || has("canary") || a.tale || a.verbose || has("seeds") || a.only.size() > 1)
      throw bad_argument("give --scale alone, or with one --seed");
    a.scale = static_cast<std::size_t>(number(given, "scale", least_scale, most_scale));
  }
  std::string unknown;
  if (!parse_faults(has("faults") ? given["faults"].as<std::string>() : "all", a.mix.faults,
                    unknown))
    throw bad_argument("no fault is named '" + unknown + "': --help lists them");
  for (const std::string name : {"replicas", "shards", "ops", "faults"})
    if (has(name)) a.mix_text += " --" + name + " " + given[name].as<std::string>();
  return a;
}

} // namespace

parsed parse(int argc, const char* const* argv) {
  return tool::parse_command_line<parsed>(argc, argv, described(), help_text, read);
}

} // namespace rollcall::sim
