#include "cli/process/child_process.hpp"

#include "base/descriptor.hpp"
#include "test/support/catch.hpp"

#include <sched.h>
#include <thread>
#include <unistd.h>

// A node whose input ends says goodbye to its peers. Tests of crashes would then test no crash.
TEST_CASE("a child that is killed does not see the end of its input") {
  using namespace std::chrono_literals;
  for (int i = 0; i < 20; ++i) {
    std::string first;
    rollcall::descriptor output;
    std::thread{[&] {
      // On one processor, and beside an idle thread, the child runs as soon as it can.
      cpu_set_t one;
      CPU_ZERO(&one);
      CPU_SET(static_cast<std::size_t>(::sched_getcpu()), &one);
      ::sched_setaffinity(0, sizeof one, &one);
      rollcall::tool::child_process child{{"/bin/sh", "-c", "echo here; read x; echo bye"}};
      const sched_param none{};
      ::sched_setscheduler(0, SCHED_IDLE, &none);
      child.read_line(first, 60s);
      output = rollcall::descriptor{::dup(child.output_fd())};
      child.end();
    }}.join();
    REQUIRE(first == "here");
    char more = 0;
    REQUIRE(::read(output.get(), &more, 1) == 0);
  }
}
