// Look-ups and dials: which name to look up, which address to dial, and when to try again.
#pragma once

#include "cluster/mesh/relays.hpp"

namespace rollcall::cluster::mesh {

std::string list_addresses(const std::vector<address>&);

class dial_planner {
public:
  dial_planner(const step_context&, relay_finder&);

  instant next_due() const;
  void expire(); ///< Forgets peers that are long gone, and reports lookups that have timed out.

  void start_look_ups();
  void ask(const address& name, bool hearsay);
  void look_up_soon(const peer&);
  void on_looked_up(const looked_up&);

  void start_dials();
  dial_slots free_slots() const;
  std::optional<attempt> end_dial(std::uint64_t id); ///< Returns the dial if it was running.
  void note_duration(const attempt&); ///< Requires that the attempt has just succeeded.
  void on_reached(const attempt&, peer& found);
  void on_failure(const attempt&, dial_failed, bool in_handshake);
  void forget_own_address(const attempt&, millis balancer_pause);
  void failed(peer&, const dial_failed&);
  void retry_later(peer&, millis head_start);

private:
  void seed_answered(const address& name, name_entry&, bool changed);
  void mark_seeds();
  dial_throttle::load current_load() const;
  bool has_linked_sibling(const peer&) const;

  const step_context& ctx_;
  relay_finder& relays_;
  std::uint64_t last_look_up_ = 0;
  instant forget_at_ = ctx_.now;
};

} // namespace rollcall::cluster::mesh
