// rollcall_room_bench WORK SESSIONS ON_PEER [HOW]: what a crowd in one room costs its node. Each
// session has an `own_presence` and follows the room. bench/README.md lists the arguments.
#include "../peers/rates.hpp"
#include "rollcall/service.hpp"

#include <ctime>
#include <fstream>
#include <map>

namespace {

using namespace rollcall;
using namespace std::chrono_literals;
using stopwatch = std::chrono::steady_clock;

template <class Result>
auto or_fail(Result result) {
  if (!result) rates::fail(render(result.error()));
  return result;
}

void wait_until(const std::function<bool()>& is_done) {
  const auto deadline = stopwatch::now() + 1min;
  while (!is_done()) {
    if (stopwatch::now() > deadline) rates::fail("the work has not finished within a minute");
    std::this_thread::sleep_for(1ms);
  }
}

std::vector<std::string> keys(const char* prefix, long count) {
  std::vector<std::string> all(static_cast<std::size_t>(count));
  for (std::size_t i = 0; i < all.size(); ++i) all[i] = prefix + std::to_string(i);
  return all;
}

struct process {
  process(const char* name, std::uint16_t seed_port) {
    cluster_options options{.node_name = name};
    if (seed_port != 0) options.seeds = {"127.0.0.1:" + std::to_string(seed_port)};
    node = *or_fail(start_cluster(system, options));
    lobby = or_fail(start_tracker(system, {}, {}, node))->with_timeout(1min);
  }

  config settings;
  caf::actor_system system{settings};
  caf::actor owner =
      system.spawn([](caf::event_based_actor*) { return caf::behavior{[](int) {}}; });
  cluster_node node;
  tracker lobby;
};

/// The peer counts the users who move or go offline.
void run_peer(rates::arrivals& shared, long presences) {
  process me{"peer", 0};
  or_fail(me.lobby.track_many(me.owner, "room", keys("remote", presences)));
  or_fail(me.lobby.track(me.owner, "nodes", "peer"));
  const auto witness = me.system.spawn([&](caf::event_based_actor* self) -> caf::behavior {
    follow(self, me.lobby, on_topic("room"));
    return {[&shared](const diff_msg& diff) {
      for (const auto& room : *diff.changes)
        for (const auto& one : room.leaves) ++(one.last ? shared.leaves : shared.messages);
    }};
  });
  const auto address = me.node.listen();
  shared.port = static_cast<std::uint16_t>(std::stoi(address.substr(address.find(':') + 1)));
  rates::serve(shared);
}

/// The node that a deploy replaces. It has stopped when `leaves` is 1.
void run_old_node(rates::arrivals& shared, std::uint16_t peer, long presences) {
  process me{"old", peer};
  or_fail(me.lobby.track_many(me.owner, "room", keys("user", presences)));
  shared.ready = 1;
  wait_until([&] { return me.lobby.count("deploy") == 1; });
  or_fail(me.lobby.drain(30s));
  or_fail(me.lobby.stop());
  shared.leaves = 1;
  rates::serve(shared);
}

/// Measures the process from its construction on, and updates a presence in another room meanwhile.
class meter {
public:
  explicit meter(process& home) {
    std::ofstream{"/proc/self/clear_refs"} << "5"; // This resets the peak.
    std::thread{[this, &home] {
      for (;; std::this_thread::sleep_for(50ms)) {
        const auto sent = stopwatch::now();
        static_cast<void>(home.lobby.update(home.owner, "nodes", "new", meta{}));
        longest_wait_ = std::max(longest_wait_.load(), stopwatch::now() - sent);
        ++probes_;
      }
    }}.detach();
  }

  [[noreturn]] void print_and_exit(std::size_t offline, long diffs) const {
    const auto time = stopwatch::now() - start_;
    const auto cpu = static_cast<double>(std::clock() - cpu_) * 1e9 / CLOCKS_PER_SEC;
    rates::wait_for(probes_, probes_ + 1);
    std::cout << fmt::format("time_ns {}\ncpu_ns {:.0f}\nmemory_mb {:.1f}\nwait_ns {}\noffline {}",
                             time / 1ns, cpu, megabytes("VmHWM:") - memory_,
                             longest_wait_.load() / 1ns, offline)
              << "\ndiffs " << diffs << std::endl;
    std::_Exit(0);
  }

private:
  static double megabytes(const std::string& field) {
    std::ifstream status{"/proc/self/status"};
    for (std::string line; std::getline(status, line);)
      if (line.starts_with(field)) return std::stod(line.substr(field.size())) * 1024 / 1e6;
    rates::fail("/proc/self/status has no " + field);
  }

  stopwatch::time_point start_ = stopwatch::now();
  std::clock_t cpu_ = std::clock();
  double memory_ = megabytes("VmRSS:");
  std::atomic<stopwatch::duration> longest_wait_{};
  rates::counter probes_{0};
};

enum command : std::int32_t {
  enters = 1,
  follows = 2,
  subscribes = 4,
  stalls = 8,
  queries = 16,
  asks = 32,
  whispers = 64,
  counts = 128,
  reads_page = 256,
  follows_after_reply = 512
};

/// How the sessions learn of the changes.
enum class feed : std::uint8_t {
  follow,
  every, ///< They call `follow_every` with 100 ms.
  read   ///< They get the same entries in one diff, which no shard has made. This is the baseline.
};

/// Counts what all sessions know. A presence weighs 1, and 2 once it has been updated.
class crowd {
public:
  crowd(process& home, long size, feed how = feed::follow) : home_(home), size_(size), how_(how) {}

  void tell(long number, std::int32_t what) {
    if (number == std::ssize(sessions_))
      sessions_.push_back(home_.system.spawn(
          [this, number](caf::event_based_actor* self) { return session(self, number); }));
    compat::anon_send(sessions_[static_cast<std::size_t>(number)], what);
  }
  void tell_first(long count, std::int32_t what, stopwatch::duration over) {
    const auto start = stopwatch::now();
    for (long i = 0; i < count; ++i) {
      std::this_thread::sleep_until(start + over * i / count);
      tell(i, what);
    }
  }
  void tell_all(std::int32_t what, stopwatch::duration over = {}) { tell_first(size_, what, over); }
  void await_weight(long of_each) {
    if (how_ == feed::read) send_entries(of_each);
    wait_until([&] { return weight_ == of_each * size_ && open_calls_ == 0; });
  }
  long diffs() const { return diffs_; }
  void resume() const { compat::anon_send(database_, true); }

private:
  /// It reads each entry of a diff, as an application would. The drained ones weigh nothing.
  template <class Presences>
  static long weigh(const Presences& all) {
    long sum = 0;
    for (const auto& one : all)
      if (one.who.replica.name[0] != 'o') sum += one.prev_ref ? 2 : 1;
    return sum;
  }

  /// Waits until the room has that weight, and then sends all sessions what they do not know yet.
  void send_entries(long weight) {
    std::vector<presence> now;
    // Counting is cheaper than copying, so the wait adds little to the baseline.
    wait_until([&] {
      if (std::cmp_less(home_.lobby.count("room"), size_)) return false;
      now = home_.lobby.list("room").to_vector();
      return weigh(now) == weight;
    });
    topic_diff changes{"room", {}, {}};
    for (std::size_t i = 0; i < now.size(); ++i) {
      if (!sent_.empty() && sent_[i].ref == now[i].ref) continue;
      if (!sent_.empty()) changes.leaves.push_back({sent_[i], leave_reason::updated});
      changes.joins.push_back({now[i]});
    }
    sent_ = std::move(now);
    const diff_msg entries{.changes = std::make_shared<const diff>(diff{std::move(changes)})};
    for (const auto& one : sessions_) compat::anon_send(one, entries);
  }

  void start_following(caf::event_based_actor* self) const {
    if (how_ == feed::follow) follow(self, home_.lobby, on_topic("room"));
    if (how_ == feed::every) follow_every(self, home_.lobby, on_topic("room"), 100ms);
  }

  caf::behavior session(caf::event_based_actor* self, long number) {
    const own_presence me{self, home_.lobby};
    const auto known = std::make_shared<long>(0);
    const auto add = [this, known](long more) {
      *known += more;
      weight_ += more;
    };
    return {[this, add](const diff_msg& diff) {
              ++diffs_;
              for (const auto& one : *diff.changes) add(weigh(one.joins) - weigh(one.leaves));
            },
            [add, known](const state_msg& state) { add(weigh(state.presences) - *known); },
            [](const std::string& /*chat*/) {},
            [=, this](std::int32_t what) {
              if ((what & enters) != 0)
                me.set("room", "user" + std::to_string(number), {{"seen", *known}});
              if ((what & follows) != 0) start_following(self);
              if (what >= queries) call_once(self, number, what);
              if (what == subscribes)
                compat::anon_send(home_.lobby.as_actor(),
                                  subscribe_msg{self->ctrl(), selection::topic, "room", 0, true});
              if (what == stalls)
                send_request(self, database_, what, caf::infinite).await([](bool) {});
            }};
  }

  /// It queries a topic, or addresses the member who has entered before it.
  void call_once(caf::event_based_actor* self, long number, std::int32_t what) {
    const auto call = [&]<class Message>(Message message) {
      ++open_calls_;
      send_request(self, home_.lobby, std::move(message), caf::infinite)
          .then(
              [this, self, what](const reply_of<Message>& /*reply*/) {
                if ((what & follows_after_reply) != 0) start_following(self);
                --open_calls_;
              },
              [](const caf::error& why) { rates::fail(render(why)); });
    };
    const auto previous = last_entrant_.exchange(number);
    const auto member = "user" + std::to_string(previous < 0 ? number : previous);
    if ((what & queries) != 0) call(get_by_key_msg{"nodes", "peer"});
    if ((what & asks) != 0) call(ask_msg{"room", member, caf::make_message("hi"), 60'000});
    if ((what & whispers) != 0) call(dispatch_key_msg{"room", member, caf::make_message("hi")});
    if ((what & counts) != 0) call(count_msg{"room"});
    if ((what & reads_page) != 0) call(page_msg{"room", member, 50});
  }

  /// It responds only after `resume`.
  static caf::behavior database(caf::event_based_actor* self) {
    const auto open = std::make_shared<std::vector<caf::response_promise>>();
    return {[=](std::int32_t) { return open->emplace_back(self->make_response_promise()); },
            [=](bool) {
              for (auto& one : *open) one.deliver(true);
              self->become([](std::int32_t) { return true; });
            }};
  }

  process& home_;
  long size_;
  feed how_;
  std::vector<presence> sent_; ///< What the sessions of `feed::read` know.
  std::atomic<long> weight_{0}, diffs_{0}, open_calls_{0}, last_entrant_{-1};
  std::vector<caf::actor> sessions_;
  caf::actor database_ = home_.system.spawn(database);
};

[[noreturn]] void miss_updates(process& home, long size, long on_peer, const std::string& work) {
  constexpr long users = 4000;
  crowd all{home, size};
  all.tell_all(work == "miss_subscribed" ? subscribes : follows);
  wait_until([&] { return std::cmp_equal(or_fail(home.lobby.stats())->subscriptions, size); });
  or_fail(home.lobby.track_many(home.owner, "room", keys("user", users)));
  all.await_weight(users + on_peer);
  const meter costs{home};
  for (long i = 0, stalled = 0; i < users; ++i) {
    while (stalled < size && (work != "miss_staggered" || stalled * users <= 2 * i * size))
      all.tell(stalled++, stalls);
    or_fail(home.lobby.update(home.owner, "room", "user" + std::to_string(i), meta{{"seen", 1}}));
  }
  all.resume();
  all.await_weight(2 * users + on_peer);
  costs.print_and_exit(0, all.diffs());
}

/// Prints the CPU time for a page of 50 keys at a random place in a topic of that size.
[[noreturn]] void read_pages(process& home, long size) {
  constexpr std::size_t rounds = 200, in_flight = 100;
  const auto all = keys("user", size);
  or_fail(home.lobby.untrack(home.owner)); // An actor may have a million presences, and no more.
  or_fail(home.lobby.track_many(home.owner, "room", all));
  or_fail(home.lobby.sync(1min));
  const auto before = std::clock();
  for (std::size_t round = 0, at = 0; round < rounds; ++round) {
    std::vector<std::future<expected<page_reply>>> pages;
    while (pages.size() < in_flight) {
      at = (at + 999'331) % all.size(); // A prime step reaches all keys.
      pages.push_back(home.lobby.async(page_msg{"room", all[at], 50}));
    }
    for (auto& one : pages) or_fail(one.get());
  }
  const auto cpu = static_cast<double>(std::clock() - before) * 1e9 / CLOCKS_PER_SEC;
  std::cout << fmt::format("cpu_ns {:.0f}", cpu / (rounds * in_flight)) << std::endl;
  std::_Exit(0);
}

} // namespace

int main(int argc, char** argv) {
  // What each session is told to do. The works with 0 have their own steps.
  const std::map<std::string, std::int32_t> kinds{
      {"enter", enters | follows},
      {"trickle", enters | follows},
      {"chat", enters | follows},
      {"deploy", enters | follows},
      {"query", enters | follows | queries},
      {"ask", enters | follows | asks},
      {"whisper", enters | follows | whispers},
      {"count", enters | follows | counts},
      {"page", enters | follows | reads_page},
      {"count_first", enters | counts | follows_after_reply},
      {"update", enters},
      {"update_whisper", enters | whispers},
      {"refresh", 0},
      {"watch", 0},
      {"miss", 0},
      {"miss_staggered", 0},
      {"miss_subscribed", 0},
      {"pages", 0}};
  const std::array feeds{"follow", "every", "read"};
  const std::string work = argc == 4 || argc == 5 ? argv[1] : "";
  const auto named = std::ranges::find(feeds, std::string{argc == 5 ? argv[4] : "follow"});
  if (!kinds.contains(work) || named == feeds.end())
    rates::fail("the arguments are WORK SESSIONS ON_PEER [HOW]: see bench/README.md");
  const auto how = static_cast<feed>(named - feeds.begin());
  if (how != feed::follow && work.starts_with("miss")) rates::fail("this work takes no HOW");
  if (how == feed::read && (work == "watch" || work == "deploy"))
    rates::fail("this work has no baseline that only reads");
  const auto size = std::strtol(argv[2], nullptr, 10);
  const auto on_peer = std::strtol(argv[3], nullptr, 10);
  if (size <= 0 || on_peer < 0)
    rates::fail("SESSIONS must be positive, and ON_PEER must not be negative");

  const auto& peer = rates::start_receiver([&](auto& shared) { run_peer(shared, on_peer); });
  const rates::arrivals* old = nullptr;
  if (work == "deploy")
    old = &rates::start_receiver([&](auto& shared) { run_old_node(shared, peer.port, size); });
  process home{"new", peer.port};
  // This waits until the shard is ready. Until then, followers would get no diffs.
  or_fail(home.lobby.ask_all<void>("nobody", caf::make_message(1)));
  or_fail(home.lobby.track(home.owner, "nodes", "new"));
  if (work.starts_with("miss")) miss_updates(home, size, on_peer, work);
  if (work == "pages") read_pages(home, size);

  crowd all{home, size, how};
  if (work.starts_with("update") || work == "refresh") {
    all.tell_all(enters);
    wait_until([&] { return std::cmp_equal(home.lobby.count("room"), size + on_peer); });
    all.tell_all(follows);
    all.await_weight(size + on_peer);
  } else if (old != nullptr) {
    wait_until([&] { return std::cmp_equal(home.lobby.count("room"), size + on_peer); });
    or_fail(home.lobby.track(home.owner, "deploy", "now"));
    rates::wait_for(old->leaves, 1);
  }

  const meter costs{home};
  if (work == "chat")
    std::thread{[&home] {
      for (const auto line = caf::make_message("hello");; std::this_thread::sleep_for(100ms))
        compat::anon_send(home.lobby.as_actor(), dispatch_msg{"room", line, true});
    }}.detach();
  if (work.starts_with("update")) {
    all.tell_all(kinds.at(work));
    all.await_weight(2 * size + on_peer);
  } else if (work == "refresh") {
    all.tell_first(size / 3, enters, 10s);
    all.await_weight(size + size / 3 + on_peer);
  } else if (work == "watch") {
    all.tell_all(follows);
    all.await_weight(on_peer);
  } else {
    // If all of `count_first` came at once, each follow would queue behind the last count.
    const auto burst = work == "count_first" ? 200ms : 0ms;
    all.tell_all(kinds.at(work), work == "trickle" || work == "chat" ? 10'000ms : burst);
    all.await_weight(size + on_peer);
  }
  if (old != nullptr) wait_until([&] { return std::cmp_equal(peer.leaves + peer.messages, size); });
  costs.print_and_exit(peer.leaves, all.diffs());
}
