#include "faults/arguments.hpp"

#include "cli/process/child_process.hpp"
#include "common/duration.hpp"
#include "faults/incidents.hpp"

#include <algorithm>
#include <filesystem>
#include <format>
#include <sstream>

namespace rollcall::faults {

namespace {

using test::bad_argument;

constexpr test::long_option known_options[] = {
    {"cycles", "N", "number of cycles of faults and healing (default 20)"},
    {"duration", "TIME", "instead: run cycles for that time"},
    {"stalls", "N", "instead: only this number of SIGSTOPs of 0.8 * down period, at most 6.4s each; no node may be called down"},
    {"detection", "", "instead: check that nodes with default options hide a killed peer after 3 s and a hung one within 8 s"},
    {"record", "FILE", "instead: stage an incident of minutes in each cycle (default: one of each kind), and record metrics and the truth for packaging/prometheus/judge"},
    {"speed", "N", "of --record: 1 to 20 times real time (default 4)"},
    {"nodes", "N", "3 to 8 (default 8)"},
    {"seed", "N", "of the schedule (default 1)"},
    {"from-cycle", "N", "first cycle of the schedule (default 0)"},
    {"faults", "LIST", "all, or names separated by commas (default all)"},
    {"network", "KIND", "loopback: a proxy between the nodes; namespaces: a network namespace for each node, needs root (default loopback)"},
    {"tls", "", "links under TLS, with a CA made for the run"},
    {"rate", "N", "operations a second over all nodes (default 100)"},
    {"broadcast-period", "TIME", "of the nodes (default 150ms)"},
    {"down-period", "TIME", "of the nodes (default 2s)"},
    {"permdown-period", "TIME", "of the nodes (default 6s)"},
    {"patience", "TIME", "time until all nodes must be equal after a cycle (default 60s)"},
    {"program", "FILE", "rollcall (default: beside this program)"},
    {"next-program", "FILE", "a later version of it"},
    {"next-nodes", "N", "number of nodes, from the last, that run it (default 0)"},
    {"keep", "DIR", "keep the logs of the nodes there"},
    {"verbose", "", "print each cycle"},
};

void read_time(const test::long_options& given, const std::string& name, milliseconds& to) {
  if (!given.has(name)) return;
  const auto x = parse_duration(given.text(name));
  if (!x || x->count() <= 0)
    throw bad_argument("--" + name + " must be a time like 150ms, 10s or 45min, not '"
                       + given.text(name) + "'");
  to = *x;
}

std::vector<fault_kind> read_kinds(const std::string& list) {
  std::vector<fault_kind> out;
  std::istringstream words(list);
  for (std::string word; std::getline(words, word, ',');) {
    bool known = word == "all";
    for (const auto& k : all_kinds())
      if (word == "all" || word == k.name) {
        known = true;
        if (std::find(out.begin(), out.end(), k.kind) == out.end()) out.push_back(k.kind);
      }
    if (!known) throw bad_argument("no fault is named '" + word + "': --help lists them");
  }
  if (out.empty()) throw bad_argument("--faults needs a name: --help lists them");
  return out;
}

} // namespace

test::program_usage usage() {
  std::string faults = "Faults:\n";
  for (const auto& k : all_kinds()) faults += std::format("  {:18}{}\n", k.name, k.what);
  return {"rollcall_faults",
          "Usage: rollcall_faults [options]\n"
          "Runs a cluster of real `rollcall node` processes under load, injects faults on a schedule\n"
          "from a seed, and checks what every node shows against what was acknowledged.\n",
          known_options,
          faults + "\nTIME is a number with a unit: 150ms, 10s, 45min.\n"
                   "Exit code: 0 all passed, 1 a check failed, 2 bad arguments.\n"};
}

arguments read_arguments(const test::long_options& given) {
  arguments a;
  given.read("seed", a.seed);
  given.read("from-cycle", a.from_cycle);
  a.detection = given.has("detection");
  given.read("record", a.record);
  given.read("speed", a.speed, 1, 20);
  if (!a.record.empty()) a.cycles = incident_kinds();
  given.read("cycles", a.cycles, 1, 1'000'000);
  given.read("stalls", a.stalls, 1, 1'000'000);
  given.read("nodes", a.nodes, 3, 8);
  read_time(given, "duration", a.duration);
  given.read("next-nodes", a.next_nodes, 0, a.nodes);
  int rate = 100;
  given.read("rate", rate, 1, 2000);
  a.rate = rate;
  read_time(given, "broadcast-period", a.periods.broadcast);
  read_time(given, "down-period", a.periods.down);
  read_time(given, "permdown-period", a.periods.permdown);
  read_time(given, "patience", a.patience);
  std::string network = "loopback", faults = "all";
  given.read("network", network);
  if (network != "loopback" && network != "namespaces")
    throw bad_argument("--network must be loopback or namespaces, not '" + network + "'");
  a.with_namespaces = network == "namespaces";
  given.read("faults", faults);
  a.kinds = read_kinds(faults);
  a.tls = given.has("tls");
  a.verbose = given.has("verbose");
  a.program = (std::filesystem::path(tool::own_path()).parent_path() / "rollcall").string();
  given.read("program", a.program);
  given.read("next-program", a.next_program);
  if (a.next_nodes > 0 && a.next_program.empty())
    throw bad_argument("--next-nodes needs --next-program");
  given.read("keep", a.keep);
  for (auto name : {"nodes", "faults", "network", "rate", "broadcast-period",
                    "down-period", "permdown-period", "program", "next-program", "next-nodes"})
    if (given.has(name))
      a.replay += " --" + std::string{name} + " " + given.text(name);
  if (a.tls) a.replay += " --tls";
  return a;
}

} // namespace rollcall::faults
