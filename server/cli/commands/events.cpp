#include "cli/commands/events.hpp"

#include "json/writer.hpp"

#include <algorithm>
#include <utility>

namespace rollcall::tool {

namespace {

/// The library's own words may name the error already.
std::string with_code(errc code, const std::string& text) {
  const auto name = to_string(code);
  if (text.rfind(name, 0) == 0) return text;
  return name + ": " + (text.empty() ? std::string(describe(code)) : text);
}

} // namespace

events::events(line_output& out, std::string node, std::size_t shards, tracker from,
               std::function<void(std::string)> on_fatal)
    : out_(out), node_(std::move(node)), shards_(shards), tracker_(std::move(from)),
      on_fatal_(std::move(on_fatal)) {}

void events::fatal(errc code, const std::string& text) {
  std::function<void(std::string)> tell;
  {
    std::lock_guard guard(mutex_);
    tell = std::exchange(on_fatal_, nullptr);
  }
  if (tell) tell(with_code(code, text));
}

bool events::has_left(const replica_id& who) const {
  const auto known = tracker_.replicas();
  return known && std::none_of(known->begin(), known->end(), [&](auto& x) { return x.id == who; });
}

log_level events::level_of_loss(const std::string& node) {
  constexpr std::size_t most = 1024;
  const std::lock_guard guard(mutex_);
  if (lost_.size() >= most) lost_.clear();
  return lost_.insert(node).second ? log_level::warning : log_level::info;
}

void events::is_back(const std::string& node) {
  const std::lock_guard guard(mutex_);
  lost_.erase(node);
}

bool events::exchange_relayed(const std::string& node, bool relayed) {
  const std::lock_guard guard(mutex_);
  return relayed ? !relayed_.insert(node).second : relayed_.erase(node) != 0;
}

void events::on_tracker(const tracker_event& e) {
  const auto name = to_string(e.kind);
  const auto replica = to_string(e.replica);
  const auto shard = std::to_string(e.shard);
  switch (e.kind) {
  case tracker_event_kind::replica_up:
  case tracker_event_kind::replica_down:
  case tracker_event_kind::replica_permdown:
  case tracker_event_kind::reborn:
  case tracker_event_kind::diverged: {
    json_writer line;
    line.open('{').member("event", name).member("name", e.replica.name);
    line.member("incarnation", to_string(e.replica.inc));
    if (shards_ > 1) line.member("shard", e.shard);
    line.close('}');
    out_.offer(line.take());
    if (e.kind == tracker_event_kind::replica_up) is_back(e.replica.name);
    auto level = log_level::info;
    if (e.kind == tracker_event_kind::diverged) level = log_level::warning;
    if (e.kind == tracker_event_kind::replica_down && !has_left(e.replica))
      level = level_of_loss(e.replica.name);
    log_line(level, name, {{"replica", replica}, {"shard", shard}});
    return;
  }
  case tracker_event_kind::name_conflict:
  case tracker_event_kind::handler_failed:
  case tracker_event_kind::shard_restarted:
    log_line(log_level::error, name, {{"replica", replica}, {"shard", shard}, {"why", e.text}});
    return;
  case tracker_event_kind::no_room:
  case tracker_event_kind::clock_ahead:
    log_line(log_level::warning, name, {{"replica", replica}, {"shard", shard}, {"why", e.text}});
    return;
  case tracker_event_kind::tracker_failed:
    fatal(e.code, e.text);
    return;
  }
}

void events::on_cluster(const cluster_event& e) {
  switch (e.kind) {
  case cluster_event_kind::peer_up:
  case cluster_event_kind::peer_down: {
    const bool up = e.kind == cluster_event_kind::peer_up;
    json_writer line;
    line.open('{').member("event", up ? "peer_up" : "peer_down").member("name", e.node);
    if (up && !e.version.empty()) line.member("version", e.version);
    if (!up) line.member("reason", e.text);
    if (up && !e.text.empty()) line.member("via", e.text);
    line.close('}');
    out_.offer(line.take());
    const bool was_relayed = exchange_relayed(e.node, up && !e.text.empty());
    if (up) {
      is_back(e.node);
      if (e.text.empty())
        log_line(log_level::info, "peer_up",
                 {{"name", e.node}, {"address", e.address}, {"version", e.version}});
      else
        log_line(log_level::info, "peer_up",
                 {{"name", e.node}, {"address", e.address}, {"version", e.version}, {"via", e.text}});
    } else {
      // A relayed link also ends when a direct one replaces it. If the node is really lost, the
      // next event about it is the warning.
      const auto level = was_relayed && e.code != errc::shutting_down ? log_level::info
                                                                      : level_of_loss(e.node);
      log_line(e.code == errc::shutting_down ? log_level::info : level, "peer_down",
               {{"name", e.node}, {"address", e.address}, {"reason", e.text}});
    }
    return;
  }
  case cluster_event_kind::refused:
    log_seldom(e.code == errc::unreachable && !e.node.empty() ? level_of_loss(e.node)
                                                              : log_level::warning,
               to_string(e.code),
               {{"address", e.address},
                {"name", e.node},
                {"why", e.text.empty() ? describe(e.code) : e.text}});
    return;
  case cluster_event_kind::warning:
    log_seldom(log_level::warning, "warning",
               {{"name", e.node}, {"address", e.address}, {"what", e.text}});
    return;
  case cluster_event_kind::resolved:
    log_line(log_level::info, "seed", {{"address", e.address}, {"what", e.text}});
    return;
  case cluster_event_kind::name_lost: {
    json_writer line;
    line.open('{').member("event", "name_lost").member("name", e.node);
    line.member("reason", e.text).close('}');
    out_.offer(line.take());
    log_line(log_level::error, "name_lost", {{"name", e.node}, {"why", e.text}});
    return;
  }
  case cluster_event_kind::fatal:
    fatal(e.code, e.text);
    return;
  }
}

} // namespace rollcall::tool
