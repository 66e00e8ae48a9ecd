// Each node is a process behind the fault proxy. It reads commands from its input, prints what it
// is told, and stops gracefully when its input ends.
#include "base/descriptor.hpp"
#include "test/support/eventually.hpp"
#include "test/support/relay.hpp"
#include "test/system/virtual/story/stage.hpp"

#include <array>
#include <atomic>
#include <csignal>
#include <iostream>
#include <spawn.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

namespace story {
namespace {

/// A restart or a relay must succeed within this time, also on a busy machine.
constexpr millis generous_grace = 12s;

class socket_stage final : public stage {
public:
  explicit socket_stage(std::string program) : program_(std::move(program)) {
    link_grace = generous_grace;
    for (const char node : {'a', 'b', 'c'}) proxy_.set_target(node - 'a', child_of(node).port);
    for (const char node : {'a', 'b', 'c'}) start(node);
  }
  ~socket_stage() override {
    for (const char node : {'a', 'b', 'c'}) crash(node);
  }

  void cut(char a, char b) override {
    proxy_.set_rule(a - 'a', b - 'a', {.hold = true});
    proxy_.set_rule(b - 'a', a - 'a', {.hold = true});
  }
  void heal() override {
    for (const int from : {0, 1, 2})
      for (const int to : {0, 1, 2}) proxy_.set_rule(from, to, {});
  }
  void pause(char node, bool pauses) override { signal(node, pauses ? SIGSTOP : SIGCONT); }
  void crash(char node) override {
    signal(node, SIGKILL);
    stop(node);
  }
  void stop(char node) override {
    auto& one = child_of(node);
    ::shutdown(one.channel.get(), SHUT_WR);
    if (one.id != 0) ::waitpid(one.id, nullptr, 0);
    one.id = 0;
  }

  void start(char node) override {
    auto& one = child_of(node);
    std::vector<std::string> arguments{program_, std::string(1, node),
                                       fmt::format("127.0.0.1:{}", one.port)};
    for (const int next : {0, 1, 2}) arguments.push_back(proxy_.address((node - 'a' + next) % 3));
    std::vector<char*> argv(arguments.size() + 1);
    std::ranges::transform(arguments, argv.begin(), [](std::string& text) { return text.data(); });
    std::array<int, 2> ends{-1, -1};
    ::socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends.data());
    one.channel = descriptor{ends[0]};
    const descriptor theirs{ends[1]};
    posix_spawn_file_actions_t files;
    ::posix_spawn_file_actions_init(&files);
    for (const int fd : {0, 1}) ::posix_spawn_file_actions_adddup2(&files, theirs.get(), fd);
    pid_t id = 0;
    const int error = ::posix_spawn(&id, argv[0], &files, nullptr, argv.data(), environ);
    ::posix_spawn_file_actions_destroy(&files);
    if (error != 0) throw std::system_error{error, std::generic_category(), program_};
    one.id = id;
  }

  void command(char node, const std::string& text) override {
    const auto line = text + "\n";
    ::send(child_of(node).channel.get(), line.data(), line.size(), MSG_NOSIGNAL);
  }

  bool wait(const std::function<bool()>& condition, millis limit) override {
    const auto holds = [&] {
      for (auto& one : children_) read_lines(one);
      return condition();
    };
    return polling::eventually(holds, limit, 10ms);
  }
  bool took(millis /*least*/, millis /*most*/) const override { return true; }

private:
  struct child {
    std::uint16_t port = test::free_port();
    std::atomic<pid_t> id{0};
    descriptor channel;
    std::string line;
  };

  child& child_of(int node) { return children_.at(static_cast<std::size_t>(node - 'a')); }

  void signal(char node, int number) {
    const pid_t id = child_of(node).id;
    if (id == 0) return;
    ::kill(id, number);
    siginfo_t ignored{};
    if (number == SIGSTOP) // Its threads do not stop at once.
      ::waitid(P_PID, static_cast<id_t>(id), &ignored, WSTOPPED | WEXITED | WNOWAIT);
  }

  void read_lines(child& from) {
    for (char next = 0; ::recv(from.channel.get(), &next, 1, MSG_DONTWAIT) == 1;)
      if (next == '\n')
        told.insert(std::exchange(from.line, {}));
      else
        from.line += next;
  }

  std::string program_;
  std::array<child, 3> children_;
  faults::proxy proxy_{3, [this](int index) { return child_of('a' + index).id.load(); }, 1};
};

} // namespace

std::unique_ptr<stage> make_socket_stage(const std::string& program) {
  return std::make_unique<socket_stage>(program);
}

void run_socket_node(const std::vector<std::string>& arguments) {
  const cluster_options options{.node_name = arguments.at(0),
                                .listen = arguments.at(1),
                                .advertise = arguments.at(2),
                                .seeds = {arguments.at(3), arguments.at(4)}};
  config cfg;
  caf::actor_system system{cfg};
  const story_node node{system, options, generous_grace, [](const std::string& line) {
                          std::cout << line + "\n" << std::flush;
                        }};
  for (std::string line; std::getline(std::cin, line);) node.obey(line);
}

} // namespace story
