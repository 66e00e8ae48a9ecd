// Compares `claim` with `track`, and `ask` with a plain CAF request between the same two processes.
// Then asks each of many actors once, and measures what that leaves on both heaps.
//
//     rollcall_key_bench [KEYS]
#include "cluster/runtime/caf_actors.hpp"

#include <caf/io/middleman.hpp>
#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <rollcall/rollcall.hpp>
#include <sys/socket.h>
#include <thread>
#include <unistd.h>
#ifdef __GLIBC__
#  include <malloc.h>
#endif

using namespace rollcall;
using namespace std::chrono_literals;

namespace {

[[noreturn]] void give_up(const caf::error& why) {
  fmt::print(stderr, "rollcall_key_bench: {}\n", render(why));
  std::_Exit(EXIT_FAILURE);
}

template <class T>
T got(expected<T> result) {
  if (!result) give_up(result.error());
  return std::move(*result);
}

std::int64_t heap_bytes() {
#ifdef __GLIBC__
  return static_cast<std::int64_t>(::mallinfo2().uordblks + ::mallinfo2().hblkhd);
#else
  return 0;
#endif
}

caf::behavior device() {
  return {[](std::int32_t x) { return x; }, [](caf::get_atom) { return heap_bytes(); }};
}

/// Stands where an ask passes a shard, and does nothing else.
caf::actor spawn_relay(caf::actor_system& system, const caf::actor& to) {
  return system.spawn<caf::detached>([to](caf::event_based_actor* self) -> caf::behavior {
    return {[self, to](std::int32_t x) {
      auto promise = compat::make_promise<std::int32_t>(self);
      send_request(self, to, x, caf::infinite)
          .then([promise](std::int32_t y) mutable { promise.deliver(y); }, give_up);
      return promise;
    }};
  });
}

/// Returns the microseconds per request, with `window` of them in flight.
template <class Reply, class Receiver, class Make>
double time_requests(caf::actor_system& system, const Receiver& to, int count, int window,
                     Make make) {
  int sent = 0;
  std::function<void(caf::event_based_actor*)> next = [&](caf::event_based_actor* self) {
    if (sent == count) return;
    send_request(self, to, make(sent++), caf::infinite)
        .then([&next, self](const Reply&) { next(self); }, give_up);
  };
  const auto began = std::chrono::steady_clock::now();
  caf::scoped_actor(system)->wait_for(system.spawn([&](caf::event_based_actor* self) {
    for (int i = 0; i < window; ++i) next(self);
  }));
  const std::chrono::duration<double, std::micro> time = std::chrono::steady_clock::now() - began;
  return time.count() / count;
}

/// Prints the medians of alternating rounds.
void compare(const char* what, const std::function<double()>& ours,
             const std::function<double()>& base) {
  constexpr std::size_t rounds = 7;
  std::array<double, rounds> a{};
  std::array<double, rounds> b{};
  for (std::size_t i = 0; i < rounds; ++i) {
    a[i] = ours();
    b[i] = base();
  }
  std::ranges::sort(a);
  std::ranges::sort(b);
  fmt::print("{}: {:.2f} us against {:.2f} us, ratio {:.2f}\n", what, a[rounds / 2], b[rounds / 2],
             a[rounds / 2] / b[rounds / 2]);
}

template <class Message>
double time_joins(caf::actor_system& system) {
  const scoped_tracker alone{got(start_tracker(system, {}, {.name = "alone"}))};
  const auto who = system.spawn(device);
  return time_requests<track_reply>(system, *alone, 100'000, 64, [&](int i) {
    return Message{who.address(), "devices", std::to_string(i * 7919 % 100'000)};
  });
}

struct ports {
  int node = 0;
  std::uint16_t plain = 0;
  std::uint16_t relayed = 0;
};

/// Runs until the other process closes the socket. Each byte from there starts the other devices.
void host_devices(caf::actor_system& system, int socket, int keys) {
  const auto node = got(start_cluster(system, {.node_name = "devices"}));
  const auto hub = got(start_tracker(system, {}, {.name = "hub"}, node));
  std::vector<caf::actor> all{system.spawn(device)};
  got(hub.claim(all[0], "devices", "0"));
  const ports mine{std::stoi(node.listen().substr(node.listen().rfind(':') + 1)),
                   got(system.middleman().publish(all[0], 0, "127.0.0.1")),
                   got(system.middleman().publish(spawn_relay(system, all[0]), 0, "127.0.0.1"))};
  if (::write(socket, &mine, sizeof mine) != sizeof mine) return;
  for (char byte = 0; ::read(socket, &byte, 1) == 1;)
    time_requests<track_reply>(system, hub, keys - 1, 64, [&](int i) {
      return claim_msg{all.emplace_back(system.spawn(device)).address(), "devices",
                       std::to_string(i + 1)};
    });
  std::_Exit(EXIT_SUCCESS);
}

void measure(caf::actor_system& system, int socket, int keys) {
  compare(
      "claim against track", [&] { return time_joins<claim_msg>(system); },
      [&] { return time_joins<track_msg>(system); });

  ports theirs;
  if (::read(socket, &theirs, sizeof theirs) != sizeof theirs) give_up(errc::unreachable);
  const auto node = got(start_cluster(
      system, {.node_name = "caller", .seeds = {fmt::format("127.0.0.1:{}", theirs.node)}}));
  const auto hub = got(start_tracker(system, {}, {.name = "hub"}, node));
  if (const auto ready = wait_until_ready(hub, node); !ready) give_up(ready.error());
  const auto plain = got(system.middleman().remote_actor("127.0.0.1", theirs.plain));
  const auto asks = [&](int count, int window, int over_keys) {
    return time_requests<ask_reply>(system, hub, count, window, [=](int i) {
      return ask_msg{"devices", std::to_string(i % over_keys), caf::make_message(i)};
    });
  };
  const auto requests = [&](int count, int window) {
    return time_requests<std::int32_t>(system, plain, count, window, [](int i) { return i; });
  };
  compare(
      "ask against request, one at a time", [&] { return asks(3000, 1, 1); },
      [&] { return requests(3000, 1); });
  compare(
      "ask against request, 64 in flight", [&] { return asks(30'000, 64, 1); },
      [&] { return requests(30'000, 64); });
  const auto relay =
      spawn_relay(system, got(system.middleman().remote_actor("127.0.0.1", theirs.relayed)));
  compare(
      "request through two relays against request, one at a time",
      [&] { return time_requests<std::int32_t>(system, relay, 3000, 1, [](int i) { return i; }); },
      [&] { return requests(3000, 1); });

  if (::write(socket, "", 1) != 1) give_up(errc::unreachable);
  while (hub.count("devices") < static_cast<std::size_t>(keys)) {
    if (hub.count("devices") == 0) give_up(errc::unreachable);
    std::this_thread::sleep_for(10ms);
  }
  const auto both_heaps = [&] {
    return heap_bytes()
           + got(hub.ask<std::int64_t>("devices", "0", caf::make_message(caf::get_atom_v)));
  };
  const auto before = both_heaps();
  const auto each = asks(keys, 64, keys);
  fmt::print("one ask to each of {} actors: {:.2f} us each; both heaps grew by {} bytes in all\n",
             keys, each, both_heaps() - before);
}

} // namespace

int main(int argc, char** argv) {
  const auto keys = argc > 1 ? std::strtol(argv[1], nullptr, 10) : 1'000'000;
  if (keys < 1 || keys > 1'000'000) return fmt::print(stderr, "KEYS must be 1 to 1000000\n"), 2;
  std::array<int, 2> sockets{};
  if (::socketpair(AF_UNIX, SOCK_STREAM, 0, sockets.data()) != 0) return 1;
  const std::size_t side = ::fork() == 0 ? 1 : 0;
  ::close(sockets[1 - side]);
  config cfg;
  caf::actor_system system{cfg};
  (side == 1 ? host_devices : measure)(system, sockets[side], static_cast<int>(keys));
  std::_Exit(std::fflush(stdout) == 0 ? EXIT_SUCCESS : EXIT_FAILURE);
}
