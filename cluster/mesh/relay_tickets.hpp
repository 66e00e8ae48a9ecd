// The tickets of a relay: who may connect through it, until when, and how often. The real links,
// the simulation of the mesh and the virtual cluster all keep their tickets here.
//
// The node that asks gets the first ticket. If the relay cannot dial the far end, that end gets a
// second ticket once the asker has connected.
#pragma once

#include "base/address.hpp"
#include "base/instant.hpp"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace rollcall::cluster::mesh {

struct ticket_limits {
  /// A relay that is full tells the asker to try again after this time.
  static constexpr std::uint64_t ask_again_ms = 2000;

  std::size_t most = 256;         ///< The limit of relayed connections and unused tickets.
  std::size_t most_per_node = 64; ///< The same, for those that one node has asked for.
  millis ticket_life{5000};
};

struct relay_ticket {
  std::string secret;
  std::string asker;
  std::string node;          ///< The far end.
  address where;             ///< The address of the far end. If it is empty, that end must dial.
  std::uint64_t waiting = 0; ///< In a second ticket, the driver's number of the asker's connection.
  instant until{};
};

class relay_tickets {
public:
  explicit relay_tickets(const ticket_limits& limits = {}) : limits_(limits) {}

  /// Adds a first ticket. Errors: limit_reached.
  problem issue(relay_ticket ticket, instant now) {
    std::erase_if(unused_, [now](const relay_ticket& other) { return other.until <= now; });
    const auto known = open_by_asker_.find(ticket.asker);
    auto of_asker = known == open_by_asker_.end() ? 0 : known->second;
    for (const auto& other : unused_)
      if (other.waiting == 0 && other.asker == ticket.asker) ++of_asker;
    if (of_asker >= limits_.most_per_node)
      return {errc::limit_reached, "the relay already carries "
                                       + std::to_string(limits_.most_per_node)
                                       + " links for this node, which is the limit for one node"};
    if (unused_.size() + open_ >= limits_.most)
      return {errc::limit_reached,
              "the relay is at its limit of " + std::to_string(limits_.most) + " links"};
    ticket.until = now + limits_.ticket_life;
    unused_.push_back(std::move(ticket));
    return {};
  }

  /// Adds the ticket for the far end of `first`. Requires that `waiting` is not 0.
  void issue_second(const relay_ticket& first, std::string secret, std::uint64_t waiting,
                    instant until) {
    unused_.push_back({std::move(secret), first.asker, first.node, {}, waiting, until});
  }

  /// Uses a ticket up. A first ticket then counts against the limits until `release`. All secrets
  /// are compared, so with a constant-time `equal`, the duration reveals none of them.
  template <class Equal = std::equal_to<>>
  std::optional<relay_ticket> redeem(std::string_view secret, instant now, Equal equal = {}) {
    auto found = unused_.end();
    for (auto at = unused_.begin(); at != unused_.end(); ++at)
      if (equal(at->secret, secret)) found = at;
    if (found == unused_.end() || found->until <= now) return std::nullopt;
    auto ticket = std::move(*found);
    unused_.erase(found);
    if (ticket.waiting == 0) {
      ++open_by_asker_[ticket.asker];
      ++open_;
    }
    return ticket;
  }

  /// A relayed connection of that asker has ended. Returns true if it was the last one.
  bool release(const std::string& asker) {
    --open_;
    return --open_by_asker_.at(asker) == 0 && open_by_asker_.erase(asker) == 1;
  }

  /// Drops the unused tickets that have that node at either end.
  void revoke(const std::string& node) {
    std::erase_if(unused_,
                  [&](const relay_ticket& one) { return one.asker == node || one.node == node; });
  }

private:
  ticket_limits limits_;
  std::vector<relay_ticket> unused_;
  std::map<std::string, std::size_t> open_by_asker_;
  std::size_t open_ = 0;
};

} // namespace rollcall::cluster::mesh
