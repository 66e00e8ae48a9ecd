// A gateway under load: what it sheds, what waits, and the limit of each queue.
#include "gateway/load/turn_queue.hpp"
#include "gateway/load/write_pacer.hpp"
#include "test/gateway/engine_rig.hpp"
#include "test/support/catch.hpp"

namespace rig {

constexpr std::size_t backlog_limit = load_limits{}.min_backlog;

TEST_CASE("load: a burst is not shed, and busy clients are not read while it is too large") {
  host a;
  browser ada{a};
  ada.join("room");
  a.logic->load.add_backlog(2 * backlog_limit);
  a.logic->load.after_turn({}, a.time);
  CHECK(!a.logic->load.may_read());
  ada.push("room", "cursor", padded(100'000));
  CHECK(ada.count(R"("status":"ok")") == 1);
  a.recover(2 * backlog_limit);
  CHECK(a.logic->load.may_read());
  CHECK(a.warnings.empty());
}

TEST_CASE("load: an overloaded gateway sheds the busiest channels, and says so") {
  host a;
  browser busy{a}, listener{a};
  for (auto* x : {&busy, &listener})
    for (const auto* topic : {"cursors", "chat"}) x->join(topic);
  a.overload(backlog_limit);
  for (int i = 0; i < 40; ++i) busy.push("cursors", "cursor", padded(50'000));
  busy.push("chat", "line", padded(20'000));
  CHECK(busy.count(R"("reason":"overloaded")") == 40);
  CHECK(listener.count("cursor\"") == 0);
  CHECK(listener.count("line") == 1);
  CHECK(a.logic->count.events_shed == 40);
  REQUIRE(a.warnings.size() == 1);
  CHECK(a.warnings[0].starts_with("the gateway is overloaded"));

  SECTION("it admits them whenever its backlog is under the limit") {
    a.recover(1);
    REQUIRE(a.logic->load.is_shedding());
  }
  SECTION("it stops shedding when it has caught up") {
    a.time += load_control::calm_time;
    a.recover(backlog_limit);
    REQUIRE(!a.logic->load.is_shedding());
  }
  busy.push("cursors", "cursor", padded(50'000));
  CHECK(listener.count("cursor\"") == 1);
}

TEST_CASE("load: while reads are behind, events are shed after a part of each turn") {
  host a;
  auto& load = a.logic->load;
  sender_usage usage;
  const auto admitted_in_a_turn = [&](instant::duration read_wait) {
    a.time += load_control::burst_time;
    load.after_turn(read_wait, a.time);
    std::size_t count = 0;
    for (int i = 0; i < 10; ++i)
      if (load.admits_client_event(load_control::source::channel, usage, 100'000)) {
        load.add_backlog(100'000);
        ++count;
      }
    load.remove_backlog(count * 100'000);
    return count;
  };
  const auto behind = load_control::max_read_wait + load_control::overload_read_wait;
  CHECK(admitted_in_a_turn(behind) == 10); // so far it is a burst
  CHECK(admitted_in_a_turn(behind) == 3);
  CHECK(admitted_in_a_turn(behind - 1ms) == 10);
  CHECK(admitted_in_a_turn(behind) == 3);
}

TEST_CASE("load: in an overload, only the last of the updates that are read together is applied") {
  host a;
  browser ada{a};
  ada.join("room", "ada");
  a.overload(backlog_limit);
  for (int n = 1; n <= 5; ++n) ada.push("room", "update", R"({"n":)" + std::to_string(n) + "}");
  a.settle();
  CHECK(a.updates == std::vector<meta>{{{"n", 5}}});
  CHECK(a.warnings.size() == 1);
}

TEST_CASE("load: the limit of the backlog grows with the sockets, up to its maximum") {
  host a;
  auto& load = a.logic->load;
  load.add_backlog(2 * load_limits{}.max_backlog - 1);
  CHECK(!load.may_read());
  for (int i = 0; i < 100'000; ++i) load.add_socket();
  CHECK(load.may_read());
  load.add_backlog(1);
  CHECK(!load.may_read());
}

TEST_CASE("load: events that are shed on their way from another gateway are reported once") {
  host a, b{'b'};
  a.meet(b);
  browser sender{a}, listener{b};
  sender.join("room");
  listener.join("room");
  b.overload(backlog_limit);
  for (int i = 0; i < 10; ++i) sender.push("room", "cursor", padded(50'000));
  a.deliver_to(b);
  b.advance(1s);
  REQUIRE(listener.frames.size() == 1);
  CHECK(listener.count(R"("missed":10)") == 1);
}

TEST_CASE("load: deferred work gets a bounded share of an overloaded gateway") {
  host a;
  auto& load = a.logic->load;
  a.overload(backlog_limit);
  int steps = 0;
  load.defer([&] {
    ++steps;
    load.add_backlog(4 * load_limits{}.forced_service);
    return true;
  });
  a.settle();
  CHECK(steps == 1);
  a.advance(19ms);
  CHECK(steps == 1);
  a.advance(1ms);
  CHECK(steps == 2);
  for (int i = 0; i < 100; ++i) a.advance(1s);
  CHECK(steps == 32); // the backlog is five times its limit
}

TEST_CASE("load: large diffs wait for the sockets and are merged, and small ones do not") {
  host a;
  browser crowded{a}, quiet{a};
  crowded.join("crowd");
  quiet.join("quiet");
  std::uint64_t last_clock = 0;
  const auto joins = [&](const std::string& topic, int count) {
    topic_diff x{topic, {}, {}};
    for (int i = 0; i < count; ++i) {
      auto& one = x.joins.emplace_back();
      one.key = std::to_string(++last_clock);
      one.ref.clock = last_clock;
    }
    a.logic->on_diff({x});
    a.advance(1s);
  };
  a.overload(5 * backlog_limit);
  joins("crowd", 300);
  joins("crowd", 300);
  joins("quiet", 1);
  CHECK(crowded.frames.empty());
  CHECK(quiet.count("presence_diff") == 1);
  a.recover(5 * backlog_limit);
  CHECK(crowded.frames.size() == 1);
  CHECK(a.logic->count.changes_delivered == 601);
}

TEST_CASE("load: a slow client holds max_waiting_bytes, and is told what it has missed") {
  gateway_options options;
  options.max_waiting_bytes = 1000;
  host a{'a', {}, options};
  browser slow{a};
  slow.join("room");
  slow.stalls = true;
  for (const auto& x : news("room", 100)) a.logic->events->send(x);
  const auto got = slow.count("news");
  CHECK(got <= 11);
  slow.read_all();
  CHECK(slow.count(R"("missed":)" + std::to_string(100 - got)) == 1);
}

TEST_CASE("load: slow clients share one budget, and other clients do not notice them") {
  load_limits capacity;
  capacity.slow_clients = 20'000;
  capacity.min_client_allowance = 1000;
  const auto [clients, expected] = GENERATE(table<int, std::size_t>({{4, 5000}, {100, 1000}}));
  host a{'a', capacity};
  browser fast{a};
  fast.join("room");
  std::deque<browser> slow;
  for (int i = 0; i < clients; ++i) {
    slow.emplace_back(a).join("room");
    slow.back().stalls = true;
  }
  for (const auto& x : news("room", 1000)) a.logic->events->send(x);
  CHECK(fast.count("news") == 1000);
  for (const auto& x : slow) {
    const auto bytes = x.frames.size() * x.frames.back().size();
    CHECK(bytes >= expected * 9 / 10);
    CHECK(bytes <= expected * 12 / 10);
  }
  slow.clear();
  CHECK(a.logic->slow.allowance() == a.logic->options.max_waiting_bytes);
}

TEST_CASE("load: updates wait for the tracker in turns, and the newest of a channel wins") {
  load_limits capacity;
  capacity.updates_in_flight = 1;
  host a{'a', capacity};
  browser ada{a}, bob{a};
  ada.join("room", "ada");
  bob.join("room", "bob");
  for (int n = 1; n <= 30; ++n) ada.push("room", "update", R"({"n":)" + std::to_string(n) + "}");
  bob.push("room", "update", R"({"n":100})");
  CHECK(a.logic->sessions->updates().size() == 2);
  CHECK(ada.count(R"("replaced":true)") == 28);
  CHECK(a.logic->count.updates_replaced == 28);

  SECTION("all arrive") {
    while (!a.unanswered.empty()) a.answer_one();
    CHECK(a.updates == std::vector<meta>{{{"n", 1}}, {{"n", 30}}, {{"n", 100}}});
    CHECK(ada.count("phx_reply") == 30);
  }
  SECTION("that of a channel or a connection that has ended is dropped") {
    ada.push("room", "phx_leave");
    a.logic->disconnect_here("bob");
    a.answer_one();
    CHECK(a.updates.size() == 1);
    CHECK(a.logic->sessions->updates().try_start());
  }
}

TEST_CASE("load: joins are rejected while the tracker is far behind") {
  load_limits capacity;
  capacity.tracker_operations = 3;
  host a{'a', capacity};
  browser ada{a};
  for (int i = 0; i < 10; ++i) ada.push("room:" + std::to_string(i), "phx_join");
  ada.push("other", "phx_join", R"({"track":false})");
  CHECK(a.unanswered.size() == 3);
  CHECK(a.logic->count.rooms == 0);
  CHECK(ada.count(R"("reason":"overloaded")") == 8);
  CHECK(a.logic->count.refused_tracker_behind == 8);
  CHECK(a.warnings.size() == 1);
  a.answer_one();
  ada.push("realtime:a", "phx_join", R"({"config":{}})");
  ada.push("room:9", "phx_join");
  CHECK(a.unanswered.size() == 3);

  // realtime-js never repeats a track, so the gateway does.
  ada.frames.clear();
  ada.push("realtime:a", "presence", R"({"event":"track"})");
  CHECK(ada.count(R"("reason":"overloaded")") == 1);
  a.answer_one();
  a.advance(1s);
  CHECK(a.unanswered.size() == 3);
}

TEST_CASE("load: messages that wait for a join or for a handler are limited") {
  std::vector<gateway::answer> unanswered;
  gateway_options options;
  options.client.update_rate = 1000;
  options.events = [&](const request&, const gateway::answer& to) { unanswered.push_back(to); };
  host a{'a', {}, options};
  client_setup how;
  how.asks_events = true;
  browser ada{a, how};
  ada.join("room");
  for (int i = 0; i < 100; ++i) ada.push("room", "line");
  CHECK(unanswered.size() == 64);
  CHECK(ada.count("limit_reached") == 36);
  unanswered.clear();

  ada.push("other", "phx_join");
  for (int i = 0; i < 5; ++i) ada.push("other", "line", padded(100'000));
  CHECK(ada.count("not_joined") == 3);
}

TEST_CASE("load: events of the backend are published in small parts, and in order") {
  host a;
  browser ada{a};
  ada.join("room");
  bool done = false;
  a.logic->http_events->publish(news("room", 2000), [&] { done = true; });
  for (std::size_t before = 0; before < 2000; a.turn()) {
    REQUIRE((ada.frames.size() - before) * 80 < load_limits{}.backend_per_turn);
    before = ada.frames.size();
  }
  CHECK(done);
  REQUIRE(ada.frames.size() == 2000);
  for (std::size_t i = 0; i < 2000; ++i)
    REQUIRE(ada.frames[i].contains("\"n\":" + std::to_string(i) + ","));
}

TEST_CASE("load: the queue of the backend is limited in bytes and in time") {
  load_limits capacity;
  capacity.backend_queue = 100'000;
  host a{'a', capacity};
  auto& queue = *a.logic->http_events;
  a.overload(5 * backlog_limit);
  int accepted = 0, published = 0;
  SECTION("bytes") {
    for (; !queue.rejects(); ++accepted) queue.publish(news("room", 100), [&] { ++published; });
    CHECK(accepted == 7);
  }
  SECTION("time") {
    queue.publish(news("room", 1), [&] { ++published; });
    ++accepted;
    CHECK(!queue.rejects());
    a.advance(timing::max_backend_wait);
    CHECK(queue.rejects());
  }
  CHECK(published == 0);
  CHECK(a.logic->count.refused_backend_events == 1);
  a.recover(5 * backlog_limit);
  CHECK(published == accepted);
  CHECK(!queue.rejects());
}

TEST_CASE("load: a disconnect follows a few waiting events, and overtakes many") {
  host a;
  auto& queue = *a.logic->application_events;
  a.overload(5 * backlog_limit);
  const std::size_t count = GENERATE(100U, 50'000U);
  queue.publish(news("room", count), nullptr);
  std::optional<std::uint64_t> published_before;
  queue.after_accepted([&] { published_before = a.logic->count.broadcasts; });
  a.recover(5 * backlog_limit);
  CHECK(published_before == (count == 100 ? count : 0));
}

TEST_CASE("load: a gateway that stops publishes the events that it has accepted") {
  host a;
  browser ada{a};
  ada.join("room");
  a.overload(5 * backlog_limit);
  a.logic->application_events->publish(news("room", 500), nullptr);
  a.logic->retire(false);
  CHECK(ada.count("news") == 500);
}

TEST_CASE("load: quiet sockets do not wait behind busy ones, and do not starve them") {
  turn_queue<int> all;
  for (int i = 1; i <= 3; ++i) all.push(i, false, {});
  for (int i = 1; i <= 3; ++i) all.push(-i, true, {});
  CHECK(all.pop(false).socket == -1);
  std::vector<int> order;
  while (all.has_next(true)) order.push_back(all.pop(true).socket);
  CHECK(order == std::vector{1, -2, 2, -3, 3});
}

TEST_CASE("load: a socket is quiet after a pause, or while it carries little") {
  traffic_meter little, much;
  auto now = instant{} + 1h;
  for (int i = 0; i < 100; ++i) {
    now += 50ms;
    little.add(70, now);
    much.add(140, now);
  }
  CHECK(little.is_quiet(100ms, 2048, now));
  CHECK(!much.is_quiet(100ms, 2048, now + 100ms));
  CHECK(much.is_quiet(100ms, 2048, now + 101ms));
}

TEST_CASE("load: writes are delayed only after they have taken a fifth of the time for a while") {
  write_pacer pacer;
  auto now = instant{} + 1h;
  const auto write = [&](instant::duration length) {
    pacer.record_write(now, now + length);
    now += length;
  };
  for (int i = 0; i < 1000; ++i) {
    write(20ms);
    REQUIRE(pacer.due(now) <= now);
    now += 81ms;
  }
  const auto began = now;
  for (int i = 0; i < 10'000; ++i) {
    const auto due = pacer.due(now);
    REQUIRE(due <= now + write_pacer::max_delay);
    now = std::max(now, due);
    write(1ms);
  }
  CHECK(now - began > 49s);
  CHECK(now - began < 51s);
}

TEST_CASE("load: the lag is the longest wait of the last seconds") {
  host a;
  auto& load = a.logic->load;
  load.record_lag(300ms, a.time);
  load.record_lag(1ms, a.time + 6s);
  CHECK(load.lag(a.time + 7s) == 300ms);
  CHECK(load.lag(a.time + 12s) == 1ms);
  CHECK(load.lag(a.time + 17s) == 0ms);
}

TEST_CASE("load: a rejoin that the tracker rejects leaves no presence, and gets the real reason") {
  host a;
  browser ada{a};
  ada.join("room", "ada");
  ada.push("room", "phx_join", R"({"key":"ada"})");
  a.answer_one(errc::too_large);
  CHECK(ada.count("too_large") == 1);
  CHECK(a.untracks == 1);
}

} // namespace rig
