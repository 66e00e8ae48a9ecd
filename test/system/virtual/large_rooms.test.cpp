// A node without members broadcasts to a large room on another node.
#include "test/actors/virtual_nodes.hpp"
#include "test/system/virtual/notice_log.hpp"

namespace virtual_large_rooms {
namespace {

using namespace fixture;
using namespace rollcall;

/// Counts its messages in their sender's thread, which saves the test a million mailbox turns.
class member : public caf::event_based_actor {
public:
  member(caf::actor_config& cfg, std::function<void(std::int32_t)> on_line)
      : event_based_actor(cfg), on_line_(std::move(on_line)) {}

  using event_based_actor::enqueue;
  compat::enqueued enqueue(caf::mailbox_element_ptr x, compat::executor* context) override {
    if (!x->content().match_elements<std::int32_t>())
      return event_based_actor::enqueue(std::move(x), context);
    on_line_(x->content().get_as<std::int32_t>(0));
    return compat::enqueued(true);
  }
  caf::behavior make_behavior() override {
    return {[](caf::ok_atom) {}};
  }

private:
  std::function<void(std::int32_t)> on_line_;
};

/// The node b has all members.
struct large_room {
  static constexpr int members = 1000, lines = 2000;

  large_room() {
    for (int i = 0; i < members; ++i) {
      const auto actor = net.system("b").spawn<member>([this, next = 0](std::int32_t line) mutable {
        misordered += line != next++ ? 1 : 0;
        if (++delivered == 1) on_first_delivery();
      });
      net.system("b").registry().put(actor.id(), actor);
      REQUIRE(b.track(actor, "room", std::to_string(i)));
    }
    net.advance(1s);
  }
  tracker started(const char* node) {
    net.advance(6s);
    return find_tracker(net.system(node), "lobby").value();
  }
  /// Sends each line when the previous one has got its reply.
  void broadcast_in_turn() {
    CHECK(a.async(dispatch_msg{"room", caf::make_message(replies)}, [this](const auto& reply) {
      CHECK(reply.value().actors == members);
      longest_lead = std::max(longest_lead, ++replies - static_cast<int>(delivered) / members);
      if (replies < lines) broadcast_in_turn();
    }));
  }

  const notice_log notices;
  std::size_t delivered = 0, misordered = 0;
  std::int32_t replies = 0, longest_lead = 0;
  std::function<void()> on_first_delivery = [] {};
  testing::cluster net{1, 2, [](caf::actor_system& system, const cluster_options& options) {
                         system.spawn<tracker_impl>(tracker_options{.name = "lobby"},
                                                    system.spawn<node_impl>(options));
                       }};
  const tracker a = started("a"), b = started("b");
};

TEST_CASE_METHOD(large_room, "a shard serves its calls between the broadcasts of a peer",
                 "[large]") {
  std::optional<std::size_t> before_reply;
  on_first_delivery = [&] {
    CHECK(b.async(stats_msg{}, [&](const auto& /*reply*/) { before_reply = delivered; }));
  };
  net.pause("b"); // All lines arrive at once.
  for (std::int32_t line = 0; line < lines; ++line)
    compat::anon_send(a.as_actor(), dispatch_msg{"room", caf::make_message(line)});
  net.advance(100ms);
  net.resume("b");
  net.advance(2s);
  CHECK(delivered == members * lines);
  CHECK(misordered == 0);
  CHECK(before_reply.value() <= delivered / 2);
}

TEST_CASE_METHOD(large_room, "a sender that awaits its broadcasts waits for their deliveries",
                 "[large]") {
  net.pause("b");
  broadcast_in_turn();
  net.advance(1s);
  net.resume("b");
  net.advance(1s);
  CHECK(replies == lines);
  CHECK(delivered == members * lines);
  CHECK(longest_lead < 600);
}

TEST_CASE_METHOD(large_room, "a node that hangs slows the broadcasts down, but fails none",
                 "[large]") {
  net.pause("b");
  broadcast_in_turn();
  net.advance(1s);
  const auto at_first_wait = replies;
  net.advance(2s);
  CHECK(replies > at_first_wait);
  CHECK(replies < lines);
  net.resume("b");
  net.advance(5s);
  CHECK(delivered == members * lines);
  CHECK(misordered == 0);
}

TEST_CASE_METHOD(large_room, "no broadcast waits for a node whose tracker has drained and stopped",
                 "[large]") {
  REQUIRE(b.drain(30s));
  REQUIRE(b.stop());
  net.advance(1s);
  REQUIRE(a.count("room") == members);
  broadcast_in_turn();
  net.advance(1s);
  CHECK(replies == lines);
}

} // namespace
} // namespace virtual_large_rooms
