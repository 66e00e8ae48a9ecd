// Counters, states and events: names, sums and texts. Of trackers, then of nodes.
#include "rollcall/stats.hpp"

#include "base/text.hpp"
#include "rollcall/cluster_state.hpp"

#include <algorithm>
#include <functional>

namespace rollcall {

namespace {

using stats = tracker_stats;
constexpr auto total = counter::kind::total, now = counter::kind::now;

constexpr counter all_counters[] = {
    {"frames_unknown", &stats::frames_unknown, total,
     "frames from a newer release, which were ignored"},
    {"frames_forged", &stats::frames_forged, total,
     "frames rejected because their sender is not the node at the other end of the link"},
    {"frames_costly", &stats::frames_costly, total,
     "frames that were too expensive to merge completely"},
    {"lives_refused", &stats::lives_refused, total,
     "frames rejected because the sender's clock is more than a day ahead"},
    {"no_room", &stats::no_room, total, "peers and deltas that were not stored because of a limit"},
    {"evicted", &stats::evicted, total, "down replicas that were dropped to make room"},
    {"pulls_dropped", &stats::pulls_dropped, total,
     "state requests dropped because the peer did not read the responses"},
    {"pulls", &stats::pulls, total, "requests that this node sent to get missing changes"},
    {"merges", &stats::merges, total, "deltas merged"},
    {"joins", &stats::joins, total, "joins that became visible, not counting updates"},
    {"leaves", &stats::leaves, total, "leaves that became visible, not counting updates"},
    {"rebirths", &stats::rebirths, total, "times that this node took a new incarnation"},
    {"divergences", &stats::divergences, total, "replicas whose checksum was wrong"},
    {"presences", &stats::presences, now, "presences from all nodes, including hidden ones"},
    {"fullest_shard", &stats::fullest_shard, now, "local presences in the fullest shard",
     counter::sum::greatest},
    {"memory", &stats::memory_bytes, now,
     "bytes used by presences, indexes, monitors, leases and the journal"},
    {"monitored", &stats::monitored, now, "local actors that are monitored"},
    {"subscriptions", &stats::subscriptions, now, "subscriptions"},
    {"resyncs", &stats::resyncs, total,
     "times that a slow subscriber was sent the full state again"},
    {"handler_failures", &stats::handler_failures, total, "exceptions thrown by handlers"},
    {"restarts", &stats::restarts, total, "restarts of shards"},
    {"longest_busy_us", &stats::longest_busy_us, now,
     "longest time spent on one message, in microseconds", counter::sum::greatest},
    {"lag_sum_ms", &stats::lag_sum_ms, total, "sum of all propagation lags, in milliseconds"},
    {"longest_lag_ms", &stats::longest_lag_ms, now, "longest propagation lag, in milliseconds",
     counter::sum::greatest},
    {"lags_negative", &stats::lags_negative, total,
     "changes with a negative lag, which means that the clocks of two nodes differ"},
    {"busy_sum_us", &stats::busy_sum_us, total,
     "time that shards spent on messages, in microseconds"},
    {"dispatches_dropped", &stats::dispatches_dropped, total,
     "dispatched messages from other nodes that were dropped because a shard was too slow or "
     "had stopped, or because their type was unknown"},
    {"dispatches_unsent", &stats::dispatches_unsent, total,
     "dispatched messages that this node did not send because of a limit or a missing link"},
};

constexpr frame_counter all_frame_counters[] = {
    {"frames_in", &stats::frames_in, "frames received"},
    {"frames_out", &stats::frames_out, "frames sent, once for each receiver"},
    {"bytes_in", &stats::bytes_in, "bytes of frames received"},
    {"bytes_out", &stats::bytes_out, "bytes of frames sent"},
};

} // namespace

std::span<const counter> counters() noexcept { return all_counters; }
std::span<const frame_counter> frame_counters() noexcept { return all_frame_counters; }

const char* name_of_frame_kind(std::size_t kind) noexcept {
  constexpr std::array<const char*, frame_kind_count> names = {"refused", "heartbeat", "pull",
                                                               "state", "bye"};
  static_assert(names.back() != nullptr, "give each frame_kind a name");
  return kind < names.size() ? names[kind] : "unknown";
}

tracker_stats& tracker_stats::operator+=(const tracker_stats& x) noexcept {
  const auto add = [](auto& to, const auto& from) {
    std::transform(to.begin(), to.end(), from.begin(), to.begin(), std::plus<>{});
  };
  for (const auto& c : all_frame_counters) add(this->*c.member, x.*c.member);
  for (const auto& c : all_counters)
    if (c.how == counter::sum::greatest)
      this->*c.member = std::max(this->*c.member, x.*c.member);
    else
      this->*c.member += x.*c.member;
  add(busy, x.busy);
  add(lag, x.lag);
  tracks_refused += x.tracks_refused;
  return *this;
}

std::string to_string(tracker_event_kind x) {
  switch (x) {
  case tracker_event_kind::replica_up:
    return "replica_up";
  case tracker_event_kind::replica_down:
    return "replica_down";
  case tracker_event_kind::replica_permdown:
    return "replica_permdown";
  case tracker_event_kind::reborn:
    return "reborn";
  case tracker_event_kind::no_room:
    return "no_room";
  case tracker_event_kind::clock_ahead:
    return "clock_ahead";
  case tracker_event_kind::diverged:
    return "diverged";
  case tracker_event_kind::name_conflict:
    return "name_conflict";
  case tracker_event_kind::handler_failed:
    return "handler_failed";
  case tracker_event_kind::shard_restarted:
    return "shard_restarted";
  case tracker_event_kind::tracker_failed:
    return "tracker_failed";
  }
  return "unknown";
}

std::string to_string(const replica_state& x) {
  return call_text{"replica_state"}
      .add(to_string(x.id))
      .add(std::to_string(x.shard))
      .add(x.up ? "up" : "down")
      .add(std::to_string(x.clock))
      .done();
}

std::string to_string(const tracker_stats& x) {
  call_text result{"tracker_stats"};
  const auto add = [&](const std::string& name, std::uint64_t value) {
    if (value != 0) result.add(name + "=" + std::to_string(value));
  };
  for (const auto& c : all_frame_counters)
    for (std::size_t kind = 0; kind < frame_kind_count; ++kind)
      add(std::string{c.name} + "." + name_of_frame_kind(kind), (x.*c.member)[kind]);
  for (const auto& c : all_counters) add(c.name, x.*c.member);
  for (std::size_t i = 0; i < errc_count; ++i)
    add("tracks_refused." + to_string(static_cast<errc>(i)), x.tracks_refused.by_code[i]);
  return result.done();
}

std::string to_string(const tracker_event& x) {
  return call_text{"tracker_event"}
      .add(to_string(x.kind))
      .add(quoted{x.tracker})
      .add(std::to_string(x.shard))
      .add(to_string(x.replica))
      .add(to_string(x.code))
      .add(quoted{x.text})
      .done();
}

// -- nodes --------------------------------------------------------------------

std::string_view to_string(peer_state x) noexcept {
  switch (x) {
  case peer_state::up:
    return "up";
  case peer_state::dialing:
    return "dialing";
  case peer_state::handshaking:
    return "handshaking";
  case peer_state::looking_up:
    return "looking_up";
  case peer_state::waiting:
    return "waiting";
  }
  return "unknown";
}

std::string to_string(cluster_event_kind x) {
  switch (x) {
  case cluster_event_kind::peer_up:
    return "peer_up";
  case cluster_event_kind::peer_down:
    return "peer_down";
  case cluster_event_kind::refused:
    return "refused";
  case cluster_event_kind::warning:
    return "warning";
  case cluster_event_kind::resolved:
    return "resolved";
  case cluster_event_kind::name_lost:
    return "name_lost";
  case cluster_event_kind::fatal:
    return "fatal";
  }
  return "unknown";
}

std::string to_string(const cluster_peer& x) {
  call_text result{"cluster_peer"};
  result.add(quoted{x.name}).add(quoted{x.address}).add(to_string(x.state));
  if (!x.reason.empty()) result.add(quoted{x.reason});
  if (!x.warning.empty()) result.add(quoted{x.warning});
  if (!x.version.empty()) result.add("version " + x.version);
  if (!x.via.empty()) result.add("via " + x.via);
  return result.done();
}

std::string to_string(const cluster_event& x) {
  return call_text{"cluster_event"}
      .add(to_string(x.kind))
      .add(quoted{x.node})
      .add(quoted{x.address})
      .add(to_string(x.code))
      .add(quoted{x.text})
      .done();
}

} // namespace rollcall
