// Links that a third node passes on: between real nodes, and what the go-between refuses.
#include "cluster/caf/passages.hpp"

#include "base/descriptor.hpp"
#include "cluster/caf/gate.hpp"
#include "cluster/wire/preamble.hpp"
#include "test/cluster/caf/certs.hpp"
#include "test/cluster/caf/node.hpp"
#include "test/cluster/caf/raw.hpp"
#include "test/support/catch.hpp"
#include "test/support/eventually.hpp"
#include "test/support/relay.hpp"

#include <poll.h>
#include <sys/resource.h>
#include <sys/socket.h>

using namespace rollcall;
using namespace rollcall::cluster;
using namespace rollcall::cluster::test;
using namespace std::chrono_literals;

namespace {

/// A node that others reach only if its relay is healed. It can reach others itself.
class hidden_node {
public:
  hidden_node(const std::string& name, std::vector<std::string> seeds, const node::edit& more = {})
      : node_(name, std::move(seeds), [&](endpoint_config& x) {
          x.listen = "127.0.0.1:" + std::to_string(port_);
          x.advertise = way_.address();
          x.passages = true;
          if (more) more(x);
        }) {}
  node* operator->() { return &node_; }
  node& operator*() { return node_; }
  void heal() { way_.heal(); }

private:
  struct cut_relay : rollcall::test::relay {
    explicit cut_relay(std::uint16_t to) : relay(to) { cut(); }
  };
  std::uint16_t port_ = rollcall::test::free_port();
  cut_relay way_{port_};
  node node_;
};

const auto helps = [](endpoint_config& x) { x.passages = true; };

std::string via(node& x, const std::string& name) {
  for (const auto& p : x.peers().peers)
    if (p.name == name) return p.state == peer_state::up ? p.via : "not linked";
  return "unknown";
}

using polling::eventually;

/// Until it is heard, since a link may be replaced by a better one, and lose what is under way.
void say(node& from, const std::string& to, node& far, const std::string& text) {
  const auto heard = [&] {
    const auto all = far.seen().copy().frames;
    return !all.empty() && all.back().bytes == text;
  };
  for (int i = 0; i < 3000 && !heard(); ++i) {
    if (i % 100 == 0) from.send(to, text);
    std::this_thread::sleep_for(20ms);
  }
  REQUIRE(heard());
}

void talk(node& a, node& b) {
  say(a, "b", b, std::string(300'000, 'x'));
  say(b, "a", a, "answer");
  CHECK(a.seen().copy().frames.back().from == "b");
  // So that the next talk says something new.
  say(a, "b", b, "end");
  say(b, "a", a, "end");
}

/// Two connected sockets.
struct pair_of_sockets {
  descriptor near, far;
  pair_of_sockets() {
    int x[2] = {-1, -1};
    REQUIRE(::socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, x) == 0);
    near = descriptor{x[0]};
    far = descriptor{x[1]};
  }
};

/// Reads that many bytes, or until the other end closes.
std::string read_from(int fd, std::size_t most) {
  std::string result;
  char block[65536];
  while (result.size() < most) {
    pollfd x{fd, POLLIN, 0};
    if (::poll(&x, 1, 60'000) != 1) break;
    const auto n = ::recv(fd, block, std::min(sizeof block, most - result.size()), 0);
    if (n <= 0) break;
    result.append(block, static_cast<std::size_t>(n));
  }
  return result;
}

void write_to(int fd, std::string_view bytes) {
  while (!bytes.empty()) {
    pollfd x{fd, POLLOUT, 0};
    REQUIRE(::poll(&x, 1, 60'000) == 1);
    const auto n = ::send(fd, bytes.data(), bytes.size(), MSG_NOSIGNAL | MSG_DONTWAIT);
    REQUIRE(n > 0);
    bytes.remove_prefix(static_cast<std::size_t>(n));
  }
}

const auto nobody = [](const std::string&, const std::string&, const std::string&) {};

} // namespace

TEST_CASE(
    "nodes that cannot reach each other are linked through a third, until a direct way works") {
  certs made;
  const bool tls = GENERATE(false, true);
  INFO((tls ? "with TLS" : "plain TCP"));
  const auto shows = [&](const std::string& name) -> node::edit {
    if (!tls) return helps;
    return [x = made.make(name)](endpoint_config& c) {
      c.passages = true;
      c.identity = x;
    };
  };
  node c{"c", {}, shows("c")};
  hidden_node a{"a", {c.address()}, shows("a")}, b{"b", {c.address()}, shows("b")};
  REQUIRE(a->wait_links({"b", "c"}));
  REQUIRE(b->wait_links({"a", "c"}));
  CHECK(eventually([&] { return via(*a, "b") == "c" && via(*b, "a") == "c"; }));
  CHECK(via(*a, "c").empty());
  talk(*a, *b);
  CHECK(eventually([&] { return c.stats().passages == 1; })); // if both have asked, one is given up
  CHECK(c.stats().passage_bytes > 300'000);
  CHECK(eventually([&] { return a->stats().links_via == 1; }));

  a.heal();
  b.heal();
  REQUIRE(eventually([&] { return via(*a, "b").empty() && via(*b, "a").empty(); }));
  talk(*a, *b);
  CHECK(eventually([&] { return c.stats().passages == 0; }));
}

TEST_CASE("a go-between connects to a node that has relayed links turned off") {
  hidden_node b{"b", {}, [](endpoint_config& x) { x.passages = false; }};
  node c{"c", {b->address()}, helps};
  hidden_node a{"a", {c.address()}};
  REQUIRE(a->wait_links({"b", "c"}));
  REQUIRE(b->wait_links({"a", "c"}));
  CHECK(eventually([&] { return via(*a, "b") == "c"; }));
  talk(*a, *b);
}

TEST_CASE("if the go-between dies, another one takes its place") {
  auto c = std::make_unique<node>("c", std::vector<std::string>{}, helps);
  auto d = std::make_unique<node>("d", std::vector<std::string>{c->address()}, helps);
  hidden_node a{"a", {c->address()}}, b{"b", {c->address()}};
  REQUIRE(a->wait_links({"b", "c", "d"}));
  REQUIRE(b->wait_links({"a", "c", "d"}));
  std::string first;
  REQUIRE(eventually([&] { // if both have asked, the link is away while one passage is given up
    first = via(*a, "b");
    return (first == "c" || first == "d") && via(*b, "a") == first
           && c->stats().passages + d->stats().passages == 1;
  }));
  (first == "c" ? c : d)->crash();
  const std::string other = first == "c" ? "d" : "c";
  REQUIRE(eventually([&] { return via(*a, "b") == other; }));
  REQUIRE(b->wait_links({"a", other}));
  talk(*a, *b);
}

TEST_CASE("a connection with a ticket that was never given is closed, and reported") {
  node c{"c", {}, helps};
  raw_tcp stranger{c.address()};
  stranger.send(greet_with(std::string(ticket_size, 'x')));
  CHECK(stranger.all_from_there().empty()); // it is closed
  CHECK(c.wait_refusal(errc::unreachable, "ticket"));
  CHECK(c.stats().passages_refused == 1);
}

TEST_CASE("a ticket that arrives late is reported as a timeout") {
  node c{"c", {}, [](endpoint_config& x) { x.timeouts.handshake = 10min; }};
  const raw_tcp paused{c.address()};
  REQUIRE(read_from(paused.fd(), 1).size() == 1); // The node has stopped waiting for a ticket.
  paused.send(greet_with(std::string(ticket_size, 'x')));
  CHECK(c.wait_refusal(errc::unreachable, "ticket arrived too late"));
}

TEST_CASE("a connection that takes the place of another one needs no room of its own") {
  gate_setup how;
  how.ours.node = "a";
  how.limits.max_connections_per_node = 1;
  gate entry{std::move(how)};
  pair_of_sockets first, second, third;
  const auto to_b = [](const pair_of_sockets& x, std::string via) {
    auto state = std::make_shared<connection_state>(x.far.get());
    state->belongs_to("b", "the process of b", nullptr, std::move(via), true);
    return state;
  };
  const auto passed_on = to_b(first, "c"), direct = to_b(second, {}), another = to_b(third, {});
  REQUIRE_FALSE(entry.watch(passed_on));
  std::thread caf{[&] { // closes what was cut
    read_from(first.near.get(), 1);
    passed_on->closed();
  }};
  CHECK_FALSE(entry.watch(direct));
  if (!passed_on->is_closed()) passed_on->cut(); // else the thread waits if the check has failed
  caf.join();
  CHECK(entry.watch(another).code == errc::limit_reached);
}

TEST_CASE("passages: bytes pass both ways, and the end of either side reaches the other") {
  passages p{{}, nobody};
  mute_listener far;
  pair_of_sockets asker;
  const auto made = p.open("a", "b", parse_address(far.address()).value());
  REQUIRE(made.value().size() == ticket_size);
  REQUIRE(p.enter(asker.far.release(), *made));
  const descriptor b{far.accept_for(60s)};
  REQUIRE(b);
  const std::string large(3'000'000, 'y'); // more than all buffers on the way
  std::thread sender{[&] { write_to(asker.near.get(), large); }};
  const auto there = read_from(b.get(), large.size());
  sender.join();
  CHECK((there == large));
  write_to(b.get(), "back");
  CHECK(read_from(asker.near.get(), 4) == "back");
  CHECK(p.counts().bytes == large.size() + 4);

  ::shutdown(asker.near.get(), SHUT_WR);
  CHECK(read_from(b.get(), 1).empty());
  write_to(b.get(), "last"); // the other direction is still open
  CHECK(read_from(asker.near.get(), 4) == "last");
  ::shutdown(b.get(), SHUT_WR);
  CHECK(read_from(asker.near.get(), 1).empty());
  CHECK(eventually([&] { return p.counts().open == 0; }));
}

TEST_CASE("passages: a node that only connects to others is summoned when the asker has come") {
  std::mutex mutex;
  std::string summoned, ticket;
  passages p{{}, [&](const std::string& node, const std::string& asker, std::string x) {
               const std::lock_guard lock{mutex};
               summoned = asker + " waits for " + node;
               ticket = std::move(x);
             }};
  pair_of_sockets a, b;
  REQUIRE(p.enter(a.far.release(), p.open("a", "b", {}).value()));
  write_to(a.near.get(), "first");
  REQUIRE(eventually([&] {
    const std::lock_guard lock{mutex};
    return !ticket.empty();
  }));
  CHECK(summoned == "a waits for b");
  REQUIRE(p.enter(b.far.release(), ticket));
  CHECK(read_from(b.near.get(), 5) == "first");
  p.end_of("b");
  CHECK(read_from(a.near.get(), 1).empty());
  CHECK(read_from(b.near.get(), 1).empty());
}

TEST_CASE("passages: a ticket is used once and in time, and each node gets a limited number") {
  passage_limits few;
  few.most = 3;
  few.most_per_node = 2;
  passages p{few, nobody};
  const auto first = p.open("a", "b", {}), second = p.open("a", "b", {});
  CHECK(first.value() != second.value());
  CHECK(p.open("a", "b", {}).error_or({}).code == errc::limit_reached);
  CHECK(p.open("c", "b", {}));
  CHECK(p.open("d", "b", {}).error_or({}).code == errc::limit_reached);
  pair_of_sockets one, two, three, four;
  CHECK(p.enter(one.far.release(), *first));
  CHECK_FALSE(p.enter(two.far.release(), *first));
  CHECK(read_from(two.near.get(), 1).empty()); // closed
  CHECK_FALSE(p.enter(three.far.release(), ""));
  CHECK_FALSE(p.enter(four.far.release(), second->substr(1)));
  CHECK(p.open("a", "b", {}).error_or({}).code == errc::limit_reached);

  passage_limits short_life;
  short_life.ticket_life = 0ms;
  passages q{short_life, nobody};
  pair_of_sockets late;
  CHECK_FALSE(q.enter(late.far.release(), q.open("a", "b", {}).value()));
  CHECK(q.counts().refused == 1);
}

TEST_CASE("passages: a process without file descriptors refuses them, until it has some again") {
  rlimit usual{};
  REQUIRE(::getrlimit(RLIMIT_NOFILE, &usual) == 0);
  const auto allow = [&](rlim_t files) {
    const rlimit x{files, usual.rlim_max};
    REQUIRE(::setrlimit(RLIMIT_NOFILE, &x) == 0);
  };
  allow(0);
  passages p{{}, nobody};
  const auto refused = p.open("a", "b", {});
  allow(usual.rlim_cur);
  CHECK(refused.error_or({}).code == errc::limit_reached);
  CHECK(p.open("a", "b", {}));
}

TEST_CASE("a go-between that is silent takes no more room than other connections without a link") {
  mute_listener silent;
  gate_setup how;
  how.ours.node = "a";
  how.limits.max_unfinished = 2;
  how.greeting_timeout = 24h;
  how.refused = [](const gate_refusal&) {};
  gate entry{std::move(how)};
  REQUIRE_FALSE(entry.open("127.0.0.1", 0).problem);
  const auto where = parse_address(silent.address()).value();
  descriptor came[3];
  for (auto& x : came) {
    entry.fetch(where, std::string(ticket_size, 'x'));
    x = descriptor{silent.accept_for(60s)};
    REQUIRE(x);
    const auto greeting = read_from(x.get(), ticket_greeting_size);
    CHECK(looks_like_ticket(greeting) == ticket_sign::yes);
  }
  read_from(came[0].get(), 1'000'000); // until it makes room for the third
  char one = 0;
  CHECK(::recv(came[0].get(), &one, 1, MSG_DONTWAIT) == 0); // closed
}

TEST_CASE("passages: all connections are closed at the end, also those that wait") {
  pair_of_sockets a;
  {
    passages p{{}, nobody};
    REQUIRE(p.enter(a.far.release(), p.open("a", "b", {}).value()));
  }
  CHECK(read_from(a.near.get(), 1).empty());
}
