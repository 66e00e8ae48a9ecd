// What a program asks of its node's handle: its address, and to read the TLS files again.
#include "test/support/certificates.hpp"
#include "test/support/fixture.hpp"

using namespace fixture;

TEST_CASE("reload_tls reads the files again, and reports one that cannot be used", "[reload-tls]") {
  const rollcall::test::certificates files{"a"};
  rollcall::config cfg;
  REQUIRE_FALSE(rollcall::load(cfg, {.certificate = files.path("a.pem"),
                                     .key = files.path("a.key"),
                                     .ca = files.path("ca.pem")}));
  caf::actor_system system{cfg};
  const auto started = rollcall::start_cluster(system, {.node_name = "a", .tls = true});
  REQUIRE(started);
  const rollcall::scoped_node node{*started};
  std::ofstream{files.path("a.pem")} << "no certificate";
  CHECK(code(node->reload_tls()) == errc::bad_tls);
  files.make("a");
  CHECK(node->reload_tls());
}

TEST_CASE("a node without TLS has nothing to reload, and names its advertised address",
          "[reload-tls]") {
  test_system system;
  const auto started =
      rollcall::start_cluster(system.get(), {.node_name = "a", .advertise = "localhost:4001"});
  REQUIRE(started);
  const rollcall::scoped_node node{*started};
  CHECK(node->advertise() == "localhost:4001");
  CHECK(code(node->reload_tls()) == errc::bad_option);
}
