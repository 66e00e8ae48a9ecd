// The route of requests: the order of replies and diffs, subscription IDs, and restarts.
#include "test/support/fixture.hpp"

#include <caf/io/middleman.hpp>

#include <atomic>

using namespace fixture;

namespace {

std::string topic_in_shard(const rollcall::tracker& lobby, std::size_t shard) {
  std::string topic = "room";
  while (lobby.shard_of(topic) != shard) topic += '+';
  return topic;
}

/// Records messages as they arrive, and reacts to a `subscribe_reply` as fast as any actor could.
class instant_subscriber : public caf::event_based_actor {
public:
  using reaction = std::function<void(const caf::actor& self)>;

  instant_subscriber(caf::actor_config& cfg, notes* arrivals, reaction subscribed)
      : event_based_actor(cfg), arrivals_(arrivals), subscribed_(std::move(subscribed)) {}

  caf::behavior make_behavior() override {
    return {[](std::int32_t /*unused*/) {}};
  }
  using event_based_actor::enqueue;
  rollcall::compat::enqueued enqueue(caf::mailbox_element_ptr element,
                                     rollcall::compat::executor* /*context*/) override {
    const auto& content = element->content();
    if (content.match_elements<rollcall::diff_msg>()) arrivals_->add("diff");
    if (content.match_elements<rollcall::track_reply>()) arrivals_->add("tracked");
    if (content.match_elements<rollcall::subscribe_reply>()) {
      arrivals_->add("subscribed");
      if (subscribed_) subscribed_(caf::actor{this});
    }
    return rollcall::compat::enqueued(true);
  }

private:
  notes* arrivals_;
  reaction subscribed_;
};

template <class Message>
void send_in_name_of(const caf::actor& sender, const rollcall::tracker& to, Message message) {
  caf::actor_cast<caf::abstract_actor*>(to.as_actor())
      ->enqueue(rollcall::compat::make_element(caf::actor_cast<caf::strong_actor_ptr>(sender),
                                               caf::make_message_id(), std::move(message)),
                nullptr);
}

} // namespace

TEST_CASE("router: right after a subscription to all shards, a diff precedes its track's reply") {
  notes arrivals;
  test_system system;
  const auto lobby = system.started({.pool_size = 8});
  for (std::size_t shard = 0; shard < lobby.pool_size(); ++shard) {
    const auto topic = topic_in_shard(lobby, shard) + std::to_string(shard);
    const auto user =
        system.get().spawn<instant_subscriber>(&arrivals, [lobby, topic](const caf::actor& self) {
          send_in_name_of(self, lobby, rollcall::track_msg{self.address(), topic, "ada"});
        });
    send_in_name_of(user, lobby, rollcall::subscribe_msg{{}, rollcall::selection::prefix, topic});
    REQUIRE(eventually([&] { return arrivals.get().size() == 3 * (shard + 1); }));
    CHECK(arrivals.get().back() == "tracked");
  }
}

TEST_CASE("router: no diff of an old subscription follows the reply to a new one with its ID") {
  notes arrivals;
  test_system system;
  std::promise<void> go;
  const auto lobby = system.started({.pool_size = 2}, blocks_on_info(go));
  const auto user = system.get().spawn<instant_subscriber>(&arrivals, nullptr);
  const auto subscribe_in = [&](std::size_t shard) {
    const auto topic = topic_in_shard(lobby, shard);
    send_in_name_of(user, lobby, rollcall::subscribe_msg{{}, rollcall::selection::topic, topic, 7});
    CHECK(lobby.why(topic, "the shard has served it"));
  };
  subscribe_in(0);
  rollcall::compat::anon_send(lobby.shard(0), rollcall::info_msg{});
  auto tracked = lobby.async(rollcall::track_msg{user.address(), topic_in_shard(lobby, 0), "ada"});
  send_in_name_of(user, lobby, rollcall::unsubscribe_msg{7});
  subscribe_in(1);
  go.set_value();
  REQUIRE(tracked.get());
  REQUIRE(lobby.track(user, topic_in_shard(lobby, 1), "ada"));
  REQUIRE(eventually([&] { return arrivals.get().size() == 4; }));
  CHECK(arrivals.get() == std::vector<std::string>{"subscribed", "diff", "subscribed", "diff"});
}

TEST_CASE("router: the subscription of a remote actor ends by the ID that was chosen for it") {
  test_system here;
  test_system there;
  const auto lobby = here.started({.pool_size = 2});
  const caf::scoped_actor manager{here.get()};
  const caf::scoped_actor listener{there.get()};
  const auto port = here.get().middleman().publish(lobby.as_actor(), 0, "127.0.0.1").value();
  const auto far =
      there.get().middleman().remote_actor<rollcall::tracker_actor>("127.0.0.1", port).value();
  const auto manager_port =
      here.get().middleman().publish(caf::actor_cast<caf::actor>(manager), 0, "127.0.0.1").value();
  rollcall::compat::send(
      listener, there.get().middleman().remote_actor("127.0.0.1", manager_port).value(), 1);
  caf::strong_actor_ptr remote;
  manager->receive([&](std::int32_t /*unused*/) { remote = manager->current_sender(); });

  const auto failed = [](const caf::error& why) { FAIL(rollcall::render(why)); };
  const auto unsubscribe = [&](const auto& sender, const auto& receiver) {
    rollcall::send_request(sender, receiver, rollcall::unsubscribe_msg{7}, patience)
        .receive([] {}, failed);
  };
  for (const std::string sender : {"manager", "listener", "function"}) {
    CAPTURE(sender);
    rollcall::send_request(manager, lobby, rollcall::subscribe_msg{.who = remote, .id = 7},
                           patience)
        .receive([](const rollcall::subscribe_reply& reply) { CHECK(reply.id == 7); }, failed);
    if (sender == "manager") unsubscribe(manager, lobby);
    if (sender == "listener") unsubscribe(listener, far);
    if (sender == "function") REQUIRE(lobby.unsubscribe(7));
    REQUIRE(lobby.stats()->subscriptions == 0);
  }
}

TEST_CASE("router: requests wait, in order, while their shard restarts") {
  std::atomic<int> starts{0};
  test_system system;
  std::promise<void> go;
  const auto init = [&starts, wait = go.get_future().share()](const auto& /*context*/) {
    if (++starts > 2) wait.wait();
    return rollcall::init_result::ok();
  };
  const auto lobby = system.started({.pool_size = 2}, scripted_handler({.init = init}));
  const auto topic = topic_in_shard(lobby, 0);
  const caf::scoped_actor self{system.get()};
  caf::anon_send_exit(lobby.shard(0), caf::exit_reason::kill);
  auto tracked = lobby.async(rollcall::track_msg{self->address(), topic, "ada"});
  REQUIRE(eventually([&] { return starts == 3; }));
  auto updated = rollcall::send_request(
      self, lobby, rollcall::update_msg{self->address(), topic, "ada", {}}, patience);
  auto counted = lobby.async(rollcall::stats_msg{});
  CHECK(lobby.track(self->address(), topic_in_shard(lobby, 1), "the other shard serves"));
  go.set_value();
  CHECK(tracked.get());
  // NOLINTNEXTLINE(performance-move-const-arg): CAF 1.x requires the move
  std::move(updated).receive([](const rollcall::update_reply& /*reply*/) {},
                             [](const caf::error& why) { FAIL(rollcall::render(why)); });
  CHECK(counted.get().value().stats.restarts == 1);
}

TEST_CASE("router: requests that wait for a restart fail if the tracker gives up") {
  std::atomic<int> starts{0};
  test_system system;
  const auto init = [&starts](const auto& /*context*/) {
    return ++starts == 1 ? rollcall::init_result::ok() : rollcall::init_result::stop({});
  };
  const auto lobby = system.started({}, scripted_handler({.init = init}));
  caf::anon_send_exit(lobby.shard(0), caf::exit_reason::kill);
  CHECK(code(lobby.async(rollcall::count_msg{"room"}).get()) == errc::too_many_restarts);
}
