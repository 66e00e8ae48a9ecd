// Links between real nodes over loopback: how they come up and end, which peers are refused,
// and the frames that they carry.
#include "cluster/wire/hello.hpp"
#include "test/support/catch.hpp"
#include "test/cluster/caf/node.hpp"
#include "test/support/eventually.hpp"

#include <caf/io/middleman.hpp>

using namespace rollcall;
using namespace rollcall::cluster;
using namespace rollcall::cluster::test;
using namespace std::chrono_literals;

namespace {

std::string state_of(node& x, const std::string& name_or_address) {
  for (const auto& p : x.peers().peers)
    if (p.name == name_or_address || p.address == name_or_address)
      return std::string{to_string(p.state)};
  return "unknown";
}

/// Waits for the event, since shards hear of a change of a link before observers do.
bool says(node& x, cluster_event_kind kind, errc code, const std::string& text) {
  return x.seen().wait([&](const record::state& seen) {
    return std::any_of(seen.events.begin(), seen.events.end(), [&](const cluster_event& e) {
      return e.kind == kind && e.code == code && e.text.find(text) != std::string::npos;
    });
  });
}

} // namespace

TEST_CASE("two nodes find each other by one seed, and frames arrive in order both ways") {
  node a{"a", {}};
  REQUIRE(a.problem().message == "");
  node b{"b", {a.address()}};
  REQUIRE(b.problem().message == "");
  REQUIRE(a.wait_links({"b"}));
  REQUIRE(b.wait_links({"a"}));
  const std::size_t n = 2000;
  for (std::size_t i = 0; i < n; ++i) {
    a.send("b", "to b " + std::to_string(i));
    b.send("a", "to a " + std::to_string(i) + std::string(i, 'x'));
  }
  REQUIRE(a.wait_frames(n));
  REQUIRE(b.wait_frames(n));
  const auto at_a = a.seen().copy().frames;
  const auto at_b = b.seen().copy().frames;
  CHECK(at_a.size() == n);
  CHECK(at_b.size() == n);
  bool all = true;
  for (std::size_t i = 0; i < n; ++i) {
    all = all && at_b[i].bytes == "to b " + std::to_string(i) && at_b[i].from == "a";
    all = all && at_a[i].bytes == "to a " + std::to_string(i) + std::string(i, 'x')
          && at_a[i].from == "b";
  }
  CHECK(all);
  CHECK(a.wait_event(cluster_event_kind::peer_up));
  CHECK(a.stats().links_up == 1);
  CHECK(a.stats().frames_out == n);
  CHECK(b.stats().frames_in == n);
  CHECK(a.stats().dropped_unknown == 0);
}

TEST_CASE("a large frame arrives whole") {
  const auto large_ones = [](endpoint_config& c) { c.limits.max_message_bytes = 16 * 1024 * 1024; };
  node a{"a", {}, large_ones};
  node b{"b", {a.address()}, large_ones};
  REQUIRE(a.wait_links({"b"}));
  const std::string large(8 * 1024 * 1024, 'y');
  a.send("b", large);
  REQUIRE(b.wait_frames(1));
  CHECK((b.seen().copy().frames[0].bytes == large));
}

TEST_CASE("a seed that cannot be reached is reported, and linked once it runs") {
  mute_listener place;
  const auto address = place.close();
  node b{"b", {address}};
  REQUIRE(b.problem().message == "");
  REQUIRE(b.wait_event(cluster_event_kind::refused, errc::unreachable));
  CHECK(says(b, cluster_event_kind::refused, errc::unreachable, "cannot connect"));
  CHECK(state_of(b, address) != "unknown");
  node a{"a", {}, [&](endpoint_config& x) { x.listen = address; }};
  REQUIRE(a.problem().message == "");
  CHECK(b.wait_links({"a"}));
  CHECK(a.wait_links({"b"}));
}

TEST_CASE("a node that crashed comes back as a new life on its port") {
  node m{"m", {}};
  for (const char* name : {"a", "z"}) { // the order of names decides which side dials first
    auto x = std::make_unique<node>(name, std::vector<std::string>{m.address()});
    REQUIRE(m.wait_links({name}));
    const auto address = x->address();
    x->crash();
    REQUIRE(m.wait_links({}));
    x = std::make_unique<node>(name, std::vector<std::string>{m.address()},
                               [&](endpoint_config& c) { c.listen = address; });
    REQUIRE(x->problem().message == "");
    REQUIRE(m.wait_links({name}));
    REQUIRE(x->wait_links({"m"}));
    m.send(name, "hello again");
    CHECK(x->wait_frames(1));
    x->stop();
    REQUIRE(m.wait_links({}));
    CHECK(says(m, cluster_event_kind::peer_down, errc::shutting_down, "it has left"));
  }
}

TEST_CASE("peers that accept connections and send nothing delay neither links nor dials") {
  std::vector<std::unique_ptr<mute_listener>> mute;
  std::vector<std::string> seeds;
  for (int i = 0; i < 3; ++i) {
    mute.push_back(std::make_unique<mute_listener>());
    seeds.push_back(mute.back()->address());
  }
  node a{"a", seeds};
  node b{"b", {a.address()}};
  REQUIRE(a.wait_links({"b"}));
  seeds.push_back(a.address());
  node c{"c", seeds};
  REQUIRE(c.wait_links({"a", "b"}));
  for (int i = 0; i < 100; ++i) a.send("b", std::to_string(i));
  CHECK(b.wait_frames(100));
  CHECK(a.wait_event(cluster_event_kind::refused, errc::unreachable));
  CHECK(says(a, cluster_event_kind::refused, errc::unreachable, "does not answer like"));
  c.stop();
  CHECK(c.answered_stop());
}

TEST_CASE("a second node with a name that is in use ends with name_in_use") {
  node a{"a", {}};
  node x{"x", {a.address()}};
  REQUIRE(a.wait_links({"x"}));
  for (const auto& seed : {a.address(), x.address()}) {
    node second{"x", {seed}};
    REQUIRE(second.wait_event(cluster_event_kind::fatal, errc::name_in_use));
    CHECK(second.stats().links_up == 0);
    // an observer that registers later gets the event, too
    auto late = std::make_shared<record>();
    compat::anon_send(second.endpoint(), observe_endpoint{spawn_recorder(second.system(), late)});
    CHECK(late->wait([](const record::state& s) {
      return std::ranges::count(s.events, cluster_event_kind::fatal, &cluster_event::kind) == 1;
    }));
  }
  CHECK(a.seen().copy().peer_downs == 0);
  a.send("x", "still there");
  CHECK(x.wait_frames(1));
}

TEST_CASE("a node whose tracker has another pool size is refused until the sizes are equal") {
  node a{"a", {}};
  a.attach("lobby", 4);
  node b{"b", {a.address()}};
  REQUIRE(b.wait_links({"a"}));
  b.attach("lobby", 8);
  REQUIRE(b.wait_links({}));
  CHECK(b.wait_event(cluster_event_kind::refused, errc::pool_mismatch));
  CHECK(a.wait_event(cluster_event_kind::refused, errc::pool_mismatch));
  CHECK(says(b, cluster_event_kind::refused, errc::pool_mismatch, "use the same pool size"));
  b.attach("lobby", 4);
  CHECK(b.wait_links({"a"}));
  CHECK(a.wait_links({"b"}));
}

TEST_CASE("different periods cause a warning, and the link stays") {
  node a{"a", {}};
  a.attach("lobby", 1, 1000);
  node b{"b", {a.address()}};
  b.attach("lobby", 1, 2000);
  CHECK(a.wait_event(cluster_event_kind::warning));
  CHECK(b.wait_event(cluster_event_kind::warning));
  CHECK(b.wait_links({"a"}));
}

TEST_CASE("a blocked peer keeps its link and loses its frames") {
  node a{"a", {}};
  node b{"b", {a.address()}};
  REQUIRE(a.wait_links({"b"}));
  REQUIRE(b.wait_links({"a"}));
  a.block("b", false, true);
  a.send("b", "lost on its way out");
  a.block("b", false, false);
  a.send("b", "first");
  REQUIRE(b.wait_frames(1));
  CHECK(b.seen().copy().frames[0].bytes == "first");
  CHECK(a.stats().dropped_blocked == 1);
  b.block("a", true, false);
  a.send("b", "lost on its way in");
  b.send("a", "the other way is open");
  REQUIRE(a.wait_frames(1));
  // the frame must arrive before the block ends
  for (int i = 0; i < 1000 && b.stats().dropped_blocked == 0; ++i)
    std::this_thread::sleep_for(20ms);
  b.block("a", false, false);
  a.send("b", "second");
  REQUIRE(b.wait_frames(2));
  CHECK(b.seen().copy().frames[1].bytes == "second");
  CHECK(b.stats().dropped_blocked == 1);
  CHECK(b.seen().copy().peer_downs == 0);
}

TEST_CASE("frames without a receiver are dropped and counted") {
  node a{"a", {}};
  node b{"b", {a.address()}};
  REQUIRE(a.wait_links({"b"}));
  a.send("nobody", "x");
  a.send("b", "x", "no such tracker");
  a.send("b", "x");
  REQUIRE(b.wait_frames(1));
  CHECK(a.stats().dropped_no_link == 1);
  CHECK(b.stats().dropped_no_shard == 1);
}

TEST_CASE("a shard that attaches late hears of the links that are up, and its end detaches it") {
  node a{"a", {}};
  node b{"b", {a.address()}};
  REQUIRE(a.wait_links({"b"}));
  auto late = std::make_shared<record>();
  auto shard = spawn_recorder(b.system(), late);
  compat::anon_send(b.endpoint(), attach_shard{{"late", 4, 1500ms, 30s, 1200s}, 3, shard});
  REQUIRE(late->wait([](const record::state& s) { return s.links.count("a") == 1; }));
  compat::anon_send(a.endpoint(),
                    send_frame{{"b"}, "late", 3, std::make_shared<const std::string>("x")});
  REQUIRE(late->wait([](const record::state& s) { return s.frames.size() == 1; }));
  compat::anon_send(shard, caf::exit_msg{caf::actor_addr{}, caf::error{caf::exit_reason::kill}});
  shard = nullptr;
  // frames for it are dropped from then on
  for (int i = 0; i < 1000 && b.stats().dropped_no_shard == 0; ++i) {
    a.send("b", "x", "late");
    compat::anon_send(a.endpoint(),
                      send_frame{{"b"}, "late", 3, std::make_shared<const std::string>("x")});
    std::this_thread::sleep_for(20ms);
  }
  CHECK(b.stats().dropped_no_shard > 0);
}

TEST_CASE("a contact says that the port of a stopped seed is closed") {
  node a{"a", {}};
  node b{"b", {a.address()}};
  REQUIRE(b.wait_links({"a"}));
  CHECK_FALSE(b.peers().contacts.at(0).is_port_closed);
  a.stop();
  REQUIRE(b.wait_refusal(errc::unreachable, std::generic_category().message(ECONNREFUSED)));
  CHECK(b.peers().contacts.at(0).is_port_closed);
}

TEST_CASE("a packet that bypasses the link is dropped, although its process has a link") {
  node a{"a", {}};
  node b{"b", {a.address()}};
  REQUIRE(a.wait_links({"b"}));
  const auto port = a.system().middleman().publish(a.endpoint(), 0, "127.0.0.1").value();
  const auto endpoint_of_a = b.system().middleman().remote_actor("127.0.0.1", port).value();
  hello greeting;
  greeting.cluster = "another"; // The mesh would count its refusal.
  greeting.node = "b";
  const auto before = a.stats();
  const caf::scoped_actor sender{b.system()};
  compat::send(sender, endpoint_of_a, pack(packet_kind::hello, encode(greeting)));
  CHECK(polling::eventually([&] {
    const auto now = a.stats();
    return now.dropped_unknown > before.dropped_unknown || now.handshakes_refused != 0;
  }));
  CHECK(a.stats().handshakes_refused == 0);
  CHECK(state_of(a, "b") == "up");
}
