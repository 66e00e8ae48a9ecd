// The configuration of the membership state machine.
#pragma once

#include "base/address.hpp"
#include "cluster/mesh/backoff.hpp"
#include "cluster/mesh/failure_times.hpp"
#include "cluster/mesh/peers.hpp"
#include "cluster/wire/hello.hpp"

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

namespace rollcall::cluster::mesh {

struct options {
  std::string cluster;
  std::string node;
  incarnation inc;
  std::string address;                      ///< advertised to peers; empty: accepts no connections
  std::string caf;                          ///< release of CAF, sent in hellos
  std::string release{oldest_peer_release}; ///< of rollcall, sent in hellos
  std::vector<rollcall::address> seeds;     ///< names or numeric addresses
  /// It has no seeds, but a fixed port, at which other nodes may know it. It starts as a node does
  /// whose only seed is itself.
  bool is_own_seed = false;

  millis tick_period{100};    ///< least time between two ticks
  backoff_bounds backoff;     ///< between attempts
  millis second_dialer{1000}; ///< additional wait of the node with the larger name
  failure_times times;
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
  /// it to false where unrelated clusters may meet by chance: names.hpp then demands more proof.
  bool islands_merge = true;
  /// Uses relays, and acts as one.
  bool passages = false;
  bool wait_for_name = false;   ///< a node that has lost its name keeps trying, and does not end
  std::size_t max_peers = 4096; ///< known peers; beyond it those down for longest are forgotten
  std::uint64_t seed = 0;       ///< of the jitter
};

} // namespace rollcall::cluster::mesh
