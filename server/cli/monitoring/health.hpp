// Says how a node is, for load balancers, Prometheus, and people on call.
//
//   /health    200 while the program works
//   /ready     200 once the presences of the other nodes have arrived, until the node drains or
//              stops; otherwise 503, with the reason
//   /metrics   for Prometheus
//
// /health also names the server's Unix socket. Only that serves /peers, /stats and
// /why?topic=…&key=…, for the commands with these names.
//
// Thread-safety: any thread.
#pragma once

#include "cli/monitoring/http_server.hpp"
#include "rollcall/ready.hpp"

#include <atomic>
#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <thread>
#include <vector>

namespace rollcall::tool {

struct health_setup {
  std::string listen{}; ///< HOST:PORT; empty: nothing is served
  std::vector<std::string> seeds{};
  millis alone_after = rollcall::detail::default_alone_after; ///< see ready_check
  std::function<std::string()> more_metrics{};                ///< in the text format of Prometheus
  /// Returns when the certificate of HTTPS expires, if there is one.
  std::function<std::optional<std::chrono::sys_seconds>()> https_expiry{};
  /// Says why another part of the program is not ready; empty if it is. Must not block.
  std::function<std::string()> more_unready{};
  /// Returns true while the node cannot know whether it is the first of its cluster.
  std::function<bool()> waits_for_dns{};
};

class health {
public:
  health(tracker, cluster_node, health_setup);
  ~health();
  health(const health&) = delete;
  health& operator=(const health&) = delete;

  /// Looks whether the node is ready, and calls back once it is, in a thread of its own.
  void watch(std::function<void()> caught_up);
  /// Begins to listen. Returns what is wrong and what to do; empty without error.
  std::string serve(http_server_factory);
  const std::string& address() const noexcept; ///< HOST:PORT; requires `serve`
  /// Says why the node should get no clients; empty if it should.
  std::string unready() const;
  /// Waits for the presences of the peers, for as long as a query of the library does. Returns what
  /// is still missing, or an empty string. Requires `watch`. The library's own wait does not serve
  /// here, because it knows neither --alone-after nor --wait-for-dns.
  std::string await_peers();
  /// The metrics of the process and its settings: what `metrics_of` does not know.
  std::string own_metrics() const;
  /// From now on the node is not ready for new clients. `await_peers` is not affected.
  void retire();

private:
  void look(const std::function<void()>& caught_up);
  std::string find_missing();
  void report_journal_losses();
  void report_renewals();
  std::optional<http_answer> answer_now(const http_question&) const;
  http_answer answer_later(const http_question&) const;
  std::string metrics_text() const;

  const tracker tracker_;
  const cluster_node node_;
  const health_setup setup_;
  std::optional<ready_check> check_; ///< used by `watcher_` only
  std::atomic<bool> stopping_{false};
  std::uint64_t reported_losses_ = 0, reported_renewals_ = 0; ///< used by `watcher_` only
  mutable std::mutex mutex_;                                  // for all below
  std::condition_variable changed_;
  std::string missing_ = "the node is starting"; ///< empty: ready
  bool over_ = false;
  std::unique_ptr<http_server> server_;
  std::thread watcher_;
};

} // namespace rollcall::tool
