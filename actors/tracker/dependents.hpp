// The actors that get an exit message when a tracker exits.
//
// A link of CAF would also stop the tracker when such an actor exits, and a monitor of CAF would
// take memory for as long as the tracker runs.
//
// Thread-safety: any thread. No actor is kept alive.
#pragma once

#include "actors/state/tracker_state.hpp"
#include "actors/tracker/retry_pacer.hpp"

#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <utility>

namespace rollcall::actors {

/// Carries out the calls of an actor's `own_presence` objects.
class presence_owner {
public:
  virtual ~presence_owner() = default;
  /// See `reply_notice`.
  virtual void on_reply(caf::message_id, const caf::error&) = 0;
};

/// Sends an exit message that ends an actor unless it handles the message.
void send_exit_message(const caf::actor_addr& receiver, caf::exit_msg);

class dependents : public std::enable_shared_from_this<dependents> {
public:
  explicit dependents(const std::shared_ptr<tracker_state>& home) : home_(home) {}

  /// Returns null once the tracker is stopping.
  std::shared_ptr<tracker_state> running_tracker() const;
  retry_pacer& retries() noexcept { return retries_; }

  /// The calls are counted. An actor gets one message, however often it was added.
  void add(const caf::actor_addr&);
  /// Undoes one `add`, unless the tracker is stopping. `presences_left`: it is the one that
  /// `set_presences_left` has named.
  void remove(const caf::actor_addr&, bool presences_left = false);
  /// The same, when that actor exits.
  void remove_at_exit(const caf::actor_addr&);
  /// Returns the driver that the presences of an added actor share. If it has none, that is
  /// `fresh`.
  std::shared_ptr<presence_owner> share(const caf::actor_addr&,
                                        const std::shared_ptr<presence_owner>& fresh);
  /// Calls `on_reply` of the actor's driver, if it has one.
  void pass_reply(const caf::actor_addr&, caf::message_id, const caf::error&);
  /// While this is set, the `add` of the actor's driver does not count. The driver only waits for
  /// the replies to its leaves. `share` resets it.
  void set_presences_left(const caf::actor_addr&, bool have_left);
  /// Also sends the message to those that are added later.
  void notify_all(const caf::exit_msg&);

private:
  /// The ID gives a repeatable order. But the actors of two systems can have the same one.
  using actor_key = std::pair<caf::actor_id, const caf::actor_control_block*>;
  static actor_key key_of(const caf::actor_addr& who) {
    return {who.id(), caf::actor_cast<caf::actor_control_block*>(who)};
  }

  struct entry {
    caf::actor_addr who;
    std::uint32_t count = 0;
    bool stays_until_exit = false;
    bool presences_left = false;
    std::weak_ptr<presence_owner> presences{};
  };

  const std::weak_ptr<tracker_state> home_;
  retry_pacer retries_;
  std::mutex mutex_;
  std::map<actor_key, entry> entries_;
  std::optional<caf::exit_msg> exit_;
};

} // namespace rollcall::actors
