// One contract for every kind of callback (actors/callbacks/callback_gate.hpp). Each test runs
// for each row of the table `kinds`.
#include "test/support/fixture.hpp"
#include "test/support/matchers.hpp"

#include <atomic>
#include <future>
#include <stdexcept>

namespace callback_contract {

using namespace fixture;
using action = std::function<void()>;

/// The sources of all kinds of callback.
class world {
public:
  world() {
    rollcall::send_notices_to([log = notices](const rollcall::notice& x) {
      if (x.what == "callback_failed") log->add(x.text);
    });
  }
  ~world() { rollcall::send_notices_to(nullptr); }
  world(const world&) = delete;
  world& operator=(const world&) = delete;

  void join() { REQUIRE(tracker.track(actor_, "room", next_name())); }
  /// Causes an event of the tracker, and a notice.
  void fail_handler() {
    REQUIRE(tell(system.get(), tracker.shard(0), rollcall::info_msg{caf::make_message(1)})
            == errc::none);
  }
  const rollcall::cluster_node& node() {
    if (!node_) node_ = rollcall::scoped_node{*start_cluster(system.get(), named("first"))};
    return *node_;
  }
  void connect_peer() {
    auto options = named(next_name());
    options.seeds = {node().listen()};
    auto& peer = peers_.emplace_back(std::make_unique<peer_node>());
    peer->node = rollcall::scoped_node{*start_cluster(peer->system.get(), options)};
  }

  const std::shared_ptr<notes> notices = std::make_shared<notes>();
  test_system system;
  const rollcall::tracker tracker = system.started(
      {}, scripted_handler({.info = [](auto&, auto&) { throw std::runtime_error{next_name()}; }}));

private:
  struct peer_node {
    test_system system;
    rollcall::scoped_node node;
  };
  static std::string next_name() {
    static std::atomic<int> last{0};
    return "n" + std::to_string(++last);
  }
  static rollcall::cluster_options named(std::string name) {
    rollcall::cluster_options x;
    x.node_name = std::move(name);
    return x;
  }

  caf::actor actor_ = system.idle();
  rollcall::scoped_node node_;
  std::vector<std::unique_ptr<peer_node>> peers_;
};

struct kind {
  const char* name;
  /// Registers the callback, and returns the function that cancels it.
  action (*attach)(world&, action callback);
  /// Causes at least one call.
  void (world::*trigger)();
  /// Stops the tracker or the node. Null if the callback outlives them.
  bool (*stop_source)(world&);
  bool reports_exception = true;
  bool destroys_captures = true;
};

action canceller(const rollcall::expected<rollcall::subscription>& x) {
  REQUIRE(x);
  return [feed = *x] { feed.cancel(); };
}

struct calling_handler : rollcall::roster_handler {
  action on_fetch, on_metas;
  rollcall::roster_entries fetch(const std::string&, rollcall::roster_entries all) override {
    if (on_fetch) on_fetch();
    return all;
  }
  void handle_metas(const std::string&, const rollcall::roster_diff&,
                    const rollcall::roster_metas&) override {
    if (on_metas) on_metas();
  }
};

template <action calling_handler::* Hook>
action attach_roster_handler(world& w, action f) {
  const auto handler = std::make_shared<calling_handler>();
  (*handler).*Hook = std::move(f);
  return [people = *rollcall::roster::start(w.tracker, handler)] { people.stop(); };
}

template <bool Unsubscribe>
action attach_roster_subscriber(world& w, action f) {
  const auto people = *rollcall::roster::start(w.tracker);
  const auto id = people.subscribe("room", [f = std::move(f)](auto&) { f(); });
  return [people, id] { Unsubscribe ? people.unsubscribe(id) : people.stop(); };
}

bool stop_tracker(world& w) { return static_cast<bool>(w.tracker.stop()); }

const kind kinds[] = {
    {"subscription",
     [](world& w, action f) {
       return canceller(w.tracker.subscribe(rollcall::on_all(),
                                            {.diff = [f = std::move(f)](auto, auto&) { f(); }}));
     },
     &world::join, stop_tracker},
    {"tracker observer",
     [](world& w, action f) {
       return canceller(w.tracker.observe([f = std::move(f)](auto&) { f(); }));
     },
     &world::fail_handler, stop_tracker},
    {"node observer",
     [](world& w, action f) {
       return canceller(w.node().observe([f = std::move(f)](auto& x) {
         if (x.kind == rollcall::cluster_event_kind::peer_up) f();
       }));
     },
     &world::connect_peer, [](world& w) { return static_cast<bool>(w.node().stop()); }},
    {"roster subscriber, by unsubscribe", attach_roster_subscriber<true>, &world::join,
     stop_tracker},
    {"roster subscriber, by stop", attach_roster_subscriber<false>, &world::join, stop_tracker},
    // A roster keeps its handler, because `list` calls it even after `stop`.
    {"roster fetch", attach_roster_handler<&calling_handler::on_fetch>, &world::join, stop_tracker,
     true, false},
    {"roster handle_metas", attach_roster_handler<&calling_handler::on_metas>, &world::join,
     stop_tracker, true, false},
    {"notice sink",
     [](world&, action f) -> action {
       rollcall::send_notices_to([f = std::move(f)](auto&) { f(); });
       return [] { rollcall::send_notices_to(nullptr); };
     },
     &world::fail_handler, nullptr, false},
};

const kind& each_kind() { return kinds[GENERATE(range(std::size_t{0}, std::size(kinds)))]; }

/// Returns after a new callback of that kind has been called for a new event.
void witness_an_event(world& w, const kind& k) {
  const auto seen = std::make_shared<std::atomic<bool>>(false);
  const auto cancel = k.attach(w, [seen] { *seen = true; });
  (w.*k.trigger)();
  CHECK(eventually([&] { return seen->load(); }));
  cancel();
}

/// A callback that blocks until it is released.
struct blocker {
  std::atomic<int> entered{0}, left{0};
  std::atomic<bool> released{false};
  void block() {
    ++entered;
    (void)eventually([this] { return released.load(); });
    ++left;
  }
  bool is_entered() {
    return eventually([this] { return entered > 0; });
  }
  /// The delay gives a wrong implementation the time to return too early.
  void release_soon() {
    std::this_thread::sleep_for(30ms);
    released = true;
  }
};

TEST_CASE("a callback of any kind may throw anything") {
  const auto& k = each_kind();
  INFO(k.name);
  const bool of_caf = GENERATE(true, false);
  std::atomic<int> calls{0};
  world w;
  const auto cancel = k.attach(w, [&] {
    ++calls;
    if (of_caf) throw rollcall::make_error(errc::bad_key, "ouch");
    throw 42;
  });
  (w.*k.trigger)();
  REQUIRE(eventually([&] { return calls > 0; }));
  if (k.reports_exception) {
    REQUIRE(eventually([&] { return !w.notices->get().empty(); }));
    CHECK_THAT(w.notices->get()[0], ContainsSubstring(of_caf ? "bad_key: ouch" : "of type int"));
  }
  (w.*k.trigger)();
  CHECK(eventually([&] { return calls > 1; }));
  cancel();
}

TEST_CASE("each cancel of any kind of callback waits for the running call") {
  const auto& k = each_kind();
  INFO(k.name);
  const bool itself_too = GENERATE(false, true);
  blocker b;
  action cancel;
  world w;
  auto capture = std::make_shared<int>();
  const std::weak_ptr<int> captured = capture;
  std::promise<void> attached;
  cancel = k.attach(w, [&, ready = attached.get_future().share(), capture = std::move(capture)] {
    ready.wait();
    if (itself_too) cancel();
    b.block();
  });
  attached.set_value();
  (w.*k.trigger)();
  REQUIRE(b.is_entered());
  (w.*k.trigger)(); // this call waits behind the first, and must not begin
  const auto cancel_and_look = [&] {
    cancel();
    return b.left == b.entered && (captured.expired() || !k.destroys_captures);
  };
  auto one = std::async(std::launch::async, cancel_and_look);
  auto two = std::async(std::launch::async, cancel_and_look);
  b.release_soon();
  CHECK(one.get());
  CHECK(two.get());
  const int calls = b.entered;
  if (itself_too) CHECK(calls == 1);
  witness_an_event(w, k);
  CHECK(b.entered == calls);
  cancel();
}

TEST_CASE("stopping the source of any kind of callback waits for the running call") {
  const auto& k = each_kind();
  INFO(k.name);
  if (k.stop_source == nullptr) return;
  blocker b;
  world w;
  auto capture = std::make_shared<int>();
  const std::weak_ptr<int> captured = capture;
  const auto cancel = k.attach(w, [&b, capture = std::move(capture)] { b.block(); });
  (w.*k.trigger)();
  REQUIRE(b.is_entered());
  auto stopped = std::async(std::launch::async, [&] {
    while (!k.stop_source(w)) continue; // it may time out on a busy machine
    return b.left == b.entered;
  });
  b.release_soon();
  CHECK(stopped.get());
  CHECK(captured.expired() == k.destroys_captures);
  cancel();
}

TEST_CASE("the destructor of a capture may cancel any kind of callback, and stop its source") {
  struct session {
    action at_end;
    ~session() { at_end(); }
  };
  enum ended_by { owner, callback, source };
  const auto& k = each_kind();
  const auto how = GENERATE(owner, callback, source);
  INFO(k.name << ", case " << how);
  if (!k.destroys_captures || (how == source && k.stop_source == nullptr)) return;
  std::atomic<bool> destroyed{false}, stopped{true};
  action cancel;
  world w;
  {
    const auto self = std::make_shared<session>();
    cancel = k.attach(w, [&cancel, self] { cancel(); });
    self->at_end = [&] {
      cancel();
      if (k.stop_source != nullptr) stopped = k.stop_source(w);
      destroyed = true;
    };
  }
  if (how == owner) cancel();
  if (how == callback) (w.*k.trigger)();
  if (how == source) CHECK(k.stop_source(w));
  CHECK(eventually([&] { return destroyed.load(); }));
  CHECK(stopped);
  cancel();
}

// -- rosters, and scopes ----------------------------------------------------------------

TEST_CASE("no roster subscriber begins after an earlier one has ended it") {
  enum ended_by { unsubscribe, roster_stop, tracker_stop };
  const auto how = GENERATE(unsubscribe, roster_stop, tracker_stop);
  std::atomic<bool> ended{false}, late{false};
  world w;
  const auto people = *rollcall::roster::start(w.tracker);
  std::atomic<std::uint64_t> second{0};
  people.subscribe("room", [&](auto&) {
    if (how == unsubscribe) people.unsubscribe(second);
    if (how == roster_stop) people.stop();
    ended = how != tracker_stop || stop_tracker(w);
  });
  second = people.subscribe("room", [&](auto&) { late = true; });
  (void)w.tracker.track(w.system.idle(), "room", "ada");
  REQUIRE(eventually([&] { return ended.load(); }));
  people.stop();
  CHECK_FALSE(late);
}

TEST_CASE("subscriptions and rosters end with their scope") {
  world w;
  const auto capture = std::make_shared<int>();
  const auto alive = [&] { return capture.use_count() - 1; };
  const auto subscribe = [&] {
    return rollcall::scoped_subscription{
        *w.tracker.subscribe(rollcall::on_all(), {.diff = [capture](auto, auto&) {}})};
  };
  {
    rollcall::scoped_subscription feed;
    CHECK_FALSE(feed);
    feed = subscribe();
    CHECK(feed);
    feed = subscribe(); // cancels the first
    CHECK(alive() == 1);
  }
  CHECK(alive() == 0);
  const auto released = subscribe().release();
  CHECK(alive() == 1);
  released.cancel();
  {
    const rollcall::scoped_roster people{*rollcall::roster::start(w.tracker)};
    people->subscribe("room", [capture](auto&) {});
    {
      const rollcall::scoped_subscription one{*people,
                                              people->subscribe("room", [capture](auto&) {})};
      CHECK(alive() == 2);
    }
    CHECK(alive() == 1);
  }
  CHECK(alive() == 0);
  CHECK(eventually([&] { return w.tracker.stats()->subscriptions == 0; }));
}

} // namespace callback_contract
