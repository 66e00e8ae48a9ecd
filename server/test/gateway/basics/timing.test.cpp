#include "gateway/basics/timing.hpp"

#include "rollcall/gateway_options.hpp"
#include "test/support/catch.hpp"

namespace rollcall::gateway::timing {

TEST_CASE("timing: a lost session and a crashed gateway are noticed in time for link_grace") {
  const auto link_grace = tracker_options{}.link_grace.value();
  CHECK(link_patience < link_grace);
  CHECK(link_grace + lease_round < search_timeout);
}

TEST_CASE("timing: a forwarded request ends before its client or its receiver forgets it") {
  const std::chrono::seconds timeout_of_phoenix_js{20};
  const auto longest = gateway_options{}.poll_window + poll_patience + poll_round;
  CHECK(longest < timeout_of_phoenix_js);
  CHECK(longest < unconfirmed_post_time);
}

} // namespace rollcall::gateway::timing
