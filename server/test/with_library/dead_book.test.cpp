// A lost link is restored soon although the nodes have very many other addresses to dial and names
// to look up. Hidden, since it needs a network namespace of its own: see name_server.hpp.
#include "test/support/catch.hpp"
#include "test/cluster/caf/member.hpp"
#include "test/process/harness.hpp"
#include "test/process/name_server.hpp"
#include "test/support/relay.hpp"

#include <boost/json/array.hpp>

#include <cstdlib>
#include <set>

using namespace rollcall::test;
using namespace std::chrono_literals;

namespace {

/// Listens at all of 127.0.0.0/8. With `full`, its queue of connections is full, so that dials time
/// out; otherwise connections are established, and nothing is sent.
class silent_port {
public:
  explicit silent_port(bool full) : fd_(::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0)) {
    sockaddr_in at{};
    at.sin_family = AF_INET;
    REQUIRE(::bind(fd_, reinterpret_cast<sockaddr*>(&at), sizeof at) == 0);
    REQUIRE(::listen(fd_, full ? 0 : 4096) == 0);
    socklen_t size = sizeof at;
    REQUIRE(::getsockname(fd_, reinterpret_cast<sockaddr*>(&at), &size) == 0);
    port_ = ntohs(at.sin_port);
    at.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    for (int i = 0; full && i < 3; ++i) {
      fill_.push_back(::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
      static_cast<void>(::connect(fill_.back(), reinterpret_cast<sockaddr*>(&at), sizeof at));
    }
  }
  ~silent_port() {
    ::close(fd_);
    for (const int fd : fill_) ::close(fd);
  }
  silent_port(const silent_port&) = delete;
  silent_port& operator=(const silent_port&) = delete;

  std::string address(int i) const {
    return "127.1." + std::to_string(i / 200) + "." + std::to_string(1 + i % 200) + ":"
           + std::to_string(port_);
  }

private:
  int fd_;
  std::uint16_t port_ = 0;
  std::vector<int> fill_;
};

bool has_link(node& x, const std::string& name) {
  const auto answer = x.ask(R"({"op":"peers"})");
  for (const auto& p : answer.at("peers").as_array())
    if (text(p.as_object(), "name") == name) return text(p.as_object(), "state") == "up";
  return false;
}

int link_counter(node& x, const char* name) {
  return x.ask(R"({"op":"stats"})").at("links").at(name).to_number<int>();
}

bool has_failed_to_dial(node& x, const std::set<std::string>& addresses) {
  const auto answer = x.ask(R"({"op":"peers"})");
  for (const auto& p : answer.at("peers").as_array())
    if (p.as_object().contains("reason") && addresses.contains(text(p.as_object(), "address")))
      return true;
  return false;
}

} // namespace

TEST_CASE("a link lost for a second is soon back, despite 1,000 dead addresses, 40 silent "
          "seeds and a name server that does not answer",
          "[.slow-dns]") {
  if (!own_name_server_possible()) return;
  mute_name_server dns;
  const silent_port dead{true}, mute{false};
  const auto port_a = free_port(), port_b = free_port();
  relay to_a{port_a}, to_b{port_b};
  std::vector<std::string> seeds;
  for (int i = 0; i < 40; ++i) seeds.push_back(mute.address(i));
  for (int i = 0; i < 10; ++i) seeds.push_back("n" + std::to_string(i) + ".example:4369");
  const auto listen = [](std::uint16_t port) { return "127.0.0.1:" + std::to_string(port); };
  node a({.name = "a",
          .seeds = seeds,
          .listen = listen(port_a),
          .more = {"--advertise", to_a.address()}});
  seeds.push_back(to_a.address());
  node b({.name = "b",
          .seeds = seeds,
          .listen = listen(port_b),
          .more = {"--advertise", to_b.address()}});
  const auto linked = [&] { return has_link(a, "b") && has_link(b, "a"); };
  REQUIRE(eventually(linked));
  member::identity talker{.name = "talker"};
  for (int i = 0; i < 1000; ++i) talker.pods.push_back(dead.address(i));
  for (const auto port : {port_a, port_b}) {
    member x{listen(port), talker};
    REQUIRE(x.join());
  }
  for (auto* x : {&a, &b})
    REQUIRE(eventually(
        [&] { return x->ask(R"({"op":"peers"})").at("peers").as_array().size() > 1000; }));
  const std::set<std::string> gossiped(talker.pods.begin(), talker.pods.end());
  for (auto* x : {&a, &b}) REQUIRE(eventually([&] { return has_failed_to_dial(*x, gossiped); }));
  REQUIRE(linked());
  CHECK(dns.asked() > 0);
  to_a.cut();
  to_b.cut();
  REQUIRE(eventually([&] { return !has_link(a, "b") && !has_link(b, "a"); }));
  REQUIRE(always([&] { return !linked(); }, 1s));
  const int dials = link_counter(a, "dials");
  to_a.heal();
  to_b.heal();
  REQUIRE(eventually(linked));
  // The peer does not queue behind the dead addresses. Other dials go on, some dozens at a time.
  CHECK(link_counter(a, "dials") - dials < 200);
}
