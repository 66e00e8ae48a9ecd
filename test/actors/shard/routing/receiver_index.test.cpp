// The index of receivers gives the same result as a scan of the topic.
#include "actors/shard/routing/receiver_index.hpp"

#include "base/presence_rules.hpp"
#include "rollcall/lease.hpp"
#include "test/crdt/merging.hpp"

#include <random>

namespace {

namespace merging = rollcall::crdt::merging;
using rollcall::actors::receiver_index;

struct indexed_room {
  indexed_room() { state.open(merging::owner); }

  void publish() {
    state.publish();
    index.update(state.table(), changes);
    changes.clear();
  }
  /// Tracks the presence, or untracks it if it is there.
  void toggle(const std::string& key, std::uint64_t actor) {
    if (state.track("room", key, actor, data, changes) == rollcall::errc::already_tracked)
      REQUIRE(state.untrack("room", key, actor, changes) == rollcall::errc::none);
    publish();
  }
  void add_remote(std::uint64_t actor) {
    const auto key = "remote" + std::to_string(++clock);
    const auto delta = merging::a_range(clock - 1, clock, {merging::born(clock, key, actor)});
    REQUIRE(state.merge(delta, changes).applied);
    publish();
  }
  void remove_remote(rollcall::crdt::dot which) {
    ++clock;
    REQUIRE(state.merge(merging::a_range(clock - 1, clock, {}, {which}), changes).applied);
    publish();
  }
  rollcall::actors::topic_receivers receivers(receiver_index& from) const {
    auto result = from.find(state, "room");
    std::sort(result.local.begin(), result.local.end());
    return result;
  }

  std::string data = rollcall::test::some_meta(0);
  rollcall::crdt::store state{merging::here, rollcall::limits{}};
  rollcall::crdt::changes changes;
  std::uint64_t clock = 0;
  receiver_index index;
};

} // namespace

TEST_CASE_METHOD(indexed_room, "receivers: each actor counts once, and leases and browsers never") {
  toggle("a", 7);
  toggle("b", 7);
  toggle("lease", rollcall::first_lease_number);
  toggle("browser", rollcall::first_browser_number);
  for (const auto actor : {std::uint64_t{7}, std::uint64_t{7}, rollcall::first_lease_number})
    add_remote(actor);
  const auto found = receivers(index);
  CHECK(found.local == std::vector<std::uint64_t>{7});
  CHECK(found.remote == std::map<std::string, std::size_t>{{"owner", 1}});
  CHECK(index.indexed_topics() == 0);
}

TEST_CASE_METHOD(indexed_room,
                 "receivers: a topic is indexed only while a scan would be wasteful") {
  const auto toggle_many = [this](std::uint64_t first, std::uint64_t count) {
    for (std::uint64_t i = 0; i < count; ++i) toggle("key", first + i);
  };
  toggle_many(1, 100);
  CHECK(receivers(index).local.size() == 100);
  CHECK(index.indexed_topics() == 0);
  toggle_many(rollcall::first_lease_number, 200);
  CHECK(receivers(index).local.size() == 100);
  CHECK(index.indexed_topics() == 1);
  toggle_many(1, 100);
  CHECK(receivers(index).local.empty());
  toggle_many(rollcall::first_lease_number, 200);
  CHECK(index.indexed_topics() == 0);
  CHECK(index.memory_bytes() == 0);
}

TEST_CASE_METHOD(indexed_room, "receivers: the index equals a scan after any sequence of changes") {
  for (std::uint64_t i = 0; i < 100; ++i) toggle("lease", rollcall::first_lease_number + i);
  std::mt19937_64 random{1};
  std::vector<rollcall::crdt::dot> remote;
  for (int i = 0; i < 1000; ++i) {
    const auto choice = random() % 4, actor = 1 + random() % 8;
    if (choice == 0) {
      add_remote(actor);
      remote.push_back(clock);
    } else if (choice == 1 && !remote.empty()) {
      remove_remote(remote.back());
      remote.pop_back();
    } else {
      toggle(choice == 2 ? "a" : "b", actor);
    }
    receiver_index fresh;
    const auto indexed = receivers(index), scanned = receivers(fresh);
    REQUIRE(indexed.local == scanned.local);
    REQUIRE(indexed.remote == scanned.remote);
    REQUIRE(index.memory_bytes() == fresh.memory_bytes());
  }
  CHECK(index.indexed_topics() == 1);
}
