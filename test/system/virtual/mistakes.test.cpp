// A newcomer's mistakes are harmless or logged, and a correct program gets no notice.
#include "rollcall/service.hpp"
#include "test/actors/virtual_nodes.hpp"
#include "test/system/virtual/notice_log.hpp"

namespace mistakes {
namespace {

using namespace fixture;
using namespace rollcall;

struct newcomer {
  void in_actor(const std::function<void(caf::event_based_actor*)>& start) {
    actor = net.system("a").spawn([start](caf::event_based_actor* self) -> caf::behavior {
      start(self);
      return {[](const diff_msg&) {}};
    });
    net.advance(10s);
  }
  /// Causes each callback twice.
  void use(const handler_factory& handler) {
    const auto hall = net.started("a", {.name = "hall"}, handler);
    REQUIRE(net.started("b", {.name = "hall"}).track_lease("room", "bob", {}, 1s));
    for (int i = 0; i < 2; ++i) REQUIRE(hall.async(info_msg{}).get());
    net.advance(3s);
    net.stop("b");
  }
  void expect_notice(std::string_view kind, std::string_view cure) {
    net.advance(5s);
    CAPTURE(log.lines);
    CHECK(log.lines.size() == 1);
    CHECK(log.count(kind, cure) == 1);
  }
  void expect_silence() {
    net.advance(5s);
    CHECK(log.lines == std::vector<std::string>{});
  }

  notice_log log;
  virtual_nodes net;
  tracker lobby = net.started("a", {.name = "lobby", .pool_size = 2});
  caf::actor actor;
};

TEST_CASE_METHOD(newcomer, "a readiness check without a node uses the tracker's own") {
  REQUIRE(lobby.track_lease("room", "ada", {}, 1h));
  net.delay("a", "b", 100ms);
  const auto late = *start_tracker(net.system("b"), {}, lobby.options(), net.node("b"));
  CHECK(ready_check{*start_tracker(net.system("b"), {}, {.name = "local"})}.missing().empty());
  CHECK_FALSE(ready_check{late}.missing().empty());
  REQUIRE(wait_until_ready(late));
  CHECK(late.count("room") == 1);
}

TEST_CASE_METHOD(newcomer, "send_request waits as long as the timeout_ms of its message allows") {
  const auto slow = net.system("a").spawn([](caf::event_based_actor* self) -> caf::behavior {
    return {[self](std::int32_t x) {
      auto promise = self->make_response_promise();
      send_request(self, caf::actor{self}, true, 20s)
          .await([] {},
                 [promise, x](const caf::error& /*timeout*/) mutable { promise.deliver(x); });
      return promise;
    }};
  });
  REQUIRE(lobby.track(slow, "room", "slow"));
  CHECK(net.ask<ask_reply>("a", lobby, ask_msg{"room", "slow", caf::make_message(1), 30'000}));
  CHECK(detail::request_timeout_for(ready_msg{}) == 35s);
  CHECK(detail::request_timeout_for(sync_msg{10'000}) == 15s);
  CHECK(detail::request_timeout_for(list_msg{}) == 5s);
}

TEST_CASE_METHOD(newcomer, "a tracker without its node is logged only if a peer has that name") {
  const bool is_on_purpose = GENERATE(false, true);
  net.node("b");
  net.advance(GENERATE(0s, 10s));
  for (const auto* const name : {"a", "b"})
    net.system(name).spawn<tracker_impl>(tracker_options{.name = "cache"});
  if (is_on_purpose) return expect_silence();
  net.system("b").spawn<tracker_impl>(lobby.options());
  expect_notice("misuse node=b tracker=lobby", "pass the node");
}

TEST_CASE("a tracker without its node is logged if every node has that mistake") {
  notice_log log;
  virtual_nodes net;
  for (const auto* const name : {"a", "b"}) {
    CHECK(log.lines.empty()); // Without a peer, nothing is missing.
    net.node(name);
    net.system(name).spawn<tracker_impl>(tracker_options{.name = "lobby"});
    net.advance(10s);
  }
  CAPTURE(log.lines);
  CHECK(log.count("misuse node=a tracker=lobby", "pass the node") == 1);
  CHECK(log.count("misuse node=b tracker=lobby", "pass the node") == 1);
}

TEST_CASE_METHOD(newcomer, "a local tracker is not logged while the only shared one is away") {
  net.node("b");
  net.system("b").spawn<tracker_impl>(tracker_options{.name = "cache"});
  net.advance(10s);
  REQUIRE(lobby.stop());
  net.advance(10s);
  CHECK(log.count("misuse", "") == 0);
}

struct doorman : tracker_handler {
  explicit doorman(std::string* out) : said(out) {}
  void handle_diff(const diff& changes) override {
    for (const auto& one : changes.at(0).leaves) *said += one.last ? "L" : "l";
    for (const auto& one : changes.at(0).joins) *said += one.first ? "J" : "j";
  }
  std::string* said;
};

TEST_CASE("a handler gets first and last unless it declines them") {
  struct declines : doorman {
    using doorman::doorman;
    bool wants_first_and_last() const override { return false; }
  };
  const bool wants = GENERATE(true, false);
  std::string said;
  virtual_nodes net;
  const auto lobby =
      net.started("a", {}, wants ? make_handler<doorman>(&said) : make_handler<declines>(&said));
  const auto one = net.idle("a"), two = net.idle("a");
  for (const auto& [who, key] : {std::pair{one, "ada"}, {one, "bob"}, {two, "ada"}})
    compat::anon_send(lobby.shard(0), track_msg{who.address(), "room", key}); // in one batch
  REQUIRE(lobby.update(one, "room", "bob", meta{}));
  for (const auto& who : {one, two}) REQUIRE(lobby.untrack(who, "room", "ada"));
  CHECK(said == (wants ? "JJjljlL" : "jjjljll"));
}

#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Woverloaded-virtual"
struct no_const : tracker_handler {
  void handle_diff(diff& /*changes*/) {}
};
struct const_member final : tracker_handler {
  void handle_diff(const diff& /*changes*/) const {}
};
struct mutable_wants : tracker_handler {
  bool wants_first_and_last() { return true; }
};
struct const_init : tracker_handler {
  void init() const {}
};
struct plain_info : tracker_handler {
  void handle_info(const caf::message& /*message*/) {}
};
struct event_by_value : tracker_handler {
  void handle_event(tracker_event /*event*/) {}
};
struct with_helpers : tracker_handler {
  void init(int /*size*/) {}
  void handle_event(int /*code*/) {}
};
#pragma GCC diagnostic pop

TEST_CASE_METHOD(newcomer, "a callback with a wrong signature is logged once") {
  const std::pair<handler_factory, const char*> all[] = {
      {make_handler<no_const>(), "void handle_diff(const diff&) override"},
      {make_handler<const_member>(), "void handle_diff(const diff&) override"},
      {make_handler<mutable_wants>(), "bool wants_first_and_last() const override"},
      {make_handler<const_init>(), "init_result init() override"},
      {make_handler<plain_info>(), "void handle_info(const info&) override"},
      {make_handler<event_by_value>(), "void handle_event(const tracker_event&) override"}};
  const auto& [handler, cure] = all[GENERATE(range(0, 6))];
  use(handler);
  expect_notice("misuse node=a tracker=hall", cure);
}

class private_one : public tracker_handler {
  init_result init() override { return tracker_handler::init(); }
  void handle_diff(const diff& changes) override { tracker_handler::handle_diff(changes); }
};
struct overloaded_one : tracker_handler {
  using tracker_handler::handle_info;
  void handle_info(const caf::message& /*message*/) {}
  void handle_diff(const topic_diff& /*changes*/) {}
  void handle_diff(const diff& changes) override { handle_diff(changes.at(0)); }
};
struct final_one final : virtual tracker_handler {
  void handle_diff(const diff& changes) noexcept final { tracker_handler::handle_diff(changes); }
};

TEST_CASE_METHOD(newcomer, "private, overloaded and final handlers cause no notice") {
  use(GENERATE(make_handler<private_one>(), make_handler<overloaded_one>(),
               make_handler<final_one>(), make_handler<with_helpers>(),
               make_handler<tracker_handler>()));
  expect_silence();
}

TEST_CASE_METHOD(newcomer, "a rejected change without a sender is logged") {
  const auto ada = net.idle("a").address();
  const auto send = [&](const auto& change) { compat::anon_send(lobby.as_actor(), change); };
  send(track_msg{ada, "room", "ada"});
  expect_silence();
  send(track_msg{ada, "room", "ada"});
  send(update_msg{ada, "room", "bob", {}});
  send(track_lease_msg{"room", "eve", {}, 60});
  send(track_many_msg{ada, "room", {""}, {}});
  send(untrack_msg{ada, "", "ada"});
  net.advance(1s);
  for (const auto* code : {"already_tracked", "nopresence", "bad_lease", "bad_key", "bad_topic"})
    CHECK(log.count("change_rejected", code) == 1);
}

TEST_CASE_METHOD(newcomer, "a rejected change is logged if its reply is ignored") {
  const track_lease_msg bad{"room", "", {}, 1000};
  SECTION("the callback is empty") {
    REQUIRE(lobby.async(bad, nullptr));
    expect_notice("change_rejected", "empty callback");
  }
  SECTION("but not if its caller learns of it") {
    int errors = 0;
    in_actor([&](auto* self) {
      const auto done = [](const lease_reply&) {};
      const auto failed = [&](const caf::error&) { ++errors; };
      send_request(self, lobby, track_lease_msg{"room", "ada", {}, 1000}).then(done, failed);
      send_request(self, lobby, bad).then(done, failed);
      static_assert(
          std::is_same_v<decltype(send_request(self, lobby, untrack_msg{})),
                         decltype(send_request(self, lobby.as_actor(), untrack_actor_msg{}))>);
      std::optional later{send_request(self, lobby, bad)};
      std::move(*later).await(done, failed);
      own_presence{self, lobby, failed}.set("room", "");
    });
    CHECK_FALSE(lobby.track(actor, "room", ""));
    CHECK(errors == 3);
    expect_silence();
  }
}

TEST_CASE_METHOD(newcomer, "a wildcard in a selector is logged once, unless that topic is in use") {
  const bool is_in_use = GENERATE(false, true);
  const auto topics = GENERATE(on_topic("room:*"), on_prefix("room:*"));
  if (is_in_use) REQUIRE(lobby.track_lease("room:*", "ada", {}, 1h));
  in_actor([&](auto* self) {
    for (int i = 0; i < 2; ++i) follow(self, lobby, topics);
  });
  CHECK(lobby.stats()->subscriptions >= 2);
  is_in_use ? expect_silence() : expect_notice("misuse", R"(on_prefix("room:"))");
}

TEST_CASE_METHOD(newcomer, "an own_presence with a remote tracker is logged") {
  const auto other = net.started("b", lobby.options());
  REQUIRE(other.track(other.as_actor(), "trackers", "b"));
  net.advance(1s);
  const auto remote = lobby.resolve(lobby.list("trackers").to_vector().at(0).who);
  in_actor([&](auto* self) {
    own_presence{self, caf::actor_cast<tracker_actor>(*remote)}.set("room", "ada");
  });
  expect_notice("misuse", "start a node and a tracker in this process");
}

} // namespace
} // namespace mistakes
