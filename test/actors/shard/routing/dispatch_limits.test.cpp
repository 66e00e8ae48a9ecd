// The limits on the queues that a dispatched message passes through.
#include "actors/messages/call.hpp"
#include "actors/messages/open_requests.hpp"
#include "actors/shard/peer_input.hpp"
#include "cluster/runtime/caf_system.hpp"
#include "test/actors/socket_nodes.hpp"

#include <atomic>
#include <future>

using namespace fixture;

namespace {

caf::actor spawn_text_counter(test_system& system, std::atomic<std::size_t>& received) {
  auto actor = system.get().spawn(
      [&received]() -> caf::behavior { return {[&received](const std::string&) { ++received; }}; });
  system.adopt(actor);
  return actor;
}

/// Keeps a sender waiting while too many of its messages are unread.
class small_mailbox : public caf::event_based_actor {
public:
  struct counts {
    std::atomic<int> sent{0}, read{0};
    std::atomic<bool> has_overflowed{false};
  };
  small_mailbox(caf::actor_config& cfg, counts* messages)
      : event_based_actor(cfg), messages_(*messages) {}

  using event_based_actor::enqueue;
  rollcall::compat::enqueued enqueue(caf::mailbox_element_ptr x,
                                     rollcall::compat::executor* context) override {
    if (!messages_.has_overflowed)
      messages_.has_overflowed = !eventually([&] { return messages_.sent - messages_.read < 80; });
    ++messages_.sent;
    return event_based_actor::enqueue(std::move(x), context);
  }
  caf::behavior make_behavior() override {
    return {[this](const std::string&) { ++messages_.read; }};
  }

private:
  counts& messages_;
};

} // namespace

TEST_CASE("the members of a large topic are woken before a burst piles up in their mailboxes") {
  small_mailbox::counts messages;
  std::atomic<std::size_t> received{0};
  test_system system;
  const auto lobby = system.started();
  const auto ada = system.get().spawn<small_mailbox>(&messages);
  system.adopt(ada);
  REQUIRE(lobby.track(ada, "room", "ada"));
  for (int i = 0; i < 1000; ++i)
    REQUIRE(lobby.track(spawn_text_counter(system, received), "room", "guest"));
  const auto bytes =
      rollcall::compat::message_bytes(system.get(), caf::make_message(std::string{"hello"}));
  rollcall::cluster::dispatches_received burst{{}, 100};
  for (int i = 0; i < 100; ++i)
    rollcall::cluster::append_dispatch(burst.batch, "room", bytes.value_or(""));
  rollcall::compat::anon_send(caf::actor_cast<caf::actor>(lobby.shard(0)), std::move(burst));
  CHECK(eventually([&] { return messages.read == 100 && received == 100'000; }));
  CHECK_FALSE(messages.has_overflowed);
}

TEST_CASE("a shard refuses dispatch and resolve while too much waits for its endpoint") {
  std::atomic<std::size_t> local{0};
  std::atomic<std::size_t> remote{0};
  auto options = patient();
  options.limits.max_dispatch_bytes = 2 * 1024 * 1024;
  options.limits.max_dispatch_backlog = 2 * rollcall::actors::open_requests::max_bytes;
  two_socket_nodes net{options};
  REQUIRE(net.a.track(spawn_text_counter(net.sa, local), "room", "ada"));
  REQUIRE(net.b.track(spawn_text_counter(net.sb, remote), "room", "bob"));
  REQUIRE(eventually([&] { return net.a.count("room") == 2; }));
  const auto bob = net.a.get_by_key("room", "bob").to_vector().at(0).who;

  auto paused = net.links.pause();
  constexpr std::size_t accepted = rollcall::actors::open_requests::max_bytes >> 20;
  const rollcall::dispatch_msg large{"room", caf::make_message(std::string(1 << 20, 'x'))};
  std::vector<std::future<rollcall::expected<rollcall::dispatch_reply>>> replies(accepted);
  for (auto& reply : replies) reply = net.a.async(large);
  CHECK(code(net.a.dispatch("room", large.content)) == errc::limit_reached);
  CHECK(code(net.a.resolve(bob)) == errc::limit_reached);
  CHECK(net.a.dispatch_local("room", large.content));
  paused.unlock();

  for (auto& reply : replies) CHECK(reply.get());
  CHECK(net.a.dispatch("room", large.content));
  CHECK(eventually([&] { return remote == accepted + 1; }));
  CHECK(eventually([&] { return local >= accepted + 2; }));
  CHECK(local == accepted + 2); // The refused message has reached nobody.
}

TEST_CASE("a slow shard drops, counts and logs dispatched messages beyond its limit") {
  notice_kinds logged;
  std::atomic<std::size_t> received{0};
  test_system system;
  std::promise<void> go;
  const auto lobby = system.started({}, blocks_on_info(go));
  REQUIRE(lobby.track(spawn_text_counter(system, received), "room", "ada"));
  const auto shard = caf::actor_cast<caf::actor>(lobby.shard(0));
  const auto large = caf::make_message(arrival("empty", std::string(1 << 20, 'x')));
  const auto small = arrival(
      "room",
      rollcall::compat::message_bytes(system.get(), caf::make_message(std::string{"hi"})).value());

  rollcall::compat::anon_send(shard, rollcall::info_msg{});
  rollcall::compat::anon_send(shard, small);
  for (std::size_t i = 0; i < rollcall::actors::peer_input::max_bytes >> 20; ++i)
    rollcall::compat::anon_send(shard, large);
  rollcall::compat::anon_send(shard, small);
  rollcall::compat::anon_send(shard, small);
  CHECK(eventually([&] { return logged.count("message_lost") == 1; }));
  go.set_value();

  CHECK(lobby.stats()->dispatches_dropped == 2);
  rollcall::compat::anon_send(shard, small);
  CHECK(eventually([&] { return received == 2; }));
  CHECK(lobby.stats()->dispatches_dropped == 2);
}

TEST_CASE("a sender that awaits its replies slows down before a slow shard drops its messages") {
  constexpr std::size_t megabytes = rollcall::actors::peer_input::max_bytes >> 20;
  std::atomic<std::size_t> received{0};
  test_system here, there;
  const rollcall::scoped_node a{rollcall::start_cluster(here.get(), {.node_name = "a"}).value()};
  const rollcall::scoped_node b{
      rollcall::start_cluster(there.get(), {.node_name = "b", .seeds = {a->listen()}}).value()};
  const rollcall::tracker_options options{.down_period = 10min, .permdown_period = 20min};
  std::promise<void> go;
  const auto sender = here.started(options, {}, *a).with_timeout(patience);
  const auto slow = there.started(options, blocks_on_info(go), *b);
  REQUIRE(slow.track(spawn_text_counter(there, received), "room", "ada"));
  REQUIRE(eventually([&] { return sender.count("room") == 1; }));
  rollcall::compat::anon_send(slow.as_actor(), rollcall::info_msg{});

  const auto page = caf::make_message(std::string(1'000'000, 'x'));
  std::size_t sent = 0;
  for (bool has_waited = false; !has_waited && sent < megabytes; ++sent) {
    const auto began = std::chrono::steady_clock::now();
    CHECK(sender.dispatch("room", page));
    has_waited = std::chrono::steady_clock::now() - began > 1s;
  }
  CHECK(sent < megabytes);
  go.set_value();
  CHECK(eventually([&] { return received == sent; }));
}

TEST_CASE("announcements of new input do not pile up in front of a shard's calls") {
  using namespace rollcall::actors;
  std::atomic<std::size_t> received{0};
  std::promise<std::size_t> queued;
  test_system system;
  const auto lobby = system.started();
  REQUIRE(lobby.track(spawn_text_counter(system, received), "room", "ada"));
  const auto busy = caf::actor_cast<caf::actor>(lobby.shard(0));
  const auto text = arrival(
      "room",
      rollcall::compat::message_bytes(system.get(), caf::make_message(std::string{"hi"})).value());
  auto length = queued.get_future();
  run_in<caf::scheduled_actor>(busy, [&](caf::scheduled_actor& self) {
    for (int i = 0; i < 1000; ++i) rollcall::compat::anon_send(busy, timer_msg{task::receive});
    rollcall::compat::anon_send(busy, text);
    queued.set_value(self.mailbox().size());
  });
  CHECK(length.get() < 10); // Timers may have fired, too.
  CHECK(eventually([&] { return received == 1; }));
}

TEST_CASE("dispatches wait for a shard's restart, and are logged as lost if it has stopped") {
  notice_kinds logged;
  std::atomic<std::size_t> received{0};
  test_system system;
  std::promise<void> go;
  const auto lobby = system.started({}, blocks_on_info(go));
  REQUIRE(lobby.track(spawn_text_counter(system, received), "room", "ada"));
  const auto shard = caf::actor_cast<caf::actor>(lobby.shard(0));
  const auto text = arrival(
      "room",
      rollcall::compat::message_bytes(system.get(), caf::make_message(std::string{"hi"})).value());
  rollcall::compat::anon_send(shard, rollcall::info_msg{});
  caf::anon_send_exit(shard, caf::exit_reason::kill);
  rollcall::compat::anon_send(shard, text);
  go.set_value();
  static_cast<void>(exit_reason_of(shard));
  rollcall::compat::anon_send(shard, text);
  CHECK(eventually([&] { return received == 2; }));
  CHECK(lobby.stats()->dispatches_dropped == 0);
  REQUIRE(lobby.stop());
  rollcall::compat::anon_send(shard, text);
  CHECK(eventually([&] { return logged.count("message_lost") == 1; }));
}

TEST_CASE("a rejected dispatch is counted and logged if its sender waits for no reply") {
  notice_kinds logged;
  test_system system;
  const auto lobby = system.started();
  const auto large = caf::make_message(std::string(2 << 20, 'x'));
  CHECK(code(lobby.dispatch("room", large)) == errc::too_large);
  rollcall::compat::anon_send(lobby.as_actor(), rollcall::dispatch_msg{"room", large});
  CHECK(lobby.stats()->dispatches_unsent == 1);
  CHECK(eventually([&] { return logged.count("message_lost") == 1; }));
}
