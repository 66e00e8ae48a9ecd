// Decides which requests a starting gateway serves. Every route and transport passes here.
//
// A gateway without the presences of its peers would show users as offline. If the proxy has a
// better gateway, a client is sent there. Otherwise a session is admitted and gets its lists later,
// because a client that is turned away backs off for seconds. All other requests wait.
// A gateway that cannot reach its peers keeps no sessions, and one without a tracker serves
// nothing.
//
// A gateway with tokens admits no user before it has the bans. So a session waits for them, and a
// request passes the gate a second time, once its token has shown that it is not the backend's.
//
// Missing keys matter only for a client that shows its token after it has connected. The
// authenticator decides on all other tokens.
//
// Thread-safety: the gateway's thread only.
#pragma once

#include "gateway/basics/context.hpp"
#include "gateway/basics/timing.hpp"

#include <cstdint>
#include <functional>
#include <vector>

namespace rollcall::gateway {

enum class start_stage : std::uint8_t {
  misconfigured, ///< it cannot get the presences, so any other gateway is better
  alone,         ///< it may not know all of its peers
  sole_seed,     ///< no other seed is running, but peers may still dial it
  linked,        ///< presences are arriving
  synced,   ///< all gateways know each other, but peers may list presences that they cannot send
  complete, ///< nothing is missing, or there are no peers
};

enum class ban_stage : std::uint8_t {
  missing,
  sufficient, ///< it has the bans of the gateways that it knows, or waits for them no longer
  complete,   ///< the same holds after the start, so it is ready
};

struct gated_request {
  enum class kind : std::uint8_t {
    read,    ///< a query or a stream
    session, ///< a WebSocket, or the first request of a long poll
    write,   ///< it returns no list, and only has to reach the other gateways
    checked, ///< a request that has passed before, and that a ban could still stop
  };
  /// Whether a token that the client shows later needs the keys of the provider.
  enum class key_need : std::uint8_t { none, possible, certain };

  kind what = kind::read;
  bool proxied = false; ///< a proxy has forwarded it, and can try another gateway
  key_need keys = key_need::none;
  millis waited{0}; ///< before it came here
};

class request_gate {
public:
  /// Without tokens no session waits for the bans, because a banned user could take another key.
  request_gate(context& c, bool has_tokens)
      : context_(c), has_tokens_(has_tokens), timer_(c.timers) {}

  bool is_open() const noexcept {
    return bans_ == ban_stage::complete && has_keys_ && context_.env.presences().is_running();
  }
  bool lacks_bans() const noexcept { return bans_ == ban_stage::missing; }
  /// Returns true if no presences are arriving after `timing::long_start_wait`. Any other gateway
  /// is then better.
  bool is_cut_off() const {
    return stage_ <= start_stage::alone
           && context_.env.now() >= seeks_peers_since_ + timing::long_start_wait;
  }
  /// `ban_stage::complete` requires `start_stage::complete`.
  void on_progress(start_stage, ban_stage, bool has_keys);

  /// Calls `done` once, possibly before it returns. Each waiting request has its own connection, so
  /// `max_connections` limits their number.
  void enter(gated_request, std::function<void(bool admitted)> done);
  /// Decides on the waiting requests again. A gateway that stops keeps none of them waiting.
  void review();

private:
  enum class verdict : std::uint8_t { admit, wait, reject };
  struct waiter {
    gated_request request;
    instant since;
    std::function<void(bool)> done;
  };

  verdict decide(const waiter&) const;
  void settle(waiter);
  void look_for_open_peer();

  context& context_;
  const bool has_tokens_;
  start_stage stage_ = start_stage::alone;
  ban_stage bans_ = ban_stage::missing;
  bool has_keys_ = false;
  bool has_open_peer_ = false;
  instant linked_at_{}; ///< when presences began to arrive
  instant seeks_peers_since_ = context_.started;
  std::vector<waiter> waiting_;
  timer timer_;
};

} // namespace rollcall::gateway
