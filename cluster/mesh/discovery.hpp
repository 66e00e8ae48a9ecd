// How a node that starts and the nodes that stayed up find each other.
//
// A node that stayed up dials its missing seeds every `redial`, because their own seeds may not
// name it. It also dials its former peers, unless it has a live seed, where they learn of it. So a
// seed knows all members `discovery` after its start, and any other node knows them when a seed
// does. A node has *joined* once it also has a link to each, or has tried for `alone_after`. Its
// list of members then ends the wait of a new peer at once.
#pragma once

#include "cluster/mesh/dials.hpp"

#include <set>

namespace rollcall::cluster::mesh {

class peer_discovery {
public:
  peer_discovery(const step_context& ctx, dial_planner& planner) : ctx_(ctx), planner_(planner) {}

  hello with_discovery(hello) const;
  void link_up(channel_id, const hello&, bool welcome);
  void link_down(channel_id, link_end); ///< Call it while the link still exists.
  void on_members(channel_id channel) {
    if (lists_all_members_.contains(channel)) know_members_by(ctx_.now);
  }
  bool knows_members() const noexcept { return ctx_.now >= members_known_at_; }
  void finish_step() { joined_ = joined_ || (knows_members() && !awaits_members()); }

  instant limit_pauses(); ///< Returns when the next tick is needed.
  void note_departure(const hello::member&);
  void note_failure(const attempt& by, errc code) {
    if (code != errc::unreachable) departed_.erase(by.explores); // A stranger is there.
  }
  void recall_departed();

  millis balancer_pause() const;
  void explore_soon() noexcept { explore_at_ = ctx_.now; }
  void explore_balancers();

private:
  struct departure {
    instant left_at, dial_at;
  };

  bool awaits_members() const;
  void know_members_by(instant x) { members_known_at_ = std::min(members_known_at_, x); }
  std::optional<instant> seed_heard_at() const;
  void expire_departed(std::optional<instant> seed_heard);
  bool advertises(const peer&, const address&) const;
  void explore(const address& where, const address& known_as, dial_class);

  const step_context& ctx_;
  dial_planner& planner_;
  instant started_ = ctx_.now;
  bool joined_ = ctx_.config.seeds.empty() && !ctx_.config.is_own_seed;
  /// From then on this node knows all members. It is open until the first link.
  instant members_known_at_ = joined_ ? ctx_.now : instant::max();
  instant explore_at_ = instant::max();
  std::map<address, departure> departed_;  ///< by the address that the peer advertised
  std::set<channel_id> lists_all_members_; ///< These peers knew the whole cluster at link-up.
};

} // namespace rollcall::cluster::mesh
