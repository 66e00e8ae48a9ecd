// One run of a gateway process: a real engine, with its environment on the simulated cluster.
#pragma once

#include "gateway/engine/engine.hpp"
#include "sim/gateway/application_model.hpp"
#include "sim/gateway/crowd.hpp"
#include "sim/gateway/recorded_node.hpp"
#include "sim/gateway/socket_loop.hpp"
#include "sim/gateway/stage.hpp"

#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

namespace rollcall::sim::gateways {

using request_kind = gateway::gated_request::kind;

class gateway_host final : public std::enable_shared_from_this<gateway_host>,
                           private listener,
                           private gateway::environment,
                           private gateway::tracker_port,
                           private gateway::peer_port,
                           private gateway::disk_port {
public:
  using task = std::function<void()>;

  gateway_host(stage&, int node, gateway::gateway_options, const gateway::load_limits&);
  ~gateway_host() override;

  /// Starts the node and the gateway. Its key server is down for `without_keys`.
  void start(instant without_keys);
  /// The node is its own only seed, and its peers dial it after this time. Call it before `start`.
  void await_dial(instant delay);
  /// Passes a request from the proxy through the gate. Call it by `execute`.
  void enter(request_kind, std::function<void(bool admitted)>);
  void crash();
  /// The tracker exits, and the process runs on.
  void end_tracker();
  /// Hands over and stops: after a drain, as on SIGTERM, or at once, as at the end of its input.
  void stop_gracefully();
  void suspend(instant length);
  /// For this time, the sockets are written so slowly that a backlog grows.
  void overload(instant length);
  /// For this time, busy clients compete for the turns, and reads and writes are expensive.
  void admit_crowd(instant length);
  /// For this time, the tracker rejects tracks and updates with `limit_reached`.
  void fill_tracker(instant length);
  /// Subscribes for a stream. There is one at a time.
  void follow(const std::string& topic,
              const std::function<void(const std::vector<presence>&)>& on_state,
              std::function<void(const diff&)> on_diff);
  void unfollow() { feed_.reset(); }
  /// Checks G12 for what the HTTP API would list.
  void check_lists() const;
  /// Counts bytes that are written to a WebSocket.
  void count_write(std::size_t bytes);
  /// Sends the state of each subscription again, as to a subscriber that was too slow.
  void resync();

  /// Runs the task in the gateway: after a suspension, and never after its end.
  void execute(task);
  /// `on_end` is called when the process ends, unless `owner` has expired by then.
  void notify_at_end(const std::shared_ptr<void>& owner, task on_end);

  gateway::instant now() const override;
  bool running() const noexcept { return running_; }
  bool stopping() const noexcept { return stopping_; }
  /// Returns what `/ready` says.
  bool ready() const noexcept { return running_ && !stopping_ && engine_->gate.is_open(); }
  /// Returns true if this user had a session when the gateway asked its clients to move.
  bool has_sent_away(const std::string& user) const { return sent_away_.contains(user); }
  /// Returns from when on the other nodes can hear of a join that this gateway accepts now.
  instant heard_from() const {
    return stage_.hosts.size() > 1 ? std::max(stage_.now(), dialed_at_) : stage_.now();
  }
  instant tracker_exited_at() const noexcept { return tracker_exited_at_; }
  client_judge make_judge() const { return recorded_.make_judge(); }
  /// Returns until when after its start it has no peer, because none runs or none dials it.
  instant alone_until() const noexcept { return std::max(dialed_at_, last_alone_at_); }
  instant time_alone() const noexcept { return alone_until() - started_at_; }
  instant dialed_at() const noexcept { return dialed_at_; }
  int node() const noexcept { return node_; }
  const std::string& name() const noexcept { return name_; }
  /// Requires that the gateway is running.
  gateway::engine& logic() noexcept { return *engine_; }
  /// Requires that the gateway is running.
  socket_loop& sockets() noexcept { return *sockets_; }
  /// Returns true if this gateway has seen the other one up at that time or later.
  bool has_seen(const gateway_host& other, instant since) const;
  std::vector<gateway::peer_gateway> all() const override;

  task on_user; ///< It is called before the gate admits a user.

private:
  struct feed {
    std::string topic;
    std::function<void(const std::vector<presence>&)> on_state;
    std::function<void(const diff&)> on_diff;
  };
  struct lease_entry {
    presence what;
    millis ttl{0};
    gateway::instant ends{};
  };

  // -- listener
  void begins(int, const replica_id&) override;
  void told(int, const diff&) override;
  void changed(int, const cluster::replica_event&) override {}
  void ends(int) override { recorded_.excuse_all(); }

  // -- environment
  cluster::running_clock clock() const override { return clock_; }
  millis wall_time() const override { return stage_.now() + stage_.clock_of(node_); }
  std::string random_hex(std::size_t digits) override;
  void post(task) override;
  std::function<void(task)> remote_post() override;
  void wake_at(gateway::instant) override;
  std::optional<std::string> call_application(const task& f) override try {
    f();
    return std::nullopt;
  } catch (const application_error&) {
    return "the database is away";
  }
  gateway::tracker_port& presences() override { return *this; }
  gateway::peer_port& peers() override { return *this; }
  gateway::disk_port& disk() override { return *this; }

  // -- tracker_port
  const std::string& node_name() const override { return node_name_; }
  bool is_running() const noexcept override;
  presence_list list(const std::string& topic) const override;
  std::size_t waiting_operations() const noexcept override { return operations_; }
  gateway::member_id add_member() override;
  void end_member(gateway::member_id) override;
  void track(gateway::member_id, std::string topic, std::string key, meta, answer) override;
  void update(gateway::member_id, std::string topic, std::string key, meta, answer) override;
  void untrack(gateway::member_id, std::string topic, std::string key) override;
  void subscribe(std::string topic, std::uint64_t id) override;
  void unsubscribe(std::string topic, std::uint64_t id) override;
  void track_lease(std::string topic, std::string key, meta, millis ttl, lease_answer) override;
  void find_lease(const lease&, lease_lookup) override;
  void renew_lease(const lease&, std::optional<millis> ttl, answer) override;
  void update_lease(const lease&, meta, answer) override;
  void untrack_lease(const lease&, answer) override;

  // -- peer_port
  std::optional<gateway::peer_gateway> find(const std::string& name) const override;
  void send(const std::string& gateway, gateway::peer_message) override;
  void announce_open() override;
  void announce_bans(bool has_some) override;
  std::size_t max_bytes() const noexcept override { return 4096; }

  // -- disk_port
  void append(std::string lines, bool are_first, result) override;
  void compact(std::size_t max_bytes, gateway::forgotten_bans, result) override;
  /// Runs the operation after a while, unless it fails.
  void use_disk(task operation, result);

  /// Returns a task that runs `f` by `execute`.
  task in_gateway(task f);
  void to_shard(task f);
  void from_shard(task f) { from_shard_.send(stage_, in_gateway(std::move(f))); }
  void reply(const answer&, errc);
  void send_state(const std::string& topic, std::uint64_t id, std::vector<presence>);
  void send_state_to_feed(std::vector<presence>);
  void expire_lease(std::uint64_t number);
  gateway::start_stage find_stage();
  std::vector<std::string> other_nodes() const;
  void catch_up();
  bool has_tracker() const noexcept { return stage_.now() < tracker_exited_at_; }
  /// Returns the error with which the tracker rejects all tracks and updates now, if any.
  errc refusal() const;
  /// Returns true if the limit of the topic rejects this track. Checks G15.
  bool is_room_full(const std::string& topic, const std::string& key, gateway::member_id) const;
  void drain_backlog();
  void drive_crowd(instant until);
  void retire();
  void finish_stop(instant began);
  void end(bool graceful);

  stage& stage_;
  const int node_;
  recorded_node recorded_{stage_, node_};
  const std::string node_name_, name_;
  /// Real gateways list each other in a second tracker, which never drains. Here they share the
  /// users' tracker, whose drained presences would pass these names on to a new process.
  const std::set<std::string> exited_before_start_ = stage_.exited;
  cluster::running_clock clock_; ///< It has all freezes, including the end of the present one.
  instant resumes_at_{0};
  std::unique_ptr<gateway::engine> engine_;
  std::optional<socket_loop> sockets_; ///< until the process ends
  std::optional<crowd> crowd_;
  bool running_ = false, stopping_ = false, draining_ = false, has_keys_ = false;
  std::deque<task> backlog_;
  ordered_path to_shard_, from_shard_;
  std::map<int, ordered_path> to_nodes_;
  std::map<std::string, std::uint64_t> subscriptions_; ///< by topic
  std::map<std::uint64_t, lease_entry> leases_;        ///< by number
  std::map<std::string, instant> seen_until_;          ///< other gateways, by name
  std::vector<std::pair<std::weak_ptr<void>, task>> at_end_;
  std::size_t operations_ = 0, backlog_bytes_ = 0;
  std::optional<instant> overloaded_until_;
  instant full_until_{0}, keys_at_{0}, synced_at_ = instant::max();
  const instant started_at_ = stage_.now();
  instant dialed_at_{0}, last_alone_at_{0}, tracker_exited_at_ = instant::max();
  instant gives_up_seeds_at_{0}; ///< A node that nobody has dialed is ready from then on.
  std::set<std::string> sent_away_;
  std::shared_ptr<feed> feed_;
  std::string unwritten_;         ///< A crash leaves a part of these lines in the file.
  bool ignores_untracks_ = false; ///< for `canary::rejoin_ghost`
  instant alarm_ = instant::max();
};

/// Cuts the link between two nodes for that time, unless it is cut already.
void partition(stage&, int a, int b, instant length);

} // namespace rollcall::sim::gateways
