// The membership machine: decides which nodes belong to the cluster, whom to dial, and which
// links are up.
//
//     for (auto& todo : mesh.step(event, now)) carry_out(todo);   // in order
//
// A single seed is enough for a full mesh: two nodes that meet compare digests of the members
// that they know and list those that differ, and each node tells its peers of newcomers. In each
// pair of nodes the one with the smaller name dials. The other one dials as well, but later: a
// seed's name is not known before the first contact, and a peer may not know us, or may be unable
// to reach us. There is at most one link for each name, whichever side dialed. Failed attempts are
// repeated with backoff and jitter: for ever to addresses of seeds, else for `forget_after`.
//
// A *seed* is a host name and a port. The name may have any number of addresses, and each is
// dialed. The name is looked up again for ever, since its addresses may change, and at first
// may be only our own.
//
// A *channel* is the number that the shell gives a remote endpoint in one life. It stays the
// same however the endpoint was reached, and is not used again after the endpoint was lost.
// The machine identifies the senders of packets by it.
//
// This class keeps the members and the links. Three machines of their own decide when a link is
// dead (liveness.hpp), which incarnation keeps a name (names.hpp), and how to reach a peer through
// a third node (relays.hpp).
//
// No CAF, no IO, no clock: time and the seed of the jitter are passed in, and the same events
// give the same actions. Thread-safety: none; one call at a time.
#pragma once

#include "base/instant.hpp"
#include "base/peer_contact.hpp"
#include "cluster/mesh/actions.hpp"
#include "cluster/mesh/context.hpp"
#include "cluster/mesh/liveness.hpp"
#include "cluster/mesh/names.hpp"
#include "cluster/mesh/options.hpp"
#include "cluster/mesh/peers.hpp"
#include "cluster/mesh/relays.hpp"
#include "cluster/wire/hello.hpp"
#include "cluster/wire/packet.hpp"
#include "rollcall/cluster_state.hpp"
#include "rollcall/errc.hpp"

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace rollcall::cluster::mesh {

class membership {
public:
  membership(options, instant start);

  actions step(const event&, instant now);

  /// Returns when a `tick` is due. Call it after each step, which may make it earlier. If
  /// nothing else is due, it is the time of the next sign of life, so an idle node sleeps.
  instant next_tick() const noexcept { return tick_expected_; }
  /// When a pause of this process has ended that peers may have noticed.
  instant resumed_at_ = instant::min();

  /// Notes that something was received over this channel. Cheap: call it for each frame.
  /// Returns false if the channel has no link: drop what was received.
  bool heard(channel_id channel, instant now) noexcept {
    return liveness_.record_activity(channel, now);
  }

  /// Returns the channel of the link to that node; 0 if there is none.
  channel_id link_to(std::string_view node) const noexcept;
  /// Returns the life that has, or had, the link; zero if none is known.
  incarnation life_of(std::string_view node) const noexcept;
  /// Returns the node at the other end of the link; empty if there is none.
  std::string_view node_of(channel_id) const noexcept;
  /// Returns the peer at that IP address that is relaying a new connection to us; empty if there is
  /// none.
  std::string_view relay_on_host(std::string_view host);

  std::vector<cluster_peer> peers() const; ///< by name, then address
  std::vector<peer_contact> contacts() const; ///< the same peers, for the readiness check
  std::size_t links() const noexcept { return links_.size(); }
  /// Returns `sum` plus the counters of the machine: links, dials, refused handshakes, and
  /// unreadable packets (`dropped_unknown`).
  cluster_stats stats(cluster_stats sum = {}) const noexcept;
  bool ended() const noexcept { return ended_; }

private:
  /// A hello was sent after a successful dial; a welcome or a refusal must follow.
  struct greeting {
    attempt by;
    instant until;
    bool tell_trackers = false; ///< they have changed since the hello
    std::vector<hello::member> tell_members{}; ///< the newcomers since the hello
  };

  struct departure {
    instant left_at, dial_at;
  };

  // membership.cpp: the event loop, time
  void on_tick();
  void absorb_lateness();
  millis forget_after() const;
  instant earliest_need();
  step_context context();
  void notice(peer*, std::string node, std::string address, errc, std::string message);
  void emit(action x) { out_.emit(std::move(x)); }

  // packets
  void on_packet(const received&);
  void on_ping(channel_id, std::uint64_t nonce);
  void on_relay_packet(channel_id, packet_kind, const passage_note&);

  // hello and welcome
  void on_hello(channel_id, hello, bool welcome, std::string via);
  refusal check(const hello&) const;
  void establish(channel_id, const hello&, bool welcome, std::string via);
  void settle_greeting(channel_id, peer& found);
  void compare(channel_id, const hello&);

  // members.cpp: peer exchange
  hello own_hello() const { return make_hello(options_, trackers_, links_.size()); }
  static std::string known_address(const peer&);
  hello::knowledge digest_without(std::string_view whom, std::size_t buckets) const;
  hello hello_to(std::string_view whom, std::size_t buckets) const;
  void list_members(hello&, std::string_view whom, const std::vector<std::uint16_t>* buckets,
                    std::size_t of) const;
  hello welcome_for(const hello&) const;
  void answer_knowledge(channel_id, const hello&);
  void tell_links();
  void send_update(channel_id, hello update);
  void tell_others(const peer& newcomer);
  void on_update(channel_id, const hello&);
  void learn_members(const std::vector<hello::member>&, const std::string& sender = {});

  // how links end
  void on_lost(const channel_lost&);
  enum class channel_after { forgotten, kept };
  void take_down(channel_id, link_end, const std::string& reason,
                 channel_after = channel_after::forgotten);
  void review_path(peer&, link_end, bool was_direct);
  void on_bye(channel_id);
  void on_trackers(const trackers_changed&);
  void on_leave();

  // refusals in both directions, loss of the own name
  void refuse(channel_id, const hello&, const refusal&);
  void on_refusal(channel_id, refusal);
  void on_name_refused(const refusal&);
  void lose_name(const refusal&);
  void settle_contest(name_arbiter::maybe_result);

  // dials.cpp: names, addresses, attempts
  void add_seeds();
  void on_looked_up(const looked_up&);
  void give_up_look_ups();
  void start_look_ups();
  void ask(const cluster::address& name, bool hearsay);
  void seed_answered(const cluster::address& name, name_entry&, bool changed);
  void mark_seeds();
  bool has_link(const cluster::address&) const;
  bool has_linked_sibling(const peer&) const;
  std::string describe_seed(const name_entry&) const;
  void start_dials();
  dial_slots free_slots() const;
  void on_dial_done(const dial_done&);
  void on_dial_failed(const dial_failed&);
  void on_dial_self(const dial_self&);
  void give_up(const greeting&, errc, const std::string& reason, bool may_be_race = false);
  void forget_own_address(const attempt&);
  void failed(peer&, errc, const std::string& reason, bool may_be_race = false,
              bool has_responded = false);
  void relay_failed(peer&, const std::string& via, errc, const std::string& reason,
                    bool may_be_race);
  void retry_later(peer&, millis head_start);
  void look_up_soon(const peer&);

  // discovery.cpp: starts and restarts
  bool awaits_members() const;
  hello with_discovery(hello) const;
  void note_discovery(channel_id, const hello&, bool welcome);
  void know_members_by(instant x) { members_known_at_ = std::min(members_known_at_, x); }
  std::optional<instant> seed_heard_at() const;
  void limit_pauses(bool has_live_seed);
  void note_departure(const hello::member&);
  void forget_departed(const std::vector<hello::member>&);
  void expire_departed(std::optional<instant> seed_heard);
  void recall_departed(std::optional<instant> seed_heard);
  bool advertises(const peer&, const cluster::address&) const;
  millis balancer_pause();
  void explore_balancers();
  void explore(const cluster::address& where, const cluster::address& known_as, dial_class);
  millis jittered(millis most);

  // warnings.cpp: configurations that operators should correct
  void start_verifying();
  void on_verified(const verified&);
  void not_there(channel_id, link&, const std::string& why);
  void on_complaint(channel_id, std::string_view text);
  void warn(peer&, fault, std::string message);
  bool shares_no_tracker(const std::vector<hello::tracker>& theirs) const;
  std::string describe_failing_path(const peer&) const;
  void blame_paths();
  void blame_path(peer&);
  void report_pause(channel_id);
  void compare_trackers(peer&, const std::vector<hello::tracker>& theirs);
  void compare_address(peer&, const std::string& theirs);
  void compare_members(const hello&);

  /// Interval of updates with the digests of all members: each goes to one link, chosen at
  /// random.
  static constexpr millis tell_all{60'000};

  options options_;
  instant now_;
  instant last_tick_;
  instant tick_expected_;
  random_stream random_;
  peer_book book_;
  std::vector<hello::tracker> trackers_;
  link_table links_;
  std::map<channel_id, greeting> greetings_;
  dial_table dials_;
  link_liveness liveness_;
  name_arbiter names_;
  relay_finder relays_;
  std::uint64_t last_look_up_ = 0;
  instant forget_at_;
  instant tell_all_at_;
  instant started_ = now_;
  /// From then on this node knows all members. It is open until the first link.
  instant members_known_at_ = options_.seeds.empty() ? now_ : instant::max();
  bool joined_ = options_.seeds.empty();
  instant explore_at_ = instant::max();
  std::map<cluster::address, departure> departed_; ///< by the address that the peer advertised
  bool ended_ = false;
  cluster_stats stats_; ///< the members that `stats` names; links_up is not used
  action_list out_;
};

} // namespace rollcall::cluster::mesh
