// The state that all parts of a gateway share: event loop, options, tracker, counters.
//
// Thread-safety: gateway's thread only, except `post` and `blocking`.
#pragma once

#include "gateway/channels/client.hpp"
#include "gateway/counters.hpp"
#include "gateway/doorbell.hpp"
#include "gateway/event_loop.hpp"
#include "gateway/api/kept_answers.hpp"
#include "gateway/channels/lingering.hpp"
#include "gateway/options.hpp"
#include "gateway/transport/proxies.hpp"
#include "gateway/channels/rate_table.hpp"
#include "gateway/channels/version_1.hpp"
#include "rollcall/cluster.hpp"
#include "rollcall/ready.hpp"
#include "rollcall/tracker.hpp"

#include <boost/asio/thread_pool.hpp>

#include <cstddef>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <unordered_set>

namespace rollcall::gateway {

class cluster_report;
class hub;
class long_polls;
class net_stream;
class relay;
class rooms;
class session;
class tokens;
class web_socket;

struct core {
  core(gateway_options, rollcall::tracker, cluster_node);
  ~core();
  core(const core&) = delete;
  core& operator=(const core&) = delete;

  /// Decides who may connect: by the callback of the options, by tokens, or everybody.
  decision authorize(const credentials&) const;
  /// The same for a WebSocket. realtime-js may show its token in a join only, so it is let in
  /// without any right, for a short time.
  decision admit(const credentials&) const;
  client_setup setup_for(credentials, serializer) const;
  bool needs_token() const noexcept;
  /// Tells the operator why a client was refused, and what to set. Each text is told once a day,
  /// and of each `code` only some, since clients can vary them.
  void report_refusal(std::string_view code, const std::string& why);
  /// Returns 32 unpredictable hexadecimal digits.
  static std::string random_token();
  static std::string random_key();

  // Connections are owned by the handlers of `io` and destroyed with it. Members that they
  // access at their end are declared above it, members with timers below it.
  const gateway_options options;
  rollcall::tracker tracker;
  cluster_node cluster;
  counters count;
  const std::shared_ptr<ready_check> caught_up;
  const trusted_proxies proxies;
  rate_table changes; ///< by HTTP
  std::unique_ptr<tokens> verifier; ///< null without tokens
  std::unordered_set<session*> sessions;
  std::unordered_set<web_socket*> sockets;
  std::unordered_set<net_stream*> requests; ///< connections with HTTP
  lingering_members lingering;
  std::map<std::string, std::set<std::string>, std::less<>> refusals; ///< told today, by code
  std::chrono::steady_clock::time_point refusals_end{};
  version_1_copies version_1;
  bool stopping = false;
  boost::asio::io_context io{1};
  boost::asio::thread_pool blocking{1}; ///< for calls that wait for a shard
  kept_answers kept;                    ///< used by that thread
  const std::shared_ptr<doorbell> bell = std::make_shared<doorbell>(io);
  /// Connections whose request waits for another thread, which must not end them.
  std::set<std::shared_ptr<void>> answering;
  std::unique_ptr<hub> actors;
  std::unique_ptr<rooms> topics;
  std::unique_ptr<long_polls> polls;
  std::unique_ptr<relay> others;
  std::unique_ptr<cluster_report> report;
};

} // namespace rollcall::gateway
