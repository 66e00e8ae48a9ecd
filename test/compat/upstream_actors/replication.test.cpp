// The tests of shard replication in phoenix_pubsub ("upstream"), on a virtual cluster of real actors.
// ../upstream runs some of them in the simulation of the protocol.
#include "test/actors/virtual_nodes.hpp"

#include <atomic>

using namespace fixture;
using rollcall::meta_view;

namespace upstream {
namespace {

constexpr auto heartbeat = 1, pull = 2, state = 3; // rows of tracker_stats

using names = std::vector<std::string>;

names of(const rollcall::presence_list& all) {
  names result;
  for (auto x : all) result.emplace_back(x.key());
  return result;
}

/// A silent node is down after one second and permdown after three.
rollcall::tracker_options hasty() {
  auto x = patient();
  x.down_period = 1s;
  x.permdown_period = 3s;
  return x;
}

/// The reports of a node: events as "replica_up b", diffs as "+key" and "-key"; and at each event
/// the presences of topic t, shown and held: "ada bob / ada bob eve".
struct told {
  notes events, diffs, views;
};

/// Starts the tracker of one node, and reads it.
class node {
public:
  node(virtual_nodes& net, const std::string& name, const rollcall::tracker_options& options)
      : net_(net), name_(name), cluster_(net.node(name)) {
    const script record{.diff = [to = told_](auto&, auto& d) { to->diffs.add(brief(d)); },
                        .event =
                            [to = told_](auto& here, const rollcall::tracker_event& e) {
                              const auto what = rollcall::to_string(e.kind) + " " + e.replica.name;
                              to->views.add(what + ": " + keys(here.tracker->list("t")) + " / "
                                            + keys(here.tracker->dirty_list("t")));
                              to->events.add(what);
                            }};
    tracker_ = net.started(name, options, scripted_handler(record));
  }

  const rollcall::tracker& tracker() const { return tracker_; }
  const rollcall::cluster_node& cluster() const { return cluster_; }
  const told& heard() const { return *told_; }
  caf::actor idle() { return net_.idle(name_); }
  void track(const std::string& key) { REQUIRE(tracker_.track(idle(), "t", key)); }

  names list(const std::string& topic = "t") const { return of(tracker_.list(topic)); }
  names dirty_list(const std::string& topic = "t") const { return of(tracker_.dirty_list(topic)); }
  bool lists(const names& want, const std::string& topic = "t") const {
    return net_.run_until([&] { return list(topic) == want; });
  }

  std::optional<rollcall::replica_state> held(const std::string& other) const {
    const auto all = tracker_.replicas();
    if (all)
      for (auto& x : *all)
        if (x.id.name == other) return x;
    return std::nullopt;
  }
  bool holds(const std::string& other, bool up) const {
    return net_.run_until([&] {
      const auto x = held(other);
      return x && x->up == up;
    });
  }
  bool holds(const std::string& other, const rollcall::replica_id& life) const {
    return net_.run_until([&] {
      const auto x = held(other);
      return x && x->up && x->id == life;
    });
  }
  bool holds_after(const std::string& other, const rollcall::replica_id& life) const {
    return net_.run_until([&] {
      const auto x = held(other);
      return x && x->up && x->id.inc > life.inc;
    });
  }
  bool forgets(const std::string& other) const {
    return net_.run_until([&] { return !held(other); });
  }
  std::uint64_t in(int kind) const { return tracker_.stats()->frames_in.at(std::size_t(kind)); }
  std::uint64_t out(int kind) const { return tracker_.stats()->frames_out.at(std::size_t(kind)); }
  std::uint64_t pulls() const { return tracker_.stats()->pulls; }
  /// Waits for this number of further heartbeats.
  bool hears_heartbeats(std::uint64_t n) const {
    const auto before = in(heartbeat);
    return net_.run_until([&] { return in(heartbeat) >= before + n; });
  }

private:
  virtual_nodes& net_;
  std::string name_;
  std::shared_ptr<told> told_ = std::make_shared<told>();
  rollcall::cluster_node cluster_;
  rollcall::tracker tracker_;
};

/// Three nodes that see each other.
struct three : virtual_nodes {
  upstream::node a{*this, "a", patient()}, b{*this, "b", patient()}, c{*this, "c", patient()};
  three() { advance(1s); }
};

} // namespace

TEST_CASE("replication: heartbeats") {
  three x;
  for (auto* n : {&x.a, &x.b, &x.c}) CHECK(n->hears_heartbeats(6)); // three from each other node
}

TEST_CASE("replication: gossip from an unseen node brings it up and is pulled") {
  virtual_nodes net;
  node a{net, "a", patient()};
  CHECK(a.list().empty());
  REQUIRE(a.cluster().block("b", rollcall::block_direction::in));
  node b{net, "b", patient()};
  REQUIRE(b.cluster().block("a", rollcall::block_direction::out)); // no frame is left on its way
  b.track("node1");
  REQUIRE(b.holds("a", true)); // b hears a; a does not hear b
  CHECK_FALSE(a.held("b"));
  CHECK(a.list().empty());
  const auto greeted = b.in(heartbeat);
  REQUIRE(a.cluster().unblock("b"));
  REQUIRE(b.cluster().unblock("a"));
  CHECK(a.lists({"node1"}));
  CHECK(net.run_until([&] { return a.heard().events.count("replica_up b") == 1; }));
  CHECK(a.pulls() >= 1);
  CHECK(b.in(pull) >= 1);
  CHECK(b.out(state) >= 1);
  CHECK(net.run_until([&] { return b.in(heartbeat) > greeted; }));
}

TEST_CASE("replication: requests collapse to the dominant peer") {
  three x;
  for (const char* other : {"b", "c"})
    REQUIRE(x.a.cluster().block(other, rollcall::block_direction::in));
  // At the sender, too: else a frame may still be on its way when a listens again.
  REQUIRE(x.b.cluster().block("a", rollcall::block_direction::out));
  x.b.track("node1");
  x.b.track("node1.2");
  x.c.track("node2");
  REQUIRE(x.b.lists({"node1", "node1.2", "node2"}));
  REQUIRE(x.c.lists({"node1", "node1.2", "node2"}));
  CHECK(x.a.list().empty());
  // Unlike upstream, only the owner answers for its slice. One pull to each is enough.
  REQUIRE(x.a.cluster().unblock("b"));
  REQUIRE(x.b.cluster().unblock("a"));
  CHECK(x.run_until([&] { return x.a.list().size() >= 2; }));
  CHECK(x.b.in(pull) >= 1);
  REQUIRE(x.a.cluster().unblock("c"));
  CHECK(x.a.lists({"node1", "node1.2", "node2"}));
  const auto pulls = x.a.pulls();
  CHECK(x.a.hears_heartbeats(8));
  CHECK(x.a.pulls() == pulls); // nothing is missing
}

TEST_CASE("replication: old presences are gone when their node comes back") {
  virtual_nodes net;
  node a{net, "a", hasty()};
  auto b = std::make_unique<node>(net, "b", hasty());
  node c{net, "c", hasty()};
  a.track("a");
  b->track("b-old");
  c.track("c");
  const names all{"a", "b-old", "c"};
  for (auto* x : {&a, b.get(), &c}) REQUIRE(x->lists(all));
  const auto life = a.held("b")->id;
  net.crash("b");
  CHECK(a.forgets("b"));
  CHECK(net.run_until([&] { return a.heard().events.count("replica_permdown b") >= 1; }));
  net.start("b");
  b = std::make_unique<node>(net, "b", hasty());
  b->track("b-new");
  for (auto* x : {&a, b.get(), &c}) {
    CHECK(x->lists({"a", "b-new", "c"}));
    CHECK(net.run_until([&] { return x->dirty_list() == names{"a", "b-new", "c"}; }));
    if (x != b.get()) CHECK(x->holds_after("b", life));
  }
}

TEST_CASE("replication: temporary downs, a new life, and a permanent down") {
  virtual_nodes net;
  node a{net, "a", hasty()};
  auto b = std::make_unique<node>(net, "b", hasty());
  node c{net, "c", hasty()};
  b->track("b");
  c.track("c");
  REQUIRE(a.lists({"b", "c"}));
  const auto life = a.held("b")->id;

  // A netsplit that ends before the permdown_period is over.
  REQUIRE(a.cluster().block("b"));
  CHECK(net.run_until([&] { return a.heard().events.count("replica_down b") >= 1; }));
  REQUIRE(a.cluster().unblock("b"));
  CHECK(a.lists({"b", "c"}));
  CHECK(a.holds("b", life));

  // The process of b is suspended, and resumes.
  const auto before = a.heard().events.count("replica_down b");
  net.pause("b");
  CHECK(net.run_until([&] { return a.heard().events.count("replica_down b") > before; }));
  net.resume("b");
  CHECK(a.lists({"b", "c"}));
  CHECK(a.holds("b", life));

  // A crash, and a new life.
  net.crash("b");
  CHECK(a.lists({"c"}));
  net.start("b");
  b = std::make_unique<node>(net, "b", hasty());
  b->track("b-back");
  CHECK(a.lists({"b-back", "c"}));
  CHECK(a.holds_after("b", life));

  // Another crash, without a new life: b is down, then permdown.
  net.crash("b");
  CHECK(a.lists({"c"}));
  CHECK(a.forgets("b"));
  CHECK(a.dirty_list() == names{"c"});
  CHECK(a.holds("c", true));
}

TEST_CASE("replication: joins and leaves are seen on their own node and on others") {
  virtual_nodes net;
  node a{net, "a", patient()};
  CHECK(a.list().empty());
  REQUIRE(a.tracker().track(a.idle(), "t", "me", {{"name", "me"}}));
  CHECK(a.heard().diffs.get() == names{"+me"});
  auto second = a.idle();
  REQUIRE(a.tracker().track(second, "t", "me2", {{"name", "me2"}}));
  CHECK(a.list() == names{"me", "me2"});
  CHECK(a.tracker().replicas()->size() == 1);

  node b{net, "b", patient()};
  auto remote = b.idle();
  REQUIRE(b.tracker().track(remote, "t", "node1", {{"name", "s1"}}));
  CHECK(a.lists({"me", "me2", "node1"}));
  CHECK(b.lists({"me", "me2", "node1"}));
  CHECK(a.tracker().get_by_key("t", "node1").to_vector().at(0).meta.view()["name"].as_string() == "s1");
  CHECK(a.holds("b", true));

  caf::anon_send_exit(second, caf::exit_reason::kill);
  CHECK(a.lists({"me", "node1"}));
  CHECK(b.lists({"me", "node1"}));
  caf::anon_send_exit(remote, caf::exit_reason::kill);
  CHECK(a.lists({"me"}));
  CHECK(net.run_until([&] {
    return a.heard().diffs.get() == names{"+me", "+me2", "+node1", "-me2", "-node1"};
  }));
}

TEST_CASE("replication: dirty_list shows presences of a down node until permdown") {
  virtual_nodes net;
  node a{net, "a", hasty()};
  node b{net, "b", hasty()};
  a.track("local1");
  b.track("node1");
  REQUIRE(a.lists({"local1", "node1"}));
  CHECK(net.run_until([&] { return a.dirty_list() == names{"local1", "node1"}; }));
  net.crash("b");
  CHECK(a.lists({"local1"}));
  // The handler records both lists at the event: a later read could come after the permdown.
  CHECK(net.run_until(
      [&] { return a.heard().views.count("replica_down b: local1 / local1 node1") >= 1; }));
  CHECK(net.run_until([&] { return a.dirty_list() == names{"local1"}; }));
  CHECK(net.run_until(
      [&] { return a.heard().views.count("replica_permdown b: local1 / local1") >= 1; }));
  CHECK(a.forgets("b"));
}

TEST_CASE("replication: untrack of nothing") {
  three x;
  CHECK(x.a.tracker().untrack(x.a.idle(), "t", "foo"));
  CHECK(x.a.tracker().untrack(x.a.idle()));
  CHECK(x.a.heard().diffs.get().empty());
}

TEST_CASE("replication: untrack of a topic") {
  three x;
  const auto& t = x.a.tracker();
  auto who = x.a.idle();
  REQUIRE(t.track(who, "t", "user1"));
  REQUIRE(t.track(who, "another", "user2"));
  for (auto* n : {&x.b, &x.c}) CHECK((n->lists({"user1"}) && n->lists({"user2"}, "another")));
  REQUIRE(t.untrack(who, "t", "user1"));
  CHECK(x.a.list().empty());
  CHECK(x.a.list("another") == names{"user2"});
  CHECK(t.stats()->monitored == 1);
  for (auto* n : {&x.b, &x.c}) CHECK((n->lists({}) && n->list("another") == names{"user2"}));
  REQUIRE(t.untrack(who, "another", "user2"));
  CHECK(t.stats()->monitored == 0);
  for (auto* n : {&x.a, &x.b, &x.c}) CHECK(n->lists({}, "another"));
}

TEST_CASE("replication: untrack of all topics") {
  three x;
  const auto& t = x.a.tracker();
  auto who = x.a.idle();
  REQUIRE(t.track(who, "t", "user1"));
  REQUIRE(t.track(who, "another", "user2"));
  x.a.track("other");
  for (auto* n : {&x.b, &x.c})
    CHECK((n->lists({"other", "user1"}) && n->lists({"user2"}, "another")));
  REQUIRE(t.untrack(who));
  CHECK(x.a.list() == names{"other"});
  CHECK(x.a.list("another").empty());
  CHECK(t.stats()->monitored == 1);
  for (auto* n : {&x.b, &x.c}) CHECK((n->lists({"other"}) && n->lists({}, "another")));
}

namespace {

rollcall::subscription_callbacks record_in(std::vector<rollcall::diff>& all) {
  return {.diff = [&all](std::uint32_t, const rollcall::diff& d) { all.push_back(d); }};
}

/// Checks that there is one diff, in which `first` leaves and `second` joins.
void check_update(const std::vector<rollcall::diff>& all, const meta& before, const meta& after,
                  const rollcall::ref& first, const rollcall::ref& second) {
  REQUIRE(all.size() == 1);
  REQUIRE(all[0].size() == 1);
  REQUIRE(all[0][0].leaves.size() == 1);
  REQUIRE(all[0][0].joins.size() == 1);
  const auto& left = all[0][0].leaves[0];
  const auto& joined = all[0][0].joins[0];
  CHECK(left.meta == before);
  CHECK(left.ref == first);
  CHECK(joined.meta == after);
  CHECK(joined.ref == second);
  CHECK(joined.prev_ref == first);
}

/// Checks the diffs at home and on a peer. `change` is a meta or a function.
void run_update(const meta& before, const meta& after, const auto& change) {
  std::vector<rollcall::diff> home, abroad;
  three x;
  auto who = x.a.idle();
  const auto& t = x.a.tracker();
  const auto first = t.track(who, "t", "u1", before);
  for (auto* n : {&x.b, &x.c}) REQUIRE(n->lists({"u1"}));
  REQUIRE(t.subscribe(rollcall::on_topic("t"), record_in(home)));
  REQUIRE(x.b.tracker().subscribe(rollcall::on_topic("t"), record_in(abroad)));
  const auto second = t.update(who, "t", "u1", change);
  REQUIRE(second);
  CHECK(second->prev_ref == *first);
  for (auto* d : {&home, &abroad}) {
    REQUIRE(x.run_until([&] { return !d->empty(); }));
    check_update(*d, before, after, *first, second->ref);
  }
}

} // namespace

TEST_CASE("replication: an update is a leave and a join that names the old ref") {
  const meta after{{"name", "u1-updated"}};
  run_update({{"name", "u1"}}, after, after);
}

TEST_CASE("replication: an update by a function of the old meta") {
  const meta before{{"browser", "Chrome"}, {"status", "online"}};
  const meta after{{"browser", "Chrome"}, {"status", "away"}};
  run_update(before, after, [](meta_view old) {
    return meta{{"browser", std::string{old["browser"].as_string().value()}}, {"status", "away"}};
  });
}

TEST_CASE("replication: an update of nothing is nopresence") {
  three x;
  CHECK(code(x.a.tracker().update(x.a.idle(), "t", "u1", meta{})) == errc::nopresence);
  x.b.track("u1");
  REQUIRE(x.a.lists({"u1"}));
  CHECK(code(x.a.tracker().update(x.a.idle(), "t", "u1", meta{})) == errc::nopresence);
  const auto theirs = x.a.tracker().list("t").to_vector().at(0).who;
  CHECK(code(x.a.tracker().update(theirs, "t", "u1", meta{})) == errc::not_local);
  CHECK(x.a.heard().diffs.get() == names{"+u1"});
}

TEST_CASE("replication: an existing presence cannot be tracked again") {
  three x;
  const auto& t = x.a.tracker();
  auto who = x.a.idle();
  CHECK(t.track(who, "t", "u1"));
  CHECK(code(t.track(who, "t", "u1")) == errc::already_tracked);
  CHECK(t.track(who, "another", "u1"));
  CHECK(t.track(who, "t", "anotherkey"));
  CHECK(t.track(x.a.idle(), "t", "u1")); // another actor
  x.b.track("u1");                       // another node's
  for (auto* n : {&x.a, &x.b, &x.c}) CHECK(n->lists({"anotherkey", "u1", "u1", "u1"}));
  CHECK(t.untrack(who, "t", "u1"));
  CHECK(t.untrack(who, "another", "u1"));
  CHECK(t.untrack(who, "t", "anotherkey"));
  for (auto* n : {&x.a, &x.b, &x.c}) CHECK(n->lists({"u1", "u1"}));
}

TEST_CASE("replication: a graceful permdown removes a node at once") {
  three x; // a silent node would be down only after a minute
  x.b.track("node1");
  REQUIRE(x.a.lists({"node1"}));
  REQUIRE(x.c.lists({"node1"}));
  REQUIRE(x.b.tracker().graceful_permdown());
  for (auto* n : {&x.a, &x.c}) {
    CHECK(n->lists({}));
    CHECK(x.run_until([&] { return n->dirty_list().empty(); }));
    CHECK(n->forgets("b"));
    CHECK(x.run_until([&] { return n->heard().events.count("replica_permdown b") == 1; }));
  }
  CHECK_FALSE(x.b.tracker().running());
}

TEST_CASE("replication: in a rolling update a new node does not pull again and again") {
  auto options = patient(); // a silent node is down only after a minute
  virtual_nodes net;
  node a{net, "a", options};
  auto b = std::make_unique<node>(net, "b", options);
  a.track("primary");
  b->track("replaced");
  REQUIRE(a.lists({"primary", "replaced"}));
  REQUIRE(b->lists({"primary", "replaced"}));
  net.crash("b");
  node c{net, "c", options}; // it has never heard of b
  // For a, b is still up. c never heard b, so it may not hold the slice of b, and must not pull it
  // forever.
  CHECK(c.lists({"primary"}));
  REQUIRE(c.hears_heartbeats(2));
  const auto pulls = c.pulls(), asked = a.in(pull);
  CHECK(pulls >= 1);
  CHECK(c.hears_heartbeats(6));
  CHECK(c.pulls() == pulls);
  CHECK(a.in(pull) == asked);
  CHECK(c.list() == names{"primary"});
}

TEST_CASE("replication: handle_info gets messages that are not part of the shard's interface") {
  std::atomic<int> ran{0};
  test_system system;
  auto one = rollcall::spawn_shard(system.get(),
                                   {scripted_handler({.info =
                                                          [&](auto&, const rollcall::info& i) {
                                                            if (auto* x = i.get_if<std::string>())
                                                              ran += *x == "run";
                                                          }}),
                                    {.name = "lobby"}},
                                   0);
  REQUIRE(one);
  rollcall::compat::anon_send(caf::actor_cast<caf::actor>(*one), std::string{"run"});
  CHECK(eventually([&] { return ran == 1; }));
  CHECK(tell(system.get(), *one, rollcall::stop_msg{}) == errc::none);
}

TEST_CASE("replication: an exception of handle_info is reported, and the shard continues") {
  // Upstream's shard ends if handle_info returns a bad value. Ours can continue safely.
  notes events;
  test_system system;
  auto one = rollcall::spawn_shard(system.get(),
                                   {scripted_handler({.info =
                                                          [](auto&, const rollcall::info& i) {
                                                            if (i.get_if<std::string>())
                                                              throw std::runtime_error("bad");
                                                          }}),
                                    {.name = "lobby"}},
                                   0);
  REQUIRE(one);
  auto observer = system.get().spawn([&](caf::event_based_actor*) -> caf::behavior {
    return {[&](const rollcall::event_msg& x) {
      events.add(rollcall::to_string(x.event.kind) + " " + x.event.text);
    }};
  });
  system.adopt(observer);
  auto ada = system.idle();
  REQUIRE(ask<rollcall::track_reply>(system.get(), *one,
                                     rollcall::track_msg{ada.address(), "t", "ada", {}}));
  CHECK(tell(system.get(), *one,
             rollcall::observe_msg{caf::actor_cast<caf::strong_actor_ptr>(observer)})
        == errc::none);
  rollcall::compat::anon_send(caf::actor_cast<caf::actor>(*one), std::string{"run"});
  CHECK(eventually([&] { return events.count("handler_failed bad") == 1; }));
  CHECK(ask<rollcall::count_reply>(system.get(), *one, rollcall::count_msg{"t"})->count == 1);
  CHECK(tell(system.get(), *one, rollcall::stop_msg{}) == errc::none);
}

} // namespace upstream
