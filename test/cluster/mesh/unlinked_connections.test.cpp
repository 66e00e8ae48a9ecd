#include "cluster/mesh/unlinked_connections.hpp"

#include "test/support/catch.hpp"

namespace rollcall::cluster::mesh::unlinked_test {
namespace {

using namespace std::chrono_literals;
using ids = std::vector<unlinked_connections::connection_id>;

TEST_CASE("a connection ends 30 s after its process fell silent, but has the time to reconnect") {
  const auto [silence, after_loss] =
      GENERATE(table<millis, millis>({{2s, 28s}, {5s, 25s}, {20s, 17s}, {60s, 17s}}));
  unlinked_connections rule{5s, 17s};
  rule.opened(1, "b", 0s);
  rule.link_up(7, "b");
  CHECK(rule.next_due() == instant::max());
  rule.link_down(7, silence, 100s);
  CHECK(rule.take_due(100s + after_loss - 1ms).empty());
  CHECK(rule.take_due(100s + after_loss) == ids{1});
  CHECK(rule.next_due() == instant::max());
}

TEST_CASE("new connections neither prolong the life of an old one, nor share its end") {
  unlinked_connections rule{5s, 17s};
  rule.opened(1, "b", 0s);
  rule.opened(2, "b", 10s);
  rule.opened(3, "b", 24s);
  rule.closed(2);
  CHECK(rule.take_due(48s) == ids{1});
  CHECK(rule.next_due() == 49s);
  rule.link_up(7, "b");
  CHECK(rule.next_due() == instant::max());
}

TEST_CASE("a link keeps only the connections of its own process") {
  unlinked_connections rule{5s, 17s};
  rule.opened(1, "predecessor", 0s);
  rule.link_up(7, "predecessor");
  rule.opened(2, "successor", 60s);
  rule.link_down(7, 5s, 62s);
  rule.link_up(8, "successor");
  rule.opened(3, "successor", 63s);
  CHECK(rule.take_due(1h) == ids{1});
}

} // namespace
} // namespace rollcall::cluster::mesh::unlinked_test
