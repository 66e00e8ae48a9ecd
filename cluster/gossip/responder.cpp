#include "cluster/gossip/responder.hpp"

#include <algorithm>
#include <utility>

namespace rollcall::cluster {

void responder::on_pull(peer& p, const frame& f) {
  if (!p.link.up) return;
  if (p.answered.is_in_transit(f.read_proof, ctx_.now)) { // rule "in_transit"
    // A few repeated pulls are normal on a slow link, and are no reason for an alert.
    if (p.answered.count_repeat() > answer_window::max_unread) ++ctx_.stats.pulls_dropped;
    return;
  }
  if (!p.answered.may_answer(f.read_proof, ctx_.peer_window, ctx_.now, ctx_.opt.broadcast_period)) {
    ++ctx_.stats.pulls_dropped;
    return;
  }
  p.pace.record_pull(f.read_proof, ctx_.now);
  const crdt::piece_size size{
      ctx_.cutting.max_frame_presences,
      std::min(ctx_.cutting.max_frame_bytes, p.pace.limit())}; // rule "pace"
  frame reply;
  reply.kind = frame_kind::state;
  reply.from = ctx_.st.self();
  const bool goes_on = f.at && p.reply && p.reply->id() == f.at->answer
                       && p.reply->cut(f.at->k, ctx_.st, size, reply, ctx_.now);
  // The peer continues an answer that a later one has replaced, of which only the first
  // frame was given: give that frame again instead of a third answer. Otherwise two
  // answers could replace each other for ever.
  const bool again = !goes_on && f.at && p.reply && crdt::begun_after(p.reply->id(), f.at->answer)
                     && p.reply->cut(0, ctx_.st, size, reply, ctx_.now);
  if (!goes_on && !again) {
    // A pull that does not name us gets an empty answer: only the owner answers for its slice.
    const auto* clock = find_clock(f.clocks, ctx_.st.self());
    p.reply.emplace(ctx_.next_answer_id(), ctx_.st, clock ? *clock : ctx_.st.clock());
    if (!p.reply->cut(0, ctx_.st, size, reply, ctx_.now)) return p.reply.reset();
  }
  reply.read_proof = ctx_.box.unforeseen();
  const auto bytes = outbox::pack(reply);
  p.pace.record_frame(
      {p.reply->last_limit(), bytes->size(), reply.read_proof, reply.at->last, ctx_.now});
  const bool is_slow = p.pace.is_slow(bytes->size());
  p.reply->sent(bytes->size(), is_slow);
  ctx_.deadlines.set_no_later_than(due::answer, p.reply->expires_at(ctx_.opt.broadcast_period));
  p.answered.sent(bytes->size(), reply.read_proof, is_slow, ctx_.now);
  ctx_.box.send(f.from.name, frame_kind::state, bytes);
}

/// Gives up answers that were not continued for long.
void responder::give_up_answers() {
  if (!ctx_.deadlines.take_if_due(due::answer, ctx_.now)) return;
  for (auto& [name, p] : ctx_.peers) {
    if (!p.reply) continue;
    const auto end = p.reply->expires_at(ctx_.opt.broadcast_period);
    if (ctx_.now > end)
      p.reply.reset();
    else
      ctx_.deadlines.set_no_later_than(due::answer, end);
  }
}

} // namespace rollcall::cluster
