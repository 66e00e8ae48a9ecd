#include "cluster/mesh/reports.hpp"

#include "cluster/mesh/warnings.hpp"

#include <tuple>

namespace rollcall::cluster::mesh {

namespace {

bool is_only_ours(const step_context& ctx, const name_entry& x) {
  const auto was_ours = [&](const address& a) { return ctx.peers.was_ours(a); };
  return !x.addresses.empty() && std::ranges::all_of(x.addresses, was_ours);
}

std::string describe_seed(const step_context& ctx, const name_entry& x) {
  if (!x.answered) return x.reason.empty() ? "not looked up yet" : x.reason;
  if (!x.reason.empty())
    return x.reason + "; previously it resolved to " + list_addresses(x.addresses);
  if (is_only_ours(ctx, x))
    return "it resolves to this node alone (" + list_addresses(x.addresses)
           + "); the lookup will be repeated";
  return "it resolves to " + list_addresses(x.addresses);
}

} // namespace

std::vector<cluster_peer> report_peers(const step_context& ctx) {
  std::vector<cluster_peer> result;
  for (const auto& [key, x] : ctx.peers.all()) {
    const auto where = ctx.peers.target(x, ctx.now);
    if (x.name.empty() && (!where || ctx.peers.was_ours(*where))) continue; // our own address
    cluster_peer v;
    v.name = x.name;
    v.address = x.link != 0 || !where ? x.told_address : to_string(*where);
    if (v.address.empty() && !x.places.empty()) v.address = to_string(x.places.front().where);
    v.state = x.link != 0                                 ? peer_state::up
              : x.greeted != 0                            ? peer_state::handshaking
              : x.dial != 0                               ? peer_state::dialing
              : !where && ctx.peers.name_of(x) != nullptr ? peer_state::looking_up
                                                          : peer_state::waiting;
    if (x.link == 0 || !x.via.empty()) v.reason = x.reason;
    if (x.link == 0) v.code = x.why;
    if (!x.faults.empty()) v.warning = x.faults.begin()->second;
    if (x.path.is_blamed() && v.warning.empty()
        && (x.link == 0 || !x.via.empty()
            || ctx.now - x.up_since < ctx.config.times.min_path_backoff))
      v.warning = describe_failing_path(ctx.config, x);
    v.version = x.release;
    v.via = x.via;
    result.push_back(std::move(v));
  }
  for (const auto& [name, x] : ctx.peers.names) {
    if (!x.seed || is_numeric(name.host)) continue;
    if (ctx.has_link(x)) continue; // its addresses without a link are listed above
    // All nodes may share one list of seeds. Our own name in it is no problem once we have a link.
    if (!ctx.links.empty() && is_only_ours(ctx, x)) continue;
    const auto state = x.asked != 0 && !x.late ? peer_state::looking_up : peer_state::waiting;
    result.push_back({{}, to_string(name), state, describe_seed(ctx, x), {}, {}});
  }
  std::sort(result.begin(), result.end(), [](const cluster_peer& a, const cluster_peer& b) {
    return std::tie(a.name, a.address) < std::tie(b.name, b.address);
  });
  return result;
}

/// A seed that is this node has its advertised address, however it was spelled.
std::vector<peer_contact> report_contacts(const step_context& ctx, const peer_exchange& exchange,
                                          bool knows_members) {
  const auto is_unresolved = [&](const peer& x) {
    const auto* name = ctx.peers.name_of(x);
    return name != nullptr && ctx.peers.names.contains(*name)
           && !ctx.peers.names.at(*name).reason.empty() && !ctx.peers.target(x, ctx.now);
  };
  // This node is a seed. If it has restarted, its peers are about to dial it.
  peer_contact self{{}, ctx.config.address, contact_state::unreachable, "it is this node"};
  self.is_self = true;
  std::vector<peer_contact> result;
  if (ctx.config.is_own_seed) result.push_back(self);
  for (const auto& [key, x] : ctx.peers.all()) {
    auto where = ctx.peers.target(x, ctx.now);
    if (!where && x.has_responded && !x.places.empty()) where = x.places.front().where;
    if (x.name.empty() && !where) {
      result.push_back(self);
      continue;
    }
    auto& v = result.emplace_back(peer_contact{x.name, where ? to_string(*where) : x.told_address,
                                               x.contact, x.reason, ctx.now - x.heard_of});
    if (x.name.empty() && ctx.peers.was_ours(*where) && !x.has_responded)
      v.address = ctx.config.address;
    // An attempt that has lost a race shows that the peer runs.
    if (x.may_have_left && (x.next_place > x.races || is_unresolved(x)))
      v.state = contact_state::left;
    v.has_responded = x.link == 0 && x.has_responded;
    v.is_port_closed = x.link == 0 && x.is_port_closed;
    if (x.link == 0) continue;
    v.may_lack_members = !knows_members;
    const auto& theirs = ctx.links.at(x.link).trackers;
    v.state = contact_state::linked;
    v.absent_for = millis{0};
    v.shares_no_tracker = shares_no_tracker(ctx.trackers, theirs);
    for (const auto& tracker : theirs) v.trackers.push_back(tracker.name);
    v.missing_trackers = exchange.missing_trackers(x.link);
  }
  for (const auto& [name, x] : ctx.peers.names) {
    if (!x.seed || is_numeric(name.host)) continue;
    const bool tried = x.answered || !x.reason.empty();
    result.push_back({{},
                      is_only_ours(ctx, x) ? ctx.config.address : to_string(name),
                      tried ? contact_state::unreachable : contact_state::untried});
  }
  return result;
}

} // namespace rollcall::cluster::mesh
