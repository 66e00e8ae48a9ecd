// A node without descriptors must blame itself, and not the addresses of its peers.
#include "cluster/caf/dialer.hpp"
#include "test/support/catch.hpp"

#include <sys/resource.h>

namespace rollcall::cluster::descriptors_test {
namespace {

TEST_CASE("a dial and a lookup without descriptors say so") {
  rlimit before{};
  REQUIRE(::getrlimit(RLIMIT_NOFILE, &before) == 0);
  auto none = before;
  none.rlim_cur = 3;
  REQUIRE(::setrlimit(RLIMIT_NOFILE, &none) == 0);
  const auto dialed = dial({"127.0.0.1", 1}, {});
  const auto found = look_up({"rollcall.invalid", 1});
  REQUIRE(::setrlimit(RLIMIT_NOFILE, &before) == 0);
  CHECK(dialed.is_own_fault);
  CHECK(dialed.why.message.ends_with("give this process more file descriptors"));
  CHECK(found.is_own_fault);
  CHECK_FALSE(found.no_such_name);
}

} // namespace
} // namespace rollcall::cluster::descriptors_test
