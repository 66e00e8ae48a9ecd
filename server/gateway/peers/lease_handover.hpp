// Moves leases between gateways.
//
// A gateway that stops hands each lease to another one, its heir, where the lease keeps its name.
// If the heir stops first, or its tracker rejects the lease, the lease goes on to the next gateway.
//
// If there is a choice, an heir must first acknowledge a probe, so a gateway that hangs gets no
// lease. If an heir hangs after the probe, its leases go to a second heir.
//
// A gateway that never confirmed a lease may have got it all the same, so two gateways can have it.
// From then on, each handover raises the lease's generation, and its holder claims it at each
// renewal. A copy of a lower generation then ends. `lease_duplicates` claims it in between.
//
// Thread-safety: the gateway's thread only.
#pragma once

#include "gateway/basics/timing.hpp"
#include "gateway/peers/lease_duplicates.hpp"
#include "gateway/peers/lease_table.hpp"
#include "gateway/peers/open_requests.hpp"
#include "gateway/peers/recent_removals.hpp"
#include "gateway/peers/successor_watch.hpp"

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>

namespace rollcall::gateway {

class lease_handover {
public:
  lease_handover(context& c, relay& others, const recent_removals& removals,
                 successor_watch& successors, lease_table& table)
      : context_(c), others_(others), removals_(removals), successors_(successors), table_(table) {}

  // `lease_desk` documents these functions.
  void hand_over(bool draining);
  bool is_handing_over() const noexcept { return !handovers_.empty() || !overlaps_.empty(); }
  bool awaits_successors() const noexcept { return !draining_ && is_handing_over(); }
  void abandon();
  void adopt(std::string_view description);

  /// Stops waiting for the heir and the successor of a lease that is ending.
  void cancel(const std::string& name);
  /// The record of a lease that was passed on has expired.
  void on_expiry(const std::string& name);
  void on_ended(const msg::lease_ended&);

private:
  enum class phase : std::uint8_t { probing, sent };
  /// A lease on its way to another gateway.
  struct handover {
    std::set<std::string> visited{}; ///< gateways that cannot keep it
    std::optional<lease> untrack{};  ///< what to remove here when it has arrived
    std::string heir{};              ///< empty until the lease is sent
    std::uint64_t entry = 0;         ///< the probe or the lease, in the log of the relay
    phase state = phase::sent;
    millis time_left{0}; ///< A lease does not age during the probe, since nobody can renew it then.
  };

  /// Returns an empty name if no gateway is left.
  std::string choose_heir(const std::string& name, const handover&) const;
  std::string describe(const std::string& name, const handover&) const;
  void begin_waiting(const std::string& name, handover);
  bool keeps_waiting(const std::string& name, const handover&) const;
  bool has_arrived(const handover&) const;
  /// Sends the lease to the next heir. Returns false if there is none.
  bool pass_on(const std::string& name, handover);
  void check_handovers();
  void untrack_after_successor(const std::string& name, const lease&);
  void on_adopted(const std::string& name, const handover&, const lease&, const tracker_answer&);
  /// Forgets a lease that no gateway can keep, and logs that soon.
  void lose(const std::string& name);
  void report_losses();

  context& context_;
  relay& others_;
  const recent_removals& removals_;
  successor_watch& successors_;
  lease_table& table_;
  lease_duplicates duplicates_{context_, table_};
  open_requests<std::string, handover> handovers_{context_, timing::handover_round,
                                                  [this] { check_handovers(); }};
  /// The leases whose presences stay here until all gateways show their successors, with the
  /// numbers of those waits.
  std::multimap<std::string, std::uint64_t> overlaps_;
  std::size_t lost_ = 0; ///< not logged yet
  bool draining_ = false;
  timer loss_timer_{context_.timers};
};

} // namespace rollcall::gateway
