// The open syncs of a shard, and the peers that each of them waits for.
//
// Syncs are numbered in the order of their start. A round trip to a peer serves all syncs that
// started before it, so any number of syncs keep at most one request to each peer in flight.
//
// Pure. Thread-safety: none.
#pragma once

#include "cluster/gossip/gossip.hpp"

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

namespace rollcall::cluster {

class sync_table {
public:
  bool has_room_for(std::size_t peers) const noexcept { return waits_ + peers <= max_sync_waits; }
  /// Returns the number of the new sync, which is never 0.
  std::uint64_t open(const std::vector<std::string>& peers, instant deadline);
  std::uint64_t last_number() const noexcept { return last_number_; }

  bool waits_for(const std::string& peer) const { return by_peer_.contains(peer); }
  std::vector<std::string> awaited_peers() const;
  std::optional<instant> next_deadline() const;

  /// The peer has completed a round trip that began after the sync `number`.
  void confirm(const std::string& peer, std::uint64_t number) { settle(peer, number, true); }
  /// The peer has shut down, so no result names it.
  void excuse(const std::string& peer) { settle(peer, last_number_, false); }
  void expire(instant now);
  std::vector<sync_result> take_results() noexcept { return std::exchange(results_, {}); }

private:
  struct entry {
    instant deadline;
    std::size_t peers;
    std::set<std::string> awaited;
    std::vector<std::string> synced;
  };

  void settle(const std::string& peer, std::uint64_t number, bool synced);
  void close(std::uint64_t number);

  std::map<std::uint64_t, entry> open_;
  std::map<std::string, std::set<std::uint64_t>> by_peer_;
  std::set<std::pair<instant, std::uint64_t>> by_deadline_;
  std::vector<sync_result> results_;
  std::uint64_t last_number_ = 0;
  std::size_t waits_ = 0; ///< The sum of `entry::peers`.
};

} // namespace rollcall::cluster
