// Decides which incarnation keeps a node name.
//
// A name belongs to the incarnation that has the link. If another one claims the name, the holder
// is pinged. A holder that does not respond is dropped. A holder that responds keeps the name, and
// the claimant is rejected with `name_in_use`.
//
// When two partitions merge, both may have a connected incarnation of one name. The older one then
// wins, provided that another peer vouches for it by having a link to it. The claimant's own word
// is not enough. A node that is rejected and has no working link has lost its name.
//
// If the cluster's name does not tell it from others, the claimant may belong to an unrelated
// cluster. It then wins only if it is known to belong to this one: both it and its voucher are at
// the addresses of seeds, or this node or the voucher is a *witness*. A witness has had a link to
// the claimant, and was already running when the claimant's replacement started. A process that
// this node has seen running beside its namesake is a *rival*, and never counts as a replacement.
//
// The arbiter only sends pings and questions. `membership` applies its results to the links.
//
// Pure. Thread-safety: none.
#pragma once

#include "cluster/mesh/context.hpp"
#include "cluster/wire/packet.hpp"

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

namespace rollcall::cluster::mesh {

/// A hello whose name already has a link to another incarnation.
struct name_claim {
  channel_id channel = 0;
  cluster::hello hello;
  bool is_welcome = false; ///< The hello is the response to one of ours.
  std::string via;         ///< The relay of the channel; empty if it is direct.
};

struct contest_result {
  channel_id holder = 0;
  name_claim claim;
  bool holder_responded = false;
  bool claimant_vouched = false;
};

class name_arbiter {
public:
  using maybe_result = std::optional<contest_result>;

  // -- the names of peers. Each result is returned once, when its contest is decided.
  maybe_result on_claim(const step_context&, channel_id holder, name_claim);
  maybe_result on_pong(const std::string& name, channel_id, std::uint64_t nonce);
  maybe_result on_vouch(channel_id, const named_life&, bool from_witness);
  maybe_result on_holder_left(const std::string& name);
  std::vector<contest_result> on_channel_lost(channel_id);
  /// Ends one contest whose time is up. Call it until it returns nothing.
  maybe_result take_expired(instant now);
  /// Vouches for an incarnation if this node has a link to it.
  void on_vouch_request(const step_context&, channel_id, const named_life&) const;

  // -- this node's own name
  /// A peer has rejected our name. Returns true if the name is lost at once.
  bool on_own_name_rejected(const step_context&, const refusal&);
  /// Returns the rejection once it is clear that none of our links works.
  std::optional<refusal> take_lost_name(const step_context&);

  void link_up(const step_context&, const named_life&);
  void link_down(const step_context&, named_life, link_end);
  /// The driver was blocked for `pause`, so all deadlines move.
  void discount_pause(millis pause) noexcept;
  instant next_due() const noexcept;

private:
  struct contest {
    contest_result state;
    std::uint64_t nonce = 0; ///< The number in the ping to the holder.
    instant deadline{0};
    bool claimant_may_win = false; ///< A voucher lets it win, even if the holder responds.
    bool needs_witness = false;    ///< Nothing here shows that the claimant is of this cluster.
    incarnation holder_inc{};
    std::set<channel_id> seeds; ///< If the claimant is a seed, these count as witnesses.
  };
  using contest_map = std::map<std::string, contest>;

  /// Our name was rejected although we seem to have links, so they are being pinged.
  struct own_name_probe {
    refusal rejection;
    instant start;
    instant deadline;
  };

  /// An incarnation whose link has ended without its shutdown, so it may still be running.
  struct lost_holder {
    named_life who;
    bool is_replaced = false; ///< Its name has gone to a process that is younger than this node.
  };

  bool is_witness_of(const named_life&) const;
  contest_result finish(contest_map::iterator);
  maybe_result replace_claim(const step_context&, contest_map::iterator, name_claim);

  contest_map contests_;                 ///< By name.
  std::deque<lost_holder> lost_holders_; ///< The latest `max_peers`; empty if `islands_merge`.
  std::deque<named_life> rivals_;        ///< It keeps about the latest `max_peers`.
  std::optional<own_name_probe> probe_;
  std::optional<instant> last_link_lost_;
};

} // namespace rollcall::cluster::mesh
