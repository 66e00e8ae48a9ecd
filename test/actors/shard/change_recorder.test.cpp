// The recorder gives each change of a real state machine its cause.
#include "actors/shard/change_recorder.hpp"

#include "rollcall/meta.hpp"
#include "test/support/catch.hpp"

namespace {

using rollcall::story_cause;
using rollcall::story_event;
using rollcall::cluster::instant;

/// Node "a" tracks ada, and node "b" records what it sees.
struct recording_pair {
  static constexpr std::int64_t wall_at_start_ms = 5'000'000;

  recording_pair() { recorder.set_wall_clock(wall_at_start_ms * 1000, now); }

  void on_b(const rollcall::cluster::event& event, rollcall::actors::step_origin origin = {}) {
    const auto actions = b.step(event, now);
    recorder.record(actions, b.state(), origin, now);
    for (const auto& frame : actions.frames) frames_to_a.push_back(*frame.bytes);
  }
  void on_a(const rollcall::cluster::event& event) {
    for (const auto& frame : a.step(event, now).frames)
      on_b(rollcall::cluster::frame_in{*frame.bytes, sender},
           recorder.note_frame(sender, *frame.bytes, now));
  }
  void track_on_a() {
    on_b(rollcall::cluster::link_up{"a"});
    on_a(rollcall::cluster::link_up{"b"});
    while (!frames_to_a.empty())
      for (const auto& bytes : std::exchange(frames_to_a, {}))
        on_a(rollcall::cluster::frame_in{bytes, "b"});
    on_a(rollcall::cluster::op_track{"room", "ada", 7, data.bytes()});
    on_a(rollcall::cluster::timer_due{});
    REQUIRE(b.state().table().count("room") == 1);
  }
  void tick_b_for(instant duration) {
    for (const auto until = now + duration; now < until;) {
      now += options.broadcast_period;
      on_b(rollcall::cluster::tick{});
    }
  }
  rollcall::story_entry last() const {
    const auto history = recorder.history("room", "ada");
    REQUIRE(!history.empty());
    return history.back();
  }

  const std::string sender = "a";
  const rollcall::meta data{{"status", "here"}};
  const rollcall::tracker_options options;
  instant now{1000};
  std::vector<std::string> frames_to_a;
  rollcall::cluster::gossip a{{"a", {1, 1}}, options, now, now};
  rollcall::cluster::gossip b{{"b", {2, 2}}, options, now, now};
  rollcall::actors::change_recorder recorder{options.limits, nullptr};
};

} // namespace

TEST_CASE_METHOD(recording_pair, "recorder: a local change is an operation or a restart") {
  const auto cause = GENERATE(story_cause::operation, story_cause::restart, story_cause::state);
  now += instant{250};
  on_b(rollcall::cluster::op_track{"room", "ada", 7, data.bytes()}, {cause, "a"});
  CHECK(last().what == story_event::joined);
  CHECK(last().cause == (cause == story_cause::restart ? cause : story_cause::operation));
  CHECK(last().wall_ms == wall_at_start_ms + 250);
}

TEST_CASE_METHOD(recording_pair, "recorder: a remote change names its frame and its sender") {
  track_on_a();
  CHECK(through(last()) == "heartbeat of a");
  on_a(rollcall::cluster::say_bye{});
  CHECK(last().what == story_event::left);
  CHECK(last().cause == story_cause::bye);
}

TEST_CASE_METHOD(recording_pair, "recorder: a node that is down has the time of its last frame") {
  const bool link_lost = GENERATE(false, true);
  track_on_a();
  if (link_lost) {
    recorder.note_link_lost("a");
    on_b(rollcall::cluster::link_down{"a"});
  }
  tick_b_for(2 * options.effective_down_period());
  CHECK(last().what == story_event::hidden);
  CHECK(last().cause == story_cause::down);
  CHECK(last().heard_ms == wall_at_start_ms);
  CHECK(last().link_lost == link_lost);
}

TEST_CASE_METHOD(recording_pair, "recorder: bytes that are no frame do no harm") {
  for (const auto* bytes : {"", "RF", "RF\x01\x01\x7f-a kind of a later version"})
    CHECK(recorder.note_frame(sender, bytes, now).cause == story_cause::heartbeat);
}
