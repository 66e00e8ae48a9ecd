// Presences of clients without a socket. Each is a lease of the tracker, renewed over HTTP.
//
// This class connects the table of leases, the search and the handover, and passes each call to one
// of them.
//
// Thread-safety: the gateway's thread only.
#pragma once

#include "gateway/peers/lease_handover.hpp"
#include "gateway/peers/lease_search.hpp"
#include "gateway/peers/lease_table.hpp"

#include <functional>
#include <string>
#include <string_view>
#include <vector>

namespace rollcall::gateway {

class lease_desk {
public:
  lease_desk(context&, relay&, const recent_removals&, successor_watch&);

  /// See `lease_table`.
  void set_grace_after_freeze(millis grace) noexcept { table_.set_grace_after_freeze(grace); }

  /// `POST /api/topics/{topic}/presences`
  void create(const std::string& topic, std::string_view body, const grant& rights,
              const respond& to) {
    table_.create(topic, body, rights, to);
  }
  /// `PUT /api/leases/{name}`, or with `remove` its `DELETE`.
  void change(const std::string& name, bool remove, std::string_view body, const grant&, respond);
  /// Finds a lease that the caller may renew, and passes its topic and key to `found`. Otherwise it
  /// responds as `change` does.
  void locate(const std::string& name, std::string_view body, const grant&, respond,
              std::function<void(const std::string& topic, const std::string& key)> found);

  /// Ends the leases that this user had made by then: in one topic, or without a topic in all of
  /// them.
  void end_leases_of(const std::string& key, const std::string& topic, instant before) {
    table_.end_leases_of(key, topic, before);
  }
  void ban(const std::string& topic, const std::string& key) { table_.ban(topic, key); }
  /// Appends the keys of the users who have made leases.
  void collect_users(std::vector<std::string>& keys) const { table_.collect_users(keys); }

  /// Passes all leases to another gateway. Unless the tracker drains, they are then removed here.
  void hand_over(bool draining) { handover_.hand_over(draining); }
  /// Returns true while another gateway has yet to confirm a lease.
  bool is_handing_over() const noexcept { return handover_.is_handing_over(); }
  /// Returns true if the exit of this gateway would take a lease offline that is being handed over.
  bool awaits_successors() const noexcept { return handover_.awaits_successors(); }
  /// Logs the leases that are lost because the gateway stops now.
  void abandon() { handover_.abandon(); }
  /// Takes a lease that another gateway has handed over.
  void adopt(std::string_view description) { handover_.adopt(description); }
  /// Returns false if the message is not about leases.
  bool on_message(const std::string& from, const msg::any&);
  /// Begins a new round for each request that has no response yet.
  void retry_all() { search_.retry_all(); }

private:
  lease_table table_;
  lease_search search_;
  lease_handover handover_;
};

} // namespace rollcall::gateway
