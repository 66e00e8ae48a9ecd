// Ends the copy of a lease that an earlier heir has adopted, for example after it was suspended.
//
// Such a copy may appear at any time, and its gateway does not know that it is outdated. So the
// later heir claims the lease when its tracker lists another lease with that topic and key. If the
// lease is deleted, the watch goes on until it would have expired.
//
// Thread-safety: the gateway's thread only.
#pragma once

#include "gateway/peers/lease_table.hpp"

#include <cstdint>
#include <map>
#include <string>

namespace rollcall::gateway {

class lease_duplicates {
public:
  lease_duplicates(context& c, lease_table& table) : context_(c), table_(table) {}

  /// Does nothing unless the lease is held here, and another gateway can have a copy of it.
  /// Requires that the lease has a record.
  void watch(const std::string& name);

private:
  struct watched_lease {
    std::string topic, key;
    std::uint64_t generation = 0;
    instant expires{};
    std::size_t others =
        0; ///< the number of other leases with this topic and key, in the last round
    std::uint64_t rounds = 0; ///< since that number last grew
  };

  std::size_t count_listed(const watched_lease&) const;
  void schedule_round();
  void run_round();

  context& context_;
  lease_table& table_;
  std::map<std::string, watched_lease> watched_; ///< by name
  timer round_timer_{context_.timers};
};

} // namespace rollcall::gateway
