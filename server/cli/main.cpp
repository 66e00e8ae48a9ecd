// The program rollcall, with its subcommands.
#include "base/platform.hpp"
#include "cli/monitoring/ask.hpp"
#include "cli/demo/demo.hpp"
#include "cli/demo/guest.hpp"
#include "cli/process/descriptors.hpp"
#include "cli/settings/environment.hpp"
#include "cli/gateway/command.hpp"
#include "cli/gateway/token_command.hpp"
#include "cli/node.hpp"
#include "cli/settings/options.hpp"
#include "cli/phoenix/command.hpp"
#include "cli/monitoring/why.hpp"
#include "rollcall/version.hpp"

#include <cstdio>
#include <string>
#include <vector>

namespace {

constexpr const char* help =
    "Usage: rollcall <command> [options]\n"
    "\n"
    "Distributed presence tracking: who is here, on every node of a cluster.\n"
    "\n"
    "Commands:\n"
    "  node     run a node that is controlled by JSON Lines on stdin and stdout\n"
    "  gateway  run a node that browsers connect to (Phoenix Channels and HTTP)\n"
    "  phoenix  run a node that bridges to a Phoenix.Tracker cluster\n"
    "  token    print a signed token for a gateway that has a secret\n"
    "  peers    list the peers of a running node, and why a link is down\n"
    "  stats    print the counters of a running node\n"
    "  why      print the history of a key: when it joined or left, and why\n"
    "  demo     show three nodes recovering from failures (40 seconds)\n"
    "\n"
    "Run `rollcall <command> --help` for the options of a command, and `rollcall --version` for\n"
    "the version.\n";

int phoenix(const std::vector<std::string>& args) {
#ifdef ROLLCALL_PHOENIX
  return rollcall::tool::run_phoenix(args);
#else
  static_cast<void>(args);
  std::fputs("rollcall phoenix: this build does not include the bridge, because Erlang's libei was "
             "not found: install erlang-dev and rebuild\n",
             stderr);
  return rollcall::tool::exit_bad_arguments;
#endif
}

} // namespace

int main(int argc, char** argv) {
  using namespace rollcall::tool;
  rollcall::platform::open_standard_descriptors();
  const std::vector<std::string> words(argv + 1, argv + argc);
  const std::string command = words.empty() ? "" : words.front();
  const std::vector<std::string> args(words.begin() + (words.empty() ? 0 : 1), words.end());
  if (command == "--version" && args.empty()) {
    std::puts("rollcall " ROLLCALL_VERSION_STRING);
    return exit_ok;
  }
  if (command == "node") return run_node(args);
  if (command == "gateway") return run_gateway(args);
  if (command == "token") return run_token(args);
  if (command == "phoenix") return phoenix(args);
  if (command == "peers" || command == "stats") return run_ask(command, args);
  if (command == "why") return run_why(args);
  forget_settings_in_environment(); // so that the demo's nodes join no other cluster
  if (command == "demo") return demo::run_demo(args);
  if (command == "guest" && args.size() == 1) return demo::run_guest(args.front().c_str());
  if (command == "--help" || command == "-h" || command == "help") {
    std::fputs(help, stdout);
    return exit_ok;
  }
  std::fprintf(stderr, "rollcall: %s%s (see rollcall --help)\n",
               command.empty()
                   ? "missing command: use node, gateway, phoenix, token, peers, stats, why or demo"
                   : "unknown command: ",
               command.c_str());
  return exit_bad_arguments;
}
