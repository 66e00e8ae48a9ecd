// The order in which a shard reports what has waited for it. sim/load_runs checks it under load.
#include "cluster/gossip/inbox.hpp"

#include "cluster/gossip/freshness.hpp"
#include "cluster/wire/dispatch.hpp"
#include "crdt/slice.hpp"
#include "test/cluster/gossip/others.hpp"
#include "test/sim/scenarios/load_runs.hpp"
#include "test/support/catch.hpp"

using namespace rollcall;
using namespace rollcall::cluster;
using namespace rollcall::cluster::test;
using namespace std::chrono_literals;

namespace {

/// Node b makes changes, whose frames wait at shard 0 of node a. At first, a shows "ada" of b.
struct late_receiver {
  explicit late_receiver(const tracker_options& options = {})
      : here{{"a", {1, 1}}, options, 0ms, 1500ms},
        input{{0, 2, [this](std::uint32_t i) -> shard_progress& { return shards.at(i); }},
              options} {
    for (auto& one : shards) one.restart();
    here.step(link_up{"b"}, now);
    send(link_up{"a"});
    send(frame_in{heartbeat_of(here.self())});
    track("ada");
    take(0ms);
  }

  void send(const event& change) {
    for (const auto& frame : there.step(change, now).frames)
      input.add({{arrival::kind::frame, now, "b", *frame.bytes}});
  }
  void track(std::string_view key) { send(op_track{"t", key, 1, empty_meta}); }
  void update(std::string_view key) { send(op_update{"t", key, 1, empty_meta}); }
  void untrack(std::string_view key) { send(op_untrack{{"t", key, 1}}); }
  void say(const std::string& text, bool needs_other_shard = false) {
    std::vector<shard_clock> stamp{{0, b.inc.start_us, there.state().clock()}};
    if (needs_other_shard) stamp.push_back({1, 1, 1});
    input.add({{arrival::kind::messages, now, "b", text, encode_stamp(stamp)}});
  }
  void visit(const std::string& key, bool needs_other_shard = false) {
    track(key);
    say(key, needs_other_shard);
    untrack(key);
  }
  void advance_other_shard() { shards[1].update(here, std::vector<visible_progress>{{"b", 1, 1}}); }

  /// Returns the diffs, in brackets, and the messages.
  std::string take(instant after = 2 * max_lag) {
    now += after;
    recorder shard{*this};
    input.serve(shard);
    return shard.text;
  }

  struct recorder final : inbox::driver {
    explicit recorder(late_receiver& owner) : x(owner) {}

    instant now() override { return x.now; }
    actions step_input(event next) override { return x.here.step_unpublished(next, x.now); }
    void commit_input(actions did) override {
      x.here.publish();
      x.deferred += did.deferred_leaves;
      x.shards[0].update(x.here, did.visible);
      for (const auto& one : did.reports) {
        text += "[";
        x.now += x.handler;
        for (const auto& change : one.changes) {
          text.append(change.join ? "+" : "-")
              .append(x.here.state().table().view(change.what).key());
          if (!change.join) text.append(":").append(to_string(change.why));
        }
        text += "]";
      }
    }
    void deliver(const dispatch_order::released& all) override {
      for (const auto& one : all.messages) text += one.content;
    }

    late_receiver& x;
    std::string text;
  };

  gossip here;
  gossip there{b, {.flush_interval = 0ms, .max_frames_per_second = 10'000}, 0ms, 1500ms};
  std::array<shard_progress, 2> shards;
  inbox input;
  instant now{0};
  instant handler{0};
  std::size_t deferred = 0;
};

} // namespace

TEST_CASE(
    "inbox: a shard that is behind reports joins, messages and leaves, until it has recovered") {
  late_receiver x;
  const auto two_visits = [&](instant wait) {
    x.visit("x");
    x.visit("y");
    return x.take(wait);
  };
  const std::string exact = "[+x]x[-x:untracked][+y]y[-y:untracked]";
  const std::string batched = "[+x+y]xy[-x:untracked-y:untracked]";
  CHECK(two_visits(max_lag) == exact);
  CHECK(two_visits(max_lag + 1ms) == batched);
  CHECK(two_visits(0ms).empty());
  CHECK(x.take(max_lag) == batched);
  x.now += inbox::recovery;
  CHECK(two_visits(0ms) == exact);
}

TEST_CASE("inbox: waiting updates give one update") {
  late_receiver x;
  x.update("ada");
  x.update("ada");
  SECTION("alone") { CHECK(x.take() == "[-ada:updated+ada]"); }
  SECTION("a leave after them keeps its reason") {
    const std::uint64_t actor = 1;
    x.send(op_actors_gone{{&actor, 1}});
    CHECK(x.take() == "[-ada:updated+ada][-ada:ended]");
  }
  SECTION("a bye has a step of its own") {
    x.send(say_bye{});
    CHECK(x.take() == "[-ada:updated+ada][-ada:node_left]");
  }
}

TEST_CASE("inbox: waiting visits of one actor and key become one visit") {
  late_receiver x;
  x.visit("x");
  x.visit("x");
  CHECK(x.take() == "[+x]xx[-x:untracked]");
}

TEST_CASE("inbox: while a message waits for another shard, joins go on, and leaves wait") {
  late_receiver x;
  x.visit("x", true);
  x.track("y");
  x.send(say_bye{});
  CHECK(x.take(0ms) == "[+x]");
  CHECK(x.take() == "[+y]");
  CHECK(x.take(1s).empty());
  SECTION("until that shard is ready") { x.advance_other_shard(); }
  SECTION("until the message is overdue") { x.now += dispatch_order::max_hold; }
  CHECK(x.take() == "x[-x:untracked][-y:node_left-ada:node_left]");
}

TEST_CASE("inbox: a leave waits for a message that waits for a gap") {
  late_receiver x;
  const auto late = x.there.step(op_track{"t", "late", 1, empty_meta}, x.now).frames.at(0).bytes;
  x.visit("x");
  CHECK(x.take(GENERATE(0ms, 50ms)) == "[+x]");
  x.input.add({{arrival::kind::frame, x.now, "b", *late}});
  CHECK(x.take() == "[+late]x[-x:untracked]");
}

TEST_CASE("inbox: messages of all nodes keep their order, and need no batch of their own") {
  late_receiver x;
  const auto answer = [&] { x.input.add({{arrival::kind::messages, x.now, "another", "!"}}); };
  x.track("x");
  REQUIRE(x.take() == "[+x]");
  x.track("y");
  answer();
  CHECK(x.take(0ms) == "!");
  x.say("?");
  answer();
  CHECK(x.take(0ms).empty());
  CHECK(x.take() == "[+y]?!");
}

TEST_CASE("inbox: deferred leaves do not keep a join out of a full copy") {
  late_receiver x{{.limits = {.max_presences_per_replica = 1}}};
  x.untrack("ada");
  x.track("bob");
  CHECK(x.take() == "[-ada:untracked+bob]");
  CHECK(x.here.stats().no_room == 0);
}

TEST_CASE("inbox: a takeover keeps its join, even if the next frame has the leave") {
  late_receiver x;
  x.here.step(op_track{"t", "bob", 1, empty_meta}, x.now);
  x.here.step(op_drain{10s}, x.now);
  x.track("bob");
  x.untrack("bob");
  CHECK(x.take() == "[-bob:moved+bob][-bob:untracked]");
}

TEST_CASE("inbox: a batch takes no further frame after limits::batch changes") {
  late_receiver x{{.limits = {.batch = 2}}};
  for (const auto* key : {"x", "y", "z"}) x.track(key);
  CHECK(x.take() == "[+x+y][+z]");
}

TEST_CASE("inbox: a handler and a subscriber that keep up get each change at once") {
  const auto worst =
      sim::run_under_load({.updates = 2000, .dispatches = 500, .handler = 10us, .subscribers = 1});
  CHECK(worst.diffs >= worst.changes);
  CHECK(worst.age < 1ms);
  CHECK(worst.dispatch < 1ms);
}

TEST_CASE("inbox: without a message, joins and leaves share one diff") {
  late_receiver x;
  x.untrack("ada");
  x.track("bob");
  CHECK(x.take() == "[-ada:untracked+bob]");
}

TEST_CASE("inbox: a leave that waits for nothing is not deferred") {
  late_receiver x;
  x.track("bob");
  x.untrack("ada");
  CHECK(x.take() == "[+bob-ada:untracked]");
  CHECK(x.deferred == 0);
}

TEST_CASE("inbox: a leave follows a later join of its key on another peer in its batch") {
  late_receiver x;
  gossip third{c, {.flush_interval = 0ms}, 0ms, 1500ms};
  const auto send = [&](const event& change) {
    for (const auto& frame : third.step(change, x.now).frames)
      x.input.add({{arrival::kind::frame, x.now, "c", *frame.bytes}});
  };
  send(link_up{"a"});
  send(frame_in{heartbeat_of(x.here.self())});
  x.take(0ms);
  x.untrack("ada");
  send(op_track{"t", "ada", 1, empty_meta});
  CHECK(x.take() == "[+ada][-ada:untracked]");
}

TEST_CASE("inbox: leaves that take several frames are held only if a join follows") {
  const bool has_join = GENERATE(false, true);
  tracker_options options{.flush_interval = 1s};
  options.limits.max_frame_presences = 2;
  gossip owner{b, options, 0ms, 1500ms};
  gossip copy{{"a", {1, 1}}, {}, 0ms, 1500ms};
  std::size_t held = 0;
  const auto run = [&](const event& x, instant now) {
    for (const auto& frame : owner.step(x, now).frames) {
      copy.step(frame_in{*frame.bytes}, now);
      held += copy.state().any_copy(b)->pending.size();
    }
  };
  run(link_up{"a"}, 0s);
  run(frame_in{heartbeat_of(copy.self())}, 0s);
  for (int i = 0; i < 200; ++i) run(op_track{"t", std::to_string(i), 1, empty_meta}, 0s);
  run(timer_due{}, 1s);
  REQUIRE(copy.state().table().count("t") == 200);
  for (int i = 0; i < 200; ++i) run(op_untrack{{"t", std::to_string(i), 1}}, 1s);
  if (has_join) run(op_track{"t", "0", 2, empty_meta}, 1s);
  run(timer_due{}, 2s);
  CHECK(copy.state().table().count("t") == (has_join ? 1 : 0));
  CHECK((held != 0) == has_join);
}

TEST_CASE("inbox: a leave is reported with the next join of its key") {
  late_receiver x;
  std::string message;
  std::string expected = "[-ada:ended+ada]";
  SECTION("at once") {}
  SECTION("with its reason, after an update") { x.update("ada"); }
  SECTION("after a message to its topic") {
    append_dispatch(message, "t", "bye");
    expected = message + "[-ada:ended][+ada]";
  }
  SECTION("before a message to another topic") {
    append_dispatch(message, "other", "hello");
    expected += message;
  }
  if (!message.empty()) x.say(message);
  const std::uint64_t actor = 1;
  x.send(op_actors_gone{{&actor, 1}});
  x.send(op_track{"t", "ada", 2, empty_meta});
  CHECK(x.take() == expected);
}

TEST_CASE("inbox: readers see a leave while its report waits for a message") {
  late_receiver x;
  x.say("bye", true);
  x.untrack("ada");
  CHECK(x.take().empty());
  CHECK(x.here.state().table().list("t").empty());
  x.advance_other_shard();
  CHECK(x.take() == "bye[-ada:untracked]");
}

TEST_CASE("inbox: reloads between messages cost a slow observer a bounded number of diffs") {
  late_receiver x;
  SECTION("a handler") { x.handler = 10ms; }
  SECTION("a subscriber") { x.input.note_backlog(0, 1s, x.now); }
  std::string message;
  append_dispatch(message, "t", "bye");
  for (std::uint64_t actor = 1; actor <= 100; ++actor) {
    x.say(message);
    x.send(op_untrack{{"t", "ada", actor}});
    x.send(op_track{"t", "ada", actor + 1, empty_meta});
  }
  const auto text = x.take();
  CHECK(std::ranges::count(text, '[') <= 15);
  CHECK(std::ranges::count(text, '+') == 100);
  CHECK(text.rfind('-') > text.rfind("bye"));
}

TEST_CASE("inbox: after a heal, a held leave still follows its message") {
  late_receiver x;
  x.here.step(link_down{"b"}, x.now);
  x.here.step(timer_due{}, x.now += 3s);
  x.here.step(link_up{"b"}, x.now);
  const auto late = x.there.step(op_track{"t", "late", 1, empty_meta}, x.now).frames.at(0).bytes;
  x.visit("x");
  x.input.add({{arrival::kind::frame, x.now, "b", *late}});
  CHECK(x.take(0ms) == "[+x][+late+ada]");
  const auto did = x.here.step(proceed{}, x.now);
  x.shards[0].update(x.here, did.visible);
  CHECK(did.reports.empty());
  CHECK(x.take(0ms) == "x[-x:untracked]");
}

TEST_CASE("inbox: a copy that never becomes whole is reported, and releases its leaves") {
  late_receiver x;
  auto lie = heartbeat(b, 1);
  lie.deltas.push_back({b, crdt::range{0, 0, {}, {}}, 1'000'000});
  x.here.step(frame_in{encode(lie)}, x.now);
  x.untrack("ada");
  CHECK(x.take().empty());
  x.here.step(tick{}, x.now += behind_after + 1s);
  x.here.step(proceed{}, x.now);
  CHECK(x.here.peers_behind() == std::vector<std::string>{"b"});
  CHECK(x.here.state().table().count() == 0);
}

TEST_CASE("inbox: it tells for how long its batches have been split") {
  late_receiver x;
  std::string message;
  append_dispatch(message, GENERATE("t", "another topic"), "bye");
  for (std::uint64_t actor = 1; actor <= 41; ++actor) {
    x.say(message);
    x.send(op_untrack{{"t", "ada", actor}});
    x.send(op_track{"t", "ada", actor + 1, empty_meta});
    x.take(50ms);
  }
  CHECK(x.input.time_of_splitting(x.now) == (split_dispatches(message)[0].topic == "t" ? 2s : 0s));
  CHECK(x.input.time_of_splitting(x.now + inbox::recovery) == 0s);
}
