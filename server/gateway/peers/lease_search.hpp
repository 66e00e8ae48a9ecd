// Takes a request to the gateway that has its lease.
//
// A request may arrive at any gateway. A gateway that does not have the lease asks all others, and
// responds with 404 only if every one of them denies having it.
//
// Thread-safety: the gateway's thread only.
#pragma once

#include "gateway/basics/timing.hpp"
#include "gateway/peers/lease_table.hpp"
#include "gateway/peers/open_requests.hpp"

#include <cstdint>
#include <optional>
#include <set>
#include <string>

namespace rollcall::gateway {

class lease_search {
public:
  using request = lease_table::request;

  lease_search(context& c, const relay& others, lease_table& table)
      : context_(c), others_(others), table_(table) {}

  void begin(request, respond);
  /// Begins a new round for each request that has no response yet.
  void retry_all();
  void on_request(const std::string& from, const msg::lease_request&);
  /// Takes the response of a gateway, or nothing if that gateway does not have the lease.
  void on_result(std::uint64_t round, const std::string& gateway, std::optional<http_reply>);

private:
  /// A request of a client of this gateway.
  struct search {
    request what;
    respond to;
    instant deadline{};
    std::uint64_t round = 0;         ///< its number, plus the count of earlier rounds
    std::set<std::string> undecided; ///< gateways that have not denied it in this round
    std::set<std::string> asked{};   ///< in this round
  };

  std::set<std::string> possible_holders() const;
  void begin_round(std::uint64_t id);

  context& context_;
  const relay& others_;
  lease_table& table_;
  open_requests<std::uint64_t, search> searches_{context_, timing::lease_round,
                                                 [this] { retry_all(); }};
  std::uint64_t last_search_ = 0;
};

} // namespace rollcall::gateway
