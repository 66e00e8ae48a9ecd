// Sessions come and go, in every way to track and to subscribe, and the heap must not grow.
//
//     spawn_flat_memory [SESSIONS [WAY]]
#include <caf/io/middleman.hpp>

#include <algorithm>
#include <cstdio>
#include <cstdlib>
#include <functional>
#include <map>
#include <rollcall/flow.hpp>
#include <rollcall/rollcall.hpp>
#include <string>
#include <thread>
#ifdef __GLIBC__
#  include <malloc.h>
#endif

using namespace rollcall;
using namespace std::chrono_literals;

namespace {

/// Returns 0 if the heap cannot be measured, as under a sanitizer.
long heap_in_use() {
#ifdef __GLIBC__
  const auto info = ::mallinfo2();
  return static_cast<long>(info.uordblks + info.hblkhd);
#else
  return 0;
#endif
}

void fail(const caf::error& why) {
  std::printf("%s\n", render(why).c_str());
  (void)std::fflush(stdout);
  std::_Exit(EXIT_FAILURE);
}

template <class Expected>
auto must(Expected result) {
  if (!result) fail(result.error());
  if constexpr (requires { *result; } && !std::is_same_v<Expected, expected<void>>)
    return std::move(*result);
}

template <class Receiver, class Message>
void request(const caf::scoped_actor& self, const Receiver& to, Message message) {
  if constexpr (std::is_void_v<reply_of<Message>>)
    send_request(self, to, std::move(message), caf::infinite).receive([] {}, fail);
  else
    send_request(self, to, std::move(message), caf::infinite)
        .receive([](const reply_of<Message>& /*reply*/) {}, fail);
}

/// One actor subscribes and unsubscribes again and again.
template <class Receiver>
void resubscribe(const caf::scoped_actor& self, const Receiver& to, const std::string& topic) {
  request(self, to, subscribe_msg{{}, selection::topic, topic, 7});
  self->receive([](const state_msg& /*state*/) {});
  request(self, to, unsubscribe_msg{7});
}

tracker_options small_histories() {
  tracker_options options{.name = "lobby", .pool_size = 2};
  options.limits.max_journal_entries = 64;
  options.limits.max_removal_log = 64;
  return options;
}

struct world {
  config cfg;
  config far_cfg;
  caf::actor_system system{cfg};
  caf::actor_system far_system{far_cfg};
  tracker_actor handle = system.spawn<tracker_impl>(small_histories());
  tracker lobby = must(find_tracker(handle)).with_timeout(5min);
  reader_actor far_reader = must(far_system.middleman().remote_actor<reader_actor>(
      "127.0.0.1", must(system.middleman().publish(lobby.reader(), 0, "127.0.0.1"))));
  roster users = must(roster::start(lobby, nullptr, on_prefix("roster")));
  caf::scoped_actor resident{system};
  caf::scoped_actor far_resident{far_system};
};

/// Runs one session. Each session has a topic of its own.
using session = std::function<void(world&, const std::string& topic)>;

std::map<std::string, session> ways_to_track() {
  std::map<std::string, session> ways;
  ways["track_and_exit"] = [](world& in, const std::string& topic) {
    const caf::scoped_actor self{in.system};
    request(self, in.handle, track_msg{self->address(), topic, "ada"});
    request(self, in.handle, update_msg{self->address(), topic, "ada", {{"away", true}}});
    request(self, in.handle, dispatch_msg{topic, caf::make_message(topic)});
  };
  ways["track_and_untrack"] = [](world& in, const std::string& topic) {
    must(in.lobby.track(in.resident->address(), topic, "ada"));
    must(in.lobby.async(untrack_msg{in.resident->address(), topic, "ada"}).get());
  };
  ways["track_many"] = [](world& in, const std::string& topic) {
    must(in.lobby.track_many(in.resident->address(), topic, {"ada", "bob"}));
    must(in.lobby.async(untrack_actor_msg{in.resident->address()}, [](auto done) { must(done); }));
  };
  ways["lease"] = [](world& in, const std::string& topic) {
    const auto held = must(in.lobby.track_lease(topic, "ada", {}, 1h)).lease;
    must(in.lobby.renew(held));
    must(in.lobby.untrack(held));
  };
  ways["lease_expires"] = [](world& in, const std::string& topic) {
    must(in.lobby.track_lease(topic, "ada", {}, min_lease_ttl));
  };
  return ways;
}

std::map<std::string, session> ways_to_subscribe() {
  std::map<std::string, session> ways;
  ways["subscribe_and_exit"] = [](world& in, const std::string& topic) {
    const caf::scoped_actor self{in.system};
    request(self, in.handle, subscribe_msg{{}, selection::prefix, topic});
    request(self, in.lobby.reader(), subscribe_msg{{}, selection::topic, topic});
    request(self, in.handle, observe_msg{});
  };
  ways["resubscribe"] = [](world& in, const std::string& topic) {
    resubscribe(in.resident, in.handle, topic);
    resubscribe(in.resident, in.lobby.reader(), topic);
  };
  ways["remote"] = [](world& in, const std::string& topic) {
    resubscribe(in.far_resident, in.far_reader, topic);
  };
  ways["callback"] = [](world& in, const std::string& topic) {
    must(in.lobby.subscribe(on_topic(topic), {})).cancel();
    must(in.lobby.observe([](const tracker_event& /*event*/) {})).cancel();
  };
  ways["roster"] = [](world& in, const std::string& topic) {
    const scoped_subscription feed{in.users, in.users.subscribe(topic, [](const roster_diff&) {})};
    must(in.lobby.untrack(must(in.lobby.track_lease(topic, "ada", {}, 1h)).lease));
    must(roster::start(in.lobby, nullptr, on_topic(topic))).stop();
  };
#if !ROLLCALL_CAF_0
  ways["flow"] = [](world& in, const std::string& topic) {
    caf::scoped_actor(in.system)->wait_for(in.system.spawn([&](caf::event_based_actor* self) {
      subscribe_flow(self, in.handle, on_topic(topic)).take(1).for_each([](const auto&) {});
    }));
  };
#endif
  return ways;
}

/// Returns the heap's size once only the roster's own subscription is left.
long settled_heap(const tracker& lobby) {
  while (lobby.count_presences() != 0 || must(lobby.stats()).subscriptions > lobby.pool_size())
    std::this_thread::sleep_for(5ms);
  return heap_in_use();
}

/// A leak shows in every round. A table that grows to its limit, or is pruned late, does not.
bool is_flat(const std::string& name, const session& run, long sessions) {
  constexpr long rounds = 4;
  constexpr long max_bytes_per_session = 16; // Half of the smallest allocation.
  constexpr long max_total_bytes = 4L << 20; // A table that doubles may skip a round.
  const long per_round = std::max(sessions / rounds, 1L);
  world all;
  const long at_start = settled_heap(all.lobby);
  long heap = at_start;
  bool was_flat = false;
  for (long round = 0; round < rounds || (!was_flat && round < 5 * rounds); ++round) {
    for (long i = 0; i < per_round; ++i) run(all, name + std::to_string(round * per_round + i));
    const long before = std::exchange(heap, settled_heap(all.lobby));
    was_flat = was_flat || heap - before < max_bytes_per_session * per_round;
  }
  const bool flat = was_flat && heap - at_start < max_total_bytes;
  std::printf("%-20s %+9ld bytes: %s\n", name.c_str(), heap - at_start, flat ? "flat" : "GROWS");
  return flat;
}

} // namespace

int main(int argc, char** argv) {
  constexpr int skipped = 77;
  auto ways = ways_to_track();
  ways.merge(ways_to_subscribe());
  if (heap_in_use() == 0) return skipped;
  if (argc > 2) ways = {{argv[2], ways.at(argv[2])}};
  const long sessions = argc > 1 ? std::stol(argv[1]) : 2000;
  bool flat = true;
  for (const auto& [name, run] : ways) flat = is_flat(name, run, sessions) && flat;
  return flat ? EXIT_SUCCESS : EXIT_FAILURE;
}
