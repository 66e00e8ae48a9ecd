// The system calls that differ between platforms. A build with ROLLCALL_PORTABLE tests the other
// branch.
#include "base/platform.hpp"

#include "test/support/catch.hpp"

#include <cstdlib>
#include <fcntl.h>
#include <filesystem>
#include <fstream>
#include <map>
#include <netdb.h>
#include <netinet/in.h>
#include <poll.h>
#include <sched.h>
#include <thread>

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

TEST_CASE("a peer's socket has an owner only while a process has it") {
  using platform::socket_owner;
  const auto owner = GENERATE(&platform::owner_of_peer, &platform::owner_of_peer_in_proc);
  // The last client has an IPv6 socket, and the server an IPv4 one.
  const auto [listen_ip, dial_ip] = GENERATE(table<const char*, const char*>(
      {{"127.0.0.1", "127.0.0.1"}, {"::1", "::1"}, {"127.0.0.1", "::ffff:127.0.0.1"}}));
  CAPTURE(dial_ip);
  const auto resolve = [](const char* ip, const std::string& port) {
    addrinfo hints{};
    hints.ai_flags = AI_NUMERICHOST;
    addrinfo* found = nullptr;
    REQUIRE(::getaddrinfo(ip, port.c_str(), &hints, &found) == 0);
    return std::unique_ptr<addrinfo, decltype(&::freeaddrinfo)>{found, &::freeaddrinfo};
  };
  const auto any_port = resolve(listen_ip, "0");
  const auto listener = platform::open_socket(any_port->ai_family, 0);
  if (::bind(listener.get(), any_port->ai_addr, any_port->ai_addrlen) != 0) {
    REQUIRE(any_port->ai_family == AF_INET6); // This machine has no IPv6.
    return;
  }
  REQUIRE(::listen(listener.get(), 1) == 0);
  sockaddr_in6 bound{}; // Both families have the port in the same place.
  socklen_t size = sizeof bound;
  REQUIRE(::getsockname(listener.get(), reinterpret_cast<sockaddr*>(&bound), &size) == 0);
  const auto target = resolve(dial_ip, std::to_string(ntohs(bound.sin6_port)));
  const auto client = platform::open_socket(target->ai_family, 0);
  if (!client && target->ai_family == AF_INET6) return;
  static_cast<void>(::connect(client.get(), target->ai_addr, target->ai_addrlen));
  REQUIRE(polls_readable(listener.get(), 60'000));
  if (!platform::comparable_user()) {
    CHECK(owner(client.get()) == socket_owner::unknown);
    return;
  }
  CHECK(owner(client.get()) == socket_owner::nobody);

  sockaddr_storage from{};
  size = sizeof from;
  auto server = platform::accept_connection(listener.get(), from, size);
  CHECK(owner(client.get()) == socket_owner::own_user);
  CHECK(owner(server.get()) == socket_owner::own_user);

  const linger reset{GENERATE(0, 1), 0};
  REQUIRE(::setsockopt(server.get(), SOL_SOCKET, SO_LINGER, &reset, sizeof reset) == 0);
  server.close();
  REQUIRE(polls_readable(client.get(), 60'000));
  CHECK(owner(client.get()) == socket_owner::nobody);
}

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

TEST_CASE("the CPU quota is the lowest one of a control group and its ancestors") {
  const auto quota_with = [](const char* groups, std::map<std::string, std::string> files) {
    std::string root = std::filesystem::temp_directory_path() / "rollcall-cgroup-XXXXXX";
    REQUIRE(::mkdtemp(root.data()) != nullptr);
    files["../../../proc/self/cgroup"] = groups;
    for (const auto& [name, content] : files) {
      const auto path = (std::filesystem::path{root} / "sys/fs/cgroup" / name).lexically_normal();
      std::filesystem::create_directories(path.parent_path());
      std::ofstream{path} << content << '\n';
    }
    const auto quota = platform::cpu_quota(root + "/");
    std::filesystem::remove_all(root);
    return quota;
  };
  CHECK(!quota_with("", {}));
  CHECK(!quota_with("0::/", {{"cpu.max", "max 100000"}}));
  CHECK(!quota_with("0::/", {{"cpu.max", "100000 0"}}));
  CHECK(quota_with("0::/", {{"cpu.max", "10000 100000"}}) == 1U);
  CHECK(quota_with("0::/a/b", {{"a/cpu.max", "250 100"}, {"a/b/cpu.max", "800 100"}}) == 3U);
  const auto* v1 = "5:cpuset:/other\n4:cpu,cpuacct:/docker/1";
  CHECK(quota_with(v1, {{"cpu/cpu.cfs_quota_us", "600"}, {"cpu/cpu.cfs_period_us", "100"}}) == 6U);
  CHECK(!quota_with(v1, {{"cpu/cpu.cfs_quota_us", "-1"}, {"cpu/cpu.cfs_period_us", "100"}}));
}

#if defined(__linux__) && !defined(ROLLCALL_PORTABLE)
TEST_CASE("CPUs outside the affinity mask are not usable") {
  std::size_t usable = 0;
  std::thread{[&usable] {
    cpu_set_t mask{};
    CPU_SET(static_cast<std::size_t>(::sched_getcpu()), &mask);
    if (::sched_setaffinity(0, sizeof mask, &mask) == 0) usable = platform::usable_cpus();
  }}.join();
  CHECK(usable == 1);
}
#endif
