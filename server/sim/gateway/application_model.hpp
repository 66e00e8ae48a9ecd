// The handlers of a simulated application. They are slow, throw and refuse.
#pragma once

#include "rollcall/gateway_options.hpp"
#include "sim/gateway/stage.hpp"

namespace rollcall::sim::gateways {

struct application_error {};

/// A page whose join fails joins again, so that happens only among other faults.
inline gateway::gateway_options::handler model_of_joins(stage& s) {
  return [&s](const gateway::request& x, const gateway::answer& to) {
    if (s.fault(.03)) throw application_error{};
    if (s.fault(.03)) return to.refuse("busy");
    const std::string ticket{x.payload.view()["ticket"].as_string().value_or("")};
    s.after(s.up_to(s.fault(.1) ? 1500 : s.max_delay_ms), [&s, ticket, to] {
      s.admitted_at[ticket] = s.now();
      to.pass();
    });
  };
}

/// An event that it passes is stored, and so is owed to the listeners (G5), whatever has become of
/// its sender.
inline gateway::gateway_options::handler model_of_events(stage& s, int max_delay_ms) {
  return [&s, max_delay_ms](const gateway::request& x, const gateway::answer& to) {
    const auto id = static_cast<std::size_t>(x.payload.view()["id"].as_int().value_or(0));
    const bool passes = s.chance.chance(.9);
    s.events.at(id).rejected = !passes;
    if (!passes && s.chance.chance(.5)) throw application_error{};
    s.after(s.up_to(max_delay_ms), [&s, id, passes, to] {
      if (!passes) return to.refuse("muted");
      s.say("application", "stores event " + std::to_string(id));
      s.events[id].accepted_by = s.events[id].sent_to;
      to.pass();
    });
  };
}

inline auto model_of_fetch(stage& s) {
  return [&s](const std::vector<std::string>& keys, const auto& done) {
    if (s.fault(.05)) throw application_error{};
    gateway::profiles found;
    for (const auto& key : keys) found[key] = {{"name", key}};
    const bool hangs = s.fault(.2);
    if (hangs) s.stalled = true;
    s.after(s.up_to(hangs ? 3000 : 50), [found, done] { done(found); });
  };
}

} // namespace rollcall::sim::gateways
