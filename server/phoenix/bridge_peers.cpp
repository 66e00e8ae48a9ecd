// What the bridge knows of each replica of Phoenix.
#include "phoenix/bridge.hpp"

#include "phoenix/meta_terms.hpp"

#include <algorithm>

namespace rollcall::phoenix {

namespace {

constexpr int most_repeats = 5; ///< after which the time between two requests stays the same

rejection rejection_of(const tracked& v, const char* why) {
  const auto text = [](const term& x) {
    return x.is(term::kind::binary) ? x.text.substr(0, limit::name_bytes) : to_text(x);
  };
  return {text(v.topic), text(v.key), why};
}

} // namespace

/// Handles a sign of life of a replica. Returns null if it is from an older life, or from an
/// unknown one that is about to leave. The clock of a host may go back, so an earlier vsn is an
/// older life only while the later one is up.
bridge::peer* bridge::hear(std::size_t number, const message& m, instant now, bridge_actions& out) {
  auto& peers = shards_[number].peers;
  shards_[number].heard = true;
  shards_[number].open.erase(m.from.name);
  auto x = peers.find(m.from.name);
  if (x != peers.end() && x->second.slice.who().vsn != m.from.vsn) {
    if (m.from.vsn < x->second.slice.who().vsn && x->second.up) return nullptr;
    lose(number, x->second, out);
    peers.erase(x);
    x = peers.end();
  }
  if (x == peers.end()) {
    if (m.what == message::kind::permdown) return nullptr;
    if (!has_room(shards_[number])) {
      ++counters_.over_limit;
      return nullptr;
    }
    x = peers.emplace(m.from.name, peer(m.from)).first;
  }
  auto& p = x->second;
  p.heard = now;
  if (!p.up && m.what != message::kind::permdown) {
    p.up = true;
    out.up.push_back(m.from);
    // Perhaps it only had nothing to send for a long time. A request is answered anyway.
    const auto& own = shards_[number].own;
    const bool with_state =
        m.what != message::kind::transfer_req && clock_of(m, options_.self) != own.flushed();
    greet(number, p, with_state, out);
    // A shard is silent while it collects a large state, and may be down when that comes. Another
    // request would silence it again.
    if (m.part.what != own_part::form::full) ask(number, p, now, out);
  }
  return &p;
}

/// Forgets a replica that is down, to make room for another.
bool bridge::has_room(shard& s) {
  if (s.peers.size() < limit::replicas) return true;
  const auto down =
      std::find_if(s.peers.begin(), s.peers.end(), [](const auto& x) { return !x.second.up; });
  if (down == s.peers.end()) return false;
  s.peers.erase(down);
  return true;
}

/// Ignores requests that come too often. An answer contains all our presences, and Phoenix asks at
/// most once in its broadcast period, so a replica that asks more often is faulty or hostile.
void bridge::answer(std::size_t number, peer& p, const term& ref, instant now,
                    bridge_actions& out) {
  if (p.answered && now - *p.answered < options_.broadcast_period / 2) return;
  p.answered = now;
  send_state(number, p, ref, out);
}

/// Phoenix keeps requesting a large state while that state is on its way.
void bridge::send_state(std::size_t number, peer& p, const term& ref, bridge_actions& out) {
  if (p.state_in_flight != 0) return;
  p.state_in_flight = ++counters_.states_sent;
  const auto& node = p.slice.who().name;
  send(number, node, write_transfer_ack(options_.self, ref, shards_[number].own.full()), out,
       traffic::state);
  send_echo(node, {number, p.state_in_flight, echo::kind::state}, out);
}

void bridge::take_part(std::size_t number, peer& p, own_part&& part,
                       std::optional<std::uint64_t> clock, instant now, bridge_actions& out) {
  const bool full = part.what == own_part::form::full, first = !p.slice.has_more();
  const bool complete = p.slice.take(std::move(part));
  if (full && complete) p.waits = false;
  if (first && !still_leaves(number, p.slice.who().name)) merge_piece(number, p, out);
  // Phoenix may need half a minute to collect a large state, and more for each repeated request.
  if ((!complete || (clock && *clock > p.slice.known())) && !p.waits) ask(number, p, now, out);
}

void bridge::merge_piece(std::size_t number, peer& p, bridge_actions& out) {
  const auto size = p.slice.size(), lacked = p.slice.lacking();
  const auto others = std::min(held_ - size, options_.max_presences);
  const auto on_full = [&](const tracked& v) {
    out.rejected.push_back(
        rejection_of(v, "the bridge is full: copy fewer topics with --from-phoenix"));
  };
  p.slice.merge(limit::piece, {options_.max_presences - others,
                               [&](const tracked& v) { return wants(v, out); }, next_id_,
                               out.mirror, counters_.unreadable, on_full});
  held_ += p.slice.size() - size;
  shards_[number].held += p.slice.size() - size;
  counters_.over_limit += p.slice.lacking() - lacked;
}

bool bridge::wants(const tracked& v, bridge_actions& out) {
  std::uint64_t printed = 0; // it is counted where it is shown
  if (!options_.from.passes(read_text(v.topic, printed))) return false;
  if (is_smaller(v.topic, limit::name_bytes) && is_smaller(v.key, limit::name_bytes)
      && is_smaller(v.meta, limit::meta_bytes))
    return true;
  ++counters_.refused;
  out.rejected.push_back(
      rejection_of(v, "the topic, key or meta is too large: shorten it in the application"));
  return false;
}

/// Sends a replica that has just come up all our presences: first a heartbeat, so that it takes us
/// for up.
void bridge::greet(std::size_t number, peer& p, bool with_state, bridge_actions& out) {
  beat(number, p.slice.who().name, out);
  if (with_state && shards_[number].own.clock() != 0) send_state(number, p, next_ref(), out);
}

void bridge::ask(std::size_t number, peer& p, instant now, bridge_actions& out) {
  ++counters_.state_requests;
  p.repeats = p.waits ? std::min(p.repeats + 1, most_repeats) : 0;
  p.waits = true;
  p.asked = now;
  const auto& who = p.slice.who();
  send(number, who.name, write_transfer_req(options_.self, next_ref(), who), out);
}

/// Its presences leave. If it comes back, it is asked for its full state.
void bridge::lose(std::size_t number, peer& p, bridge_actions& out) {
  if (!p.up) return;
  p.up = false;
  p.waits = false;
  held_ -= p.slice.size();
  shards_[number].held -= p.slice.size();
  for (auto& some : p.slice.clear())
    leaving_.push_back({number, p.slice.who().name, std::move(some)});
  leave_piece(out);
  out.down.push_back(p.slice.who());
}

/// The presences of the smallest replica leave first: few do not wait for many.
void bridge::leave_piece(bridge_actions& out) {
  for (auto most = limit::piece; most != 0 && !leaving_.empty();) {
    const auto x = std::min_element(
        leaving_.begin(), leaving_.end(),
        [](const departure& a, const departure& b) { return a.left.size() < b.left.size(); });
    for (; most != 0 && !x->left.empty(); --most) {
      out.mirror.push_back({mirror_change::kind::leave, x->left.begin()->second.id});
      x->left.erase(x->left.begin());
    }
    if (!x->left.empty()) return;
    const auto number = x->shard;
    const auto node = std::move(x->node);
    leaving_.erase(x);
    const auto next = shards_[number].peers.find(node);
    if (next != shards_[number].peers.end() && !still_leaves(number, node))
      merge_piece(number, next->second, out);
  }
}

/// Returns true while presences of that replica are shown that it has lost. Those of its next life
/// wait: else many would be shown twice.
bool bridge::still_leaves(std::size_t number, const std::string& node) const {
  return std::any_of(leaving_.begin(), leaving_.end(), [&](const departure& x) {
    return x.shard == number && x.node == node;
  });
}

} // namespace rollcall::phoenix
