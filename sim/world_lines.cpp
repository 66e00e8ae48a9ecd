// Lines with a size: limited bandwidth, and paths that drop large packets.
#include "sim/bottleneck.hpp"
#include "sim/world.hpp"

#include <utility>

namespace rollcall::sim {

void world::limit_line(int n, const line_size& size) {
  host_at(n).line = std::make_shared<bottleneck>(
      size, r_.next(),
      [this](instant when, std::function<void()> call) { schedule(when, std::move(call)); },
      [this, n](int sender) { notify(n, sender, happening::type::link_receiving); });
}

void world::limit_bandwidth(int n, std::size_t bytes_per_second) {
  limit_line(n, {.bytes_per_second = bytes_per_second});
}

std::uint64_t world::bytes_carried_to(int n) const {
  return host_at(n).line ? host_at(n).line->bytes_carried() : 0;
}

void world::limit_packets(const links& pairs, std::size_t max_bytes) {
  for (const auto& [from, to] : pairs) way_at(from, to).max_packet = max_bytes;
}

/// Schedules the arrival of a frame that would arrive at `when` if its line had no limits.
void world::transmit(happening frame, instant when) {
  auto& path = way_at(frame.from, frame.node);
  const auto size = frame.sent->bytes->size();
  if (path.max_packet != 0 && size > path.max_packet && !path.stalled)
    stall(frame.from, frame.node);
  if (path.stalled) return;
  if (!host_at(frame.node).line) return queue_.push(when, std::move(frame));
  schedule(when, [this, frame = std::move(frame), size] {
    const auto deliver = [this, frame] { queue_.push(now_, happening{frame}); };
    host_at(frame.node).line->push(frame.from, size, deliver, now_);
  });
}

/// TCP retransmits a dropped packet forever, so nothing passes until the link times out. The nodes
/// then reconnect over the same path.
void world::stall(int from, int to) {
  constexpr instant timeout{5000};
  constexpr instant reconnect{1400};
  way_at(from, to).stalled = true;
  const auto notify_both = [this, from, to](happening::type what) {
    notify(from, to, what);
    notify(to, from, what);
  };
  schedule(now_ + timeout, [notify_both] { notify_both(happening::type::link_down); });
  schedule(now_ + timeout + reconnect, [this, from, to, notify_both] {
    way_at(from, to).stalled = false;
    notify_both(happening::type::link_up);
  });
}

void world::notify(int n, int peer, happening::type what) {
  happening event;
  event.what = what;
  event.node = n;
  event.from = peer;
  arrive(event);
}

void world::schedule(instant when, std::function<void()> call) {
  happening event;
  event.call = std::move(call);
  queue_.push(when, std::move(event));
}

} // namespace rollcall::sim
