#include "cluster/gossip/puller.hpp"

#include <algorithm>
#include <cassert>
#include <utility>

namespace rollcall::cluster {

bool puller::lacks(const peer& p) const {
  if (!p.up()) return false;
  const auto& copy = *p.life->copy;
  return p.life->announced_clock > copy.prefix || !copy.beyond.empty() || p.life->is_unannounced;
}

bool puller::is_catching_up(const peer& p) const {
  return lacks(p) || (p.up() && !p.life->copy->is_whole());
}

std::size_t puller::count_gaps() const {
  return static_cast<std::size_t>(
      std::count_if(ctx_.peers.begin(), ctx_.peers.end(),
                    [this](const auto& x) { return is_catching_up(x.second); }));
}

void puller::count_gap(peer& p) {
  const bool open = is_catching_up(p);
  if (!open && p.up()) p.life->fresh.close_gap();
  if (p.life) p.life->fresh.record_copy(p.life->copy->whole_at, open, ctx_.now);
  if (p.gap == open) return;
  p.gap = !p.gap;
  p.gap ? ++gaps_ : --gaps_;
}

void puller::hear_clock(peer& p, crdt::clock_value clock) {
  if (!std::exchange(p.life->is_unannounced, false) && clock <= p.life->announced_clock) return;
  p.life->announced_clock = clock;
  count_gap(p);
}

void puller::pull_gaps() {
  // Rule "recheck": each tick looks at gaps that are still open.
  assert(gaps_ == count_gaps());
  if (gaps_ > 0)
    for (auto& [name, p] : ctx_.peers.in_order())
      if (lacks(p)) pull(p);
}

bool puller::may_pull(const peer& p) const {
  if (!p.link.up || !p.up() || p.pending || !p.pull.may_ask(ctx_.now, ctx_.opt.broadcast_period))
    return false;
  // Rule "patient": a second answer would take as long as the first, and delay it.
  return !p.link.may_be_receiving(ctx_.now)
         || !p.pull.may_be_in_transit(ctx_.now, ctx_.opt.pool_size);
}

void puller::pull(peer& p) {
  if (may_pull(p)) ask(p, std::nullopt); // from the start
}

void puller::ask(peer& p, std::optional<answer_position> at) {
  if (!p.link.up) return p.pull.abandon();
  p.pull.asked(ctx_.now, at);
  ++ctx_.stats.pulls;
  frame f;
  f.kind = frame_kind::pull;
  f.from = ctx_.st.self();
  f.clocks = {sender_.own_clock(), {p.life->id, p.life->copy->prefix}};
  f.at = std::move(at);
  f.read_proof = p.pull.read();
  f.drained_offers = sender_.drained_offers(p);
  ctx_.box.send(p.life->id.name, f);
}

} // namespace rollcall::cluster
