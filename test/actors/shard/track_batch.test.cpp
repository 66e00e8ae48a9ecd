// A batch of tracks keeps its replies until it is published.
#include "actors/shard/track_batch.hpp"

#include "test/support/fixture.hpp"

using namespace fixture;

TEST_CASE("a batch of tracks is published at once, and answered afterwards or not at all") {
  using rollcall::actors::track_batch;
  const bool fails = GENERATE(false, true);
  const std::shared_ptr<rollcall::actors::tracker_state> no_tracker;
  notes events;
  test_system system;
  const auto server = system.get().spawn([&, fails](caf::event_based_actor* self) {
    return caf::behavior{
        [&, fails, self, batch = std::make_shared<track_batch>()](const rollcall::track_msg& call) {
          caf::delegated<rollcall::track_reply> later;
          batch->add({}, call.meta);
          batch->defer({*self, no_tracker, {}}, {{{}, std::stoul(call.key)}}, 0);
          if (!batch->full()) return later;
          if (fails)
            batch->clear();
          else
            batch->release([&](std::span<rollcall::actors::unpublished_step> steps) {
              events.add(std::to_string(steps.size()) + " up to " + steps.back().known->to_json());
            });
          return later;
        }};
  });
  system.adopt(server);
  system.adopt(system.get().spawn([&events, server](caf::event_based_actor* self) {
    for (int i = 0; i < 2 * int{track_batch::max_size}; ++i)
      rollcall::compat::request(self, server, caf::infinite,
                                rollcall::track_msg{{}, "room", std::to_string(i), {{"n", i}}})
          .then(
              [&events, i](const rollcall::track_reply& reply) {
                const bool right = reply.ref.clock == static_cast<std::uint64_t>(i);
                events.add(right ? "reply" : "wrong reply");
              },
              [&events](const caf::error& why) { events.add(to_string(code_of(why))); });
  }));
  CHECK(eventually([&] { return events.count(fails ? "timed_out" : "reply") == 64; }));
  if (fails) return;
  CHECK(events.get().front() == R"(32 up to {"n":31})");
  CHECK(events.count(R"(32 up to {"n":63})") == 1);
}
