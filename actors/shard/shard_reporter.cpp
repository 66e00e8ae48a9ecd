#include "actors/shard/shard_reporter.hpp"

#include "cluster/runtime/simulator.hpp"

#include <algorithm>
#include <map>
#include <set>
#include <utility>

namespace rollcall::actors {

namespace {

/// Calls `visit` for each track in the changes: with the presences that it takes over, if any,
/// followed by its join.
template <class Visit>
void for_each_track(const crdt::changes& changes, Visit visit) {
  if (changes.size() == 1) return visit(changes);
  crdt::changes track;
  for (const auto& change : changes) {
    track.push_back(change);
    if (!change.join) continue;
    visit(track);
    track.clear();
  }
  if (!track.empty()) visit(track);
}

/// A claim that is replaced within its batch appears neither as a join nor as a leave.
void add_to_batch(crdt::changes& all, const crdt::changes& more, const cluster::actions& step) {
  for (const auto& change : more)
    if (step.replaced.empty() || std::erase(all, crdt::change{change.what, true}) == 0)
      all.push_back(change);
}

/// Adds the error code and the text for people.
tracker_event explain(const cluster::replica_event& event, const tracker_state& home,
                      std::uint32_t shard) {
  tracker_event result{event.what, home.name(), shard, event.whose, errc::none, {}};
  if (event.what == tracker_event_kind::name_conflict) {
    result.code = errc::name_conflict;
    result.text = describe(errc::name_conflict);
  } else if (event.what == tracker_event_kind::no_room) {
    result.code = errc::limit_reached;
    result.text = "limits." + std::string{event.limit}
                  + " is reached, so some or all presences of this replica are missing here: "
                    "raise the limit";
  } else if (event.is_earlier_run) {
    result.text = "a peer ignores this node, because the start time of its previous run is more "
                  "than a day ahead of this node's clock: correct the clocks";
  } else if (event.what == tracker_event_kind::clock_ahead) {
    result.text = event.whose.name == home.node_name()
                      ? "a peer rejects this node, whose start time is more than a day ahead of "
                        "the peer's clock: "
                      : "this node rejects the peer, whose start time is more than a day ahead of "
                        "this node's clock: ";
    result.text += "correct both clocks, then restart the node that was ahead";
  }
  return result;
}

} // namespace

// -- diffs ----------------------------------------------------------------------------

void shard_reporter::report(const crdt::store& state,
                            std::span<const cluster::unpublished_step> steps) {
  const auto& table = state.table();
  if (auto* const simulation = cluster::simulator::current())
    for (const auto& [actions, known] : steps)
      for (const auto& one : actions.reports) {
        diffs_.build(table, one.changes, known);
        simulation->trace(tracker_.name(), diffs_.last());
      }
  const bool has_handler = handler_.present();
  if (!has_handler && subscribers_.empty()) return;

  // The table already has the changes of all steps. `counts` knows which ones are still to come.
  std::optional<first_and_last> counts;
  if (handler_.wants_first_and_last() || subscribers_.wants_first_and_last()) {
    counts.emplace();
    for (const auto& [actions, known] : steps)
      for (const auto& x : actions.reports) counts->expect(x.changes);
  }
  const auto build_diff = [&](const crdt::changes& changes, const meta* known) {
    diffs_.build(table, changes, known);
    if (counts) counts->fill_in(table, diffs_);
  };
  const auto call_handler = [&](const crdt::changes& changes, const meta* known) {
    if (counts) counts->passed(changes);
    if (!has_handler) return;
    build_diff(changes, known);
    report_failure(handler_.handle_diff(diffs_.last()));
  };

  if (const auto& [actions, known] = steps.front(); steps.size() == 1 && actions.tracked <= 1) {
    for (const auto& x : actions.reports) {
      call_handler(x.changes, known);
      if (!subscribers_.wants(x.changes)) continue;
      if (!has_handler) build_diff(x.changes, known);
      subscribers_.send_diff(diffs_.take(), x.whose.name != state.self().name);
    }
    return;
  }

  // Of several tracks, the handler gets one diff each. Subscribers get one diff for all of them.
  // Otherwise a thousand actors that enter a room at once would cause a million messages.
  crdt::changes all;
  for (const auto& one : steps)
    for (const auto& x : one.actions.reports) {
      if (has_handler || counts)
        for_each_track(x.changes, [&](const auto& track) { call_handler(track, one.known); });
      if (!subscribers_.empty()) add_to_batch(all, x.changes, one.actions);
    }
  if (!subscribers_.wants(all)) return;
  build_diff(all, nullptr);
  subscribers_.send_diff(diffs_.take(), false);
}

void shard_reporter::report_state(const crdt::presence_table& table) {
  if (!handler_.present()) return;
  std::map<std::string, diff> by_node;
  std::size_t count = 0;
  std::set<std::pair<std::string, std::string>> keys; // A key may span nodes and batches.
  const auto report_batch = [&] {
    for (auto& [node, changes] : std::exchange(by_node, {})) {
      for (auto& topic : changes)
        for (auto& x : topic.joins)
          x.first = handler_.wants_first_and_last() && keys.emplace(x.topic, x.key).second;
      report_failure(handler_.handle_diff(changes));
    }
  };
  const auto add = [&](const presence_view& x) {
    auto& changes = by_node[x.replica().name];
    if (changes.empty() || changes.back().topic != x.topic())
      changes.push_back({std::string{x.topic()}, {}, {}});
    changes.back().joins.push_back({x.to_presence()});
    if (++count % tracker_.options().limits.batch == 0) report_batch();
  };
  for (const auto& [topic, size] : table.topics())
    for (const auto x : table.list(topic)) add(x);
  report_batch();
  std::ranges::for_each(table.unlisted(""), add); // Their leaves are still to come.
  report_batch();
}

// -- events ---------------------------------------------------------------------------

void shard_reporter::emit(const cluster::replica_event& cause) {
  const auto event = explain(cause, tracker_, number_);
  subscribers_.followers_batch().end();
  tracker_.emit(event);
  if (handler_.present()) report_failure(handler_.handle_event(event));
}

void shard_reporter::handle_info(const info& message) {
  if (handler_.present()) report_failure(handler_.handle_info(message));
}

/// Reports an exception of the handler to the observers and to the handler itself. If the handler
/// throws again, only the observers learn of that.
void shard_reporter::report_failure(const handler_host::failure& thrown) {
  if (!thrown) return;
  const auto tell_observers = [this](const std::string& text) {
    ++handler_failures_;
    tracker_event event{
        tracker_event_kind::handler_failed, tracker_.name(), number_, {}, errc::none, text};
    tracker_.emit(event);
    return event;
  };
  const auto event = tell_observers(*thrown);
  if (!handler_.present()) return;
  if (const auto again = handler_.handle_event(event)) tell_observers(*again);
}

} // namespace rollcall::actors
