// The monitors of a shard, with real actors.
#include "actors/shard/actor_monitors.hpp"

#include "actors/messages/call.hpp"
#include "test/support/fixture.hpp"

using namespace fixture;

namespace {

struct monitor_world {
  monitor_world() { monitors.set_observer(observer->address()); }

  /// Returns the IDs in the messages that the observer has received so far.
  static std::vector<std::uint64_t> exits_at(caf::scoped_actor& self) {
    rollcall::compat::anon_send(caf::actor_cast<caf::actor>(self), std::string{"end"});
    std::vector<std::uint64_t> ids;
    for (bool more = true; more;)
      self->receive(
          [&](const rollcall::actors::timer_msg& x) {
            ids.push_back(std::get<rollcall::actors::actor_exited>(x.what).actor);
          },
          [&](const std::string&) { more = false; });
    return ids;
  }
  /// Returns an actor that exits, with all its hooks, when the result is destroyed.
  std::unique_ptr<caf::scoped_actor> actor() {
    return std::make_unique<caf::scoped_actor>(system.get());
  }

  test_system system;
  caf::scoped_actor observer{system.get()};
  rollcall::actors::actor_monitors monitors;
};

using actor_ids = std::vector<std::uint64_t>;

} // namespace

TEST_CASE_METHOD(monitor_world, "monitors: an actor that is added twice is reported once") {
  auto ada = actor();
  const auto id = (*ada)->id();
  monitors.add((*ada)->address());
  monitors.add((*ada)->address());
  CHECK(monitors.ids() == actor_ids{id});
  CHECK(monitors.find(id)->id() == id);
  CHECK(monitors.find(id + 1000) == nullptr);
  CHECK(exits_at(observer).empty());
  ada = nullptr;
  CHECK(exits_at(observer) == actor_ids{id});
  CHECK(monitors.find(id) == nullptr); // The monitor has not kept it alive.
  CHECK(monitors.remove(id));
  CHECK_FALSE(monitors.remove(id));
}

TEST_CASE_METHOD(monitor_world, "monitors: an actor that has already exited is reported at once") {
  const bool still_exists = GENERATE(false, true);
  auto ada = actor();
  const auto address = (*ada)->address();
  const auto kept = still_exists ? caf::actor_cast<caf::strong_actor_ptr>(address) : nullptr;
  ada = nullptr;
  monitors.add(address);
  CHECK(exits_at(observer) == actor_ids{address.id()});
}

TEST_CASE_METHOD(monitor_world, "monitors: removing a monitor leaves those of other observers") {
  const bool all = GENERATE(false, true);
  caf::scoped_actor other{system.get()};
  rollcall::actors::actor_monitors of_other;
  of_other.set_observer(other->address());
  auto ada = actor();
  const auto id = (*ada)->id();
  monitors.add((*ada)->address());
  of_other.add((*ada)->address());
  if (all)
    monitors.clear();
  else
    monitors.remove(id);
  CHECK(monitors.size() == 0);
  ada = nullptr;
  CHECK(exits_at(observer).empty());
  CHECK(exits_at(other) == actor_ids{id});
}

TEST_CASE_METHOD(monitor_world, "monitors: a new observer learns of earlier and later exits") {
  auto ada = actor(), bob = actor();
  const auto ada_id = (*ada)->id(), bob_id = (*bob)->id();
  monitors.add((*ada)->address());
  monitors.add((*bob)->address());
  ada = nullptr;
  caf::scoped_actor next{system.get()};
  monitors.set_observer(next->address());
  bob = nullptr;
  CHECK(exits_at(next) == actor_ids{ada_id, bob_id});
  CHECK(exits_at(observer) == actor_ids{ada_id});
}

TEST_CASE_METHOD(monitor_world, "monitors: each takes less than 75 bytes, and gives them back") {
  constexpr std::size_t count = 10'000;
  const auto empty = monitors.memory_bytes();
  for (std::size_t i = 0; i < count; ++i) monitors.add(system.idle().address());
  CHECK(monitors.size() == count);
  CHECK(monitors.memory_bytes() - empty < 75 * count);
  monitors.clear();
  CHECK(monitors.memory_bytes() - empty < 10 * count); // One spare slab remains.
}

TEST_CASE_METHOD(monitor_world, "monitors: the memory of removed monitors is used again") {
  std::vector<caf::actor_addr> all(1000);
  for (auto& one : all) monitors.add(one = system.idle().address());
  const auto full = monitors.memory_bytes();
  for (int round = 0; round < 5; ++round) {
    for (std::size_t i = 0; i < all.size(); i += 2) REQUIRE(monitors.remove(all[i].id()));
    for (std::size_t i = 0; i < all.size(); i += 2) monitors.add(all[i]);
  }
  CHECK(monitors.memory_bytes() <= full + full / 10);
  CHECK(exits_at(observer).empty());
}

TEST_CASE_METHOD(monitor_world, "monitors: an actor may exit after its monitors are destroyed") {
  auto ada = actor();
  const auto id = (*ada)->id();
  {
    rollcall::actors::actor_monitors brief;
    brief.set_observer(observer->address());
    brief.add((*ada)->address());
  }
  ada = nullptr;
  CHECK(exits_at(observer) == actor_ids{id});
}
