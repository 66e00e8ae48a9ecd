// A shard wakes the callers of queued updates together.
#include "cluster/runtime/caf_system.hpp"
#include "test/support/fixture.hpp"

#include <atomic>

using namespace fixture;

namespace {

struct reply_counts {
  std::atomic<int> diffs{0}, replies{0};
  std::atomic<int> bursts{0}; ///< of replies without a diff between them
  std::atomic<int> diffs_at_reply{0};
  std::atomic<bool> all_sent{false};
};

class busy_caller : public caf::event_based_actor {
public:
  static constexpr int updates = 1000;

  busy_caller(caf::actor_config& cfg, reply_counts* counts, rollcall::shard_actor shard,
              caf::actor_addr who)
      : event_based_actor(cfg), counts_(*counts), shard_(std::move(shard)), who_(std::move(who)) {}

  using event_based_actor::enqueue;
  rollcall::compat::enqueued enqueue(caf::mailbox_element_ptr x,
                                     rollcall::compat::executor* context) override {
    if (x->mid.is_response() && counts_.diffs_at_reply.exchange(counts_.diffs) != counts_.diffs)
      ++counts_.bursts;
    return event_based_actor::enqueue(std::move(x), context);
  }

  caf::behavior make_behavior() override {
    for (int i = 0; i < updates; ++i)
      rollcall::compat::request(this, shard_, caf::infinite,
                                rollcall::update_msg{who_, "room", "ada", {{"n", i}}})
          .then([this](const rollcall::update_reply&) { ++counts_.replies; });
    rollcall::compat::anon_send(shard_, rollcall::untrack_msg{who_, "room", "ada"});
    counts_.all_sent = true;
    return {};
  }

private:
  reply_counts& counts_;
  rollcall::shard_actor shard_;
  caf::actor_addr who_;
};

} // namespace

TEST_CASE("queued updates have a diff each, and share the wake-ups of their callers") {
  reply_counts counts;
  test_system system;
  const auto lobby = system.started({}, scripted_handler({.diff = [&](const auto&, const auto&) {
                                      if (++counts.diffs == 2)
                                        eventually([&] { return counts.all_sent.load(); });
                                    }}));
  const auto ada = system.get().spawn([] { return caf::behavior{[](const std::string&) {}}; });
  system.adopt(ada);
  REQUIRE(lobby.track(ada, "room", "ada"));
  system.adopt(system.get().spawn<busy_caller>(&counts, lobby.shard(0), ada.address()));
  REQUIRE(eventually([&] { return counts.replies == busy_caller::updates; }));
  CHECK(counts.diffs_at_reply == 1 + busy_caller::updates); // They do not wait for the untrack.
  CHECK(counts.bursts < busy_caller::updates);
}
