#include "bench/gateway/servers.hpp"

#include "bench/gateway/crowd.hpp"

#include <fmt/format.h>

#include <cstdlib>
#include <ctime>
#include <filesystem>
#include <fstream>
#include <stdexcept>
#include <unistd.h>

namespace fanout {

using rollcall::tool::child_process;
using namespace std::chrono_literals;

namespace {

struct temporary_directory {
  temporary_directory() {
    if (mkdtemp(path.data()) == nullptr) throw_errno("cannot create " + path);
  }
  temporary_directory(const temporary_directory&) = delete;
  temporary_directory& operator=(const temporary_directory&) = delete;
  ~temporary_directory() {
    std::error_code ignored;
    std::filesystem::remove_all(path, ignored);
  }
  std::string path = std::filesystem::temp_directory_path() / "rollcall-fanout-XXXXXX";
};

/// Returns the port in the field `"name":"127.0.0.1:PORT"` of a JSON line.
std::uint16_t port_in(const std::string& line, std::string_view name) {
  const auto prefix = fmt::format(R"("{}":"127.0.0.1:)", name);
  const auto at = line.find(prefix);
  if (at == std::string::npos)
    throw std::runtime_error(fmt::format("the server did not print its {} address", name));
  return static_cast<std::uint16_t>(std::stoi(line.substr(at + prefix.size())));
}

} // namespace

double cpu_seconds_of(pid_t pid) {
  clockid_t clock = 0;
  timespec used{};
  if (clock_getcpuclockid(pid, &clock) != 0 || clock_gettime(clock, &used) != 0)
    throw std::runtime_error(fmt::format("process {} is not running", pid));
  return static_cast<double>(used.tv_sec) + static_cast<double>(used.tv_nsec) / 1e9;
}

servers servers::gateways(const server_options& options, std::size_t count, bool tls) {
  servers all;
  if (options.port != 0) {
    all.ports_ = {options.port};
    all.pids_ = {options.pid};
    return all;
  }
  std::string seed;
  for (std::size_t i = 0; i < count; ++i) {
    std::vector<std::string> command{options.program, "gateway", fmt::format("--name=g{}", i),
                                     "--no-input", "--log-level=error"};
    command.insert(command.end(), options.gateway_args.begin(), options.gateway_args.end());
    if (i != 0) command.push_back(seed);
    const auto line = all.start(std::move(command), tls);
    if (i == 0 && count > 1) seed = fmt::format("--seed=127.0.0.1:{}", port_in(line, "listen"));
  }
  if (count > 1) all.wait_until_linked(tls);
  return all;
}

servers servers::floor(const server_options& options, bool tls) {
  servers all;
  all.start({options.floor_program, "--relay"}, tls);
  return all;
}

std::string servers::start(std::vector<std::string> command, bool tls) {
  const temporary_directory directory; // a server has read its files when it names its addresses
  if (tls) {
    if (child_process{{ROLLCALL_CERTS, directory.path, "localhost"}}.wait(1min) != 0)
      throw std::runtime_error("script/certs did not make a certificate");
    const auto files = directory.path + "/localhost";
    command.insert(command.end(), {"--http-cert", files + ".pem", "--http-key", files + ".key"});
  }
  const auto& started = children_.emplace_back(std::make_shared<child_process>(command));
  if (!started->failure().empty()) throw std::runtime_error(started->failure());
  std::string line;
  started->read_line(line, 1min);
  ports_.push_back(port_in(line, "http"));
  pids_.push_back(started->pid());
  return line;
}

void servers::wait_until_linked(bool tls) const {
  crowd scouts{{.room_size = ports_.size(), .tls = tls, .topic_prefix = "scouts:"}, ports_};
  scouts.join_and_settle();
  for (int attempt = 0; attempt < 60; ++attempt) {
    scouts.counts = {};
    for (std::size_t i = 0; i < scouts.size(); ++i) scouts.send_cursors(i);
    scouts.drain();
    if (scouts.counts.delivered == scouts.expected()) return;
  }
  throw std::runtime_error("the gateways did not link within a minute");
}

double servers::cpu_seconds() const {
  double sum = 0;
  for (const auto pid : pids_) sum += cpu_seconds_of(pid);
  return sum;
}

double servers::largest_status_mb(const std::string& field) const {
  double largest = 0;
  for (const auto pid : pids_) {
    std::ifstream status{fmt::format("/proc/{}/status", pid)};
    for (std::string line; std::getline(status, line);)
      if (line.starts_with(field))
        largest = std::max(largest, std::stod(line.substr(field.size())) * 1024 / 1e6);
  }
  return largest;
}

} // namespace fanout
