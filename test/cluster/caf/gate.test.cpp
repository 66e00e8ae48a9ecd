// The gate: connections that do not finish their handshake or are no node of the cluster, and
// nodes that CAF cannot tell apart. Also dials to addresses that do not answer.
#include "cluster/caf/gate.hpp"
#include "cluster/caf/middleman.hpp"
#include "cluster/wire/preamble.hpp"
#include "test/support/catch.hpp"
#include "test/cluster/caf/certs.hpp"
#include "test/cluster/caf/node.hpp"
#include "test/cluster/caf/raw.hpp"
#include "test/support/eventually.hpp"

#include <caf/io/middleman.hpp>
#include <caf/io/network/multiplexer.hpp>

#include <future>
#include <sys/socket.h>
#include <unistd.h>

using namespace rollcall;
using namespace rollcall::cluster;
using namespace rollcall::cluster::test;
using namespace std::chrono_literals;

namespace {

preamble stranger(const std::string& name = "s") {
  return {compat::caf_release(), "no id of any CAF here", name, {77, 7}, basp_version()};
}

using polling::eventually;

/// Sends these bytes on each connection, and nothing else.
class false_node {
public:
  explicit false_node(std::string says) : says_(std::move(says)), thread_([this] { run(); }) {}
  ~false_node() {
    stop_ = true;
    thread_.join();
  }
  std::string address() const { return listener_.address(); }

private:
  void run() {
    std::vector<int> taken;
    while (!stop_) {
      const int fd = listener_.accept_for(50ms);
      if (fd < 0) continue;
      [[maybe_unused]] const auto n = ::send(fd, says_.data(), says_.size(), MSG_NOSIGNAL);
      taken.push_back(fd);
    }
    for (const int fd : taken) ::close(fd);
  }

  mute_listener listener_;
  std::string says_;
  std::atomic<bool> stop_{false};
  std::thread thread_;
};

} // namespace

TEST_CASE("a connection that does not finish its handshake is dropped, over TCP and over TLS") {
  certs made;
  for (const bool tls : {false, true}) {
    node a{"a", {}, [&](endpoint_config& c) {
             if (tls) c.identity = made.make("a");
             c.timeouts.handshake = 1s;
           }};
    raw_tcp mute{a.address()};
    raw_tcp slow{a.address()};
    slow.send(tls ? std::string{"\x16\x03\x01\x02"} : std::string{"ROLLC"});
    CHECK(mute.all_from_there() != "did not close");
    CHECK(slow.all_from_there() != "did not close");
    CHECK(a.wait_refusal(errc::unreachable, "did not finish"));
    node b{"b", {a.address()}, [&](endpoint_config& c) {
             if (tls) c.identity = made.make("b");
           }};
    CHECK(a.wait_links({"b"}));
  }
}

TEST_CASE("a connection that sends a valid preamble and nothing after it is dropped, too") {
  node a{"a", {}, [](endpoint_config& c) { c.timeouts.handshake = 1s; }};
  raw_tcp half{a.address()};
  half.send(encode(stranger()));
  const auto answer = half.all_from_there();
  CHECK(answer.substr(0, 8) == "ROLLCALL");
  CHECK(a.wait_refusal(errc::unreachable, "sent nothing"));
}

TEST_CASE("a stop closes a connection that CAF has not taken yet, and does not wait for it") {
  const auto has_waited = std::make_shared<std::atomic<bool>>();
  node a{"a", {}, [&](endpoint_config& c) {
           c.timeouts.handshake = 10min;
           c.slow_end = [has_waited](const std::string&) { *has_waited = true; };
         }};
  std::promise<void> unblock;
  const auto is_blocked = std::make_shared<std::atomic<bool>>();
  a.system().middleman().backend().post([is_blocked, until = unblock.get_future().share()] {
    *is_blocked = true;
    until.wait();
  });
  REQUIRE(eventually([&] { return is_blocked->load(); }));
  const raw_tcp late{a.address()};
  late.send(encode(stranger()));
  const raw_tcp wrong{a.address()}; // The gate refuses it after it has admitted the other one.
  wrong.send(std::string(100, 'x'));
  CHECK(a.wait_refusal(errc::bad_frame, "does not answer like"));
  compat::anon_send(a.endpoint(), stop_endpoint{});
  CHECK(late.all_from_there() != "did not close");
  CHECK_FALSE(*has_waited);
  unblock.set_value();
}

TEST_CASE("the number of unfinished connections is limited: the oldest is dropped") {
  node a{"a", {}, [](endpoint_config& c) {
           c.limits.max_unfinished = 8;
           c.timeouts.handshake = 10min;
         }};
  std::vector<std::unique_ptr<raw_tcp>> many;
  const auto come = [&](int n) {
    for (int i = 0; i < n; ++i) many.push_back(std::make_unique<raw_tcp>(a.address()));
  };
  const auto are_gone = [&](std::size_t n) {
    return eventually([&] {
      return std::all_of(many.begin(), many.begin() + static_cast<std::ptrdiff_t>(n),
                         [](const auto& x) { return x->is_closed(); });
    });
  };
  come(6);
  // Some connections reach CAF and send nothing there. Their age counts from the time when they
  // were accepted, not from when they reached CAF.
  for (const std::size_t i : {4u, 2u, 0u}) {
    many[i]->send(encode(stranger()));
    std::this_thread::sleep_for(50ms);
  }
  come(4);
  CHECK(are_gone(2));
  for (int i = 0; i < 10; ++i) {
    come(1);
    if (i % 2 == 0) many.back()->send(encode(stranger()));
  }
  CHECK(are_gone(12));
  CHECK(std::count_if(many.begin(), many.end(), [](const auto& x) { return x->is_closed(); })
        == 12);
  CHECK(a.wait_refusal(errc::limit_reached, "more than 8"));
  node b{"b", {a.address()}}; // a member still gets in
  CHECK(a.wait_links({"b"}));
}

TEST_CASE("connections without a valid preamble do not reach CAF") {
  node a{"a", {}};
  node b{"b", {a.address()}};
  REQUIRE(a.wait_links({"b"}));
  REQUIRE(b.wait_links({"a"})); // b may have the link a moment later
  for (const auto& words : {std::string{"GET / HTTP/1.0\r\n\r\n"}, std::string(4096, '\0'),
                            std::string(4096, '\xff'), "ROLLCALL" + std::string(4, '\xff'),
                            encode(stranger()).substr(0, 12) + std::string(200, 'x')}) {
    raw_tcp visit{a.address()};
    visit.send(words);
    CHECK(visit.all_from_there() != "did not close");
  }
  CHECK(a.wait_refusal(errc::bad_frame, "does not answer like"));
  CHECK(a.seen().copy().peer_downs == 0);
  b.send("a", "still serving");
  CHECK(a.wait_frames(1));
}

TEST_CASE("a node built with another release of CAF is refused, whichever side dials") {
  auto other = stranger("other");
  other.caf = "9.9";
  other.basp = 99;
  node a{"a", {}};
  raw_tcp visit{a.address()};
  visit.send(encode(other));
  CHECK(visit.all_from_there().substr(0, 8) == "ROLLCALL"); // so it can report the mismatch, too
  CHECK(a.wait_refusal(errc::version_mismatch, "other is built with CAF 9.9"));
  false_node there{encode(other)};
  node b{"b", {there.address()}};
  CHECK(b.wait_refusal(errc::version_mismatch, "with the same CAF series"));
}

TEST_CASE("a node with our own CAF node id is refused, whichever side dials") {
  auto twin = stranger("twin");
  node a{"a", {}};
  twin.caf_node = to_string(a.system().node());
  raw_tcp visit{a.address()};
  visit.send(encode(twin));
  CHECK(a.wait_refusal(errc::unreachable, "docker run --init")); // the reason says what to do
  visit.all_from_there();

  mute_listener there;
  node b{"b", {there.address()}};
  twin.caf_node = to_string(b.system().node());
  const int fd = there.accept_for(60s);
  REQUIRE(fd >= 0);
  const auto bytes = encode(twin);
  CHECK(::send(fd, bytes.data(), bytes.size(), MSG_NOSIGNAL)
        == static_cast<::ssize_t>(bytes.size()));
  CHECK(b.wait_refusal(errc::unreachable, "docker run --init"));
  ::close(fd);
}

TEST_CASE("a node that allows plain TCP beyond loopback warns at every start") {
  node a{"a", {}, [](endpoint_config& c) { c.insecure_plain_tcp = true; }};
  CHECK(a.wait_event(cluster_event_kind::warning));
}

TEST_CASE("addresses that drop packets, stay silent or close connections delay no link") {
  // All of these dials hang for as long as the test takes.
  const auto patient = [](endpoint_config& c) {
    c.timeouts.connect = 10min;
    c.timeouts.handshake = 10min;
  };
  mute_listener hole{0}; // its backlog is full, so the kernel drops other attempts
  raw_tcp filler{hole.address()};
  mute_listener mute;
  closing_listener closes;
  node a{"a", {hole.address(), mute.address(), closes.address()}, patient};
  node b{"b", {a.address()}};
  REQUIRE(a.wait_links({"b"}));
  REQUIRE(b.wait_links({"a"}));
  const auto state = [&](const std::string& address) {
    for (const auto& p : a.peers().peers)
      if (p.address == address) return std::string{to_string(p.state)};
    return std::string{"unknown"};
  };
  REQUIRE(eventually(
      [&] { return state(hole.address()) == "dialing" && state(mute.address()) == "dialing"; }));
  auto longest = 0ms;
  for (std::size_t i = 1; i <= 100; ++i) {
    const auto start = std::chrono::steady_clock::now();
    a.send("b", "beat");
    REQUIRE(b.wait_frames(i));
    longest = std::max(longest, std::chrono::duration_cast<std::chrono::milliseconds>(
                                    std::chrono::steady_clock::now() - start));
    std::this_thread::sleep_for(10ms);
  }
  WARN("longest delivery while two dials hang: " << longest.count() << " ms");
  CHECK(state(hole.address()) == "dialing");
  CHECK(state(mute.address()) == "dialing");
  CHECK(a.wait_refusal(errc::unreachable, "closes them at once"));
  node c{"c", {a.address()}}; // new links still come up
  CHECK(a.wait_links({"b", "c"}));
  a.stop();
  CHECK(a.answered_stop());
}

TEST_CASE("the port of a gate is free when close has returned") {
  std::uint16_t port = 0;
  for (int i = 0; i < 200; ++i) {
    gate x{gate_setup{}};
    const auto opened = x.open("127.0.0.1", port);
    REQUIRE(opened.problem.message == "");
    port = opened.port;
    x.close();
  }
}
