// Calls that make an actor, in a thread that has never used CAF. With a CAF whose log level is
// DEBUG or TRACE, they crash unless the thread gets the system's log.
#include "rollcall/service.hpp"
#include "test/support/fixture.hpp"

namespace plain_threads {
namespace {

using namespace fixture;
using namespace rollcall;

TEST_CASE("a plain thread makes the handle of a service, and keeps nothing of the actor system") {
  const bool has_stopped = GENERATE(false, true);
  test_system system;
  const auto lobby = system.started(patient());
  if (has_stopped) REQUIRE(lobby.stop());
  const service<compat::typed_actor<caf::result<std::int32_t>(std::int32_t)>> workers{"workers"};
  bool has_handles = false;
  bool has_log = true;
  std::thread{[&] {
    has_handles = workers.any(lobby) && workers.by_key(lobby, "w1") && workers.sticky(lobby, "ada");
    has_log = caf::logger::current_logger() != nullptr;
  }}.join();
  CHECK(has_handles);
  CHECK_FALSE(has_log);
}

} // namespace
} // namespace plain_threads
