// The system calls that differ between platforms. A build with ROLLCALL_PORTABLE tests the other
// branch.
#include "base/platform.hpp"

#include "test/catch.hpp"

#include <fcntl.h>
#include <netinet/in.h>
#include <poll.h>

using namespace rollcall;

namespace {

bool polls_readable(int fd, int timeout_ms) {
  pollfd entry{fd, POLLIN, 0};
  return ::poll(&entry, 1, timeout_ms) == 1;
}

void check_descriptor_flags(int fd) {
  REQUIRE(fd >= 0);
  CHECK((::fcntl(fd, F_GETFD) & FD_CLOEXEC) != 0);
  CHECK((::fcntl(fd, F_GETFL) & O_NONBLOCK) != 0);
}

} // namespace

TEST_CASE("every descriptor is non-blocking and closed on exec") {
  const auto listener = platform::open_socket(AF_INET, 0);
  const auto client = platform::open_socket(AF_INET, 0);
  sockaddr_in where{};
  where.sin_family = AF_INET;
  where.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  auto* address = reinterpret_cast<sockaddr*>(&where);
  socklen_t size = sizeof where;
  REQUIRE(::bind(listener.get(), address, size) == 0);
  REQUIRE(::listen(listener.get(), 1) == 0);
  REQUIRE(::getsockname(listener.get(), address, &size) == 0);
  static_cast<void>(::connect(client.get(), address, size));
  REQUIRE(polls_readable(listener.get(), 60'000));
  sockaddr_storage from{};
  size = sizeof from;
  const auto accepted = platform::accept_connection(listener.get(), from, size);
  const auto pair = platform::open_socket_pair();
  const platform::wakeup alarm;
  for (const int fd : {listener.get(), client.get(), accepted.get(), pair.first.get(),
                       pair.second.get(), alarm.fd()})
    check_descriptor_flags(fd);
  CHECK(platform::is_path_dead(accepted.get(), std::chrono::hours{1}) != true);
}

TEST_CASE("a wakeup is readable from any number of signals until one reset") {
  const platform::wakeup alarm;
  CHECK_FALSE(polls_readable(alarm.fd(), 0));
  for (int i = 0; i < 1000; ++i) alarm.signal();
  CHECK(polls_readable(alarm.fd(), 0));
  alarm.reset();
  CHECK_FALSE(polls_readable(alarm.fd(), 0));
}
