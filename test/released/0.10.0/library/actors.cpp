// What 0.10.0 promised to actors: sync, readiness, a node's events, order, and supervision.
#include "../../0.1.0/library/check.hpp"

#include <caf/all.hpp>

#include <rollcall/rollcall.hpp>
#include <stdexcept>
#include <vector>

namespace {

namespace rc = rollcall;
using namespace std::chrono_literals;
using names = std::vector<std::string>;
using rc::errc;

constexpr std::uint64_t patience_ms = 600'000;

void unexpected(const caf::error& why) { must(rc::expected<void>{why}); }

/// Sends a request whose reply is empty, and returns its error code.
template <class Receiver, class Message>
errc outcome(caf::scoped_actor& self, const Receiver& receiver, Message message) {
  auto code = errc::none;
  rc::send_request(self, receiver, std::move(message), patience)
      .receive([] {}, [&](const caf::error& why) { code = rc::code_of(why); });
  return code;
}

rc::cluster_options patient_node(std::string name, names seeds = {}) {
  return {.node_name = std::move(name), .seeds = std::move(seeds), .timeouts = {.silence = 5min}};
}

/// Nothing stops these spawned actors but the end of their actor system.
struct site {
  explicit site(std::string name, names seeds = {})
      : node(system.spawn<rc::node_impl>(patient_node(std::move(name), std::move(seeds)))),
        // Neither `sync` nor `dispatch` waits for the flush interval.
        handle(system.spawn<rc::tracker_impl>(
            rc::tracker_options{.pool_size = 4, .flush_interval = 1s}, node)),
        lobby(must(rc::find_tracker(handle)).with_timeout(patience)) {}
  rc::cluster_node cluster() const { return must(rc::find_node(node)); }

  rc::config cfg;
  caf::actor_system system{cfg};
  rc::node_actor node;
  rc::tracker_actor handle;
  rc::tracker lobby;
  caf::scoped_actor self{system};
};

void sync_exchanges_changes(site& a, site& b) {
  static_assert(std::is_same_v<rc::reply_of<rc::sync_msg>, rc::sync_reply>);
  for (int i = 0; i < 8; ++i) {
    const auto topic = "sync:" + std::to_string(i);
    must(a.lobby.track(a.self, topic, "ada"));
    must(b.lobby.track(b.self, topic, "bob"));
    const auto [synced, timed_out] = must(a.lobby.sync(patience));
    CHECK(synced == names{"b"} && timed_out.empty());
    CHECK(a.lobby.count(topic) == 2 && b.lobby.count(topic) == 2);
  }
  must(a.lobby.untrack(a.self, "sync:0", "ada"));
  rc::send_request(b.self, b.handle, rc::sync_msg{.timeout_ms = patience_ms}, patience)
      .receive([](const rc::sync_reply& reply) { CHECK(reply.synced == names{"a"}); }, unexpected);
  CHECK(b.lobby.count("sync:0") == 1);
}

void sync_names_a_silent_peer(site& a, site& b) {
  must(b.cluster().block("a"));
  const auto reply = must(a.lobby.async(rc::sync_msg{100}).get());
  CHECK(reply.synced.empty() && reply.timed_out == names{"b"});
  must(b.cluster().unblock("a"));
}

void dispatch_follows_track(site& a, site& b) {
  must(b.lobby.track(b.self, "chat", "bob"));
  must(b.lobby.sync(patience));
  for (int i = 0; i < 16; ++i) {
    const auto topic = "order:" + std::to_string(i);
    must(a.lobby.track(a.self, topic, "ada"));
    must(a.lobby.dispatch("chat", caf::make_message(topic)));
    b.self->receive(
        [&](const std::string& got) { CHECK(got == topic && b.lobby.count(got) == 1); });
  }
}

rc::cluster_event next_event(caf::scoped_actor& observer, rc::cluster_event_kind kind) {
  for (rc::node_event_msg last;;) {
    observer->receive([&](const rc::node_event_msg& x) { last = x; });
    if (const auto& [event] = last; event.kind == kind) return event;
  }
}

void cluster_of_two() {
  site a{"a"};
  const auto alone = must(a.lobby.sync());
  CHECK(alone.synced.empty() && alone.timed_out.empty());
  must(a.lobby.track(a.self, "early", "ada"));

  site b{"b", {a.cluster().listen()}};
  const rc::extended_tracker_actor tracker = rc::extended(b.handle);
  const rc::extended_reader_actor reader = rc::extended(b.lobby.reader());
  until("b has a link",
        [&] { return answer_of([&] { return b.cluster().stats(); }).links_up == 1; });
  CHECK(outcome(b.self, tracker, rc::ready_msg{.timeout_ms = patience_ms}) == errc::none);
  CHECK(b.lobby.count("early") == 1);
  CHECK(outcome(b.self, reader, rc::ready_msg{patience_ms}) == errc::none);

  // The link is older than the observer, which is the sender by default.
  caf::scoped_actor observer{a.system};
  const rc::extended_node_actor node = rc::extended(a.node);
  CHECK(outcome(observer, node, rc::observe_msg{}) == errc::none);
  CHECK(next_event(observer, rc::cluster_event_kind::peer_up).node == "b");

  sync_exchanges_changes(a, b);
  dispatch_follows_track(a, b);
  sync_names_a_silent_peer(a, b);

  b.self->monitor(b.handle);
  CHECK(outcome(b.self, b.node, rc::stop_msg{}) == errc::none);
  b.self->receive(
      [](const caf::down_msg& x) { CHECK(rc::code_of(x.reason) == errc::shutting_down); });
  CHECK(next_event(observer, rc::cluster_event_kind::peer_down).node == "b");
}

void respawn_after_kill(caf::actor_system& system) {
  auto options = patient_node("supervised");
  for (int i = 0; i < 3; ++i) {
    caf::scoped_actor self{system};
    const auto node = system.spawn<rc::node_impl>(options);
    const auto tracker = system.spawn<rc::tracker_impl>(rc::tracker_options{.name = "kept"}, node);
    CHECK(outcome(self, tracker, rc::ready_msg{patience_ms}) == errc::none);
    options.listen = must(rc::find_node(node)).listen();
    self->monitor(node);
    self->monitor(tracker);
    self->send_exit(node, caf::exit_reason::kill);
    for (int exits = 0; exits < 2; ++exits)
      self->receive([&](const caf::down_msg& x) {
        if (x.source == tracker.address()) CHECK(rc::code_of(x.reason) == errc::endpoint_failed);
      });
  }
}

void chosen_ids_are_private(caf::actor_system& system, const rc::tracker& lobby) {
  caf::scoped_actor ada{system};
  caf::scoped_actor bob{system};
  const auto subscribe = [&](caf::scoped_actor& self) {
    auto code = errc::none;
    rc::send_request(self, lobby, rc::subscribe_msg{.id = 7}, patience)
        .receive([](const rc::subscribe_reply& reply) { CHECK(reply.id == 7); },
                 [&](const caf::error& why) { code = rc::code_of(why); });
    return code;
  };
  CHECK(subscribe(ada) == errc::none && subscribe(bob) == errc::none);
  CHECK(subscribe(ada) == errc::bad_option);
  CHECK(refused(lobby.unsubscribe(7), errc::bad_option));
  CHECK(outcome(ada, lobby, rc::unsubscribe_msg{7}) == errc::none);
  bob->receive([](const rc::state_msg& state) { CHECK(state.id == 7); });
  must(lobby.track(ada, "room", "ada"));
  bob->receive([](const rc::diff_msg& change) { CHECK(change.id == 7); });
  CHECK(must(lobby.stats()).subscriptions == 1);
}

void subscriptions_become_inactive(const rc::tracker& lobby) {
  const auto canceled = must(lobby.subscribe(rc::on_all(), {}));
  const auto kept = must(lobby.subscribe(rc::on_all(), {}));
  const auto throws = [](std::uint32_t, const auto&) { throw std::runtime_error{"on purpose"}; };
  const auto failed = must(lobby.subscribe(rc::on_all(), {.state = throws}));
  until("the exception has ended its subscription", [&] { return !failed.active(); });
  CHECK(canceled.active());
  canceled.cancel();
  CHECK(!canceled.active() && kept.active());
  must(lobby.stop());
  CHECK(!kept.active());
}

#if CAF_MAJOR_VERSION >= 1
void handles_and_keys_in_messages() {
  site a{"a"};
  must(a.lobby.track(a.self, "room", "ada"));
  const auto key = a.lobby.list("room").to_vector().at(0).key;
  const auto message = caf::make_message(a.handle, a.lobby.reader(), a.node, key);
  CHECK(message.match_elements<rc::tracker_actor, rc::reader_actor, rc::node_actor, std::string>());
  CHECK(make_format_arg(key) == "ada");
  a.system.println("{}", key);
}
#endif

} // namespace

int main() {
  CHECK(rc::sync_msg{}.timeout_ms == 3000 && rc::ready_msg{}.timeout_ms == 30'000);
  cluster_of_two();
#if CAF_MAJOR_VERSION >= 1
  handles_and_keys_in_messages();
#endif
  rc::config cfg;
  caf::actor_system system{cfg};
  respawn_after_kill(system);
  const auto handle = system.spawn<rc::tracker_impl>(rc::tracker_options{});
  const auto lobby = must(rc::find_tracker(handle)).with_timeout(patience);
  system.await_all_actors_done(); // It neither waits for a spawned tracker nor stops it.
  CHECK(lobby.running());
  chosen_ids_are_private(system, lobby);
  subscriptions_become_inactive(lobby);
  return failures == 0 ? 0 : 1;
}
