#include "cli/process/process_watch.hpp"

#include "test/support/catch.hpp"
#include "test/process/harness.hpp"
#include "cli/process/child_process.hpp"

#include <chrono>
#include <condition_variable>
#include <csignal>
#include <set>
#include <sys/wait.h>

using namespace rollcall::tool;
using rollcall::test::sleeper;
using namespace std::chrono_literals;

namespace {

struct ended {
  std::mutex mutex;
  std::condition_variable changed;
  std::multiset<std::uint64_t> tickets;

  void add(std::uint64_t ticket) {
    std::lock_guard guard(mutex);
    tickets.insert(ticket);
    changed.notify_all();
  }
  bool wait_for(const std::multiset<std::uint64_t>& what) {
    std::unique_lock lock(mutex);
    return changed.wait_for(lock, 20s, [&] { return tickets == what; });
  }
};

} // namespace

TEST_CASE("the end of a process is reported, whether it exits or is killed") {
  ended seen;
  process_watch watch([&](std::uint64_t ticket) { seen.add(ticket); });
  auto killed = sleeper(), stays = sleeper();
  child_process exits({"/bin/cat"});
  std::string why;
  CHECK(watch.watch(killed.pid(), 1, why) == process_watch::result::watching);
  CHECK(watch.watch(stays.pid(), 2, why) == process_watch::result::watching);
  CHECK(watch.watch(exits.pid(), 3, why) == process_watch::result::watching);
  CHECK(seen.wait_for({}));
  killed.send_signal(SIGKILL);
  CHECK(seen.wait_for({1})); // a zombie until we wait for it, but it counts as ended
  exits.close_input();
  CHECK(seen.wait_for({1, 3}));
}

TEST_CASE("a pid without a process cannot be watched") {
  process_watch watch([](std::uint64_t) {});
  auto gone = sleeper();
  const auto pid = gone.pid();
  gone.end();
  std::string why;
  CHECK(watch.watch(pid, 1, why) == process_watch::result::no_such_process);
  CHECK(watch.watch(0, 2, why) == process_watch::result::no_such_process);
  CHECK(watch.watch(-1, 3, why) == process_watch::result::no_such_process);
  CHECK(watch.watch(2'000'000'000, 4, why) == process_watch::result::no_such_process);
}

TEST_CASE("a process that is already a zombie is reported as ended") {
  ended seen;
  process_watch watch([&](std::uint64_t ticket) { seen.add(ticket); });
  auto child = sleeper();
  child.send_signal(SIGKILL);
  siginfo_t status{}; // WNOWAIT leaves the zombie.
  REQUIRE(::waitid(P_PID, static_cast<id_t>(child.pid()), &status, WEXITED | WNOWAIT) == 0);
  std::string why;
  CHECK(watch.watch(child.pid(), 1, why) == process_watch::result::watching);
  CHECK(seen.wait_for({1}));
}
