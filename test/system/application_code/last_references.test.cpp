// A random load on two real nodes. Sessions make every call of a tracker and a node, and end at any
// moment, while shards, trackers and nodes exit. No session may be destroyed in a thread of
// rollcall or in the network thread. The seed chooses the calls, and the threads their timing.
//
//     test_application_code "[long]"    # runs many more seeds; --rng-seed N chooses the first one
#include "cluster/runtime/caf_system.hpp"
#include "cluster/runtime/library_turn.hpp"
#include "rollcall/flow.hpp"
#include "test/support/sample.hpp"
#include "test/system/application_code/scene.hpp"

#include <array>
#include <latch>
#include <pthread.h>
#include <random>

namespace application_code {
namespace {

/// Is set where an application must expect destructors: in its own code, and in CAF's workers.
thread_local bool may_destroy = false;

/// Returns the name of this thread, unless it may destroy an actor. So may CAF's clock.
std::string forbidden_thread() {
  std::array<char, 16> buffer{};
  ::pthread_getname_np(::pthread_self(), buffer.data(), buffer.size());
  const std::string name = buffer.data();
  if (may_destroy && cluster::library_turn::current() != nullptr) return "a borrowed shard";
  return may_destroy || name == "caf.clock" ? "" : name;
}

constexpr int worker_count = 3;

struct fixed_workers : scene_config {
  fixed_workers() { set(compat::config_key("scheduler.max-threads"), worker_count); }
};

/// Their names would not do: CAF 0.17 gives its workers that of its network thread.
void mark_workers(caf::actor_system& system) {
  const auto all = std::make_shared<std::latch>(worker_count);
  for (int i = 0; i < worker_count; ++i)
    system.spawn([all] {
      may_destroy = true;
      all->arrive_and_wait();
    });
  all->wait();
}

struct census {
  std::atomic<int> living{0};
  notes misplaced;
};

/// What a session can talk to. Any of these may have exited.
struct partners {
  tracker lobby;
  cluster_node node;
  reader_actor remote_reader;
};

class visitor : public caf::event_based_actor {
public:
  visitor(caf::actor_config& cfg, partners all, std::uint64_t seed, census* count)
      : event_based_actor(cfg), all_(std::move(all)), random_(seed), count_(count) {
    ++count_->living;
  }
  ~visitor() override {
    if (const auto thread = forbidden_thread(); !thread.empty())
      count_->misplaced.add(thread + ":" + history_);
    --count_->living;
  }
  visitor(const visitor&) = delete;
  visitor& operator=(const visitor&) = delete;

  caf::behavior make_behavior() override {
    // The others are kept alive by their open requests alone.
    if (one_in(2)) system().registry().put(id(), caf::strong_actor_ptr{ctrl()});
    compat::set_default_handler(this, [this](const caf::message& /*any*/) { proceed(); });
    if (one_in(2)) tell(all_.lobby.as_actor(), make<track_msg>());
    act();
    proceed();
    return {[this](std::int32_t job) { return proceed(), job; }};
  }

private:
  std::size_t below(std::size_t count) { return static_cast<std::size_t>(random_() % count); }
  bool one_in(std::size_t count) { return below(count) == 0; }
  std::string topic() { return "room" + std::to_string(below(8)); }
  std::string key() { return "user" + std::to_string(below(8)); }
  static caf::message job() { return caf::make_message(std::int32_t{1}); }
  pid anybody() {
    const auto listed = all_.lobby.list(topic()).to_vector();
    return listed.empty() ? pid{} : listed[below(listed.size())].who;
  }
  void note(const std::string& call) { history_ += " " + call; }

  /// Follows each message and each response.
  void proceed() {
    if (getf(is_shutting_down_flag)) return;
    if (one_in(2)) act();
    if (one_in(3)) quit();
  }

  /// Fills in whichever fields the message has, so a new message needs no code here.
  template <class Message>
  Message make() {
    Message result{};
    if constexpr (requires { result.topic; }) result.topic = topic();
    if constexpr (requires { result.key; }) result.key = key();
    if constexpr (requires { result.keys; }) result.keys = {key(), key()};
    if constexpr (requires { result.content; }) result.content = job();
    if constexpr (requires { result.local; }) result.local = one_in(2);
    if constexpr (requires { result.timeout_ms; }) result.timeout_ms = 1 + below(30);
    if constexpr (requires { result.ttl_ms; }) result.ttl_ms = 1000;
    if constexpr (requires { result.lease_ms; }) result.lease_ms = 1000;
    if constexpr (requires { result.next; })
      result.next = updater{[](meta_view /*old*/) { return meta{}; }};
    if constexpr (std::is_same_v<Message, subscribe_msg>) {
      result.what = one_in(8) ? selection::all : selection::topic;
      result.text = topic();
    } else if constexpr (std::is_same_v<Message, find_reader_msg>) {
      result = {one_in(2) ? "a" : "b", "lobby"};
    } else if constexpr (std::is_same_v<Message, resolve_msg>) {
      for (auto left = below(8); left != 0; --left) result.who.push_back(anybody());
    } else if constexpr (requires { result.who.replica; }) {
      result.who = anybody();
    } else if constexpr (requires { result.who.node(); }) {
      result.who = address();
    }
    return result;
  }

  /// Sends a request or a plain message. Whatever comes back, the session proceeds.
  void pass(const caf::actor& to, const caf::message& content) {
    if (!to) return;
    if (one_in(3)) return compat::send(this, to, content);
    send_request(this, to, content, one_in(2) ? 2ms : 200ms)
        .then([this] { proceed(); }, [this](const caf::error& /*why*/) { proceed(); });
  }
  template <class Handle, class Message>
  void tell(const Handle& to, Message message) {
    pass(caf::actor_cast<caf::actor>(to), caf::make_message(std::move(message)));
  }

  /// The messages that end a tracker or a node are rare, or little else would happen.
  template <class Message>
  bool skips() {
    if (detail::one_of<Message, stop_msg, permdown_msg, drain_msg> && !one_in(50)) return true;
    note(typeid(Message).name());
    return false;
  }

  template <class Message>
  void call_one() {
    if (skips<Message>()) return;
    if (one_in(2)) return tell(all_.lobby.as_actor(), make<Message>());
    if (!one_in(4)) return tell(all_.lobby.shard(below(2)), make<Message>());
    static_cast<void>(all_.lobby.async(make<Message>(), [](expected<reply_of<Message>> reply) {
      may_destroy = true; // The handles in the reply are the application's now.
      reply = make_error(errc::ignored);
      may_destroy = false;
    }));
  }
  template <class Message>
  void send_one(const caf::actor& to) {
    if (!skips<Message>()) tell(to, make<Message>());
  }

  template <class... Reply, class... Message>
  void call_tracker(const compat::interface<caf::result<Reply>(Message)...>& /*all*/) {
    const std::array calls{&visitor::call_one<Message>...};
    (this->*calls.at(below(calls.size())))();
  }
  template <class Handle, class... Reply, class... Message>
  void call_actor(const Handle& to,
                  const compat::interface<caf::result<Reply>(Message)...>& /*all*/) {
    const std::array calls{&visitor::send_one<Message>...};
    (this->*calls.at(below(calls.size())))(caf::actor_cast<caf::actor>(to));
  }

  /// The other blocking functions take the same route as `async`.
  void call_function() {
    const auto& lobby = all_.lobby;
    const service<caf::actor> workers{topic(), 100ms};
    const auto which = below(14);
    note("function" + std::to_string(which));
    switch (which) {
    case 0:
      return own_presence{this, lobby}.set(topic(), key());
    case 1:
      return own_presence{this, lobby}.claim(topic(), key());
    case 2: {
      const own_presence me{this, lobby};
      me.set(topic(), key());
      return me.retire([this] { quit(); });
    }
    case 3:
      return static_cast<void>(follow(this, lobby, on_topic(topic())));
    case 4:
      return static_cast<void>(follow_every(this, lobby, on_topic(topic()), 5ms));
    case 5:
      return pass(workers.any(lobby), job());
    case 6:
      return pass(one_in(2) ? workers.by_key(lobby, key()) : workers.sticky(lobby, key()), job());
    case 7:
      return static_cast<void>(lobby.subscribe_actor(this, on_topic(topic())));
    case 8:
      return static_cast<void>(lobby.observe_actor(this));
    case 9:
      return static_cast<void>(lobby.update(this, topic(), key(), make<update_with_msg>().next));
    case 10: // Neither of the two has a handler for it.
      if (one_in(2)) return tell(lobby.as_actor(), std::int32_t{1});
      return tell(all_.node.as_actor(), std::int32_t{1});
    case 11:
#if !ROLLCALL_CAF_0
      subscribe_flow(this, lobby, on_topic(topic())).take(2).for_each([this](const auto& /*any*/) {
        proceed();
      });
#endif
      return;
    default:
      if (const auto handle = lobby.resolve(anybody()))
        pass(caf::actor_cast<caf::actor>(*handle), job());
    }
  }

  void act() {
    if (one_in(2)) return call_tracker(compat::interface_of<tracker_actor>{});
    if (one_in(2)) return call_function();
    if (one_in(2)) return call_actor(all_.node.as_actor(), compat::interface_of<node_actor>{});
    call_actor(one_in(2) ? all_.lobby.reader() : all_.remote_reader,
               compat::interface_of<reader_actor>{});
  }

  partners all_;
  std::mt19937_64 random_;
  census* count_;
  std::string history_;
};

/// A node that replaces whatever has exited.
class site {
public:
  site(std::string name, const site* seed) : options_{.node_name = std::move(name)} {
    mark_workers(system_);
    if (seed != nullptr) options_.seeds = {seed->now_.node.listen()};
    repair();
    options_.listen = now_.node.listen();
  }
  ~site() {
    for (const auto& one : visitors_) end(one);
  }
  site(const site&) = delete;
  site& operator=(const site&) = delete;

  void meet(const site& other) {
    REQUIRE(wait_until_ready(now_.lobby.with_timeout(patience)));
    REQUIRE(eventually([&] {
      const auto found = now_.node.find_reader(other.options_.node_name, "lobby");
      if (found) now_.remote_reader = *found;
      return static_cast<bool>(found);
    }));
  }

  void step(std::mt19937_64& random, census& count) {
    repair();
    visitors_.push_back(system_.spawn<visitor>(now_, random(), &count).address());
    if (random() % 3 == 0)
      end(visitors_[visitors_.size() - 1 - random() % std::min<std::size_t>(visitors_.size(), 30)]);
    if (random() % 150 == 0) end(now_.lobby.shard(random() % 2).address());
    if (random() % 500 == 0) end(now_.lobby.as_actor().address());
    if (random() % 500 == 0) static_cast<void>(now_.lobby.stop());
  }
  void stop_node() const { static_cast<void>(now_.node.stop()); }

private:
  static void end(const caf::actor_addr& who) {
    if (const auto actor = caf::actor_cast<caf::actor>(who))
      caf::anon_send_exit(actor, caf::exit_reason::kill);
  }

  /// Either start fails while the predecessor is still exiting. The next step tries again.
  void repair() {
    if (!now_.node.as_actor())
      if (const auto node = find_node(system_.spawn<node_impl>(options_))) now_.node = *node;
    if (now_.lobby.running()) return;
    const auto starts_slowly = scripted_handler({.init = [](const auto& /*context*/) {
      std::this_thread::sleep_for(2ms); // Requests pile up meanwhile.
      return init_result::ok();
    }});
    const auto lobby =
        find_tracker(system_.spawn<tracker_impl>(starts_slowly, patient(2), now_.node));
    if (lobby) now_.lobby = lobby->with_timeout(20ms);
  }

  fixed_workers settings_;
  caf::actor_system system_{settings_};
  cluster_options options_;
  partners now_;
  std::vector<caf::actor_addr> visitors_;
};

void run_load(std::uint64_t seed) {
  CAPTURE(seed);
  constexpr int steps = 400;
  const notice_kinds silence;
  std::mt19937_64 random{seed};
  census count;
  may_destroy = true;
  {
    site a{"a", nullptr};
    site b{"b", &a};
    b.meet(a);
    a.meet(b);
    for (int step = 0; step < steps; ++step) {
      a.step(random, count);
      b.step(random, count);
      std::this_thread::sleep_for(random() % 8 == 0 ? 2ms : 0ms);
    }
    if (random() % 2 == 0) a.stop_node();
  }
  may_destroy = false;
  CHECK(count.misplaced.get() == std::vector<std::string>{});
  CHECK(count.living == 0);
}

TEST_CASE("under a random load, no actor is destroyed in a thread of rollcall, and none is lost") {
  for (std::uint64_t seed = 1; seed <= sample_of(4); ++seed) run_load(seed);
}

TEST_CASE("the same random load, with many more seeds", "[.][long]") {
  for (std::uint64_t i = 0; i < sample_of(1000); ++i) run_load(Catch::rngSeed() + i);
}

} // namespace
} // namespace application_code
