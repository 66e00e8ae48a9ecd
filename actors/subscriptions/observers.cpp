#include "actors/subscriptions/observers.hpp"

#include "actors/callbacks/notices.hpp"
#include "cluster/runtime/library_turn.hpp"
#include "cluster/wire/packet.hpp"

#include <algorithm>

namespace rollcall::actors {

bool has_room_for_event(std::size_t waiting, const std::string& node, const std::string& tracker) {
  constexpr std::size_t max_waiting = 65'536; // That many events take about 20 MiB.
  if (waiting < max_waiting) return true;
  notify({notice_level::warning, "slow_subscriber", errc::limit_reached, node, tracker,
          "an observer is " + std::to_string(max_waiting)
              + " events behind, and loses further ones: make its callback faster"});
  return false;
}

expected<bool> observer_list::add(const caf::actor_addr& who, handles& used) {
  // Pruning when the number has doubled takes constant time for each observer.
  if (by_id_.size() >= std::min(prune_at_, limit_)) {
    used = live();
    prune_at_ = std::max<std::size_t>(64, 2 * by_id_.size());
  }
  if (by_id_.size() >= limit_)
    return make_error(errc::limit_reached,
                      std::to_string(limit_) + " actors observe already: let some of them exit");
  return by_id_.emplace(who.id(), who).second;
}

observer_list::handles observer_list::live() {
  handles result;
  std::erase_if(by_id_, [&result](const auto& entry) {
    auto observer = caf::actor_cast<caf::actor>(entry.second);
    if (!observer) return true;
    cluster::library_turn::hold(caf::actor_cast<caf::strong_actor_ptr>(observer));
    result.push_back(std::move(observer));
    return false;
  });
  return result;
}

expected<void> tracker_observers::add(const caf::strong_actor_ptr& who) {
  cluster::library_turn::hold(who);
  observer_list::handles used;
  const std::lock_guard guard{mutex_};
  const auto is_new = list_.add(caf::actor_cast<caf::actor_addr>(who), used);
  if (!is_new) return is_new.error();
  if (*is_new)
    for (const auto& [where, event] : up_)
      compat::anon_send(caf::actor_cast<caf::actor>(who), event_msg{event});
  return {};
}

void tracker_observers::emit(const tracker_event& event) {
  using kind = tracker_event_kind;
  const bool ends = event.kind == kind::tracker_failed;
  if (ends || event.kind == kind::handler_failed || event.kind == kind::shard_restarted
      || event.kind == kind::name_conflict)
    notify({notice_level::error, to_string(event.kind), event.code, node_, event.tracker,
            event.text, ends});
  if (event.kind == kind::no_room || event.kind == kind::clock_ahead
      || event.kind == kind::diverged)
    notify({notice_level::warning, to_string(event.kind), event.code, node_, event.tracker,
            "replica " + cluster::printable(event.replica.name, 64) + ": "
                + (event.kind == kind::diverged ? "its copy here was corrupt, and is fetched "
                                                  "again: if this repeats, test this host's memory"
                                                : event.text)});
  observer_list::handles receivers;
  const std::lock_guard guard{mutex_};
  note_replica(event);
  receivers = list_.live();
  for (const auto& receiver : receivers) compat::anon_send(receiver, event_msg{event});
}

void tracker_observers::clear() {
  const std::lock_guard guard{mutex_};
  list_.clear();
  up_.clear();
}

void tracker_observers::note_replica(const tracker_event& x) {
  const std::pair where{x.shard, x.replica.name};
  switch (x.kind) {
  case tracker_event_kind::replica_up:
    up_.insert_or_assign(where, x);
    return;
  case tracker_event_kind::replica_down:
  case tracker_event_kind::replica_permdown:
    if (const auto i = up_.find(where); i != up_.end() && i->second.replica == x.replica)
      up_.erase(i);
    return;
  case tracker_event_kind::shard_restarted: // It reports its peers again.
    std::erase_if(up_, [&](const auto& y) { return y.first.first == x.shard; });
    return;
  default:
    return;
  }
}

} // namespace rollcall::actors
