// Congestion control for handshakes.
//
// Handshakes that run together share the CPU. If there are too many, all time out, and their
// retries keep the nodes busy forever. A small fixed limit would let dead addresses delay live
// ones, so there is a limit only while handshakes are slow:
//
// - Handshakes that succeed slowly limit all dials. A dead address cannot cause this.
// - Handshakes that time out limit only the retries of such handshakes, since those peers may be
//   dead. Repeated timeouts of a peer do not count.
//
// A peer that was just lost never waits, because its presences are about to be hidden.
//
// Pure. Thread-safety: none.
#pragma once

#include "cluster/mesh/failure_times.hpp"
#include "cluster/mesh/peers.hpp"

namespace rollcall::cluster::mesh {

class dial_throttle {
public:
  /// The attempts in flight, by class. An attempt lasts from its dial until its welcome.
  struct load {
    dial_slots all{};
    dial_slots retries{};

    void add(const peer& target, instant now) {
      const auto i = static_cast<std::size_t>(peer_book::class_of(target, now));
      ++all[i];
      if (target.has_timed_out) ++retries[i];
    }
  };

  explicit dial_throttle(const failure_times& times) : times_(times) {}

  void on_success(millis duration, instant now) {
    for (auto* one : {&all_, &retries_}) {
      if (duration > times_.slow_handshake())
        one->halve(now, times_.link_setup);
      else
        one->grow();
    }
  }
  void on_first_timeout(instant now) { retries_.halve(now, times_.link_setup); }

  bool allows_dial(const peer& target, const load& running, instant now) const {
    if (is_just_lost(target, now)) return true;
    // A direct link interrupts the relayed one that it replaces, for as long as a handshake takes.
    if (target.link != 0 && is_congested(now)) return false;
    const auto i = static_cast<std::size_t>(peer_book::class_of(target, now));
    return running.all[i] < all_.size(now)
           && (!target.has_timed_out || running.retries[i] < retries_.size(now));
  }
  /// A relayed link needs the same handshake as a direct one, so it does not help slow nodes.
  bool allows_relay(const peer& target, instant now) const {
    if (target.has_timed_out) return !all_.is_active(now);
    return !is_congested(now) || is_just_lost(target, now);
  }

private:
  /// A limit with additive increase and multiplicative decrease, which expires.
  class window {
  public:
    /// This is twice the slots of the largest class, so one slow peer changes nothing.
    static constexpr std::size_t max_size = 64;
    /// With two attempts, one dead address does not hold up the others.
    static constexpr std::size_t min_size = 2;

    bool is_active(instant now) const { return now < expiry_; }
    std::size_t size(instant now) const { return is_active(now) ? size_ : max_size; }
    void grow() { size_ = std::min(size_ + 1, max_size); }
    void halve(instant now, millis lifetime) {
      size_ = std::max(size(now) / 2, min_size);
      expiry_ = now + lifetime;
    }

  private:
    std::size_t size_ = max_size;
    instant expiry_ = instant::min();
  };

  /// It takes more than one slow handshake.
  bool is_congested(instant now) const { return all_.size(now) < window::max_size / 2; }
  bool is_just_lost(const peer& target, instant now) const {
    return target.was_up && target.link == 0 && !target.has_timed_out
           && now - target.down_since < times_.silence;
  }

  failure_times times_;
  window all_;
  window retries_;
};

} // namespace rollcall::cluster::mesh
