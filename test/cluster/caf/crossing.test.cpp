// Two nodes dial each other at the same moment. CAF then has two connections: each node
// sends over its own one, and does not know the sender of messages on the other. The test
// produces this case on purpose, below the mesh.
#include "cluster/caf/dialer.hpp"
#include "cluster/caf/middleman.hpp"
#include "cluster/caf/open_connections.hpp"
#include "test/support/catch.hpp"
#include "test/cluster/caf/node.hpp"
#include "test/cluster/caf/raw.hpp"
#include "test/support/eventually.hpp"

#include <algorithm>
#include <optional>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

using namespace rollcall::cluster;
using namespace rollcall::cluster::test;
using namespace std::chrono_literals;

namespace {

/// A proxy in front of a node, for one connection. From the client it forwards only the
/// first `first` bytes until `let_go` is called; it forwards everything from the node.
class slow_ear {
public:
  slow_ear(const std::string& node, std::size_t first) : to_(node), first_(first) {}
  ~slow_ear() {
    stop_ = true;
    thread_.join();
  }
  slow_ear(const slow_ear&) = delete;
  slow_ear& operator=(const slow_ear&) = delete;

  std::string address() const { return listener_.address(); }
  void let_go() { held_ = false; }

private:
  void run() {
    const int from = listener_.accept_for(60s);
    if (from < 0) return;
    bool open = true;
    while (open && !stop_) {
      const bool listens = !held_ || first_ > 0;
      pollfd x[] = {{to_.fd(), POLLIN, 0}, {listens ? from : -1, POLLIN, 0}};
      if (::poll(x, 2, 20) <= 0) continue;
      if (x[0].revents != 0) open = move(to_.fd(), from, sizeof buffer_) > 0;
      if (open && x[1].revents != 0) {
        const auto n = move(from, to_.fd(), held_ ? first_ : sizeof buffer_);
        open = n > 0;
        first_ -= std::min(first_, static_cast<std::size_t>(std::max<ssize_t>(n, 0)));
      }
    }
    ::shutdown(to_.fd(), SHUT_RDWR);
    ::close(from);
  }

  ssize_t move(int from, int to, std::size_t most) {
    const auto n = ::recv(from, buffer_, std::min(most, sizeof buffer_), 0);
    if (n <= 0) return 0;
    return ::send(to, buffer_, static_cast<std::size_t>(n), MSG_NOSIGNAL);
  }

  mute_listener listener_;
  raw_tcp to_;
  std::size_t first_;
  std::atomic<bool> held_{true}, stop_{false};
  char buffer_[4096];
  std::thread thread_{[this] { run(); }};
};

preamble preamble_of(node& x, const std::string& name) {
  return {rollcall::compat::caf_release(), to_string(x.system().node()), name, {1, 1},
          basp_version()};
}

std::shared_ptr<const connection_guard> guard_of(node& x) {
  auto guard = std::make_shared<connection_guard>();
  guard->rules = std::make_shared<const basp_rules>(make_basp_rules(x.system(), x.endpoint()));
  return guard;
}

std::unique_ptr<tcp_connection> dialed(const preamble& ours, const std::string& where) {
  dial_how how;
  how.ours = ours;
  auto x = dial(rollcall::parse_address(where).value(), how);
  REQUIRE(x.connection != nullptr);
  auto out = std::make_unique<tcp_connection>();
  std::swap(out->fd, x.connection->fd);
  out->state = x.connection->state;
  return out;
}

/// Counts the descriptors of this process whose connections are shut down in both directions.
std::size_t dead_sockets() {
  std::vector<pollfd> all;
  for (int fd = 3; fd < 1024; ++fd) all.push_back({fd, 0, 0});
  ::poll(all.data(), all.size(), 0);
  return static_cast<std::size_t>(
      std::ranges::count_if(all, [](const pollfd& x) { return (x.revents & POLLHUP) != 0; }));
}

struct socketless_connection : connection_state {
  socketless_connection() : connection_state(std::chrono::steady_clock::time_point{}) {}
};

} // namespace

TEST_CASE("a peer whose connections stall holds up only one dial") {
  const std::string own_name = GENERATE("a", "c");
  const auto defers = own_name == "a" ? mesh::dial_turn::wait : mesh::dial_turn::yield;
  open_connections all{own_name, {}, 5s, 17s};
  const auto open = [&](bool is_dialed) {
    auto result = std::make_shared<socketless_connection>();
    result->belongs_to("b", "1", nullptr, {}, is_dialed);
    open_connections::list replaced;
    REQUIRE_FALSE(all.add(result, replaced));
    return result;
  };
  const auto stalled = open(false);
  const auto ours = open(true);
  CHECK(all.turn_of(*ours) == defers);
  const auto also_stalled = open(false);
  CHECK(all.turn_of(*ours) == defers);
  stalled->closed();
  CHECK(all.turn_of(*ours) == mesh::dial_turn::proceed);
  const auto our_next = open(true);
  CHECK(all.turn_of(*our_next) == mesh::dial_turn::proceed);
  all.link_up(1, "1"); // After a link, the peer has a new chance.
  CHECK(all.turn_of(*our_next) == defers);
}

TEST_CASE("connections that crossed are closed on both sides, and the link is made anew") {
  const auto dead_before = dead_sockets();
  const auto later = mute_listener{}.close();
  const auto slowly = [](endpoint_config& x) { x.mesh.backoff = {4s, 4s}; };
  node a{"a", {later}, slowly};
  REQUIRE(a.wait_refusal(rollcall::errc::unreachable, "")); // the next dial is 2 s later, or more
  node b{"b", {}, [&](endpoint_config& x) {
           slowly(x);
           x.listen = later;
         }};
  REQUIRE(!b.problem());
  const auto of_a = preamble_of(a, "a"), of_b = preamble_of(b, "b");
  std::optional<slow_ear> to_a{std::in_place, a.address(), encode(of_b).size()};
  std::optional<slow_ear> to_b{std::in_place, b.address(), encode(of_a).size()};
  auto there = dialed(of_a, to_b->address()), back = dialed(of_b, to_a->address());
  const auto port = [](const node& x) { return rollcall::parse_address(x.address()).value().port; };
  // Both nodes must have a connection before either learns that the other one dials.
  {
    caf::scoped_actor one{a.system()}, two{b.system()};
    const auto connect = [](auto& self, node& from, tcp_connection& x, std::uint16_t to) {
      rollcall::compat::request(self, from.links(), 60s,
                                connect_message(from.system(), x, to, guard_of(from)))
          .receive([](const caf::node_id&, const caf::strong_actor_ptr& who,
                      const std::set<std::string>&) { CHECK(who != nullptr); },
                   [](const caf::error& e) { FAIL_CHECK(to_string(e)); });
    };
    connect(one, a, *there, port(b));
    connect(two, b, *back, port(a));
  }
  to_a->let_go();
  to_b->let_go();
  CHECK(a.wait_links({"b"}));
  CHECK(b.wait_links({"a"}));
  a.send("b", "hello");
  CHECK(b.wait_frames(1));
  b.send("a", "hello");
  CHECK(a.wait_frames(1));
  CHECK(a.stats().handshakes_refused + b.stats().handshakes_refused == 0);
  to_a.reset();
  to_b.reset();
  CHECK(polling::eventually([&] { return dead_sockets() <= dead_before; }));
}

TEST_CASE("a relayed connection that loses against a direct one is no rejection") {
  node a{"a", {}, [](endpoint_config& x) { x.timeouts.handshake = 10min; }};
  node b{"b", {}};
  auto of_b = preamble_of(b, "b");
  const auto direct = dialed(of_b, a.address());
  of_b.via = "c";
  const auto relayed = dialed(of_b, a.address());
  // The gate reports in order, so this rejection comes after any other.
  const raw_tcp stranger{a.address()};
  stranger.send("this is not the preamble of a node");
  REQUIRE(a.wait_refusal(rollcall::errc::bad_frame, ""));
  CHECK(a.stats().handshakes_refused == 1);
}
