// `rollcall_sim gateway`: the command line of the gateway simulation.
#include "sim/gateway/run.hpp"
#include "test/support/seed_search.hpp"

#include <algorithm>
#include <charconv>
#include <iostream>
#include <optional>

namespace rollcall::sim::gateways {

namespace {

constexpr std::string_view gateway_usage =
    "Usage: rollcall_sim gateway [OPTION...]\n"
    "Simulates gateways and their clients under faults.\n\n"
    "  --seeds N       number of runs (default: 100)\n"
    "  --from SEED     first seed (default: 1)\n"
    "  --seed SEED     replay one seed, and print what happens\n"
    "  --bans          simulate bans instead\n"
    "  --tokens        let users wait for the bans of a starting gateway\n"
    "  --canary NAME   run with a seeded bug\n"
    "  --canaries      check that the seeds catch every seeded bug\n"
    "  --record        print the frames and lists of the clients as JSON Lines\n";

struct gateway_arguments {
  std::uint64_t from = 1, seeds = 100;
  bool canaries = false;
  run_options how;
};

bool read_seed_number(std::string_view text, std::uint64_t& x) {
  const auto [rest, error] = std::from_chars(text.data(), text.data() + text.size(), x);
  return error == std::errc{} && rest == text.data() + text.size();
}

/// Returns false if the option does not exist, or does not take that value.
bool read_gateway_option(std::string_view name, std::string_view value, gateway_arguments& to) {
  if (name == "--seeds") return read_seed_number(value, to.seeds) && to.seeds != 0;
  if (name == "--from") return read_seed_number(value, to.from);
  if (name == "--seed") {
    to.seeds = 1;
    to.how.story = &std::cout;
    return read_seed_number(value, to.from);
  }
  for (const auto& x : all_canaries)
    if (name == "--canary" && value == x.name) to.how.bug = x.what;
  return name == "--canary" && to.how.bug != canary::none;
}

int hunt_gateway_canaries(const gateway_arguments& a) {
  const auto hunt = [&](std::uint64_t i) {
    for (auto seed = a.from; seed - a.from < a.seeds; ++seed)
      if (const auto what = run(seed, {all_canaries[i].what}); !what.empty())
        return "seed " + std::to_string(seed) + ": " + what;
    return std::string{};
  };
  int exit_code = 0;
  search_seeds(std::size(all_canaries), default_threads, hunt, [&](auto i, const auto& what) {
    if (what.empty()) exit_code = 1;
    std::cout << all_canaries[i].name << ": " << (what.empty() ? "not caught" : what) << "\n";
  });
  return exit_code;
}

int run_command(int argc, char** argv) {
  gateway_arguments a;
  for (int i = 1; i < argc; ++i) {
    const std::string_view name = argv[i];
    if (name == "--help" || name == "-h") return std::cout << gateway_usage, 0;
    if (name == "--canaries") {
      a.canaries = true;
    } else if (name == "--bans") {
      a.how.bans = true;
    } else if (name == "--tokens") {
      a.how.tokens = true;
    } else if (name == "--record") {
      a.how.recording = &std::cout;
    } else if (++i == argc || !read_gateway_option(name, argv[i], a)) {
      std::cerr << "rollcall_sim gateway: " << name
                << " is unknown, or has a missing or invalid value: see --help\n";
      return 2;
    }
  }
  if (a.canaries) return hunt_gateway_canaries(a);
  const auto run_one = [&](std::uint64_t i) {
    if (a.how.recording != nullptr) std::cout << R"({"seed":)" << a.from + i << "}\n";
    return run(a.from + i, a.how);
  };
  const bool prints = a.how.recording != nullptr || a.how.story != nullptr;
  std::uint64_t failed = 0;
  search_seeds(a.seeds, prints ? 1 : default_threads, run_one, [&](auto i, const auto& what) {
    if (what.empty()) return;
    ++failed;
    std::cout << "rollcall_sim gateway" << (a.how.bans ? " --bans" : "")
              << (a.how.tokens ? " --tokens" : "") << " --seed " << a.from + i << " fails: " << what
              << std::endl;
  });
  if (a.how.recording == nullptr)
    std::cout << a.seeds - failed << " passed, " << failed << " failed\n";
  return failed == 0 ? 0 : 1;
}

} // namespace

} // namespace rollcall::sim::gateways

int main(int argc, char** argv) { return rollcall::sim::gateways::run_command(argc, argv); }
