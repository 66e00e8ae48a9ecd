// The leases that this gateway has created over HTTP or adopted, and the requests for them.
//
// Thread-safety: the gateway's thread only.
#pragma once

#include "gateway/basics/context.hpp"
#include "gateway/basics/http_reply.hpp"
#include "gateway/peers/relay.hpp"

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace rollcall::gateway {

class lease_table {
public:
  enum class stage : std::uint8_t {
    adopting,  ///< The tracker has yet to accept it.
    held,      ///< This gateway serves it.
    passed_on, ///< It is on its way to another gateway, or has just arrived there.
  };
  struct record {
    explicit record(timer_queue& timers) : expiry(timers) {}
    bool is_held() const noexcept { return state == stage::held; }
    bool is_passed_on() const noexcept { return state == stage::passed_on; }
    void hold(const lease& which) noexcept {
      state = stage::held;
      local = which;
    }

    stage state = stage::adopting;
    lease local{}; ///< the lease of the tracker, while it is held
    std::string topic, key;
    rollcall::meta meta;
    /// The `lease_claims` that were last copied into the meta. A handover leaves them unknown.
    std::optional<rollcall::meta> claims;
    millis ttl{0};
    instant created{};                  ///< or adopted
    bool adopted = false;               ///< the tracker knows only the rest of its ttl
    bool of_user = false;               ///< the user whose key it has made it, and not the backend
    bool of_service = false;            ///< a token with neither a subject nor `backend` made it
    std::set<std::string> came_through; ///< tells a repeated handover from a later one
    std::uint64_t generation = 0;       ///< 0 while no other gateway can have a copy
    instant real_expiry{};              ///< `expiry` leaves out freezes, and this does not
    timer expiry;
  };
  struct request {
    std::string name;
    bool remove = false;
    std::string body;
    grant rights;
    bool only_locate = false;
    std::optional<meta> claims{}; ///< the caller's `lease_claims`
  };
  /// Gets nothing if the lease is not here. It is not called while the lease is moving.
  using local_result = std::function<void(std::optional<http_reply>)>;
  /// What the handover must know. Each function gets the name of a lease.
  struct observers {
    std::function<void(const std::string&)> ending;
    /// The record of a lease that was passed on has expired. The observer forgets or extends it.
    std::function<void(const std::string&)> expired;
  };

  lease_table(context& c, const relay& others, observers handover)
      : context_(c), others_(others), handover_(std::move(handover)) {}

  /// The tracker keeps a lease for this long after a freeze in which it has expired. Its record
  /// must end then, too, or a handover would bring the lease back. Call it before the first lease.
  void set_grace_after_freeze(millis grace) noexcept { grace_after_freeze_ = grace; }

  void create(const std::string& topic, std::string_view body, const grant&, const respond&);
  void serve(const request&, const local_result&);
  void end_leases_of(const std::string& key, const std::string& topic, instant before);
  /// Ends all leases with that key but the backend's. An empty topic stands for all topics.
  void ban(const std::string& topic, const std::string& key);
  void collect_users(std::vector<std::string>& keys) const {
    for (const auto& [key, name] : user_leases_) keys.push_back(key);
  }

  const std::map<std::string, record>& all() const noexcept { return records_; }
  /// Returns null if the lease has no record.
  record* find(const std::string& name);
  record& at(const std::string& name) { return records_.at(name); }
  /// Returns true if the lease is being adopted or has been passed on.
  bool is_moving(const std::string& name) const;
  /// Makes a record if there is none, and sets when it expires.
  record& remember(const std::string& name, millis time_left);
  /// Counts the lease as one of the user whose key it has.
  void assign_to_user(const std::string& name);
  /// Lets a ban of its key end the lease. A removal does not.
  void assign_to_service(const std::string& name);
  /// Call it before the record of a lease is dropped that another gateway has taken over.
  void disown(const std::string& name);
  void forget(const std::string& name);
  /// Forgets a lease that goes on nowhere, so that no gateway waits for its successor.
  void end(const std::string& name);
  void untrack(const lease&);

  /// Tells the other gateways to end their copies of a lower generation.
  void claim(const std::string& name, std::uint64_t generation);
  void on_claim(const std::string& from, const msg::lease_claim&);

private:
  /// A lease of a user for which the tracker has not replied yet.
  struct creation {
    std::string topic;
    instant began;
    bool cancelled = false;
  };

  void on_expiry(const std::string& name);
  void watch_freezes();
  void shorten_expired();
  /// Returns the names of the leases that this user has made.
  std::vector<std::string> leases_of(const std::string& key) const;
  /// Ends the lease if it is in that topic, if any, and was made by then.
  void cancel(const std::string& name, const std::string& topic, instant before);
  /// Returns the meta for a renewal that has none, if its user's claims have changed.
  std::optional<meta> with_new_claims(const request&, const meta& listed);
  void renew(const request&, const lease&, std::optional<millis> ttl, std::string body,
             const local_result&);

  context& context_;
  const relay& others_;
  const observers handover_;
  std::map<std::string, record> records_; ///< by the name that the client has
  /// A stopping gateway has given these away, but its draining tracker may still have them.
  std::set<std::string> handed_over_;
  std::set<std::pair<std::string, std::string>> user_leases_, service_leases_; ///< key and name
  std::multimap<std::string, creation> creations_;                             ///< by key
  std::optional<millis> grace_after_freeze_;
  timer freeze_timer_{context_.real_timers};
};

} // namespace rollcall::gateway
