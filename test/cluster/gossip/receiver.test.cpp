// Several frames in one step. The simulation also takes frames in this way, under all its faults.
#include "cluster/gossip/frame_inbox.hpp"
#include "test/catch.hpp"
#include "test/cluster/gossip/others.hpp"

using namespace rollcall;
using namespace rollcall::cluster;
using namespace rollcall::cluster::test;
using namespace std::chrono_literals;

namespace {

/// Node b makes changes, whose frames wait at node a. At first, a shows the key "ada" of b.
struct busy_receiver {
  explicit busy_receiver(const tracker_options& options = {})
      : here{{"a", {1, 1}}, options, 0ms, 1500ms} {
    here.step(link_up{"b"}, now);
    send(link_up{"a"});
    send(frame_in{heartbeat_of(here.self())});
    track("ada");
    take();
  }

  void send(const event& change) {
    now += tracker_options{}.flush_interval;
    for (const auto& frame : there.step(change, now).frames) inbox.add("b", *frame.bytes);
  }
  void track(std::string_view key) { send(op_track{"t", key, 1, empty_meta}); }
  void update(std::string_view key) { send(op_update{"t", key, 1, empty_meta}); }
  void untrack(std::string_view key) { send(op_untrack{{"t", key, 1}}); }

  /// Returns the changes of each step, in brackets.
  std::string take() {
    std::string text;
    inbox.drain([&](const std::string& link, std::span<const std::string> frames) {
      const auto did = here.step(frames_in{frames, link}, now);
      text += "[";
      for (const auto& one : did.reports)
        for (const auto& change : one.changes) {
          text.append(change.join ? "+" : "-").append(here.state().table().view(change.what).key());
          if (!change.join) text.append(":").append(to_string(change.why));
        }
      text += "]";
      for (const auto& frame : did.frames) requests += decode(*frame.bytes, {}).frame.busy ? 1 : 0;
      return did.frames_taken;
    });
    return text;
  }

  gossip here;
  gossip there{b, {}, 0ms, 1500ms};
  frame_inbox inbox;
  instant now{0};
  int requests = 0;
};

} // namespace

TEST_CASE("receiver: waiting frames give one report with their net changes") {
  busy_receiver x;
  x.update("ada");
  x.track("bob");
  x.update("ada");
  x.untrack("bob");
  SECTION("updates stay an update") { CHECK(x.take() == "[-ada:updated+ada]"); }
  SECTION("a leave after updates keeps its reason") {
    const std::uint64_t actor = 1;
    x.send(op_actors_gone{{&actor, 1}});
    CHECK(x.take() == "[-ada:ended]");
  }
  SECTION("a bye has a step of its own") {
    x.send(say_bye{});
    CHECK(x.take() == "[-ada:updated+ada][-ada:node_left]");
  }
}

TEST_CASE("receiver: a takeover keeps its join, even if the next frame has the leave") {
  busy_receiver x;
  x.here.step(op_track{"t", "bob", 1, empty_meta}, x.now);
  x.here.step(op_drain{10s}, x.now);
  x.track("bob");
  x.untrack("bob");
  CHECK(x.take() == "[-bob:moved+bob][-bob:untracked]");
}

TEST_CASE("receiver: a step takes no further frame after limits::batch changes") {
  tracker_options options;
  options.limits.batch = 2;
  busy_receiver x{options};
  for (const auto* key : {"x", "y", "z"}) x.track(key);
  CHECK(x.take() == "[+x+y][+z]");
}

TEST_CASE("receiver: only a peer that sends often is asked to batch, and not for each frame") {
  busy_receiver x;
  const auto pause = GENERATE(0ms, 100ms);
  for (int i = 0; i < 40; ++i) {
    x.now += pause;
    x.update("ada");
    x.take();
  }
  CHECK(x.requests == (pause == 0ms ? 3 : 0));
}
