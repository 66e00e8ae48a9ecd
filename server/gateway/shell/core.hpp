// The engine of a gateway on Asio and CAF: its event loop, its tracker and its connections.
//
// Thread-safety: gateway's thread only, except `bell` and `blocking`.
#pragma once

#include "gateway/auth/authenticator.hpp"
#include "gateway/basics/rate_table.hpp"
#include "gateway/channels/client.hpp"
#include "gateway/engine/engine.hpp"
#include "gateway/net/doorbell.hpp"
#include "gateway/net/loop_timer.hpp"
#include "gateway/net/socket_scheduler.hpp"
#include "gateway/shell/arrival_check.hpp"
#include "gateway/shell/ban_disk.hpp"
#include "gateway/shell/kept_answers.hpp"
#include "gateway/shell/options.hpp"
#include "gateway/transport/proxies.hpp"
#include "rollcall/cluster.hpp"
#include "rollcall/tracker.hpp"

#include <boost/asio/thread_pool.hpp>

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <unordered_set>

namespace rollcall::gateway {

class cluster_report;
class http_connection;
class hub;
class key_fetcher;
class net_stream;
class peer_links;
class web_socket;

struct core final : private environment, engine {
  /// Requires options that `validate` has accepted.
  core(gateway_options, rollcall::tracker, cluster_node);
  ~core() override;

  /// Reads the file of the bans, if there is one. Errors: bad_option.
  problem restore_bans();
  client_setup setup_for(credentials, serializer);
  std::chrono::seconds since_1970() const;
  /// Returns why the gateway cannot verify its provider's tokens yet; empty if it can.
  std::string missing_keys() const;
  /// Returns why the gateway sends no lists yet; empty once it does. Thread-safety: any thread.
  std::string missing_state() const;
  /// Passes the result of `arrival_check::poll` to the engine.
  void report_start(start_stage, std::vector<std::string> nodes = {});
  /// Returns what the gate waits for: the tracker, the keys or the presences. Empty if it has all.
  std::string missing_for_start() const;
  /// Returns true if the gateway stops, or its tracker drains or has exited. It then takes no new
  /// clients, and moves its clients and leases to other gateways.
  bool check_retiring();
  /// If one of these actors dies, the gateway retires as it does when its tracker exits.
  void watch_actors();

  // Connections are owned by the handlers of `io` and destroyed with it. Members that they
  // access at their end are declared above it, members with timers below it.
  rollcall::tracker tracker;
  cluster_node cluster;
  arrival_check arrival{tracker, cluster, options};
  const trusted_proxies proxies;
  rate_table changes; ///< by HTTP
  authenticator callers;
  std::atomic<bool> reload_failed{false}; ///< Changed files cannot be used.
  std::unordered_set<web_socket*> sockets;
  std::unordered_set<net_stream*> requests; ///< connections with HTTP
  std::unordered_set<net_stream*> reading;  ///< those that have no complete request
  /// Those that wait for their next request, by a number that grows with time.
  std::map<std::uint64_t, net_stream*> idle_requests;
  bool closing = false;                     ///< `server::stop` was called
  boost::asio::io_context io{1};
  socket_scheduler scheduler{io, load};
  boost::asio::thread_pool blocking{1}; ///< for calls that wait for a shard
  kept_answers kept;                    ///< used by that thread
  const std::shared_ptr<doorbell> bell = std::make_shared<doorbell>(io);
  /// Connections whose request waits at the gate or for another thread. They must end before `io`.
  std::set<std::shared_ptr<http_connection>> answering;
  std::unique_ptr<hub> actors;
  std::unique_ptr<peer_links> links;
  std::unique_ptr<cluster_report> report;
  std::unique_ptr<key_fetcher> provider; ///< null without `jwt_key_url`

private:
  instant now() const override { return process_clock::now(); }
  rollcall::cluster::running_clock clock() const override { return process_clock::snapshot(); }
  instant::duration frozen_time() const override { return process_clock::frozen_time(); }
  std::chrono::milliseconds wall_time() const override;
  std::string random_hex(std::size_t digits) override;
  void post(task) override;
  std::function<void(task)> remote_post() override;
  void wake_at(instant) override;
  std::optional<std::string> call_application(const task&) override;
  tracker_port& presences() override;
  peer_port& peers() override;
  disk_port& disk() override { return disk_; }

  ban_disk disk_;
  real_timer alarm_{io}; ///< for the earliest of all timers
  std::atomic<bool> has_state_{false}; ///< `caught_up`, for other threads
  std::atomic<bool> has_lost_actor_{false};
  instant alarm_due_ = instant::max();
  timer drain_timer_{timers};
};

} // namespace rollcall::gateway
