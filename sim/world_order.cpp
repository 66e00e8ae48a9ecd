// Dispatches and syncs, and the checks of what they promise (S18 and S19).
#include "cluster/wire/dispatch.hpp"
#include "sim/world.hpp"

#include <algorithm>

namespace rollcall::sim {

using namespace cluster;

struct world::order_state {
  /// One side of a sync when it began.
  struct side {
    history had;
    std::uint64_t downs = 0;
    bool is_awaited = false;
  };
  struct message {
    int from;
    std::vector<history> had; ///< by shard
    instant arrived;
  };

  std::map<std::string, message> held; ///< The key is the message's content, which is unique.
  std::set<std::string> overdue;
  std::map<std::uint64_t, std::map<int, side>> syncs; ///< by number, then by node
  std::uint64_t downs = 0;                            ///< How often it has hidden a peer.
};

void world::begin_order(int n, int s) {
  auto& state = shard_at(n, s).order;
  if (!state) state = std::make_shared<order_state>();
  state->syncs.clear();
}

world::history world::history_of(int n, int s) const {
  const auto* own = shard_at(n, s).own;
  return {own, own->clock};
}

/// Checks that a shard of node `n` shows the joins and leaves of that history of `owner`.
void world::check_shows(const char* promise, int n, int s, int owner, const history& had,
                        bool allows_late_leaves) {
  if (had.of->over || host_at(owner).has_lied) return;
  // After its clock was set back, a node is taken for its earlier incarnation until it is reborn.
  for (const auto& other : truth_at(s).lives())
    if (other.get() != had.of && other->id.name == had.of->id.name
        && other->id.inc.start_us >= had.of->id.inc.start_us)
      return;
  const auto* copy = machine(n, s).state().copy_of(had.of->id);
  if (copy != nullptr && (copy->leaving || copy->has_taken)) return; // S12 and S13 apply.
  const auto& shown = shard_at(n, s).eyes->of(*had.of);
  for (const auto* presence : had.of->alive)
    if (presence->dot <= had.clock && find_dot(shown, presence->dot) == nullptr)
      fail(promise + (" the join of " + to_string(*presence)), machine(n, s));
  if (allows_late_leaves && shard_at(n, s).eyes->is_catching_up(*had.of)) return;
  const auto is_listed = [&](const fact& x) {
    const auto all = machine(n, s).state().table().get_by_key(x.topic(), x.key());
    return std::any_of(all.begin(), all.end(), [&](auto one) { return truth::same(x, one); });
  };
  for (const auto* presence : shown)
    if (presence->died != 0 && presence->died <= had.clock
        && (!allows_late_leaves || is_listed(*presence)))
      fail(promise + (" the leave of " + to_string(*presence)), machine(n, s));
}

void world::follow_order(int n, int s, const actions& did) {
  auto& state = *shard_at(n, s).order;
  for (const auto& event : did.events)
    if (event.what == tracker_event_kind::replica_down) ++state.downs;
  if (did.sync != 0) record_sync(n, s, did.sync);
  for (const auto& result : did.synced) check_sync(n, s, result);
}

/// Passes a task through the mailbox of the shard's present incarnation.
void world::post(int n, int s, instant when, std::function<void()> task) {
  queue_.push(when, {.what = happening::type::task,
                     .node = n,
                     .shard = s,
                     .life = shard_at(n, s).life_no,
                     .call = std::move(task)});
}

// -- dispatch -----------------------------------------------------------------

// The message has a delay of its own, so it may overtake frames. In a tracker, it overtakes the
// frames that wait in the mailbox of another shard.
void world::dispatch(int n, std::string_view topic, int to) {
  if (n == to || !running(n) || paused(n) || !running(to)) return;
  if (host_at(n).told[static_cast<std::size_t>(to)] == 0 || way_at(n, to).blocked) return;
  say(name_of(n), "dispatches to " + name_of(to));
  const int s = shard_of(topic);
  std::vector<history> had(options().pool_size);
  for (int other = 0; other < shards(); ++other)
    had[static_cast<std::size_t>(other)] = history_of(n, other);
  std::string content;
  append_dispatch(content, topic, std::to_string(++count_.dispatched));
  const instant delay{1 + r_.index(static_cast<std::size_t>(weather.delay.count()))};
  const auto stamp = shard_at(n, s).driver->stamp_for({&host_at(to).name, 1});
  post(to, s, now_ + delay, [=, this] {
    shard_at(to, s).order->held.emplace(content, order_state::message{n, had, now_});
    receive(to, s, {arrival::kind::messages, now_, name_of(n), content, stamp});
  });
}

/// S18: the node that delivers a message shows what the sender had acknowledged, unless it has
/// reported that those changes are overdue.
void world::deliver(int n, int s, const dispatch_order::released& released) {
  auto& state = *shard_at(n, s).order;
  for (const auto& delivered : released.messages) {
    const auto message = state.held.at(delivered.content);
    state.held.erase(delivered.content);
    const auto sender = name_of(message.from);
    say(name_of(n), "delivers a message of " + sender);
    ++count_.delivered;
    if (now_ - message.arrived >= dispatch_order::max_hold
        && std::count(released.overdue.begin(), released.overdue.end(), sender) != 0)
      state.overdue.insert(sender);
    if (state.overdue.contains(sender)) continue;
    for (int other = 0; other < shards(); ++other)
      check_shows("S18: a message has overtaken", n, other, message.from,
                  message.had[static_cast<std::size_t>(other)], true);
  }
}

// -- sync ---------------------------------------------------------------------

void world::sync(int n, instant timeout) {
  if (!running(n) || paused(n)) return;
  say(name_of(n), "syncs");
  for (int s = 0; s < shards(); ++s) give(n, op_sync{timeout}, s);
}

void world::record_sync(int n, int s, std::uint64_t number) {
  auto& sides = shard_at(n, s).order->syncs[number];
  const auto replicas = machine(n, s).replicas();
  for (int other = 0; other < size(); ++other) {
    if (!running(other)) continue;
    const auto is_linked = [&](const replica_info& x) {
      return x.linked && x.status == replica_status::up && x.id == machine(other, s).self();
    };
    sides[other] = {history_of(other, s), shard_at(other, s).order->downs,
                    std::any_of(replicas.begin(), replicas.end(), is_linked)};
  }
}

/// S19: a sync names each linked peer. If it names the peer as synced, each of the two shows what
/// the other had acknowledged, unless it has declared a node down meanwhile.
void world::check_sync(int n, int s, const sync_result& result) {
  auto& open = shard_at(n, s).order->syncs;
  const auto sides = std::move(open.at(result.number));
  open.erase(result.number);
  say(name_of(n), "has synced with " + std::to_string(result.synced.size()) + " peers");
  count_.synced += result.synced.size();
  count_.sync_timeouts += result.timed_out.size();
  const auto check = [&](int reader, int owner) {
    const auto& before = sides.at(reader);
    if (!before.had.of->over && shard_at(reader, s).order->downs == before.downs)
      check_shows("S19: a sync has completed without", reader, s, owner, sides.at(owner).had);
  };
  for (const auto& [other, side] : sides) {
    if (host_at(other).has_lied) continue;
    const auto name = name_of(other);
    if (std::binary_search(result.synced.begin(), result.synced.end(), name)) {
      check(n, other);
      check(other, n);
    } else if (side.is_awaited && !side.had.of->over
               && !truth_at(s).is_below_an_ended(side.had.of->id)
               && !std::binary_search(result.timed_out.begin(), result.timed_out.end(), name)) {
      fail("S19: a sync has ignored " + name, machine(n, s));
    }
  }
}

void world::check_nothing_waits(int n, int s) const {
  const auto& state = *shard_at(n, s).order;
  if (!state.held.empty()) fail("S18: a message is never delivered", machine(n, s));
  if (!shard_at(n, s).unread.empty()) fail("S1: a frame stays in the inbox", machine(n, s));
  if (!state.syncs.empty()) fail("S19: a sync never completes", machine(n, s));
}

bool world::has_drained(int n) {
  if (!running(n) || paused(n)) return false;
  bool done = true;
  for (int s = 0; s < shards(); ++s) {
    if (!machine(n, s).missing_drained().empty()) give(n, op_await_drained{}, s);
    done = done && machine(n, s).missing_drained().empty();
  }
  return done;
}

} // namespace rollcall::sim
