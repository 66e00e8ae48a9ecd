// `dispatch` sends a message to all actors in a topic.
#include "test/actors/socket_nodes.hpp"
#include "test/actors/virtual_nodes.hpp"

#include <atomic>
#include <map>

using namespace fixture;

namespace {

/// Spawns an actor that records the texts that it receives.
caf::actor reader(test_system& s, notes& to, std::string name) {
  auto x = s.get().spawn([&to, name](caf::event_based_actor*) -> caf::behavior {
    return {[&to, name](const std::string& text) { to.add(name + ":" + text); }};
  });
  s.adopt(x);
  return x;
}

caf::message text(std::string x) { return caf::make_message(std::move(x)); }

} // namespace

TEST_CASE("a dispatch reaches every actor of the topic once, on every node, in order") {
  socket_nodes net;
  notes heard; // outlives the actors
  test_system sa, sb, sc;
  auto a = sa.started(patient(), {}, net.join(sa, "a"));
  auto b = sb.started(patient(), {}, net.join(sb, "b"));
  auto c = sc.started(patient(), {}, net.join(sc, "c"));
  const auto ada = reader(sa, heard, "ada"), bob = reader(sb, heard, "bob"),
             eve = reader(sb, heard, "eve"), far = reader(sc, heard, "far");
  REQUIRE(a.track(ada, "room", "ada"));
  REQUIRE(a.track(ada, "room", "ada again")); // two keys, one message
  REQUIRE(b.track(bob, "room", "bob"));
  REQUIRE(b.track(eve, "room", "eve"));
  REQUIRE(b.track_lease("room", "lease", {}, 1min)); // a lease receives nothing
  REQUIRE(c.track(far, "elsewhere", "far"));
  REQUIRE(c.track_lease("room", "lease", {}, 1min));
  CHECK(eventually([&] { return a.count("room") == 6; }));
  for (int i = 0; i < 50; ++i) {
    const auto sent = a.dispatch("room", text(std::to_string(i)));
    REQUIRE(sent);
    CHECK(sent->nodes == 2);
    CHECK(sent->actors == 3);
  }
  CHECK(eventually([&] { return heard.get().size() == 150; }));
  for (const auto& name : {"ada", "bob", "eve"}) {
    std::vector<std::string> mine, expected;
    for (const auto& line : heard.get())
      if (line.rfind(name, 0) == 0) mine.push_back(line);
    for (int i = 0; i < 50; ++i) expected.push_back(name + (":" + std::to_string(i)));
    CHECK(mine == expected);
  }
  // Each dispatch is one message to a node with actors in the topic, and none to other nodes.
  CHECK(net.dispatches("b") == 50);
  CHECK(net.dispatches("c") == 0);
}

TEST_CASE("a dispatch does not count a node that it cannot reach") {
  two_nodes net;
  auto &a = net.a, &b = net.b;
  REQUIRE(a.track(net.idle("a"), "room", "ada"));
  REQUIRE(b.track(net.idle("b"), "room", "bob"));
  CHECK(net.run_until([&] { return a.count("room") == 2; }));
  net.block("a", "b");
  const auto sent = a.dispatch("room", caf::make_message(1));
  REQUIRE(sent);
  CHECK(sent->nodes == 1);
  CHECK(sent->actors == 1);
  CHECK(a.stats()->dispatches_unsent == 1);
}

TEST_CASE("a program says that it got a dispatched message of a type that it does not know") {
  notes told, heard;
  rollcall::send_notices_to([&](const rollcall::notice& x) { told.add(x.what + " " + x.node); });
  {
    two_socket_nodes net;
    REQUIRE(net.b.track(reader(net.sb, heard, "bob"), "room", "bob"));
    // All types of this process are known to both, so these are bytes of none.
    const auto shard = caf::actor_cast<caf::actor>(net.b.shard_for("room"));
    for (const auto* topic : {"nobody there", "room", "room"})
      rollcall::compat::anon_send(shard, arrival(topic, "\x7f"));
    CHECK(eventually([&] { return !told.get().empty(); }));
    CHECK(eventually([&] { return net.b.stats()->dispatches_dropped == 2; }));
    REQUIRE(net.b.dispatch("room", text("x")));
    CHECK(eventually([&] { return heard.count("bob:x") == 1; }));
  }
  rollcall::send_notices_to(nullptr);
  CHECK(told.get() == std::vector<std::string>{"message_lost b"});
}

TEST_CASE(
    "dispatch refuses a message that cannot be sent to other nodes, and dispatch_local takes it") {
  test_system s;
  auto options = patient();
  options.limits.max_dispatch_bytes = 1000;
  auto t = s.started(options);
  std::atomic<int> got{0};
  auto x = s.get().spawn([&got](caf::event_based_actor*) -> caf::behavior {
    return {[&got](const rollcall::actors::call_msg&) { ++got; }};
  });
  s.adopt(x);
  REQUIRE(t.track(x, "room", "x"));
  const auto message = caf::make_message(rollcall::actors::call_msg{}); // for this process only
  CHECK(code(t.dispatch("room", message)) == errc::cannot_travel);
  CHECK(code(t.dispatch("room", text(std::string(2000, 'x')))) == errc::too_large);
  CHECK(code(t.dispatch("", text("x"))) == errc::bad_topic);
  const auto local = t.dispatch_local("room", message);
  REQUIRE(local);
  CHECK(local->nodes == 1);
  CHECK(local->actors == 1);
  CHECK(eventually([&] { return got == 1; }));
  const auto nobody = t.dispatch("nobody there", text("x"));
  REQUIRE(nobody);
  CHECK(nobody->nodes == 0);
  CHECK(nobody->actors == 0);
}

TEST_CASE("in a cluster, dispatch refuses a message with the handle of an actor") {
  virtual_nodes net;
  auto t = net.started("a", patient());
  const auto ada = net.idle("a");
  CHECK(code(t.dispatch("room", caf::make_message(ada))) == errc::cannot_travel);
  CHECK(code(t.dispatch("room", caf::make_message(std::string{"from"}, ada, ada)))
        == errc::cannot_travel);
  CHECK(t.dispatch("room", caf::make_message(net.system("a").node()))); // no handle
  CHECK(t.dispatch_local("room", caf::make_message(ada)));
}

TEST_CASE("dispatches to a slow actor wait for it, in order, and delay no other actor") {
  notes heard;
  std::atomic<bool> go{false};
  test_system s;
  auto t = s.started(patient());
  auto slow = s.get().spawn<caf::detached>([&](caf::event_based_actor*) -> caf::behavior {
    return {[&](const std::string& text) {
      while (!go) std::this_thread::sleep_for(1ms);
      heard.add("slow:" + text);
    }};
  });
  s.adopt(slow);
  const auto quick = reader(s, heard, "quick");
  REQUIRE(t.track(slow, "room", "slow"));
  REQUIRE(t.track(quick, "room", "quick"));
  constexpr int many = 10'000;
  for (int i = 0; i < many; ++i) {
    const auto sent = t.dispatch("room", text(std::to_string(i)));
    if (!sent || sent->actors != 2) FAIL("dispatch " << i << " did not go to both");
  }
  CHECK(eventually([&] { return heard.get().size() == many; }));
  CHECK(t.count("room") == 2); // the shard serves meanwhile
  go = true;
  CHECK(eventually([&] { return heard.get().size() == 2 * many; }));
  std::map<std::string, int> next;
  bool in_order = true;
  for (const auto& line : heard.get()) {
    const auto at = line.find(':');
    in_order = in_order && line.substr(at + 1) == std::to_string(next[line.substr(0, at)]++);
  }
  CHECK(in_order);
}

TEST_CASE("dispatches that wait for the endpoint travel together, each to its own receivers") {
  socket_nodes net;
  notes at_b, at_c;
  test_system sa, sb, sc;
  const auto a = sa.started({.broadcast_period = 10min, .permdown_period = 24h}, {}, net.join(sa, "a"));
  const auto b = sb.started(a.options(), {}, net.join(sb, "b"));
  const auto c = sc.started(a.options(), {}, net.join(sc, "c"));
  const auto bob = reader(sb, at_b, "bob");
  REQUIRE(b.track(bob, "both", "bob"));
  REQUIRE(b.track(bob, "only b", "bob"));
  REQUIRE(c.track(reader(sc, at_c, "eve"), "both", "eve"));
  REQUIRE(eventually([&] { return a.count_presences() == 3; }));

  auto paused = net.pause();
  std::vector<std::future<rollcall::expected<rollcall::dispatch_reply>>> replies;
  std::vector<std::string> for_b, for_c;
  for (int i = 0; i < 300; ++i) {
    const auto number = std::to_string(i);
    replies.push_back(a.async(rollcall::dispatch_msg{i % 3 == 0 ? "both" : "only b", text(number)}));
    for_b.push_back("bob:" + number);
    if (i % 3 == 0) for_c.push_back("eve:" + number);
  }
  REQUIRE(a.stats());
  paused.unlock();
  for (std::size_t i = 0; i < replies.size(); ++i)
    CHECK(replies[i].get()->nodes == (i % 3 == 0 ? 2U : 1U));
  CHECK(eventually([&] { return at_b.get() == for_b && at_c.get() == for_c; }));
  CHECK(net.requests() < 20); // Two, and one for each frame that has arrived in between.
}

TEST_CASE("a later leave does not overtake dispatches that wait for the endpoint") {
  notes heard;
  two_socket_nodes net;
  const auto bob = net.sb.get().spawn([&heard]() -> caf::behavior {
    return {[&heard](const std::string& line) { heard.add(line); },
            [&heard](const rollcall::diff_msg& x) { heard.add(brief(*x.changes)); },
            [](const rollcall::state_msg&) {}};
  });
  net.sb.adopt(bob);
  const auto ada = net.sa.idle();
  REQUIRE(net.a.track(ada, "room", "ada"));
  REQUIRE(net.b.track(bob, "chat", "bob"));
  REQUIRE(eventually([&] { return net.a.count("chat") == 1 && net.b.count("room") == 1; }));
  REQUIRE(net.b.subscribe_actor(bob, rollcall::on_topic("room")));
  auto paused = net.links.pause();
  for (const auto* line : {"good", "bye"})
    rollcall::compat::anon_send(net.a.as_actor(), rollcall::dispatch_msg{"chat", text(line)});
  REQUIRE(net.a.untrack(ada, "room", "ada"));
  paused.unlock();
  CHECK(eventually([&] { return heard.get().size() == 3; }));
  CHECK(heard.get() == std::vector<std::string>{"good", "bye", "-ada"});
}

TEST_CASE("a slow handler gets the frames that wait as one diff, also with dispatches in between") {
  notes heard;
  std::atomic<int> diffs{0};
  std::promise<void> go;
  const script slow{.diff = [&diffs](const auto&, const auto&) {
                      ++diffs;
                      std::this_thread::sleep_for(20ms);
                    },
                    .info = [resume = go.get_future().share()](const auto&, const auto&) { resume.wait(); }};
  auto options = patient();
  options.flush_interval = 1ms;
  two_socket_nodes net{options, scripted_handler(slow)};
  REQUIRE(net.b.track(reader(net.sb, heard, "bob"), "chat", "bob"));
  REQUIRE(eventually([&] { return net.a.count("chat") == 1; }));
  const auto ada = net.sa.idle();
  rollcall::compat::anon_send(net.b.as_actor(), rollcall::info_msg{});
  for (int i = 0; i < 200; ++i) {
    CHECK(net.a.track(ada, "room", std::to_string(i)));
    CHECK(net.a.dispatch("chat", text("x")));
    std::this_thread::sleep_for(2ms);
  }
  go.set_value();
  CHECK(eventually([&] { return heard.count("bob:x") == 200; }));
  CHECK(net.b.count("room") == 200);
  CHECK(diffs < 100);
}

TEST_CASE("a busy receiver that keeps up delivers a dispatch between its sender's join and leave") {
  notes heard;
  std::promise<void> go;
  caf::actor_addr listener;
  script slow;
  slow.diff = [&listener](const auto&, const rollcall::diff& changes) {
    for (const auto& part : changes) // The frames before the message may be merged into one diff.
      if (part.topic == "room")
        rollcall::compat::anon_send(caf::actor_cast<caf::actor>(listener),
                                    brief(rollcall::diff{part}));
    std::this_thread::sleep_for(20ms);
  };
  slow.info = [resume = go.get_future().share()](const auto&, const auto&) { resume.wait(); };
  two_socket_nodes net{{.broadcast_period = 10min, .permdown_period = 24h}, scripted_handler(slow)};
  const auto bob = reader(net.sb, heard, "bob");
  listener = bob.address();
  REQUIRE(net.b.track(bob, "chat", "bob"));
  REQUIRE(eventually([&] { return net.a.count("chat") == 1; }));
  REQUIRE(net.a.sync(patience));
  const auto ada = net.sa.idle();
  const auto in_own_frame = [&net](const auto& change) {
    const auto before = net.a.stats()->frames_out;
    CHECK(change());
    CHECK(eventually([&] { return net.a.stats()->frames_out != before; }));
  };
  rollcall::compat::anon_send(net.b.as_actor(), rollcall::info_msg{});
  for (const auto* topic : {"these", "make", "it", "busy", "room"})
    in_own_frame([&] { return net.a.track(ada, topic, "ada"); });
  CHECK(net.a.dispatch("chat", text("hi")));
  in_own_frame([&] { return net.a.untrack(ada, "room", "ada"); });
  go.set_value();
  CHECK(eventually([&] { return heard.get().size() == 3; }));
  CHECK(heard.get() == std::vector<std::string>{"bob:+ada", "bob:hi", "bob:-ada"});
  listener = nullptr;
}
