// Times until other nodes see a change: real `rollcall node` processes on loopback, with the
// default periods.
//
//     rollcall_cluster_bench                  everything
//     rollcall_cluster_bench --only burst --only late_join
//     rollcall_cluster_bench --only crowd --nodes 100
//
// Except in `delay`, the times include both pipes and the JSON. It prints "NAME VALUE" for each
// result.
#include "bench/cluster/scenarios.hpp"
#include "cli/settings/command_line.hpp"

#include <boost/program_options.hpp>
#include <fmt/format.h>

#include <algorithm>
#include <iostream>
#include <stdexcept>
#include <string>
#include <utility>
#include <vector>

namespace {

namespace po = boost::program_options;
using namespace rollcall::bench;

using scenario = void (*)(const sizes&);
const std::vector<std::pair<std::string, scenario>> scenarios{
    {"delay", delay_over_rate}, {"burst", burst}, {"late_join", late_join},
    {"crowd", crowd}, {"quiet_crowd", quiet_crowd}};

void check(const char* name, std::int64_t x, std::int64_t least, std::int64_t most) {
  if (x < least || x > most) throw po::error{fmt::format("--{} is {} to {}", name, least, most)};
}

} // namespace

int main(int argc, char** argv) {
  sizes n;
  std::vector<std::string> only;
  bool delay_peer = false;
  po::options_description options{"Real nodes on loopback, default periods"};
  const auto size = [](std::int64_t& x) { return po::value(&x)->default_value(x); };
  // clang-format off
  options.add_options()
    ("help", "this text")
    ("only", po::value(&only)->composing(), "one of delay, burst, late_join, crowd, quiet_crowd; any number of times")
    ("nodes", size(n.nodes), "number of nodes in the crowd")
    ("crowd-joins", size(n.crowd_joins), "number of single joins in the crowd to measure")
    ("crowd-seconds", size(n.crowd_seconds), "idle time of the crowd")
    ("delay-percent", size(n.delay_percent), "length of the delay scenario, in percent")
    ("delay-peer", po::bool_switch(&delay_peer), "internal: run a receiver of the delay scenario");
  // clang-format on
  try {
    po::variables_map given;
    rollcall::tool::refuse_marks(argc, argv);
    po::store(po::parse_command_line(argc, argv, options), given);
    po::notify(given);
    if (given.count("help")) {
      std::cout << options;
      return 0;
    }
    check("delay-percent", n.delay_percent, 1, 1000);
    check("nodes", n.nodes, 4, 1'000);
    check("crowd-joins", n.crowd_joins, 1, 10'000);
    check("crowd-seconds", n.crowd_seconds, 1, 3600);
    for (const auto& x : only)
      if (std::none_of(scenarios.begin(), scenarios.end(),
                       [&](const auto& s) { return s.first == x; }))
        throw po::error{"--only: there is no scenario \"" + x + "\""};
  } catch (const po::error& e) {
    std::cerr << "rollcall_cluster_bench: " << e.what() << "; see --help\n";
    return 2;
  }
  try {
    if (delay_peer) return run_delay_peer();
    for (const auto& [name, run] : scenarios)
      if (only.empty() || std::find(only.begin(), only.end(), name) != only.end()) run(n);
  } catch (const std::exception& e) {
    std::cerr << "rollcall_cluster_bench: " << e.what() << '\n';
    return 1;
  }
}
