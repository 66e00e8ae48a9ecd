#include "cluster/mesh/names.hpp"

#include <algorithm>
#include <utility>

namespace rollcall::cluster::mesh {

namespace {

bool is_seed_address(const step_context& ctx, const std::string& text) {
  const auto where = parse_address(text);
  return where && std::ranges::any_of(ctx.peers.names, [&](const auto& entry) {
           const auto& [name, x] = entry;
           return x.seed && (name == *where || std::ranges::contains(x.addresses, *where));
         });
}

} // namespace

// -- the names of peers -------------------------------------------------------

void name_arbiter::link_up(const step_context& ctx, const named_life& peer) {
  contests_.erase(peer.name);
  if (peer.inc < ctx.config.inc || std::ranges::contains(rivals_, peer)
      || std::ranges::contains(lost_holders_, peer, &lost_holder::who))
    return; // It is no new process.
  for (auto& x : lost_holders_)
    if (x.who.name == peer.name && x.who.inc < peer.inc) x.is_replaced = true;
}

void name_arbiter::link_down(const step_context& ctx, named_life peer, link_end cause) {
  last_link_lost_ = ctx.now;
  if (ctx.config.islands_merge || is_graceful(cause)
      || std::ranges::contains(lost_holders_, peer, &lost_holder::who))
    return;
  if (lost_holders_.size() >= ctx.config.max_peers) lost_holders_.pop_front();
  lost_holders_.push_back({std::move(peer)});
}

bool name_arbiter::is_witness_of(const named_life& peer) const {
  const auto i = std::ranges::find(lost_holders_, peer, &lost_holder::who);
  return i != lost_holders_.end() && i->is_replaced;
}

contest_result name_arbiter::finish(contest_map::iterator i) {
  return std::move(contests_.extract(i).mapped().state);
}

name_arbiter::maybe_result name_arbiter::on_claim(const step_context& ctx, channel_id holder,
                                                  name_claim claim) {
  const auto name = claim.hello.node;
  if (const auto i = contests_.find(name); i != contests_.end())
    return replace_claim(ctx, i, std::move(claim));

  contest fresh;
  fresh.nonce = ctx.random.next();
  fresh.deadline = ctx.now + ctx.config.times.probe;
  fresh.claimant_may_win = claim.hello.has_links() && claim.hello.inc < ctx.peer_on(holder).inc;
  fresh.needs_witness = !ctx.config.islands_merge && !is_witness_of({name, claim.hello.inc});
  fresh.holder_inc = ctx.peer_on(holder).inc;
  if (fresh.claimant_may_win && fresh.needs_witness && is_seed_address(ctx, claim.hello.address))
    for (const auto& [channel, other] : ctx.links)
      if (is_seed_address(ctx, ctx.peer_on(channel).told_address)) fresh.seeds.insert(channel);
  while (rivals_.size() > ctx.config.max_peers) rivals_.pop_front(); // `on_pong` adds one.
  if (fresh.claimant_may_win)
    for (const auto& [channel, other] : ctx.links)
      if (channel != holder && channel != claim.channel)
        ctx.out.emit(send{channel, pack_life(packet_kind::ask_life, {name, claim.hello.inc})});
  ctx.out.emit(send{holder, pack_number(packet_kind::ping, fresh.nonce)});
  fresh.state = {holder, std::move(claim)};
  contests_.emplace(name, std::move(fresh));
  return {};
}

/// A second claim joins the running contest, and takes the place of the first.
name_arbiter::maybe_result name_arbiter::replace_claim(const step_context& ctx,
                                                       contest_map::iterator i, name_claim claim) {
  auto& running = i->second;
  auto& state = running.state;
  if (state.claim.channel != claim.channel) ctx.out.emit(forget{state.claim.channel});
  // Peers were asked to vouch for the first claimant only.
  running.claimant_may_win = running.claimant_may_win && state.claim.hello.inc == claim.hello.inc;
  state.claimant_vouched = state.claimant_vouched && running.claimant_may_win;
  state.claim = std::move(claim);
  if (state.holder_responded && !running.claimant_may_win) return finish(i);
  return {};
}

name_arbiter::maybe_result name_arbiter::on_pong(const std::string& name, channel_id channel,
                                                 std::uint64_t nonce) {
  const auto i = contests_.find(name);
  if (i == contests_.end() || i->second.state.holder != channel || i->second.nonce != nonce)
    return {};
  i->second.state.holder_responded = true;
  const auto& claimant = i->second.state.claim.hello;
  if (named_life younger{name, std::max(claimant.inc, i->second.holder_inc)};
      i->second.needs_witness && claimant.has_links() && !std::ranges::contains(rivals_, younger))
    rivals_.push_back(std::move(younger));
  if (!i->second.claimant_may_win || i->second.state.claimant_vouched) return finish(i);
  return {};
}

void name_arbiter::on_vouch_request(const step_context& ctx, channel_id channel,
                                    const named_life& asked) const {
  const auto* known = ctx.peers.find(asked.name);
  if (known != nullptr && known->link != 0 && known->link != channel && known->inc == asked.inc)
    ctx.out.emit(
        send{channel,
             pack_life(is_witness_of(asked) ? packet_kind::testify : packet_kind::vouch, asked)});
}

name_arbiter::maybe_result name_arbiter::on_vouch(channel_id channel, const named_life& vouched,
                                                  bool from_witness) {
  const auto i = contests_.find(vouched.name);
  if (i == contests_.end() || !i->second.claimant_may_win) return {};
  from_witness = from_witness || i->second.seeds.contains(channel);
  if (i->second.needs_witness && !from_witness) return {};
  auto& state = i->second.state;
  if (state.claim.hello.inc != vouched.inc) return {};
  if (channel == state.holder || channel == state.claim.channel) return {};
  state.claimant_vouched = true;
  if (state.holder_responded) return finish(i);
  return {};
}

name_arbiter::maybe_result name_arbiter::on_holder_left(const std::string& name) {
  const auto i = contests_.find(name);
  if (i == contests_.end()) return {};
  i->second.state.holder_responded = false;
  return finish(i);
}

std::vector<contest_result> name_arbiter::on_channel_lost(channel_id channel) {
  std::vector<contest_result> results;
  for (auto next = contests_.begin(); next != contests_.end();) {
    const auto i = next++;
    auto& state = i->second.state;
    if (state.claim.channel == channel) {
      contests_.erase(i);
    } else if (state.holder == channel) {
      state.holder_responded = false;
      results.push_back(finish(i));
    }
  }
  return results;
}

name_arbiter::maybe_result name_arbiter::take_expired(instant now) {
  const auto i = std::find_if(contests_.begin(), contests_.end(),
                              [&](const auto& entry) { return entry.second.deadline <= now; });
  if (i == contests_.end()) return {};
  return finish(i);
}

// -- this node's own name -----------------------------------------------------

bool name_arbiter::on_own_name_rejected(const step_context& ctx, const refusal& rejection) {
  // Links that broke a moment ago get as much time to come back as a ping gets.
  const auto timeout = ctx.config.times.probe;
  const bool had_links = last_link_lost_ && ctx.now - *last_link_lost_ < timeout;
  if (ctx.links.empty() && !had_links) {
    // If neither incarnation has links, the older one keeps the name.
    const bool lost = rejection.has_links || rejection.incumbent < ctx.config.inc;
    if (lost) probe_.reset();
    return lost;
  }
  if (probe_) return false;
  probe_ = own_name_probe{rejection, ctx.now, ctx.now + timeout};
  for (const auto& [channel, other] : ctx.links)
    ctx.out.emit(send{channel, pack_number(packet_kind::ping, ctx.random.next())});
  return false;
}

std::optional<refusal> name_arbiter::take_lost_name(const step_context& ctx) {
  if (!probe_ || probe_->deadline > ctx.now) return {};
  auto finished = std::move(*probe_);
  probe_.reset();
  if (ctx.liveness.has_activity_after(finished.start)) return {};
  return std::move(finished.rejection);
}

// -- time ---------------------------------------------------------------------

void name_arbiter::discount_pause(millis pause) noexcept {
  for (auto& [name, running] : contests_) running.deadline += pause;
  if (!probe_) return;
  probe_->start += pause;
  probe_->deadline += pause;
}

instant name_arbiter::next_due() const noexcept {
  auto first = probe_ ? probe_->deadline : instant::max();
  for (const auto& [name, running] : contests_) first = std::min(first, running.deadline);
  return first;
}

} // namespace rollcall::cluster::mesh
