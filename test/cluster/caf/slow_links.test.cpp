// Links over a slow line, what a node says while it is behind, and what a stopped node leaves open.
#include "test/cluster/caf/certs.hpp"
#include "test/cluster/caf/node.hpp"
#include "test/support/catch.hpp"
#include "test/support/eventually.hpp"
#include "test/support/open_descriptors.hpp"
#include "test/support/relay.hpp"

using namespace rollcall;
using namespace rollcall::cluster;
using namespace rollcall::cluster::test;
using namespace std::chrono_literals;
using rollcall::test::count_open_descriptors;

TEST_CASE("a frame that takes longer than the link's timeout arrives, and the link stays") {
  const bool with_tls = GENERATE(false, true);
  certs made;
  const auto configure = [&](const std::string& name, millis silence) {
    return [identity = with_tls ? made.make(name) : tls_options{}, silence](endpoint_config& c) {
      c.identity = identity;
      c.timeouts.silence = silence;
      c.timeouts.handshake = 60s;
      c.mesh.second_dialer = 60s; // Only the connection through the proxy may exist.
    };
  };
  node b{"b", {}, configure("b", 60s)};
  const auto port = std::stoi(b.address().substr(b.address().rfind(':') + 1));
  const rollcall::test::relay line{static_cast<std::uint16_t>(port), {.bytes_per_second = 20'000}};
  node a{"a", {line.address()}, configure("a", 4s)};
  REQUIRE(a.wait_links({"b"}));
  REQUIRE(b.wait_links({"a"}));
  b.send("a", std::string(110'000, 'x')); // At least 5.5 s.
  REQUIRE(
      a.seen().wait([](const record::state& x) { return !x.frames.empty() || x.peer_downs > 0; }));
  const auto seen = a.seen().copy();
  CHECK(seen.peer_downs == 0);
  CHECK(seen.progress_reports > 0);
}

TEST_CASE("a shard that is behind shows in an event, a counter and the list of peers") {
  node a{"a", {}};
  const node b{"b", {a.address()}};
  REQUIRE(a.wait_links({"b"}));
  compat::anon_send(a.endpoint(), shard_behind{"t", 0, {"b"}});
  REQUIRE(a.wait_event(cluster_event_kind::warning, errc::timed_out));
  CHECK(a.stats().peers_behind == 1);
  CHECK(a.peers().peers.at(0).warning.starts_with("this node is behind b"));

  SECTION("until it has caught up") { compat::anon_send(a.endpoint(), shard_behind{"t", 0, {}}); }
  SECTION("until it stops") {
    compat::anon_send(a.endpoint(), detach_shard{"t", a.links().address()}); // not this shard
    CHECK(a.stats().peers_behind == 1);
    compat::anon_send(a.endpoint(), detach_shard{"t", a.shard().address()});
  }
  CHECK(a.stats().peers_behind == 0);
  CHECK(a.peers().peers.at(0).warning.empty());
}

TEST_CASE("a node that had a link keeps no descriptor after it has stopped") {
  node seed{"seed", {}};
  node host{"host", {}}; // Its actor system outlives the nodes that are started in it.
  const auto before = count_open_descriptors();
  caf::actor held; // A handle that outlives its endpoint must not keep descriptors either.
  for (std::uint64_t i = 1; i <= 3; ++i) {
    endpoint_config config;
    config.cluster_name = "test";
    config.node_name = "guest";
    config.inc = {i, 1};
    config.seeds = {seed.address()};
    const auto guest = start_endpoint(host.system(), config);
    REQUIRE(seed.wait_links({"guest"}));
    compat::anon_send(guest.endpoint, stop_endpoint{});
    REQUIRE(seed.wait_links({}));
    held = guest.endpoint;
  }
  CHECK(polling::eventually([&] { return count_open_descriptors() <= before; }));
}
