#include "gateway/shell/arrival_check.hpp"

#include "host/host.hpp"

#include <algorithm>
#include <utility>

namespace rollcall::gateway {

namespace {

/// Longer than a round trip between continents. A stop of the gateway waits for one attempt.
constexpr millis introduction_timeout{1000};

bool hears_a_peer(const tracker& t) {
  const auto all = t.replicas();
  return all && std::ranges::any_of(*all, [&](const replica_state& x) {
           return x.up && x.id.name != t.node_name();
         });
}

} // namespace

start_stage arrival_check::poll(const tracker& gateways) {
  if (stage_ == start_stage::complete) return stage_;
  auto what = advance(gateways);
  const std::lock_guard guard{mutex_};
  missing_ = std::move(what);
  return stage_;
}

std::string arrival_check::advance(const tracker& gateways) {
  auto [what, knows_peers, is_misconfigured, is_sole_seed] = readiness_();
  if (what.empty() && node_ != nullptr) what = node_->missing_peers();
  if (!what.empty()) {
    stage_ = knows_peers && hears_a_peer(tracker_) ? start_stage::linked : start_stage::alone;
    if (auto all = cluster_.peers()) peers_ = std::move(*all);
    if (is_sole_seed) stage_ = start_stage::sole_seed;
    if (is_misconfigured) stage_ = start_stage::misconfigured;
    return what;
  }
  // Events and removals go only to the gateways that their sender knows, and bans come from those.
  if (stage_ < start_stage::synced) {
    const auto met = gateways.sync(introduction_timeout);
    if (met && !met->timed_out.empty()
        && ++introductions_ * introduction_timeout < timing::max_ban_wait) {
      stage_ = start_stage::linked;
      return "the node " + met->timed_out.front() + " has not named its gateways yet";
    }
  }
  what = hosting::missing_drained(tracker_);
  stage_ = what.empty() ? start_stage::complete : start_stage::synced;
  return what;
}

std::vector<std::string> arrival_check::nodes() const {
  std::vector<std::string> names(peers_.size());
  std::ranges::transform(peers_, names.begin(),
                         [](const cluster_peer& x) { return x.name.empty() ? x.address : x.name; });
  return names;
}

std::string arrival_check::missing() const {
  const std::lock_guard guard{mutex_};
  return missing_;
}

} // namespace rollcall::gateway
