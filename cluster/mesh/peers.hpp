// The memory of the membership machine: names and addresses of other nodes, and when to dial
// them next.
//
// Pure. Thread-safety: none; one call at a time.
#pragma once

#include "base/address.hpp"
#include "base/log_throttle.hpp"
#include "base/peer_contact.hpp"
#include "cluster/mesh/backoff.hpp"
#include "cluster/mesh/path_health.hpp"
#include "rollcall/errc.hpp"
#include "rollcall/presence.hpp"

#include <algorithm>
#include <array>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace rollcall::cluster::mesh {

// -- names --------------------------------------------------------------------
//
// Host names, their addresses as of the last look-up, and when to look them up again.
//
// A host name may have many addresses, and they may change. So names are not dialed: they
// are looked up, and each address is dialed by itself. Names of seeds are looked up for
// ever; names that peers advertise, while the peer has no link.

/// Limit of the addresses used for one name; further ones are ignored.
inline constexpr std::size_t max_addresses_of_name = 256;

struct name_entry {
  bool seed = false;       ///< configured: never forgotten
  bool hearsay = false;    ///< the look-up in progress counts against the quota of class hearsay
  std::uint64_t asked = 0; ///< number of the look-up in progress; 0: none
  bool late = false;       ///< the look-up in progress exceeded its timeout
  instant asked_at{0};     ///< when it began
  instant ask_at{0};       ///< the next look-up begins no earlier
  bool answered = false;   ///< at least once
  std::vector<rollcall::address> addresses; ///< numeric, of the last answer with addresses
  std::string reason;                      ///< why the last look-up failed
  bool is_own_fault = false;               ///< See `looked_up`.
  backoff wait{{millis{1000}, millis{15'000}}};
};

/// By name or numeric address, with the port.
using name_table = std::map<rollcall::address, name_entry>;

/// Returns each address once, at most `max_addresses_of_name`, with the address families
/// alternating, so that a family without a route does not delay the other (RFC 8305,
/// section 4).
std::vector<rollcall::address> in_dialing_order(std::vector<rollcall::address>);

// -- peers --------------------------------------------------------------------

using channel_id = std::uint64_t; ///< 0: none
using peer_key = std::uint64_t;   ///< 0: none

/// Why a peer is dialed. Each class has slots of its own, so that any number of dead addresses
/// cannot delay a peer that was just lost.
enum class dial_class : std::uint8_t {
  fresh,   ///< lost within the last minute, with few failures since
  lost,    ///< lost within the last minute
  seed,    ///< named by the configuration
  hearsay, ///< known from others, or lost long ago
};
inline constexpr std::size_t dial_classes = 4;
/// Limit of simultaneous dials, by class.
using dial_slots = std::array<std::size_t, dial_classes>;

/// What an operator should correct about a peer, also if it is up.
enum class fault : std::uint8_t {
  tracker_names, ///< none in common
  periods,       ///< other ones than ours
  same_address,  ///< it advertises ours
  not_there,     ///< where it says it is
  ours,          ///< it reports a fault of this node
};

/// Another node, or an address of a seed whose name is not known yet.
struct peer {
  struct place {
    rollcall::address where; ///< numeric, or a name that has to be looked up
    bool seed = false;      ///< an address of a configured seed: never forgotten
    bool reached = false;   ///< this peer answered there
    bool vacated = false;   ///< It has shut down there. The address is kept while it is a seed's.
  };

  peer_key key = 0;
  std::string name; ///< empty: the address of a seed whose name is not known
  std::vector<place> places;
  std::size_t next_place = 0; ///< failed attempts since the last link: the addresses take turns
  std::string told_address; ///< advertised by the peer; passed on by peer exchange

  std::uint64_t dial = 0; ///< number of the dial in progress
  channel_id greeted = 0; ///< a hello was sent over this channel
  channel_id link = 0;    ///< up
  incarnation inc;        ///< of the life that has, or had, the link
  backoff wait;
  instant dial_at{0};
  instant up_since{0};
  instant down_since{0}; ///< or since when it is known
  instant heard_of{0};   ///< when we last knew of a node that has a link with it
  bool was_up = false;
  std::string named_by;       ///< The peer that has last listed it, while it has no link.
  bool may_have_left = false; ///< That peer has shut down, so nobody would tell us.
  contact_state contact = contact_state::untried; ///< while it has no link
  bool has_responded = false; ///< See `peer_contact`.
  bool is_port_closed = false; ///< See `peer_contact`.
  bool has_timed_out = false;  ///< See `dial_failed`.
  std::optional<instant> is_ours_since; ///< Since then, each attempt has led to this node.
  std::string reason;  ///< why it is not up, or has no direct link
  errc why = errc::unreachable; ///< of the last failed attempt
  unsigned races = 0; ///< Attempts since the last link that may have lost a race, and were not reported.
  bool lost_in_our_pause = false; ///< The last link ended because this process did not run.
  std::map<fault, std::string> faults; ///< as people are told
  std::string release; ///< of rollcall, as its last hello says

  // The way through another node (relays.hpp).
  std::string via;           ///< the go-between that passes on the link; empty: the link is direct
  std::uint64_t passage = 0; ///< number of the dial through a go-between that is in progress
  path_health path;          ///< of the direct path
  instant no_dial_before{0}; ///< keeps a failing path from replacing a relayed link

  explicit peer(backoff_bounds bounds) : wait(bounds) {}
  bool is_seed() const noexcept;
  instant dial_due() const noexcept { return std::max(dial_at, no_dial_before); }
  /// Returns true if it has a link, or a connection that becomes one.
  bool has_a_way() const noexcept { return link != 0 || greeted != 0 || passage != 0; }
  bool idle() const noexcept { return dial == 0 && !has_a_way(); }
  /// Returns true if it has no direct link, and nothing is under way to get one.
  bool may_dial() const noexcept { return dial == 0 && greeted == 0 && (link == 0 || !via.empty()); }
};

class peer_book {
public:
  peer_book(backoff_bounds bounds, std::size_t most) : bounds_(bounds), most_(most) {}

  /// Notes that a numeric address belongs to a seed. Returns the peer there; if none is known,
  /// a new one without a name.
  peer& add_seed(const rollcall::address&, instant now);
  bool full() const noexcept { return peers_.size() >= most_; } ///< `add` has to evict one
  /// Finds or adds a peer. Returns nullptr if the book is full of peers that are up or seeds.
  peer* add(std::string_view name, instant now);
  peer* find(peer_key) noexcept;
  peer* find(std::string_view name) noexcept;
  const peer* find(std::string_view name) const noexcept;
  /// Returns true if that node is known, and that it is at this address.
  bool knows(std::string_view name, const std::string& address) const;
  /// Returns the peer at that address, preferably one with a name; nullptr if there is none.
  const peer* at(const rollcall::address&) const noexcept;

  /// The source of an address: another node named it, the peer itself named it, or the peer
  /// answered there.
  enum class proof : std::uint8_t { hearsay, told, reached };
  /// Notes that this address is the owner's. Unless it is hearsay, other peers lose the
  /// address, and peers without any address are forgotten. An address of a seed remains one.
  void place_belongs(const rollcall::address&, peer& owner, proof);
  /// Notes that this address is our own: it is not dialed until then. Peers lose the address,
  /// but that of a seed stays in the book.
  void place_is_ours(const rollcall::address&, instant until);
  /// Sets the addresses of all seeds. Other addresses are no longer those of a seed; nameless
  /// peers without an address of a seed are forgotten.
  void seeds_are(const std::vector<rollcall::address>& sorted);
  /// The peer has shut down. Forgets its addresses, each as soon as no seed names it, and the peer
  /// with the last one: another process may get the address. May invalidate the reference.
  void vacate(peer&);
  bool is_vacated(const rollcall::address&) const noexcept;
  void erase(peer_key);

  /// Returns the numeric address for the next attempt; the addresses take turns. Returns
  /// nullopt if no name is looked up yet, or all known addresses are our own.
  std::optional<rollcall::address> target(const peer&, instant now) const;
  /// Returns a host name of the peer that must be looked up; nullptr if there is none.
  const rollcall::address* name_of(const peer&) const noexcept;

  /// Returns true if the address was recently found to be our own.
  bool is_ours(const rollcall::address&, instant now) const;
  /// Returns true if the address was our own when it last responded, however long ago.
  bool was_ours(const rollcall::address& x) const { return ours_.contains(x); }

  static dial_class class_of(const peer&, instant now);
  using filter = std::function<bool(const peer&)>;
  /// Returns the peers to dial now, at most `free` of each class: fewest failures first, then
  /// longest due. `take` has the last word on each.
  std::vector<peer_key> due(instant now, const dial_slots& free, const filter& take) const;
  /// Returns when the next peer is due for which a slot is free.
  std::optional<instant> next_due(instant now, const dial_slots& free, const filter& allows) const;
  /// Forgets peers without a link to any node for `after`, except seeds.
  void forget_gone(instant now, millis after);

  std::map<peer_key, peer>& all() noexcept { return peers_; }
  const std::map<peer_key, peer>& all() const noexcept { return peers_; }
  name_table names;

private:
  peer& insert(std::string name);
  bool make_room();
  void drop_vacated(peer&);

  backoff_bounds bounds_;
  std::size_t most_;
  peer_key last_key_ = 0;
  std::map<peer_key, peer> peers_;
  std::map<std::string, peer_key, std::less<>> by_name_;
  std::map<rollcall::address, instant> ours_; ///< until when
};

} // namespace rollcall::cluster::mesh
