#include "actors/shard/shard_restart.hpp"

#include "actors/messages/clock.hpp"
#include "crdt/slice.hpp"

#include <algorithm>
#include <utility>

namespace rollcall::actors {

takeover own_presences(const crdt::presence_table& table, const replica_id& owner) {
  takeover result;
  for (const auto& [topic, count] : table.topics()) {
    result.lists.push_back(table.list(topic));
    for (const auto x : result.lists.back())
      if (is_same_shard(x.replica(), owner)) result.own.push_back(x);
  }
  std::sort(result.own.begin(), result.own.end(),
            [](const presence_view& a, const presence_view& b) { return a.ref() < b.ref(); });
  return result;
}

shard_restart::shard_restart(const tracker_state& home, std::uint32_t number, shard_memory& memory)
    : tracker_(home),
      number_(number),
      memory_(memory),
      has_kept_machine_(memory.driver.has_machine()),
      for_followers_(memory.subscriptions, published_table().get()) {}

std::shared_ptr<crdt::presence_table> shard_restart::published_table() const {
  return tracker_.shards().read(
      number_, [](const published_shard* old) { return old != nullptr ? old->table : nullptr; });
}

/// Fills a new state machine with the own presences that readers have seen last, if any.
void shard_restart::restore() {
  auto& monitors = memory_.monitors;
  auto& leases = memory_.leases;
  const auto old_table = published_table();
  const auto previous = old_table ? own_presences(*old_table, memory_.publisher) : takeover{};
  for (const auto& x : previous.own) {
    const auto actor = x.actor();
    if (is_lease(actor) ? !leases.contains(actor) : !monitors.find(actor)) continue;
    crdt::birth birth{0, x.topic(), x.key(), actor, x.meta().bytes(), x.ref(), x.prev_ref()};
    birth.rank = crdt::presence_table::rank_of(x);
    memory_.driver.run(cluster::op_restore{birth});
  }
}

/// Continues with the previous actor's state machine. The new handler gets all that readers see.
void shard_restart::continue_machine(shard_reporter& reporter) {
  auto& driver = memory_.driver;
  const auto& machine = driver.machine();
  const auto& table = machine.state().table();
  std::vector<std::uint64_t> gone;
  machine.state().find(machine.self())->living.walk(0, crdt::no_clock, [&](auto, auto record) {
    const auto actor = table.view(record).actor();
    if (!is_lease(actor) && !memory_.monitors.find(actor)) gone.push_back(actor);
    return true;
  });
  const auto commit_unreported = [&](cluster::actions actions) {
    actions.reports.clear();
    driver.commit(std::move(actions));
  };
  const auto run_unreported = [&](const cluster::event& event) {
    auto actions = driver.step(event);
    for_followers_.note_reasons(table, actions);
    commit_unreported(std::move(actions));
  };
  run_unreported(cluster::op_flush{}); // The last dispatch may lack its changes.
  run_unreported(cluster::op_actors_gone{gone});
  commit_unreported(driver.step(cluster::op_restart{next_incarnation()}));
  for (const auto& peer : machine.replicas())
    if (peer.status == cluster::replica_status::up && peer.id != machine.self())
      reporter.emit({tracker_event_kind::replica_up, peer.id});
  reporter.report_state(table);
}

diff shard_restart::diff_for_followers() const {
  const auto& machine = memory_.driver.machine();
  return for_followers_.finish(machine.state().table(), machine.self());
}

} // namespace rollcall::actors
