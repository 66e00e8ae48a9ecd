#include "cluster/gossip/drain_transfer.hpp"

#include <algorithm>
#include <utility>

namespace rollcall::cluster {

namespace {

/// The pause before we ask a peer again that lacked some joins. They are in flight.
constexpr instant drained_retry{20};
/// The longest wait for joins that only one side has. The other side may not reach their owner.
constexpr instant max_join_wait{3000};
/// A peer that leaves so many requests without a response must offer the slice again.
constexpr int max_unanswered = 4;
/// A peer that hangs delays `op_await_drained` by twice this time.
constexpr instant drain_round_timeout{3000};

} // namespace

void drain_transfer::hear(peer& p, const frame& f) {
  table_.note_frame();
  if (f.drained_request && p.link.up) respond(p, f);
  // A frame that does not name us is meant for an earlier incarnation.
  if (f.drained_response && find_clock(f.clocks, ctx_.st.self()) != nullptr) {
    p.drained_read = f.read_proof;
    on_response(f);
  }
  if (!table_.is_starting()) return;
  for (const auto& [slice, prefix] : f.drained_offers)
    if (is_wanted(slice) && wanted_.size() < format::max_leaving)
      wanted_[slice].insert(f.from.name);
}

bool drain_transfer::waits_for(const peer_life& life) const {
  const auto needed = replacements_.find(life.id);
  if (needed != replacements_.end() && life.copy->prefix < needed->second
      && ctx_.now < replacements_deadline_)
    return true;
  return std::any_of(wanted_.begin(), wanted_.end(),
                     [&](const auto& slice) { return slice.second.contains(life.id.name); });
}

clock_list drain_transfer::merged_clocks(bool only_linked) const {
  clock_list result{{ctx_.st.self(), ctx_.st.clock()}};
  for (const auto& [name, p] : ctx_.peers)
    if (p.up() && (p.link.up || !only_linked) && result.size() < format::max_merged_clocks)
      result.emplace_back(p.life->id, p.life->copy->prefix);
  return result;
}

// -- the peer that has the slice ------------------------------------------------

bool drain_transfer::has_merged(const clock_list& clocks) const {
  return std::all_of(clocks.begin(), clocks.end(), [this](const auto& entry) {
    const auto& [whose, clock] = entry;
    const auto ended = lives_.ended_lives().ended(whose.name);
    return whose.name == ctx_.st.self().name || ctx_.st.prefix(whose) >= clock
           || (ended && *ended >= whose.inc);
  });
}

void drain_transfer::respond(peer& p, const frame& f) {
  if (p.drained_sent.is_in_transit(f.read_proof, ctx_.now)
      || !p.drained_sent.may_answer(f.read_proof, ctx_.peer_window, ctx_.now,
                                    ctx_.opt.broadcast_period))
    return;
  p.drained_pace.record_pull(f.read_proof, ctx_.now);
  const auto max_bytes = std::min(ctx_.cutting.max_frame_bytes, p.drained_pace.limit());
  bool has_more = false;
  const auto& request = *f.drained_request;
  auto reply = sender_.heartbeat_to(p);
  auto& response = reply.drained_response.emplace();
  response.number = request.number;
  const auto* copy = ctx_.st.any_copy(request.slice);
  if (drains_.end_of_drain(request.slice)) {
    response.end = request.end != 0 ? request.end : copy->prefix;
    if (request.from < response.end && response.end <= copy->prefix)
      response.left = drains_.time_left_of(request.slice);
  }
  if (response.left > instant{0} && has_merged(request.merged)) {
    const auto& presences = ctx_.st.table();
    auto piece =
        crdt::cut_part(*copy, presences, request.from, response.end, 0,
                       {std::min(ctx_.cutting.max_frame_presences, format::max_births), max_bytes});
    std::erase_if(piece.adds, [&](const auto& x) { return copy->pending.contains(x.dot); });
    has_more = piece.y < response.end;
    piece.answer = {ctx_.st.self(), response.end};
    for (const auto& presence : piece.adds)
      if (presences.taken(copy->living.find(presence.dot))) response.moved.push_back(presence.dot);
    response.merged = merged_clocks(false);
    reply.deltas.push_back({copy->id, std::move(piece), std::max(copy->as_of, copy->highest())});
  } else {
    reply.drained_offers.clear(); // The peer would ask again at once.
  }
  reply.read_proof = ctx_.box.unforeseen();
  const auto bytes = outbox::pack(reply);
  if (has_more) // Only a full piece says what the line carries.
    p.drained_pace.record_frame({max_bytes, bytes->size(), reply.read_proof, false, ctx_.now});
  p.drained_sent.sent(bytes->size(), reply.read_proof, p.drained_pace.is_slow(bytes->size()),
                      ctx_.now);
  ctx_.box.send(f.from.name, reply.kind, bytes);
}

// -- the node that starts -------------------------------------------------------

peer* drain_transfer::find_linked(const std::string& name) const {
  const auto i = ctx_.peers.find(name);
  return i != ctx_.peers.end() && i->second.up() && i->second.link.up ? &i->second : nullptr;
}

/// Returns the owner of the slice if it can still send the slice itself.
peer* drain_transfer::find_owner(const replica_id& slice) const {
  auto* owner = find_linked(slice.name);
  return owner != nullptr && owner->life->id == slice ? owner : nullptr;
}

/// Takeovers must wait while the owner is sending the presences that they apply to.
bool drain_transfer::is_arriving(const replica_id& slice) const {
  const auto* owner = find_owner(slice);
  return owner != nullptr && !owner->life->is_synced();
}

/// A peer has no say in a slice that we have, unless its owner has announced a drain.
bool drain_transfer::is_wanted(const replica_id& slice) const {
  if (drains_.is_draining() || slice == ctx_.st.self() || table_.is_settled(slice)) return false;
  return ctx_.st.any_copy(slice) == nullptr || drains_.end_of_drain(slice);
}

void drain_transfer::advance() {
  if (open_ && (find_linked(open_->source) == nullptr || !is_wanted(open_->request.slice)))
    drop_source();
  if (open_ && ctx_.now >= open_->ask_at && open_->unanswered != 0
      && !find_linked(open_->source)->link.may_be_receiving(ctx_.now)
      && (open_->unanswered >= max_unanswered || wanted_.at(open_->request.slice).size() > 1))
    drop_source();
  if (!open_) begin_transfer();
  if (!open_) return;
  if (ctx_.now >= open_->ask_at) ask(*find_linked(open_->source));
  ctx_.deadlines.set(due::drained, open_->ask_at);
}

void drain_transfer::begin_transfer() {
  for (auto i = wanted_.begin(); i != wanted_.end();) {
    auto& sources = i->second;
    std::erase_if(sources, [this](const auto& name) { return find_linked(name) == nullptr; });
    if (sources.empty() || !is_wanted(i->first)) {
      i = wanted_.erase(i);
      continue;
    }
    const auto source = std::find_if(sources.begin(), sources.end(), [this](const auto& name) {
      return find_linked(name)->life->is_synced();
    });
    if (source != sources.end() && !is_arriving(i->first)) {
      open_ = transfer{*source, {0, i->first}, ctx_.now, ctx_.now};
      return;
    }
    ++i;
  }
}

void drain_transfer::ask(peer& source) {
  auto& request = open_->request;
  // A repeated request keeps its number, so that a slow response still counts.
  if (open_->unanswered++ == 0) request.number = ++requests_;
  if (!ctx_.st.is_recording_joins()) {
    ctx_.st.record_joins(true);
    request.number = ++requests_;
    request.merged = merged_clocks(true);
  }
  auto f = sender_.heartbeat_to(source);
  f.drained_request = request;
  f.read_proof = source.drained_read;
  ctx_.box.send(open_->source, f);
  open_->ask_at = ctx_.now + ctx_.opt.broadcast_period;
}

void drain_transfer::on_response(const frame& f) {
  const auto& response = *f.drained_response;
  if (!open_ || open_->source != f.from.name || open_->unanswered == 0
      || open_->request.number != response.number)
    return;
  auto& request = open_->request;
  open_->unanswered = 0;
  if (response.left == instant{0} || !is_wanted(request.slice)) return drop_source();
  if (is_arriving(request.slice)) return end_transfer();
  const bool is_patient = ctx_.now - open_->began < max_join_wait;
  if (f.deltas.empty() || (is_patient && !ctx_.st.is_recording_joins())) {
    if (request.merged.empty()) return drop_source();
    if (!is_patient) request.merged.clear();
    open_->ask_at = ctx_.now + drained_retry;
    return;
  }
  const auto& delta = f.deltas.front();
  const auto* piece = std::get_if<crdt::part>(&delta.what);
  const bool fits = piece != nullptr && delta.slice == request.slice && piece->a == 0
                    && piece->x == request.from && piece->y > piece->x;
  if (!fits || !apply(delta, response) || piece->y >= response.end) {
    table_.settle(request.slice);
    wanted_.erase(request.slice);
    return end_transfer();
  }
  request.from = piece->y;
  request.end = response.end;
  open_->ask_at = ctx_.now;
}

/// Returns false if the piece does not fit, or if the drain has expired here meanwhile.
bool drain_transfer::apply(const crdt::delta& piece, const drained_response& response) {
  if (ctx_.st.any_copy(piece.slice) == nullptr) {
    if (open_->request.from != 0) return false;
    if (!drains_.adopt(piece.slice, response.left)) {
      lives_.keep_out(piece.slice, "max_replicas");
      return false;
    }
  }
  // We may have missed a restart. The piece can take over only from an incarnation that is leaving.
  if (const auto i = ctx_.peers.find(piece.slice.name); i != ctx_.peers.end() && i->second.life)
    if (const auto& held = i->second.life->id; held.inc < drains_.latest_adopted(held.name))
      ctx_.st.set_leaving(held, true);
  auto& changes = ctx_.report_of(piece.slice);
  if (find_owner(piece.slice) == nullptr) {
    const auto merged = ctx_.st.merge_hidden(table_.without_leaves(piece), changes);
    if (merged.exceeded != crdt::limit::none) {
      lives_.keep_out(piece.slice, option_name(merged.exceeded));
      return false;
    }
    if (const auto i = ctx_.peers.find(piece.slice.name); i != ctx_.peers.end())
      puller_.count_gap(i->second);
  }
  receiving_until_ = ctx_.now + ctx_.opt.broadcast_period;
  replacements_ = {response.merged.begin(), response.merged.end()};
  replacements_deadline_ = ctx_.now + max_join_wait;
  ctx_.st.copy_takeovers(piece, response.moved, replacements_, changes);
  return true;
}

void drain_transfer::drop_source() {
  wanted_.at(open_->request.slice).erase(open_->source);
  end_transfer();
}

void drain_transfer::end_transfer() {
  open_.reset();
  ctx_.st.record_joins(false);
  ctx_.deadlines.clear(due::drained);
}

// -- the wait for presences that no peer passes on ------------------------------

void drain_transfer::on(const op_await_drained&) {
  if (check_) return;
  check_ = drain_check{ctx_.now + ctx_.opt.permdown_period}; // No drain lasts longer.
  begin_drain_round();
}

void drain_transfer::retry() {
  if (check_ && !check_->is_done() && check_->sync == 0) begin_drain_round();
}

void drain_transfer::begin_drain_round() {
  std::vector<std::string> names;
  for (auto& [name, p] : ctx_.peers.in_order())
    if (p.link.up && p.up()) names.push_back(name);
  check_->is_clean = true;
  check_->sync = syncer_.open_sync(names, drain_round_timeout);
}

void drain_transfer::compare_leaving(const frame& f) {
  if (!check_ || check_->sync == 0) return;
  for (const auto& [whose, clock] : f.leaving) {
    if (whose == ctx_.st.self() || table_.is_settled(whose) || ctx_.st.shown_prefix(whose) >= clock)
      continue;
    check_->is_clean = false;
    check_->missing = f.from.name + " still lists presences that " + whose.name
                      + " has left behind, and they have not moved or expired yet";
  }
}

void drain_transfer::end_drain_round() {
  check_->sync = 0;
  if (!check_->is_clean && ctx_.now < check_->deadline) {
    check_->clean_rounds = 0;
    if (!ctx_.deadlines.at(due::sync)) ctx_.deadlines.set(due::sync, ctx_.now + sync_retry);
    return;
  }
  ++check_->clean_rounds;
  if (!check_->is_done()) begin_drain_round();
}

std::string drain_transfer::missing() const {
  if (check_ && check_->is_done()) return {};
  if (check_ && !check_->missing.empty()) return check_->missing;
  return "the peers have not said yet whether they list presences of a drained node";
}

} // namespace rollcall::cluster
