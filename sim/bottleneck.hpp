// A network line of limited bandwidth, which the connections of several senders share fairly.
#pragma once

#include "base/instant.hpp"
#include "cluster/wire/arrival_meter.hpp"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <utility>
#include <vector>

namespace rollcall::sim {

class bottleneck {
public:
  /// The payload of one TCP segment on Ethernet.
  static constexpr std::size_t segment_size = 1448;

  /// One packet on the line.
  struct segment {
    int sender = 0;
    cluster::instant arrival{0};
    std::vector<std::function<void()>> deliveries{}; ///< Those of the frames that it completes.
    bool reports_progress = false; ///< The receiver's `arrival_meter` reports this segment.
  };

  explicit bottleneck(std::size_t bytes_per_second) : bytes_per_second_(bytes_per_second) {}

  /// Queues a frame. Returns true if the line was idle, so that the caller must start it.
  bool push(int sender, std::size_t size, std::function<void()> deliver) {
    connections_[sender].frames.push_back({size, std::move(deliver)});
    ++queued_;
    return !std::exchange(running_, true);
  }

  /// Returns false, and stops the line, if no frame is queued.
  bool keep_running() noexcept { return running_ = queued_ > 0; }

  /// Transmits a segment of the next sender in turn. Requires a queued frame.
  segment transmit(cluster::instant now) {
    auto turn = connections_.upper_bound(last_sender_);
    while (turn == connections_.end() || turn->second.frames.empty())
      turn = turn == connections_.end() ? connections_.begin() : std::next(turn);
    auto& [sender, from] = *turn;
    last_sender_ = sender;

    segment result{sender};
    auto room = segment_size;
    bool mid_frame = false;
    while (room > 0 && !from.frames.empty()) {
      auto& frame = from.frames.front();
      const auto part = std::min(room, frame.bytes_left);
      room -= part;
      frame.bytes_left -= part;
      mid_frame = frame.bytes_left > 0;
      if (mid_frame) break;
      result.deliveries.push_back(std::move(frame.deliver));
      from.frames.pop_front();
      --queued_;
    }
    const auto size = segment_size - room;
    bytes_carried_ += size;
    const auto scaled_ms = size * 1000 + remainder_;
    remainder_ = scaled_ms % bytes_per_second_;
    result.arrival = now + cluster::instant{scaled_ms / bytes_per_second_};
    result.reports_progress = from.meter.end_wait(result.arrival);
    if (mid_frame) from.meter.begin_wait(result.arrival);
    return result;
  }

  std::uint64_t bytes_carried() const noexcept { return bytes_carried_; }

private:
  struct queued_frame {
    std::size_t bytes_left;
    std::function<void()> deliver;
  };
  struct connection {
    std::deque<queued_frame> frames;
    cluster::arrival_meter meter;
  };

  std::size_t bytes_per_second_;
  std::size_t remainder_ = 0; ///< The fraction of a millisecond that earlier segments have used.
  std::map<int, connection> connections_; ///< By sender.
  std::size_t queued_ = 0;
  int last_sender_ = -1;
  bool running_ = false;
  std::uint64_t bytes_carried_ = 0;
};

} // namespace rollcall::sim
