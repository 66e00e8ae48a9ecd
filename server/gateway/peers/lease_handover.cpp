#include "gateway/peers/lease_handover.hpp"

#include "gateway/peers/lease_json.hpp"
#include "json/to_meta.hpp"
#include "json/writer.hpp"

#include <algorithm>
#include <tuple>
#include <utility>

namespace rollcall::gateway {

void lease_handover::hand_over(bool draining) {
  draining_ = draining;
  // The tracker lists a gateway before that one is ready, but its notification may come later.
  others_.on_peers_changed();
  // A gateway that stops is no alternative, and the only heir may lose its link during a probe.
  const auto stays = [this](const std::string& x) { return !removals_.is_leaving(x); };
  const bool has_choice = std::ranges::count_if(others_.reachable(), stays) > 1;
  std::optional<std::uint64_t> probe;
  for (const auto& [name, x] : table_.all()) {
    if (x.is_passed_on()) continue;
    handover way{{context_.name}};
    // During a drain the successor takes the presence over, and nobody sees it leave.
    if (!draining && x.is_held()) way.untrack = x.local;
    if (!has_choice) {
      pass_on(name, std::move(way));
    } else if (relay::fits(choose_heir(name, way), describe(name, way),
                           context_.env.peers().max_bytes())) {
      if (!probe) probe = others_.send_probe();
      way.entry = *probe;
      way.state = phase::probing;
      way.time_left = std::chrono::ceil<millis>(x.expiry.due() - context_.env.now());
      begin_waiting(name, std::move(way));
      table_.at(name).expiry.cancel();
    }
  }
}

// Rendezvous hashing spreads the leases. Two gateways that pass on the same lease, because an
// acknowledgment was lost, choose the same heir. A repeat keeps its heir, which may have the
// lease already. A gateway from which the lease came is the last choice: it may be stopping, and
// the two would take each other's presence for the successor. Any other gateway that stops is a
// late choice, because it may have no time left to pass the lease on.
std::string lease_handover::choose_heir(const std::string& name, const handover& way) const {
  auto heirs = others_.reachable();
  const auto& x = table_.at(name);
  // A gateway whose tracker has rejected the lease may have room by now. Only a stopping gateway
  // tries that, and only once, so that the lease cannot circle.
  const bool may_return = context_.stopping && !x.came_through.contains(context_.name);
  std::erase_if(heirs, [&](const std::string& heir) {
    return way.visited.contains(heir) && (!may_return || removals_.is_leaving(heir));
  });
  if (heirs.empty()) return {};
  return std::ranges::max(heirs, {}, [&](const std::string& heir) {
    return std::tuple{heir == way.heir || !x.came_through.contains(heir), !others_.is_overdue(heir),
                      heir == way.heir, !removals_.is_leaving(heir),
                      std::hash<std::string>{}(heir + name)};
  });
}

std::string lease_handover::describe(const std::string& name, const handover& way) const {
  const auto& x = table_.at(name);
  json_writer out;
  out.open('{').member("lease", name);
  append_peer_name(out, "topic", x.topic);
  append_peer_name(out, "key", x.key);
  out.raw_member("meta", x.meta.to_json()).member("ttl", x.ttl.count());
  out.member("left", std::chrono::ceil<millis>(x.expiry.due() - context_.env.now()).count());
  if (x.of_user) out.member("user", true);
  if (x.of_service) out.member("service", true);
  if (x.generation != 0) out.member("generation", x.generation);
  out.key("visited").open('[');
  for (const auto& gateway : way.visited) out.value(gateway);
  return out.close(']').close('}').take();
}

bool lease_handover::pass_on(const std::string& name, handover way) {
  way.visited.insert(context_.name);
  auto heir = choose_heir(name, way);
  if (heir.empty()) return false;
  if (auto& x = table_.at(name); x.generation != 0 || !way.heir.empty()) ++x.generation;
  if (way.state == phase::probing) table_.remember(name, way.time_left);
  const auto description = describe(name, way);
  if (!relay::fits(heir, description, context_.env.peers().max_bytes())) return false;
  way.entry = others_.send_lease(heir, description);
  way.heir = std::move(heir);
  way.state = phase::sent;
  begin_waiting(name, std::move(way));
  return true;
}

void lease_handover::begin_waiting(const std::string& name, handover way) {
  table_.at(name).state = lease_table::stage::passed_on;
  handovers_.open(name) = std::move(way);
}

bool lease_handover::keeps_waiting(const std::string& name, const handover& way) const {
  const auto heir = way.state == phase::probing ? choose_heir(name, way) : way.heir;
  if (others_.delivery_of(way.entry, heir) != relay::delivery::pending) return false;
  if (!others_.is_overdue(heir)) return true;
  // If all gateways hang, one of them gets the lease, because it may still wake up.
  if (way.state == phase::probing) return false;
  const auto next = choose_heir(name, way);
  return next.empty() || others_.is_overdue(next);
}

bool lease_handover::has_arrived(const handover& way) const {
  return way.state == phase::sent
         && others_.delivery_of(way.entry, way.heir) == relay::delivery::done;
}

void lease_handover::check_handovers() {
  if (handovers_.empty()) return;
  handovers_.schedule_round();
  const auto is_over = [this](const auto& name, const auto& way) {
    return !keeps_waiting(name, way);
  };
  handovers_.take_if(is_over, [this](const std::string& name, const handover& way) {
    // For a while this gateway does not deny having the lease, because a search may have asked the
    // heir before the lease arrived there.
    if (has_arrived(way)) {
      table_.remember(name, timing::moved_lease_memory);
      if (way.untrack) untrack_after_successor(name, *way.untrack);
    } else if (!pass_on(name, way)) {
      lose(name);
      if (way.untrack) table_.untrack(*way.untrack);
    }
  });
}

void lease_handover::untrack_after_successor(const std::string& name, const lease& which) {
  const auto& x = table_.at(name);
  const auto at = overlaps_.emplace(name, 0);
  at->second = successors_.await({x.topic, x.key}, [this, at, which] {
    overlaps_.erase(at);
    table_.untrack(which);
  });
}

void lease_handover::cancel(const std::string& name) {
  if (const auto moving = handovers_.take(name))
    if (const auto& which = moving.mapped().untrack) table_.untrack(*which);
  for (auto [i, last] = overlaps_.equal_range(name); i != last;) successors_.finish((i++)->second);
}

void lease_handover::on_expiry(const std::string& name) {
  if (overlaps_.contains(name)) {
    // Without its record, the table would take the overlap for the lease.
    table_.remember(name, timing::lease_round);
  } else {
    handovers_.take(name);
    table_.disown(name);
    table_.forget(name);
  }
}

void lease_handover::on_ended(const msg::lease_ended& m) {
  auto* found = table_.find(m.name);
  if (found == nullptr) return;
  if (!found->is_passed_on() || found->generation > m.generation) return;
  table_.disown(m.name);
  table_.end(m.name);
}

void lease_handover::adopt(std::string_view description) {
  const peer_fields in{description};
  const auto name = peer_fields::text(in["lease"]);
  auto data = to_meta(in["meta"]);
  if (!data) return;
  handover way;
  if (const auto* all = in["visited"].if_array())
    for (const auto& gateway : *all) way.visited.insert(peer_fields::text(gateway));
  auto generation = in.number("generation");
  if (auto* known = table_.find(name); known != nullptr) {
    generation = known->generation = std::max(generation, known->generation);
    duplicates_.watch(name);
    const bool same_route = !way.visited.empty() && way.visited == known->came_through;
    if (!known->is_passed_on() || same_route) return; // It was sent twice.
  }
  if (const auto returned = handovers_.take(name)) way.untrack = returned.mapped().untrack;
  table_.forget(name);
  const auto time_left = in.duration("left");
  auto& x = table_.remember(name, time_left);
  x.topic = in.name("topic");
  x.key = in.name("key");
  x.meta = std::move(*data);
  x.ttl = in.duration("ttl");
  x.adopted = true;
  x.generation = generation;
  x.came_through = way.visited;
  if (in["user"] == true)
    table_.assign_to_user(name);
  else if (in["service"] == true)
    table_.assign_to_service(name);
  // A removed lease is tracked for a moment, too, because that ends its drained presence.
  const bool removed = (x.of_user && removals_.keeps_out(x.topic, x.key, context_.env.now()))
                       || ((x.of_user || x.of_service) && context_.is_banned(x.topic, x.key));
  if (!context_.stopping)
    context_.env.presences().track_lease(
        x.topic, x.key, x.meta, time_left,
        [this, name, way](const lease& which, const tracker_answer& a) {
          on_adopted(name, way, which, a);
        });
  else if (!removed && !pass_on(name, way))
    lose(name);
  if (removed) table_.end(name);
}

void lease_handover::on_adopted(const std::string& name, const handover& way, const lease& which,
                                const tracker_answer& a) {
  auto* found = table_.find(name);
  if (found == nullptr || found->is_held()) {
    if (a.error.empty()) table_.untrack(which);
  } else if (found->is_passed_on()) {
    // This presence may have replaced the former one, and must wait for the next. In a drain, the
    // tracker sees to that.
    if (!a.error.empty() || draining_) return;
    if (auto* open = handovers_.find(name); open != nullptr && !open->untrack)
      open->untrack = which;
    else
      untrack_after_successor(name, which);
  } else if (a.error.empty()) {
    found->hold(which);
    duplicates_.watch(name);
  } else if (a.code != errc::draining && !pass_on(name, way)) { // After a drain, `hand_over` comes.
    lose(name);
  }
}

void lease_handover::lose(const std::string& name) {
  table_.end(name);
  if (lost_++ == 0)
    loss_timer_.set(context_.env.now() + timing::lease_round, [this] { report_losses(); });
}

void lease_handover::abandon() {
  for (const auto& [name, x] : table_.all()) lost_ += x.is_passed_on() ? 0 : 1;
  for (const auto& [name, way] : handovers_) lost_ += has_arrived(way) ? 0 : 1;
  report_losses();
}

void lease_handover::report_losses() {
  if (lost_ == 0) return;
  context_.warn("no gateway has taken over " + std::to_string(std::exchange(lost_, 0))
                + " of the HTTP leases, so their clients must create them again: keep a gateway "
                  "running whose tracker has room for them");
}

} // namespace rollcall::gateway
