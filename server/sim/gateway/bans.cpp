#include "sim/gateway/bans.hpp"

#include "gateway/events/backend_queue.hpp"
#include "sim/gateway/intruder.hpp"

#include <deque>
#include <map>
#include <set>
#include <utility>

namespace rollcall::sim::gateways {

using namespace std::chrono_literals;

namespace {

constexpr instant max_clock_jump = 400 * 24h;

settings cluster_for_bans(std::uint64_t seed) {
  random r{seed, "cluster"};
  auto x = settings::calm(r.pick({1, 2, 2, 3, 3, 4}));
  x.options.broadcast_period = 1000ms;
  x.options.max_silent_periods = 2;
  x.options.down_period = r.pick({3000ms, 5000ms});
  x.options.permdown_period = r.pick({15'000ms, 1'200'000ms}); // Some gateways are forgotten.
  x.weather.delay = r.pick({5ms, 40ms});
  return x;
}

class ban_scenario {
public:
  ban_scenario(std::uint64_t seed, const run_options& how)
      : stage_(seed, cluster_for_bans(seed), {.bug = how.bug, .story = how.story, .tokens = true}) {
    auto& r = stage_.chance;
    stage_.calm = stage_.orderly = false;
    stage_.kernel_buffer = 2000;
    stage_.max_delay_ms = r.pick({1, 5, 30});
    for (int n = 0; n < stage_.nodes.size(); ++n)
      stage_.clocks.push_back(2 * max_clock_jump + stage_.up_to(max_skew_)); // always after 1970
    judge_.on_clocks_set();
    if (!has_jumps_) capacity_.min_ban_hold = 0ms; // Otherwise no run is long enough to forget.
    options_.leave_grace = r.pick({0ms, 0ms, 20'000ms});
    if (r.chance(.3)) options_.joins = model_of_joins(stage_);
    capacity_.relay_log = r.pick<std::size_t>({200, 1'000'000});
  }
  // Sessions must end while their gateways exist, and those while the cluster does.
  ~ban_scenario() { // NOLINT(bugprone-exception-escape): std::bad_alloc only
    for (const auto& x : all_hosts_) x->crash();
    stage_.nodes.forget_scripts();
    users_.clear();
    stage_.nodes.forget_scripts();
    stage_.events.clear();
  }
  ban_scenario(const ban_scenario&) = delete;
  ban_scenario& operator=(const ban_scenario&) = delete;

  void play() {
    auto& r = stage_.chance;
    stage_.hosts.resize(stage_.clocks.size());
    for (int n = 0; n < stage_.nodes.size(); ++n) start(n);
    watch();
    wait(3s);
    stage_.faulty = true;
    for (const auto* key : {"ada", "bob", "eve"})
      users_.emplace_back(stage_, judge_, key, options_);
    // With these, a list takes several messages.
    for (int i = r.pick({0, 0, 30}); i != 0; --i) request({}, "other" + std::to_string(i), 1h);
    for (int bursts = 2 + r.index(4); bursts != 0; --bursts) {
      if (has_jumps_) let_clocks_jump();
      inject_fault();
      for (int i = r.index(30); i != 0; --i) {
        act();
        wait(stage_.up_to(r.pick({5, 100, 1000})));
      }
    }
    while (stage_.now() < faults_end_) wait(faults_end_ - stage_.now());
    stage_.faulty = false;
    stage_.calm_from = stage_.now() + 21s; // A poll that was lost has timed out by then.
    wait(22s + ban_judge::max_spread);
    for (int i = 0; i < 2; ++i) { // The first join may find that its session has ended.
      for (auto& x : users_) x.join_all();
      for (const auto& topic : room_names) publish(topic);
      wait(max_list_lag / 2);
    }
    for (const auto& x : users_) x.check_at_rest();
    check_silence();
  }

private:
  using host_pair = std::pair<const gateway_host*, const gateway_host*>;

  void wait(instant time) { stage_.nodes.run_until(stage_.now() + time); }

  // -- the backend and the users

  void act() {
    auto& r = stage_.chance;
    auto& who = users_[r.below(users_.size())];
    const auto topic = r.chance(.3) ? std::string{} : room_names[r.below(2)];
    const auto choice = r.below(10);
    if (choice == 0)
      request(topic, who.key(), r.chance(.5) ? instant{1h} : 100ms + stage_.up_to(30'000));
    else if (choice == 1 && r.chance(.6))
      request(topic, who.key(), 0ms);
    else if (choice < 4)
      publish(room_names[r.below(2)]);
    else
      who.act();
  }

  void publish(const std::string& topic) {
    const auto at = pick_gateway(stage_);
    if (!at || at->logic().stopping) return;
    const auto payload = R"({"id":)" + std::to_string(stage_.events.size()) + "}";
    stage_.events.push_back({topic, at, 0, stage_.now()});
    at->logic().http_events->publish({{topic, gateway::encode_tail(topic, "news", payload)}},
                                     nullptr);
  }

  void request(const std::string& topic, const std::string& key, instant ttl) {
    if (const auto at = pick_gateway(stage_))
      at->enter(request_kind::write, [=, this, &host = *at](bool admitted) {
        if (admitted) submit(host, topic, key, ttl);
      });
  }

  void submit(gateway_host& at, const std::string& topic, const std::string& key, instant ttl) {
    // Of two requests that do not know of each other, only the clocks tell which is the later one.
    if (const auto* last = judge_.latest(topic, key);
        last != nullptr && !last->is_known_to(at, stage_.now())
        && (stage_.now() <= last->at + instant{max_skew_} + 100ms
            || judge_.wall_time_of(at) <= last->version))
      return;
    stage_.say(world::name_of(at.node()), "bans " + key + " from \"" + topic + "\" for "
                                              + std::to_string(ttl.count()) + " ms");
    const auto number = judge_.on_request(at, topic, key, ttl);
    std::vector<const gateway_host*> met;
    for (const auto& x : stage_.hosts)
      if (x && at.has_seen(*x, instant::max())) met.push_back(x.get());
    const auto done = [=, this](const std::vector<std::string>& silent, bool is_unsaved) {
      if (!is_unsaved) judge_.on_saved(number);
      for (const auto* x : met)
        if (x->running() && std::ranges::count(silent, world::name_of(x->node())) == 0)
          judge_.on_confirmed(number, *x);
      if (stage_.fault(.02)) restart_after_response();
    };
    at.logic().banning.submit(topic, key, ttl, done);
  }

  // -- what must have spread

  bool are_linked(const gateway_host& a, const gateway_host& b) const {
    return !stage_.cuts.contains({a.node(), b.node()}) && a.has_seen(b, instant::max())
           && b.has_seen(a, instant::max());
  }

  void watch() {
    stage_.after(100ms, [this] { watch(); });
    const auto as_of = stage_.now() - ban_judge::max_spread;
    std::map<host_pair, instant> still_linked;
    for (const auto& from : stage_.hosts)
      for (const auto& to : stage_.hosts) {
        if (!from || !to || from == to || !are_linked(*from, *to)) continue;
        const host_pair way{from.get(), to.get()};
        const auto since = linked_since_.try_emplace(way, stage_.now()).first->second;
        still_linked[way] = since;
        if (since <= as_of) judge_.pass_on(*from, *to, as_of, stage_.now());
      }
    linked_since_ = std::move(still_linked);
    for (const auto& x : users_) x.check_closed();
    for (const auto& x : stage_.hosts)
      if (x && !x->stopping()) check_presences(*x);
  }

  /// A gateway that admits a user in time has the bans of each peer that it is able to reach.
  void expect_bans_of_peers(const gateway_host& x) {
    const auto began = started_at_.at(&x);
    if (stage_.now() >= began + ban_judge::max_start_wait) return;
    const auto announced = began - 2s; // Its peers have heard by then that it has bans.
    for (const auto& from : stage_.hosts)
      if (from && from.get() != &x && !from->stopping() && last_cut_ < announced
          && x.has_seen(*from, instant::max()))
        judge_.pass_on(*from, x, announced, stage_.now() - 1ms);
  }

  /// The users try a starting gateway again and again.
  void watch_start(const std::shared_ptr<gateway_host>& x) {
    if (!x->running() || stage_.now() >= started_at_.at(x.get()) + ban_judge::max_start_wait)
      return;
    for (auto& who : users_) {
      who.create_lease(x, room_names[0]);
      if (users_search_) who.try_another_gateway();
    }
    if (!x->ready()) stage_.after(100ms, [this, x] { watch_start(x); });
  }

  /// Checks the presences that this gateway has tracked, as its pages get them.
  void check_presences(const gateway_host& at) const {
    const auto since = stage_.now() - max_list_lag;
    if (started_at_.at(&at) + drain_time > since) return; // Its predecessor's may be draining.
    for (const auto& topic : room_names)
      for (const auto x : stage_.nodes.presences(at.node(), topic))
        if (const std::string key{x.key()}; x.replica().name == world::name_of(at.node())
                                            && judge_.must_keep_out(at, topic, key, since))
          stage_.fail("G21: " + x.replica().name + " shows " + key + " despite a ban");
  }

  void check_silence() {
    const auto before = stage_.ban_messages;
    wait(3s);
    if (stage_.ban_messages != before) stage_.fail("G21: gateways that agree still send bans");
  }

  // -- faults

  void start(int n) {
    auto& slot = stage_.hosts[static_cast<std::size_t>(n)];
    if (slot || stage_.now() < stage_.bye_arrives)
      return stage_.after(50ms, [this, n] { start(n); }); // It is still stopping.
    slot = all_hosts_.emplace_back(std::make_shared<gateway_host>(stage_, n, options_, capacity_));
    if (loses_files_ && stage_.chance.chance(.5)) stage_.files.erase(n);
    judge_.on_start(*slot, stage_.files.contains(n));
    slot->start(0ms);
    started_at_[slot.get()] = stage_.now();
    slot->on_user = [this, &x = *slot] { expect_bans_of_peers(x); };
    watch_start(slot);
    for (const auto& other : stage_.hosts)
      if (other && !stage_.cuts.contains({other->node(), n}))
        other->logic().on_link_restored(world::name_of(n));
    restarting_.erase(n);
  }

  void restart_after_response() {
    faults_end_ = std::max(faults_end_, stage_.now() + 1ms);
    stage_.after(0ms, [this] { restart_all(); });
  }

  void restart_all() {
    faults_end_ = std::max(faults_end_, stage_.now() + 12s);
    const bool crashes = stage_.chance.chance(.7);
    for (const auto& x : std::vector{stage_.hosts}) {
      if (!x || !restarting_.insert(x->node()).second) continue;
      crashes ? x->crash() : x->stop_gracefully();
      stage_.after(stage_.up_to(stage_.chance.pick({100, 6000})),
                   [this, n = x->node()] { start(n); });
    }
  }

  /// One clock jumps, or all do, as after a wrong answer from their time server.
  void let_clocks_jump() {
    auto& r = stage_.variant;
    const auto size = r.pick<instant>({20s, 2h, max_clock_jump});
    const auto jump = r.chance(.7) ? size : -size;
    const auto length = r.pick<instant>({300ms, 4s, 30s});
    const int only = r.chance(.3) ? -1 : r.index(stage_.nodes.size());
    faults_end_ = std::max(faults_end_, stage_.now() + length + 6s);
    for (int n = 0; n < stage_.nodes.size(); ++n) {
      if ((only != -1 && n != only) || !wrong_clocks_.insert(n).second) continue;
      judge_.on_jump(n, jump > 0ms, stage_.now() + length);
      move_clock(n, jump);
      stage_.after(length, [this, n, jump] {
        move_clock(n, -jump);
        wrong_clocks_.erase(n);
      });
    }
  }

  void move_clock(int n, instant by) {
    stage_.say(world::name_of(n), "moves its clock by " + std::to_string(by.count()) + " ms");
    stage_.clocks[static_cast<std::size_t>(n)] += by;
  }

  void inject_fault() {
    auto& r = stage_.chance;
    if (r.chance(.15)) return restart_all();
    const auto host = pick_gateway(stage_);
    if (!host) return;
    const int n = host->node();
    const auto length = stage_.up_to(r.pick({500, 6000, 25'000}));
    faults_end_ = std::max(faults_end_, stage_.now() + length + 6s);
    if (const auto choice = r.below(5); choice >= 2) {
      for (int other = 0; other < stage_.nodes.size(); ++other)
        if (other != n && (choice > 2 || r.chance(.5))) partition(stage_, n, other, length);
      last_cut_ = std::max(last_cut_, stage_.now() + length);
    } else if (restarting_.insert(n).second) {
      choice == 0 ? host->stop_gracefully() : host->crash();
      stage_.after(length, [this, n] { start(n); });
    }
  }

  stage stage_;
  ban_judge judge_{stage_};
  const int max_skew_ = stage_.chance.pick({0, 50, 3000, 60'000}); ///< in milliseconds
  const bool loses_files_ = stage_.chance.chance(.3);
  const bool has_jumps_ = stage_.variant.chance(.5);
  const bool users_search_ = stage_.variant.chance(.5);
  gateway::gateway_options options_;
  gateway::load_limits capacity_;
  std::vector<std::shared_ptr<gateway_host>> all_hosts_; ///< also those that have ended
  std::deque<intruder> users_;
  std::map<host_pair, instant> linked_since_;
  std::map<const gateway_host*, instant> started_at_;
  std::set<int> restarting_, wrong_clocks_;
  instant faults_end_{0}, last_cut_{0};
};

} // namespace

void play_bans(std::uint64_t seed, const run_options& how) { ban_scenario{seed, how}.play(); }

} // namespace rollcall::sim::gateways
