// What a node counts of the traffic on its links.
#pragma once

#include "base/instant.hpp"
#include "cluster/wire/packet.hpp"
#include "rollcall/options.hpp"

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <string>
#include <string_view>

namespace rollcall::cluster::mesh {

/// A rate limit that allows `Burst` events at once, and then `PerSecond` events a second.
template <int Burst, int PerSecond>
class rate_limit {
  /// The time between two events, which need not be a whole number of milliseconds.
  using intervals = std::chrono::duration<std::int64_t, std::ratio<1, PerSecond>>;
  using exact_time = std::common_type_t<instant, intervals>;

public:
  static constexpr int burst = Burst;
  static constexpr millis interval = std::chrono::ceil<millis>(intervals{1});

  bool allows(instant now) const noexcept { return busy_until_ <= now + intervals{burst - 1}; }
  void consume(instant now) noexcept {
    busy_until_ = std::max<exact_time>(busy_until_, now) + intervals{1};
  }
  bool try_consume(instant now) noexcept {
    if (!allows(now)) return false;
    consume(now);
    return true;
  }

private:
  exact_time busy_until_{0};
};

// -- packets ------------------------------------------------------------------
//
// Rate limit for each process on packets other than frames: hellos, pings, refusals.
// Packets beyond the limit are dropped; after `patience` of them the process is cut off.
//
// A hello costs a look-up, an answer and perhaps a log line. A node sends one hello for
// each link, and at most ten updates a second.
//
// Pure. Thread-safety: none; one call at a time.

class packet_meter {
public:
  enum class verdict : std::uint8_t { ok, drop, cut };

  static constexpr std::size_t hello_burst = 16;
  static constexpr std::size_t hellos_per_second = 2;
  static constexpr std::size_t burst = 64;
  static constexpr std::size_t per_second = 32;
  static constexpr std::size_t patience = 1024; ///< dropped packets before the process is cut off
  static constexpr std::size_t most_processes = 4096; ///< remembered at a time

  /// `process`: an identity that the sender cannot change with each packet.
  verdict take(std::string_view process, packet_kind, instant now);

private:
  struct process {
    rate_limit<hello_burst, hellos_per_second> hellos;
    rate_limit<burst, per_second> others;
    std::size_t dropped = 0;
    instant at{0};
  };
  process& find(std::string_view, instant now);

  std::map<std::string, process, std::less<>> processes_;
};

} // namespace rollcall::cluster::mesh

namespace rollcall::cluster {

// -- messages to topics -------------------------------------------------------
//
// Counts the bytes of dispatches that were sent to a peer and are not delivered yet.
//
// The peer acknowledges payloads, and `max_dispatch_backlog` limits those. Tiny messages that travel
// one by one consist mostly of headers and stamps, and could fill the link's write queue long
// before that limit, which would end the link. So the bytes on the wire have a limit, too.
//
// Pure. Thread-safety: none; one call at a time.

class dispatch_backlog {
public:
  /// A place in the stream of all that was taken.
  struct position {
    std::uint64_t payload_bytes = 0;
    std::uint64_t wire_bytes = 0;
  };

  /// Adds a payload. Returns false, and adds nothing, if it would exceed a limit. If the backlog is
  /// empty, any size is accepted. `reserve` raises each limit for this payload.
  bool take(std::size_t size, std::size_t limit, std::size_t max_write_queue = 0,
            std::size_t reserve = 0) noexcept;
  /// Adds the headers and the stamp of the payloads that were taken since the previous call.
  void add_overhead(std::size_t size);
  /// Returns true if the payloads that were taken since the previous call need no acknowledgement
  /// of their own, which would double the packets of a request and its reply. Until one is
  /// requested, they do not count against a limit.
  bool defer_ack(std::size_t limit) noexcept;
  /// The peer has delivered `size` bytes.
  void done(std::uint64_t size) noexcept;
  std::size_t bytes() const noexcept { return static_cast<std::size_t>(taken_ - done_); }

  /// Returns the end of the latest payload.
  position end() const noexcept { return {taken_, 0}; }
  /// Returns the place from which the present backlog fills at most half of either limit.
  position last_half(std::size_t limit, std::size_t max_write_queue) const noexcept;
  /// Returns true if the peer has delivered all before that place, or owes no acknowledgement.
  bool has_reached(position) const noexcept;

private:
  struct overhead {
    std::uint64_t until; ///< It counts until `done_` has reached this value.
    std::size_t bytes;
  };

  std::uint64_t taken_ = 0;
  std::uint64_t done_ = 0;
  std::uint64_t requested_ =
      0; ///< The value of `taken_` at the last request for an acknowledgement.
  std::uint64_t deferred_bytes_ = 0;
  unsigned deferred_packets_ = 0;
  std::deque<overhead> overheads_;
  std::size_t overhead_bytes_ = 0; ///< The sum of `overheads_`.
  std::uint64_t overhead_done_ = 0; ///< The sum of those that have left it.
};

// -- memory -------------------------------------------------------------------
//
// Decides when the endpoint returns free memory to the system: after a burst of traffic has
// ended. CAF and the allocator keep the buffers that the frames of the burst used.
//
// Pure. Thread-safety: one thread at a time.

class traffic_watch {
public:
  static constexpr std::uint64_t much = std::uint64_t{32} << 20;
  static constexpr std::uint64_t quiet = std::uint64_t{1} << 20; ///< since the last look
  static constexpr std::chrono::milliseconds between{2000};

  /// `bytes`: all that the links have carried so far. Call it at every tick. Returns true if
  /// memory should be returned now.
  bool look(std::uint64_t bytes, std::chrono::milliseconds now) noexcept {
    if (now - looked_ < between) return false;
    const bool over = bytes - seen_ <= quiet;
    looked_ = now;
    seen_ = bytes;
    if (!over || bytes - given_ < much) return false;
    given_ = bytes;
    return true;
  }

private:
  std::chrono::milliseconds looked_{0};
  std::uint64_t seen_ = 0;  ///< at the last look
  std::uint64_t given_ = 0; ///< when memory was last given back
};

} // namespace rollcall::cluster
