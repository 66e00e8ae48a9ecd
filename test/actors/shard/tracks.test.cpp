// Tracks that wait in a shard's mailbox together are published in one step, but each has its own
// diff and its own answer.
#include "actors/messages/call.hpp"
#include "test/support/fixture.hpp"

#include <atomic>
#include <future>
#include <thread>

using namespace fixture;

namespace {

std::string key(int i) { return "k" + std::to_string(1000 + i); }

/// Calls `f` while the shard is busy, so that all messages that `f` sends wait in its mailbox.
template <class F>
void while_busy(const rollcall::tracker& t, F&& f) {
  std::promise<void> sent; // its end lets the shard go on
  rollcall::compat::anon_send(
      caf::actor_cast<rollcall::actors::inner_shard>(t.shard_for("room")),
      rollcall::actors::call_msg{[all = sent.get_future().share()] { all.wait(); }});
  f();
}

} // namespace

TEST_CASE("tracks that wait together have a diff each, in order, and are answered when visible") {
  constexpr int n = 100; // more than are held at once
  notes heard;
  test_system system;
  auto t =
      system.started({}, scripted_handler({.diff = [&](auto&, auto& d) { heard.add(brief(d)); }}));
  auto ada = system.idle();
  caf::scoped_actor self{system.get()};
  const auto ask = [&](int i) {
    return rollcall::compat::request(
        self, t.shard_for("room"), patience,
        rollcall::track_msg{ada.address(), "room", key(i), {{"n", i}}});
  };
  std::vector<decltype(ask(0))> answers;
  while_busy(t, [&] {
    for (int i = 0; i < n; ++i) answers.push_back(ask(i));
  });
  std::vector<rollcall::ref> refs;
  std::size_t seen_late = 0;
  for (int i = 0; i < n; ++i)
    std::move(answers[static_cast<std::size_t>(i)])
        .receive(
            [&](rollcall::track_reply& x) {
              refs.push_back(x.ref);
              seen_late += t.count("room") <= static_cast<std::size_t>(i);
            },
            [](caf::error&) {});
  REQUIRE(refs.size() == n);
  CHECK(std::is_sorted(refs.begin(), refs.end()));
  CHECK(seen_late == 0);
  CHECK(t.count("room") == n);
  for (int i = 0; i < n; ++i) {
    const auto one = t.get_by_key("room", key(i));
    REQUIRE(one.size() == 1);
    CHECK((*one.begin()).ref() == refs[static_cast<std::size_t>(i)]);
    CHECK((*one.begin()).meta()["n"].as_int() == i);
  }
  const auto all = heard.get();
  REQUIRE(all.size() == n); // a diff each
  for (int i = 0; i < n; ++i) CHECK(all[static_cast<std::size_t>(i)] == "+" + key(i));
}

TEST_CASE("an operation between waiting tracks sees the effects of the tracks before it only") {
  notes heard;
  test_system system;
  auto t =
      system.started({}, scripted_handler({.diff = [&](auto&, auto& d) { heard.add(brief(d)); }}));
  auto ada = system.idle(), bob = system.idle();
  caf::scoped_actor self{system.get()};
  const auto to = t.shard_for("room");
  const auto track = [&](const caf::actor& who, int i) {
    return rollcall::compat::request(self, to, patience,
                                     rollcall::track_msg{who.address(), "room", key(i), {}});
  };
  std::vector<decltype(track(ada, 0))> answers;
  std::optional<decltype(rollcall::compat::request(self, to, patience,
                                                   rollcall::count_msg{"room"}))>
      counted;
  std::optional<decltype(rollcall::compat::request(
      self, to, patience, rollcall::untrack_msg{ada.address(), "room", key(1)}))>
      untracked;
  while_busy(t, [&] {
    answers.push_back(track(ada, 0));
    answers.push_back(track(ada, 1));
    answers.push_back(track(ada, 1)); // already tracked
    untracked.emplace(rollcall::compat::request(
        self, to, patience, rollcall::untrack_msg{ada.address(), "room", key(1)}));
    answers.push_back(track(bob, 2));
    counted.emplace(rollcall::compat::request(self, to, patience, rollcall::count_msg{"room"}));
    answers.push_back(track(bob, 3));
  });
  std::string told;
  for (auto& x : answers)
    std::move(x).receive(
        [&](rollcall::track_reply&) { told += "ok "; },
        [&](caf::error& e) { told += code_of(e) == errc::already_tracked ? "there " : "wrong "; });
  CHECK(told == "ok ok there ok ok ");
  std::move(*untracked).receive([] {}, [](caf::error&) { CHECK(false); });
  std::move(*counted).receive([](rollcall::count_reply& x) { CHECK(x.count == 2); },
                              [](caf::error&) { CHECK(false); });
  CHECK(heard.get()
        == std::vector<std::string>{"+" + key(0), "+" + key(1), "-" + key(1), "+" + key(2),
                                    "+" + key(3)});
}

TEST_CASE("a subscriber that is added between waiting tracks gets each presence once") {
  test_system system;
  auto t = system.started();
  auto ada = system.idle();
  std::mutex mutex;
  std::set<std::string> held;
  int wrong = 0;
  auto listener = system.get().spawn([&](caf::event_based_actor*) -> caf::behavior {
    return {
        [&](const rollcall::state_msg& x) {
          const std::lock_guard guard{mutex};
          for (auto& p : x.presences) wrong += !held.insert(p.key).second;
        },
        [&](const rollcall::diff_msg& x) {
          const std::lock_guard guard{mutex};
          for (auto& topic : *x.changes)
            for (auto& p : topic.joins) wrong += !held.insert(p.key).second;
        },
    };
  });
  while_busy(t, [&] {
    const auto track = [&](int i) {
      rollcall::compat::anon_send(t.shard_for("room"),
                                  rollcall::track_msg{ada.address(), "room", key(i), {}});
    };
    for (int i = 0; i < 5; ++i) track(i);
    rollcall::compat::anon_send(
        t.shard_for("room"),
        rollcall::subscribe_msg{caf::actor_cast<caf::strong_actor_ptr>(listener),
                                rollcall::selection::topic, "room", 0});
    for (int i = 5; i < 10; ++i) track(i);
  });
  CHECK(eventually([&] {
    const std::lock_guard guard{mutex};
    return held.size() == 10;
  }));
  CHECK(wrong == 0);
  caf::anon_send_exit(listener, caf::exit_reason::kill);
  system.adopt(listener);
}

TEST_CASE("a killed shard answers each waiting track, and shows those that succeeded") {
  GENERATE(range(0, 4)); // repeated, since the kill comes at another moment each time
  test_system system;
  auto t = system.started();
  auto ada = system.idle();
  caf::scoped_actor self{system.get()};
  const auto to = t.shard_for("room");
  const auto track = [&](int i) {
    return rollcall::compat::request(self, to, patience,
                                     rollcall::track_msg{ada.address(), "room", key(i), {}});
  };
  constexpr int n = 300;
  std::vector<decltype(track(0))> answers;
  for (int i = 0; i < n; ++i) answers.push_back(track(i));
  caf::anon_send_exit(to, caf::exit_reason::kill);
  std::vector<std::string> well;
  int told = 0;
  for (int i = 0; i < n; ++i)
    std::move(answers[static_cast<std::size_t>(i)])
        .receive(
            [&](rollcall::track_reply&) {
              ++told;
              well.push_back(key(i));
            },
            [&](caf::error&) { ++told; });
  CHECK(told == n);
  CHECK(eventually([&] { return t.stats() && t.stats()->restarts == 1; }));
  CHECK(std::all_of(well.begin(), well.end(),
                    [&](auto& k) { return t.get_by_key("room", k).size() == 1; }));
}

TEST_CASE("a refused track reports the changes of an earlier untrack that it completed") {
  // A track of an actor first completes an untrack of the same actor that is still under way. If
  // the track was then refused, the leaves of the untrack were dropped, and it was never answered.
  rollcall::tracker_options options;
  options.limits.batch = 2;
  options.limits.max_presences_per_topic = 20;
  notes heard;
  test_system system;
  auto t = system.started(options,
                          scripted_handler({.diff = [&](auto&, auto& d) { heard.add(brief(d)); }}));
  auto ada = system.idle(), bob = system.idle();
  for (int i = 0; i < 20; ++i)
    REQUIRE(t.track(i < 10 ? ada : bob, i < 10 ? "room" : "full", key(i)));
  for (int i = 20; i < 30; ++i) REQUIRE(t.track(bob, "full", key(i)));
  REQUIRE(t.count("full") == 20);
  const auto blocking = GENERATE(false, true);
  CAPTURE(blocking);
  caf::scoped_actor self{system.get()};
  const auto to = t.shard_for("full");
  using rollcall::compat::request;
  auto untracked = request(self, to, patience, rollcall::untrack_actor_msg{ada.address()});
  errc refused = errc::none;
  if (blocking) {
    refused = code(t.track(ada, "full", "one more"));
  } else {
    request(self, to, patience, rollcall::track_msg{ada.address(), "full", "one more", {}})
        .receive([](rollcall::track_reply&) {}, [&](caf::error& e) { refused = code_of(e); });
  }
  CHECK(refused == errc::limit_reached);
  auto answered = false;
  std::move(untracked).receive([&] { answered = true; }, [](caf::error&) {});
  CHECK(answered);
  CHECK(t.count("room") == 0);
  std::size_t left = 0;
  for (auto& line : heard.get())
    left += static_cast<std::size_t>(std::count(line.begin(), line.end(), '-'));
  CHECK(left == 10);
}

TEST_CASE("keys that are tracked together have a diff each, up to the first that is refused") {
  constexpr int n = 100;
  notes heard;
  rollcall::tracker_options options;
  options.limits.batch = 30;
  test_system system;
  auto t = system.started(options,
                          scripted_handler({.diff = [&](auto&, auto& d) { heard.add(brief(d)); }}));
  auto ada = system.idle();
  std::vector<std::string> keys, told;
  for (int i = 0; i < n; ++i) keys.push_back(key(i));
  REQUIRE(t.track(ada, "room", key(70)));
  told.push_back("+" + key(70));
  const rollcall::track_many_msg all{ada.address(), "room", keys, {{"n", 1}}};
  const auto to = t.shard_for("room");
  auto did = ask<rollcall::track_many_reply>(system.get(), to, all);
  REQUIRE(!did);
  CHECK(rollcall::code_of(did.error()) == errc::already_tracked);
  CHECK(rollcall::text_of(did.error()).starts_with("the first 70 keys were tracked"));
  for (int i = 0; i < 70; ++i) told.push_back("+" + key(i));
  keys = {key(n), key(n + 1), "", key(n + 2)};
  did = ask<rollcall::track_many_reply>(system.get(), to,
                                        rollcall::track_many_msg{ada.address(), "room", keys, {}});
  REQUIRE(!did);
  CHECK(rollcall::code_of(did.error()) == errc::bad_key);
  CHECK(rollcall::text_of(did.error()).starts_with("the first 2 keys were tracked"));
  for (int i = n; i < n + 2; ++i) told.push_back("+" + key(i));
  CHECK(t.count("room") == 73);
  CHECK(heard.get() == told);
}

TEST_CASE("subscribers get the tracks that wait together in few diffs, before the answers") {
  constexpr int n = 96;
  test_system system;
  auto t = system.started();
  auto ada = system.idle();
  std::atomic<int> diffs{0}, joins{0}, firsts{0};
  auto listener = system.get().spawn([&](caf::event_based_actor*) -> caf::behavior {
    return {
        [&](const rollcall::state_msg&) {},
        [&](const rollcall::diff_msg& x) {
          ++diffs;
          for (auto& topic : *x.changes)
            for (auto& p : topic.joins) {
              ++joins;
              firsts += p.first;
            }
        },
    };
  });
  system.adopt(listener);
  const rollcall::subscribe_msg all{caf::actor_cast<caf::strong_actor_ptr>(listener),
                                    rollcall::selection::all, "", 0, true};
  REQUIRE(ask<rollcall::subscribe_reply>(system.get(), t.shard_for("room"), all));
  while_busy(t, [&] {
    for (int i = 0; i < n; ++i) // each key twice
      rollcall::compat::anon_send(
          t.shard_for("room"),
          rollcall::track_msg{(i % 2 == 0 ? ada : listener).address(), "room", key(i / 2), {}});
  });
  CHECK(eventually([&] { return joins == n; }));
  CHECK(firsts == n / 2);
  CHECK(diffs <= n / 8);
}

TEST_CASE("a crowd that enters a room at once is seen by all, and does not keep others waiting") {
  // Each of them is a subscriber with messages that it has not answered yet.
  constexpr std::size_t n = 1000;
  test_system system;
  auto t = system.started();
  std::atomic<std::size_t> seen{0};
  std::vector<caf::actor> crowd;
  for (std::size_t i = 0; i < n; ++i)
    crowd.push_back(system.get().spawn([&](caf::event_based_actor*) -> caf::behavior {
      return {
          [&](const rollcall::state_msg& x) { seen += x.presences.size(); },
          [&](const rollcall::diff_msg& x) {
            for (auto& topic : *x.changes) seen += topic.joins.size();
          },
      };
    }));
  for (std::size_t i = 0; i < n; ++i) {
    const auto& who = crowd[i];
    system.adopt(who);
    const auto to = t.shard_for("room");
    rollcall::compat::anon_send(to,
                                rollcall::subscribe_msg{caf::actor_cast<caf::strong_actor_ptr>(who),
                                                        rollcall::selection::topic, "room", 0});
    rollcall::compat::anon_send(to, rollcall::track_msg{who.address(), "room", key(int(i)), {}});
  }
  CHECK(t.track(system.idle(), "another room", "ada"));
  CHECK(eventually([&] { return seen == n * n; }));
  CHECK(t.stats()->resyncs == 0);
}
