#include "sim/load_runs.hpp"

#include "cluster/gossip/dispatch_order.hpp"
#include "cluster/gossip/frame_inbox.hpp"
#include "cluster/gossip/report_load.hpp"
#include "sim/random.hpp"
#include "sim/violation.hpp"

#include <algorithm>
#include <deque>
#include <functional>
#include <map>
#include <ostream>
#include <utility>

namespace rollcall::sim {

namespace {

using namespace cluster;
using namespace std::chrono_literals;
using micros = std::chrono::microseconds;

// These costs have the order of magnitude of those of a real node.
constexpr micros link_delay = 150us;
constexpr micros step_cost = 5us;
constexpr micros frame_cost = 10us; ///< The sender and the receiver both pay it.
constexpr micros change_cost = 1us;
constexpr micros fanout_cost = 2us; ///< A shard pays it for each message to a subscriber.

constexpr micros load_begins = 100ms;
constexpr micros load_lasts = 3s;
constexpr micros max_delay = 250ms;
constexpr std::size_t max_mailbox = 1000;

micros report_time(const steady_load& load) {
  return load.handler + load.subscribers * fanout_cost;
}

/// Drives the state machines as the shard actors do.
class timed_cluster {
public:
  timed_cluster(const steady_load& load, tracker_options options)
      : load_(load), options_(std::move(options)), random_(load.seed, "calls") {
    options_.pool_size = static_cast<std::size_t>(load.shards);
    for (int node = 0; node < load.nodes; ++node)
      for (int number = 0; number < load.shards; ++number) start(node, number);
  }

  /// Schedules the calls of the load, at random times.
  void add_steady_calls() {
    for (int node = 1; node < load_.nodes; ++node) {
      repeat(node, load_.updates, &timed_cluster::update);
      repeat(node, load_.dispatches, &timed_cluster::dispatch);
      repeat(node, load_.syncs, &timed_cluster::sync);
    }
  }

  void add_burst(int calls, int keys_per_call) {
    auto& x = shard_at(1, 0);
    for (int call = 0; call < calls; ++call)
      post(x, load_begins, [=, this, &x] {
        std::vector<std::string> keys(static_cast<std::size_t>(keys_per_call));
        for (auto& key : keys) key = std::to_string(random_.next());
        change(x, op_track_many{"hall", keys, 1, meta{}.bytes()});
      });
    post(x, load_begins, [this, &x] { dispatch(x); });
  }

  load_figures run() {
    while (events_.begin()->first < load_begins + load_lasts + max_delay) {
      const auto next = events_.extract(events_.begin());
      now_ = next.key();
      next.mapped()();
    }
    if (open_calls_ != 0)
      throw violation("L6: " + std::to_string(open_calls_)
                      + " calls are still open after the load");
    return figures_;
  }

private:
  using task = std::function<void()>;

  struct shard {
    shard(int its_node, int its_number, gossip its_machine, dispatch_order its_order)
        : node(its_node),
          number(its_number),
          machine(std::move(its_machine)),
          order(std::move(its_order)) {}

    int node;
    int number;
    gossip machine;
    dispatch_order order;
    shard_progress progress;
    frame_inbox inbox;
    std::deque<std::pair<micros, task>> mailbox; ///< Its first message is being handled.
    std::optional<instant> wake_at;
    std::deque<micros> answers; ///< When the slowest subscriber will have handled each diff.
    std::deque<std::pair<crdt::clock_value, micros>> unseen; ///< Changes that node 0 lacks.
    std::map<std::uint64_t, micros> syncs;
  };

  // -- mailboxes

  /// Returns the time of the machines. Work advances `now_` until its message has been handled.
  instant clock() const { return std::chrono::floor<instant>(now_); }
  shard& shard_at(int node, int number) {
    const int index = node * load_.shards + number;
    return shards_[static_cast<std::size_t>(index)];
  }

  void post(shard& x, micros when, task message) {
    events_.emplace(when, [this, &x, message = std::move(message)] {
      x.mailbox.emplace_back(now_, message);
      check_length("shard", x.mailbox.size());
      if (x.mailbox.size() == 1) serve(x);
    });
  }

  void serve(shard& x) {
    check_delay("a message has waited in a mailbox for", figures_.wait,
                now_ - x.mailbox.front().first);
    x.mailbox.front().second();
    events_.emplace(now_, [this, &x] {
      x.mailbox.pop_front();
      if (!x.mailbox.empty()) serve(x);
    });
  }

  void check_length(const std::string& whose, std::size_t length) {
    figures_.mailbox = std::max(figures_.mailbox, length);
    if (length >= max_mailbox) throw violation("L6: the mailbox of a " + whose + " keeps growing");
  }

  static void check_delay(const char* what, micros& worst, micros delay) {
    worst = std::max(worst, delay);
    if (delay > max_delay)
      throw violation(std::string{"L6: "} + what + " " + std::to_string(delay / 1ms) + " ms");
  }

  // -- calls

  void repeat(int node, int per_second, void (timed_cluster::*call)(shard&)) {
    for (auto left = per_second * load_lasts / 1s; left > 0; --left) {
      auto& x = shard_at(node, random_.index(options_.pool_size));
      post(x, load_begins + micros{random_.index(load_lasts.count())},
           [this, &x, call] { (this->*call)(x); });
    }
  }

  void update(shard& x) { change(x, op_update{"lobby", "ada", 1, meta{}.bytes()}); }

  void change(shard& x, const event& operation) {
    step(x, operation);
    ++open_calls_;
    ++figures_.changes;
    x.unseen.emplace_back(x.machine.state().clock(), now_);
    for (int other = 0; other < load_.shards; ++other)
      if (other != x.number) shard_at(x.node, other).machine.count_other_changes(1);
  }

  void dispatch(shard& x) {
    ++open_calls_;
    auto& to = shard_at(0, x.number);
    const auto departure = x.order.depart({&to.machine.self().name, 1});
    for (const auto number : departure.must_push) {
      auto& other = shard_at(x.node, static_cast<int>(number));
      post(other, now_, [this, &other] {
        const auto nodes = other.progress.take_push_requests();
        step(other, op_push{nodes});
      });
    }
    const stamped_message message{std::to_string(now_.count()), {}, departure.stamp};
    post(to, now_ + link_delay, [this, &x, &to, message] {
      to.order.hold(x.machine.self().name, message, clock());
      release(to);
    });
  }

  void release(shard& x) {
    for (const auto& message : x.order.release(clock()).messages) {
      now_ += step_cost;
      --open_calls_;
      check_delay("a dispatch has taken", figures_.dispatch,
                  now_ - micros{std::stoll(message.topic)});
    }
  }

  void sync(shard& x) {
    ++open_calls_;
    const auto number = step(x, op_sync{1min}).sync;
    x.syncs.emplace(number, now_);
  }

  // -- the driver of a shard

  void start(int node, int number) {
    const auto first_tick = options_.broadcast_period;
    const auto lookup = [this, node](std::uint32_t other) -> shard_progress& {
      return shard_at(node, static_cast<int>(other)).progress;
    };
    auto& x = shards_.emplace_back(
        node, number, gossip{{std::to_string(node), {1, 1}}, options_, 0ms, first_tick},
        dispatch_order{static_cast<std::uint32_t>(number), options_.pool_size, lookup});
    x.progress.restart();
    post(x, 0us, [this, &x] {
      for (int other = 0; other < load_.nodes; ++other) step(x, link_up{std::to_string(other)});
      if (x.node != 0) step(x, op_track{"lobby", "ada", 1, meta{}.bytes()});
    });
    tick_at(x, first_tick);
  }

  void tick_at(shard& x, micros when) {
    post(x, when, [this, &x, when] {
      take_frames(x);
      step(x, tick{});
      tick_at(x, when + options_.broadcast_period);
    });
  }

  void on_frame(shard& x, const std::string& from, const std::string& bytes) {
    now_ += frame_cost;
    if (x.node != 0 && load_.peers_ignore_busy && decode(bytes, options_.limits).frame.busy) return;
    if (x.inbox.empty() && (x.node != 0 || !reports_.is_high(clock()))) {
      step(x, frame_in{bytes, from});
      return;
    }
    if (x.inbox.empty()) post(x, now_, [this, &x] { take_frames(x); });
    x.inbox.add(from, bytes);
    if (x.inbox.full()) take_frames(x);
  }

  void take_frames(shard& x) {
    x.inbox.drain([&](const std::string& from, std::span<const std::string> frames) {
      return step(x, frames_in{frames, from}).frames_taken;
    });
  }

  actions step(shard& x, const event& input) {
    auto did = x.machine.step(input, clock());
    now_ += step_cost;
    for (const auto& one : did.reports) {
      now_ += change_cost * static_cast<int>(one.changes.size());
      if (x.node == 0) deliver_diff(x, one.whose);
    }
    for (const auto& frame : did.frames)
      for (const auto& name : frame.to) {
        now_ += frame_cost;
        auto& to = shard_at(std::stoi(name), x.number);
        post(to, now_ + link_delay,
             [this, &x, &to, bytes = frame.bytes] { on_frame(to, x.machine.self().name, *bytes); });
      }
    for (const auto waiter : x.progress.update(x.machine, did.visible)) {
      auto& other = shard_at(x.node, static_cast<int>(waiter));
      post(other, now_, [this, &other] { release(other); });
    }
    for (const auto& result : did.synced) {
      --open_calls_;
      check_delay("a sync has taken", figures_.sync, now_ - x.syncs.at(result.number));
    }
    set_timers(x, did);
    return did;
  }

  void set_timers(shard& x, const actions& did) {
    if (did.more) post(x, now_, [this, &x] { step(x, proceed{}); });
    if (std::exchange(x.wake_at, did.wake_at) == did.wake_at || !did.wake_at) return;
    post(x, std::max<micros>(now_, *did.wake_at), [this, &x, deadline = did.wake_at] {
      if (x.wake_at != deadline) return;
      x.wake_at.reset();
      step(x, timer_due{});
    });
  }

  void deliver_diff(shard& x, const replica_id& whose) {
    ++figures_.diffs;
    const auto began = std::exchange(now_, now_ + report_time(load_));
    while (!x.answers.empty() && x.answers.front() <= now_) x.answers.pop_front();
    reports_.record({began, now_, static_cast<std::size_t>(load_.subscribers), x.answers.size()});
    auto seen_at = now_;
    if (load_.subscribers != 0) {
      seen_at = (x.answers.empty() ? now_ : x.answers.back()) + load_.subscriber;
      x.answers.push_back(seen_at);
      check_length("subscriber", x.answers.size());
    }
    auto& unseen = shard_at(std::stoi(whose.name), x.number).unseen;
    for (; !unseen.empty() && unseen.front().first <= x.machine.state().prefix(whose);
         unseen.pop_front()) {
      --open_calls_;
      check_delay("a change is seen after", figures_.age, seen_at - unseen.front().second);
    }
  }

  steady_load load_;
  tracker_options options_;
  random random_;
  std::deque<shard> shards_;
  report_load reports_; ///< Only node 0 has reports that take time.
  std::multimap<micros, task> events_;
  micros now_{0};
  std::size_t open_calls_ = 0;
  load_figures figures_;
};

void print_figures(const load_figures& worst, std::ostream* story) {
  if (story == nullptr) return;
  *story << worst.changes << " changes in " << worst.diffs
         << " diffs; at worst, in microseconds: age " << worst.age.count() << ", dispatch "
         << worst.dispatch.count() << ", sync " << worst.sync.count() << ", wait "
         << worst.wait.count() << "; longest mailbox " << worst.mailbox << '\n';
}

} // namespace

steady_load steady_load::drawn(std::uint64_t seed) {
  random draw{seed, "load"};
  steady_load load{.seed = seed};
  load.nodes = draw.pick({2, 2, 3, 4, 6, 10});
  load.shards = draw.pick({1, 1, 2, 4, 8});
  const int peers = load.nodes - 1;
  load.updates = draw.pick({50, 450, 900, 2000, 8000}) / peers;
  load.dispatches = draw.pick({0, 20, 350, 3000}) / peers;
  load.syncs = draw.pick({0, 0, 10, 500}) / peers;
  // With one diff per peer and flush window, no actor may need more than half of its time.
  const auto affordable = micros{tracker_options{}.flush_interval} / (2 * peers);
  do {
    load.handler = micros{draw.pick({0, 0, 100, 1000, 5000})};
    load.subscribers = draw.pick({0, 1, 100, 2000});
    load.subscriber = micros{draw.pick({5, 5, 1000, 3000})};
  } while (std::max(report_time(load), load.subscriber) > affordable);
  return load;
}

load_figures run_under_load(const steady_load& load, std::ostream* story) {
  timed_cluster nodes{load, {}};
  nodes.add_steady_calls();
  const auto worst = nodes.run();
  print_figures(worst, story);
  const auto batched =
      (load.nodes - 1) * load.shards * (load_lasts / tracker_options{}.flush_interval);
  const auto excess = static_cast<std::int64_t>(worst.diffs) - batched * 12 / 10;
  if (!load.peers_ignore_busy && excess * report_time(load) > load_lasts * 15 / 100)
    throw violation("L6: " + std::to_string(worst.diffs) + " costly diffs, where batching needs "
                    + std::to_string(batched));
  return worst;
}

void dispatch_after_burst(std::ostream* story) {
  tracker_options options;
  options.limits.max_outstanding_bytes = 64 * 1024;
  for (int calls = 1; calls <= 12; ++calls) {
    timed_cluster nodes{{.handler = 5ms}, options};
    nodes.add_burst(calls, 500);
    print_figures(nodes.run(), story);
  }
}

} // namespace rollcall::sim
