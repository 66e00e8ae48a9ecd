// Carries out what the relay has received from one other gateway, in order.
//
// Events wait here while this gateway's clients are behind. They are acknowledged only when they
// are delivered, which slows down the backend at the other gateway.
//
// Thread-safety: the gateway's thread only.
#pragma once

#include "gateway/basics/context.hpp"
#include "gateway/rooms/rooms.hpp"

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

namespace rollcall::gateway {

/// The kinds of entries in the log of the relay, with the letters by which they travel.
enum class relay_entry : char {
  backend_event = 'e', ///< the subject is the topic, and the text is the tail
  client_event = 'c',  ///< the same; an overloaded gateway may shed it
  lost_event = 't',    ///< the subject is the topic of an event that could not be sent
  disconnect = 'd',    ///< the subject is the key
  removal = 'r',       ///< the subject is the topic, and the text is the key
  lease = 'l',         ///< the subject is the gateway that is to adopt it
  ban = 'b',           ///< the text is from `msg::encode_bans`
};

/// The parts of this gateway to which the relay delivers.
struct relay_targets {
  rooms& topics;
  load_control& load;
  /// An empty topic stands for a disconnect. `id`: see `msg::past_removal`.
  std::function<void(const std::string& topic, const std::string& key, const std::string& id)>
      remove;
  std::function<void(std::string_view description)> adopt_lease;
  /// Called when the result of `relay::takes_backend_events` may have changed.
  std::function<void()> resume_backend;
  std::function<void(const std::string& name)> new_gateway;
  /// Called when a gateway has stopped, or may have crashed.
  std::function<void(const std::string& name, bool said_bye)> gateway_gone;
  std::function<void()> peers_changed;
  std::function<void(const std::string& gateway, const ban_record&)> take_ban;
};

class relay_inbox : public std::enable_shared_from_this<relay_inbox> {
public:
  relay_inbox(context& c, const relay_targets& local, std::string sender)
      : context_(c), local_(local), sender_(std::move(sender)) {}

  /// Returns the number of the last entry that was taken or skipped.
  std::uint64_t received() const noexcept { return received_; }
  void skip_to(std::uint64_t number) noexcept { received_ = number - 1; }
  /// Takes the entry after `received`. Returns false if the inbox is full.
  bool take(relay_entry, std::string subject, std::string_view text);
  /// Tells the sender what has been delivered.
  void acknowledge();

private:
  struct entry {
    std::uint64_t number;
    relay_entry what;
    std::string subject, text;

    std::size_t memory() const noexcept { return sizeof(entry) + subject.size() + text.size(); }
  };

  /// Returns false if the entry has to wait.
  bool try_deliver(std::uint64_t number, relay_entry, const std::string& subject,
                   std::string_view text);
  /// Returns true if entries are left.
  bool deliver_waiting();

  context& context_;
  const relay_targets& local_;
  const std::string sender_;
  std::uint64_t received_ = 0;
  std::uint64_t last_urgent_ = 0; ///< the number of the last disconnect, removal, ban or lease
  std::deque<entry> waiting_;
  std::size_t waiting_bytes_ = 0;
  instant last_listened_{}; ///< when an event last had a listener here
};

} // namespace rollcall::gateway
