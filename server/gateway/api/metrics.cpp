// The counters of a gateway, its tracker and its links, for Prometheus.
#include "base/lost_nodes.hpp"
#include "gateway/api/rest.hpp"
#include "host/host.hpp"
#include "rollcall/metrics.hpp"

#include <string_view>
#include <utility>
#include <vector>

namespace rollcall::gateway {

namespace {

std::string replicas_text(const tracker& t) {
  const auto replicas = t.replicas();
  if (!replicas) return {};
  std::vector<metric> out;
  const auto lost = named_lost_nodes(*replicas);
  for (const auto& r : *replicas) {
    if (!r.up && !lost.contains(r.id.name)) continue;
    out.push_back({"rollcall_replica_up",
                   "1 if the replica is up, otherwise 0",
                   metric_kind::gauge,
                   {{"node", r.id.name}, {"shard", std::to_string(r.shard)}},
                   r.up ? 1.0 : 0.0});
  }
  return to_text(out);
}

} // namespace

std::string counters_text(const core& c) {
  constexpr std::string_view before = "refused_", after = "_total";
  std::vector<metric> out;
  for (const auto& row : counter_table) {
    const auto value = static_cast<double>(c.count.*row.value);
    const auto kind = row.gauge ? metric_kind::gauge : metric_kind::counter;
    out.push_back({std::string("rollcall_gateway_") + row.name, row.help, kind, {}, value});
    // The same counts under one name, so that one rule covers all reasons, also later ones.
    if (std::string_view name = row.name; name.starts_with(before)) {
      name.remove_prefix(before.size());
      name.remove_suffix(after.size());
      out.push_back({"rollcall_gateway_refused_total",
                     "Connections, requests and messages rejected, by reason",
                     metric_kind::counter,
                     {{"reason", std::string{name}}},
                     value});
    }
  }
  const std::chrono::duration<double> lag = c.load.lag(process_clock::now());
  out.push_back({"rollcall_gateway_loop_lag_seconds",
                 "Longest time that a socket or a timer waited for the event loop in the last 5 to 10 s",
                 metric_kind::gauge,
                 {},
                 lag.count()});
  out.push_back({"rollcall_gateway_bans",
                 "Bans in force that this gateway knows of",
                 metric_kind::gauge,
                 {},
                 static_cast<double>(c.bans.count_in_force(c.env.wall_time()))});
  out.push_back({"rollcall_gateway_ban_save_failed",
                 "1 while the file of the bans lacks a ban or a lift, because the disk fails or hangs",
                 metric_kind::gauge,
                 {},
                 c.banning.store().has_failed() ? 1.0 : 0.0});
  out.push_back({"rollcall_gateway_max_connections",
                 "Limit of connections",
                 metric_kind::gauge,
                 {},
                 static_cast<double>(c.options.max_connections)});
  out.push_back({"rollcall_gateway_reload_failed",
                 "1 while the HTTPS or token key files on disk cannot be used",
                 metric_kind::gauge,
                 {},
                 c.reload_failed ? 1.0 : 0.0});
  return to_text(out);
}

void answer_metrics(core& c, const api_request&, const respond& to) {
  respond_later(c, to,
                [own = counters_text(c), t = c.tracker, node = c.cluster,
                 more = c.options.more_metrics]() -> http_reply {
                  // This is not the thread in which `warned` may be called.
                  std::string extra;
                  if (more && hosting::call_application([&] { extra = more(); }))
                    extra = "# more_metrics has thrown\n";
                  return {200,
                          own + to_text(metrics_of(t)) + to_text(metrics_of(node))
                              + replicas_text(t) + extra,
                          "text/plain; version=0.0.4; charset=utf-8",
                          {}};
                });
}

} // namespace rollcall::gateway
