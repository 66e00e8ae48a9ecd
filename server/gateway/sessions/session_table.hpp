// The sessions of a gateway, and what they share: the updates that wait for the tracker, and the
// presences that closed connections leave behind for `leave_grace`.
//
// Thread-safety: the gateway's thread only.
#pragma once

#include "gateway/basics/context.hpp"
#include "gateway/channels/version_1.hpp"
#include "gateway/events/application.hpp"
#include "gateway/load/deferred_step.hpp"
#include "gateway/load/slow_clients.hpp"
#include "gateway/peers/recent_removals.hpp"
#include "gateway/peers/successor_watch.hpp"
#include "gateway/rooms/rooms.hpp"
#include "gateway/sessions/expiry_watch.hpp"
#include "gateway/sessions/lingering.hpp"
#include "gateway/sessions/update_queue.hpp"

#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <tuple>
#include <unordered_map>
#include <vector>

namespace rollcall::gateway {

class session;

class session_table {
public:
  session_table(context& c, load_control& load, const slow_clients& slow, rooms& topics,
                broadcaster& events, application& handlers, recent_removals& removals,
                successor_watch& successors)
      : context_(c),
        load_(load),
        slow_(slow),
        topics_(topics),
        events_(events),
        handlers_(handlers),
        removals_(removals),
        successors_(successors),
        updates_(c.capacity.updates_in_flight) {}

  /// Returns the sessions by their ids.
  const std::unordered_map<std::uint64_t, session*>& all() const noexcept { return all_; }
  update_queue& updates() noexcept { return updates_; }

  /// Lets the diffs of this node replace the presences of a member that has just begun to linger.
  /// Its client is back on this gateway, and may have begun its tracks before there was anything to
  /// replace.
  void yield_to_local_joins(member_id);
  /// Removes the lingering presences whose clients have come back.
  void on_diff(const diff&);
  /// Ends the connections of all clients that use the key, with their presences. Returns true if
  /// there were any.
  /// Those that began after `before` stay.
  bool disconnect(const std::string& key, instant before);
  /// Ends the channels of one topic in which clients use the key, with their presences.
  /// Returns true if any client used the key.
  bool remove(const std::string& topic, const std::string& key, instant before);
  /// Like `remove`, or with an empty topic like `disconnect`. Only the first of many bans in a row
  /// looks at all sessions.
  void ban(const std::string& topic, const std::string& key);
  /// Appends the keys that the clients use.
  void collect_users(std::vector<std::string>& keys) const;
  /// Asks all clients to reconnect.
  void close_all(const std::string& why);

private:
  friend class session;
  struct grace_period {
    explicit grace_period(timer_queue& timers) : end(timers) {}
    timer end;
    std::size_t replaced = 0; ///< presences that wait until all gateways show their successors
    bool yields_to_local_joins = false;
  };

  std::vector<std::shared_ptr<session>> users_of(const std::string& key) const;
  /// These keep `by_key_` complete while it exists.
  void index_key(const std::string& key, std::uint64_t session_id);
  void index_keys(const session&, std::uint64_t session_id);
  void ask(std::uint64_t session_id, const ask_application&);
  /// Sends the event of a client, unless a ban has overtaken it.
  void send_event(const broadcast&, const recipient* except);
  void conclude_last_event(std::uint64_t session_id, std::uint64_t number, const answer::outcome&);
  /// Returns true if a recent removal holds for this join. It then ends the presence that the
  /// client has left on its former gateway.
  bool turns_away(const std::string& topic, const std::string& key, instant connected);
  /// Keeps the presences of a closed connection for the grace. Requires that their topics were
  /// retained in `topics_`.
  void linger(member_id, const std::vector<lingering_members::place>&, millis grace);
  void end_lingering(member_id);
  void on_grace_over(member_id);
  void untrack_after_successor(member_id, const msg::successor&);
  /// Removes the presences that closed connections have left there. An empty topic stands for all.
  void end_grace(const std::string& topic, const std::string& key);
  /// Passes waiting updates of clients on to the tracker, now or when the load allows it.
  void start_waiting_updates();
  void start_next_updates();

  context& context_;
  load_control& load_;
  const slow_clients& slow_;
  rooms& topics_;
  broadcaster& events_;
  application& handlers_;
  recent_removals& removals_;
  successor_watch& successors_;
  std::uint64_t last_id_ = 0;
  std::unordered_map<std::uint64_t, session*> all_;
  /// The sessions that may use a key. It exists only while `index_expiry_` is pending, so that
  /// clients cost no more without bans, and its outdated entries do not pile up.
  std::set<std::pair<std::string, std::uint64_t>> by_key_;
  timer index_expiry_{context_.timers};
  /// The events of closed sessions that still wait for the application, by the id of the session.
  std::map<std::uint64_t, pending_events> last_events_;
  expiry_watch expiries_{context_};
  version_1_copies version_1_;
  update_queue updates_;
  deferred_step later_updates_{load_, [this] { return start_next_updates(), false; }};
  lingering_members lingering_;
  std::map<member_id, grace_period> graces_;
  std::set<std::tuple<std::string, std::string, member_id>> replaced_; ///< by key, then topic
};

} // namespace rollcall::gateway
