#include "test/sim/scenarios/load_runs.hpp"

#include "cluster/gossip/shard_driver.hpp"
#include "cluster/wire/dispatch.hpp"
#include "crdt/slice.hpp"
#include "sim/random.hpp"
#include "sim/shard_diffs.hpp"
#include "sim/violation.hpp"
#include "test/sim/scenarios/users.hpp"

#include <algorithm>
#include <deque>
#include <functional>
#include <map>
#include <ostream>
#include <set>
#include <utility>

namespace rollcall::sim {

namespace {

using namespace cluster;
using namespace std::chrono_literals;
using micros = std::chrono::microseconds;

// These costs have the order of magnitude of those of a real node.
constexpr micros step_cost = 5us;
constexpr micros frame_cost = 10us;  ///< The sender and the receiver both pay it.
constexpr micros reply_delay = 30us; ///< From a call until its caller makes the next one.
constexpr micros change_cost = 1us;
constexpr micros fanout_cost = 2us; ///< A shard pays it for each message to a subscriber.

constexpr micros load_begins = 1s;
constexpr micros load_lasts = 3s;
constexpr micros max_delay = 250ms;
constexpr std::size_t max_mailbox = 1000;
/// A shard keeps up if, for `recovery_time`, nothing has waited longer and no subscriber had a
/// longer mailbox.
constexpr micros recovery_time = 550ms;
constexpr micros prompt_delay = 20ms;
constexpr std::size_t prompt_mailbox = 30;

micros report_time(const steady_load& load) {
  return load.handler + load.subscribers * fanout_cost;
}

/// Gives each shard a mailbox, and each piece of its work a duration.
class timed_cluster {
public:
  timed_cluster(const steady_load& load, tracker_options options)
      : load_(load), options_(std::move(options)), random_(load.seed, "calls") {
    options_.pool_size = static_cast<std::size_t>(load.shards);
    if (load.frame_size != 0) options_.limits.max_frame_presences = load.frame_size;
    owners_.resize(options_.pool_size);
    for (int node = 0; node < load.nodes; ++node)
      for (int number = 0; number < load.shards; ++number) start(node, number);
  }

  /// Schedules the calls of the load, at random times.
  void add_steady_calls() {
    for (int node = 1; node < load_.nodes; ++node) {
      repeat(node, load_.updates, &timed_cluster::update);
      repeat(node, load_.dispatches, &timed_cluster::dispatch);
      repeat(node, load_.syncs, &timed_cluster::sync);
      repeat(node, load_.visits, &timed_cluster::visit);
      repeat(node, load_.chatters, &timed_cluster::chat);
      repeat(node, load_.lurkers, &timed_cluster::lurk);
      for (int i = 0; i < load_.burst; ++i)
        call_at(node, load_begins + load_lasts / 3 + i * reply_delay, &timed_cluster::visit);
    }
    for (int i = 0; i < load_.restarts; ++i)
      call_at(random_.index(static_cast<std::size_t>(load_.nodes)), random_time(),
              &timed_cluster::restart);
  }

  void add_burst(int calls, int keys_per_call) {
    auto& x = shard_at(1, 0);
    for (int i = 0; i < calls; ++i)
      post(x, load_begins, [=, this, &x] {
        std::vector<std::string> keys(static_cast<std::size_t>(keys_per_call));
        for (auto& key : keys) key = std::to_string(random_.next());
        auto next = latest_ref(x);
        for (const auto& key : keys) x.owners.join({next.inc, ++next.clock}, x.name(), "hall", key);
        change(x, decide(x, op_track_many{"hall", keys, 1, meta{}.bytes()}));
      });
    post(x, load_begins, [this, &x] { dispatch(x); });
  }

  load_figures run() {
    while (events_.begin()->first < load_begins + load_lasts + max_delay + sync_travel()) {
      const auto next = events_.extract(events_.begin());
      now_ = next.key();
      next.mapped()();
    }
    if (open_calls_ != 0)
      throw violation("L6: " + std::to_string(open_calls_)
                      + " calls are still open after the load");
    for (int number = 0; number < load_.shards; ++number) shard_at(0, number).judge.check_at_rest();
    return figures_;
  }

private:
  using task = std::function<void()>;

  struct shard {
    shard(int its_node, int its_number, shard_driver its_driver, owner_log<ref>& log)
        : node(its_node), number(its_number), driver(std::move(its_driver)), owners(log) {}

    std::string name() const { return std::to_string(node); }

    int node;
    int number;
    std::unique_ptr<shard_host> host;
    shard_driver driver;
    const gossip& machine = driver.machine();
    std::list<arrival> arrivals;
    bool will_receive = false;
    std::deque<std::pair<micros, task>> mailbox; ///< Its first message is being handled.
    owner_log<ref>& owners;                      ///< The shards of one number share it.
    history_judge<ref> judge{owners};            ///< Only those of node 0 see diffs.
    users chatters, lurkers{2};
    std::map<std::string, std::deque<micros>> untaken; ///< When frames have arrived, by sender.
    std::multiset<micros> undelivered;                 ///< The same for messages.
    micros slow_at = -recovery_time;
    std::size_t unanswered = 0; ///< The diffs in the mailbox of the slowest subscriber.
    micros answered_at{0};      ///< When it will have handled them.
    std::deque<std::pair<ref, micros>> unseen; ///< Changes that node 0 lacks.
    std::map<std::uint64_t, micros> syncs;
  };

  struct message {
    micros sent;
    std::string from;
    std::vector<std::uint64_t> moments; ///< Those of the owners' logs.
    std::size_t presences;              ///< Those of its shard.
    std::optional<ref> speaker;
  };

  micros link_delay() const { return load_.round_trip / 2; }
  /// A sync may wait for the round trip of an earlier one, and a restart repeats a round trip.
  micros sync_travel() const { return (2 + load_.restarts) * load_.round_trip; }

  // -- mailboxes

  /// Returns the time of the machines. Work advances `now_` until its message has been handled.
  instant clock() const { return std::chrono::floor<instant>(now_); }
  shard& shard_at(int node, int number) {
    const int index = node * load_.shards + number;
    return shards_[static_cast<std::size_t>(index)];
  }

  void post(shard& x, micros when, task work) {
    events_.emplace(when, [this, &x, work = std::move(work)] {
      x.mailbox.emplace_back(now_, work);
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

  using call = void (timed_cluster::*)(shard&);

  micros random_time() { return load_begins + micros{random_.index(load_lasts.count())}; }

  void call_at(int node, micros when, call what) {
    auto& x = shard_at(node, random_.index(options_.pool_size));
    post(x, when, [this, &x, what] { (this->*what)(x); });
  }

  void repeat(int node, int per_second, call what) {
    for (auto left = per_second * load_lasts / 1s; left > 0; --left)
      call_at(node, random_time(), what);
  }

  static ref latest_ref(const shard& x) {
    return {x.machine.self().inc, x.machine.state().clock()};
  }

  void update(shard& x) {
    const auto did = decide(x, op_update{"lobby", x.name(), 1, meta{}.bytes()});
    x.owners.update(did.prev_ref.value_or(ref{}), latest_ref(x));
    change(x, did);
  }

  actions track(shard& x, const std::string& key, std::uint64_t actor) const {
    auto did = decide(x, op_track{"lobby", key, actor, meta{}.bytes()});
    x.owners.join(latest_ref(x), x.name(), "lobby", key);
    return did;
  }

  void visit(shard& x) {
    const std::uint64_t actor = 2 + figures_.changes;
    change(x, track(x, "visitor " + std::to_string(actor), actor));
    post(x, now_ + reply_delay, [this, &x, actor, visitor = latest_ref(x)] {
      dispatch_as(x, visitor);
      post(x, now_ + reply_delay, [this, &x, actor, visitor] {
        x.owners.leave(visitor, leave_reason::ended);
        change(x, decide(x, op_actors_gone{{&actor, 1}}));
      });
    });
  }

  users::driver driver_of(shard& x) {
    return {x.owners, x.machine, [&](const event& input) { return decide(x, input); },
            [&](const actions& did) { change(x, did); }};
  }
  std::string any_user(const shard& x) { return x.name() + "." + std::to_string(random_.below(3)); }

  void lurk(shard& x) { x.lurkers.act(driver_of(x), random_, "hall", any_user(x)); }
  void chat(shard& x) {
    auto driver = driver_of(x);
    driver.speak = [&](const ref& tab) { dispatch_as(x, tab); };
    x.chatters.act(driver, random_, "lobby", any_user(x));
  }

  /// S24: a shard that restarts keeps all presences.
  void restart(shard& x) {
    const auto before = x.machine.state().table().count();
    x.driver.run(op_restart{{static_cast<std::uint64_t>(now_.count()), x.machine.self().inc.salt}});
    if (x.machine.state().table().count() != before)
      throw violation("S24: a restart has lost presences");
  }

  void change(shard& x, actions did) {
    x.driver.commit(std::move(did));
    ++open_calls_;
    ++figures_.changes;
    x.unseen.emplace_back(latest_ref(x), now_);
  }

  void dispatch(shard& x) { dispatch_as(x, {}); }

  void dispatch_as(shard& x, std::optional<ref> speaker) {
    ++open_calls_;
    auto& to = shard_at(0, x.number);
    const auto stamp = x.driver.stamp_for({&to.machine.self().name, 1});
    std::string batch;
    append_dispatch(batch, "lobby", std::to_string(messages_.size()));
    transmit(to, {arrival::kind::messages, {}, x.name(), batch, stamp});
    const auto presences = x.machine.state().find(x.machine.self())->living.size();
    auto& sent = messages_.emplace_back(message{now_, x.name(), {}, presences, speaker});
    for (const auto& log : owners_) sent.moments.push_back(log.now());
  }

  void deliver(shard& x, const message& what) {
    note_waits(x);
    x.undelivered.erase(x.undelivered.find(what.sent + link_delay()));
    now_ += step_cost;
    --open_calls_;
    check_delay("a dispatch has taken", figures_.dispatch, now_ - what.sent - link_delay());
    if (what.speaker) x.judge.check_present(*what.speaker);
    if (load_.frame_size == 0) check_list(shard_at(0, random_.index(options_.pool_size)), what);
    if (what.sent > x.slow_at + recovery_time) check_exact_order(x, what);
  }

  static void check_list(const shard& x, const message& what) {
    std::vector<ref> list;
    for (const auto* topic : {"lobby", "hall"})
      for (const auto one : x.machine.state().table().list(topic))
        if (one.replica().name == what.from) list.push_back(one.ref());
    x.owners.check_list(list, what.from, what.moments[static_cast<std::size_t>(x.number)]);
  }

  static void check_exact_order(const shard& x, const message& what) {
    const auto then = what.moments[static_cast<std::size_t>(x.number)];
    std::size_t right = 0;
    std::size_t wrong = 0;
    for (const auto& id : x.judge.listed())
      if (const auto& one = x.owners.at(id); one.of->during->node == what.from)
        ++(one.began <= then && then < one.ended ? right : wrong);
    if (right != what.presences || wrong != 0)
      throw violation("S22: a node that keeps up has reordered a message and a change");
  }

  void note_waits(shard& x) const {
    auto oldest = x.undelivered.empty() ? now_ : *x.undelivered.begin();
    for (const auto& [from, times] : x.untaken)
      if (!times.empty()) oldest = std::min(oldest, times.front());
    if (now_ - oldest > prompt_delay) x.slow_at = std::max(x.slow_at, now_);
  }

  void sync(shard& x) {
    ++open_calls_;
    x.driver.run(op_sync{1min});
  }

  // -- the host of a shard

  void start(int node, int number) {
    const auto first_tick = options_.broadcast_period;
    const auto lookup = [this, node](std::uint32_t other) -> shard_progress& {
      return progress_[{node, other}];
    };
    const incarnation life{1, static_cast<std::uint64_t>(node)};
    shard_driver driver{static_cast<std::uint32_t>(number), options_, lookup};
    driver.set_machine({{std::to_string(node), life}, options_, 0ms, first_tick});
    auto& x = shards_.emplace_back(node, number, std::move(driver),
                                   owners_[static_cast<std::size_t>(number)]);
    x.host = std::make_unique<timed_host>(*this, x);
    x.driver.start(*x.host);
    if (load_.frame_size != 0) // A flush of several frames is a short catch-up.
      x.judge =
          history_judge<ref>{x.owners, [](const auto& /*from*/) { return path::catching_up; }};
    post(x, 0us, [this, &x] {
      for (int other = 0; other < load_.nodes; ++other)
        x.driver.run(link_up{std::to_string(other)});
      if (x.node != 0) x.driver.commit(track(x, x.name(), 1));
    });
    tick_at(x, first_tick);
  }

  void tick_at(shard& x, micros when) {
    post(x, when, [this, &x, when] {
      x.driver.heartbeat();
      tick_at(x, when + options_.broadcast_period);
    });
  }

  void transmit(shard& to, arrival what) {
    now_ += frame_cost;
    events_.emplace(now_ + link_delay(), [this, &to, what = std::move(what)] {
      to.arrivals.emplace_back(what).at = clock();
      if (what.what == arrival::kind::messages)
        to.undelivered.insert(now_);
      else
        to.untaken[what.from].push_back(now_);
      post_receive(to);
    });
  }

  void post_receive(shard& x) {
    if (std::exchange(x.will_receive, true)) return;
    post(x, now_, [&x] {
      x.will_receive = false;
      x.driver.on({wake_up::kind::receive});
    });
  }

  struct timed_host final : shard_host {
    timed_host(timed_cluster& its_cluster, shard& its_shard) : all(its_cluster), x(its_shard) {}

    instant now() override { return all.clock(); }
    std::uint64_t wall_us() override { return 0; }
    std::list<arrival> take_arrivals() override {
      all.now_ += frame_cost * static_cast<int>(x.arrivals.size());
      return std::exchange(x.arrivals, {});
    }
    std::size_t local_actors() override { return all.load_.room_size; }
    std::size_t local_receivers(std::string_view /*topic*/) override { return all.load_.room_size; }
    void report(std::span<const unpublished_step> steps) override {
      all.report(x, steps.front().actions);
    }
    void carry_out(actions& did) override { all.carry_out(x, did); }
    void deliver(const dispatch_order::released& due) override {
      for (const auto& one : due.messages) {
        const auto number = std::stoul(std::string{split_dispatches(one.content).at(0).content});
        all.deliver(x, all.messages_[number]);
      }
    }
    void wake(std::uint32_t number, wake_up due) override {
      all.wake(all.shard_at(x.node, static_cast<int>(number)), due);
    }
    void before_step(const event& /*input*/) override {
      if (x.node == 0) all.note_waits(x);
    }
    void after_step(const event& input, const actions& did, instant /*at*/) override {
      if (const auto* frame = std::get_if<frame_in>(&input); frame != nullptr && !did.is_postponed)
        x.untaken[std::string{frame->link}].pop_front();
    }

    timed_cluster& all;
    shard& x;
  };

  void wake(shard& to, wake_up due) {
    if (due.what == wake_up::kind::receive && !due.at)
      events_.emplace(now_, [this, &to] { post_receive(to); });
    else
      post(to, std::max<micros>(now_, due.at.value_or(0ms)), [&to, due] { to.driver.on(due); });
  }

  static actions decide(shard& x, const event& input) { return x.driver.step(input); }

  void report(shard& x, const actions& did) {
    if (x.node == 0) show_diffs(x.machine, did.reports, x.judge);
    now_ += step_cost;
    for (const auto& one : did.reports) {
      now_ += change_cost * static_cast<int>(one.changes.size());
      if (x.node == 0) deliver_diff(x);
    }
    if (x.node == 0)
      for (const auto& progress : did.visible) measure_age(x, progress.node);
  }

  void carry_out(shard& x, const actions& did) {
    for (const auto& frame : did.frames)
      for (const auto& name : frame.to) {
        ++figures_.frames;
        transmit(shard_at(std::stoi(name), x.number),
                 {arrival::kind::frame, {}, x.name(), *frame.bytes});
      }
    if (did.sync != 0) x.syncs.emplace(did.sync, now_);
    for (const auto& result : did.synced) {
      --open_calls_;
      check_delay("a sync has taken", figures_.sync,
                  now_ - x.syncs.at(result.number) - sync_travel());
    }
  }

  void deliver_diff(shard& x) {
    ++figures_.diffs;
    now_ += report_time(load_);
    if (load_.subscribers == 0) return;
    x.answered_at = std::max(now_, x.answered_at) + load_.subscriber;
    check_length("subscriber", ++x.unanswered);
    if (x.unanswered > prompt_mailbox || x.answered_at - now_ > prompt_delay)
      x.slow_at = x.answered_at;
    x.driver.note_backlog(x.unanswered, {}, clock());
    events_.emplace(x.answered_at, [this, &x, sent = clock()] {
      if (--x.unanswered != 0) x.driver.note_backlog(0, clock() - sent, clock());
    });
  }

  void measure_age(shard& x, const std::string& node) {
    auto& owner = shard_at(std::stoi(node), x.number);
    const auto* copy = x.machine.state().copy_of(owner.machine.self());
    if (copy == nullptr) return;
    const ref shown{copy->id.inc, std::min({copy->prefix, copy->pending.deferred_after(),
                                            copy->pending.held_after()})};
    for (auto& unseen = owner.unseen; !unseen.empty() && unseen.front().first <= shown;
         unseen.pop_front()) {
      --open_calls_;
      check_delay("a change is seen after", figures_.age,
                  std::max(now_, x.answered_at) - unseen.front().second - link_delay());
    }
  }

  steady_load load_;
  tracker_options options_;
  random random_;
  std::deque<owner_log<ref>> owners_;
  std::map<std::pair<int, std::uint32_t>, shard_progress> progress_;
  std::deque<shard> shards_;
  std::multimap<micros, task> events_;
  std::vector<message> messages_;
  micros now_{0};
  std::size_t open_calls_ = 0;
  load_figures figures_;
};

void print_figures(const load_figures& worst, std::ostream* story) {
  if (story == nullptr) return;
  *story << worst.changes << " changes in " << worst.frames << " frames and " << worst.diffs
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
  load.visits = draw.pick({0, 10, 50, 1000}) / peers;
  load.burst = draw.pick({0, 0, 300}) / peers;
  load.restarts = draw.pick({0, 0, 3});
  load.round_trip = micros{draw.pick({300, 300, 2000, 80'000, 150'000})};
  // With one diff per peer and flush window, no actor may need more than half of its time.
  const auto affordable = micros{tracker_options{}.flush_interval} / (2 * peers);
  do {
    load.handler = micros{draw.pick({0, 0, 100, 1000, 5000})};
    load.subscribers = draw.pick({0, 1, 100, 2000});
    load.subscriber = micros{draw.pick({5, 5, 1000, 3000})};
  } while (std::max(report_time(load), load.subscriber) > affordable);
  load.chatters = draw.pick({0, 60, 60}) / peers;
  load.lurkers = draw.pick({0, 100, 1000}) / peers;
  // A restart with small frames would be a catch-up, which `--keys` covers.
  if (load.restarts == 0) load.frame_size = draw.pick<std::size_t>({0, 4});
  // A burst then needs several turns of the pacer, and the steady load less than half of them.
  const int messages = peers * (load.dispatches + load.visits + load.chatters);
  if (draw.index(2) == 0)
    load.room_size = static_cast<std::size_t>(std::min(2000, 2'000'000 / (messages + 1)));
  return load;
}

load_figures run_under_load(const steady_load& load, std::ostream* story) {
  timed_cluster nodes{load, {}};
  nodes.add_steady_calls();
  const auto worst = nodes.run();
  print_figures(worst, story);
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
