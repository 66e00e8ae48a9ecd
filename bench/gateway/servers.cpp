#include "bench/gateway/servers.hpp"

#include "bench/gateway/crowd.hpp"

#include <fmt/core.h>

#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <ctime>
#include <fcntl.h>
#include <filesystem>
#include <fstream>
#include <stdexcept>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

namespace fanout {

/// A process that is killed with its owner, also if the benchmark itself is killed.
class servers::child {
public:
  explicit child(std::vector<std::string> command) {
    std::vector<char*> argv;
    argv.reserve(command.size() + 1);
    for (auto& word : command) argv.push_back(word.data());
    argv.push_back(nullptr);
    std::array<int, 2> ends{};
    if (pipe2(ends.data(), O_CLOEXEC) != 0) throw_errno("pipe2");
    pid_ = fork();
    if (pid_ < 0) throw_errno("fork");
    if (pid_ == 0) {
      prctl(PR_SET_PDEATHSIG, SIGKILL);
      dup2(ends[1], STDOUT_FILENO);
      execvp(argv[0], argv.data());
      std::perror(argv[0]);
      _exit(127);
    }
    close(ends[1]);
    output_ = ends[0];
  }
  child(const child&) = delete;
  child& operator=(const child&) = delete;

  ~child() {
    kill(pid_, SIGKILL);
    waitpid(pid_, nullptr, 0);
    close(output_);
  }

  pid_t pid() const { return pid_; }

  /// Returns the next line of its output, or an empty string if it has exited.
  std::string read_line() const {
    std::string line;
    for (char c = 0; read(output_, &c, 1) == 1 && c != '\n';) line += c;
    return line;
  }

private:
  pid_t pid_ = 0;
  int output_ = -1;
};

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
    const auto cert = directory.path + "/cert.pem";
    const auto key = directory.path + "/key.pem";
    child{{"openssl", "genpkey", "-algorithm", "EC", "-pkeyopt", "ec_paramgen_curve:P-256", "-out",
           key}}
        .read_line();
    child{{"openssl", "req", "-x509", "-subj", "/CN=localhost", "-key", key, "-out", cert}}
        .read_line();
    command.insert(command.end(), {"--http-cert", cert, "--http-key", key});
  }
  const auto& started = children_.emplace_back(std::make_shared<child>(std::move(command)));
  auto line = started->read_line();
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
