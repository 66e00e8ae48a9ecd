// One actor system of a schedule, with its node, its tracker and its clients.
#pragma once

#include "test/actors/schedules/client.hpp"
#include "test/support/relay.hpp"

namespace schedules {

enum class stop_by : std::uint8_t { exit, kill, request, link };

class site {
public:
  site(std::string node_name, rollcall::tracker_options);
  /// Ends the clients and the actor system, but tells neither the node nor the tracker.
  ~site();
  site(const site&) = delete;
  site& operator=(const site&) = delete;

  void spawn_node();
  /// Also spawns clients for it.
  void spawn_tracker();
  /// These three wait for the monitor, and spawn the successor inside it.
  void restart_node(stop_by);
  void restart_tracker(stop_by);
  void crash_shards_until_tracker_fails();
  void kill_shard(std::size_t number);
  void replace_client(std::size_t number);
  void subscribe_callbacks();
  void note_link_events() const;
  /// Runs a second node of this name in another actor system, until it is down.
  void claim_name_elsewhere() const;

  /// Waits for all replies, and compares them and the local presences with the model.
  void check_requests();

  const std::string name;
  const std::uint16_t port = rollcall::test::free_port();
  const std::shared_ptr<rollcall::test::relay> relay =
      std::make_shared<rollcall::test::relay>(port);
  std::vector<std::string> seeds;

private:
  rollcall::config config_;

public:
  caf::actor_system system;
  rollcall::node_actor node;
  tracker_handles lobby;
  std::vector<caf::actor> clients;
  std::vector<std::shared_ptr<subscription_record>> callback_subscriptions;

private:
  caf::actor spawn_client();
  void stop(const caf::actor&, stop_by);
  /// Calls `cause`, and `successor` in the actor's monitor. Returns the exit reason.
  static caf::error replace(const caf::actor&, const std::function<void()>& cause,
                            const std::function<void()>& successor);

  rollcall::tracker_options options_;
  std::vector<caf::actor> former_clients_; ///< Their trackers are down.
  int client_count_ = 0;
};

inline const std::vector<std::string> rooms{"room:0", "room:1", "room:2"};

} // namespace schedules
