// The proxy between the nodes knows which of them it joins: the harness relies on that to find
// links that pass beside it, where no fault would reach them.
#include "test/support/proxy.hpp"

#include "base/descriptor.hpp"
#include "test/support/catch.hpp"
#include "test/support/eventually.hpp"

#include <arpa/inet.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <thread>
#include <unistd.h>

using namespace rollcall;
using namespace std::chrono_literals;

namespace {

sockaddr_in loopback(std::uint16_t port) {
  sockaddr_in where{};
  where.sin_family = AF_INET;
  where.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  where.sin_port = htons(port);
  return where;
}

std::uint16_t port_in(const std::string& address) {
  return static_cast<std::uint16_t>(std::stoul(address.substr(address.rfind(':') + 1)));
}

using polling::eventually;

} // namespace

TEST_CASE("the proxy joins two nodes while a connection between them passes through it") {
  const descriptor listener{::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0)};
  auto where = loopback(0);
  auto size = socklen_t{sizeof where};
  auto* const any = reinterpret_cast<sockaddr*>(&where);
  REQUIRE(::bind(listener.get(), any, size) == 0);
  REQUIRE(::listen(listener.get(), 4) == 0);
  REQUIRE(::getsockname(listener.get(), any, &size) == 0);

  // This process is node 0, and listens for node 1. The third node has no process.
  faults::proxy between{3, [](int node) { return node == 0 ? ::getpid() : 0; }, 1};
  REQUIRE(between.failure().empty());
  between.set_target(1, ntohs(where.sin_port));
  CHECK_FALSE(between.joins(0, 1));

  descriptor ours{::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0)};
  where = loopback(port_in(between.address(1)));
  REQUIRE(::connect(ours.get(), any, size) == 0);
  CHECK(eventually([&] { return between.joins(0, 1); }));
  CHECK(between.joins(1, 0));
  CHECK_FALSE(between.joins(0, 2));
  ours.close();
  CHECK(eventually([&] { return !between.joins(0, 1); }));
}
