// The time that TCP takes between two distant sites, over a line that loses packets.
#pragma once

#include "base/random_stream.hpp"
#include "rollcall/options.hpp"

#include <cstddef>
#include <cstdint>
#include <set>
#include <utility>

namespace rollcall::cluster::mesh::test {

/// All times are 0 between two places of one site.
class distance {
public:
  /// All places are at one site.
  distance() = default;
  distance(std::set<std::size_t> far_places, millis round_trip, unsigned loss_percent,
           std::uint64_t seed)
      : far_places_(std::move(far_places)),
        round_trip_(round_trip),
        loss_percent_(loss_percent),
        random_(seed) {}

  /// Returns the time that one message takes on an established connection.
  millis message(std::size_t from, std::size_t to) {
    return one_way(from, to, round_trip_ + min_retransmission_timeout);
  }

  /// Returns the time until `connect` succeeds.
  millis tcp_connect(std::size_t from, std::size_t to) {
    const auto there = one_way(from, to, syn_timeout);
    return there + one_way(to, from, syn_timeout);
  }

  /// Returns the time for TLS, the preambles and CAF's handshake.
  millis handshake(std::size_t from, std::size_t to) {
    constexpr int messages = 6;
    millis sum{0};
    for (int i = 0; i < messages; ++i) sum += message(from, to);
    return sum;
  }

private:
  static constexpr millis min_retransmission_timeout{200};
  static constexpr millis syn_timeout{1000};

  millis one_way(std::size_t from, std::size_t to, millis timeout) {
    if (far_places_.contains(from) == far_places_.contains(to)) return millis{0};
    auto time = round_trip_ / 2;
    for (; random_.up_to(99) < loss_percent_; timeout *= 2) time += timeout;
    return time;
  }

  std::set<std::size_t> far_places_;
  millis round_trip_{0};
  unsigned loss_percent_ = 0;
  random_stream random_{0};
};

} // namespace rollcall::cluster::mesh::test
