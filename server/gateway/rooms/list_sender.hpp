// Keeps the lists of a topic's listeners up to date. Each message is encoded once for all of them.
//
// A new listener gets the state, and the others get the changes. A listener that was too slow gets
// the sum of the changes that it missed (catch_up.hpp).
//
// Invariant: a listener that applies its state and the diffs after it has exactly `members_`.
//
// Thread-safety: the gateway's thread only.
#pragma once

#include "gateway/rooms/held_events.hpp"
#include "gateway/rooms/listener_table.hpp"
#include "gateway/rooms/member_list.hpp"
#include "gateway/rooms/recent_changes.hpp"
#include "gateway/rooms/room_profiles.hpp"

#include <functional>
#include <memory>
#include <string>
#include <vector>

namespace rollcall::gateway {

class list_sender {
public:
  /// What listeners of a topic that is too large to list have yet to be told.
  struct summary {
    std::size_t joined = 0, left = 0;
    bool truncated = false;   ///< Some of the changes are left out.
    bool was_counted = false; ///< The last flush was a count.
  };

  struct size {
    std::size_t presences = 0, keys = 0;
  };

  /// The references must outlive this object. `on_new_profiles` asks for a call of `send_changes`.
  list_sender(context&, const std::string& topic, listener_table&,
              std::function<void()> on_new_profiles);
  list_sender(const list_sender&) = delete;
  list_sender& operator=(const list_sender&) = delete;

  /// Returns null without a `fetch` handler.
  room_profiles* member_profiles() const noexcept { return profiles_.get(); }

  const member_list& members() const noexcept { return members_; }
  /// Returns true if the listener has been sent all changes of `members`.
  bool is_current(const room_listener& x) const { return x.progress.is_at(recent_.newest()); }

  /// Replaces the list. All listeners get it with the next changes.
  void assign(std::vector<presence>);
  /// Drops the list, because the topic is too large.
  void clear();
  /// `count` is the number of presences in the topic.
  void send_changes(gatherer::changes, std::size_t count);
  /// Requires that the list has been dropped. `more` is true for each listener that has not got the
  /// count before this one.
  void send_count(const summary&, size, const gatherer::changes&, const profiles*);

private:
  /// Each is encoded on first use.
  struct encoded_states {
    shared_text whole, without_ids;
  };

  void replace_members(std::vector<presence>);
  void send_former_leaves();
  /// Sends the state, or the sum of the missed changes.
  void send_missed(room_listener&, bool needs_state, encoded_states&);
  void send_state(const room_listener&, encoded_states&);
  void send_new_profiles();
  /// Returns true if the client cannot take more now, and marks the listener.
  bool leave_behind(room_listener&, bool for_a_state);
  shared_text encode_diff(const gatherer::changes&) const;

  context& context_;
  const std::string& topic_;
  listener_table& listeners_;
  member_list members_;
  member_list former_; ///< Some listeners had this list when `members_` was replaced.
  recent_changes recent_;
  std::shared_ptr<room_profiles> profiles_;
};

} // namespace rollcall::gateway
