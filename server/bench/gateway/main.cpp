// rollcall_fanout_bench [SECONDS [CLIENTS...]]: a gateway under a steady load of cursors, beside a
// bare relay. It prints "NAME VALUE" for each result. bench/README.md explains the names.
#include "bench/gateway/crowd.hpp"
#include "bench/gateway/relay.hpp"
#include "cli/process/child_process.hpp"

#include <fmt/format.h>

#include <csignal>
#include <ctime>
#include <iostream>
#include <stdexcept>
#include <sys/resource.h>
#include <unistd.h>

namespace fanout {

namespace {

using rollcall::tool::child_process;

/// Returns the CPU time that all threads of a process have used.
double cpu_seconds_of(pid_t pid) {
  clockid_t clock = 0;
  timespec used{};
  if (clock_getcpuclockid(pid, &clock) != 0 || clock_gettime(clock, &used) != 0)
    throw std::runtime_error(fmt::format("process {} is not running", pid));
  return static_cast<double>(used.tv_sec) + static_cast<double>(used.tv_nsec) / 1e9;
}

/// Returns the port that a server names in its first line.
std::uint16_t port_of(child_process& server) {
  if (!server.failure().empty()) throw std::runtime_error(server.failure());
  constexpr std::string_view prefix = R"("http":"127.0.0.1:)";
  std::string line;
  server.read_line(line, std::chrono::minutes{1});
  const auto at = line.find(prefix);
  if (at == std::string::npos) throw std::runtime_error("the server did not print its address");
  return static_cast<std::uint16_t>(std::stoi(line.substr(at + prefix.size())));
}

/// Starts a server, and prints the results of one load with `prefix` before each name.
void measure(const std::string& prefix, const std::vector<std::string>& command, std::size_t size,
             carrier by, std::int64_t seconds) {
  child_process server{command};
  crowd clients{size, by, port_of(server)};
  const auto server_before = cpu_seconds_of(server.pid());
  const auto generator_before = cpu_seconds_of(getpid());
  clients.run(seconds * one_second);
  const auto generator_cpu = cpu_seconds_of(getpid()) - generator_before;
  const auto server_cpu = cpu_seconds_of(server.pid()) - server_before;
  const auto& counts = clients.counts;
  if (counts.delivered == 0) throw std::runtime_error("nothing was delivered");
  const auto print = [&](const char* name, auto dividend, auto divisor) {
    fmt::print("{}{} {:.2f}\n", prefix, name,
               static_cast<double>(dividend) / static_cast<double>(divisor));
  };
  print("percent", 100 * counts.delivered, clients.expected());
  print("percent_sent", 100 * counts.sent, static_cast<std::int64_t>(size) * crowd::hz * seconds);
  if (by == carrier::updates) print("percent_current", 100 * clients.current_share(), 1);
  print("cpu_us", server_cpu * 1e6, counts.delivered);
  print("p99_ms", counts.ages.quantile_ms(0.99), 1);
  print("generator_cores", generator_cpu, seconds);
  print("faults", counts.faults, 1);
  std::fflush(stdout);
}

std::size_t positive_number(const std::string& word) {
  if (word.empty() || word[0] == '0' || word.find_first_not_of("0123456789") != std::string::npos)
    throw std::runtime_error("the arguments must be positive numbers: [SECONDS [CLIENTS...]]");
  return std::stoul(word);
}

void measure_all(const std::vector<std::string>& words) {
  const auto seconds = static_cast<std::int64_t>(words.empty() ? 2 : positive_number(words[0]));
  std::vector<std::size_t> sizes;
  for (std::size_t i = 1; i < words.size(); ++i) sizes.push_back(positive_number(words[i]));
  if (sizes.empty()) sizes = {150, 600, 1800};
  const std::vector<std::string> gateway{ROLLCALL_PROGRAM, "gateway", "--name=g0", "--no-input",
                                         "--log-level=error"};
  for (const auto size : sizes) {
    if (size % crowd::room_size != 0)
      throw std::runtime_error(fmt::format("CLIENTS must be a multiple of {}", crowd::room_size));
    // The relay does the same for events and updates, so it runs once.
    measure(fmt::format("{}/events/relay_", size), {"/proc/self/exe", "--relay"}, size,
            carrier::events, seconds);
    measure(fmt::format("{}/events/", size), gateway, size, carrier::events, seconds);
    measure(fmt::format("{}/updates/", size), gateway, size, carrier::updates, seconds);
  }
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
    if (argc == 2 && std::string_view{argv[1]} == "--relay") fanout::run_relay();
    fanout::measure_all({argv + 1, argv + argc});
  } catch (const std::exception& error) {
    std::cerr << "rollcall_fanout_bench: " << error.what() << '\n';
    return 1;
  }
}
