// When changes leave for a busy peer that holds a dispatched message.
#include "test/catch.hpp"
#include "test/cluster/gossip/others.hpp"

using namespace rollcall;
using namespace rollcall::cluster;
using namespace rollcall::cluster::test;
using namespace std::chrono_literals;

namespace {

/// Each millisecond, node b updates a presence and dispatches to node a, which says that it is
/// busy.
struct busy_chat {
  busy_chat() {
    receiver.step(link_up{"b"}, now);
    send(link_up{"a"});
    send(op_track{"t", "typist", 1, empty_meta});
    run_for(100ms);
  }

  void send(const event& change) {
    for (const auto& frame : sender.step(change, now).frames)
      for (const auto& one : receiver.step(frame_in{*frame.bytes, "b"}, now).reports) {
        ++diffs;
        for (const auto& x : one.changes)
          if (x.join && receiver.state().table().view(x.what).key() == "guest") ++guests_seen;
      }
  }
  void run_for(instant time) {
    auto busy = heartbeat(receiver.self(), 0);
    busy.busy = true;
    for (const auto end = now + time; now < end; now += 1ms) {
      send(frame_in{encode(busy)});
      send(op_update{"t", "typist", 1, empty_meta});
      send(op_push{nodes});
    }
  }
  /// A guest joins, dispatches and leaves.
  void visit(const event& leave) {
    send(op_track{"t", "guest", guest, empty_meta});
    send(op_push{nodes});
    send(leave);
  }

  const std::uint64_t guest = 2;
  const std::vector<std::string> nodes{"a"};
  gossip receiver{{"a", {1, 1}}, {}, 0ms, 1500ms};
  gossip sender{b, {}, 0ms, 1500ms};
  instant now{0};
  int diffs = 0;
  int guests_seen = 0;
};

} // namespace

TEST_CASE_METHOD(busy_chat, "sender: a leave does not cancel the join that a dispatch waits for") {
  for (int i = 0; i < 10; ++i) {
    visit(op_untrack{{"t", "guest", guest}});
    visit(op_untrack_all{guest});
    visit(op_actors_gone{{&guest, 1}});
    run_for(160ms);
  }
  CHECK(guests_seen == 30);
}

TEST_CASE_METHOD(busy_chat, "sender: frequent leaves after dispatches do not undo the batching") {
  for (int i = 0; i < 4000; ++i) {
    visit(op_untrack_all{guest});
    run_for(1ms);
  }
  CHECK(diffs <= 4 * 64);
}
