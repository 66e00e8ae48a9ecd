#include "cluster/mesh/liveness.hpp"

#include "cluster/wire/packet.hpp"

#include <algorithm>
#include <cstdint>

namespace rollcall::cluster::mesh {

void link_liveness::link_up(channel_id channel, instant now) {
  // Until our first keepalive has promised a longer interval, the peer expects the standard one.
  const auto first = now + std::min(times_.keepalive, failure_times::standard_keepalive);
  links_[channel] = {now, first, times_.silence};
}

bool link_liveness::record_activity(channel_id channel, instant now) noexcept {
  const auto i = links_.find(channel);
  if (i == links_.end()) return false;
  i->second.last_activity = std::max(i->second.last_activity, now);
  return true;
}

bool link_liveness::on_keepalive(channel_id channel, std::string_view body) {
  const auto i = links_.find(channel);
  if (i == links_.end()) return true;
  const auto promised_ms = read_alive(body);
  const auto max_ms = static_cast<std::uint64_t>(times_.max_keepalive.count());
  const millis interval{std::min(promised_ms.value_or(0), max_ms)};
  i->second.timeout = std::max(times_.silence, failure_times::silence_for(interval));
  return promised_ms.has_value();
}

void link_liveness::advance_keepalives(millis time) noexcept {
  for (auto& [channel, timers] : links_) timers.next_keepalive -= time;
}

void link_liveness::discount_pause(millis pause, instant now) noexcept {
  for (auto& [channel, timers] : links_)
    timers.last_activity = std::min(timers.last_activity + pause, now);
}

millis link_liveness::keepalive_interval() const noexcept {
  const auto shared = millis{1000} * links_.size() / failure_times::keepalives_per_second;
  return std::clamp<millis>(shared, times_.keepalive, times_.max_keepalive);
}

std::vector<channel_id> link_liveness::tick(instant now, action_list& out) {
  const auto interval = keepalive_interval();
  // An interval that has grown is promised even below the standard, since the peer's timeout may be
  // as short as twice the configured interval.
  const auto promised_ms = interval > std::min(times_.keepalive, failure_times::standard_keepalive)
                               ? static_cast<std::uint64_t>(interval.count())
                               : 0;
  const bool any_is_due = std::any_of(links_.begin(), links_.end(), [&](const auto& entry) {
    return entry.second.next_keepalive <= now;
  });
  std::vector<channel_id> timed_out;
  for (auto& [channel, timers] : links_) {
    if (now - timers.last_activity >= timers.timeout) {
      timed_out.push_back(channel);
    } else if (any_is_due && timers.next_keepalive <= now + interval / 2) {
      // Keepalives that are due soon are sent as well, so that one tick serves all links.
      timers.next_keepalive = now + interval;
      out.emit(send{channel, pack_alive(promised_ms)});
    }
  }
  return timed_out;
}

instant link_liveness::next_due() const noexcept {
  auto first = instant::max();
  for (const auto& [channel, timers] : links_)
    first = std::min({first, timers.next_keepalive, timers.last_activity + timers.timeout});
  return first;
}

bool link_liveness::has_activity_after(instant since) const noexcept {
  return std::any_of(links_.begin(), links_.end(),
                     [&](const auto& entry) { return entry.second.last_activity > since; });
}

} // namespace rollcall::cluster::mesh
