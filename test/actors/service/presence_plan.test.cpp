#include "actors/service/presence_plan.hpp"

#include "actors/tracker/retry_pacer.hpp"
#include "test/support/catch.hpp"

#include <deque>
#include <map>
#include <random>

namespace {

using rollcall::actors::presence_plan;

/// Each topic has its own shard. A shard serves in order, and may lose a request or its reply.
struct plan_world {
  using outcome = presence_plan::outcome;
  using operation = presence_plan::operation;

  void take(const presence_plan::actions& todo) {
    for (const auto& one : todo.requests) mailboxes[one.where.topic].push_back(one);
    REQUIRE_FALSE((is_pausing && todo.pause));
    is_pausing = is_pausing || todo.pause;
    errors += todo.report_error ? 1 : 0;
  }
  outcome apply(const presence_plan::request& request) {
    const auto& topic = request.where.topic;
    if (request.what == operation::leave) {
      listed.erase(topic);
    } else if (topic == "full") {
      return outcome::rejected;
    } else if (request.what == operation::join) {
      if (!listed.emplace(topic, request.where).second) return outcome::already_listed;
    } else {
      if (!listed.contains(topic)) return outcome::not_listed;
      listed[topic].data = request.where.data;
    }
    return outcome::done;
  }
  void serve(const std::string& topic, bool loses_request, bool loses_reply) {
    auto& mailbox = mailboxes[topic];
    if (mailbox.empty()) return;
    const auto request = mailbox.front();
    mailbox.pop_front();
    const auto result = loses_request ? outcome::try_again : apply(request);
    take(plan.finish(request.number, loses_reply ? outcome::try_again : result));
  }
  void end_pause() {
    if (std::exchange(is_pausing, false)) take(plan.resume());
  }

  presence_plan plan;
  std::map<std::string, std::deque<presence_plan::request>> mailboxes;
  std::map<std::string, presence_plan::listing> listed;
  bool is_pausing = false;
  int errors = 0;
};

} // namespace

TEST_CASE("presence_plan: the latest call takes effect, whatever the shards lose") {
  const std::vector<std::string> topics{"a", "b", "c", "full"};
  for (unsigned seed = 0; seed < 3000; ++seed) {
    CAPTURE(seed);
    std::mt19937 random{seed};
    plan_world world;
    std::optional<presence_plan::listing> wanted;
    const bool only_moves = seed % 2 == 0;
    for (int step = 0; step < 60; ++step) {
      const bool was_listed = !world.listed.empty();
      const auto& topic = topics[random() % (only_moves ? 3 : 4)];
      if (const auto choice = random() % 12; choice < 2) {
        wanted = {topic, "key", {{"step", step}}, !only_moves && random() % 2 == 0};
        world.errors = 0;
        world.take(world.plan.set(*wanted));
      } else if (choice == 2 && !only_moves) {
        wanted.reset();
        world.errors = 0;
        world.take(world.plan.untrack());
      } else if (choice == 3) {
        world.end_pause();
      } else {
        world.serve(topic, choice == 4, choice == 5);
      }
      if (only_moves && was_listed) REQUIRE_FALSE(world.listed.empty());
    }
    for (int round = 0; round < 60; ++round) {
      world.end_pause();
      for (const auto& topic : topics) world.serve(topic, false, false);
    }
    for (const auto& topic : topics) REQUIRE(world.mailboxes[topic].empty());
    const bool is_rejected = wanted && wanted->topic == "full";
    REQUIRE(world.errors == (is_rejected ? 1 : 0));
    REQUIRE(world.listed.size() <= (wanted ? 1U : 0U));
    REQUIRE(world.plan.empty() == world.listed.empty());
    if (!wanted || is_rejected) continue;
    REQUIRE(world.listed.at(wanted->topic).data == wanted->data);
    if (wanted->is_claim) REQUIRE(world.listed.at(wanted->topic).is_claim);
  }
}

TEST_CASE(
    "presence_plan: the pause doubles up to its limit, and a new meta does not cut it short") {
  presence_plan plan;
  auto sent = plan.set({"a", "key"});
  for (const int ms : {100, 200, 400, 800, 1600, 3200, 3200}) {
    const auto todo = plan.finish(sent.requests.at(0).number, presence_plan::outcome::try_again);
    CHECK(todo.pause.value().count() == ms);
    CHECK(todo.requests.empty());
    CHECK(plan.set({"a", "key"}).requests.empty());
    sent = plan.resume();
  }
}

TEST_CASE("presence_plan: its memory grows neither with calls nor with destroyed owners") {
  const bool has_replies = GENERATE(false, true);
  plan_world world;
  for (presence_plan::owner_id id = 1; id <= 300; ++id) {
    world.take(world.plan.set({id % 2 == 0 ? "a" : "b", "key", {}, id % 3 == 0}));
    world.take(world.plan.set({"a", "key", {}, id % 5 == 0}, id));
    world.plan.release(id);
    for (int round = 0; has_replies && round < 8; ++round)
      for (const auto* topic : {"a", "b"}) world.serve(topic, false, false);
    REQUIRE(world.plan.size() < 50);
  }
}

TEST_CASE("retry_pacer: the rate of retries does not grow with the number of sessions") {
  using namespace std::chrono_literals;
  rollcall::actors::retry_pacer pacer;
  int in_first_second = 0;
  for (int i = 0; i < 100'000; ++i) in_first_second += pacer.reserve(1h, 200ms) < 1200ms ? 1 : 0;
  CHECK(in_first_second == 9999);
  CHECK(pacer.reserve(2h, 100ms) == 100ms);
}
