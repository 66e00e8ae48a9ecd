// Presences of clients without a socket. Each is a lease of the tracker, renewed over HTTP.
//
// A request may arrive at any gateway. A gateway that does not have the lease asks all others, and
// responds with 404 only if every one of them denies having it. A gateway that stops hands its
// leases to another one, where they keep their names.
//
//     what          id                  token                     text
//     lease         number of a round                             the request, as JSON
//     lease_reply   the same number     the status, or "absent"   the body of the response
//
// Thread-safety: the gateway's thread only.
#pragma once

#include "gateway/basics/context.hpp"
#include "gateway/basics/http_reply.hpp"
#include "gateway/peers/relay.hpp"

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

namespace rollcall::gateway {

class lease_desk {
public:
  lease_desk(context& e, relay& others) : context_(e), others_(others), retry_timer_(e.timers) {}

  /// `POST /api/topics/{topic}/presences`
  void create(const std::string& topic, std::string_view body, const grant&, const respond&);
  /// `PUT /api/leases/{name}`, or with `remove` its `DELETE`.
  void change(const std::string& name, bool remove, std::string_view body, const grant&, respond);

  /// Passes all leases to another gateway. Unless the tracker drains, they are then removed here.
  void hand_over(bool draining);
  /// Takes a lease that another gateway has handed over.
  void adopt(std::string_view description);
  /// Returns false if the message is not about leases.
  bool on_message(const peer_message&);
  /// Begins a new round for each request that has no response yet.
  void retry_all();

private:
  /// A lease that was created here over HTTP, or adopted.
  struct record {
    explicit record(timer_queue& timers) : expiry(timers) {}
    std::optional<lease> local; ///< empty while it is being adopted or handed over
    std::string topic, key;
    rollcall::meta meta;
    millis ttl{0};
    bool adopted = false; ///< the tracker knows only the rest of its ttl
    timer expiry;
  };
  struct request {
    std::string name;
    bool remove = false;
    std::string body;
    grant rights;
  };
  /// A request of a client of this gateway.
  struct search {
    request what;
    respond to;
    instant deadline{};
    std::uint64_t round = 0;         ///< its number, plus the count of earlier rounds
    std::set<std::string> undecided; ///< gateways that have not denied it in this round
  };
  /// Gets nothing if the lease is not here. It is not called while the lease is moving.
  using local_result = std::function<void(std::optional<http_reply>)>;

  record& remember(const std::string& name, millis time_left);
  void serve(const request&, const local_result&);
  void renew(const request&, const lease&, std::optional<millis> ttl, std::string body,
             const local_result&);
  /// Sends the lease to a gateway that has not had it during this handover. Returns false if there
  /// is none.
  bool pass_on(const std::string& name, record&, std::set<std::string> visited);
  void forget_when_confirmed(std::vector<std::string> names, std::vector<lease> untrack);
  void begin_round(std::uint64_t id);
  void on_result(std::uint64_t round, const std::string& gateway, std::optional<http_reply>);

  context& context_;
  relay& others_;
  std::map<std::string, record> records_;    ///< by the name that the client has
  std::map<std::uint64_t, search> searches_; ///< by their numbers
  std::uint64_t last_search_ = 0;
  std::size_t passed_on_ = 0; ///< spreads leases over the gateways
  timer retry_timer_;
};

} // namespace rollcall::gateway
