#include "cli/phoenix/monitoring.hpp"

#include "cli/output/log.hpp"
#include "rollcall/metrics.hpp"

#include <vector>

namespace rollcall::tool {

std::string bridge_metrics(const std::string& node, const phoenix::phoenix_counters& x) {
  std::vector<metric> all;
  const auto add = [&](const std::string& name, const char* help, std::uint64_t value) {
    const auto kind = name.ends_with("_total") ? metric_kind::counter : metric_kind::gauge;
    all.push_back({name, help, kind, {{"node", node}}, static_cast<double>(value)});
  };
  add("rollcall_bridge_active", "1 if this bridge is active, 0 if it is a standby", x.active);
  add("rollcall_bridge_links", "Erlang nodes that are connected", x.nodes);
  add("rollcall_bridge_links_lost_total", "lost connections to Erlang nodes", x.links_lost);
  add("rollcall_bridge_not_shown", "Phoenix presences that could not be tracked yet", x.not_shown);
  for (const auto& counter : phoenix::counter_table()) {
    if (!counter.is_loss) continue;
    add("rollcall_bridge_losses_total", "data that the bridge dropped or altered",
        x.*counter.member);
    all.back().labels.emplace_back("reason", counter.name);
  }
  return to_text(all);
}

void rejection_log::write(std::string_view topic, std::string_view key, std::string_view why) {
  // A million presences can be rejected at once, and their names may be the reason.
  constexpr std::size_t name_bytes = 256;
  topic = topic.substr(0, name_bytes);
  key = key.substr(0, name_bytes);
  const std::lock_guard guard{mutex_};
  const auto presence = std::string{topic} + '\0' + std::string{key};
  if (!logged_.news(presence, std::chrono::steady_clock::now())) return;
  log_line(log_level::warning, "presence_rejected", {{"topic", topic}, {"key", key}, {"why", why}});
}

} // namespace rollcall::tool
