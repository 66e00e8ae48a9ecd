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
// A name belongs to the life that has the link. If another life claims the name, the link is
// probed. A holder that does not answer is dropped. A holder that answers keeps the name, and
// the other life is refused with `name_in_use`. When two islands meet, both may have a life
// of the name, each with links. Then a node drops the younger life if another peer vouches
// for the older one, that is, has a link with it; a life's own word is not enough. A life
// that is refused and has no links has lost the name.
//
// If two nodes cannot reach each other, and a third node has links with both, it can pass on their
// link: `passages.cpp`. Such a *go-between* passes bytes and reads none, so the link, its
// handshakes and its limits are those of any other. It is *direct* again as soon as that works.
//
// No CAF, no IO, no clock: time and the seed of the jitter are passed in, and the same events
// give the same actions. Thread-safety: none; one call at a time.
#pragma once

#include "base/instant.hpp"
#include "cluster/mesh/address.hpp"
#include "cluster/mesh/peers.hpp"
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
#include <variant>
#include <vector>

namespace rollcall::cluster::mesh {

// -- events ----------------------------------------------------------------------
struct tick {};
struct dial_done {
  std::uint64_t dial;
  channel_id channel;
};
struct dial_failed {
  std::uint64_t dial;
  std::string reason;
  errc code = errc::unreachable;
};
/// That address is our own.
struct dial_self {
  std::uint64_t dial;
};
/// The addresses of a name: numeric, with the port of the name. If empty, `reason` says why.
struct looked_up {
  std::uint64_t look_up;
  std::vector<cluster::address> addresses;
  std::string reason;
};
/// The node at an address that was to be verified. If `node` is empty, `reason` says why.
struct verified {
  std::uint64_t verify;
  std::string node;
  std::string reason;
};
struct received {
  channel_id channel; ///< may be new
  packet_kind kind;   ///< any but `frame`
  std::string_view body;
  std::string via{}; ///< of a hello or welcome: the go-between that passes on the channel; empty: it is direct
};
struct channel_lost {
  channel_id channel;
  std::string reason;
};
struct trackers_changed {
  std::vector<hello::tracker> trackers;
};
/// A node of our cluster that seeks a link with us, but cannot make one from its side.
struct heard_of {
  std::string name;
  std::string address;
};
struct leave {}; ///< the node ends in order

using event = std::variant<tick, dial_done, dial_failed, dial_self, looked_up, verified, received,
                           channel_lost, trackers_changed, heard_of, leave>;

// -- actions ---------------------------------------------------------------------
/// Requests a connection to a numeric address. The shell answers with dial_done, dial_failed
/// or dial_self.
struct dial {
  std::uint64_t id;
  cluster::address where;
  /// If set, `where` is a go-between, which joins the connection with one to the peer. The shell
  /// first greets it with this ticket; all that follows is said to the peer. If the peer has a
  /// connection that the peer or we have given up, it is closed before.
  std::string ticket{};
  std::string via{}; ///< name of the go-between
};
/// Requests the addresses of a name. The shell answers with looked_up.
struct look_up {
  std::uint64_t id;
  cluster::address name;
};
/// Requests the name of the node at that address, without a link. The shell answers with
/// verified.
struct verify {
  std::uint64_t id;
  cluster::address where;
};
struct send {
  channel_id to;
  std::string bytes;
};
/// The machine sends nothing more over this channel, and ignores what comes from there, except
/// a hello.
struct forget {
  channel_id channel;
};
struct up {
  std::string node;
  std::string address;
  channel_id channel;
  std::string release{}; ///< of rollcall; empty if the node does not tell it
  std::string via{}; ///< the go-between that passes on the link; empty: it is direct
};
/// We are the go-between of two peers. The shell answers the question of `asker` with a `passage`:
/// the same number, the name of `node`, and a new ticket; if it has no room, a refusal. When `asker`
/// connects to us with the ticket, the shell connects to `node` at `where`. If that is empty, it
/// sends `node` a `come` with a second ticket and the name of `asker`, and waits for it. Then it
/// passes on the bytes, until one side closes or one of our links with the two ends (`down`). A
/// ticket is used once, within 5 s.
struct open_passage {
  std::uint64_t number; ///< of the question
  channel_id to_asker;
  std::string asker;
  std::string node;
  cluster::address where;
};
/// A peer reaches us through the go-between at `where`, which cannot connect to us. The shell
/// connects to it, greets it with the ticket, and then handles the connection as an accepted one.
struct fetch_passage {
  cluster::address where;
  std::string ticket;
};
struct down {
  std::string node;
  std::string address;
  channel_id channel;
  std::string reason;
};
/// There is no link, for this reason. The machine keeps trying.
struct refused {
  std::string node; ///< if known
  std::string address;
  errc code;
  std::string message;
};
struct warning {
  std::string message;
};
/// The addresses of a seed's name have changed.
struct resolved {
  std::string name;
  std::string message;
};
/// Another life has our name: this node ends, or waits for the name (`wait_for_name`).
struct name_lost {
  std::string message;
};
/// This node cannot be part of the cluster: the machine has ended.
struct fatal {
  errc code;
  std::string message;
};

using action = std::variant<dial, look_up, verify, send, forget, up, down, open_passage,
                            fetch_passage, refused, warning, resolved, name_lost, fatal>;
using actions = std::vector<action>;

// -- the machine --------------------------------------------------------------

struct options {
  std::string cluster;
  std::string node;
  incarnation inc;
  std::string address;                 ///< advertised to peers; empty: accepts no connections
  std::string caf;                     ///< release of CAF, sent in hellos
  std::string release;                 ///< of rollcall, sent in hellos
  std::vector<cluster::address> seeds; ///< names or numeric addresses

  millis tick_period{100};        ///< least time between two ticks
  backoff_bounds backoff;         ///< between attempts
  millis second_dialer{1000};     ///< additional wait of the node with the larger name
  millis handshake_timeout{4000}; ///< for the answer to a hello; more than `probe_timeout`
  millis probe_timeout{2000};     ///< for the holder of a name that another life claims
  /// Time between two signs of life on a link. With many links it grows, so that a node sends
  /// `alive_per_second` of them over all links, but not beyond `most_alive_interval`.
  millis alive_interval{2000};
  millis most_alive_interval{8000};
  std::size_t alive_per_second = 16;
  /// A link is down if nothing is received for this time, or for two and a half of the
  /// intervals that the peer has promised, if these are longer.
  millis silence{5000};
  millis say_again{60'000}; ///< the same message about the same peer is reported once in this time
  /// A look-up that takes longer has failed. It does not use a dial slot.
  millis lookup_timeout{5000};
  millis look_up_again{30'000};   ///< longest interval between look-ups of a seed's name
  millis stagger{250};            ///< between the first attempts at the addresses of one name
  millis hearsay_most{120'000};   ///< longest wait between attempts of class hearsay
  millis forget_after{1'200'000}; ///< without trackers; else the longest permdown period
  dial_slots slots{16, 8, 32, 8}; ///< fresh, lost, seeds, hearsay
  std::size_t max_look_ups = 16;  ///< at a time; a quarter as many more for hearsay
  /// True: a younger life with links gives way to an older one that a peer vouches for. Set
  /// it to false where unrelated clusters may meet by chance: see docs/operation.md.
  bool islands_merge = true;
  /// Asks go-betweens for passages, and is one.
  bool passages = false;
  /// Time without any link to a peer before a passage is asked for. A link that is back within
  /// `link_grace` is no absence.
  millis passage_after{500};
  bool wait_for_name = false;   ///< a node that has lost its name keeps trying, and does not end
  std::size_t max_peers = 4096; ///< known peers; beyond it those down for longest are forgotten
  std::uint64_t seed = 0;       ///< of the jitter
};

class membership {
public:
  membership(options, instant start);

  actions step(const event&, instant now);

  /// Returns when a `tick` is due. Call it after each step, which may make it earlier. If
  /// nothing else is due, it is the time of the next sign of life, so an idle node sleeps.
  instant next_tick() const noexcept { return tick_expected_; }

  /// Notes that something was received over this channel. Cheap: call it for each frame.
  /// Returns false if the channel has no link: drop what was received.
  bool heard(channel_id, instant now) noexcept;

  /// Returns the channel of the link to that node; 0 if there is none.
  channel_id link_to(std::string_view node) const noexcept;
  /// Returns the life that has, or had, the link; zero if none is known.
  incarnation life_of(std::string_view node) const noexcept;
  /// Returns the node at the other end of the link; empty if there is none.
  std::string_view node_of(channel_id) const noexcept;

  std::vector<cluster_peer> peers() const; ///< by name, then address
  std::size_t links() const noexcept { return links_.size(); }
  /// Returns `sum` plus the counters of the machine: links, dials, refused handshakes, and
  /// unreadable packets (`dropped_unknown`).
  cluster_stats stats(cluster_stats sum = {}) const noexcept;
  bool ended() const noexcept { return ended_; }

private:
  struct attempt {
    peer_key dialed;
    cluster::address where;
    dial_class why = dial_class::hearsay;
    std::string via{}; ///< the go-between at `where`; empty: a direct attempt
  };
  /// A hello was sent after a successful dial; a welcome or a refusal must follow.
  struct greeting {
    attempt by;
    instant until;
    bool tell_trackers = false; ///< they have changed since the hello
  };
  /// Lets some things through at once, then one each `every`.
  struct pace {
    instant until{0}; ///< when all that went through has had its time
    bool allows(instant now, int at_once, millis every) const noexcept {
      return until <= now + (at_once - 1) * every;
    }
    void took_one(instant now, millis every) noexcept { until = std::max(until, now) + every; }
  };
  struct link {
    peer_key peer = 0;
    instant heard{0};
    instant alive_at{0};
    millis silence{0}; ///< the link is down if nothing is received for this time
    bool tell_trackers = false;
    std::vector<hello::member> tell_members; ///< newcomers that the next update lists
    std::vector<hello::tracker> trackers;    ///< of the peer
    instant verify_at = instant::max();      ///< when its advertised address is checked
    std::uint64_t verify = 0;                ///< number of the check in progress
    unsigned verify_failed = 0;
    pace answers; ///< lists of members that are sent
    bool passages = false;     ///< the peer asks for passages, and gives them
    cluster::address reached;  ///< where it has answered us; empty: it has connected to us
    cluster::address verified; ///< the address of the check in progress
    pace errands;              ///< see `take_errand`
    instant ask_at = instant::max(); ///< when it alone is asked for those that are lost
    instant pinged{0};               ///< because of `askers`
    instant answered{0};             ///< our last ping
    std::map<channel_id, std::uint64_t> askers; ///< for a passage to this peer: their questions
  };
  /// Another life claims a name that has a link. The holder of the link is being probed.
  struct contest {
    channel_id holder = 0;
    channel_id claimant = 0;
    cluster::hello hello;
    std::string via;      ///< the go-between of the claimant's channel
    bool welcome = false; ///< the claimant's hello came as a welcome
    std::uint64_t nonce = 0;
    instant until{0};
    bool may_win = false;      ///< even if the holder answers, provided that a peer vouches
    bool holder_lives = false; ///< it has answered
    bool vouched = false;
  };

  // membership.cpp: the event loop, time
  void on_tick();
  void absorb_lateness();
  millis forget_after() const;
  instant earliest_need() const;
  millis alive_interval() const noexcept;
  void on_alive(channel_id, std::string_view promised);
  void notice(peer*, std::string node, std::string address, errc, std::string message);
  void emit(action);

  // packets
  void on_packet(const received&);

  // hello and welcome
  void on_hello(channel_id, hello, bool welcome, std::string via);
  refusal check(const hello&) const;
  void establish(channel_id, const hello&, bool welcome, std::string via);
  void settle_greeting(channel_id, peer& found);
  void compare(channel_id, const hello&);

  // members.cpp: peer exchange
  hello own_hello() const;
  static std::string known_address(const peer&);
  hello::knowledge digest_without(std::string_view whom, std::size_t buckets) const;
  hello hello_to(std::string_view whom, std::size_t buckets) const;
  void list_members(hello&, std::string_view whom, const std::vector<std::uint16_t>* buckets,
                    std::size_t of) const;
  hello welcome_for(const hello&) const;
  void answer_knowledge(channel_id, const hello&);
  void tell_links();
  void tell_others(const peer& newcomer);
  void on_update(channel_id, const hello&);
  void learn_members(const std::vector<hello::member>&);

  // how links end
  void on_lost(const channel_lost&);
  enum class channel_after { forgotten, kept };
  void take_down(channel_id, const std::string& reason, channel_after = channel_after::forgotten);
  void on_bye(channel_id);
  void on_trackers(const trackers_changed&);
  void on_leave();

  // refusals in both directions, loss of the own name
  void refuse(channel_id, const hello&, const refusal&);
  void on_refusal(channel_id, refusal);
  void on_name_refused(const refusal&);
  void settle_doubt();
  bool lost_links_lately() const noexcept;
  void lose_name(const refusal&);
  void end(const refusal&);

  // two lives of one name
  void claim(channel_id holder, channel_id claimant, hello, bool welcome, std::string via);
  void on_pong(channel_id, std::uint64_t nonce);
  void on_ask_life(channel_id, const named_life&);
  void on_vouch(channel_id, const named_life&);
  void end_contest(const std::string& name);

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
  void give_up(const greeting&, errc, const std::string& reason);
  void forget_own_address(const attempt&);
  void failed(peer&, errc, const std::string& reason);
  void retry_later(peer&);
  void look_up_soon(const peer&);

  // passages.cpp: links through a third node
  bool is_nowhere(const peer&) const;
  instant passage_due(const peer&) const;
  bool take_errand(link&) const;
  std::optional<address> way_to(const link&) const;
  void seek_passages();
  void ask_newcomer(link&);
  bool may_pass_on(const link&) const;
  std::string who_has(const std::vector<peer*>&);
  void ask_for_passages(channel_id, const std::vector<hello::member>& found);
  void on_passage(channel_id, const passage_note&);
  void use_ticket(peer&);
  void passage_failed(peer&, const std::string& via, errc, const std::string& reason);
  void on_ask_passage(channel_id, const passage_note&);
  void answer_askers(link&);
  void on_come(channel_id, const passage_note&);

  // warnings.cpp: configurations that operators should correct
  void start_verifying();
  void on_verified(const verified&);
  void not_there(channel_id, link&, const std::string& why);
  void on_complaint(channel_id, std::string_view text);
  void warn(peer&, fault, std::string message);
  void compare_trackers(peer&, const std::vector<hello::tracker>& theirs);
  void compare_address(peer&, const std::string& theirs);
  void compare_members(const hello&);

  /// Interval of updates with the digests of all members: each goes to one link, chosen at
  /// random.
  static constexpr millis tell_all{60'000};
  /// Answers that list members, over one link: this many at once, then one each `between_answers`.
  static constexpr int most_answers = 4;
  static constexpr millis between_answers{250};

  options options_;
  instant now_;
  instant last_tick_;
  instant tick_expected_;
  random_stream random_;
  peer_book book_;
  std::vector<hello::tracker> trackers_;
  std::map<channel_id, link> links_;
  std::map<channel_id, greeting> greetings_;
  std::map<std::string, contest> contests_; ///< by name
  std::map<std::uint64_t, attempt> dials_;
  std::uint64_t last_look_up_ = 0;
  instant forget_at_;
  instant tell_all_at_;
  /// We were refused the name although we seem to have links. All links are pinged; the name
  /// is lost if none answers before `until`.
  struct doubt {
    refusal why;
    instant since;
    instant until;
  };
  std::optional<doubt> doubt_;
  std::optional<instant> last_link_lost_;
  std::uint64_t last_dial_ = 0;
  std::uint64_t last_question_ = 0; ///< for a passage
  channel_id last_asked_ = 0;       ///< who has a link with those that are lost
  bool ended_ = false;
  cluster_stats stats_; ///< the members that `stats` names; links_up is not used
  notice_limiter notices_;
  actions out_;
};

} // namespace rollcall::cluster::mesh
