// The basic calls of docs/reference/api.md: a handler that passes its diffs to an actor, the
// messages that change and query presences, reads without a message, leases, and metas.
#include <caf/all.hpp>
#include <fmt/format.h>

#include <chrono>
#include <cstdlib>
#include <rollcall/rollcall.hpp>
#include <string>

namespace rc = rollcall;

void fail(const caf::error& why) {
  fmt::print(stderr, "{}\n", rc::render(why));
  std::_Exit(1);
}

struct forwarder : rc::tracker_handler {
  explicit forwarder(caf::actor_addr to) : address(std::move(to)) {}
  void handle_diff(const rc::diff& changes) override {
    const auto receiver = caf::actor_cast<caf::actor>(address);
    if (!receiver) return;
    const rc::diff_msg copy{.changes = std::make_shared<rc::diff>(changes)};
#if CAF_MAJOR_VERSION >= 1
    caf::anon_mail(copy).send(receiver);
#else
    caf::anon_send(receiver, copy);
#endif
  }
  caf::actor_addr address; // A handle would keep the receiver, and so the program, from exiting.
};

caf::behavior announcer(caf::event_based_actor*) {
  return {[](const rc::diff_msg& diff) {
    for (const auto& room : *diff.changes) {
      for (const auto& p : room.leaves)
        if (p.last) fmt::print("{} is offline\n", p.key);
      for (const auto& p : room.joins)
        if (p.first) fmt::print("{} is online\n", p.key);
    }
  }};
}

/// It exits after the last reply.
void visitor(caf::event_based_actor* self, const rc::tracker_actor& lobby) {
  const auto me = self->address();
  rc::send_request(self, lobby, rc::track_msg{me, "room:1", "ada", {{"status", "here"}}})
      .then([](const rc::track_reply&) {}, fail);
  const auto print = [](const rc::presences_reply& reply) {
    for (const auto& p : reply.presences) fmt::print("{} {}\n", p.key, p.meta);
  };
  rc::send_request(self, lobby, rc::list_msg{"room:1"}).then(print, fail);
  rc::send_request(self, lobby, rc::update_msg{me, "room:1", "ada", {{"status", "away"}}})
      .then([](const rc::update_reply&) {}, fail);
  rc::send_request(self, lobby, rc::get_by_key_msg{"room:1", "ada"}).then(print, fail);
  rc::send_request(self, lobby, rc::untrack_msg{me, "room:1", "ada"}).then([] {}, fail);
}

/// One actor stands for several devices.
void list_sensors(const caf::actor_addr& hub, const rc::tracker& tracker) {
  const auto tracked = tracker.track_many(hub, "sensors", {"door", "window"}, {{"status", "shut"}});
  if (!tracked) fail(tracked.error());

  const auto sensors = tracker.list("sensors");
  for (const auto p : sensors)
    fmt::print("{} is {}\n", p.key(), p.meta()["status"].as_string().value_or("unknown"));
}

void lease_sensor(const rc::tracker& tracker) {
  const auto held = tracker.track_lease("sensors", "roof", {}, std::chrono::seconds{30});
  if (!held) fail(held.error());
  const auto renewed = tracker.renew(held->lease); // Repeat this whenever the sensor reports.
  if (!renewed) fail(renewed.error());
}

void build_metas() {
  const rc::meta data{{"name", "ada"}, {"tags", {"admin", "early"}}, {"pos", {{"x", 1}, {"y", 2}}}};
  const auto x = data.view()["pos"]["x"].as_int().value_or(0);
  fmt::print("x is {} in {}\n", x, data.to_json());

  // To change a meta, take it apart and build another. Of equal names, the last one wins.
  auto fields = data.to_value();
  std::get<rc::meta_value::map>(fields.data()).emplace_back("name", "bob");
  fmt::print("the copy is {}\n", rc::meta{fields});

  // An invalid meta is still a value, and `track` returns its error.
  const rc::meta large{{"text", std::string(70'000, 'x')}};
  if (!large.valid()) fmt::print("this one is {}\n", to_string(large.why()));
}

struct player {
  std::string name;
  int rating = 0;
};

template <class Inspector>
auto inspect(Inspector& f, player& x) {
#if CAF_MAJOR_VERSION >= 1
  return f.object(x).fields(f.field("name", x.name), f.field("rating", x.rating));
#else
  return f(x.name, x.rating);
#endif
}

void list_players(const caf::actor_addr& me, const rc::tracker& tracker) {
  const auto tracked = tracker.track(me, "players", "eve", rc::meta::from(player{"Eve", 1500}));
  if (!tracked) fail(tracked.error());
  const auto players = tracker.list("players");
  for (const auto p : players)
    if (const auto x = p.meta().as<player>()) fmt::print("{} is rated {}\n", x->name, x->rating);
}

int main() {
  rc::config cfg;
  caf::actor_system system{cfg};
  const auto receiver = system.spawn(announcer);
  // Another process would use another name, and this node's address as a seed.
  const auto node = system.spawn<rc::node_impl>(rc::cluster_options{.node_name = "a"});
  const auto lobby = system.spawn<rc::tracker_impl>(rc::make_handler<forwarder>(receiver.address()),
                                                    rc::tracker_options{.name = "lobby"}, node);
  const auto tracker = rc::find_tracker(lobby);
  if (!tracker) fail(tracker.error());
  if (const auto ready = rc::wait_until_ready(*tracker); !ready) fail(ready.error());

  const caf::scoped_actor self{system};
  self->wait_for(system.spawn(visitor, lobby));
  lease_sensor(*tracker);
  list_sensors(self->address(), *tracker);
  build_metas();
  list_players(self->address(), *tracker);
  return 0;
}
