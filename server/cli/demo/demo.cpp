#include "cli/demo/demo.hpp"

#include "cli/settings/command_line.hpp"
#include "cli/demo/check.hpp"
#include "cli/demo/story.hpp"
#include "cli/settings/options.hpp"

#include <boost/program_options.hpp>
#include <fmt/format.h>

#include <csignal>
#include <cstdio>
#include <sstream>
#include <variant>

namespace rollcall::tool::demo {

namespace po = boost::program_options;

namespace {

struct demo_options {
  bool plain = false;
  bool web = false;
  double pace = 1;
};

std::variant<demo_options, early_end> parse(const std::vector<std::string>& args, bool has_gateway) {
  po::options_description known("Options");
  demo_options o;
  // clang-format off
  known.add_options()
    ("web", po::bool_switch(&o.web), "run three nodes and two gateways until Ctrl-C, to watch in a browser")
    ("plain", po::bool_switch(&o.plain), "print one line for each event, without drawing")
    ("pace", po::value<double>(&o.pace)->value_name("N"), "scale the pauses, 0 to 10; 0 disables them (default: 1, about 40 s)")
    ("help", "print this help and exit");
  // clang-format on
  po::variables_map values;
  try {
    store_long_options(args, known, values);
    po::notify(values);
  } catch (const po::error& error) {
    return bad_arguments("rollcall demo", explain(error));
  }
  if (values.count("help")) {
    std::ostringstream text;
    text << "Usage: rollcall demo [options]\n"
            "Runs three nodes on this machine. Users join and leave, one node is killed, one is "
            "suspended.\n"
            "At the end it checks the lists of all nodes. The exit code is 1 if they are wrong.\n\n"
         << known;
    return early_end{exit_ok, text.str()};
  }
  if (!(o.pace >= 0 && o.pace <= 10))
    return bad_arguments("rollcall demo", "--pace: must be a number from 0 to 10");
  if (o.web && !has_gateway)
    return bad_arguments("rollcall demo", "--web: this program has no gateway: run script/demo --web");
  return o;
}

} // namespace

int run_demo(const std::vector<std::string>& args, decltype(&run_web) web) {
  auto parsed = parse(args, web != nullptr);
  if (auto* end = std::get_if<early_end>(&parsed)) {
    std::fputs((end->text + (end->code == exit_ok ? "" : "\n")).c_str(),
               end->code == exit_ok ? stdout : stderr);
    return end->code;
  }
  const auto& options = std::get<demo_options>(parsed);
  stop_on_signals();
  terminal out(options.plain);
  if (options.web) return web(out);
  stage s(out);
  const bool agrees = play(s, options.pace) && check(s);
  if (s.stopped()) {
    out.print("stopped.");
    return exit_does_not_hold;
  }
  if (!s.trouble().empty()) {
    out.print({{"The demo failed: " + s.trouble(), style::bad}});
    out.print("The logs of the nodes: " + s.logs());
  }
  if (agrees)
    out.print("In a browser: script/demo --web, then http://127.0.0.1:4000/ (rollcall demo --web)");
  return agrees ? exit_ok : exit_does_not_hold;
}

} // namespace rollcall::tool::demo
