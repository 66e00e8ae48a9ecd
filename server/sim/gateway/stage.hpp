// What all parts of a gateway simulation share: the cluster, chance, and the record of events.
#pragma once

#include "gateway/basics/instant.hpp"
#include "sim/gateway/ban_file_model.hpp"
#include "sim/gateway/link_stall.hpp"
#include "sim/gateway/online_users.hpp"
#include "sim/gateway/run.hpp"
#include "sim/history_judge.hpp"
#include "sim/random.hpp"
#include "sim/violation.hpp"
#include "sim/world.hpp"

#include <algorithm>
#include <functional>
#include <map>
#include <memory>
#include <ostream>
#include <set>
#include <string>
#include <utility>
#include <vector>

namespace rollcall::sim::gateways {

class gateway_host;
using client_judge = history_judge<std::string>;

/// The time of the engines when a run begins. They treat the time zero as "never".
constexpr gateway::instant engine_epoch = gateway::instant{} + std::chrono::hours{1};

inline const std::string room_names[] = {"realtime:a", "realtime:b"};

constexpr instant drain_time{5000};
/// How long a join takes at most to reach the other nodes and their streams.
constexpr instant max_node_lag{500};
/// How far a client's list is behind at most (G13). A slow line carries the largest long-poll
/// response of a run twice in this time.
constexpr instant max_list_lag{4000};
/// For how long a gateway that reaches no peer may keep its clients, as the manual says.
constexpr instant max_time_alone{8000};
/// For how long it then waits for a broken peer: for a link, and for a transfer without progress.
constexpr instant max_wait_for_peer{10'000 + 20'000};
/// The driver of a gateway looks at its tracker at these intervals.
constexpr instant sweep_period{1000};

struct published_event {
  std::string topic;
  std::shared_ptr<gateway_host> origin; ///< null for an event of a client
  std::uint64_t publisher = 0;          ///< events with the same number are ordered
  instant at{0};
  /// For an event of a client: its key, its gateway, and that gateway again once the client has
  /// been told `ok` or the application has stored the event.
  std::string sender{};
  std::shared_ptr<gateway_host> sent_to{}, accepted_by{};
  bool rejected = false; ///< the client has been told that it was not sent
  /// A gateway that is suspended takes an event later than the backend has sent it.
  instant sent_at = at;
};

struct stage {
  stage(std::uint64_t seed, const settings& cluster, const run_options& how)
      : options(how), nodes(seed, cluster), chance(seed, "gateways"), variant(seed, "variant") {}

  instant now() const noexcept { return nodes.now(); }
  instant up_to(std::int64_t ms) {
    return instant{static_cast<std::int64_t>(chance.below(static_cast<std::uint64_t>(ms) + 1))};
  }
  void after(instant delay, std::function<void()> f) { nodes.at(now() + delay, std::move(f)); }
  /// Returns how far the wall clock of that node is ahead.
  instant clock_of(int node) const {
    return clocks.empty() ? instant{0} : clocks[static_cast<std::size_t>(node)];
  }
  /// Returns true with this probability while faults are injected.
  bool fault(double probability) { return faulty && chance.chance(probability); }
  void say(const std::string& who, const std::string& what) const {
    if (options.story != nullptr)
      *options.story << now().count() << " " << who << ": " << what << "\n";
  }
  [[noreturn]] void fail(const std::string& what) const {
    throw violation(what + ", at " + std::to_string(now().count()) + " ms");
  }

  /// Checks G12 for one view of a topic. `shows(key)` returns true if the view has that user.
  template <class Shows>
  void check_online(const std::string& viewer, const std::string& topic, instant lag,
                    Shows shows) const {
    if (!orderly) return;
    if (const auto key = online.find_missing(topic, now(), lag, shows); !key.empty())
      fail("G12: " + viewer + " shows " + key + " as offline in " + topic);
  }

  const run_options options;
  world nodes;
  random chance;
  random variant; ///< for the limits and handlers of a run, and the faults of its set-up
  std::vector<std::shared_ptr<gateway_host>> hosts; ///< by node; null while the node is stopped
  std::vector<published_event> events;              ///< by id
  links cuts;                                       ///< where messages of gateways are lost
  std::uint64_t last_number = 0;                    ///< for actors, refs and publishers
  std::int64_t max_delay_ms = 1;
  std::size_t kernel_buffer = 0;  ///< of each socket
  std::vector<std::string> users; ///< the keys of the pages
  bool has_stalls = false;        ///< in this run, one link at a time stalls
  bool skips_drains = false;      ///< in this run, some gateways stop without a drain
  /// A stopping node waits until its bye has arrived, so no successor starts before this time.
  instant bye_arrives{0};
  std::vector<instant> clocks;         ///< see `clock_of`; empty: all clocks are right
  instant calm_from = instant::max();  ///< No fault has any effect on a client after this time.
  std::size_t ban_messages = 0;        ///< between gateways, outside the relay
  std::map<int, ban_file_model> files; ///< by node
  link_stall stall;                    ///< the latest one
  online_users online;
  owner_log<std::string> owners;
  std::map<std::string, instant> admitted_at; ///< by the application, for each `ticket` of a join
  std::set<std::string> exited; ///< the names of the gateways that have stopped or crashed
  bool full_room = false;       ///< the first room has just one place for each page
  bool orderly = true;          ///< in this run nothing crashes or hangs, and no message is lost
  bool stalled = false; ///< a gateway, a client or the application has hung or been overloaded
  bool flooded = false; ///< the backend publishes more than a slow client can read
  bool faulty = false;  ///< messages are lost, delayed and repeated now
  bool calm = true;     ///< this run has no faults at all
};

/// Delivers in order, with random delays.
class ordered_path {
public:
  void send(stage& s, std::function<void()> f) {
    const auto delay = s.up_to(s.fault(.01) ? 400 : s.max_delay_ms);
    last_ = std::max(last_, s.now() + delay);
    s.nodes.at(last_, std::move(f));
  }
  void stall_until(instant x) { last_ = std::max(last_, x); }

private:
  instant last_{0};
};

} // namespace rollcall::sim::gateways
