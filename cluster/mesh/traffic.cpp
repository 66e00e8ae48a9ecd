#include "cluster/mesh/traffic.hpp"

#include <algorithm>

namespace rollcall::cluster::mesh {

packet_meter::process& packet_meter::find(std::string_view name, instant now) {
  const auto known = processes_.find(name);
  if (known != processes_.end()) return known->second;
  // A process that has been silent for so long may send a whole burst, like a new one.
  constexpr millis idle{30'000};
  std::erase_if(processes_, [&](const auto& entry) { return now - entry.second.at >= idle; });
  if (processes_.size() >= most_processes)
    processes_.erase(
        std::min_element(processes_.begin(), processes_.end(),
                         [](const auto& a, const auto& b) { return a.second.at < b.second.at; }));
  return processes_[std::string{name}];
}

packet_meter::verdict packet_meter::take(std::string_view name, packet_kind kind, instant now) {
  auto& x = find(name, now);
  x.at = now;
  const bool hello = kind == packet_kind::hello || kind == packet_kind::welcome;
  if (hello ? x.hellos.try_consume(now) : x.others.try_consume(now)) {
    if (x.dropped > 0) --x.dropped;
    return verdict::ok;
  }
  if (++x.dropped < patience) return verdict::drop;
  x.dropped = 0;
  return verdict::cut;
}

} // namespace rollcall::cluster::mesh

namespace rollcall::cluster {

namespace {

/// A quarter of the write queue is left for frames, unless the limit asks for more.
std::uint64_t wire_limit_for(std::size_t limit, std::size_t max_write_queue) noexcept {
  return std::max<std::uint64_t>(max_write_queue / 4 * 3, std::uint64_t{limit} + limit / 2);
}

} // namespace

bool dispatch_backlog::take(std::size_t size, std::size_t limit, std::size_t max_write_queue,
                            std::size_t reserve) noexcept {
  const auto wire_limit = wire_limit_for(limit, max_write_queue) + reserve;
  const auto awaited = taken_ - std::min(taken_, done_ + deferred_bytes_);
  const auto payloads = awaited + size;
  if (awaited != 0 && (payloads > limit + reserve || payloads + overhead_bytes_ > wire_limit))
    return false;
  taken_ += size;
  return true;
}

bool dispatch_backlog::defer_ack(std::size_t limit) noexcept {
  constexpr unsigned packets_per_ack = 16;
  constexpr std::size_t shares_of_limit = 1024; // The limit is exact to within one of them.
  deferred_bytes_ = taken_ - requested_;
  if (++deferred_packets_ < packets_per_ack && deferred_bytes_ <= limit / shares_of_limit)
    return true;
  requested_ = taken_;
  deferred_bytes_ = deferred_packets_ = 0;
  return false;
}

void dispatch_backlog::add_overhead(std::size_t size) {
  overheads_.push_back({taken_, size});
  overhead_bytes_ += size;
}

void dispatch_backlog::done(std::uint64_t size) noexcept {
  done_ += std::min(taken_ - done_, size);
  for (; !overheads_.empty() && overheads_.front().until <= done_; overheads_.pop_front()) {
    overhead_bytes_ -= overheads_.front().bytes;
    overhead_done_ += overheads_.front().bytes;
  }
}

dispatch_backlog::position dispatch_backlog::last_half(std::size_t limit,
                                                       std::size_t max_write_queue) const noexcept {
  const auto wire_bytes = taken_ + overhead_done_ + overhead_bytes_;
  return {taken_ - std::min<std::uint64_t>(taken_, limit / 2),
          wire_bytes - std::min(wire_bytes, wire_limit_for(limit, max_write_queue) / 2)};
}

bool dispatch_backlog::has_reached(position x) const noexcept {
  return done_ >= requested_
         || (done_ >= x.payload_bytes && done_ + overhead_done_ >= x.wire_bytes);
}

} // namespace rollcall::cluster
