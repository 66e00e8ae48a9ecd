#include "test/sim/scenarios/key_runs.hpp"

#include "cluster/gossip/asks.hpp"
#include "cluster/gossip/shard_driver.hpp"
#include "cluster/wire/key_message.hpp"
#include "sim/random.hpp"
#include "sim/shard_diffs.hpp"
#include "sim/violation.hpp"
#include "test/sim/scenarios/users.hpp"

#include <algorithm>
#include <memory>
#include <ostream>

namespace rollcall::sim {

namespace {

using namespace cluster;
using namespace std::chrono_literals;

class key_cluster {
public:
  key_cluster(std::uint64_t seed, std::ostream* story, bool has_session_times, bool has_users)
      : random_(seed, "keys"),
        story_(story),
        has_session_times_(has_session_times),
        has_users_(has_users) {
    options_.down_period = 6s;
    options_.permdown_period = random_.pick({8s, 1200s});
    if (has_users) { // Catch-ups then take many frames and steps.
      options_.limits.max_frame_presences = random_.pick<std::size_t>({2, 5, 1000});
      options_.limits.max_removal_log = random_.pick<std::size_t>({8, 1000});
      options_.limits.batch = random_.pick<std::size_t>({3, 1000});
      options_.link_grace = random_.pick({0ms, 200ms, 3000ms, 3000ms});
    }
    nodes_.resize(3 + random_.below(3));
    const auto max_skew = random_.pick<instant>({0s, 2s, 1h});
    for (std::size_t i = 0; i < nodes_.size(); ++i) {
      nodes_[i].name = std::to_string(i);
      nodes_[i].skew = up_to(max_skew);
    }
    for (auto& x : nodes_) start(x);
  }

  void run() {
    for (auto left = random_.pick({5, 30, 100}); left > 0; --left) {
      // A device that reconnects in a hurry makes concurrent claims.
      const auto when = up_to(busy_time);
      const auto key = any_key();
      for (auto n = random_.pick({1, 1, 2, 3}); n > 0; --n)
        after(when + up_to(40ms), [this, key] { join(any_node(), key); });
      after(when + up_to(200ms), [this, key] { ask(any_node(), key); });
      if (has_users_) after(when + up_to(400ms), [this, key] { update(key); });
      after(up_to(busy_time), [this] { update(any_key()); });
    }
    for (auto left = random_.below(8); left > 0; --left)
      after(up_to(busy_time), [this] { fault(any_node()); });
    for (auto left = has_users_ ? random_.pick({0, 200, 1000}) : 0; left > 0; --left)
      after(up_to(busy_time), [this] { use(any_node()); });
    run_for(busy_time + 30s);
    check_at_rest();
  }

private:
  static constexpr std::string_view topic = "devices";
  static constexpr std::uint64_t keys = 6;
  static constexpr instant busy_time = 30s;
  static constexpr instant ask_timeout = 2s;

  struct process {
    process(incarnation its_life, const tracker_options& options, const owner_log<ref>& owners)
        : life(its_life),
          driver(0, options, [this](std::uint32_t) -> shard_progress& { return progress; }),
          judge(owners, [this](const std::string& from) {
            if (exceptions.excuses(from)) return path::excused;
            return passed_on_by_others ? path::reordering : path::catching_up;
          }) {}

    incarnation life;
    shard_progress progress;
    std::unique_ptr<shard_host> host;
    shard_driver driver;
    std::list<arrival> arrivals;
    announced_exceptions exceptions;
    history_judge<ref> judge;
    users people;
    std::unique_ptr<asks> requests;
    bool is_closed = false;
    std::set<replica_id> met;
    bool passed_on_by_others = false; ///< It has read a peer's copy of a drained slice.
    std::set<std::uint64_t> seen;     ///< The sessions that it has ever listed.
  };
  struct node {
    std::string name;
    instant skew{0};
    int side = 0; ///< Only nodes on the same side can connect.
    std::shared_ptr<process> runs;

    const gossip& machine() const { return runs->driver.machine(); }
  };
  struct link {
    instant delay;
  };
  /// Its position in `sessions_` is its actor.
  struct session {
    node* home;
    std::string key;
    crdt::claim_rank rank = 0;
    bool is_live = true;
    /// The running node whose higher claim its node has listed last, if it has lost no peer since.
    const node* beaten_from = nullptr;
    std::optional<std::uint64_t> replaced_by{};
    std::set<std::string> witnesses{}; ///< The nodes that were up for its node at that time.
    ref current{};
  };
  struct call {
    std::optional<std::uint64_t> receiver;
    std::optional<ask_status> result;
  };

  // -- time and chance

  instant up_to(instant limit) {
    return instant{random_.below(static_cast<std::uint64_t>(limit.count()))};
  }
  node& any_node() { return nodes_[random_.below(nodes_.size())]; }
  node& named(const std::string& name) { return nodes_[std::stoul(name)]; }
  std::string any_key() { return std::to_string(random_.below(keys)); }
  std::uint64_t wall_us(const node& x) const {
    return static_cast<std::uint64_t>(std::chrono::microseconds{1000h + now_ + x.skew}.count());
  }

  void after(instant delay, std::function<void()> work) {
    events_.emplace(now_ + std::max(delay, 0ms), std::move(work));
  }
  /// Does nothing if the process or the link has ended by then.
  void after(instant delay, const std::weak_ptr<void>& owner, std::function<void()> work) {
    after(delay, [owner, work = std::move(work)] {
      if (!owner.expired()) work();
    });
  }
  void run_for(instant time) {
    for (const auto end = now_ + time; events_.begin()->first < end;) {
      const auto due = events_.extract(events_.begin());
      now_ = due.key();
      due.mapped()();
    }
  }

  template <class... Parts>
  void tell(const node& x, const Parts&... parts) {
    if (story_ != nullptr)
      ((*story_ << now_.count() << " ms: node " << x.name << ' ') << ... << parts) << '\n';
  }
  void require(bool holds, const char* what) const {
    if (!holds) throw violation("at " + std::to_string(now_.count()) + " ms: " + what);
  }

  // -- nodes, links and faults

  std::shared_ptr<link>& link_of(const node& a, const node& b) {
    return links_[std::minmax(a.name, b.name)];
  }

  void start(node& x) {
    tell(x, "starts");
    const incarnation life{wall_us(x), std::stoul(x.name)};
    x.runs = std::make_shared<process>(life, options_, owners_);
    x.runs->driver.set_machine({{x.name, life}, options_, now_, now_ + options_.broadcast_period});
    x.runs->host = std::make_unique<node_host>(*this, x);
    x.runs->driver.start(*x.runs->host);
    x.runs->requests = std::make_unique<asks>(x.machine(), random_.next());
    tick_later(x);
    redial(x);
  }

  void tick_later(node& x) {
    after(options_.broadcast_period, x.runs, [this, &x] {
      x.runs->driver.heartbeat();
      tick_later(x);
    });
  }

  void end_sessions(const node& x, bool is_graceful) {
    owners_.stop(x.name);
    for (auto& one : sessions_)
      if (one.home == &x && std::exchange(one.is_live, false) && is_graceful)
        require(one.beaten_from == nullptr, "S26: a loser on a draining node was not told");
    for (auto& one : sessions_)
      if (one.beaten_from == &x) one.beaten_from = nullptr;
  }

  void stop(node& x) {
    tell(x, "stops");
    x.runs->requests->close();
    x.runs.reset();
    end_sessions(x, false);
    for (auto& other : nodes_) disconnect(x, other);
    after(1ms + up_to(5s), [this, &x] { start(x); });
  }

  void redial(node& a) {
    for (auto& b : nodes_)
      after(up_to(1s), [this, &a, &b] {
        if (&a == &b || !a.runs || !b.runs || a.side != b.side || link_of(a, b)) return;
        tell(a, "is linked to ", b.name);
        link_of(a, b) = std::make_shared<link>(link{random_.pick({1ms, 5ms, 80ms})});
        receive(a, {{arrival::kind::link_up, now_, b.name, {}, {}, b.runs->life}});
        receive(b, {{arrival::kind::link_up, now_, a.name, {}, {}, a.runs->life}});
      });
  }

  void disconnect(node& a, node& b) {
    if (!std::exchange(link_of(a, b), nullptr)) return;
    tell(a, "loses its link to ", b.name);
    if (a.runs) receive(a, {{arrival::kind::link_down, now_, b.name}});
    if (b.runs) receive(b, {{arrival::kind::link_down, now_, a.name}});
  }

  void move(node& x, int side) {
    x.side = side;
    for (auto& other : nodes_)
      if (other.side != side) disconnect(x, other);
    redial(x);
  }

  /// Each fault strikes while requests are in flight, and is followed by concurrent claims.
  void fault(node& x) {
    if (!x.runs) return;
    const auto key = any_key();
    ask(x, key);
    after(up_to(40ms), [this, key] { join(any_node(), key); });
    after(up_to(40ms), [this, &x, key] { join(x, key); });
    after(up_to(40ms), x.runs, [this, &x] { strike(x); });
  }

  void restart_shard(node& x) {
    tell(x, "restarts its shard");
    x.runs->requests->close();
    x.runs->requests = std::make_unique<asks>(x.machine(), random_.next());
    x.runs->driver.run(op_restart{{wall_us(x), std::stoul(x.name)}});
  }

  /// Two of a node's users also have tabs on other nodes.
  void use(node& x) {
    if (!x.runs || x.runs->is_closed) return;
    const auto number = random_.below(8);
    x.runs->people.act({owners_, x.machine(), [&](const event& input) { return decide(x, input); },
                        [&](const actions& did) { commit(x, did); }},
                       random_, "users", (number < 2 ? "" : x.name + ".") + std::to_string(number));
  }

  void strike(node& x) {
    switch (random_.below(5)) {
    case 0:
      move(x, 1);
      return after(up_to(15s), [this, &x] {
        for (std::uint64_t key = 0; key < keys; ++key) join(any_node(), std::to_string(key));
        move(x, 0);
      });
    case 1:
      disconnect(x, any_node());
      return redial(x);
    case 2:
      return restart_shard(x);
    case 3:
      tell(x, "drains");
      x.runs->driver.run(op_drain{6s});
      if (!x.runs->is_closed) owners_.drain(x.name);
      if (has_users_ && random_.chance(0.3))
        after(up_to(5s), x.runs, [this, &x] { restart_shard(x); });
      return after(up_to(5s), x.runs, [this, &x] {
        x.runs->driver.shut_down(true);
        x.runs->is_closed = true;
        end_sessions(x, true);
        after(100ms, x.runs, [this, &x] { stop(x); });
      });
    default:
      return stop(x);
    }
  }

  // -- the host of a shard

  bool transmit(node& from, node& to, arrival::kind what, const std::string& bytes,
                const std::string& stamp = {}) {
    const auto& line = link_of(from, to);
    if (!line) return false;
    after(line->delay, line,
          [=, this, &from, &to] { receive(to, {{what, now_, from.name, bytes, stamp}}); });
    return true;
  }

  static void receive(node& x, std::list<arrival> arrivals) {
    x.runs->arrivals = std::move(arrivals);
    x.runs->driver.on({wake_up::kind::receive});
  }

  struct node_host final : shard_host {
    node_host(key_cluster& its_cluster, node& its_node) : all(its_cluster), x(its_node) {}

    instant now() override { return all.now_; }
    std::uint64_t wall_us() override { return all.wall_us(x); }
    std::list<arrival> take_arrivals() override { return std::exchange(x.runs->arrivals, {}); }
    void report(std::span<const unpublished_step> steps) override {
      all.check_step(x, steps.front().actions);
    }
    void carry_out(actions& did) override { all.send_frames(x, did); }
    void deliver(const dispatch_order::released& due) override {
      for (const auto& one : due.messages)
        all.serve(x, all.named(one.from), decode_key_message(one.content).value());
    }
    void wake(std::uint32_t /*shard*/, wake_up due) override {
      all.after(due.at.value_or(now()) - now(), x.runs,
                [&to = x, due] { to.runs->driver.on(due); });
    }
    void before_frame(const frame_in& next) override {
      if (all.drained_.empty()) return;
      x.runs->passed_on_by_others |=
          decode(next.bytes, all.options_.limits).frame.drained_response.has_value();
    }
    void before_step(const event& input) override {
      if (const auto* lost = std::get_if<link_down>(&input))
        x.runs->requests->link_lost(lost->node);
    }

    key_cluster& all;
    node& x;
  };

  static actions decide(const node& x, const event& input) { return x.runs->driver.step(input); }
  static void commit(node& x, actions did) { x.runs->driver.commit(std::move(did)); }

  void check_step(node& x, const actions& did) {
    for (const auto& loser : did.replaced) check_replacement(x, loser);
    for (const auto& one : did.reports)
      for (const auto& change : one.changes) check_change(x, change);
    if (x.machine().draining()) drained_.insert(x.machine().self());
    for (const auto& one : did.events) {
      if (one.what == tracker_event_kind::replica_up) x.runs->met.insert(one.whose);
      if (one.what == tracker_event_kind::replica_permdown) x.runs->met.erase(one.whose);
    }
    x.runs->exceptions.hear(x.machine(), did);
    show_diffs(x.machine(), did.reports, x.runs->judge);
  }

  void send_frames(node& x, const actions& did) {
    for (const auto& frame : did.frames)
      for (const auto& to : frame.to) transmit(x, named(to), arrival::kind::frame, *frame.bytes);
  }

  // -- claims

  static presence_list listed(const node& x, std::string_view key) {
    return x.machine().state().table().get_by_key(topic, key);
  }
  crdt::standing standing_of(std::uint64_t actor) const {
    return {sessions_[actor].rank, sessions_[actor].home->name, actor};
  }

  /// One key also has plain presences.
  void join(node& x, const std::string& key) {
    if (!x.runs || x.machine().draining()) return;
    const op_track what{topic, key, sessions_.size(), meta_.bytes()};
    auto& added = sessions_.emplace_back(session{&x, key});
    if (key == "0" && random_.chance(0.2)) return commit_join(x, decide(x, what));
    if (has_session_times_ && random_.chance(0.7)) return claim_late(x, what);
    const auto did = decide(x, op_claim{what, wall_us(x)});
    require(did.code == errc::none, "S25: a claim was rejected");
    const auto& table = x.machine().state().table();
    added.rank = table.rank_of(table.first_of_actor(what.actor));
    tell(x, "claims key ", key, " for session ", what.actor, " with rank ", added.rank);
    for (const auto actor : x.runs->seen)
      if (const auto& other = sessions_[actor]; other.key == key && other.is_live)
        require(other.rank < added.rank, "S25: a claim loses to one that its node had seen");
    require(added.rank >= wall_us(x) && added.rank <= std::max(wall_us(x), highest_rank_ + 1),
            "S25: a rank does not follow the clock");
    highest_rank_ = std::max(highest_rank_, added.rank);
    commit_join(x, did);
  }

  /// A claim that loses at once has an empty ref, and never joins.
  void commit_join(node& x, const actions& did) {
    auto& added = sessions_.back();
    added.current = did.ref.value_or(ref{});
    if (added.current != ref{}) owners_.join(added.current, x.name, std::string{topic}, added.key);
    commit(x, did);
  }

  /// The session began earlier. Whole seconds make equal times common.
  void claim_late(node& x, const op_track& what) {
    constexpr std::uint64_t second_us = 1'000'000;
    const auto since = (wall_us(x) / second_us - random_.pick({0U, 0U, 1U, 20U})) * second_us;
    sessions_[what.actor].rank = since;
    highest_rank_ = std::max(highest_rank_, since);
    tell(x, "claims key ", what.key, " for session ", what.actor, " since ", since);
    commit_join(x, decide(x, op_claim{what, wall_us(x), since}));
  }

  void update(const std::string& key) {
    for (std::uint64_t actor = 0; actor < sessions_.size(); ++actor)
      if (auto& x = sessions_[actor]; x.is_live && x.key == key) {
        const auto did = decide(*x.home, op_update{topic, key, actor, meta_.bytes()});
        if (did.ref) owners_.update(std::exchange(x.current, *did.ref), *did.ref);
        commit(*x.home, did);
      }
  }

  void check_replacement(node& x, const replacement& what) {
    tell(x, "replaces session ", what.actor, " by ", what.winner.actor);
    auto& loser = sessions_[what.actor];
    const auto& winner = sessions_[what.winner.actor];
    require(loser.is_live && loser.rank != 0 && loser.home == &x,
            "S26: a session is replaced twice, or has no claim here");
    require(winner.key == loser.key && winner.home->name == what.winner.replica.name
                && standing_of(what.actor) < standing_of(what.winner.actor),
            "S25: a claim is replaced by one that does not beat it");
    loser.is_live = false;
    if (loser.current != ref{}) owners_.leave(loser.current);
    loser.replaced_by = what.winner.actor;
    for (const auto& peer : x.machine().replicas())
      if (peer.status == replica_status::up) loser.witnesses.insert(peer.id.name);
  }

  void check_takeover(const node& x, std::uint64_t moved) const {
    for (const auto other : listed(x, sessions_[moved].key))
      if (sessions_[other.actor()].rank == 0 || standing_of(other.actor()) >= standing_of(moved))
        return;
    require(false, "S25: a claim is hidden by one that does not beat it");
  }

  void check_change(node& x, const crdt::change& change) {
    const auto& table = x.machine().state().table();
    const auto actor = table.view(change.what).actor();
    const auto presence = table.view(change.what);
    tell(x, "sees session ", actor, " of key ", presence.key(), " on ", presence.replica().name,
         ": ", change.join ? "join" : to_string(change.why));
    if (presence.topic() != topic) return;
    const auto* one = &sessions_[actor];
    require(table.rank_of(change.what) == one->rank, "S25: a claim has changed its rank");
    x.runs->seen.insert(actor);
    if (!change.join && change.why == leave_reason::moved) check_takeover(x, actor);
    if (!change.join
        && (change.why == leave_reason::node_down || change.why == leave_reason::node_left))
      for (auto& own : sessions_)
        if (own.home == &x) own.beaten_from = nullptr;
    if (change.join && one->is_live && link_of(x, *one->home))
      for (auto& own : sessions_)
        if (own.home == &x && own.rank != 0 && own.rank < one->rank && own.key == one->key)
          own.beaten_from = one->home;
    if (change.join || change.why != leave_reason::untracked || !listed(x, one->key).empty())
      return;
    if (!one->witnesses.contains(x.name)) return; // It is only just returning from a partition.
    while (one->replaced_by) {
      one = &sessions_[*one->replaced_by];
      if (one->home != &x && !link_of(x, *one->home)) return;
    }
    require(!one->is_live, "S27: a key is offline although its winner is reachable");
  }

  // -- requests

  bool send(node& from, node& to, const key_message& what) {
    const auto stamp = from.runs->driver.stamp_for({&to.name, 1});
    return transmit(from, to, arrival::kind::messages, encode(what), stamp);
  }

  /// A node cannot tell whether a draining node that it has not met is still running.
  bool has_exited_in_drain(const node& x, const replica_id& id) {
    const auto& runs = named(id.name).runs;
    return drained_.contains(id)
           && (!runs || runs->is_closed || runs->driver.machine().self() != id
               || (id.name != x.name && !x.runs->met.contains(id)));
  }

  void open(node& x, const std::string& key, std::size_t id, bool is_from_peer,
            asks::callback done) {
    if (x.runs->is_closed) return done(ask_status::shard_exited, {});
    after(ask_timeout, x.runs, [this, &x] { x.runs->requests->expire(now_); });
    const auto to =
        x.runs->requests->open({topic, key, now_ + ask_timeout, is_from_peer}, std::move(done));
    if (!to) return;
    for (const auto other : listed(x, key))
      require(sessions_[other.actor()].rank == 0 || has_exited_in_drain(x, other.replica())
                  || standing_of(other.actor()) <= standing_of(to->actor),
              "S28: a request goes to a loser");
    const auto content = std::to_string(id);
    if (!to->node.empty()) {
      if (!send(x, named(to->node),
                {key_message::kind::request, to->number, 0, topic, key, content}))
        x.runs->requests->finish(to->number, to->node, ask_status::unsent);
      return;
    }
    require(!calls_[id].receiver, "S28: a request is delivered twice");
    require(sessions_[to->actor].key == key && !sessions_[to->actor].replaced_by,
            "S28: a request is delivered to a session without the key");
    calls_[id].receiver = to->actor;
    if (now_ < busy_time && random_.chance(0.1)) return; // The actor never replies.
    after(up_to(100ms), x.runs, [&x, number = to->number, content] {
      x.runs->requests->finish(number, {}, ask_status::answered, content);
    });
  }

  void ask(node& x, const std::string& key) {
    if (!x.runs) return;
    const auto id = calls_.size();
    calls_.emplace_back();
    open(x, key, id, false, [this, id, began = now_](ask_status status, const std::any& reply) {
      require(!calls_[id].result && now_ <= began + ask_timeout,
              "S28: a request ends twice, or late");
      require(status != ask_status::answered
                  || std::any_cast<std::string>(reply) == std::to_string(id),
              "S28: a request gets the reply to another one");
      calls_[id].result = status;
    });
  }

  void serve(node& x, node& from, const key_message& what) {
    const std::string content{what.content};
    if (what.what == key_message::kind::response)
      return x.runs->requests->finish(what.number, from.name, static_cast<ask_status>(what.detail),
                                      content);
    const auto respond = [=, this, &x, &from](ask_status status, const std::any& /*reply*/) {
      after(0ms, x.runs, [=, this, &x, &from] {
        const auto detail = static_cast<std::uint64_t>(status);
        send(x, from, {key_message::kind::response, what.number, detail, {}, {}, content});
      });
    };
    open(x, std::string{what.key}, std::stoul(content), true, respond);
  }

  // -- the end

  void check_key_at_rest(const std::string& key) {
    std::set<std::uint64_t> live;
    for (std::uint64_t actor = 0; actor < sessions_.size(); ++actor)
      if (sessions_[actor].is_live && sessions_[actor].key == key) live.insert(actor);
    require(std::ranges::count_if(live, [&](auto x) { return sessions_[x].rank != 0; }) <= 1,
            "S26: a key has two owners at rest");
    for (auto& x : nodes_) {
      std::set<std::uint64_t> shown;
      for (const auto presence : listed(x, key)) shown.insert(presence.actor());
      require(shown == live, "S26: a node does not list exactly the sessions that were not told");
      ask(x, key);
      run_for(300ms);
      require(calls_.back().result == (live.empty() ? ask_status::no_actor : ask_status::answered),
              "S28: a request fails at rest");
    }
  }

  void check_at_rest() {
    for (const auto& x : nodes_) x.runs->judge.check_at_rest();
    for (std::uint64_t key = 0; key < keys; ++key) check_key_at_rest(std::to_string(key));
    for (const auto& [receiver, result] : calls_)
      require(result && !(receiver && is_undelivered(*result)),
              "S28: a request has no result, or was delivered although its error denies that");
    for (const auto& x : nodes_)
      require(x.runs->requests->size() == 0, "S28: a request has left something behind");
  }

  random random_;
  std::ostream* story_;
  bool has_session_times_;
  bool has_users_;
  tracker_options options_;
  const meta meta_{};
  instant now_{0};
  std::multimap<instant, std::function<void()>> events_;
  owner_log<ref> owners_;
  std::set<replica_id> drained_;
  std::vector<node> nodes_;
  std::map<std::pair<std::string, std::string>, std::shared_ptr<link>> links_;
  std::vector<session> sessions_;
  std::vector<call> calls_;
  crdt::claim_rank highest_rank_ = 0;
};

} // namespace

void run_with_keys(std::uint64_t seed, std::ostream* story) {
  key_cluster{seed, story, seed % 3 == 0, true}.run();
}

void run_claims_alone(std::uint64_t seed, std::ostream* story) {
  key_cluster{seed, story, false, false}.run();
}

void contested_keys(std::ostream* story) {
  for (std::uint64_t seed = 1; seed <= 30; ++seed) run_claims_alone(seed, story);
}

} // namespace rollcall::sim
