#include "phoenix/remote_calls.hpp"

#include "test/support/catch.hpp"

using namespace rollcall::phoenix;

TEST_CASE("the socket option of Linux is set on no other system, and a failure is reported",
          "[phoenix]") {
  const erlang_pid self{"bridge@h", 1, 0, 1};
  const auto on_mac = continue_timeout_setup(self, "os", tuple({atom("unix"), atom("darwin")}));
  CHECK(on_mac.failed);
  CHECK_FALSE(on_mac.next_call);
  CHECK(continue_timeout_setup(self, "setopts", tuple({atom("error"), atom("enotsup")})).failed);
  CHECK_FALSE(continue_timeout_setup(self, "setopts", atom("ok")).failed);
}
