// The start of an endpoint, and the dialer: wrong options, addresses, nodes that dial
// themselves, and messages from a process that has no link.
#include "cluster/caf/dialer.hpp"
#include "cluster/caf/middleman.hpp"
#include "cluster/runtime/caf_system.hpp"
#include "rollcall/config.hpp"
#include "test/support/catch.hpp"
#include "test/cluster/caf/node.hpp"
#include "test/support/localhost.hpp"

#include <caf/actor_registry.hpp>
#include <algorithm>
#include <future>
#include <thread>

using namespace rollcall;
using namespace rollcall::cluster;
using namespace rollcall::cluster::test;
using namespace std::chrono_literals;

TEST_CASE("a start with wrong options fails, and the message says what to do") {
  auto problem = [](const node::edit& change, std::vector<std::string> seeds = {}) {
    node x{"a", std::move(seeds), change};
    return x.problem();
  };
  auto check = [&](const rollcall::problem& x, errc code, const std::string& text) {
    CHECK(x.code == code);
    INFO(x.message);
    CHECK(x.message.find(text) != std::string::npos);
  };
  check(problem([](auto& c) { c.node_name = ""; }), errc::bad_option, "a unique name");
  check(problem([](auto& c) { c.node_name = std::string(300, 'x'); }), errc::bad_option, "256");
  check(problem([](auto& c) { c.listen = "4000"; }), errc::bad_address, "HOST:PORT");
  check(problem([](auto& c) { c.advertise = "here"; }), errc::bad_address, "HOST:PORT");
  check(problem({}, {"127.0.0.1"}), errc::bad_address, "HOST:PORT");
  check(problem([](auto& c) { c.listen = "0.0.0.0:0"; }), errc::not_loopback, "TLS");
  check(problem({}, {"192.0.2.1:4000"}), errc::not_loopback, "TLS");
  check(problem([](auto& c) {
          c.listen = "0.0.0.0:0";
          c.insecure_plain_tcp = true;
        }),
        errc::bad_address, "advertise");
  check(problem([](auto& c) { c.identity.key = "k"; }), errc::bad_tls, "certificate");
  mute_listener taken;
  check(problem([&](auto& c) { c.listen = taken.address(); }), errc::cannot_listen, "in use");
}

TEST_CASE("the advertised address may differ from the listen address") {
  node a{"a", {}};
  node b{"b", {a.address()}, [](endpoint_config& c) { c.advertise = "localhost:9"; }};
  REQUIRE(a.wait_links({"b"}));
  const auto peers = a.peers().peers;
  REQUIRE(peers.size() == 1);
  CHECK(peers[0].address == "localhost:9");
}

TEST_CASE("a host that resolves to an address beyond loopback is not dialed without TLS") {
  // a numeric host resolves to itself, without a name server
  const auto x = dial({"192.0.2.1", 9}, dial_how{});
  CHECK(x.connection == nullptr);
  CHECK(x.why.code == errc::not_loopback);
  CHECK(x.why.message.find("is not a loopback address") != std::string::npos);
}

TEST_CASE("a dial succeeds if a node answers, and says why it failed otherwise") {
  node a{"a", {}};
  auto where = parse_address(a.address()).value();
  if (rollcall::test::knows_localhost()) where.host = "localhost";
  dial_how how;
  how.connect_timeout = how.greeting_timeout = 60s;
  how.ours = {compat::caf_release(), "another", "s", {1, 1}, basp_version()};
  CHECK(dial(where, how).connection != nullptr);
  mute_listener place;
  how.greeting_timeout = 100ms;
  CHECK(dial(parse_address(place.address()).value(), how).why.message.find("does not answer like")
        != std::string::npos);
  const auto gone = dial(parse_address(place.close()).value(), how);
  CHECK(gone.connection == nullptr);
  CHECK(gone.why.message.find("cannot connect") != std::string::npos);
  how.loopback_only = false;
  CHECK(dial({"no-such-host.invalid", 9}, how).connection == nullptr);
}

TEST_CASE("closing the dialer cancels its dials, and no callback runs after it") {
  auto called = std::make_shared<std::atomic<int>>(0);
  {
    dialer pool{4, 2};
    const auto how = std::make_shared<const dial_how>();
    for (int i = 0; i < 100; ++i)
      pool.ask({"127.0.0.1", 9}, how, [called](dialer::outcome) { ++*called; });
  }
  const int then = *called;
  std::this_thread::sleep_for(50ms);
  CHECK(*called == then);
}

TEST_CASE("go-betweens that do not answer do not delay direct dials") {
  mute_listener silent;
  mute_listener gone;
  const auto nobody = parse_address(gone.close()).value();
  std::promise<void> answered;
  dialer pool{1, 1, 1};
  auto passage = std::make_shared<dial_how>();
  passage->ticket = std::string(ticket_size, 'x');
  passage->greeting_timeout = 24h;
  for (int i = 0; i < 3; ++i)
    pool.ask(parse_address(silent.address()).value(), passage, [](const dialer::outcome&) {});
  pool.ask(nobody, std::make_shared<dial_how>(),
           [&](const dialer::outcome&) { answered.set_value(); });
  CHECK(answered.get_future().wait_for(60s) == std::future_status::ready);
}

TEST_CASE("a node does not link to itself if it is its own seed, under any of its names",
          rollcall::test::needs_localhost()) {
  mute_listener place;
  const auto address = place.close();
  const auto port = parse_address(address).value().port;
  node a{"a", {address, "localhost:" + std::to_string(port)}, [&](endpoint_config& c) {
           c.listen = address;
         }};
  REQUIRE(a.problem().message == "");
  const auto says_so = [&] {
    const auto all = a.peers().peers;
    return std::any_of(all.begin(), all.end(), [&](const cluster_peer& x) {
      return x.address == "localhost:" + std::to_string(port)
             && x.reason.find("it resolves to") != std::string::npos;
    });
  };
  for (int i = 0; i < 1000 && !says_so(); ++i) std::this_thread::sleep_for(20ms);
  CHECK(says_so()); // it stays a seed: the name may lead to another node later
  for (const auto& x : a.peers().peers) CHECK(x.name.empty());
  node b{"b", {address}};
  CHECK(b.wait_links({"a"}));
}

TEST_CASE("an endpoint that has stopped can be followed by another one in the same system") {
  node a{"a", {}};
  node b{"b", {a.address()}};
  REQUIRE(a.wait_links({"b"}));
  caf::scoped_actor self{b.system()};
  compat::request(self, b.endpoint(), 60s, stop_endpoint{})
      .receive([] {}, [](caf::error&) { FAIL("no answer"); });
  REQUIRE(a.wait_links({}));
  endpoint_config c;
  c.cluster_name = "test";
  c.node_name = "b";
  c.inc = {1'000'000, 1};
  c.seeds = {a.address()};
  auto again = start_endpoint(b.system(), c);
  REQUIRE(!again.problem);
  CHECK(a.wait_links({"b"}));
  compat::request(self, again.endpoint, 60s, stop_endpoint{})
      .receive([] {}, [](caf::error&) { FAIL("no answer"); });
}

TEST_CASE("messages from a process without a link are counted and change nothing") {
  node a{"a", {}};
  node b{"b", {a.address()}};
  REQUIRE(a.wait_links({"b"}));
  REQUIRE(b.wait_links({"a"}));
  {
    node stranger{"s", {}};
    const auto where = parse_address(a.address()).value();
    dial_how how;
    how.ours = {compat::caf_release(), to_string(stranger.system().node()), "s", {1, 1},
                basp_version()};
    const auto found = dial(where, how);
    REQUIRE(found.connection != nullptr);
    caf::scoped_actor self{stranger.system()};
    caf::actor there;
    auto guard = std::make_shared<connection_guard>();
    guard->rules =
        std::make_shared<const basp_rules>(make_basp_rules(stranger.system(), stranger.endpoint()));
    compat::request(self, stranger.links(), 60s,
                    connect_message(stranger.system(), *found.connection, where.port, guard))
        .receive([&](const caf::node_id&, const caf::strong_actor_ptr& x,
                     const std::set<std::string>&) { there = caf::actor_cast<caf::actor>(x); },
                 [](caf::error&) {});
    REQUIRE(there);
    compat::send(self, there, std::string{});
    for (int kind = 0; kind < 256; ++kind)
      for (std::size_t size : {0u, 1u, 30u})
        compat::send(self, there, static_cast<char>(kind) + std::string(size, '\xff'));
    compat::send(self, there, 42);
    compat::send(self, there, caf::error{caf::sec::invalid_argument});
    // CAF does not deliver messages that only the own process may send
    compat::send(self, there, stop_endpoint{});
    compat::send(self, there, block_peer{"b", true, true});
    compat::send(self, there, std::string{"f"});
    for (int i = 0; i < 1000 && a.stats().dropped_unknown < 700; ++i)
      std::this_thread::sleep_for(20ms);
    CHECK(a.stats().dropped_unknown >= 700);
  }
  b.send("a", "still serving");
  CHECK(a.wait_frames(1));
  a.send("b", "still serving");
  CHECK(b.wait_frames(1));
  CHECK(a.seen().copy().peer_downs == 0);
}

TEST_CASE("links leave the port that CAF publishes for automatic connections") {
  init_types();
  caf::actor_system_config config;
  REQUIRE(!load(config));
  compat::set_config(config, compat::config_key("middleman.enable-automatic-connections"), true);
  caf::actor_system system{config};
#if ROLLCALL_CAF_0
  const auto server = caf::actor_cast<caf::actor>(system.registry().get(caf::atom("ConfigServ")));
#else
  const auto server = caf::actor_cast<caf::actor>(system.registry().get("ConfigServ"));
#endif
  caf::scoped_actor self{system};
  const auto published = [&] {
    std::string result;
    compat::request(
        self, server, 60s,
        caf::make_message(caf::get_atom_v, std::string{"basp.default-connectivity-tcp"}))
        .receive([&](const std::string&, const caf::message& x) { result = to_string(x); },
                 [](const caf::error& e) { FAIL(to_string(e)); });
    return result;
  };
  const auto empty = to_string(caf::message{});
  auto before = empty, after = empty;
  for (int i = 0; i < 6000 && before == empty; ++i, std::this_thread::sleep_for(10ms))
    before = published();
  CHECK(before != empty);
  const auto links = start_links(system, network_executor::start(system));
  // Once it has answered, with an error, it has started.
  compat::request(self, links, 60s, unpublish_message(self->address(), 1))
      .receive([] {}, [](const caf::error&) {});
  for (int i = 0; i < 6000 && after != before; ++i, std::this_thread::sleep_for(10ms))
    after = published();
  CHECK(after == before);
  end_links(links);
}
