// False frames of a malicious member: well-formed, and sent on its own links. They must not affect
// the presences of any other node.
#include "cluster/gossip/lives.hpp"
#include "sim/world.hpp"

#include <algorithm>

namespace rollcall::sim {

using namespace cluster;

namespace {

crdt::birth birth_of(const fact& f) {
  return {f.dot, f.topic(), f.key(), f.who->actor, f.meta, f.ref, f.prev_ref};
}

} // namespace

/// Returns the life that the false frame is about: of a third node, or sometimes of the receiver.
const life* world::victim_of(int liar, int to, int s) {
  std::vector<int> all;
  for (int n = 0; n < size(); ++n)
    if (n != liar && running(n) && (n != to || r_.below(4) == 0)) all.push_back(n);
  if (all.empty()) return nullptr;
  return shard_at(all[r_.below(all.size())], s).own;
}

/// Adds a part that omits some or all living presences, and names some dead ones. It names none
/// that never existed, since the checks could not tell these from a bug.
void world::lying_part(frame& f, const life& victim, int kind) {
  const auto up_to = victim.clock + (kind == 4 ? r_.below(5) : 0);
  if (up_to == 0) return;
  crdt::part p;
  p.answer = {f.from, 1'000'000 + r_.below(8)};
  p.y = r_.below(4) == 0 ? 1 + r_.below(up_to) : up_to;
  const auto some = r_.below(3);
  std::set<identity_no> named;
  for (auto d = p.y; d > 0; --d) { // the newest of each identity
    const auto* x = victim.at(d);
    const bool lives = x && x->died == 0;
    if (!x || some == 0 || r_.below(lives ? 2 : 4) != 0 || !named.insert(x->no).second) continue;
    p.adds.push_back(birth_of(*x));
  }
  std::reverse(p.adds.begin(), p.adds.end());
  f.kind = frame_kind::state;
  f.at = answer_position{p.answer, 0, r_.below(2) == 0};
  f.deltas.push_back({victim.id, std::move(p)});
}

std::string world::a_lie(int n, int to, int s, int kind) {
  const auto* own = shard_at(n, s).own;
  const auto* victim = victim_of(n, to, s);
  frame f;
  f.from = own->id;
  if (!victim) return encode(f);
  crdt::range all; // claims that nothing lives in the victim's slice
  all.b = r_.below(2) == 0 ? ~std::uint64_t{0} : victim->clock + r_.below(4);
  switch (kind) {
  case 0: // a range of a slice that is not the sender's
    f.deltas.push_back({victim->id, all});
    break;
  case 1: // a range that names living presences as dead
    all.a = all.b = victim->clock + r_.below(3);
    for (auto* x : victim->alive)
      if (r_.below(2) == 0) all.dead.push_back(x->dot);
    f.deltas.push_back({victim->id, all});
    break;
  case 2: // clocks that no replica has
    f.clocks = {{victim->id, victim->clock + 1 + r_.below(100)},
                {{"nobody", {1, 2}}, 7},
                {{victim->id.name, {victim->id.inc.start_us + 1, 3}}, 9}};
    break;
  case 3:
  case 4: // parts that omit living presences, or reach past the owner's clock
    lying_part(f, *victim, kind);
    break;
  case 5: // a bye in the name of another node
    f.from = victim->id;
    f.kind = frame_kind::bye;
    break;
  case 6: // a range in the name of another node, or of a later life of it
    f.from = victim->id;
    if (r_.below(2) == 0) f.from.inc.start_us += 1 + r_.below(1000);
    f.deltas.push_back({f.from, all});
    f.clocks = {{f.from, all.b}};
    break;
  case 7: // clocks that name a later life of the receiver
    f.clocks = {
        {{host_at(to).name, {shard_at(to, s).own->id.inc.start_us + 1 + r_.below(1000), 1}}, 0}};
    if (r_.below(3) == 0) f.clocks[0].first.inc.start_us += 48 * hour_us;
    break;
  case 8: // a pull of everything, or one that claims clocks that no replica has
    f.kind = frame_kind::pull;
    f.clocks = {{shard_at(to, s).own->id, r_.below(2) == 0 ? 0 : 1'000'000}, {victim->id, 0}};
    break;
  default: // about itself: a clock that it never had, or a bye
    if (r_.below(2) == 0)
      f.kind = frame_kind::bye;
    else
      f.clocks = {{f.from, 1'000'000}};
  }
  return encode(f);
}

void world::lie(int n, int kind) {
  host_at(n).has_lied = true;
  if (!running(n) || paused(n)) return;
  for (int to = 0; to < size(); ++to) {
    if (to == n || !running(to)) continue;
    for (int s = 0; s < shards(); ++s) {
      auto l = std::make_shared<letter>();
      l->lie = true;
      l->bytes = std::make_shared<const std::string>(a_lie(n, to, s, kind));
      if (const auto f = decode(*l->bytes, options().limits).frame; f.kind != frame_kind::bye)
        l->sender = truth_at(s).find(f.from);
      if (l->sender && l->sender->id.name != host_at(n).name) l->sender = nullptr;
      send(n, to, s, l);
    }
  }
}

} // namespace rollcall::sim
