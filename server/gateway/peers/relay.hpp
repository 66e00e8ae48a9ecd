// Carries events and disconnects to the other gateways: in order, once, and never lost unnoticed.
//
// Everything that this gateway publishes gets the next number of one log. Each peer acknowledges
// what it has received, and what stays unacknowledged is sent again. An entry goes to every
// gateway, even one without listeners, because a client that has just joined there must not miss
// it. That costs little, because a steady stream of events travels in batches.
//
// A starting gateway also keeps its log for the gateways that it has yet to meet, and its
// confirmations wait for them. Whoever meets a starting gateway introduces it to the others, which
// then do the same for it, even if their own link to it is slow.
//
// The log is bounded in bytes, and it is kept for an unreachable peer only for
// `timing::peer_timeout`. A receiver that finds a gap, or loses a peer without `bye`, tells its
// listeners.
//
// Thread-safety: the gateway's thread only.
#pragma once

#include "gateway/basics/context.hpp"
#include "gateway/basics/timing.hpp"
#include "gateway/load/request_gate.hpp"
#include "gateway/peers/messages.hpp"
#include "gateway/peers/open_requests.hpp"
#include "gateway/peers/relay_inbox.hpp"

#include <algorithm>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace rollcall::gateway {

class relay {
public:
  /// Gets the nodes whose gateways have not confirmed an entry.
  using confirmation = std::function<void(const std::vector<std::string>& unconfirmed)>;

  struct confirmation_handlers {
    /// This one does not wait for a gateway that has been silent for
    /// `timing::confirmation_timeout`.
    confirmation reply;
    /// This one gives each gateway that time for this very entry.
    confirmation conclude;
  };

  relay(context&, relay_targets);

  /// Returns true if an event is small enough for messages of `max_bytes`.
  static bool fits(std::string_view topic, std::string_view tail, std::size_t max_bytes) noexcept;

  /// Returns false while the backend has to wait. Then the relay calls `resume_backend`.
  bool takes_backend_events() const;
  /// `tail`: see `encode_tail`.
  void send_event(relay_entry, const std::string& topic, const std::string& tail);
  void send_loss(const std::string& topic) { publish(relay_entry::lost_event, topic, {}); }
  /// The handlers may be called before this function returns.
  void send_disconnect(const std::string& key, confirmation_handlers);
  void send_removal(const std::string& topic, const std::string& key, confirmation_handlers);
  void send_ban(const ban_record&, confirmation);
  /// Passes a lease to the `lease_desk` of one gateway. Returns the number of the entry.
  std::uint64_t send_lease(const std::string& gateway, const std::string& description);
  /// Publishes an entry that the other gateways only acknowledge. Returns its number.
  std::uint64_t send_probe() { return send_lease({}, {}); }
  /// Returns true if the gateway has left an entry unacknowledged for `timing::backend_patience`.
  bool is_overdue(const std::string& gateway) const;
  enum class delivery : std::uint8_t {
    pending,
    done,
    dropped,      ///< the entry was pushed out of the log, and may not have arrived
    gateway_gone, ///< the gateway has stopped without acknowledging it
  };
  delivery delivery_of(std::uint64_t entry_number, const std::string& gateway) const;
  std::string next_entry_id() const { return msg::entry_id(context_.name, last_ + 1); }
  /// Asks each peer for an acknowledgement, which `has_unconfirmed` waits for. It shows that all
  /// earlier messages of this node have crossed the link.
  void confirm_links();
  /// Tells the peers that nothing more will be published.
  void say_bye();
  /// Returns the names of the gateways that get what is published now. Those whose link is down
  /// count only if there is no other.
  std::vector<std::string> reachable() const;
  /// Returns the gateways that others have introduced, and that this one has yet to meet.
  std::vector<std::string> introduced() const;
  bool is_linked(const std::string& gateway) const;
  /// Returns true if the gateway has said bye, or its node has restarted without it.
  bool has_exited(const std::string& gateway) const;
  /// Returns true while a reachable peer has not acknowledged everything.
  bool has_unconfirmed() const;

  /// Returns false if the message is not for the relay.
  bool on_message(const std::string& from, const msg::any&);
  /// `nodes`: the peers and seeds that the starting node knows of.
  void on_start_progress(start_stage, std::vector<std::string> nodes);
  void on_peers_changed();
  void on_link_lost(const std::string& node);
  /// Sends again what the gateways of that node have not acknowledged.
  void resend_to(const std::string& node);

private:
  using number = std::uint64_t;

  struct entry {
    std::string bytes;
    std::uint64_t offset = 0;         ///< the size of all earlier entries
    std::uint64_t backend_offset = 0; ///< the size of those that are events of the backend
    instant published{};
    /// Peers get the age of a gap in real time, so the times of skipped entries come from this one.
    instant real_time{};
  };
  /// What the cluster says about a peer. A peer that has stopped can still be up.
  enum class peer_status : std::uint8_t {
    unlisted,
    down, ///< It is listed, but its node is down or has restarted.
    up,   ///< Messages can be addressed to it.
  };
  /// The life cycle of a peer. It is served whenever it comes up, unless it has stopped.
  enum class peer_phase : std::uint8_t {
    unmet,      ///< It has never been up.
    introduced, ///< Another gateway has met it. After `timing::peer_timeout`, it is unmet again.
    served,     ///< It is up, or was up within `timing::peer_timeout`.
    given_up,   ///< It has been away for longer, and misses what is published.
    stopped,    ///< It has announced its shutdown. This can follow any phase, and is final.
  };
  struct peer {
    std::string node;
    peer_status status = peer_status::unlisted;
    peer_phase phase = peer_phase::unmet;
    /// Its node has restarted without it. This is undone if only its tracker has restarted.
    bool crashed = false;
    bool expected = false;                ///< it may have published entries that have not arrived
    std::optional<number> owes_ack_after; ///< `sent` at the call of `confirm_links`
    bool linked = true; ///< false from the loss of the link to its node until that is back
    rollcall::incarnation incarnation{}; ///< the newest one under which it was listed
    instant last_seen{};                 ///< when it was last up, or heard
    number first = 1;                    ///< the oldest entry that it can still get
    instant skipped_at{};                ///< when the entry before `first` was published
    number sent = 0, acknowledged = 0;
    instant resend_at{};
    millis resend_delay{0};
    instant acknowledged_at{};
    /// Since this time confirmations have waited for it, and it has sent no acknowledgment.
    std::optional<instant> silent_since;
    bool listens = true;                ///< it has had listeners for recent events
    instant batches_until{};            ///< each batch adds its interval; see `next_batch`
    std::shared_ptr<relay_inbox> inbox; ///< for its own log; null until something has arrived

    bool is_listed() const noexcept { return status != peer_status::unlisted; }
    bool is_up() const noexcept { return status == peer_status::up; }
    bool has_stopped() const noexcept { return phase == peer_phase::stopped; }
    bool has_exited() const noexcept { return has_stopped() || crashed; }
    bool is_new() const noexcept {
      return phase == peer_phase::unmet || phase == peer_phase::introduced;
    }
    /// Returns true if the log is kept for it.
    bool is_active() const noexcept {
      return phase == peer_phase::introduced || phase == peer_phase::served;
    }
    bool is_reachable() const noexcept { return is_active() && is_up(); }
    bool is_introduced() const noexcept { return phase == peer_phase::introduced && !crashed; }
    /// A peer is unlisted for a moment when the tracker of gateways restarts here.
    bool lacks(number n) const noexcept {
      return (is_listed() || is_active()) && !has_exited() && (n < first || acknowledged < n);
    }
    bool may_yet_confirm(number n) const noexcept { return lacks(n) && is_active() && first <= n; }
    number oldest_needed() const noexcept { return std::max(first, acknowledged + 1); }
  };
  struct waiter {
    number entry = 0;
    instant deadline{};
    confirmation_handlers handlers;
  };

  void publish(relay_entry, std::string_view subject, std::string_view text);
  void schedule_flush();
  void send_pending(const std::string& name, peer&);
  void send_batch(const std::string& name, peer&);
  void on_events(const std::string& from, peer&, const msg::events&);
  void on_ack(const std::string& from, peer&, const msg::ack&);
  void on_introduction(const msg::introduction&);
  void introduce(const peer_gateway& newcomer, const std::map<std::string, peer_gateway>& listed);
  /// Enters a phase in which the log is kept for the peer.
  void activate(peer&, peer_phase);
  void give_up(peer&);
  /// Returns the earliest time for a batch of events that is not full.
  static instant next_batch(const peer&) noexcept;
  void flush();
  /// Makes the peer skip all entries before `first`.
  void skip_to(peer&, number first);
  bool is_starting() const noexcept { return stage_ < start_stage::synced; }
  /// Returns the nodes on which a starting gateway may still find another one.
  std::vector<std::string> unmet_nodes() const;
  bool expects_gateways() const { return stage_ < start_stage::linked || !unmet_nodes().empty(); }
  void drop_oldest();
  void trim_log();
  void confirm_last(confirmation_handlers);
  bool delays_reply(const waiter&) const;
  bool delays_conclusion(const waiter&) const;
  std::vector<std::string> unconfirmed_nodes(const waiter&) const;
  void notify_waiters();
  void tick();
  number log_begin() const noexcept { return last_ + 1 - log_.size(); }
  std::uint64_t offset_of(number) const noexcept;

  context& context_;
  const relay_targets local_;
  std::deque<entry> log_;
  number last_ = 0;
  number last_urgent_ = 0; ///< the last entry that is not an event, and so waits for no batch
  std::uint64_t end_offset_ = 0, end_backend_offset_ = 0;
  instant last_published_{};
  instant last_dropped_{}; ///< when the entry before the log was published
  start_stage stage_ = start_stage::alone;
  std::vector<std::string> start_nodes_; ///< empty after the start
  std::map<std::string, peer> peers_;    ///< by name
  /// The keys are entries. The same rounds resend the log and expire peers.
  open_requests<number, waiter> waiters_{context_, timing::relay_round, [this] { tick(); }};
  number replied_ = 0;                    ///< The waiters up to this entry have had their reply.
  std::optional<instant> first_deadline_; ///< No later reply waits for the `unmet_nodes`.
  bool flush_due_ = false;
  timer batch_timer_;
};

} // namespace rollcall::gateway
