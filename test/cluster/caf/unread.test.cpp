// A peer that sends pings and reads nothing.
#include "cluster/wire/packet.hpp"
#include "test/support/catch.hpp"
#include "test/cluster/caf/node.hpp"
#include "test/cluster/caf/member.hpp"

using namespace rollcall;
using namespace rollcall::cluster;
using namespace rollcall::cluster::test;
using namespace std::chrono_literals;

// The member writes messages of CAF 0.17. On CAF 1.x the case is hidden: it is neither run nor counted.
TEST_CASE("a link is cut when more than max_write_queue bytes wait for a peer that does not read",
          ROLLCALL_CAF_0 ? "" : "[.]") {
  constexpr std::size_t bound = 1'000'000;
  node a{"a", {}, [](endpoint_config& c) {
           c.cluster_name = "rollcall";
           c.limits.max_write_queue = bound;
         }};
  rollcall::test::member evil{a.address(), {.small_buffer = true}};
  if (!evil.greet()) FAIL("no greeting");
  REQUIRE(evil.speaks_our_caf());
  evil.say(evil.hello());
  REQUIRE(a.wait_links({"evil"}));
  const std::string much(100'000, 'x');
  // The socket buffers at both ends take some megabytes, too.
  std::uint64_t said = 0;
  for (int i = 0; i < 400 && !a.seen().copy().links.empty(); ++i) {
    a.send("evil", much);
    evil.say(pack_number(packet_kind::ping, ++said)); // so it is not cut for silence
    std::this_thread::sleep_for(5ms);
  }
  CHECK(a.wait_links({}));
  CHECK(a.wait_refusal(errc::limit_reached,
                       "it is not reading from its connection: more than 1000000 bytes"));
  CHECK(evil.is_closed(20s));
  // Others are served as before.
  node b{"b", {a.address()}, [](endpoint_config& c) { c.cluster_name = "rollcall"; }};
  CHECK(a.wait_links({"b"}));
}
