#include "phoenix/server.hpp"

#include "base/log_throttle.hpp"
#include "host/host.hpp"
#include "phoenix/bridge.hpp"
#include "phoenix/bridge_list.hpp"
#include "phoenix/erlang_cluster.hpp"
#include "phoenix/meta_terms.hpp"
#include "phoenix/mirror.hpp"
#include "phoenix/outgoing_list.hpp"

#include <atomic>
#include <chrono>
#include <optional>
#include <thread>

namespace rollcall::phoenix {

namespace {

using std::chrono::steady_clock;

constexpr const char* starting = "the bridge has not dialed an Erlang node yet";

instant now() {
  return std::chrono::duration_cast<instant>(steady_clock::now().time_since_epoch());
}

std::int64_t wall_us() {
  using namespace std::chrono;
  return duration_cast<microseconds>(system_clock::now().time_since_epoch()).count();
}

/// libei and Erlang reserve the numbers up to 3 for older nodes.
std::uint32_t new_creation() { return static_cast<std::uint32_t>(wall_us() / 1000) | 4; }

} // namespace

class server::impl {
public:
  impl(const tracker& t, const cluster_node& node, const phoenix_options& o, std::string cookie,
       server_events on)
      : tracker_(hosting::borrow(t)),
        options_(o),
        cookie_(std::move(cookie)),
        on_(std::move(on)),
        bridges_(tracker_, o),
        peers_(tracker_, node),
        election_(wall_us(), o.erlang_name, timeouts{o.down_period}),
        mirror_(tracker_, mirror_setup()),
        thread_([this] { run(); }) {}
  ~impl() {
    signal(stopping_);
    thread_.join();
  }

  void caught_up() { signal(caught_up_); }

  phoenix_counters counters() const {
    std::lock_guard guard(counters_mutex_);
    return counters_;
  }

  std::string unready() const {
    std::lock_guard guard(counters_mutex_);
    return caught_up_ ? unready_ : std::string{};
  }

private:
  /// The parts that exist only while this bridge is active.
  struct work {
    work(const bridge_options& b, const phoenix_options& o,
         std::function<void(const presence&)> on_join)
        : machine(b), list(machine, o.atom_keys, topic_filter{o.to_phoenix}, std::move(on_join)) {}
    bridge machine;
    outgoing_list list;
    std::unique_ptr<erlang_cluster> erlang;
    subscription from;
    std::uint64_t number = 0;
    bool has_explored = false; ///< Until then, the probe tells which nodes this bridge reaches.
    background_sync replication;
  };

  void signal(std::atomic<bool>& flag) {
    flag = true;
    tick_now_ = true;
    inbox_.wake();
  }

  void report(const rejection& x) const {
    if (on_.rejected) on_.rejected(x.topic, x.key, x.why);
  }

  mirror_options mirror_setup() {
    mirror_options o;
    o.own_key = bridges_.key();
    o.on_rejected = [this](const rejection& x) { report(x); };
    o.on_same_key = on_.same_key;
    o.on_room = [this] { inbox_.wake(); };
    return o;
  }

  void run() {
    auto next_tick = steady_clock::now();
    std::vector<pollfd> ready;
    while (!stopping_ || work_) {
      ready.assign(1, pollfd{inbox_.fd(), POLLIN, 0});
      if (work_) work_->erlang->add_descriptors(ready);
      if (probe_) probe_->add_descriptors(ready);
      ::poll(ready.data(), ready.size(), patience(next_tick));
      for (auto& item : inbox_.take()) std::visit([this](auto& x) { take(x); }, item);
      if (work_) work_->erlang->serve(ready);
      if (probe_) probe_->serve(ready);
      if (tick_now_.exchange(false) || steady_clock::now() >= next_tick) {
        next_tick = steady_clock::now() + std::chrono::milliseconds{100};
        tick();
      }
      if (work_ && work_->erlang->counters().links == 0) work_->machine.skip_deltas();
      step([](bridge& b, bridge_actions& out) { b.flush(now(), out); });
      if (may_proceed()) step([](bridge& b, bridge_actions& out) { b.proceed(out); });
    }
  }

  bool may_proceed() const { return work_ && work_->machine.has_more() && mirror_.has_room(); }

  /// Returns the time until the next timer, in ms.
  int patience(steady_clock::time_point next_tick) const {
    if (may_proceed()) return 0;
    auto left = std::chrono::ceil<instant>(next_tick - steady_clock::now());
    if (work_)
      if (const auto flush = work_->machine.until_flush(now())) left = std::min(left, *flush);
    return static_cast<int>(std::max<long>(0, left.count()));
  }

  /// Returns the connections that tell which nodes this bridge reaches, or null.
  const erlang_cluster* connections() const {
    return work_ && (work_->has_explored || !probe_) ? work_->erlang.get() : probe_.get();
  }

  /// Returns true once Phoenix and all rollcall nodes have confirmed that they have our copies.
  bool confirm_sync() {
    if (!work_ || !work_->has_explored) return false;
    if (election_.own_entry().phase != bridge_phase::waiting) return false;
    const auto& erlang = *work_->erlang;
    if (erlang.reached() == 0 || erlang.is_exploring()) {
      work_->replication = {};
      return false;
    }
    if (const auto reply = work_->replication.take_reply()) return reply->timed_out.empty();
    if (work_->machine.in_sync_with(erlang.tracker_nodes()) && mirror_.is_idle())
      work_->replication.start(tracker_);
    return false;
  }

  bridge_status status() {
    bridge_status x{.caught_up = caught_up_,
                    .stopping = stopping_,
                    .isolated = peers_.is_isolated(),
                    .in_sync = confirm_sync(),
                    .vsn = last_vsn_};
    if (const auto* erlang = connections()) {
      x.linked_nodes = erlang->pubsub_nodes();
      x.reached = static_cast<std::int64_t>(erlang->reached());
    }
    if (work_) // A mebibyte of a state counts like one presence.
      x.progress = static_cast<std::int64_t>(work_->machine.progress())
                   + static_cast<std::int64_t>(work_->erlang->counters().transfer_bytes >> 20)
                   - static_cast<std::int64_t>(mirror_.counters().waiting);
    return x;
  }

  std::string why_unready() const {
    const auto* erlang = connections();
    if (erlang == nullptr) return starting;
    const std::string who = work_ ? "the bridge is active, but" : "this standby";
    if (erlang->reached() == 0) return who + " reaches no Erlang node: " + erlang->problem();
    if (work_ || !election_.is_outreached()) return {};
    return who + " reaches fewer Erlang nodes than another bridge: " + erlang->problem();
  }

  void tick() {
    const auto bridges = bridges_.read(peers_);
    peers_.tick(bridges.size() > 1, now());
    if (work_ && !work_->has_explored && !work_->erlang->is_exploring()) {
      work_->has_explored = true;
      if (probe_) probe_->disconnect();
    }
    const auto current = status();
    // A sync that began before a node was reached does not cover that node's presences.
    if (work_ && current.reached != election_.own_entry().reached) work_->replication = {};
    const bool active = election_.step(bridges, current, now());
    // An older bridge that never catches up must not keep the others from becoming active.
    if (current.caught_up && published_ != election_.own_entry()) {
      published_ = election_.own_entry();
      mirror_.set_own_meta(bridges_.meta_of(*published_));
    }
    if (active && !work_) start_work();
    if (!active && work_) stop_work();
    count();
    if (work_ ? probe_ && !work_->has_explored : bridges.size() > 1 && !current.stopping) probe();
    // Dial only when all presences were put, so that each node gets them in one message.
    if (!work_ || work_->list.shards() != tracker_.pool_size()) return;
    if (current.stopping) work_->erlang->stop_dialing();
    work_->machine.keep_copies(election_.expects_successor());
    work_->erlang->fall_back_to(election_.erlang_nodes());
    work_->erlang->tick();
    step([](bridge& b, bridge_actions& out) { b.tick(now(), out); });
  }

  /// Checks that this bridge could take over.
  void probe() {
    if (!probe_) {
      erlang_cluster::handlers h;
      h.not_reached = on_.not_reached ? on_.not_reached : [](const auto&, const auto&) {};
      probe_ = std::make_unique<erlang_cluster>(erlang_cluster::role::probe, options_, cookie_,
                                                new_creation(), inbox_, std::move(h));
    }
    probe_->fall_back_to(election_.erlang_nodes());
    probe_->tick();
  }

  void start_work() {
    bridge_options b;
    b.self = {options_.erlang_name, std::max(wall_us(), last_vsn_ + 1)};
    last_vsn_ = b.self.vsn;
    b.creation = new_creation();
    b.tracker = options_.tracker;
    b.from = topic_filter{options_.from_phoenix};
    b.pool_size = options_.pool_size;
    b.broadcast_period = options_.broadcast_period;
    b.down_period = options_.down_period;
    b.link_grace = options_.link_grace;
    b.first_id = next_id_;
    work_ = std::make_unique<work>(b, options_,
                                   [this](const presence& p) { look_for_same_key(p); });
    erlang_cluster::handlers h;
    h.forward = [this](const std::string& node, term&& x) {
      step([&](bridge& m, bridge_actions& out) { m.receive(node, std::move(x), now(), out); });
    };
    h.answer = [this](const std::string& node, const term& tag) {
      step([&](bridge& m, bridge_actions&) { m.receive_echo(node, tag, now()); });
    };
    h.hidden = [this](const std::string& node, const std::set<std::string>& names) {
      step([&](bridge& m, bridge_actions& out) {
        m.hidden_nodes(node, names, election_.predecessors(), out);
      });
    };
    h.up = [this](const std::string& node) {
      step([&](bridge& m, bridge_actions&) { m.connected(node, now()); });
      if (on_.up) on_.up(node);
    };
    h.pubsub_found = [this](const std::string& node) {
      step([&](bridge& m, bridge_actions& out) { m.link_up(node, now(), out); });
    };
    h.no_timeout = on_.no_timeout ? on_.no_timeout : [](const auto&) {};
    h.down = [this](const std::string& node, const std::string& why) {
      step([&](bridge& m, bridge_actions& out) { m.link_down(node, now(), out); });
      if (on_.down) on_.down(node, why);
    };
    h.not_reached = on_.not_reached ? on_.not_reached : [](const auto&, const auto&) {};
    work_->erlang = std::make_unique<erlang_cluster>(erlang_cluster::role::member, options_, cookie_,
                                                     b.creation, inbox_, std::move(h));
    if (probe_)
      for (const auto& node : probe_->pubsub_nodes()) work_->erlang->add_node(node);
    const auto number = work_->number = ++subscriptions_;
    const selector everything{.first_and_last = false};
    auto from = tracker_.subscribe(
        everything, {[this, number](std::uint32_t shard, const std::vector<presence>& all) {
                     inbox_.put_or_wait(shard_state{number, shard, all});
                   },
                   [this, number](std::uint32_t shard, const diff& d) {
                     inbox_.put_or_wait(shard_diff{number, shard, d});
                   }});
    if (!from) { // retried at the next tick
      work_.reset();
      return;
    }
    work_->from = std::move(*from);
    ++counted_.takeovers;
    if (on_.active) on_.active(true);
  }

  void stop_work() {
    if (!work_) return;
    step([](bridge& b, bridge_actions& out) { b.end(out); });
    next_id_ = work_->machine.next_id();
    work_->erlang->drain();
    while (work_->machine.has_more()) {
      if (mirror_.has_room())
        step([](bridge& b, bridge_actions& out) { b.proceed(out); });
      else
        std::this_thread::sleep_for(std::chrono::milliseconds{1});
    }
    auto from = std::move(work_->from);
    counted_ = total();
    work_.reset();
    // `cancel` waits for the running callback, which may block while the inbox is full. So cancel
    // in another thread, and empty the inbox here.
    std::atomic<bool> cancelled{false};
    std::thread cancel([&] {
      from.cancel();
      cancelled = true;
    });
    while (!cancelled) {
      for (auto& item : inbox_.take())
        if (auto* x = std::get_if<dialed>(&item)) take(*x);
      std::this_thread::sleep_for(std::chrono::milliseconds{1});
    }
    cancel.join();
    if (on_.active) on_.active(false);
  }

  /// Runs a step of the machine, and carries out its actions.
  template <class F>
  void step(F f) {
    if (!work_) return;
    bridge_actions out;
    f(work_->machine, out);
    for (const auto& m : out.send) work_->erlang->send(m.node, m.forward, m.kind);
    if (!out.mirror.empty()) mirror_.add(std::move(out.mirror));
    for (const auto& x : out.rejected) report(x);
    for (const auto& other : out.clashes)
      if (on_.name_clash) on_.name_clash(other.name);
    if (out.unheard && on_.nothing_heard) on_.nothing_heard(why_unheard(*out.unheard));
  }

  /// Says which option does not fit to what the linked nodes run.
  std::string why_unheard(std::size_t shard) const {
    const auto listed = [](const std::set<std::string>& names) {
      std::string text;
      for (const auto& x : names) text += (text.empty() ? "" : ", ") + x;
      return text;
    };
    const auto& scope = work_->erlang->scope();
    if (scope.pubsubs().empty()) return "no node runs a Phoenix.PubSub: start the application";
    if (!scope.has_pubsub())
      return "no node has the Phoenix.PubSub " + options_.pubsub + "; found: "
             + listed(scope.pubsubs()) + ": check --pubsub";
    if (shard != 0)
      return "the tracker has a shard 0, but no shard " + std::to_string(shard)
             + ": set --phoenix-pool-size to its pool_size";
    const auto& trackers = work_->machine.other_trackers();
    return "no tracker " + options_.tracker + " responds"
           + (trackers.empty() ? "" : "; found: " + listed(trackers))
           + ": check --phoenix-tracker";
  }

  void take(dialed& x) {
    if (x.by_probe)
      probe_->take(x);
    else if (work_)
      work_->erlang->take(x);
    else if (x.fd >= 0)
      ::close(x.fd);
  }
  void take(shard_state& x) {
    if (!work_ || x.subscription != work_->number) return;
    work_->list.take_state(x.shard, x.all);
    if (work_->list.shards() == tracker_.pool_size()) tick_now_ = true;
  }
  void take(shard_diff& x) {
    if (!work_ || x.subscription != work_->number) return;
    work_->list.take_diff(x.shard, x.changes);
  }

  /// Handles a join in rollcall with the key of a presence of Phoenix.
  void look_for_same_key(const presence& p) {
    for (const auto& other : tracker_.get_by_key(p.topic, p.key)) {
      const auto origin = other.meta()[origin_member];
      if (!origin) continue;
      ++counted_.same_key;
      if (on_.same_key)
        on_.same_key(p.topic, p.key, std::string{origin["node"].as_string().value_or("")});
      return;
    }
  }

  /// Returns the counters of all times in which this bridge was active.
  phoenix_counters total() const {
    auto x = counted_;
    if (!work_) return x;
    const auto& b = work_->machine.counters();
    const auto e = work_->erlang->counters();
    x.unreadable += b.unreadable + e.unreadable;
    x.links_lost += e.links_lost;
    x.other_shard += b.other_shard;
    x.over_limit += b.over_limit;
    x.refused += b.refused;
    x.name_clashes += b.name_clashes;
    x.state_requests += b.state_requests;
    x.states_sent += b.states_sent;
    x.deltas_sent += b.deltas_sent;
    x.printed += work_->list.printed();
    return x;
  }

  /// Publishes the counters, and reports losses since the last report.
  void count() {
    auto x = total();
    const auto m = mirror_.counters();
    x.printed += m.printed;
    x.refused += m.refused;
    x.tracked_again = m.tracked_again;
    x.same_key += m.same_key;
    x.waiting = m.waiting;
    x.not_shown = m.not_shown;
    if (work_) {
      x.active = 1;
      x.nodes = work_->erlang->counters().links;
      x.incoming = work_->machine.incoming_count();
      x.outgoing = work_->machine.outgoing_count();
    }
    {
      std::lock_guard guard(counters_mutex_);
      counters_ = x;
      unready_ = why_unready();
    }
    std::string text;
    for (const auto& c : counter_table())
      if (c.is_loss && x.*c.member != told_.*c.member)
        text += (text.empty() ? "" : " ") + std::string{c.name} + "=" + std::to_string(x.*c.member);
    if (text.empty() || !losses_log_.allows(now())) return;
    told_ = x;
    if (on_.losses) on_.losses(text);
  }

  tracker tracker_;
  phoenix_options options_;
  std::string cookie_;
  server_events on_;
  bridge_list bridges_;
  peer_watch peers_;
  election election_;
  std::optional<bridge_entry> published_;
  std::atomic<bool> caught_up_{false}, stopping_{false}, tick_now_{false};
  inbox inbox_;
  mirror mirror_;
  std::unique_ptr<erlang_cluster> probe_; ///< It is kept, because its destructor waits for dials.
  std::unique_ptr<work> work_;
  std::int64_t last_vsn_ = 0;
  std::uint64_t subscriptions_ = 0;
  std::uint64_t next_id_ = 1; ///< of a mirrored presence
  phoenix_counters counted_;  ///< until the current `work_`
  phoenix_counters told_;
  cluster::log_throttle losses_log_{std::chrono::minutes{1}, 1};
  mutable std::mutex counters_mutex_;
  phoenix_counters counters_;
  std::string unready_ = starting;
  std::thread thread_;
};

server::server(tracker t, const cluster_node& node, const phoenix_options& o, std::string cookie,
               server_events on)
    : impl_(std::make_unique<impl>(std::move(t), node, o, std::move(cookie), std::move(on))) {}

server::~server() = default;

void server::caught_up() { impl_->caught_up(); }

phoenix_counters server::counters() const { return impl_->counters(); }

std::string server::unready() const { return impl_->unready(); }

} // namespace rollcall::phoenix
