// What the gate, the dialer and the endpoint do when handshakes pile up or hang.
#include "base/platform.hpp"
#include "cluster/caf/gate.hpp"
#include "cluster/caf/middleman.hpp"
#include "test/cluster/caf/certs.hpp"
#include "test/cluster/caf/node.hpp"
#include "test/cluster/caf/raw.hpp"
#include "test/support/catch.hpp"
#include "test/support/eventually.hpp"

#include <atomic>
#include <fcntl.h>
#include <limits>
#include <poll.h>

namespace rollcall::cluster::test {
namespace {

/// A gate with TLS whose thread stops at each refusal, until the test lets it go on.
struct stepped_gate {
  stepped_gate() {
    gate_setup setup;
    setup.tls = tls;
    setup.greeting_timeout = std::chrono::minutes{10};
    setup.warned = [](const std::string&) {};
    setup.refused = [this](const gate_refusal&) {
      const int number = ++refusals;
      static_cast<void>(polling::eventually([&] { return number < stop_at; }));
    };
    entry = std::make_unique<gate>(std::move(setup));
    where = "127.0.0.1:" + std::to_string(entry->open("127.0.0.1", 0).port);
  }
  ~stepped_gate() { stop_at = std::numeric_limits<int>::max(); }

  void run_to_refusal(int number) {
    stop_at = number;
    REQUIRE(polling::eventually([&] { return refusals == number; }));
  }
  const raw_tcp& connect(const std::string& bytes) {
    callers.push_back(std::make_unique<raw_tcp>(where));
    if (!bytes.empty()) callers.back()->send(bytes);
    return *callers.back();
  }
  /// Requires a stopped gate.
  const raw_tcp& begin_tls() {
    const auto& caller = connect({});
    const int flags = ::fcntl(caller.fd(), F_GETFL);
    ::fcntl(caller.fd(), F_SETFL, flags | O_NONBLOCK);
    tls_session session{*tls->current(), caller.fd(), tls_role::client};
    REQUIRE(session.handshake() == tls_session::result::want_read);
    ::fcntl(caller.fd(), F_SETFL, flags);
    return caller;
  }

  const std::string garbage = "This is neither TLS nor the ticket of a relay.";
  certs made;
  std::shared_ptr<tls_source> tls = std::make_shared<tls_source>(made.make("a"), "a");
  std::atomic<int> refusals{0};
  std::atomic<int> stop_at{1};
  std::vector<std::unique_ptr<raw_tcp>> callers;
  std::unique_ptr<gate> entry;
  std::string where;
};

} // namespace

TEST_CASE_METHOD(stepped_gate, "the gate does no TLS work for a caller that has hung up") {
  if (platform::peer_closed_event() == 0) return;
  connect(garbage);
  run_to_refusal(1);
  const auto& caller = begin_tls();
  ::shutdown(caller.fd(), SHUT_WR);
  connect(garbage);
  run_to_refusal(2);
  CHECK(caller.all_from_there().empty());
}

TEST_CASE_METHOD(stepped_gate, "the gate serves earlier callers between two new TLS handshakes") {
  const auto& earlier = connect({});
  connect(garbage);
  run_to_refusal(1);
  connect(garbage);
  begin_tls();
  const auto& last = begin_tls();
  run_to_refusal(2); // The gate is now in the middle of its backlog.
  earlier.send(garbage);
  run_to_refusal(3);
  pollfd response{last.fd(), POLLIN, 0};
  CHECK(::poll(&response, 1, 0) == 0);
}

TEST_CASE("all threads of a dialer but one exit after a burst of dials") {
  constexpr int burst = 8;
  const mute_listener listener;
  const auto token = std::make_shared<std::atomic<int>>(0);
  dial_how how;
  how.connect_timeout = how.greeting_timeout = std::chrono::minutes{10};
  dialer out{burst, 1};
  std::vector<descriptor> accepted;
  for (int i = 0; i < burst; ++i) {
    out.ask(parse_address(listener.address()).value(), std::make_shared<dial_how>(how),
            [&token](const dialer::outcome&) {
              thread_local const auto held_until_exit = token;
              ++*held_until_exit;
            });
    accepted.emplace_back(listener.accept_for(std::chrono::minutes{1}));
  }
  accepted.clear();
  CHECK(polling::eventually([&] { return *token == burst && token.use_count() == 2; }));
}

TEST_CASE("a seed that hangs after its preamble has not refused the node") {
  gate_setup setup;
  setup.ours = {compat::caf_release(), "the ID of the seed", "seed", {1, 1}, basp_version()};
  setup.greeting_timeout = std::chrono::seconds{2}; // This spans a heartbeat of CAF.
  std::vector<std::unique_ptr<tcp_connection>> unread;
  setup.admitted = [&](std::unique_ptr<tcp_connection> one) { unread.push_back(std::move(one)); };
  setup.refused = [](const gate_refusal&) {};
  gate seed{setup};
  node a{"a",
         {"127.0.0.1:" + std::to_string(seed.open("127.0.0.1", 0).port)},
         [&](endpoint_config& config) { config.timeouts.handshake = setup.greeting_timeout; }};
  peer_contact contact;
  REQUIRE(polling::eventually([&] {
    contact = a.peers().contacts.at(0);
    return contact.reason.starts_with("it is a rollcall node");
  }));
  CHECK_FALSE(contact.has_responded);
}

} // namespace rollcall::cluster::test
