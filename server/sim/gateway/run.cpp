#include "sim/gateway/run.hpp"

#include "gateway/channels/frame.hpp"
#include "gateway/engine/engine.hpp"
#include "gateway/events/backend.hpp"
#include "gateway/events/backend_queue.hpp"
#include "gateway/peers/lease_desk.hpp"
#include "sim/gateway/bans.hpp"
#include "sim/gateway/freeze.hpp"
#include "sim/gateway/page.hpp"
#include "sim/gateway/stream_reader.hpp"

#include <boost/json/parse.hpp>

#include <deque>
#include <set>
#include <utility>

namespace rollcall::sim::gateways {

using namespace std::chrono_literals;

namespace {

const std::string device_key = "device";
constexpr std::size_t tiny_inbox = 200;
constexpr int small_room = 5;
/// Real peers have dialed a restarted seed within this time.
constexpr int max_redial_ms = 1700;

/// How much goes wrong in a run.
enum class severity : std::uint8_t { calm, restarts, faults };

bool draws_stalls(std::uint64_t seed) { return random{seed, "stalls"}.chance(.25); }

settings cluster_for(std::uint64_t seed) {
  random r{seed, "cluster"};
  auto x = settings::calm(r.pick({1, 2, 2, 3, 3}));
  // Nodes are declared down within seconds, so that they go and come back within one run.
  x.options.broadcast_period = 1000ms;
  x.options.max_silent_periods = 2;
  x.options.down_period = r.pick({3000ms, 5000ms});
  x.weather.delay = r.pick({5ms, 40ms});
  if (x.nodes > 1 && r.chance(.1)) x.options.limits.max_presences_per_topic = small_room;
  if (draws_stalls(seed)) {
    x.nodes = std::max(x.nodes, r.pick({2, 3, 3}));
    x.options.down_period = 5000ms + link_stall::max_length;
  }
  return x;
}

class scenario {
public:
  scenario(std::uint64_t seed, const run_options& how) : stage_(seed, cluster_for(seed), how) {
    auto& r = stage_.chance;
    level_ = r.pick({severity::calm, severity::restarts, severity::restarts, severity::faults,
                     severity::faults});
    stage_.full_room = stage_.nodes.options().limits.max_presences_per_topic == small_room;
    stage_.has_stalls = draws_stalls(seed);
    stage_.skips_drains = random{seed, "stops"}.chance(.25);
    if (stage_.full_room || stage_.has_stalls) level_ = severity::restarts;
    has_sole_seed_ = level_ == severity::restarts && r.chance(.4);
    stage_.calm = level_ == severity::calm;
    stage_.orderly = level_ != severity::faults;
    stage_.kernel_buffer = r.pick<std::size_t>({400, 2000});
    capacity_.line_window = r.pick<std::size_t>({300, 1500});
    stage_.max_delay_ms = r.pick({1, 5, 30});
    options_.max_waiting_bytes = r.pick<std::size_t>({300, 2000, 1'000'000});
    options_.max_listed = r.pick<std::size_t>({3, 10'000, 10'000, 10'000});
    options_.leave_grace = r.pick({0ms, 0ms, 2000ms});
    if (stage_.has_stalls && r.chance(.7)) options_.leave_grace = 4000ms;
    options_.window.least = r.pick({25ms, 25ms, 300ms});
    options_.client.update_rate = r.pick({2.0, 50.0});
    capacity_.relay_log = r.pick<std::size_t>({200, 1'000'000});
    capacity_.min_backlog = capacity_.max_backlog = r.pick<std::size_t>({2000, 2000, 50'000});
    capacity_.negligible_usage = capacity_.forced_service = capacity_.backend_per_turn = 100;
    capacity_.backend_unacknowledged = r.pick<std::size_t>({100, 1'000'000});
    // A real inbox holds all that a healthy sender has in flight.
    if (level_ == severity::faults && r.chance(.5)) capacity_.relay_inbox = tiny_inbox;
    capacity_.updates_in_flight = r.pick<std::size_t>({1, 256});
    if (level_ == severity::faults && r.chance(.2)) capacity_.tracker_operations = 4;
    at_limits_ = stage_.variant.chance(.2);
    if (at_limits_) { // By default, too, the two limits are equal.
      options_.client.max_channels = stage_.variant.pick<std::size_t>({2, 5});
      options_.client.join_rate = static_cast<double>(options_.client.max_channels);
    }
    if (stage_.variant.chance(.3)) options_.joins = model_of_joins(stage_);
    if (random application{seed, "application"}; application.chance(.3))
      options_.events = model_of_events(stage_, application.pick({10, 300, 4000}));
    if (capacity_.relay_log < 1000) capacity_.held_events = capacity_.relay_log;
    if (r.chance(.2)) options_.fetch = model_of_fetch(stage_);
  }
  // Sessions must end while their gateways exist, and those while the cluster does.
  ~scenario() { // NOLINT(bugprone-exception-escape): std::bad_alloc only
    for (const auto& x : all_hosts_) x->crash();
    stage_.nodes.forget_scripts();
    pages_.clear();
    stage_.nodes.forget_scripts();
    stage_.events.clear();
  }
  scenario(const scenario&) = delete;
  scenario& operator=(const scenario&) = delete;

  void play() {
    auto& nodes = stage_.nodes;
    stage_.hosts.resize(static_cast<std::size_t>(nodes.size()));
    for (int n = 0; n < nodes.size(); ++n) start(n);
    nodes.run_until(3s);
    stage_.faulty = level_ == severity::faults;
    for (int i = stage_.full_room ? small_room : 3 + stage_.chance.index(4); i != 0; --i)
      pages_.emplace_back(stage_, "p" + std::to_string(i), options_).mount(room_names[0]);
    for (std::size_t i = 1; at_limits_ && i < options_.client.max_channels; ++i)
      pages_[0].mount("realtime:extra" + std::to_string(i));
    backend_.emplace(stage_, room_names[stage_.chance.chance(.8) ? 0 : 1]);
    request_lease();
    watch_pages();
    stage_.flooded = stage_.chance.chance(stage_.orderly ? .3 : .1);
    flood(stage_.chance.pick<std::size_t>({800, 1600}));
    for (int bursts = 2 + stage_.chance.index(5); bursts != 0; --bursts) {
      if (level_ == severity::faults) inject_fault();
      if (stage_.has_stalls && stage_.chance.chance(.6)) {
        const int n = stage_.chance.index(stage_.hosts.size());
        stall_link(n, max_node_lag + stage_.up_to(stage_.chance.pick({0, 500, 3000})));
        nodes.run_until(stage_.now() + max_node_lag);
      }
      if (level_ == severity::restarts && (!stage_.has_stalls || stage_.chance.chance(.5)))
        operate();
      const auto gap = stage_.chance.pick({5, 30, 300});
      for (int i = stage_.chance.index(25); i != 0; --i) {
        act();
        nodes.run_until(stage_.now() + stage_.up_to(gap));
      }
      nodes.run_until(stage_.now() + stage_.up_to(3000));
    }
    stage_.faulty = false;
    if (stage_.flooded) faults_end_ = std::max(faults_end_, stage_.now() + max_list_lag + 1s);
    nodes.run_until(std::max(faults_end_, stage_.now()));
    if (!rollout_.empty()
        && !nodes.run_until(stage_.now() + 1min, [this] { return rollout_.empty(); }))
      stage_.fail("G12: a restarted gateway does not become ready");
    stage_.flooded = false;
    watch_until_ = stage_.now() + drain_time + max_list_lag;
    // Long enough for a poll to time out, and then for the session that it has left behind.
    nodes.run_until(stage_.now() + (stage_.calm ? 18s : 50s));
    // A tiny inbox takes a few events from each resend, so a flood may still be on its way.
    for (const auto limit = stage_.now() + 1min; is_relaying() && stage_.now() < limit;)
      nodes.run_until(stage_.now() + 10s);
    check_at_rest();
  }

private:
  bool is_relaying() const {
    return capacity_.relay_inbox == tiny_inbox
           && std::ranges::any_of(stage_.hosts,
                                  [](const auto& x) { return x && x->logic().waits_for_peers(); });
  }

  /// `cut_off`: for so long it reaches no peer, and a raised `alone_after` keeps it waiting.
  void start(int n, instant cut_off = 0ms) {
    auto& slot = stage_.hosts[static_cast<std::size_t>(n)];
    if (slot || stage_.now() < stage_.bye_arrives)
      return stage_.after(50ms, [=, this] { start(n, cut_off); }); // it is still stopping
    auto options = options_;
    options.alone_after += cut_off;
    slot = all_hosts_.emplace_back(std::make_shared<gateway_host>(stage_, n, options, capacity_));
    if (cut_off != 0ms) slot->await_dial(cut_off);
    const bool lacks_keys = restarting_.contains(n) && stage_.chance.chance(.1);
    if (has_sole_seed_ && n == 0 && restarting_.contains(n))
      slot->await_dial(stage_.hosts.size() > 1 ? stage_.up_to(max_redial_ms)
                                               : options_.alone_after);
    if (stage_.has_stalls && restarting_.contains(n)) stall_link(n, 0ms);
    slot->start(lacks_keys ? stage_.up_to(4000) : 0ms);
    for (const auto& other : stage_.hosts)
      if (other && !stage_.cuts.contains({other->node(), n}))
        other->execute([other, n] { other->logic().on_link_restored(world::name_of(n)); });
    restarting_.erase(n);
    if (cut_off != 0ms) // Some of the pages land there.
      for (auto& x : pages_) x.reconnect();
  }

  // -- what people do
  void act() {
    auto& r = stage_.chance;
    auto& who = pages_[r.below(pages_.size())];
    const auto& topic = room_names[stage_.full_room || r.chance(.8) ? 0 : 1];
    const auto choice = r.below(100);
    // The first two pages never leave, so that they must be shown all the time.
    if ((&who == &pages_[0] || &who == &pages_[1]) && (choice < 28 || choice >= 97)) return;
    if (choice < 2)
      who.close_tab(stage_.up_to(8000));
    else if (choice < 20)
      who.mount(topic);
    else if (choice < 28)
      who.leave(topic);
    else if (choice < 60)
      who.update(topic);
    else if (choice < 68)
      for (int i = r.pick({1, 1, 6}); i != 0; --i) who.send_event(topic);
    else if (choice < 93)
      publish(topic, r.pick({1, 1, 1, 8}));
    else if (choice < 97)
      who.reconnect();
    else if (who.signed_in())
      r.chance(.5) ? disconnect(who) : remove(topic, who);
  }

  /// Publishes twice as much as a slow client reads.
  void flood(std::size_t event_bytes) {
    if (!stage_.flooded) return;
    publish(room_names[0], 1, event_bytes);
    stage_.after(instant{event_bytes * 500 / slow_line_rate}, [=, this] { flood(event_bytes); });
  }

  /// Sends a request of the backend, which is carried out if the gate admits it.
  static void send_request(const std::shared_ptr<gateway_host>& at, request_kind what,
                           const std::function<void()>& serve) {
    at->execute([at, what, serve] {
      at->enter(what, [serve](bool admitted) {
        if (admitted) serve();
      });
    });
  }

  void query(const std::string& topic) {
    const auto at = pick_gateway(stage_);
    if (!at || !stage_.orderly) return;
    send_request(at, request_kind::read, [this, topic, n = at->node()] {
      stage_.check_online("a query of " + world::name_of(n), topic, max_node_lag,
                          [&](const std::string& key) { return stage_.nodes.sees(n, topic, key); });
    });
  }

  /// Returns until when a removal may hit the joins of its user.
  instant end_of_removal() const {
    return stage_.now() + max_list_lag
           + (stage_.calm ? 0ms : gateway::recent_removals::moving_time);
  }

  void watch_pages() {
    for (auto& x : pages_) x.check_progress();
    query(room_names[stage_.chance.below(2)]);
    if (stage_.now() < watch_until_) stage_.after(250ms, [this] { watch_pages(); });
  }

  void publish(const std::string& topic, int count, std::size_t padding = 0) {
    const auto at = pick_gateway(stage_);
    if (!at) return;
    at->execute([this, at, topic, count, padding, sent_at = stage_.now()] {
      if (at->logic().stopping) return;
      const auto publisher =
          publishers_.try_emplace(at->name(), ++stage_.last_number).first->second;
      if (at->logic().http_events->rejects()) return;
      std::vector<gateway::backend_event> events;
      for (int i = 0; i < count; ++i) {
        const auto id = std::to_string(stage_.events.size());
        stage_.say(world::name_of(at->node()),
                   ("publishes event " + id).append(" in ").append(topic));
        stage_.events.push_back({topic, at, publisher, stage_.now()});
        stage_.events.back().sent_at = sent_at;
        events.push_back({topic, gateway::encode_tail(topic, "news",
                                                      R"({"id":)" + id + R"(,"text":")"
                                                          + std::string(padding, 'x') + "\"}")});
      }
      ++open_requests_[at.get()];
      at->logic().http_events->publish(std::move(events),
                                       [this, at = at.get()] { --open_requests_[at]; });
    });
  }

  /// Returns true if `at` has met the other gateway, or a third one has met both during its start.
  bool knows_of(const gateway_host& at, const gateway_host& other) const {
    constexpr auto now = instant::max();
    const auto knows_both = [&](const auto& x) {
      return x && x.get() != &other && at.has_seen(*x, now) && x->has_seen(at, now)
             && x->has_seen(other, now);
    };
    return at.has_seen(other, now)
           || (stage_.orderly && !other.ready() && !other.stopping()
               && std::ranges::any_of(stage_.hosts, knows_both));
  }

  void disconnect(page& who) {
    const auto at = pick_gateway(stage_);
    if (!at) return;
    who.expect_close("phoenix");
    send_request(at, request_kind::write, [this, at, &who, key = who.key()] {
      stage_.say(world::name_of(at->node()), "disconnects " + key);
      for (const auto& topic : room_names) stage_.online.removed(topic, key, end_of_removal());
      std::vector<std::pair<std::shared_ptr<gateway_host>, std::uint64_t>> targets;
      auto unseen = targets; // on gateways that this one cannot know of
      for (const auto& host : stage_.hosts) {
        if (!host) continue;
        for (const auto& [id, x] : host->logic().sessions->all())
          if (x->uses(key)) (knows_of(*at, *host) ? targets : unseen).emplace_back(host, id);
      }
      const auto confirmed = who.watch_removal({});
      at->logic().disconnect_key(key, [=, this](const std::vector<std::string>& silent) {
        *confirmed = silent.empty();
        // Events may push a disconnect out of a tiny log.
        if (stage_.calm && capacity_.relay_log > 1000 && !silent.empty())
          stage_.fail("G6: a disconnect was not confirmed");
        for (const auto& [host, id] : targets)
          if (std::count(silent.begin(), silent.end(), world::name_of(host->node())) == 0
              && host->running() && host->logic().sessions->all().contains(id))
            stage_.fail("G6: " + key + " is still connected after a confirmed disconnect");
        if (!stage_.orderly || !silent.empty()) return;
        stage_.after(instant{max_redial_ms} + link_stall::max_length + max_node_lag, [=, this] {
          for (const auto& [host, id] : unseen)
            if (host->running() && host->logic().sessions->all().contains(id))
              stage_.fail("G6: a confirmed disconnect of " + key + " has missed a gateway");
        });
      });
    });
  }

  void remove(const std::string& topic, page& who) {
    const auto at = pick_gateway(stage_);
    if (!at) return;
    who.expect_close(topic);
    send_request(at, request_kind::write, [this, at, topic, &who, key = who.key()] {
      stage_.say(world::name_of(at->node()), "removes " + key + " from " + topic);
      stage_.online.removed(topic, key, end_of_removal());
      std::vector<std::pair<std::shared_ptr<gateway_host>, std::uint64_t>> targets;
      for (const auto& host : stage_.hosts) {
        if (!host || !at->has_seen(*host, instant::max())) continue;
        for (const auto& [id, x] : host->logic().sessions->all())
          if (x->uses(key) && is_tracked(*x, topic)) targets.emplace_back(host, id);
      }
      const auto joins = joins_of(key);
      const auto confirmed = who.watch_removal(topic);
      at->logic().remove_key(topic, key, [=, this](const std::vector<std::string>& silent) {
        *confirmed = silent.empty();
        if (!stage_.calm || !silent.empty() || joins != joins_of(key) || !joins) return;
        for (const auto& [host, id] : targets)
          if (const auto found = host->logic().sessions->all().find(id);
              found != host->logic().sessions->all().end() && is_tracked(*found->second, topic))
            stage_.fail("G9: " + key + " is still in its topic after a confirmed removal");
      });
    });
  }

  static bool is_tracked(const gateway::session& who, const std::string& topic) {
    const auto all = who.presences();
    return std::any_of(all.begin(), all.end(), [&](const auto& x) { return x.first == topic; });
  }
  std::optional<std::uint64_t> joins_of(const std::string& key) const {
    for (const auto& x : pages_)
      if (x.key() == key) return x.settled_joins();
    return std::nullopt;
  }

  // -- a device that keeps a lease, and does what the responses tell it
  void request_lease() {
    stage_.after(2s, [this] { request_lease(); });
    const auto at = pick_gateway(stage_);
    if (!at) return;
    send_request(at, request_kind::write, [this, at, name = lease_, number = ++lease_requests_] {
      const auto done = [this, name, number, node = at->node()](const gateway::http_reply& x) {
        stage_.say(device_key, std::to_string(x.status) + " " + x.body);
        if (x.status == 201 && number == lease_requests_)
          lease_ = boost::json::parse(x.body).at("lease").as_string().c_str();
        if (x.status == 201 && stage_.hosts.size() > 1)
          stage_.online.tracked(room_names[1], device_key, {}, node, stage_.stall, stage_.now());
        if (x.status != 404 || name != lease_) return;
        if (level_ != severity::faults && stage_.hosts.size() > 1)
          stage_.fail("G7: a lease was lost, though it was renewed in time");
        lease_.clear();
      };
      auto& desk = *at->logic().leases;
      const auto rights = gateway::grant::all();
      if (name.empty())
        desk.create(room_names[1], R"({"key":"device","ttl":"15s"})", rights, done);
      else
        desk.change(name, false, {}, rights, done);
    });
  }

  // -- what operators do. Of several gateways, they keep one ready and with room in its tracker.

  gateway_host& host_of(int n) { return *stage_.hosts[static_cast<std::size_t>(n)]; }
  bool all_ready() const {
    return restarting_.empty()
           && std::ranges::all_of(stage_.hosts, [](const auto& x) { return x && x->ready(); });
  }

  void operate() {
    if (!all_ready() || !rollout_.empty() || stage_.now() < full_until_) return;
    auto& r = stage_.chance;
    const int size = stage_.nodes.size(), n = r.index(stage_.hosts.size()), next = (n + 1) % size;
    const auto choice = r.below(4);
    const auto pause = stage_.up_to(r.pick({500, 500, 6000}));
    if (choice == 0) {
      for (int i = 0; i < size; ++i) rollout_.push_back((n + i) % size);
      roll();
    } else if (choice == 1) {
      const auto length = stage_.up_to(4000);
      full_until_ = stage_.now() + length;
      faults_end_ = std::max(faults_end_, full_until_);
      host_of(n).fill_tracker(length);
      if (size > 2) restart(next, 0ms, pause);
    } else {
      restart(n, 0ms, pause);
      // A node that starts while its only seed is down cannot find its cluster.
      if (has_sole_seed_ && (n == 0 || next == 0)) return;
      if (size > 2 && r.chance(.7)) restart(next, stage_.up_to(r.pick({25, 300})), pause);
    }
  }

  void restart(int n, instant delay, instant pause) {
    restarting_.insert(n);
    faults_end_ = std::max(faults_end_, stage_.now() + delay + pause + 5s);
    stage_.after(delay, [this, n, pause] {
      host_of(n).stop_gracefully();
      stage_.after(200ms + stage_.up_to(500), [this] { disturb_move(); });
      stage_.after(pause, [this, n] { start(n); });
    });
  }

  /// A tab is closed, or its user is removed, while the clients of a gateway are moving.
  void disturb_move() {
    auto& r = stage_.chance;
    auto& who = pages_[2 + r.below(pages_.size() - 2)];
    if (r.chance(.3))
      who.close_tab(drain_time + stage_.up_to(3000));
    else if (who.signed_in() && r.chance(.3))
      r.chance(.5) ? disconnect(who) : remove(room_names[0], who);
  }

  /// Stops the next gateway as soon as the last one is ready again.
  void roll() {
    if (all_ready()) {
      restart(rollout_.back(), 0ms, 0ms);
      rollout_.pop_back();
    }
    if (!rollout_.empty()) stage_.after(20ms, [this] { roll(); });
  }

  // -- faults

  /// Stalls a link of that node, while pages reload and the backend disconnects one.
  void stall_link(int a, instant delay) {
    if (stage_.now() < stage_.stall.ends + max_list_lag) return;
    const int b = (a + 1 + stage_.chance.index(stage_.hosts.size() - 1)) % stage_.nodes.size();
    const auto begins = stage_.now() + delay;
    const auto length = link_stall::max_length - stage_.up_to(stage_.chance.pick({300, 2200}));
    stage_.stall = {a, b, begins - max_node_lag, begins, begins + length};
    stage_.online.stalls(stage_.stall);
    faults_end_ = std::max(faults_end_, stage_.stall.ends + 5s);
    stage_.nodes.at(begins, [=, this] {
      stage_.say(world::name_of(a), "has a stalled link to " + world::name_of(b) + " for "
                                        + std::to_string(length.count()) + " ms");
      stage_.nodes.clog({{a, b}, {b, a}}, length);
      for (auto& x : pages_)
        if (stage_.chance.chance(.4))
          stage_.after(stage_.up_to(length.count()), [&x] { x.reconnect(); });
      stage_.after(stage_.up_to(length.count()), [this] {
        if (pages_.back().signed_in()) disconnect(pages_.back());
      });
    });
  }

  void inject_fault() {
    auto& r = stage_.chance;
    const auto host = pick_gateway(stage_);
    if (!host || restarting_.contains(host->node())) return;
    const int n = host->node();
    const auto length = stage_.up_to(r.pick({500, 6000, 6000, 20'000}));
    const auto choice = r.below(15);
    faults_end_ = std::max(faults_end_, stage_.now() + length + 5s);
    if (stage_.variant.chance(.05)) {
      restarting_.insert(n);
      host->end_tracker();
      stage_.after(length, [this, host, n] {
        host->stop_gracefully();
        start(n);
      });
    } else if (choice <= 1) {
      restarting_.insert(n);
      choice == 0 ? host->stop_gracefully() : host->crash();
      const auto cut_off = stage_.variant.chance(.3) ? stage_.up_to(25'000) : 0ms;
      faults_end_ += cut_off;
      stage_.after(length, [=, this] { start(n, cut_off); });
    } else if (choice == 2) {
      stage_.stalled = true;
      if (!stage_.nodes.paused(n)) host->suspend(length);
    } else if (choice == 3) {
      stage_.stalled = true;
      pages_[r.below(pages_.size())].stall(length);
    } else if (choice == 4) {
      host->resync();
    } else if (choice == 5) {
      stage_.say(world::name_of(n), "restarts its shard");
      stage_.nodes.crash_shard(n, 0, stage_.variant.chance(.5));
    } else if (choice <= 7) {
      stage_.stalled = true;
      host->overload(std::min<instant>(length, 6s));
    } else if (choice <= 9) {
      stage_.stalled = true;
      host->admit_crowd(std::min<instant>(length, 3s));
    } else if (choice == 14) {
      host->fill_tracker(length);
    } else if (const int other = r.index(stage_.hosts.size()); other != n) {
      choice <= 11 ? partition(stage_, n, other, length) : flap(n, other, stage_.now() + 18s);
    }
  }

  /// Breaks a link for a moment, again and again. Each time, both ends repeat what is unanswered.
  void flap(int a, int b, instant until) {
    faults_end_ = std::max(faults_end_, until + 5s);
    partition(stage_, a, b, stage_.up_to(300));
    if (const auto pause = 500ms + stage_.up_to(12'000); stage_.now() + pause < until)
      stage_.after(pause, [=, this] { flap(a, b, until); });
  }

  void check_at_rest() {
    for (const auto& x : pages_) x.check_at_rest();
    for (const auto& x : stage_.hosts)
      if (x) x->sockets().check_at_rest();
    for (const auto& [host, count] : open_requests_)
      if (count != 0) stage_.fail("G8: a request of the backend has got no response");
    for (const auto& topic : room_names) {
      std::multiset<std::string> wanted;
      for (const auto& x : pages_)
        if (x.is_present(topic)) wanted.insert(x.key());
      if (topic == room_names[1]) wanted.insert(device_key);
      if (backend_ && backend_->topic() == topic && !std::ranges::equal(backend_->keys(), wanted))
        stage_.fail("G2: the stream shows other users than those who are in " + topic);
      for (int n = 0; n < stage_.nodes.size(); ++n) {
        std::multiset<std::string> shown;
        for (const auto x : stage_.nodes.presences(n, topic)) shown.emplace(x.key());
        if (shown != wanted)
          stage_.fail("G2: " + topic + " has " + std::to_string(shown.size()) + " presences on "
                      + world::name_of(n) + ", and should have " + std::to_string(wanted.size()));
      }
    }
  }

  stage stage_;
  severity level_ = severity::calm;
  bool has_sole_seed_ = false; ///< the first node; otherwise all nodes are seeds
  bool at_limits_ = false;     ///< the first page has as many channels as it may have
  gateway::gateway_options options_;
  gateway::load_limits capacity_;
  std::map<const gateway_host*, int> open_requests_;     ///< those of the backend
  std::vector<std::shared_ptr<gateway_host>> all_hosts_; ///< also those that have ended
  std::deque<page> pages_;
  std::map<std::string, std::uint64_t> publishers_; ///< by the name of the gateway
  std::set<int> restarting_;
  std::vector<int> rollout_; ///< the nodes that a rolling restart has yet to stop
  std::optional<stream_reader> backend_;
  instant full_until_{0}, faults_end_{0}, watch_until_ = instant::max();
  std::string lease_; ///< empty while the device has none
  std::uint64_t lease_requests_ = 0;
};

} // namespace

std::string run(std::uint64_t seed, const run_options& how) {
  try {
    if (how.bans || how.bug >= canary::unrepaired_bans) {
      play_bans(seed, how);
    } else {
      scenario{seed, how}.play();
      play_freeze(seed, how);
    }
    return {};
  } catch (const violation& x) {
    return x.what();
  }
}

} // namespace rollcall::sim::gateways
