#include "cluster/gossip/delayed_leaves.hpp"

#include <algorithm>
#include <utility>

namespace rollcall::cluster {

// -- a leave arrives ----------------------------------------------------------

/// Rule "rejoin_waits": if a leave must follow a message, so must the next join of its key.
bool delayed_leaves::must_postpone(const frame& f, const frame_order& order) const {
  const auto* behind = std::get_if<taken::behind_message>(&order);
  return behind != nullptr && f.deltas.size() == 1
         && ctx_.st.has_rejoin(f.deltas.front(), behind->has_message);
}

crdt::leave_timing delayed_leaves::timing_for(const frame_order& order) const {
  if (const auto* batch = std::get_if<taken::in_batch>(&order))
    return {.holds_since = ctx_.now, .defers = true, .only = batch->has_join};
  if (std::holds_alternative<taken::behind_message>(order))
    return {.holds_since = ctx_.now, .defers = true};
  if (std::holds_alternative<taken::past_message>(order))
    return {.holds_since = ctx_.now, .defers = true, .joins_early = true};
  // The inbox does not take this step, so it would not learn of a deferred leave.
  if (const auto* rest = std::get_if<taken::resumed>(&order))
    return {.holds_since = ctx_.now, .joins_early = rest->was_past_message};
  return {.holds_since = ctx_.now};
}

frame_order delayed_leaves::for_later_step(const frame_order& order) {
  return taken::resumed{std::holds_alternative<taken::past_message>(order)};
}

crdt::store::merged delayed_leaves::merge(const crdt::remote_slice& copy, const crdt::delta& delta,
                                          const frame_order& order, std::size_t max_leaves,
                                          crdt::clock_value& done, crdt::changes& out) {
  auto timing = timing_for(order);
  const bool defers = timing.defers;
  const auto deferred = copy.pending.deferred().size();
  const auto did = ctx_.st.merge(delta, max_leaves, done, out, std::move(timing));
  if (copy.pending.first_held() != nullptr) {
    ctx_.st.release_held(delta.slice, due_since(copy), defers, out);
    holding_.insert(delta.slice);
  }
  if (defers && !copy.pending.empty()) {
    ctx_.out.deferred_leaves += std::max(copy.pending.deferred().size(), deferred + 1) - deferred;
    deferring_.insert(delta.slice);
  }
  return did;
}

// -- held leaves --------------------------------------------------------------

/// Returns true if the copy is shown for a drain, although its owner has exited or is down.
bool delayed_leaves::is_orphaned(const crdt::remote_slice& copy) const {
  return !(ctx_.st.holds(copy.id) && ctx_.peers.find(copy.id.name)->second.up())
         && drains_.end_of_drain(copy.id);
}

/// The leaves that have been held since the returned time, or longer, are due.
instant delayed_leaves::due_since(const crdt::remote_slice& copy) const {
  // A sweep that hides the copy reports its presences with the right reason.
  if (!copy.holds_leaves(copy.is_whole()) && !copy.is_swept) return instant::max();
  const bool is_overdue =
      ctx_.st.holds(copy.id)
      && ctx_.peers.find(copy.id.name)->second.life->fresh.is_catch_up_overdue();
  return is_overdue || is_orphaned(copy) ? ctx_.now - behind_after : instant::min();
}

bool delayed_leaves::has_due_leaves() {
  bool result = false;
  std::erase_if(holding_, [&](const replica_id& whose) {
    const auto* copy = ctx_.st.any_copy(whose);
    const auto* first = copy != nullptr ? copy->pending.first_held() : nullptr;
    result = result || (first != nullptr && first->since <= due_since(*copy));
    return first == nullptr;
  });
  return result;
}

/// No frame of an orphaned copy will come, so its held leaves need a timer.
void delayed_leaves::finish_step() {
  for (const auto& whose : holding_) {
    const auto* copy = ctx_.st.any_copy(whose);
    const auto* first = copy != nullptr ? copy->pending.first_held() : nullptr;
    if (first != nullptr && first->since != instant::max() && first->since + behind_after > ctx_.now
        && is_orphaned(*copy))
      ctx_.deadlines.set_no_later_than(due::lease, first->since + behind_after);
  }
}

void delayed_leaves::release_due_leaves() {
  for (const auto& whose : holding_) {
    const auto& copy = *ctx_.st.any_copy(whose);
    auto& leaves = ctx_.report_of(whose);
    if (is_orphaned(copy)) ctx_.st.keep_updated(whose); // These users are known to have stayed.
    ctx_.st.release_held(whose, due_since(copy), deferring_.contains(whose), leaves);
    ctx_.st.release_deferred(whose, 0, {}, leaves);
    ctx_.touch(whose.name);
    if (!leaves.empty()) return;
  }
}

// -- deferred and unlisted leaves ---------------------------------------------

/// Rule "late_leave": a leave is reported after the messages that have preceded it.
///
/// Most leaves of a batch are released once it is merged, and need no diff of their own. The others
/// are unlisted once it is reported, and are released only after its messages.
void delayed_leaves::on(const op_release_leaves& e) {
  const bool only_unlists = e.when == op_release_leaves::stage::batch_reported;
  std::erase_if(deferring_, [&](const replica_id& whose) {
    const auto* copy = ctx_.st.any_copy(whose);
    if (copy == nullptr) return true;
    const auto& deferred = copy->pending.deferred();
    const auto before = deferred.size();
    const bool had_listed = copy->pending.has_listed();
    const auto up_to = only_unlists ? 0 : e.first_message(whose);
    ctx_.st.release_deferred(whose, up_to, e.has_join, ctx_.report_of(whose));
    if (had_listed || deferred.size() != before) ctx_.touch(whose.name);
    // While a message waits, the held leaves will be deferred, too.
    const auto rest = up_to == crdt::no_clock ? deferred.size() : copy->pending.size();
    ctx_.out.deferred_leaves += rest;
    return rest == 0;
  });
}

} // namespace rollcall::cluster
