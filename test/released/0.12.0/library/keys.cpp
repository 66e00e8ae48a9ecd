// What 0.12.0 promised to actors: one session for a key, and messages to a key, between two nodes.
#include "../../0.1.0/library/check.hpp"

#include <caf/all.hpp>

#include <rollcall/rollcall.hpp>

namespace {

namespace rc = rollcall;
using rc::errc;

struct host {
  explicit host(const rc::cluster_options& options)
      : node(must(rc::start_cluster(system, options))),
        hub(must(rc::start_tracker(system, {}, {.name = "hub"}, node)).with_timeout(patience)) {}
  ~host() {
    must(hub.stop());
    must(node.stop());
  }
  host(const host&) = delete;
  host& operator=(const host&) = delete;

  void await(const char* topic, std::size_t presences) const {
    until(topic, [&] { return hub.count(topic) == presences; });
  }

  template <class Message>
  rc::expected<rc::reply_of<Message>> request(const Message& message) {
    rc::expected<rc::reply_of<Message>> result{rc::reply_of<Message>{}};
    caf::scoped_actor self{system};
    rc::send_request(self, hub, message, patience)
        .receive([&](const rc::reply_of<Message>& reply) { result = reply; },
                 [&](const caf::error& why) { result = why; });
    return result;
  }

  rc::config config;
  caf::actor_system system{config};
  rc::cluster_node node;
  rc::tracker hub;
};

caf::message text(const char* x) { return caf::make_message(std::string{x}); }

std::string next_text(const caf::scoped_actor& self) {
  std::string result;
  self->receive([&](const std::string& x) { result = x; });
  return result;
}

void expect_replacement(const caf::scoped_actor& loser, const char* winning_node) {
  loser->receive([&](const rc::replaced_msg& news) {
    const auto& [topic, key, winner] = news;
    CHECK(topic == "claims" && key == "ada" && winner.replica.name == winning_node);
  });
}

void later_claim_wins(host& a, host& b) {
  const caf::scoped_actor plain{a.system};
  const caf::scoped_actor first{a.system};
  const caf::scoped_actor second{a.system};
  const caf::scoped_actor third{b.system};
  must(a.hub.claim(first, "claims", "ada", {{"tab", 1}}));
  CHECK(refused(a.hub.claim(first, "claims", "ada"), errc::already_tracked));
  must(a.hub.claim(second, "claims", "ada"));
  expect_replacement(first, "a");
  must(a.hub.track(plain, "claims", "ada"));
  b.await("claims", 2);

  must(b.request(rc::claim_msg{third->address(), "claims", "ada", {{"tab", 3}}}));
  expect_replacement(second, "b");
  a.await("claims", 2); // the winner, and the presence that is no claim
  b.await("claims", 2);
}

caf::behavior device(const std::string& name) {
  return {[name](const std::string& command) { return name + ": " + command; }, [](int) {},
          [](const rc::replaced_msg&) {}};
}

void ask_reaches_the_claim(host& a, host& b) {
  const auto bystander = b.system.spawn(device, std::string{"bystander"});
  const auto owner = a.system.spawn(device, std::string{"owner"});
  must(b.hub.track(bystander, "devices", "pump"));
  must(a.hub.claim(owner, "devices", "pump"));
  b.await("devices", 2);
  CHECK(must(b.hub.ask<std::string>("devices", "pump", text("start"))) == "owner: start");
  must(b.hub.ask<void>("devices", "pump", caf::make_message(1)));
  CHECK(refused(b.hub.ask<void>("devices", "valve", text("open")), errc::not_delivered));

  const rc::ask_reply reply =
      must(b.request(rc::ask_msg{"devices", "pump", text("stop"), 600'000}));
  const auto& [content] = reply;
  CHECK(content.size() == 1);
  CHECK(must(reply.get<std::string>()) == "owner: stop");
  const auto wrong_type = reply.get<int>();
  CHECK(!wrong_type && wrong_type.error() == caf::sec::unexpected_response);
}

void unanswered_ask_has_an_unknown_outcome(host& a) {
  const caf::scoped_actor silent{a.system};
  must(a.hub.track(silent, "silent", "pump"));
  const rc::ask_msg ask{.topic = "silent", .key = "pump", .content = text("?"), .timeout_ms = 100};
  CHECK(refused(a.request(ask), errc::outcome_unknown));
}

void dispatch_selects_its_receivers(host& a, host& b) {
  const caf::scoped_actor laptop{a.system};
  const caf::scoped_actor phone{b.system};
  const caf::scoped_actor bob{a.system};
  must(a.hub.track(laptop, "room", "ada"));
  must(b.hub.track(phone, "room", "ada"));
  must(a.hub.track(bob, "room", "bob"));
  a.await("room", 3);
  must(a.hub.dispatch_key("room", "ada", text("to ada")));
  must(a.request(rc::dispatch_key_msg{"room", "bob", text("to bob")}));
  must(a.hub.dispatch_except(laptop, "room", text("from ada")));
  must(a.request(rc::dispatch_except_msg{bob->address(), "room", text("from bob")}));
  must(a.hub.dispatch("room", text("end")));
  for (const auto* x : {"to ada", "from bob", "end"}) CHECK(next_text(laptop) == x);
  for (const auto* x : {"to ada", "from ada", "from bob", "end"}) CHECK(next_text(phone) == x);
  for (const auto* x : {"to bob", "from ada", "end"}) CHECK(next_text(bob) == x);
}

} // namespace

int main() {
  host a{{.node_name = "a"}};
  host b{{.node_name = "b", .seeds = {a.node.listen()}}};
  later_claim_wins(a, b);
  ask_reaches_the_claim(a, b);
  unanswered_ask_has_an_unknown_outcome(a);
  dispatch_selects_its_receivers(a, b);
  return failures == 0 ? 0 : 1;
}
