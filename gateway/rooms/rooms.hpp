// The topics that clients of this gateway listen to.
//
// A topic has one subscription for all its listeners. Changes are collected for a window that
// grows with members × listeners, then encoded once and sent to all. A new listener gets the
// state instead, which is also encoded once for all of them. One that was too slow gets the sum
// of what it missed (recent_changes.hpp).
//
// A topic with more than `max_listed` members is not sent in full: its listeners get
// `presence_count`, and can request pages.
//
// Thread-safety: gateway's thread only.
#pragma once

#include "gateway/core.hpp"
#include "gateway/rooms/recent_changes.hpp"
#include "gateway/transport/transport.hpp"

#include <chrono>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

namespace rollcall::gateway {

class rooms {
public:
  explicit rooms(core&);
  ~rooms();

  void listen(session&, const std::string& topic, std::string join_ref);
  void unlisten(session&, const std::string& topic);
  /// Sends to all listeners of this gateway except one, which may be null. `body`: the whole
  /// frame.
  void say(const std::string& topic, std::shared_ptr<const std::string> body,
           const session* except);
  /// The session has sent its queue: it gets what it missed of the topic.
  void caught_up(session&, const std::string& topic);

  // -- from the tracker
  void state(const std::string& topic);
  void changed(const diff&);

  std::size_t size() const noexcept { return rooms_.size(); }

private:
  struct listener {
    std::string join_ref;
    bool wants_state = true;
    bool behind = false;             ///< gets nothing until it has caught up
    recent_changes::number told = 0; ///< the last flush that it got
  };
  struct room : std::enable_shared_from_this<room> {
    explicit room(boost::asio::io_context& io) : timer(io), late_timer(io) {}
    std::string topic;
    std::uint64_t subscription = 0;
    bool ready = false;               ///< the first state was received
    bool due = false;                 ///< the timer runs
    bool counted = false;             ///< too large to be sent in full
    std::size_t told = 0;             ///< the last count that was sent
    std::size_t joined = 0, left = 0; ///< since then
    bool truncated = false;           ///< `pending` does not contain all changes
    gatherer pending;
    told_states told_in_states;
    profiles known;       ///< of the keys that are present
    bool complete = false; ///< `known` was asked for all of them
    instant ask_all_at{};  ///< not before, since the application has failed
    bool fetching = false; ///< the changes in `held` wait for names and avatars
    gatherer held;
    recent_changes recent;
    instant last{};
    std::unordered_map<session*, listener> listeners;
    loop_timer timer;
    loop_timer late_timer; ///< until profiles that came late are shown
    bool late = false;     ///< it runs
    instant late_shown{};  ///< the last time
  };

  /// Sends no lists until the presences of the other nodes have arrived. Otherwise all who connect
  /// again after a restart of the gateway would see everybody leave and come back.
  void wait_for_others();
  void begin_to_send();
  room* find(const std::string& topic);
  void schedule(room&, std::chrono::milliseconds settle = {});
  void flush(room&);
  /// Returns false if everything is known that browsers get. Else sends the changes later.
  bool fetch_profiles(room&);
  /// Takes profiles that came after the changes had been sent.
  void learn_late(room&, std::optional<profiles>);
  /// Returns true if the topic has too many members to be sent in full.
  bool is_large(const room&, std::size_t members) const noexcept;
  void send_changes(room&);
  void forget_profiles(room&, const std::vector<presence>& left);
  void flush_counted(room&, std::size_t members);
  bool leave_behind(room&, session&, listener&, bool state);

  core& core_;
  std::unordered_map<std::string, std::shared_ptr<room>> rooms_;
  bool sends_ = false;
  const instant sends_at_;            ///< at the latest
  loop_timer waiting_;                ///< until it looks again whether all have arrived
};

} // namespace rollcall::gateway
