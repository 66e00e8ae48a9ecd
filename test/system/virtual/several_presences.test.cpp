// An actor with more than one `own_presence`, and claims among calls that do not wait.
#include "rollcall/service.hpp"
#include "test/actors/virtual_nodes.hpp"

namespace several_presences {
namespace {

using namespace fixture;
using namespace rollcall;

struct session {
  session() { net.advance(10s); } // The follower waits for readiness.

  /// Runs the function in the actor, and waits for its effects.
  void run(std::function<void()> calls) {
    next = std::move(calls);
    compat::anon_send(actor, true);
    net.advance(1s);
  }
  own_presence make(const std::string& name) {
    return {self, lobby, [this, name](const caf::error& /*why*/) { errors += name; }};
  }
  std::string listed() const {
    std::string result;
    for (const std::string topic : {"A", "B", "C"})
      for (const auto one : lobby.list(topic))
        result += topic + std::to_string(one.meta()["n"].as_int().value_or(0));
    return result;
  }
  caf::behavior start(caf::event_based_actor* started) {
    self = started;
    me = {make("0"), make("1")};
    self->attach_functor([this] { me.clear(); });
    follow(self, lobby, on_all());
    return {[this](bool) { next(); }, [](const replaced_msg&) {},
            [this](const diff_msg& diff) {
              for (const auto& room : *diff.changes)
                for (const auto& one : room.leaves)
                  if (one.last) emptied += room.topic;
            }};
  }

  caf::event_based_actor* self = nullptr;
  std::vector<own_presence> me;
  std::function<void()> next;
  std::string errors;
  std::string emptied;
  const std::string bad_key = std::string(5000, 'x');
  virtual_nodes net;
  tracker lobby = net.started("a", {.pool_size = 3});
  caf::actor actor = net.system("a").spawn([this](caf::event_based_actor* x) { return start(x); });
};

TEST_CASE_METHOD(session, "own_presence: a move keeps the place that another one wants") {
  const std::string goal = GENERATE("A", "C");
  const bool vacates_first = GENERATE(false, true);
  run([&] {
    me[0].set("A", "ada");
    me[1].set("B", "ada");
  });
  run([&] {
    if (vacates_first) me[1].set(goal, "ada", {{"n", 1}});
    me[0].set("B", "ada", {{"n", 2}});
    if (!vacates_first) me[1].set(goal, "ada", {{"n", 1}});
  });
  CHECK(listed() == (goal == "A" ? "A1B2" : "B2C1"));
  CHECK(emptied == (goal == "A" ? "" : "A"));
}

TEST_CASE_METHOD(session, "own_presence: a set takes over the place of a destroyed one") {
  run([&] {
    make("temporary").set("A", "ada");
    me[0].set("A", "ada");
    me[0].set("B", "ada");
  });
  CHECK(listed() == "B0");
}

TEST_CASE_METHOD(session, "own_presence: untrack also leaves a place that another one shares") {
  for (const std::size_t i : {0U, 1U}) run([&] { me[i].set("A", "ada"); });
  run([&] { me[0].untrack(); });
  CHECK(listed().empty());
  run([&] { me[1].set("A", "ada"); });
  run([&] {
    me[0].set("A", "ada", {{"n", 1}}); // It has not arrived yet, so it joins again.
    me[1].untrack();
  });
  CHECK(listed() == "A1");
}

TEST_CASE_METHOD(session, "own_presence: untrack does not cancel the newer set of a temporary") {
  run([&] { me[0].set("A", "ada"); });
  const bool takes_over = GENERATE(false, true);
  run([&] {
    make("temporary").set("A", "ada", {{"n", 1}});
    if (takes_over) me[0].set("A", "ada");
    me[0].untrack();
  });
  CHECK(listed() == (takes_over ? "" : "A1"));
}

TEST_CASE_METHOD(session, "own_presence: an error goes to its own callback, which is then freed") {
  const auto token = std::make_shared<int>();
  run([&] { me[1].set("A", bad_key); });
  run([&] {
    own_presence{self, lobby, [this, token](const auto&) { errors += "2"; }}.set("A", bad_key);
  });
  CHECK(errors == "12");
  run([&] {
    own_presence{self, lobby, [token, other = me[0]](const auto&) {}}.set("A", "ada");
    self->quit();
  });
  actor = nullptr;
  CHECK(token.use_count() == 1);
}

TEST_CASE_METHOD(session, "own_presence: a set does not cancel the renewal of a lost claim") {
  run([&] { me[0].claim("A", "ada"); });
  const auto rival = net.idle("a");
  REQUIRE(lobby.claim(rival, "A", "ada"));
  REQUIRE(lobby.untrack(rival));
  run([&] {
    me[0].claim("A", "ada");
    me[0].set("A", "ada", {{"n", 1}});
  });
  CHECK(listed() == "A1");
}

TEST_CASE_METHOD(session, "own_presence: a claim stays one only if its move is rejected") {
  const bool is_rejected = GENERATE(false, true);
  run([&] { me[0].claim("A", "ada"); });
  run([&] {
    me[0].set("B", is_rejected ? bad_key : "ada");
    me[0].set("A", "ada");
  });
  REQUIRE(lobby.claim(net.idle("a"), "A", "ada"));
  CHECK(listed() == (is_rejected ? "A0" : "A0A0"));
}

} // namespace
} // namespace several_presences
