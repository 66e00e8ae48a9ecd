// Keeps the bans of all gateways equal, and passes each change to the `ban_store`.
//
// A new ban travels through the relay, which keeps it in order with the events and collects the
// confirmations. The relay gives up on a gateway that stays away, so each gateway also sends each
// peer all changes of its list, one message at a time, until the peer has acknowledged them. That
// repairs any loss, and gives a new gateway the whole list. Gateways that agree send nothing.
//
// Thread-safety: the gateway's thread only, except `lack_of_room`.
#pragma once

#include "gateway/peers/ban_store.hpp"
#include "gateway/peers/relay.hpp"

#include <cstdint>
#include <functional>
#include <map>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <string_view>

namespace rollcall::gateway {

class ban_exchange {
public:
  using enforcer = std::function<void(const std::string& topic, const std::string& key)>;
  using confirmation =
      std::function<void(const std::vector<std::string>& unconfirmed, bool is_unsaved)>;

  /// `enforce` ends what a key has open in a topic, or with an empty topic anywhere.
  ban_exchange(context& c, relay& others, enforcer enforce)
      : context_(c), others_(others), enforce_(std::move(enforce)) {}

  /// Takes the bans from their file, before the gateway starts. Returns false if `ban_file::read`
  /// fails. It does not use the peers, so the caller must announce that the list is not empty.
  [[nodiscard]] bool restore(std::istream& file, std::string_view path = "the file of the bans",
                             std::string_view tracker = {});
  /// The same for the file of another address, whose bans it copies into the gateway's own file.
  /// Requires that `restore` is not called later.
  [[nodiscard]] bool adopt(std::istream& file, std::string_view path, std::string_view tracker);
  /// Bans a key on all gateways, or with a `ttl` of 0 lifts its ban. `done`, if given, gets the
  /// nodes that have not confirmed it, and whether this gateway has failed to save it. Both are
  /// logged in any case.
  void submit(const std::string& topic, const std::string& key, millis ttl,
              confirmation done = nullptr);
  /// Merges a record, and enforces it. Returns false, and logs that, if the list has no room.
  bool take(const ban_record&);
  /// The same for a record that another gateway has just made, which learns if it has no effect
  /// here.
  void take_new(const std::string& gateway, const ban_record&);
  /// Returns false if the message is not about bans.
  bool on_message(const std::string& from, const msg::any&);
  /// Sends changes to the peers that lack some, unless they were sent within this round.
  void review();

  /// Returns true while a starting gateway must wait for the bans of a peer.
  bool awaits_peers();
  /// Returns true if some peer is ready, and no known one has bans that have yet to arrive. A ready
  /// peer has those of the others, so a node that hangs need not delay the users.
  bool has_bans_of_ready_peer() const;
  /// Returns true while a linked peer may lack some of the list.
  bool has_unacknowledged() const;
  ban_store& store() noexcept { return store_; }
  const ban_store& store() const noexcept { return store_; }
  /// Returns why the list cannot take this ban; empty if it can. Thread-safety: any thread.
  std::string lack_of_room(const std::string& topic, const std::string& key) const;

private:
  struct peer {
    std::uint64_t acknowledged = 0;
    instant resend_at{};
  };

  std::optional<ban_file::contents> read_file(std::istream&, std::string_view path,
                                              std::string_view only_tracker);
  void enforce_on_all_spellings(const std::string& topic, const std::string& key);
  void check_clock();
  void sweep();
  bool owes_bans(const peer_gateway&) const;
  void send_changes(const std::string& gateway, peer&);
  void on_changes(const std::string& from, const msg::ban_changes&);
  void on_expired(const msg::ban_expired&);
  void on_list_changed();
  void schedule_round();

  context& context_;
  relay& others_;
  const enforcer enforce_;
  ban_store store_{context_};
  std::map<std::string, peer> peers_; ///< by name
  std::set<std::string> complete_;    ///< the gateways whose lists have arrived during the start
  std::map<std::string, std::uint64_t> received_; ///< the revisions that the start has got so far
  /// The nodes that do not enforce a submitted ban, until the relay reports on it. The key is that
  /// of `msg::encode_bans`.
  std::map<std::string, std::set<std::string>> expired_at_;
  std::optional<instant> waits_since_;
  instant last_progress_{}, next_sweep_{};
  bool has_announced_ = false, has_given_up_ = false;
  mutable std::mutex list_mutex_; ///< Only changes of the list and other threads take it.
  timer round_{context_.timers}, clock_check_{context_.timers};
};

} // namespace rollcall::gateway
