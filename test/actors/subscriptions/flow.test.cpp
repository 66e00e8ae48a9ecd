// States and diffs as a flow. These tests exist with CAF 1.x only.
#include "rollcall/flow.hpp"

#if !ROLLCALL_CAF_0

#  include "test/actors/virtual_nodes.hpp"
#  include "test/support/matchers.hpp"

#  include <caf/io/middleman.hpp>
#  include <caf/json_reader.hpp>
#  include <caf/json_writer.hpp>

namespace presence_flows {

using namespace fixture;
using rollcall::presence_event;

/// Records a flow, and requests only what the test tells it to.
class recorder final : public caf::flow::observer_impl_base<presence_event> {
public:
  recorder(caf::flow::coordinator* parent, std::shared_ptr<notes> log)
      : parent_(parent), log_(std::move(log)) {}
  caf::flow::coordinator* parent() const noexcept override { return parent_; }
  void on_subscribe(caf::flow::subscription x) override { feed = std::move(x); }
  void on_next(const presence_event& x) override {
    log_->add(x.state ? "state " + std::to_string(x.state->size()) : brief(*x.changes));
  }
  void on_complete() override { end("complete"); }
  void on_error(const caf::error& x) override {
    end(code_of(x) == errc::none ? to_string(x) : to_string(code_of(x)));
  }

  caf::flow::subscription feed;

private:
  void end(std::string how) {
    log_->add(std::move(how));
    feed.release_later();
  }
  caf::flow::coordinator* parent_;
  std::shared_ptr<notes> log_;
};

/// An actor with a recorder. An integer requests that many items.
struct consumer {
  template <class Source>
  consumer(test_system& system, Source source, rollcall::selector what = rollcall::on_all()) {
    actor = system.get().spawn([=, log = log](caf::event_based_actor* self) -> caf::behavior {
      const auto out = self->add_child(std::in_place_type<recorder>, log);
      auto running = rollcall::subscribe_flow(self, source, what).subscribe(out->as_observer());
      return {
          [out](std::int32_t n) {
            if (out->feed) out->feed.request(static_cast<std::size_t>(n));
          },
          [out, running](const std::string& how) mutable {
            how == "cancel" ? out->feed.cancel() : running.dispose();
          },
      };
    });
    system.adopt(actor);
  }
  void request(std::int32_t n) const { caf::anon_mail(n).send(actor); }
  /// Waits for that many entries, and returns all.
  std::vector<std::string> after(std::size_t n) const {
    (void)eventually([&] { return log->get().size() >= n; });
    return log->get();
  }

  std::shared_ptr<notes> log = std::make_shared<notes>();
  caf::actor actor;
};

using lines = std::vector<std::string>;

bool has_subscriptions(const rollcall::tracker& t, std::uint64_t n) {
  return eventually([&] { return t.stats()->subscriptions == n; });
}

TEST_CASE("a flow has the state, then the diffs, and completes when the tracker stops") {
  test_system system;
  const auto t = system.started({.pool_size = 4});
  const auto user = system.idle();
  REQUIRE(t.track(user, "room", "ada"));
  const consumer c{system, t, rollcall::on_topic("room")};
  c.request(3);
  CHECK(c.after(1) == lines{"state 1"});
  REQUIRE(t.track(user, "other", "eve"));
  REQUIRE(t.track(user, "room", "bob"));
  REQUIRE(t.untrack(user, "room", "ada"));
  REQUIRE(t.track(user, "room", "cat"));
  REQUIRE(t.stop());
  CHECK(c.after(3) == lines{"state 1", "+bob", "-ada"});
  c.request(1); // the end waits behind the items
  CHECK(c.after(5) == lines{"state 1", "+bob", "-ada", "+cat", "complete"});
}

TEST_CASE("a consumer that stops costs no more than its credit, and gets the state again") {
  test_system system;
  rollcall::tracker_options options;
  options.limits.subscriber_credit = 4;
  const auto t = system.started(options);
  const auto user = system.idle();
  const consumer c{system, t.as_actor()};
  REQUIRE(has_subscriptions(t, 1));
  for (int i = 0; i < 500; ++i) REQUIRE(t.track(user, "room", std::to_string(i)));
  CHECK(c.log->get().empty());
  c.request(1'000'000);
  CHECK(c.after(5) == lines{"state 0", "+0", "+1", "+2", "state 500"});

  // A consumer that keeps up returns its credit, and misses nothing.
  for (std::size_t i = 0; i < 20; ++i) {
    REQUIRE(t.untrack(user, "room", std::to_string(i)));
    REQUIRE(c.after(6 + i).size() == 6 + i);
  }
  CHECK(c.log->count("+3") == 0);
}

TEST_CASE("the subscription of a flow ends with its observer or its actor") {
  const std::string how = GENERATE("cancel", "dispose", "exit", "kill");
  INFO(how);
  test_system system;
  const auto t = system.started();
  const consumer c{system, t};
  REQUIRE(has_subscriptions(t, 1));
  if (how == "exit" || how == "kill")
    caf::anon_send_exit(c.actor,
                        how == "kill" ? caf::exit_reason::kill : caf::exit_reason::user_shutdown);
  else
    caf::anon_mail(how).send(c.actor);
  CHECK(has_subscriptions(t, 0));
}

TEST_CASE("a flow does not keep an actor with a behavior online") {
  const bool waits_for_its_track = GENERATE(false, true);
  virtual_nodes net;
  const auto t = net.started("a", {});
  REQUIRE(rollcall::wait_until_ready(t));
  auto session = net.system("a").spawn([=](caf::event_based_actor* self) {
    const caf::behavior online{[](std::int32_t) {}};
    rollcall::subscribe_flow(self, t).for_each([](const presence_event&) {});
    rollcall::send_request(self, t, rollcall::track_msg{self->address(), "room", "ada"})
        .then([=](const rollcall::track_reply&) {
          self->become(online);
          rollcall::own_presence{self, t}.set("hall", "ada");
        });
    return waits_for_its_track ? caf::behavior{} : online;
  });
  net.advance(1s);
  REQUIRE(t.count_presences() == 2);
  session = nullptr;
  net.advance(1s);
  CHECK(t.count_presences() == 0);
  CHECK(t.stats()->subscriptions == 0);
}

TEST_CASE("an actor without a behavior runs as long as its flow, also without a handle") {
  lines seen;
  virtual_nodes net;
  const auto t = net.started("a", {});
  REQUIRE(rollcall::wait_until_ready(t));
  net.system("a").spawn([&](caf::event_based_actor* self) {
    rollcall::subscribe_flow(self, t).for_each([&](const presence_event& x) {
      seen.push_back(x.state ? "state" : rollcall::to_string(x.changes->at(0).joins.at(0)));
    });
  });
  net.advance(10s);
  REQUIRE(t.track_lease("room", "ada", {}, 1h));
  net.advance(1s);
  REQUIRE(seen.size() == 2);
  CHECK_THAT(seen[1], ContainsSubstring(", first"));
}

TEST_CASE("a flow fails with the reason why it cannot subscribe") {
  test_system system;
  const auto t = system.started();
  CHECK(consumer{system, t, rollcall::on_topic("")}.after(1) == lines{"bad_topic"});
  CHECK(consumer{system, rollcall::tracker{}}.after(1) == lines{"no_such_tracker"});
  const auto handle = t.as_actor();
  REQUIRE(t.stop());
  CHECK(consumer{system, handle}.after(1) == lines{"shutting_down"});
}

TEST_CASE("a flow takes any handle that accepts subscribe_msg, and fails when that actor does") {
  using source_actor =
      caf::typed_actor<caf::result<rollcall::subscribe_reply>(rollcall::subscribe_msg)>;
  test_system system;
  const auto t = system.started();
  const auto source = system.get().spawn([t](source_actor::pointer self) {
    return source_actor::behavior_type{[self, to = t.as_actor()](const rollcall::subscribe_msg& x) {
      return self->mail(x).delegate(to);
    }};
  });
  const consumer c{system, source};
  c.request(9);
  CHECK(c.after(1) == lines{"state 0"});
  caf::anon_send_exit(source, caf::exit_reason::kill);
  CHECK(c.after(2).back() == to_string(caf::error{caf::exit_reason::kill}));
  CHECK(has_subscriptions(t, 0));
}

template <class Handle>
Handle remote_handle(const Handle& x, test_system& server, test_system& client) {
  const auto port = server.get().middleman().publish(x, 0, "127.0.0.1");
  REQUIRE(port);
  const auto far = client.get().middleman().remote_actor<Handle>("127.0.0.1", *port);
  REQUIRE(far);
  return *far;
}

TEST_CASE("a flow from a reader or from another process behaves as a local one") {
  const std::string source = GENERATE("local reader", "remote reader", "remote tracker");
  INFO(source);
  test_system server;
  test_system client;
  rollcall::tracker_options options;
  options.limits.subscriber_credit = 4;
  const auto t = server.started(options);
  const auto connect = [&] {
    if (source == "local reader") return consumer{server, t.reader()};
    if (source == "remote reader")
      return consumer{client, remote_handle(t.reader(), server, client)};
    return consumer{client, remote_handle(t.as_actor(), server, client)};
  };
  const auto cancelled = connect();
  const auto c = connect();
  REQUIRE(has_subscriptions(t, 2));
  caf::anon_mail(std::string{"cancel"}).send(cancelled.actor);
  REQUIRE(has_subscriptions(t, 1));

  const auto user = server.idle();
  for (int i = 0; i < 100; ++i) REQUIRE(t.track(user, "room", std::to_string(i)));
  c.request(1'000'000);
  REQUIRE(c.after(5) == lines{"state 0", "+0", "+1", "+2", "state 100"});
  REQUIRE(t.stop());
  CHECK(c.after(6).back() == "complete");
}

TEST_CASE("a flow from a tracker that has failed ends with an error") {
  const bool by_reader = GENERATE(false, true);
  test_system system;
  const auto t = system.started();
  const auto c = by_reader ? consumer{system, t.reader()} : consumer{system, t};
  c.request(9);
  REQUIRE(c.after(1) == lines{"state 0"});
  caf::anon_send_exit(t.as_actor(), caf::exit_reason::kill);
  const auto seen = c.after(2);
  REQUIRE(seen.size() == 2);
  CHECK(seen.back() != "complete");
}

TEST_CASE("each observer of a flow gets the state, and an actor ends with its flows") {
  test_system system;
  const auto t = system.started();
  REQUIRE(t.track(system.idle(), "room", "ada", {{"status", "here"}}));
  const auto log = std::make_shared<notes>();
  caf::scoped_actor waiter{system.get()};
  waiter->wait_for(system.get().spawn([=](caf::event_based_actor* self) {
    auto flow = rollcall::subscribe_flow(self, t);
    for (int i = 0; i < 2; ++i)
      flow.take(1).for_each([log](const presence_event& x) {
        caf::json_writer out;
        if (out.apply(x)) log->add(std::string{out.str()});
      });
  }));
  CHECK(has_subscriptions(t, 0));
  REQUIRE(log->get().size() == 2);
  const auto json = log->get()[1];
  CHECK_THAT(json, ContainsSubstring(R"("shard": 0, "state": [{"topic": "room", "key": "ada")"));
  caf::json_reader in;
  presence_event back;
  REQUIRE((in.load(json) && in.apply(back)));
  CHECK(*back.state == t.list("room").to_vector());
  CHECK_FALSE(back.changes);
}

} // namespace presence_flows

#endif
