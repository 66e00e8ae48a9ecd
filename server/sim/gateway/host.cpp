#include "sim/gateway/host.hpp"

#include "base/presence_rules.hpp"
#include "gateway/peers/lease_desk.hpp"
#include "gateway/peers/relay.hpp"
#include "gateway/rooms/rooms.hpp"
#include "gateway/sessions/session.hpp"
#include "gateway/transport/long_poll.hpp"

#include <set>
#include <utility>

namespace rollcall::sim::gateways {

using namespace std::chrono_literals;

namespace {

constexpr const char* gateway_topic = "gateways";
constexpr const char* starting_topic = "starting";
constexpr const char* bans_topic = "bans";

gateway::tracker_answer answer_of(errc code) {
  return code == errc::none ? gateway::tracker_answer{"ref", {}}
                            : gateway::tracker_answer{{}, to_string(code), code};
}

/// Turns the bans among the entries of the relay into entries that are only acknowledged.
std::string without_bans(std::string_view entries) {
  std::string result;
  while (auto x = gateway::msg::take_entry(entries)) {
    if (x->kind == static_cast<char>(gateway::relay_entry::ban)) x->text = {};
    result += gateway::msg::encode_entry(*x);
  }
  return result;
}

} // namespace

gateway_host::gateway_host(stage& s, int node, gateway::gateway_options options,
                           const gateway::load_limits& capacity)
    : stage_(s),
      node_(node),
      node_name_(world::name_of(node)),
      name_(gateway::make_gateway_name(node_name_, random_hex(16))) {
  gateway::environment& outside = *this;
  if (stage_.options.tokens && stage_.options.bug != canary::early_users)
    options.jwt_secret_file = "secret"; // Nothing reads it.
  engine_ = std::make_unique<gateway::engine>(options, outside, name_, now(), capacity);
  sockets_.emplace(stage_, outside, engine_->load, [this](instant when, task f) {
    stage_.nodes.at(when, in_gateway(std::move(f)));
  });
}

gateway_host::~gateway_host() = default;

// -- the process -----------------------------------------------------------------------

void gateway_host::start(instant without_keys) {
  keys_at_ = stage_.now() + without_keys;
  stage_.say(node_name_, "starts as " + name_);
  running_ = true;
  stage_.nodes.listen(node_, this);
  stage_.nodes.start(node_);
  if (stage_.options.bug == canary::trusted_clock)
    stage_.files[node_].compact(engine_->capacity.bans, {wall_time()});
  std::istringstream file{stage_.options.bug == canary::unread_file ? ""
                                                                    : stage_.files[node_].bytes};
  if (!file.str().empty() && !engine_->banning.restore(file))
    stage_.fail("G22: " + node_name_ + " cannot read its bans");
  stage_.nodes.track(node_, starting_topic, name_);
  if (!engine_->bans.empty() && stage_.options.bug != canary::unawaited_bans)
    stage_.nodes.track(node_, bans_topic, name_);
  stage_.nodes.track(node_, gateway_topic, name_);
  stage_.after(stage_.up_to(stage_.chance.pick({20, 20, 2000})),
               in_gateway([this] { catch_up(); }));
}

void gateway_host::await_dial(instant delay) {
  stage_.say(node_name_, "is dialed in " + std::to_string(delay.count()) + " ms");
  dialed_at_ = stage_.now() + delay;
  gives_up_seeds_at_ = stage_.now() + engine_->options.alone_after;
  for (int other = 0; other < stage_.nodes.size(); ++other)
    if (other != node_) stage_.nodes.clog({{node_, other}, {other, node_}}, delay);
}

// What `arrival_check` does.
gateway::start_stage gateway_host::find_stage() {
  using gateway::start_stage;
  if (stage_.options.bug == canary::ready_too_early) return start_stage::complete;
  if (stage_.now() < dialed_at_) {
    const bool waits = stage_.options.bug != canary::lone_seed && stage_.now() < gives_up_seeds_at_;
    return waits ? start_stage::alone : start_stage::complete;
  }
  if (!stage_.nodes.is_ready(node_))
    return all().empty() ? start_stage::alone : start_stage::linked;
  if (stage_.nodes.has_drained(node_)) return start_stage::complete;
  synced_at_ = std::min(synced_at_, stage_.now());
  if (stage_.orderly
      && stage_.now() - synced_at_
             > drain_time / 2 + (stage_.has_stalls ? link_stall::max_length : 0ms))
    stage_.fail("G14: " + node_name_ + " waits for a drain to expire");
  return start_stage::synced;
}

std::vector<std::string> gateway_host::other_nodes() const {
  std::vector<std::string> names;
  for (int n = 0; n < stage_.nodes.size(); ++n)
    if (n != node_) names.push_back(world::name_of(n));
  return names;
}

void gateway_host::catch_up() {
  from_shard([this, reached = find_stage()] {
    has_keys_ = stage_.now() >= keys_at_;
    if (!has_tracker()) return;
    if (reached == gateway::start_stage::alone) last_alone_at_ = stage_.now();
    if (stage_.options.bug != canary::endless_start || stage_.now() < started_at_ + max_time_alone
        || reached != gateway::start_stage::alone)
      engine_->on_start_progress(reached, has_keys_, other_nodes());
    if (!engine_->gate.is_open()) return stage_.after(20ms, in_gateway([this] { catch_up(); }));
    stage_.say(node_name_, "is ready");
    check_lists();
  });
}

void gateway_host::enter(request_kind what, std::function<void(bool)> done) {
  if (stage_.options.bug == canary::ungated_reads && what == request_kind::read) return done(true);
  // Pages have the provider's tokens, and the backend has a local secret.
  gateway::gated_request request{what, !stage_.has_stalls || stage_.chance.chance(.5)};
  if (what == request_kind::session) request.keys = gateway::gated_request::key_need::certain;
  engine_->gate.enter(request, [this, what, done = std::move(done)](bool admitted) {
    if (admitted && what == request_kind::session && stage_.now() < keys_at_)
      stage_.fail("G14: " + node_name_ + " has admitted a client without its keys");
    if (admitted && on_user && (what == request_kind::session || what == request_kind::checked))
      on_user();
    if (admitted && !has_tracker())
      stage_.fail("G18: " + node_name_ + " serves a request without a tracker");
    if (!admitted && what == request_kind::session && running_ && !stopping_ && has_keys_
        && has_tracker() && stage_.now() < started_at_ + max_time_alone
        && std::ranges::none_of(all(), &gateway::peer_gateway::open))
      stage_.fail("G16: " + node_name_ + " turns a client away, but knows no better gateway");
    done(admitted && running_);
  });
}

void gateway_host::announce_open() {
  to_shard([this] { stage_.nodes.untrack(node_, starting_topic, name_); });
}

void gateway_host::announce_bans(bool has_some) {
  if (!running_ || stage_.options.bug == canary::unawaited_bans) return;
  to_shard([this, has_some] {
    if (has_some)
      stage_.nodes.track(node_, bans_topic, name_);
    else
      stage_.nodes.untrack(node_, bans_topic, name_);
  });
}

void gateway_host::check_lists() const {
  if (!ready()) return;
  for (const auto& topic : room_names)
    stage_.check_online(node_name_, topic, max_node_lag, [&](const std::string& key) {
      return stage_.nodes.sees(node_, topic, key);
    });
}

void gateway_host::crash() {
  stage_.say(node_name_, "crashes");
  end(false);
}

// The node runs on, because it also stands for the tracker in which gateways list each other.
void gateway_host::end_tracker() {
  execute([this] {
    stage_.say(node_name_, "loses its tracker");
    tracker_exited_at_ = stage_.now();
    subscriptions_.clear();
    feed_.reset();
    leases_.clear();
    for (const auto& topic : room_names)
      for (const auto& x : list(topic).to_vector())
        if (x.who.replica.name == node_name_) recorded_.untrack_all(x.who.actor);
    stage_.after(stage_.up_to(sweep_period.count()),
                 in_gateway([this] { engine_->check_tracker(); }));
  });
}

void gateway_host::stop_gracefully() {
  execute([this] {
    if (std::exchange(stopping_, true)) return;
    if (stage_.skips_drains && stage_.variant.chance(.7)) {
      stage_.say(node_name_, "stops without a drain");
      stage_.online.stops(name_, stage_.now());
      return retire();
    }
    draining_ = true;
    stage_.say(node_name_, "drains");
    stage_.nodes.drain(node_, drain_time);
    // Nobody keeps the presences of the only node.
    stage_.online.drains(name_, stage_.now()
                                    + (stage_.hosts.size() > 1 ? drain_time - max_node_lag : 0ms));
    stage_.after(200ms, in_gateway([this] { retire(); }));
  });
}

void gateway_host::retire() {
  if (stage_.options.bug == canary::no_handover) return end(true);
  for (const auto& user : stage_.users)
    for (const auto& [id, x] : engine_->sessions->all())
      if (x->uses(user)) sent_away_.insert(user);
  engine_->retire(draining_);
  finish_stop(stage_.now());
}

void gateway_host::finish_stop(instant began) {
  stage_.after(5ms + stage_.up_to(100), in_gateway([this, began] {
                 if (engine_->handlers.delays_stop()) return finish_stop(stage_.now());
                 const auto waited = stage_.now() - began;
                 const bool waits = engine_->waits_for_peers() || operations_ != 0
                                    || (engine_->polls->forwarder().waits() && waited < 500ms);
                 if (waits && waited < engine_->max_stop_time()) return finish_stop(began);
                 engine_->say_bye();
                 end(true);
               }));
}

// The engine stays until the end of the run, because clients may still hold its sessions.
void gateway_host::end(bool graceful) {
  if (!std::exchange(running_, false)) return;
  const auto self = shared_from_this();
  if (!unwritten_.empty())
    stage_.files[node_].append(unwritten_.substr(0, stage_.chance.below(unwritten_.size())));
  stage_.nodes.listen(node_, nullptr);
  if (graceful) stage_.nodes.untrack(node_, gateway_topic, name_);
  stage_.nodes.stop(node_, graceful);
  if (graceful && !draining_) stage_.bye_arrives = stage_.now() + 2 * stage_.nodes.weather.delay;
  stage_.owners.stop(node_name_);
  stage_.exited.insert(name_);
  stage_.hosts[static_cast<std::size_t>(node_)] = nullptr;
  backlog_.clear();
  engine_->retire(true); // its effects go nowhere
  crowd_.reset();
  sockets_.reset();
  for (auto& [owner, f] : std::exchange(at_end_, {}))
    if (const auto alive = owner.lock()) f();
  for (const auto& other : stage_.hosts)
    if (other)
      other->execute([to = other.get(), name = node_name_] { to->engine_->on_link_lost(name); });
}

void gateway_host::suspend(instant length) {
  stage_.say(node_name_, "is suspended for " + std::to_string(length.count()) + " ms");
  if (stage_.options.bug != canary::counted_freeze) {
    resumes_at_ = stage_.now() + length;
    clock_.skip_to(engine_epoch + stage_.now());
    clock_.read(engine_epoch + resumes_at_);
  }
  stage_.nodes.slow_down(node_, length, {}); // Its shard is then behind, and combines diffs.
  stage_.nodes.pause(node_, length);
  stage_.after(length, in_gateway([] {}));
}

void gateway_host::overload(instant length) {
  stage_.say(node_name_, "is overloaded for " + std::to_string(length.count()) + " ms");
  if (std::exchange(overloaded_until_, stage_.now() + length)) return;
  count_write(stage_.chance.below(3 * engine_->capacity.max_backlog));
  execute([this] { drain_backlog(); });
}

void gateway_host::count_write(std::size_t bytes) {
  if (!overloaded_until_) return;
  backlog_bytes_ += bytes;
  engine_->load.add_backlog(bytes);
}

void gateway_host::drain_backlog() {
  const bool over = stage_.now() >= overloaded_until_;
  const auto written = over ? backlog_bytes_ : std::min<std::size_t>(backlog_bytes_, 20);
  backlog_bytes_ -= written;
  engine_->load.remove_backlog(written);
  sockets_->wake();
  if (over) return overloaded_until_.reset();
  stage_.after(50ms, in_gateway([this] { drain_backlog(); }));
}

void gateway_host::admit_crowd(instant length) {
  if (crowd_) return;
  stage_.say(node_name_, "serves a crowd for " + std::to_string(length.count()) + " ms");
  auto& r = stage_.chance;
  sockets_->set_costs({r.pick({200us, 1500us, 4000us}), r.pick({200us, 1500us, 4000us})});
  const auto clients = r.pick<std::size_t>({3, 10, 40});
  crowd_.emplace(*sockets_, engine_->load, clients, r.pick<std::size_t>({50, 200}));
  execute([this, until = stage_.now() + length] { drive_crowd(until); });
}

void gateway_host::drive_crowd(instant until) {
  if (stage_.now() >= until) {
    sockets_->set_costs({});
    return crowd_.reset();
  }
  crowd_->send();
  stage_.after(20ms, in_gateway([this, until] { drive_crowd(until); }));
}

void gateway_host::execute(task f) {
  if (!running_) return;
  backlog_.push_back(std::move(f));
  while (running_ && !backlog_.empty() && !stage_.nodes.paused(node_)) {
    const auto next = std::move(backlog_.front());
    backlog_.pop_front();
    next();
  }
}

gateway_host::task gateway_host::in_gateway(task f) {
  return [weak = weak_from_this(), f = std::move(f)]() mutable {
    if (const auto self = weak.lock()) self->execute(std::move(f));
  };
}

void gateway_host::notify_at_end(const std::shared_ptr<void>& owner, task on_end) {
  std::erase_if(at_end_, [](const auto& x) { return x.first.expired(); });
  at_end_.emplace_back(owner, std::move(on_end));
}

// -- environment -----------------------------------------------------------------------

gateway::instant gateway_host::now() const {
  return engine_epoch + std::max(stage_.now(), resumes_at_) - clock_.frozen_time();
}

std::string gateway_host::random_hex(std::size_t digits) {
  std::string out;
  while (out.size() < digits) out += "0123456789abcdef"[stage_.chance.below(16)];
  return out;
}

void gateway_host::post(task f) {
  if (running_) stage_.after(0ms, in_gateway(std::move(f)));
}

std::function<void(gateway_host::task)> gateway_host::remote_post() {
  return [weak = weak_from_this()](task f) {
    if (const auto self = weak.lock()) self->post(std::move(f));
  };
}

void gateway_host::wake_at(gateway::instant when) {
  const auto due = std::max(stage_.now(), std::chrono::ceil<instant>(when - engine_epoch));
  if (!running_ || due >= alarm_) return;
  alarm_ = due;
  stage_.nodes.at(due, in_gateway([this, due] {
                    if (due != alarm_) return;
                    alarm_ = instant::max();
                    engine_->run_timers();
                    engine_->request_wake_up();
                  }));
}

// -- the tracker -----------------------------------------------------------------------

void gateway_host::begins(int, const replica_id&) {
  for (const auto& [topic, id] : subscriptions_) send_state(topic, id, {});
  if (feed_) send_state_to_feed({});
}

void gateway_host::told(int, const diff& changes) {
  check_lists();
  for (const auto& one : changes) {
    recorded_.note_exceptions(one);
    if (feed_ && feed_->topic == one.topic)
      from_shard([this, to = feed_, one] {
        if (to == feed_) to->on_diff({one});
      });
    if (subscriptions_.contains(one.topic)) from_shard([this, one] { engine_->on_diff({one}); });
    if (one.topic != gateway_topic) continue;
    from_shard([this] {
      for (auto& [name, until] : seen_until_) until = std::min(until, stage_.now());
      for (const auto& x : all())
        if (x.up) seen_until_[x.name] = instant::max();
      engine_->others->on_peers_changed();
    });
  }
}

void gateway_host::follow(const std::string& topic,
                          const std::function<void(const std::vector<presence>&)>& on_state,
                          std::function<void(const diff&)> on_diff) {
  feed_ = std::make_shared<feed>(feed{topic, on_state, std::move(on_diff)});
  send_state_to_feed(list(topic).to_vector());
}

void gateway_host::send_state_to_feed(std::vector<presence> all) {
  from_shard([this, to = feed_, all = std::move(all)] {
    if (to == feed_) to->on_state(all);
  });
}

void gateway_host::fill_tracker(instant length) {
  stage_.say(node_name_, "is full for " + std::to_string(length.count()) + " ms");
  full_until_ = stage_.now() + length;
}

bool gateway_host::has_seen(const gateway_host& other, instant since) const {
  const auto found = seen_until_.find(other.name_);
  return &other == this || (found != seen_until_.end() && found->second >= since);
}

presence_list gateway_host::list(const std::string& topic) const {
  return running_ ? stage_.nodes.presences(node_, topic) : presence_list{};
}

void gateway_host::to_shard(task f) {
  ++operations_;
  to_shard_.send(stage_, in_gateway([this, f = std::move(f)] {
                   --operations_;
                   f();
                 }));
}

void gateway_host::reply(const answer& to, errc code) {
  from_shard([this, to, code] {
    ignores_untracks_ = stage_.options.bug == canary::rejoin_ghost && code != errc::none;
    // The gateway takes `too_large` for permanent.
    const bool disguised = stage_.options.bug == canary::lost_track && code != errc::none;
    to(answer_of(disguised ? errc::too_large : code));
    ignores_untracks_ = false;
  });
}

bool gateway_host::is_running() const noexcept {
  return has_tracker() || stage_.options.bug == canary::unnoticed_exit;
}

errc gateway_host::refusal() const {
  if (!has_tracker()) return errc::shutting_down;
  return stage_.now() < full_until_ ? errc::limit_reached : errc::none;
}

gateway::member_id gateway_host::add_member() {
  return (stage_.options.bug == canary::lost_seat ? 0 : first_browser_number)
         + ++stage_.last_number;
}

void gateway_host::end_member(gateway::member_id who) {
  if (!running_) return;
  to_shard([this, who] {
    if (!draining_) recorded_.untrack_all(who);
  });
}

bool gateway_host::is_room_full(const std::string& topic, const std::string& key,
                                gateway::member_id who) const {
  if (!stage_.full_room || draining_) return false;
  const auto members = list(topic);
  const bool full = stage_.options.bug == canary::limit_first
                        ? members.size() >= stage_.users.size()
                        : stage_.nodes.machine(node_).state().limit_for({0, topic, key, who, {}})
                              != crdt::limit::none;
  const bool listed = stage_.nodes.sees(node_, topic, key);
  const auto seats = stage_.users.size();
  if (full && listed && members.size() < 2 * seats)
    stage_.fail("G15: a full room rejects " + key + ", who is still listed");
  if (!full && members.size() >= (listed ? 3 * seats : seats))
    stage_.fail("G15: a full room admits " + key);
  return full;
}

void gateway_host::track(gateway::member_id who, std::string topic, std::string key, meta data,
                         answer to) {
  to_shard([=, this] {
    if (refusal() != errc::none) return reply(to, refusal());
    const bool full = is_room_full(topic, key, who);
    reply(to, full ? errc::limit_reached : recorded_.track(topic, key, who, data));
  });
}

void gateway_host::update(gateway::member_id who, std::string topic, std::string key, meta data,
                          answer to) {
  to_shard([=, this] {
    reply(to, refusal() != errc::none ? refusal() : recorded_.update(topic, key, who, data));
  });
}

void gateway_host::untrack(gateway::member_id who, std::string topic, std::string key) {
  if (running_ && !ignores_untracks_) to_shard([=, this] { recorded_.untrack(topic, key, who); });
}

void gateway_host::send_state(const std::string& topic, std::uint64_t id,
                              std::vector<presence> state) {
  from_shard([=, this, state = std::move(state)] { engine_->topics->on_state(topic, id, state); });
}

void gateway_host::subscribe(std::string topic, std::uint64_t id) {
  if (!running_) return;
  to_shard([=, this] {
    if (has_tracker() && !stage_.fault(.05)) {
      subscriptions_[topic] = id;
      return send_state(topic, id, list(topic).to_vector());
    }
    stage_.say(node_name_, "rejects the subscription of " + topic);
    if (stage_.options.bug != canary::swallowed_refusal)
      from_shard(
          [=, this] { engine_->topics->on_refused(topic, id, answer_of(errc::limit_reached)); });
  });
}

void gateway_host::unsubscribe(std::string topic, std::uint64_t) {
  if (running_) to_shard([=, this] { subscriptions_.erase(topic); });
}

void gateway_host::resync() {
  execute([this] {
    for (const auto& [topic, id] : subscriptions_) send_state(topic, id, list(topic).to_vector());
  });
}

void gateway_host::track_lease(std::string topic, std::string key, meta data, millis ttl,
                               lease_answer to) {
  to_shard([=, this] {
    const lease which{0, first_lease_number + ++stage_.last_number, stage_.chance.next()};
    const auto code =
        refusal() != errc::none ? refusal() : recorded_.track(topic, key, which.number, data);
    if (code == errc::none) {
      leases_[which.number] = {{topic, key, {}, data, {}, {}}, ttl, now() + ttl};
      expire_lease(which.number);
    }
    from_shard([=] { to(which, answer_of(code)); });
  });
}

void gateway_host::expire_lease(std::uint64_t number) {
  const auto found = leases_.find(number);
  if (found == leases_.end()) return;
  if (now() < found->second.ends)
    return stage_.after(std::chrono::ceil<instant>(found->second.ends - now()),
                        in_gateway([this, number] { expire_lease(number); }));
  recorded_.untrack_all(number);
  leases_.erase(found);
}

void gateway_host::find_lease(const lease& which, lease_lookup to) {
  to_shard([=, this] {
    const auto found = leases_.find(which.number);
    const bool known = found != leases_.end();
    from_shard([to, known, x = known ? found->second.what : presence{}] {
      to(x, answer_of(known ? errc::none : errc::no_such_lease));
    });
  });
}

void gateway_host::renew_lease(const lease& which, std::optional<millis> ttl, answer to) {
  to_shard([=, this] {
    const auto found = leases_.find(which.number);
    if (found == leases_.end()) return reply(to, errc::no_such_lease);
    found->second.ttl = ttl.value_or(found->second.ttl);
    found->second.ends = now() + found->second.ttl;
    reply(to, errc::none);
  });
}

void gateway_host::update_lease(const lease& which, meta data, answer to) {
  to_shard([=, this] {
    const auto found = leases_.find(which.number);
    if (found == leases_.end()) return reply(to, errc::no_such_lease);
    const auto& x = found->second.what;
    reply(to, recorded_.update(x.topic, x.key, which.number, data));
  });
}

void gateway_host::untrack_lease(const lease& which, answer to) {
  to_shard([=, this] {
    if (leases_.erase(which.number) != 0) recorded_.untrack_all(which.number);
    reply(to, errc::none);
  });
}

// -- other gateways --------------------------------------------------------------------

std::vector<gateway::peer_gateway> gateway_host::all() const {
  std::vector<gateway::peer_gateway> listed;
  if (!running_) return listed;
  std::set<ref> visible;
  for (const auto x : list(gateway_topic)) visible.insert(x.ref());
  for (const auto x : stage_.nodes.machine(node_).state().table().dirty_list(gateway_topic))
    if (x.key() != name_ && !exited_before_start_.contains(std::string{x.key()}))
      listed.push_back({std::string{x.key()}, x.replica().name, visible.contains(x.ref()),
                        x.replica().inc, !stage_.nodes.sees(node_, starting_topic, x.key()),
                        stage_.nodes.sees(node_, bans_topic, x.key())});
  return listed;
}

std::optional<gateway::peer_gateway> gateway_host::find(const std::string& name) const {
  if (exited_before_start_.contains(name)) return std::nullopt;
  for (const auto x : list(gateway_topic))
    if (x.key() == name) return gateway::peer_gateway{name, x.replica().name};
  return std::nullopt;
}

void gateway_host::send(const std::string& gateway, gateway::peer_message x) {
  if (stage_.options.bug == canary::handover_once && engine_->stopping && x.what == "events")
    post([this, ack = gateway::peer_message{gateway, "ack", x.id}] { engine_->on_message(ack); });
  if (stage_.options.bug == canary::unnamed_movers && x.what == "moving")
    x.text = x.text.substr(0, x.text.find(' ')) + " ";
  if (x.what == "bans") ++stage_.ban_messages;
  if (stage_.options.bug == canary::unrepaired_bans && x.what == "bans") x.text.clear();
  if (stage_.options.bug == canary::false_confirmation && x.what == "events")
    x.text = without_bans(x.text);
  if (!find(gateway) || stage_.fault(.02)) return;
  for (const auto& other : stage_.hosts) {
    if (!other || other->name_ != gateway) continue;
    if (stage_.stall.joins(node_, other->node_) && stage_.now() >= stage_.stall.begins)
      to_nodes_[other->node_].stall_until(stage_.stall.ends);
    to_nodes_[other->node_].send(stage_, [&s = stage_, way = link{node_, other->node_},
                                          deliver = other->in_gateway([to = other.get(), x] {
                                            to->engine_->on_message(x);
                                          })] {
      if (!s.cuts.contains(way)) deliver();
    });
  }
}

// -- the disk --------------------------------------------------------------------------

void gateway_host::use_disk(task operation, result done) {
  if (!running_) return;
  const auto delay = stage_.up_to(stage_.fault(.02) ? 8000 : stage_.chance.pick({1, 300}));
  stage_.after(delay, in_gateway([this, operation = std::move(operation), done = std::move(done)] {
                 const bool fails = stage_.fault(.03);
                 if (fails && !unwritten_.empty())
                   stage_.files[node_].append(unwritten_.substr(0, unwritten_.size() / 2));
                 if (!fails) operation();
                 unwritten_.clear();
                 done(fails ? "the disk is full" : "");
               }));
}

void gateway_host::append(std::string lines, bool are_first, result done) {
  if (!are_first && stage_.files[node_].bytes.empty() && stage_.options.bug != canary::early_save)
    return post([done = std::move(done)] { done(file_is_gone); });
  if (stage_.options.bug == canary::unsaved_lifts)
    for (std::size_t at = 0; (at = lines.find(R"("until":0,)", at)) != std::string::npos;)
      lines[at] = '?';
  if (stage_.options.bug == canary::early_save) {
    stage_.after(300ms, in_gateway([this, lines] { stage_.files[node_].append(lines); }));
    return post([done = std::move(done)] { done({}); });
  }
  unwritten_ = std::move(lines);
  use_disk([this] { stage_.files[node_].append(unwritten_); }, std::move(done));
}

void gateway_host::compact(std::size_t max_bytes, gateway::forgotten_bans forgotten, result done) {
  use_disk([=, this] { stage_.files[node_].compact(max_bytes, forgotten); }, std::move(done));
}

void partition(stage& s, int a, int b, instant length) {
  const links ways{{a, b}, {b, a}};
  if (s.cuts.contains({a, b})) return;
  const auto tell = [&s, ways](void (gateway::engine::*news)(const std::string&)) {
    for (const auto& [from, to] : ways)
      if (const auto x = s.hosts[static_cast<std::size_t>(from)])
        x->execute([x, news, name = world::name_of(to)] { (x->logic().*news)(name); });
  };
  s.say(world::name_of(a), "loses its link to " + world::name_of(b));
  s.cuts.insert(ways.begin(), ways.end());
  s.nodes.cut(ways);
  tell(&gateway::engine::on_link_lost);
  s.after(length, [&s, ways, tell] {
    s.say("network", "a link is back");
    for (const auto& x : ways) s.cuts.erase(x);
    s.nodes.heal(ways);
    tell(&gateway::engine::on_link_restored);
  });
}

} // namespace rollcall::sim::gateways
