// rollcall_fanout_bench: the gateway under load, beside a bare relay.
#include "bench/gateway/relay.hpp"
#include "bench/gateway/rows.hpp"

#include <boost/program_options.hpp>
#include <fmt/format.h>

#include <csignal>
#include <fnmatch.h>
#include <iostream>
#include <sys/resource.h>

namespace fanout {

namespace {

namespace po = boost::program_options;

constexpr auto short_rows = {"cursors/600/*/1", "cursors/1800/*/plain", "overload/events",
                             "scaling/*/4", "scaling/bystander"};

po::options_description describe_options(settings& given, std::vector<std::string>& patterns) {
  po::options_description options{"Usage: rollcall_fanout_bench [options] [ROW...]\n"
                                  "ROW is the name of a row or its first parts, and may contain *",
                                  100};
  const auto number = [](auto& value) { return po::value(&value)->default_value(value); };
  auto add = options.add_options();
  add("help", "print this help");
  add("list", "print the names of the chosen rows");
  add("only", po::value(&patterns), "the same as ROW");
  add("short", "run fewer and shorter rows");
  add("program", po::value(&given.server.program), "path of rollcall (default: of this build)");
  add("gateway-arg", po::value(&given.server.gateway_args),
      "pass an argument to each gateway, as in --gateway-arg=--pool-size=2");
  add("port", po::value(&given.server.port), "measure the running server on this loopback port");
  add("pid", po::value(&given.server.pid), "the process ID of that server");
  add("floor", po::value(&given.server.floor_program),
      "compare with this program, which must behave like --relay");
  add("no-floor", "do not measure the floor");
  add("seconds", number(given.seconds), "duration of a steady load");
  add("hz", number(given.hz), "cursors per client and second");
  add("rooms", po::value(&given.rooms), "number of rooms, instead of the row's");
  add("room-size", po::value(&given.room_size), "clients per room, instead of the row's");
  add("overload-seconds", number(given.overload_seconds), "duration of the overload");
  add("overload-factor", number(given.overload_factor), "the overload, in times the best rate");
  add("receive-buffer", number(given.overload_receive_buffer),
      "SO_RCVBUF of the clients under overload; 0: the system's default");
  add("best-rate", po::value(&given.best_rate), "deliveries per second (default: measured)");
  add("relay", "run the bare relay, and print its address");
  add("http-cert", po::value<std::string>(), "certificate of the relay");
  add("http-key", po::value<std::string>(), "private key of the relay");
  return options;
}

void check_settings(const settings& given) {
  if ((given.server.port == 0) != (given.server.pid == 0))
    throw std::runtime_error("--port and --pid must be given together");
  if (given.room_size == 1 || given.room_size > crowd::max_room_size)
    throw std::runtime_error(fmt::format("--room-size must be 2 to {}", crowd::max_room_size));
  if (!(given.seconds > 0 && given.hz > 0 && given.overload_seconds > 0 && given.overload_factor > 0
        && given.best_rate >= 0))
    throw std::runtime_error("durations and rates must be positive");
}

std::vector<row> choose_rows(const settings& given, const std::vector<std::string>& patterns) {
  std::vector<row> rows;
  add_cursor_rows(rows);
  add_overload_rows(rows);
  add_scaling_rows(rows);
  std::erase_if(rows, [&](const row& x) {
    if (given.server.port != 0 && x.gateways > 1) return true;
    return !patterns.empty() && std::none_of(patterns.begin(), patterns.end(), [&](const auto& p) {
      return fnmatch(p.c_str(), x.name.c_str(), FNM_LEADING_DIR) == 0;
    });
  });
  if (rows.empty()) throw std::runtime_error("no row matches: --list prints their names");
  return rows;
}

/// Returns whether every row could be measured.
bool run_rows(const settings& given, const std::vector<row>& rows) {
  bool complete = true;
  for (const auto& x : rows) {
    try {
      fmt::print("{:<29} {}\n", x.name, x.measure(given));
    } catch (const std::exception& error) {
      fmt::print("{:<29} failed: {}\n", x.name, error.what());
      complete = false;
    }
    std::fflush(stdout);
  }
  return complete;
}

int run_command(int argc, char** argv) {
  settings given;
  given.server.program = ROLLCALL_PROGRAM;
  given.server.floor_program = "/proc/self/exe";
  std::vector<std::string> patterns;
  const auto options = describe_options(given, patterns);
  po::positional_options_description positional;
  positional.add("only", -1);
  po::variables_map values;
  po::store(po::command_line_parser{argc, argv}.options(options).positional(positional).run(),
            values);
  po::notify(values);
  const auto has = [&](const char* name) { return values.count(name) != 0; };
  if (has("help")) {
    std::cout << options;
    return 0;
  }
  if (has("relay"))
    run_relay(has("http-cert") && has("http-key") ? server_tls(
                  values["http-cert"].as<std::string>(), values["http-key"].as<std::string>())
                                                  : nullptr);
  if (has("short")) {
    if (patterns.empty()) patterns.assign(short_rows.begin(), short_rows.end());
    if (values["seconds"].defaulted()) given.seconds = 1;
    if (values["overload-seconds"].defaulted()) given.overload_seconds = 5;
  }
  given.with_floor = !has("no-floor");
  check_settings(given);
  const auto rows = choose_rows(given, patterns);
  if (!has("list")) return run_rows(given, rows) ? 0 : 1;
  for (const auto& x : rows) fmt::print("{}\n", x.name);
  return 0;
}

} // namespace

} // namespace fanout

int main(int argc, char** argv) {
  std::signal(SIGPIPE, SIG_IGN);
  if (rlimit files{}; getrlimit(RLIMIT_NOFILE, &files) == 0) {
    files.rlim_cur = files.rlim_max;
    setrlimit(RLIMIT_NOFILE, &files);
  }
  try {
    return fanout::run_command(argc, argv);
  } catch (const std::exception& error) {
    std::cerr << "rollcall_fanout_bench: " << error.what() << '\n';
    return 2;
  }
}
