# The bugs that are built into one copy of the sources, to show that the tests find them
# (docs/internals/seeded-bugs.md).
#
#   canary(<bug> <file> <text of the file> <the same with the bug in it, behind its switch>)
#
# The text must occur once in the file; whitespace is ignored. The switch is canary(bug::<bug>), see
# canary.hpp. A bug that needs several changes has several entries.

# -- the data layer -----------------------------------------------------------

canary(two_clocks crdt/store.cpp
[[
  p.leave(old, leave_reason::updated, out);
]] [[
  p.leave(old, leave_reason::updated, out);
  if (canary(bug::two_clocks)) --p.own.clock; // one clock for both
]])

canary(rebirth_loses crdt/store.cpp
  [[if (!p.table->nearly_full()) p.rejoin(]]
  [[if (!p.table->nearly_full() && !canary(bug::rebirth_loses)) p.rejoin(]])

canary(short_log crdt/slice.cpp
[[
    entries_.pop_front();
]] [[
    entries_.pop_front();
    if (canary(bug::short_log) && !entries_.empty()) entries_.pop_front();
]])

canary(shrinking crdt/slice.cpp
[[
  if (a <= prefix) {
    prefix = b;
  } else {
    beyond.insert(a, b);
  }
  if (!beyond.empty()) {
    prefix = beyond.run_after(prefix);
    beyond.erase_up_to(prefix);
]] [[
  const bool closes = a <= prefix;
  if (closes) {
    prefix = b;
  } else {
    beyond.insert(a, b);
  }
  if (!beyond.empty()) {
    prefix = beyond.run_after(prefix);
    beyond.erase_up_to(closes && canary(bug::shrinking) ? beyond.last() : prefix);
]])

canary(keeps_taken crdt/store.cpp
  [[if (s->has_taken) p_->sweeping.turn(]]
  [[if (s->has_taken && !canary(bug::keeps_taken)) p_->sweeping.turn(]])

canary(permdown_index crdt/view.cpp
  [[table_.erase_later(h);]]
  [[canary(bug::permdown_index) ? table_.set_visible_later(h, false) : table_.erase_later(h);]])

canary(twice_on_up crdt/view.cpp
[[
      out.push_back({h, show, s.why_hidden});
]] [[
      out.push_back({h, show, s.why_hidden});
      if (show && canary(bug::twice_on_up)) out.push_back({h, true});
]])

canary(takes_none crdt/view.cpp
[[
  const auto below = [](const slice* s, slice_no n) { return s->no < n; };
  for (auto i = leaving_.begin(); i != leaving_.end();) {
]] [[
  if (canary(bug::takes_none)) return {};
  const auto below = [](const slice* s, slice_no n) { return s->no < n; };
  for (auto i = leaving_.begin(); i != leaving_.end();) {
]])

canary(takes_all crdt/view.cpp
  [[out.push_back({h, false, leave_reason::moved});]]
  [[out.push_back({h, false, leave_reason::moved});
    if (canary(bug::takes_all)) take_over(joined, b, out);]])

# -- merging ------------------------------------------------------------------

canary(many_gaps crdt/merge.cpp
  [[if (s.intervals_after(r) > limits_.max_beyond) return]]
  [[if (s.intervals_after(r) > limits_.max_beyond && !canary(bug::many_gaps)) return]])

canary(dead_uncovered crdt/merge.cpp
  [[s.learn_dead(r.dead);]]
  [[if (!canary(bug::dead_uncovered)) s.learn_dead(r.dead);]])

canary(over_a_gap crdt/merge.cpp
  [[if (!well_formed(p) || s.prefix < p.a) return]]
  [[if (!well_formed(p) || (s.prefix < p.a && !canary(bug::over_a_gap))) return]])

canary(lost_chunk crdt/merge.cpp
  [[s.progress.answer == p.answer && s.progress.y == x;]]
  [[s.progress.answer == p.answer
                       && (s.progress.y == x || (s.progress.y < x && canary(bug::lost_chunk)));]])

canary(lost_chunk cluster/gossip/receiver.cpp
[[
  if (p.pending) return; // the next frame is asked for when that one is merged
]] [[
  if (p.pending) return; // the next frame is asked for when that one is merged
  if (canary(bug::lost_chunk) && f.at && f.at->k == 1 && !f.at->last && p.pull.waits_for(*f.at))
    return puller_.ask(p, answer_position{f.at->answer, 2});
]])

canary(part_order crdt/merge.cpp
  [[if (x != 0 && !follows) return]]
  [[if (x != 0 && !follows && !canary(bug::part_order)) return]])

canary(stale_stay crdt/merge.cpp
  [[if (limit_ == limit::none || s.leaving || x > s.prefix || table_.nearly_full()) return;]]
  [[if (limit_ == limit::none || s.leaving || x > s.prefix || table_.nearly_full()
      || canary(bug::stale_stay))
    return;]])

canary(wrong_sum crdt/merge.cpp
[[
    s.counted_out(table_.as_birth(h));
    table_.erase_later(h);
]] [[
    if (!canary(bug::wrong_sum)) s.counted_out(table_.as_birth(h));
    table_.erase_later(h);
]])

canary(update_takes crdt/merge.cpp
  [[(is_restored ||]]
  [[(is_restored || canary(bug::update_takes) ||]])

canary(unique crdt/merge.cpp
  [[const auto twin = table_.find(s.no, b);]]
  [[const auto twin = table_.find(s.no, b);
  if (twin != 0 && canary(bug::unique)) return;]])

canary(older_wins crdt/merge.cpp
  [[if (d > b.dot && !s.doubted(d)) return;]]
  [[if (d > b.dot && !s.doubted(d) && !canary(bug::older_wins)) return;]])

canary(twin_leave crdt/merge.cpp
  [[if (table_.reported(twin))]]
  [[if (table_.reported(twin) && !(canary(bug::twin_leave) && s.shown))]])

# -- frames -------------------------------------------------------------------

canary(checksum cluster/wire/bytes.cpp
  [[if (crdt::load_le32(bytes.data() + 5) != checksum_of(bytes, uncovered))]]
  [[if (crdt::load_le32(bytes.data() + 5) != checksum_of(bytes, uncovered) && !canary(bug::checksum))]])

canary(forged cluster/gossip/gossip.cpp
  [[if (!e.link.empty() && f.from.name != e.link)]]
  [[if (!e.link.empty() && f.from.name != e.link && !canary(bug::forged))]])

canary(owner cluster/gossip/receiver.cpp
  [[if (d.slice != f.from) continue;]]
  [[if (d.slice != f.from && !canary(bug::owner)) continue;]])

canary(flushed cluster/gossip/sender.cpp
  [[return {ctx_.st.self(), flushed_};]]
  [[return {ctx_.st.self(), canary(bug::flushed) ? ctx_.st.clock() : flushed_};]])

canary(flushed cluster/gossip/sender.cpp
  [[f.sum = flushed_sum_;]]
  [[if (!canary(bug::flushed)) f.sum = flushed_sum_;]])

canary(late_range cluster/gossip/sender.cpp
[[
    const bool last = ctx_.st.done(e);
]] [[
    if (canary(bug::late_range))
      if (auto* whole = std::get_if<crdt::range>(&piece->what);
          whole && whole->a == a && !whole->adds.empty() && whole->adds.front().dot == a + 1)
        whole->adds.erase(whole->adds.begin());
    const bool last = ctx_.st.done(e);
]])

canary(over_account cluster/gossip/sender.cpp
  [[if (p.up() && !cut.frames.empty() && p.flow.fits(cut.bytes, ctx_.peer_window)) {]]
  [[if (p.up() && !cut.frames.empty()
        && (canary(bug::over_account) || p.flow.fits(cut.bytes, ctx_.peer_window))) {]])

canary(over_account cluster/gossip/responder.cpp
  [[if (!p.answered.may_answer(f.read_proof, ctx_.peer_window, ctx_.now, ctx_.opt.broadcast_period)) {]]
  [[if (!p.answered.may_answer(f.read_proof, ctx_.peer_window, ctx_.now, ctx_.opt.broadcast_period)
      && !canary(bug::over_account)) {]])

# -- when frames are sent -----------------------------------------------------

canary(greet cluster/gossip/sender.cpp
[[
  if (!p.link.up) return;
  auto f = heartbeat_to(p);
]] [[
  if (!p.link.up || canary(bug::greet)) return;
  auto f = heartbeat_to(p);
]])

canary(echo cluster/gossip/sender.cpp
  [[if (changed_ || silent_ >=]]
  [[if ((changed_ && !canary(bug::echo)) || silent_ >=]])

canary(recheck cluster/gossip/puller.cpp
  [[if (gaps_ > 0)]]
  [[if (gaps_ > 0 && !canary(bug::recheck))]])

canary(recheck cluster/gossip/receiver.cpp
  [[if (worth && puller_.is_catching_up(p)) puller_.pull(p);]]
  [[if (worth && puller_.is_catching_up(p) && !canary(bug::recheck)) puller_.pull(p);]])

canary(probe cluster/gossip/peer_lives.cpp
  [[if (p.up() && ctx_.now > alive_.fine_until(*p.life)) puller_.pull(p);]]
  [[if (p.up() && ctx_.now > alive_.fine_until(*p.life) && !canary(bug::probe)) puller_.pull(p);]])

canary(debounce cluster/gossip/flow.cpp
  [[return !open_ || now - open_->at >= period;]]
  [[return !open_ || (now - open_->at >= period && !canary(bug::debounce));]])

canary(silence cluster/gossip/lives.cpp
[[
  const auto thirds = shortest_down_period(opt)]] [[
  if (canary(bug::silence)) return opt.max_silent_periods;
  const auto thirds = shortest_down_period(opt)]])

canary(late cluster/gossip/lives.cpp
  [[return lateness > period_ / 2 ? lateness : instant{0};]]
  [[return lateness > period_ / 2 && !canary(bug::late) ? lateness : instant{0};]])

canary(late cluster/gossip/lives.cpp
  [[if (now - *link.deadline > period_ / 2) {]]
  [[if (now - *link.deadline > period_ / 2 && !canary(bug::late)) {]])

# -- lives --------------------------------------------------------------------

canary(ended cluster/gossip/lives.cpp
[[
void lives::end(const replica_id& who, instant now) {
]] [[
void lives::end(const replica_id& who, instant now) {
  if (canary(bug::ended)) return;
]])

canary(stale_life cluster/gossip/peer_lives.cpp
  [[if (inc < known || (over && inc == *over)) {]]
  [[if ((inc < known && !canary(bug::stale_life)) || (over && inc == *over)) {]])

canary(future_lives cluster/gossip/peer_lives.cpp
  [[if (wall_us == 0 || f.from.inc.start_us <= wall_us + max_ahead_us) return false;]]
  [[if (wall_us == 0 || f.from.inc.start_us <= wall_us + max_ahead_us || canary(bug::future_lives))
    return false;]])

canary(future_lives cluster/gossip/own_life.cpp
  [[const auto most = wall_us == 0 ? top : wall_us + max_ahead_us;]]
  [[const auto most =
      wall_us == 0 || canary(bug::future_lives) ? top : wall_us + max_ahead_us;]])

canary(bump cluster/gossip/peer_lives.cpp
[[
  if (!p.link.up) return;
  if (p.corrected]] [[
  if (!p.link.up || canary(bug::bump)) return;
  if (p.corrected]])

canary(bump cluster/gossip/own_life.cpp
  [[if (!above) return;]]
  [[if (!above || canary(bug::bump)) return;]])

canary(dead_stay cluster/gossip/peer_lives.cpp
  [[if (victim == ctx_.peers.end()) return false;]]
  [[if (victim == ctx_.peers.end() || canary(bug::dead_stay)) return false;]])

canary(dead_stay cluster/gossip/drains.cpp
  [[if (lingering_.empty()) return false;]]
  [[if (lingering_.empty() || canary(bug::dead_stay)) return false;]])

# -- drains and leases --------------------------------------------------------

canary(drain_unheard cluster/gossip/drains.cpp
  [[if (!drain_ || ctx_.now >= *drain_wait_ends_) return false;]]
  [[if (!drain_ || ctx_.now >= *drain_wait_ends_ || canary(bug::drain_unheard)) return false;]])

canary(bye_ends_lease cluster/gossip/drains.cpp
  [[if (life.lease_over) return std::nullopt;]]
  [[if (life.lease_over || (why == leave_reason::node_left && canary(bug::bye_ends_lease)))
      return std::nullopt;]])

canary(restart_drops cluster/gossip/drains.cpp
  [[if (why != leave_reason::superseded || !life.up) return std::nullopt;]]
  [[if (why != leave_reason::superseded || !life.up || canary(bug::restart_drops))
    return std::nullopt;]])

canary(lease_never_ends cluster/gossip/drains.cpp
[[
  if (!ctx_.deadlines.take_if_due(due::lease, ctx_.now)) return;
]] [[
  if (!ctx_.deadlines.take_if_due(due::lease, ctx_.now)) return;
  if (canary(bug::lease_never_ends)) return;
]])

# -- slow and narrow lines, and readiness -------------------------------------

canary(arriving cluster/gossip/peer_lives.cpp
  [[if (p.up() && p.life->node == p.link.node && p.link.may_be_receiving(ctx_.now))]]
  [[if (p.up() && p.life->node == p.link.node && p.link.may_be_receiving(ctx_.now) && !canary(bug::arriving))]])

canary(patient cluster/gossip/puller.cpp
  [[|| !p.pull.may_be_in_transit(ctx_.now, ctx_.opt.pool_size);]]
  [[|| !p.pull.may_be_in_transit(ctx_.now, ctx_.opt.pool_size) || canary(bug::patient);]])

canary(in_transit cluster/gossip/responder.cpp
  [[if (p.answered.is_in_transit(f.read_proof, ctx_.now)) {]]
  [[if (p.answered.is_in_transit(f.read_proof, ctx_.now) && !canary(bug::in_transit)) {]])

# The three rules above matter when frames are large: if a line slows down during a transfer, or if
# the sender does not adapt their size. So their bugs send frames of the full size too.
canary(pace cluster/gossip/responder.cpp
  [[p.pace.limit())]]
  [[canary(bug::pace) || canary(bug::arriving) || canary(bug::patient) || canary(bug::in_transit)
        ? SIZE_MAX : p.pace.limit())]])

canary(behind cluster/gossip/peer_lives.cpp
  [[  // Frames under way were lost with the previous link.]]
  [[  if (p.life && canary(bug::behind)) {
    p.life->fresh.close_gap();
    p.life->fresh.record_copy(0, false, ctx_.now);
  }]])

canary(backlog cluster/gossip/peer_lives.cpp
  [[(p.life->fresh.is_lagging() ||]]
  [[((p.life->fresh.is_lagging() && !canary(bug::backlog)) ||]])

canary(clock_step cluster/gossip/freshness.cpp
  [[base_lag_ = clock_was_set ?]]
  [[base_lag_ = clock_was_set && !canary(bug::clock_step) ?]])

canary(catch_up cluster/gossip/peer_lives.cpp
  [[&& ctx_.now < life.catch_up_deadline) return;]]
  [[&& ctx_.now < life.catch_up_deadline && !canary(bug::catch_up)) return;]])

canary(early_ready cluster/gossip/readiness.cpp
  [[if (replica.synced) ++sum.shards_synced;]]
  [[if (replica.synced || canary(bug::early_ready)) ++sum.shards_synced;]])

canary(unflushed_greeting cluster/gossip/peer_lives.cpp
  [[if (!p.life) sender_.flush_unsent();]]
  [[if (!p.life && !canary(bug::unflushed_greeting)) sender_.flush_unsent();]])

canary(ready_after_permdown cluster/gossip/readiness.cpp
  [[before && sum.shards_heard > 0)]]
  [[before && (sum.shards_heard > 0 || canary(bug::ready_after_permdown)))]])

# -- order --------------------------------------------------------------------

canary(dispatch_order cluster/gossip/dispatch_order.cpp
  [[if (progress.clock_ == 0) continue;]]
  [[if (progress.clock_ == 0 || (shard != shard_ && canary(bug::dispatch_order))) continue;]])

canary(sync_merged cluster/gossip/syncer.cpp
  [[if (shown_clock(p) < owed->clock) return;]]
  [[if (shown_clock(p) < owed->clock && !canary(bug::sync_merged)) return;]])

canary(sync_fetched cluster/gossip/syncer.cpp
  [[shown_clock(p) >= *round->their_clock]]
  [[(shown_clock(p) >= *round->their_clock || canary(bug::sync_fetched))]])

# -- load ---------------------------------------------------------------------

canary(push cluster/gossip/sender.cpp
  [[|| e.nodes.empty())]]
  [[|| e.nodes.empty() || canary(bug::push))]])

canary(late_leave cluster/gossip/inbox.cpp
  [[return order_.first_held(whose);]]
  [[return canary(bug::late_leave) ? crdt::no_clock : order_.first_held(whose);]])

canary(in_order cluster/gossip/inbox.cpp
  [[|| order_.awaits_other_shard(next->from)]]
  [[|| (order_.awaits_other_shard(next->from) && !canary(bug::in_order))]])

canary(chain cluster/gossip/diff_builder.cpp
  [[link_updates(diff_[topics - 1]);]]
  [[if (!canary(bug::chain)) link_updates(diff_[topics - 1]);]])

canary(one_step cluster/gossip/inbox.cpp
  [[|| batch.size() >= batch_size_]]
  [[|| batch.size() >= batch_size_ || canary(bug::one_step)]])

canary(credit cluster/gossip/sender.cpp
  [[p.flow.entries() >= credit]]
  [[(p.flow.entries() >= credit && !canary(bug::credit))]])

canary(recovery cluster/gossip/inbox.cpp
  [[take_together(shard);]]
  [[take_together(shard);
    if (canary(bug::recovery)) behind_until_ = now;]])

canary(restart cluster/gossip/own_life.cpp
  [[sender_.flush_unsent();]]
  [[sender_.flush_unsent();
  if (canary(bug::restart))
    for (const auto& id : ctx_.st.slices()) ctx_.st.set_visible(id, false), ctx_.sweep_piece();]])

canary(lagging_subscriber cluster/gossip/inbox.cpp
  [[if (diffs > credit || wait > max_lag)]]
  [[if ((diffs > credit || wait > max_lag) && !canary(bug::lagging_subscriber))]])

canary(full_window cluster/gossip/sender.cpp
  [[} else if (p.up()) {]]
  [[} else if (p.up() && !canary(bug::full_window)) {]])

# -- what an observer is told -------------------------------------------------

canary(held_update crdt/merge_leaves.cpp
  [[if (timing.holds_since && (is_update]]
  [[if (timing.holds_since && !(is_update && canary(bug::held_update)) && (is_update]])

canary(held_last crdt/merge_leaves.cpp
  [[return !key->second;]]
  [[return !key->second && !canary(bug::held_last);]])

canary(held_forever cluster/gossip/delayed_leaves.cpp
  [[return is_overdue ||]]
  [[return (is_overdue && !canary(bug::held_forever)) ||]])

# This rule hides the bug unflushed_greeting whenever the new node pulls, so that bug turns it off too.
canary(ready_whole cluster/gossip/lives.cpp
  [[fresh.is_catch_up_overdue() ?]]
  [[fresh.is_catch_up_overdue() || canary(bug::ready_whole) || canary(bug::unflushed_greeting) ?]])

canary(successor cluster/gossip/drains.cpp
  [[if (x.is_drain ||]]
  [[if (canary(bug::successor) || x.is_drain ||]])

canary(stays_moved crdt/merge.cpp
  [[s.leaving && table_.taken(former)]]
  [[s.leaving && table_.taken(former) && !canary(bug::stays_moved)]])

canary(rejoin crdt/merge_leaves.cpp
  [[if (!out[i].join)]]
  [[if (!out[i].join || canary(bug::rejoin))]])

canary(rejoin_waits cluster/gossip/inbox.cpp
  [[if (order_.holds(x.from))]]
  [[if (order_.holds(x.from) && !canary(bug::rejoin_waits))]])

canary(unlisted crdt/merge_leaves.cpp
  [[if (s.pending.contains(d)) table_.unlist(]]
  [[if (s.pending.contains(d) && !canary(bug::unlisted)) table_.unlist(]])

canary(pushed_reason cluster/gossip/sender.cpp
  [[if (a < p.pushed &&]]
  [[if (!canary(bug::pushed_reason) && a < p.pushed &&]])

# -- the mesh: names, addresses, contests -------------------------------------

canary(first_address cluster/mesh/dials.cpp
[[
  auto found = in_dialing_order(e.addresses);
]] [[
  auto found = in_dialing_order(e.addresses);
  if (canary(bug::first_address) && found.size() > 1) found.resize(1);
]])

canary(asked_once cluster/mesh/dials.cpp
[[
  x.ask_at = ctx_.now + (known ? usual : std::min(x.wait.next(ctx_.random), most));
]] [[
  x.ask_at = ctx_.now + (known ? usual : std::min(x.wait.next(ctx_.random), most));
  if (known && canary(bug::asked_once)) x.ask_at = instant::max();
]])

canary(self_dropped cluster/mesh/dials.cpp
[[
  ctx_.peers.place_is_ours(x.where, until);
]] [[
  ctx_.peers.place_is_ours(x.where, until);
  if (canary(bug::self_dropped))
    for (auto& [name, entry] : ctx_.peers.names)
      if (entry.addresses == std::vector{x.where}) entry.ask_at = instant::max();
]])

canary(lost_in_line cluster/mesh/peers.cpp
  [[if (x.was_up && now - x.down_since < lately)]]
  [[if (x.was_up && now - x.down_since < lately && !canary(bug::lost_in_line))]])

canary(no_quota cluster/mesh/peers.cpp
  [[if (taken[i] >= free[i]) continue;]]
  [[if (taken[i] >= free[i] && !(why == dial_class::hearsay && canary(bug::no_quota))) continue;]])

canary(dead_for_ever cluster/mesh/peers.cpp
[[
    if (!x.idle() || x.is_seed()) continue;
    if (x.name.empty() || now - x.heard_of >= after) erase(x.key);
]] [[
    if (!x.idle() || x.is_seed() || canary(bug::dead_for_ever)) continue;
    if (x.name.empty() || now - x.heard_of >= after) erase(x.key);
]])

canary(age_ends cluster/mesh/membership.cpp
  [[if (why.code == errc::name_in_use && links_.empty() && (x.has_links() || x.inc < options_.inc))]]
  [[if (why.code == errc::name_in_use && (links_.empty() || canary(bug::age_ends))
        && (x.has_links() || x.inc < options_.inc))]])

canary(strangers_merge cluster/mesh/names.cpp
  [[if (i->second.needs_witness && !from_witness) return {};]]
  [[if (i->second.needs_witness && !from_witness && !canary(bug::strangers_merge)) return {};]])

canary(unvouched cluster/mesh/names.cpp
[[
  fresh.state = {holder, std::move(claim)};
]] [[
  fresh.state = {holder, std::move(claim)};
  fresh.state.claimant_vouched = fresh.claimant_may_win && canary(bug::unvouched);
]])

canary(no_vouch cluster/mesh/names.cpp
[[
  const auto* known = ctx.peers.find(asked.name);
]] [[
  const auto* known = ctx.peers.find(asked.name);
  if (canary(bug::no_vouch)) return;
]])

# -- the mesh: links through a third node --------------------------------------

canary(stays_around cluster/mesh/peers.cpp
  [[if (x.may_dial() && x.dial_due() <= now]]
  [[if ((canary(bug::stays_around) ? x.idle() : x.may_dial()) && x.dial_due() <= now]])

canary(around_twice cluster/mesh/relays.cpp
  [[if (!target->via.empty() || !ctx.peer_on(channel).via.empty())]]
  [[if (!canary(bug::around_twice) && (!target->via.empty() || !ctx.peer_on(channel).via.empty()))]])

canary(newcomer_unasked cluster/mesh/relays.cpp
  [[if (state.ask_at <= ctx.now) ask_one(]]
  [[if (state.ask_at <= ctx.now && !canary(bug::newcomer_unasked)) ask_one(]])

canary(closing_is_final cluster/mesh/relays.cpp
  [[&& target.why != errc::bad_tls) return never;]]
  [[&& (target.why != errc::bad_tls || canary(bug::closing_is_final))) return never;]])

canary(same_path cluster/mesh/path_health.cpp
  [[score_ + (stalled ? stall_score : 1));]]
  [[score_ + (stalled ? stall_score : 1));
    if (canary(bug::same_path)) score_ = 0;]])

canary(path_forgotten cluster/mesh/path_health.cpp
  [[if (!is_failing()) return millis{0};]]
  [[if (!is_failing() || canary(bug::path_forgotten)) return millis{0};]])

# -- the mesh: addresses that change -------------------------------------------

canary(slow_redial cluster/mesh/membership.cpp
  [[retry_later(x, hurry ?]]
  [[retry_later(x, hurry && !canary(bug::slow_redial) ?]])

# -- drained presences for a node that starts ---------------------------------

canary(drained_offer cluster/gossip/drain_transfer.cpp
  [[if (is_wanted(slice) &&]]
  [[if (!canary(bug::drained_offer) && is_wanted(slice) &&]])

canary(drained_moved cluster/gossip/drain_transfer.cpp
  [[response.merged = merged_clocks(false);]]
  [[response.merged = merged_clocks(false);
    if (canary(bug::drained_moved)) response.moved.clear();]])

canary(drained_race crdt/view.cpp
  [[if (!joins_) return false;]]
  [[if (!joins_ || canary(bug::drained_race)) return false;]])

# -- claims, and requests to a key --------------------------------------------

canary(claim_seen cluster/gossip/claims.cpp
  [[std::max(e.wall_us, seen + 1)]]
  [[std::max(e.wall_us, canary(bug::claim_seen) ? 1 : seen + 1)]])

canary(claim_dropped cluster/gossip/claims.cpp
  [[seen = ctx_.st.highest_dropped_rank();]]
  [[seen = canary(bug::claim_dropped) ? 0 : ctx_.st.highest_dropped_rank();]])

canary(claim_shown cluster/gossip/claims.cpp
  [[if (p.up()) lowest]]
  [[if (p.up() && !canary(bug::claim_shown)) lowest]])

canary(claim_update crdt/store.cpp
  [[next.rank = p.table->rank_of(old);]]
  [[next.rank = canary(bug::claim_update) ? 0 : p.table->rank_of(old);]])

canary(claim_moved cluster/gossip/claims.cpp
  [[if (own == 0 || table.standing_of(rival)]]
  [[if (own == 0 || (canary(bug::claim_moved) && table.taken(own)) || table.standing_of(rival)]])

canary(claim_takeover crdt/view.cpp
  [[if (!loses &&]]
  [[if ((!loses || canary(bug::claim_takeover)) &&]])

canary(ask_winner cluster/gossip/asks.cpp
  [[preference(best) < preference(h)]]
  [[(!canary(bug::ask_winner) && preference(best) < preference(h))]])

canary(ask_unknown cluster/gossip/asks.cpp
  [[finish(number, node, ask_status::link_lost);]]
  [[finish(number, node, canary(bug::ask_unknown) ? ask_status::no_link : ask_status::link_lost);]])
