// Long-poll sessions whose client has dropped its poll.
#include "gateway/transport/long_poll.hpp"

#include "test/gateway/engine_rig.hpp"
#include "test/support/catch.hpp"

namespace rig {

TEST_CASE("long poll: an abandoned session gives way to a successor, but not to its own join") {
  const bool was_updated = GENERATE(false, true);
  host a;
  auto& polls = *a.logic->polls;
  const auto token = begin_long_poll(a);
  const auto ignore = [](const std::optional<std::string>&) {};
  const auto poll = polls.poll(token, ignore);
  polls.post(token, encode_push("1", "1", "room", "phx_join", R"({"key":"ada"})"), ignore);
  a.time += GENERATE(0s, 3s); // The tracker may be slow, and its diff may precede its reply.
  if (GENERATE(true, false)) a.answer_one();
  polls.abandoned(token, poll);
  const auto sessions_after_join_on = [&](const std::string& node, bool also_leaves = false) {
    presence joined;
    joined.key = "ada";
    joined.who.replica.name = node;
    if (was_updated) joined.prev_ref = rollcall::ref{};
    polls.joined({{"room", {join{joined}}, std::vector<leave>(also_leaves ? 1 : 0, {joined})}});
    a.settle();
    return a.logic->sessions->all().size();
  };
  CHECK(sessions_after_join_on("a") == 1);
  CHECK(sessions_after_join_on("b", true) == 1);
  CHECK(sessions_after_join_on("b") == 0);
}

TEST_CASE("long poll: a client that is back on the same gateway replaces each of its presences") {
  host a;
  auto& polls = *a.logic->polls;
  const auto token = begin_long_poll(a);
  const auto ignore = [](const std::optional<std::string>&) {};
  const auto poll = polls.poll(token, ignore);
  const std::vector<std::string> topics{"one", "two"};
  for (const auto& topic : topics) {
    polls.post(token, encode_push("1", "1", topic, "phx_join", R"({"key":"ada"})"), ignore);
    a.answer_one();
  }
  a.time += 3s;
  polls.abandoned(token, poll);
  browser back{a};
  for (const auto& topic : topics) {
    back.push(topic, "phx_join", R"({"key":"ada"})");
    a.answer_one();
  }
  presence joined;
  joined.key = "ada";
  joined.who.replica.name = "a";
  for (const auto& topic : topics) {
    a.logic->on_diff({{topic, {join{joined}}, {}}});
    CHECK(std::exchange(a.untracks, 0) == 1);
  }
}

TEST_CASE("long poll: a rejected track is repeated only while the client polls") {
  host a;
  auto& polls = *a.logic->polls;
  const auto token = begin_long_poll(a);
  const auto ignore = [](const std::optional<std::string>&) {};
  const auto poll = polls.poll(token, ignore);
  polls.post(token, encode_push("1", "1", "realtime:a", "phx_join", R"({"config":{}})"), ignore);
  polls.post(token,
             encode_push("1", "2", "realtime:a", "presence", R"({"event":"track","payload":{}})"),
             ignore);
  REQUIRE(a.unanswered.size() == 1);
  a.answer_one(errc::limit_reached);
  polls.abandoned(token, poll);
  a.advance(1500ms);
  CHECK(a.unanswered.empty());
  polls.poll(token, ignore);
  a.advance(1ms);
  CHECK(a.unanswered.size() == 1);
}

TEST_CASE("long poll: a join that arrives after the client has gone waits for its next poll") {
  host a;
  auto& polls = *a.logic->polls;
  const auto token = begin_long_poll(a);
  const auto ignore = [](const std::optional<std::string>&) {};
  polls.abandoned(token, polls.poll(token, ignore));
  polls.post(token, encode_push("1", "1", "room", "phx_join", R"({"key":"ada"})"), ignore);
  CHECK(a.unanswered.empty());
  const bool is_removed = GENERATE(false, true);
  if (is_removed) a.logic->remove_key("room", "ada");
  polls.poll(token, ignore);
  CHECK(a.unanswered.empty() == is_removed);
}

TEST_CASE("long poll: an event after a waiting track is delivered although the client has gone") {
  host a;
  browser listener{a};
  listener.join("realtime:a");
  auto& polls = *a.logic->polls;
  const auto token = begin_long_poll(a);
  const auto ignore = [](const std::optional<std::string>&) {};
  const auto push = [&](const std::string& event, const std::string& payload) {
    polls.post(token, encode_push("1", "1", "realtime:a", event, payload), ignore);
  };
  polls.abandoned(token, polls.poll(token, ignore));
  push("phx_join", R"({"config":{}})");
  push("presence", R"({"event":"track","payload":{}})");
  push("broadcast", R"({"type":"broadcast","event":"goodbye","payload":{}})");
  for (int i = 0; i < 3; ++i) a.advance(1s);
  CHECK(listener.count("goodbye") == 1);
  CHECK(a.unanswered.empty());
}

TEST_CASE("long poll: a client that joins after a link flap is asked to poll, and misses nothing") {
  host a;
  auto& polls = *a.logic->polls;
  auto token = begin_long_poll(a);
  std::string received;
  const auto take = [&](const std::optional<std::string>& response) {
    const auto json = response.value_or("");
    received += json;
    token = json.substr(json.find(a.logic->name), token.size());
  };
  polls.poll(token, take, "b");
  polls.cut_off("b", 5s);
  polls.post(token, encode_push("1", "1", "room", "phx_join", R"({"key":"ada"})"),
             [](const auto&) {});
  REQUIRE_FALSE(received.empty());
  a.logic->events->send(news("room", 1).front());
  a.advance(100ms);
  polls.poll(token, take);
  REQUIRE(a.unanswered.size() == 1);
  a.answer_one();
  a.advance(1s);
  polls.poll(token, take);
  CHECK(received.contains("news"));
}

TEST_CASE("long poll: a client may restore all its channels at once, but only once") {
  gateway_options options;
  options.message_rate = 2;
  options.client.max_channels = 5;
  host a{'a', {}, options};
  const auto token = begin_long_poll(a);
  for (const int allowed : {15, 2}) {
    int accepted = 0;
    for (int i = 0; i < 20; ++i)
      a.logic->polls->post(
          token, encode_push("1", "1", "phoenix", "heartbeat", "{}"),
          [&](const auto& json) { accepted += json == R"({"status":200})" ? 1 : 0; });
    CHECK(accepted == allowed);
    a.advance(5s);
  }
}

} // namespace rig
