// Spawned trackers and nodes, requests that do not block, readers, guards and flows.
#include "../../0.1.0/library/check.hpp"
#include "own_actors.hpp"
#include "values.hpp"

#include <caf/actor_registry.hpp>
#include <caf/all.hpp>
#include <caf/io/middleman.hpp>

#include <rollcall/flow.hpp>
#include <rollcall/rollcall.hpp>
#include <unordered_set>

using namespace rollcall;
using namespace std::chrono_literals;

namespace {

template <class Reply, class Receiver, class Message>
expected<Reply> ask(caf::scoped_actor& self, const Receiver& receiver, Message message) {
  expected<Reply> result{Reply{}};
  send_request(self, receiver, std::move(message), patience)
      .receive([&](const Reply& x) { result = x; }, [&](const caf::error& x) { result = x; });
  return result;
}

template <class Handle>
void shut_down(caf::actor_system& system, const Handle& actor) {
  const caf::scoped_actor self{system};
  caf::anon_send_exit(actor, caf::exit_reason::user_shutdown);
  self->wait_for(actor);
}

std::atomic<int> handled{0};
struct counting_handler : tracker_handler {
  void handle_diff(const diff&) override { ++handled; }
};

void requests(caf::actor_system& system) {
  caf::scoped_actor self{system};
  const tracker_actor actor = system.spawn<tracker_impl>(
      make_handler<counting_handler>(), tracker_options{.name = "requests", .pool_size = 2});
  const auto ada = must(ask<track_reply>(self, actor, track_msg{self->address(), "room", "ada"}));
  CHECK(handled == 1);
#if CAF_MAJOR_VERSION >= 1
  CHECK(system.registry().get<tracker_actor>("requests") == actor);
#else
  CHECK(system.registry().get<tracker_actor>(caf::atom("requests")) == actor);
#endif
  const tracker lobby = must(find_tracker(actor)).with_timeout(patience);
  const count_msg count{"room"};
  CHECK(must(ask<count_reply>(self, lobby, count)).count == 1);
  CHECK(must(ask<count_reply>(self, lobby.actor_for(count), count)).count == 1);
  CHECK(must(ask<count_reply>(self, lobby.reader(), count)).count == 1);
  CHECK(lobby.actor_for(topics_msg{}) == lobby.as_actor());

  const auto listed = lobby.list("room").to_vector().at(0);
  CHECK(std::unordered_set<rollcall::ref>{ada.ref, listed.ref}.size() == 1);
  CHECK(std::unordered_set<pid>{listed.who}.contains(listed.who));

  std::atomic<bool> leased{false};
  must(lobby.async(track_lease_msg{"room", "lamp", {}, 3'600'000},
                   [&](const expected<lease_reply>& x) { leased = CHECK(x); }));
  until("the callback has run", [&] { return leased.load(); });
  must(lobby.async(untrack_msg{self->address(), "room", "ada"}).get());
  CHECK(must(lobby.async(count).get()).count == 1);
  CHECK(must(lobby.stats()).dispatches_dropped == 0);

  CHECK(!lobby.draining());
  must(lobby.drain(1min));
  CHECK(lobby.draining());
  shut_down(system, actor);
  CHECK(!lobby.running());
}

void failed_start(caf::actor_system& system) {
  static std::atomic<bool> logged{false};
  send_notices_to([](const notice& x) {
    if (x.what == "start_failed") logged = true;
  });
  caf::scoped_actor self{system};
  const auto actor = system.spawn<tracker_impl>(tracker_options{.name = "none", .pool_size = 0});
  CHECK(refused(ask<count_reply>(self, actor, count_msg{"room"}), errc::bad_option));
  until("the failure is logged", [] { return logged.load(); });
  send_notices_to_stderr();
}

caf::behavior subscribes_itself(caf::event_based_actor* self, tracker_actor lobby,
                                std::shared_ptr<own::seen> count) {
  send_request(self, lobby, subscribe_msg{.what = selection::topic, .text = "room"}, patience)
      .then([](const subscribe_reply&) {});
  return {[count](const state_msg&) { ++count->states; },
          [count](const diff_msg&) { ++count->diffs; }};
}

void subscribers(caf::actor_system& system) {
  caf::scoped_actor self{system};
  const auto actor =
      system.spawn<tracker_impl>(tracker_spec{{}, {.name = "watched"}}, tracker_impl::any_node{});
  must(ask<count_reply>(self, actor, count_msg{"room"}));
  const auto lobby = must(find_tracker(actor)).with_timeout(patience);
  const auto count = std::make_shared<own::seen>();
  const auto dynamic = system.spawn(subscribes_itself, actor, count);
  const auto typed = system.spawn(own::counting_subscriber, count);
  must(lobby.subscribe_actor(typed, on_topic("room")));
  scoped_subscription guard;
  CHECK(!guard);
  guard = scoped_subscription{
      must(lobby.subscribe(on_all(), {.state = [count](auto, const auto&) { ++count->states; },
                                      .diff = [count](auto, const auto&) { ++count->diffs; }}))};
  CHECK(guard && guard->id() == guard.get().id() && (*guard).id() != 0);
  int all = 3;
#if CAF_MAJOR_VERSION >= 1
  all += 2;
  const auto flows = system.spawn([lobby, count](caf::event_based_actor* host) {
    const auto note = [count](const presence_event& x) {
      const auto& [shard, state, changes] = x;
      CHECK(shard == x.shard && !state != !changes);
      if (x.state) ++count->states;
      if (x.changes) ++count->diffs;
    };
    subscribe_flow(host, lobby).for_each(note);
    subscribe_flow(host, lobby.reader(), on_topic("room")).for_each(note);
  });
#endif
  until("all have the state", [&] { return count->states == all; });

  scoped_roster people;
  people = scoped_roster{must(roster::start(lobby))};
  const scoped_subscription of_roster{
      *people, people->subscribe("room", [count](const roster_diff&) { ++count->diffs; })};
  must(lobby.track(self, "room", "ada", {}));
  until("all have the join", [&] { return count->diffs == all + 1; });
  CHECK(people && people.get().list("room").size() == 1);
  people.release().stop();
  const subscription released = guard.release();
  released.cancel();
  CHECK(!people && !guard);
  shut_down(system, dynamic);
  shut_down(system, typed);
  must(lobby.stop());
#if CAF_MAJOR_VERSION >= 1
  self->wait_for(flows); // Its flows complete when the tracker stops.
#endif
}

void own_implementations(caf::actor_system& system) {
  caf::scoped_actor self{system};
  const tracker_actor lobby = system.spawn(own::closed_tracker);
  CHECK(must(ask<count_reply>(self, lobby, count_msg{"room"})).count == 3);
  CHECK(refused(find_tracker(lobby), errc::no_such_tracker));
  const node_actor node = system.spawn(own::node_with, system.spawn(own::closed_reader));
  const auto reader = must(ask<reader_reply>(self, node, find_reader_msg{"a", "lobby"})).reader;
  CHECK(must(ask<count_reply>(self, reader, count_msg{"room"})).count == 7);
  shut_down(system, lobby);
  shut_down(system, node);
  shut_down(system, reader);
}

// The node and the tracker of `system` are left running: the program must exit all the same.
void two_nodes(caf::actor_system& system) {
  const link_timeouts slow{.silence = 5min, .keepalive = 1s, .connect = 1min, .handshake = 1min};
  const node_actor a = system.spawn<node_impl>(cluster_options{.node_name = "a", .timeouts = slow});
  const auto at_a = system.spawn<tracker_impl>(tracker_options{.name = "lobby"}, a);
  const cluster_node first = must(find_node(a));
  CHECK(first.as_actor() == a);
  caf::scoped_actor ada{system};
  must(ask<track_reply>(ada, at_a, track_msg{ada->address(), "room", "ada"}));

  config other_config;
  caf::actor_system other{other_config};
  caf::scoped_actor self{other};
  const node_actor b = other.spawn<node_impl>(
      cluster_options{.node_name = "b", .seeds = {first.listen()}, .timeouts = slow});
  const cluster_node second = must(find_node(b));
  const auto at_b = other.spawn<tracker_impl>(tracker_options{.name = "lobby"}, second);
  until("b lists ada",
        [&] { return must(ask<count_reply>(self, at_b, count_msg{"room"})).count == 1; });
  const reader_actor reader = answer_of([&] { return second.find_reader("a", "lobby"); });
  CHECK(must(ask<presences_reply>(self, reader, list_msg{"room"})).presences.at(0).key == "ada");
  CHECK(must(ask<reader_reply>(self, b, find_reader_msg{.node = "a", .tracker = "lobby"})).reader);
  CHECK(answer_of([&] { return second.stats(); }).peers_behind == 0);
  send_request(self, b, stop_msg{}, patience)
      .receive([] {}, [](const caf::error& x) { CHECK(!x); });
  self->wait_for(at_b);
}

[[maybe_unused]] void without_a_timeout(caf::event_based_actor* self, const tracker_actor& lobby) {
  send_request(self, lobby, count_msg{"room"}).then([](const count_reply&) {});
}

void caf_main(caf::actor_system& system) {
  values();
  requests(system);
  failed_start(system);
  subscribers(system);
  own_implementations(system);
  two_nodes(system);
  if (failures != 0) std::_Exit(1); // CAF 0.17 ignores what caf_main returns.
}

} // namespace

CAF_MAIN(caf::id_block::rollcall, caf::io::middleman)
