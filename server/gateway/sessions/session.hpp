// A connected client: its machine (client.hpp), the actor that is tracked for it, and its
// transport.
//
// Thread-safety: gateway's thread only.
#pragma once

#include "gateway/basics/transport.hpp"
#include "gateway/channels/client.hpp"
#include "gateway/rooms/member_list.hpp"
#include "gateway/rooms/recipient.hpp"
#include "gateway/sessions/rejoin_grace.hpp"
#include "gateway/sessions/session_table.hpp"

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace rollcall::gateway {

/// A client that was let in.
struct visitor {
  grant rights;
  client_setup how{};
};

class session final : public recipient, public std::enable_shared_from_this<session> {
public:
  /// Requires that `to` is valid until `ended` has returned.
  session(session_table&, transport& to, visitor);
  ~session();
  /// Watches the expiry of the grant, in place of that of an earlier one.
  void begin();

  void receive(std::string_view text);
  void receive_binary(std::string_view bytes);
  /// The connection has ended: the tracked actor ends after leave_grace.
  /// `reason` is for `gateway_options::departed`.
  void ended(std::string_view reason = "the client closed the connection", millis min_grace = {});
  /// Says whether the transport is waiting for a client that may be gone. New tracks wait
  /// meanwhile: their presences would replace those that the user has left elsewhere, and
  /// then leave.
  void set_absent(bool);
  bool holds_tracks() const noexcept { return !held_tracks_.empty(); }
  /// The client has not come back. The events that it sent after those tracks are still delivered.
  void reject_held_tracks();
  /// Returns true if a track is open, or has been answered after that time.
  bool has_tracked_since(instant x) const noexcept { return open_tracks_ != 0 || tracked_at_ > x; }
  /// Returns the owner of its presences, or 0.
  member_id owner() const noexcept { return member_; }
  void close(std::uint16_t code, const std::string& why);
  void fail_channel(const std::string& topic, std::string_view code,
                    std::string_view message) override;
  /// Topic and key of each presence of the client.
  std::vector<lingering_members::place> presences() const;
  auto topics() const { return client_.topics(); }
  bool uses(std::string_view key) const;
  void collect_keys(std::vector<std::string>& keys) const;
  /// Ends the connection because the application wants it. It joins nothing again, and presences
  /// leave at once.
  void disconnect(const char* why = departure::disconnected);
  /// Ends the channel of that topic for good, if the client uses that key in it.
  void remove(const std::string& topic, const std::string& key, instant before);
  /// Like `remove`, or without a topic like `disconnect`. The client is told the reason.
  void ban(const std::string& topic, const std::string& key);
  instant connected_at() const noexcept { return connected_at_; }

  /// Passes an update on to the tracker. Requires that `update_queue` has let it start.
  void start_update(update_meta&&);

  void answered(channel_id, std::uint64_t number, const answer::outcome&, decider);

  /// The client has taken some of its queue.
  void drained();

private:
  client_setup with_checks(client_setup, session_table&);
  /// Returns the running time, and tells the client's rate limits of new freezes.
  instant time_of_message();
  std::string too_large() const;
  void carry_out(actions);
  /// Carries out the result of `client::close_channel`, which must not be empty.
  void close_after_events(const std::string& topic, actions);
  void arm();
  void untrack_leaving();
  /// Untracks the presence if it waits for a rejoin.
  void end_grace(const lingering_members::place&, const char* why);
  void on(send_text&);
  void on(start_listening&);
  void on(stop_listening&);
  void on(start_tracking&);
  void reject(const start_tracking&, const char* code);
  void on(stop_tracking&);
  void on(const stop_grace& x) { end_grace({x.topic, x.key}, x.why); }
  void on(update_meta&);
  /// Returns true, and counts that, if a join must be rejected because the tracker is far behind.
  bool rejects_joins();
  void on(broadcast&);
  void on(list_page&);
  void fetch_for_page(const list_page&, const member_list&);
  void answer_page(const list_page&, const profiles*);
  /// Calls `f` when the list is at hand, or rejects the request if its channel ends before.
  void with_list(const list_page&, std::function<void(const member_list&)> f);
  void reject(const list_page&, const std::string& why);
  void on(close_connection&);
  void on(const renewed&) { begin(); }
  void on(const ask_application& x) { table_.ask(id_, x); }
  void on(const expelled& x) { table_.handlers_.report_expulsion("channel", x.reason); }
  void on(const refused&);
  member_id member();

  session_table& table_;
  const instant connected_at_ = context_.env.now();
  /// The topics of the last removals. The client has been told, so its next join there is deliberate.
  std::vector<std::string> removed_from_;
  client client_;
  member_id member_ = 0;
  bool is_absent_ = false;
  std::map<std::string, start_tracking> held_tracks_; ///< by topic
  std::size_t open_tracks_ = 0;
  std::size_t waiting_pages_ = 0;
  instant tracked_at_ = instant::min();
  instant::duration known_frozen_time_{0};
  update_queue::sender waiting_updates_{this};
  std::size_t channels_ = 0; // as in the counters
  std::size_t drains_ = 0;   ///< calls of `drained` that had something to do
  expiry_watch::entry expiry_;
  timer wake_; ///< runs if what waits in the client is due
  // Presences whose channel has ended: if the client joins again at once, they are updated.
  std::map<lingering_members::place, const char*> leaving_; // with the reasons
  timer leave_;
  rejoin_grace rejoining_{context_};
  /// Topics that the client has left lately, after it was sent diffs: when it left, oldest first.
  std::vector<std::pair<instant, std::string>> recently_left_;
};

} // namespace rollcall::gateway
