// Prints the CPU time of a process for each change at 1,000 changes per second: see README.md.
#include "bench/ignores_diffs.hpp"
#include "rollcall/rollcall.hpp"

#include <fmt/format.h>

#include <array>
#include <atomic>
#include <ctime>
#include <thread>
#include <unistd.h>

namespace {

using namespace rollcall;
using namespace std::chrono_literals;

constexpr int sessions = 1000, room_size = 10, changes = 4000;

[[noreturn]] void fail(const caf::error& why) {
  fmt::print(stderr, "rollcall_paced_bench: {}\n", render(why));
  std::_Exit(1);
}

template <class T>
T or_fail(expected<T> result) {
  if (!result) fail(result.error());
  return std::move(*result);
}

std::string room_of(int session) { return fmt::format("room:{}", session / room_size); }

/// In its four rounds, a session joins, updates twice, and leaves.
caf::behavior session(caf::event_based_actor* self, const tracker& lobby, int number,
                      std::atomic<int>* replies) {
  return {[=, room = room_of(number), key = std::to_string(number)](std::int32_t round) {
    const meta data{{"name", "ada"}, {"round", round}};
    if (round == 0)
      send_request(self, lobby, track_msg{self->address(), room, key, data})
          .then([=](const track_reply& /*reply*/) { ++*replies; }, fail);
    else if (round < 3)
      send_request(self, lobby, update_msg{self->address(), room, key, data})
          .then([=](const update_reply& /*reply*/) { ++*replies; }, fail);
    else
      send_request(self, lobby, untrack_msg{self->address(), room, key})
          .then([=] { ++*replies; }, fail);
  }};
}

caf::behavior follower(caf::event_based_actor* self, const tracker& lobby, int first_session) {
  follow(self, lobby, on_topic(room_of(first_session)));
  return {[](const diff_msg& /*changes*/) {}};
}

void measure(caf::actor_system& system, const tracker& lobby) {
  std::atomic<int> replies{0};
  std::vector<caf::actor> members, followers;
  for (int i = 0; i < sessions; ++i) {
    members.push_back(system.spawn(session, lobby, i, &replies));
    if (i % room_size == 0) followers.push_back(system.spawn(follower, lobby, i));
  }
  std::this_thread::sleep_for(500ms);
  const auto cpu_before = std::clock();
  const auto began = std::chrono::steady_clock::now();
  for (int i = 0; i < changes; ++i) {
    std::this_thread::sleep_until(began + i * 1ms);
    compat::anon_send(members[static_cast<std::size_t>(i * 37 % sessions)],
                      std::int32_t{i / sessions});
  }
  while (replies < changes) std::this_thread::sleep_for(1ms);
  fmt::print("paced/cpu_ns {}\n",
             (std::clock() - cpu_before) * (1'000'000'000 / CLOCKS_PER_SEC) / changes);
  std::fflush(stdout);
  std::_Exit(0);
}

} // namespace

// The peer is a child process, whose CPU time does not count. It ends when its parent does.
int main() {
  std::array<int, 2> pipe_ends{};
  if (::pipe(pipe_ends.data()) != 0) return 1;
  const bool is_peer = ::fork() == 0;
  ::close(pipe_ends.at(is_peer ? 1 : 0));
  cluster_options options{.node_name = is_peer ? "beta" : "alpha"};
  std::array<char, 64> seed{};
  if (is_peer) {
    if (::read(pipe_ends[0], seed.data(), seed.size() - 1) <= 0) return 1;
    options.seeds = {seed.data()};
  }
  config settings;
  caf::actor_system system{settings};
  const auto node = or_fail(start_cluster(system, options));
  const auto lobby =
      or_fail(start_tracker(system, make_handler<bench::ignores_diffs>(), {.name = "lobby"}, node));
  if (is_peer) std::_Exit(::read(pipe_ends[0], seed.data(), 1) == 0 ? 0 : 1);
  const auto& address = node.listen();
  if (::write(pipe_ends[1], address.data(), address.size()) < 0) std::_Exit(1);
  while (!node.find_reader("beta", "lobby")) std::this_thread::sleep_for(20ms);
  measure(system, lobby);
}
