// Carries events and disconnects to the other gateways: in order, once, and never lost unnoticed.
//
// Everything that this gateway publishes gets the next number of one log. Each peer acknowledges
// what it has received, and what stays unacknowledged is sent again. An entry goes to every
// gateway, even one without listeners, because a client that has just joined there must not miss
// it.
//
//     what     id                     token                          text
//     events   number of the first    OLDEST AGE: see `send_batch`   entries
//     ack      last number received
//     bye      last number published
//
// The log is bounded in bytes, and it is kept for an unreachable peer only for `peer_timeout`. A
// receiver that finds a gap, or loses a peer without `bye`, tells its listeners.
//
// Thread-safety: the gateway's thread only.
#pragma once

#include "gateway/engine/engine.hpp"

#include <algorithm>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <vector>

namespace rollcall::gateway {

class relay {
public:
  /// Gets the nodes whose gateways have not confirmed an entry.
  using confirmation = std::function<void(const std::vector<std::string>& unconfirmed)>;

  static constexpr std::size_t max_log_bytes = std::size_t{64} * 1024 * 1024;
  /// Longer than a link needs to come back, and short enough that events are still of use.
  static constexpr std::chrono::seconds peer_timeout{10};
  /// Shorter than the usual timeouts of HTTP clients.
  static constexpr std::chrono::seconds confirmation_timeout{5};

  explicit relay(engine&, std::size_t log_limit = max_log_bytes);

  /// Returns true if an event is small enough for messages of `max_bytes`.
  static bool fits(std::string_view topic, std::string_view tail, std::size_t max_bytes) noexcept;

  /// `tail`: see `encode_tail`.
  void send_event(const std::string& topic, const std::string& tail);
  /// `done` may be called before this function returns.
  void send_disconnect(const std::string& key, confirmation done);
  /// Passes a lease to the `lease_desk` of one gateway.
  void send_lease(const std::string& gateway, const std::string& description);
  /// Calls `done` when all gateways have the last entry, or after `confirmation_timeout`.
  void confirm_last(confirmation done);
  /// Tells the peers that nothing more will be published.
  void say_bye();
  /// Returns the names of the gateways that get what is published now.
  std::vector<std::string> reachable() const;
  /// Returns true while a reachable peer has not acknowledged everything.
  bool has_unconfirmed() const;

  /// Returns false if the message is not for the relay.
  bool on_message(const peer_message&);
  /// An event, or with an empty topic a disconnect, from a gateway that sends it only once.
  void on_unconfirmed(const std::string& topic, const std::string& tail);
  void on_peers_changed();
  /// Sends again what the gateways of that node have not acknowledged.
  void resend_to(const std::string& node);

private:
  using number = std::uint64_t;
  enum class kind : char { event = 'e', too_large = 't', disconnect = 'd', lease = 'l' };

  struct entry {
    std::string bytes;
    std::uint64_t offset = 0; ///< the size of all earlier entries
    instant published{};
  };
  struct peer {
    std::string node;
    bool listed = false;   ///< the cluster knows it, though it may be down
    bool up = false;       ///< messages can be addressed to it
    bool active = false;   ///< the log is kept for it
    bool expected = false; ///< it may have published entries that have not arrived
    bool stopped = false;  ///< it has said bye
    instant last_seen{};   ///< when it was last up, or heard
    number first = 1;      ///< the oldest entry that it can still get
    instant skipped_at{};  ///< when the entry before `first` was published
    number sent = 0, acknowledged = 0;
    instant resend_at{};
    millis resend_delay{0};
    number received = 0; ///< the last number of its own log that has arrived here

    number oldest_needed() const noexcept { return std::max(first, acknowledged + 1); }
  };
  struct waiter {
    number entry = 0;
    instant deadline{};
    confirmation done;
  };

  void publish(kind, std::string_view subject, std::string_view text);
  void schedule_flush();
  void send_pending(const std::string& name, peer&);
  void send_batch(const std::string& name, peer&);
  void on_events(peer&, const peer_message&);
  void on_ack(peer&, const peer_message&);
  void deliver(kind, const std::string& subject, std::string_view text);
  /// Makes the peer skip all entries before `first`.
  void skip_to(peer&, number first);
  void trim_log();
  void notify_waiters();
  void schedule_tick();
  void tick();
  number log_begin() const noexcept { return last_ + 1 - log_.size(); }
  std::uint64_t offset_of(number) const noexcept;

  engine& engine_;
  const std::size_t log_limit_;
  std::deque<entry> log_;
  number last_ = 0;
  std::uint64_t end_offset_ = 0;
  instant last_published_{};
  std::map<std::string, peer> peers_; ///< by name
  bool has_old_peers_ = false;        ///< some gateways do not acknowledge
  std::deque<waiter> waiters_;
  bool flush_due_ = false;
  timer tick_timer_;
};

} // namespace rollcall::gateway
