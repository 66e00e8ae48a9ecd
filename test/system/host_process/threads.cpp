// An application that limits CAF to two workers has few threads on a large host (large_host.cpp).
// A node that cannot start a thread says so.
#include "cluster/runtime/caf_system.hpp"
#include "test/support/eventually.hpp"

#include <array>
#include <cstdlib>
#include <fcntl.h>
#include <filesystem>
#include <iostream>
#include <iterator>
#include <pthread.h>
#include <rollcall/rollcall.hpp>
#include <unistd.h>

namespace {

/// While it exists, a new thread needs a larger stack than any address space has.
class no_new_threads {
public:
  no_new_threads() {
    ::pthread_getattr_default_np(&usual_);
    pthread_attr_t huge;
    ::pthread_attr_init(&huge);
    ::pthread_attr_setstacksize(&huge, std::size_t{1} << 60);
    ::pthread_setattr_default_np(&huge);
  }
  ~no_new_threads() { ::pthread_setattr_default_np(&usual_); }
  no_new_threads(const no_new_threads&) = delete;
  no_new_threads& operator=(const no_new_threads&) = delete;

private:
  pthread_attr_t usual_{};
};

bool reports_thread_limit(caf::actor_system& system) {
  const no_new_threads limit;
  const auto node = rollcall::start_cluster(system, {.node_name = "a"});
  if (node) return false;
  const auto message = rollcall::render(node.error());
  std::cout << message << '\n';
  return rollcall::code_of(node.error()) == rollcall::errc::limit_reached
         && message.contains("raise the thread limit");
}

bool warns_of_missing_threads(caf::actor_system& system) {
  std::array<int, 2> log{};
  if (::pipe2(log.data(), O_NONBLOCK) != 0 || ::dup2(log[1], STDERR_FILENO) < 0) return false;
  const no_new_threads limit;
  const auto lobby = rollcall::start_tracker(system, {}, {.name = "lobby"}).value();
  std::string text(4096, ' ');
  const bool warned = polling::eventually([&] {
    return ::read(log[0], text.data(), text.size()) > 0 && text.contains("thread_limit");
  });
  std::cout << (warned ? "a" : "no") << " warning of missing threads\n";
  return lobby.stop() && warned;
}

bool has_few_threads(caf::actor_system& system) {
  const auto node = rollcall::start_cluster(system, {.node_name = "a"}).value();
  const auto lobby = rollcall::start_tracker(system, {}, {.name = "lobby"}, node).value();
  const auto threads = std::distance(std::filesystem::directory_iterator{"/proc/self/task"}, {});
  std::cout << threads << " threads\n";
  return lobby.stop() && node.stop() && threads < 20;
}

} // namespace

int main() {
  int status = EXIT_SUCCESS;
  for (const auto check : {has_few_threads, reports_thread_limit, warns_of_missing_threads}) {
    rollcall::config config;
    config.set(rollcall::compat::config_key("scheduler.max-threads"), 2);
    caf::actor_system system{config};
    if (!check(system)) status = EXIT_FAILURE;
  }
  return status;
}
