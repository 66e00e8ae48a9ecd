// Presences of clients without a socket. Each is a lease of the tracker, renewed over HTTP.
//
// A request may arrive at any gateway. A gateway that does not have the lease asks all others, and
// responds with 404 only if every one of them denies having it. A gateway that stops hands its
// leases to another one, where they keep their names. If that one stops first, or its tracker
// rejects a lease, the lease goes on to the next gateway.
//
// A gateway that never confirmed a lease may have got it all the same, so two gateways can have it.
// From then on, each handover raises the lease's generation, and its holder claims it at each
// renewal. A copy of a lower generation then ends.
//
// Thread-safety: the gateway's thread only.
#pragma once

#include "gateway/basics/context.hpp"
#include "gateway/basics/http_reply.hpp"
#include "gateway/peers/recent_removals.hpp"
#include "gateway/peers/relay.hpp"
#include "gateway/peers/successor_watch.hpp"

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace rollcall::gateway {

class lease_desk {
public:
  lease_desk(context& e, relay& others, const recent_removals& removals,
             successor_watch& successors)
      : context_(e),
        others_(others),
        removals_(removals),
        successors_(successors),
        retry_timer_(e.timers) {}

  /// `POST /api/topics/{topic}/presences`
  void create(const std::string& topic, std::string_view body, const grant&, const respond&);
  /// `PUT /api/leases/{name}`, or with `remove` its `DELETE`.
  void change(const std::string& name, bool remove, std::string_view body, const grant&, respond);
  /// Finds a lease that the caller may renew, and passes its topic and key to `found`. Otherwise it
  /// responds as `change` does. A gateway of release 0.13.0 or earlier renews the lease instead.
  void locate(const std::string& name, std::string_view body, const grant&, respond,
              std::function<void(const std::string& topic, const std::string& key)> found);

  /// Ends the leases that this user had made by then: in one topic, or without a topic in all of
  /// them.
  void end_leases_of(const std::string& key, const std::string& topic, instant before);
  /// Appends the keys of the users who have made leases.
  void collect_users(std::vector<std::string>& keys) const {
    for (const auto& [key, name] : user_leases_) keys.push_back(key);
  }

  /// Passes all leases to another gateway. Unless the tracker drains, they are then removed here.
  void hand_over(bool draining);
  /// Returns true while another gateway has yet to confirm a lease.
  bool is_handing_over() const noexcept { return !handovers_.empty() || !overlaps_.empty(); }
  /// Returns true if the exit of this gateway would take a lease offline that is being handed over.
  bool awaits_successors() const noexcept { return !draining_ && is_handing_over(); }
  /// Logs the leases that are lost because the gateway stops now.
  void abandon();
  /// Takes a lease that another gateway has handed over.
  void adopt(std::string_view description);
  /// Returns false if the message is not about leases.
  bool on_message(const std::string& from, const msg::any&);
  /// Begins a new round for each request that has no response yet.
  void retry_all();

private:
  /// A lease that was created here over HTTP, or adopted.
  struct record {
    explicit record(timer_queue& timers) : expiry(timers) {}
    std::optional<lease> local; ///< empty while it is being adopted or handed over
    std::string topic, key;
    rollcall::meta meta;
    millis ttl{0};
    instant created{};    ///< or adopted
    bool adopted = false; ///< the tracker knows only the rest of its ttl
    bool passed_on = false;
    bool of_user = false;               ///< the user whose key it has made it, and not the backend
    std::set<std::string> came_through; ///< tells a repeated handover from a later one
    std::uint64_t generation = 0;       ///< 0 while no other gateway can have a copy
    timer expiry;
  };
  /// A lease on its way to another gateway.
  struct handover {
    std::set<std::string> visited{}; ///< gateways that cannot keep it
    std::optional<lease> untrack{};  ///< what to remove here when it has arrived
    std::string heir{};
    std::uint64_t entry = 0; ///< in the log of the relay
  };
  /// A lease of a user for which the tracker has not replied yet.
  struct creation {
    std::string topic;
    instant began;
    bool cancelled = false;
  };
  using creation_map = std::multimap<std::string, creation>; ///< by key
  struct request {
    std::string name;
    bool remove = false;
    std::string body;
    grant rights;
    bool only_locate = false;
  };
  /// A request of a client of this gateway.
  struct search {
    request what;
    respond to;
    instant deadline{};
    std::uint64_t round = 0;         ///< its number, plus the count of earlier rounds
    std::set<std::string> undecided; ///< gateways that have not denied it in this round
    std::set<std::string> asked{};   ///< in this round
  };
  /// Gets nothing if the lease is not here. It is not called while the lease is moving.
  using local_result = std::function<void(std::optional<http_reply>)>;

  record& remember(const std::string& name, millis time_left);
  void on_expiry(const std::string& name);
  void forget(const std::string& name);
  /// Forgets a lease that goes on nowhere, so that no gateway waits for its successor.
  void end(const std::string& name);
  /// Returns the names of the leases that this user has made.
  std::vector<std::string> leases_of(const std::string& key) const;
  void untrack(const lease&);
  void serve(const request&, const local_result&);
  void renew(const request&, const lease&, std::optional<millis> ttl, std::string body,
             const local_result&);
  /// Sends the lease to a gateway that has not had it during this handover. Returns false if there
  /// is none.
  bool pass_on(const std::string& name, handover);
  void check_handovers();
  void untrack_after_successor(const std::string& name, const lease&);
  void on_ended(const msg::lease_ended&);
  void claim(const std::string& name, std::uint64_t generation);
  void on_claim(const std::string& from, const msg::lease_claim&);
  void on_request(const std::string& from, const msg::lease_request&);
  void on_adopted(const std::string& name, const handover&, const lease&, const tracker_answer&);
  /// Forgets a lease that no gateway can keep, and logs that soon.
  void lose(const std::string& name);
  void report_losses();
  void begin_search(request, respond);
  std::set<std::string> possible_holders() const;
  void begin_round(std::uint64_t id);
  void on_result(std::uint64_t round, const std::string& gateway, std::optional<http_reply>);

  context& context_;
  relay& others_;
  const recent_removals& removals_;
  successor_watch& successors_;
  std::map<std::string, record> records_;    ///< by the name that the client has
  std::map<std::uint64_t, search> searches_; ///< by their numbers
  std::uint64_t last_search_ = 0;
  std::set<std::pair<std::string, std::string>> user_leases_; ///< key and name
  creation_map creations_;
  std::map<std::string, handover> handovers_; ///< by name
  std::size_t lost_ = 0;                      ///< not logged yet
  /// The leases whose presences stay here until all gateways show their successors, with the
  /// numbers of those waits.
  std::multimap<std::string, std::uint64_t> overlaps_;
  bool draining_ = false;
  timer retry_timer_, handover_timer_{context_.timers}, loss_timer_{context_.timers};
};

} // namespace rollcall::gateway
