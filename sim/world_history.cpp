// Gives each shard a judge of what its handler is told.
#include "sim/shard_diffs.hpp"
#include "sim/world.hpp"

namespace rollcall::sim {

using namespace cluster;

struct world::history_state {
  announced_exceptions exceptions;
  history_judge<ref> judge;
};

void world::begin_history(int n, int s) {
  if (!settings_.judges_histories) return;
  const auto& chosen = options().limits;
  const bool has_tight_limits =
      chosen.max_presences < limits{}.max_presences
      || chosen.max_presences_per_replica < limits{}.max_presences_per_replica
      || chosen.max_replicas < limits{}.max_replicas;
  const auto path_from = [=, this](const std::string& node) {
    const auto& from = *std::ranges::find(hosts_, node, &host::name);
    // A node is down once its drain is over. A ninth restart in a row evicts the first incarnation.
    if (now_ >= from.drain_ends || machine(n, s).stats().evicted != 0) return path::excused;
    // These links do not say which process they lead to, so without a grace period a shard that
    // restarts counts as down. So does a node whose incarnations come in the wrong order.
    const auto is_former = [&](const auto& one) { return one->over && one->id.name == node; };
    if (shard_at(n, s).judged->exceptions.excuses(node) || from.has_set_clock || has_tight_limits
        || (options().link_grace.value_or(instant{0}) == instant{0}
            && std::ranges::any_of(truth_at(s).lives(), is_former)))
      return path::excused;
    const auto& network = settings_.weather;
    return network.in_order && network.duplication == 0 ? path::catching_up : path::reordering;
  };
  shard_at(n, s).judged = std::make_shared<history_state>(
      history_state{{}, history_judge<ref>{truth_at(s).owners, path_from}});
}

void world::record_leave(int s, const ref& id) {
  if (auto& owners = truth_at(s).owners; owners.live().contains(id)) owners.leave(id);
}

void world::record_operation(int n, int s, const event& input, const actions& did) {
  auto& owners = truth_at(s).owners;
  const auto& x = shard_at(n, s);
  const auto join = [&](const ref& id, std::string_view topic, std::string_view key) {
    owners.join(id, name_of(n), std::string{topic}, std::string{key});
  };
  if (const auto* track = std::get_if<op_track>(&input); track != nullptr && did.ref)
    join(*did.ref, track->topic, track->key);
  if (const auto* many = std::get_if<op_track_many>(&input)) {
    // In a full shard, leaves that make room take clocks between those of the joins.
    std::vector<crdt::dot> dots;
    for (auto d = x.own->clock; d != 0 && dots.size() < did.tracked; --d)
      if (x.own->at(d) != nullptr) dots.push_back(d);
    for (std::size_t i = 0; i < did.tracked; ++i)
      join({x.own->id.inc, dots.at(did.tracked - 1 - i)}, many->topic, many->keys[i]);
  }
  if (std::holds_alternative<op_update>(input) && did.ref && did.prev_ref)
    owners.update(*did.prev_ref, *did.ref);
}

void world::judge_history(int n, int s, const actions& did) {
  auto& [exceptions, rules] = *shard_at(n, s).judged;
  exceptions.hear(machine(n, s), did);
  try {
    show_diffs(machine(n, s), did.reports, rules);
  } catch (const violation& broken) {
    fail(broken.what(), machine(n, s));
  }
}

} // namespace rollcall::sim
