// Lines with a size: limited bandwidth, and paths that drop large packets.
#include "sim/bottleneck.hpp"
#include "sim/world.hpp"

#include <utility>

namespace rollcall::sim {

namespace {

constexpr instant link_timeout{5000};
constexpr instant redial_time{1400};

} // namespace

void world::limit_line(int n, const line_size& size) {
  host_at(n).line = std::make_shared<bottleneck>(
      size, r_.next(),
      [this](instant when, std::function<void()> call) { schedule(when, std::move(call)); },
      [this, n](int sender) { notify(n, sender, cluster::arrival::kind::link_receiving); });
}

void world::limit_bandwidth(int n, std::size_t bytes_per_second) {
  limit_line(n, {.bytes_per_second = bytes_per_second});
}

void world::time_out_links(int n) {
  for (int from = 0; from < size(); ++from)
    if (from != n) watch_link(from, n, now_);
}

void world::watch_link(int from, int to, instant next_keepalive) {
  constexpr instant keepalive_interval{2000};
  constexpr instant resolution{250};
  constexpr std::size_t keepalive_size = 40;
  auto& line = *host_at(to).line;
  if (now_ - line.last_arrival(from).value_or(now_) >= link_timeout) return reconnect(from, to);
  if (now_ >= next_keepalive) {
    line.push(from, keepalive_size, [] {}, now_);
    next_keepalive = now_ + keepalive_interval;
  }
  schedule(now_ + resolution, [=, this] { watch_link(from, to, next_keepalive); });
}

/// Closes the connection. The link is back when the hello of the next one has crossed the line.
void world::reconnect(int from, int to) {
  constexpr std::size_t hello_size = 200;
  host_at(to).line->close(from);
  set_link(from, to, false);
  const auto link_up = [=, this] {
    set_link(from, to, true);
    watch_link(from, to, now_);
  };
  schedule(now_ + redial_time, [=, this] {
    host_at(to).line->push(from, hello_size, [=, this] { schedule(now_, link_up); }, now_);
  });
}

void world::set_link(int a, int b, bool up) {
  if (story_) say(up ? "link up" : "link down", " " + name_of(a) + "-" + name_of(b));
  way_at(a, b).stalled = !up;
  const auto what = up ? cluster::arrival::kind::link_up : cluster::arrival::kind::link_down;
  notify(a, b, what);
  notify(b, a, what);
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
    if (way_at(frame.from, frame.node).stalled) return;
    const auto deliver = [this, frame] { queue_.push(now_, happening{frame}); };
    host_at(frame.node).line->push(frame.from, size, deliver, now_);
  });
}

/// TCP retransmits a dropped packet forever, so nothing passes until the link times out. The nodes
/// then reconnect over the same path.
void world::stall(int from, int to) {
  way_at(from, to).stalled = true;
  schedule(now_ + link_timeout, [=, this] { set_link(from, to, false); });
  schedule(now_ + link_timeout + redial_time, [=, this] { set_link(from, to, true); });
}

void world::notify(int n, int peer, cluster::arrival::kind what) {
  const auto tell_shards = [=, this] {
    for (int s = 0; s < shards(); ++s) change_link(n, s, peer, what);
  };
  happen({.what = happening::type::link_change, .node = n, .call = tell_shards});
}

void world::schedule(instant when, std::function<void()> call) {
  queue_.push(when, {.call = std::move(call)});
}

} // namespace rollcall::sim
