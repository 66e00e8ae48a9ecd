#include "rollcall/ready.hpp"

#include "actors/callbacks/notices.hpp"
#include "actors/messages/access.hpp"
#include "actors/messages/clock.hpp"
#include "actors/messages/start_check.hpp"
#include "actors/shard/handler_host.hpp"
#include "actors/shard/readiness_watch.hpp"
#include "actors/state/node_state.hpp"
#include "actors/state/own_shard.hpp"
#include "actors/tracker/ready_requests.hpp"

#include <algorithm>
#include <chrono>
#include <mutex>
#include <utility>

namespace rollcall {

namespace {

expected<cluster::node_snapshot> take_snapshot(const tracker& here,
                                               const actors::node_state& node) {
  const auto shards = actors::access::state_of(here)->shared_from_this();
  if (actors::handler_scope::inside(&shards->system()) || actors::own_shard(*shards))
    return make_error(errc::would_deadlock);
  const auto until = actors::deadline_after(here.timeout());
  if (auto started = actors::wait_for_gate(*shards->start(), until); !started)
    return started.error();
  const auto result = std::make_shared<actors::call_result<cluster::node_snapshot>>();
  actors::collect_snapshot(shards, node, [result](auto x) { result->set(std::move(x)); });
  return result->wait_until(until);
}

cluster_node node_or_own(const tracker& here, cluster_node given) {
  if (given || !here) return given;
  return actors::access::make_node(actors::access::state_of(here)->node());
}

} // namespace

std::function<actors::start_progress()>
actors::make_start_check(tracker t, cluster_node n, millis alone_after, without_seeds unseeded) {
  // This exception is the caller's alone, so the tracker goes on holding the calls of others.
  const bool is_exempt = unseeded == without_seeds::serves && n && !access::state_of(n)->has_seeds;
  if (is_exempt) alone_after = millis{0};
  const auto start = t ? running_now(access::state_of(t)->system()) : cluster::instant{0};
  return [here = std::move(t), node = std::move(n), alone_after, is_exempt, ready = false,
          rules = cluster::readiness{start, alone_after}]() mutable -> start_progress {
    if (!ready && !here.running()) return {"the tracker has ended"};
    ready = ready || !node;
    if (ready) return {{}, true};
    const auto& state = *access::state_of(node);
    auto& home = *access::state_of(here);
    // An earlier result does not count: a program may start a check later in order to wait longer.
    const auto snapshot = take_snapshot(here, state);
    const auto is_self = [&](const cluster::peer_contact& x) {
      return x.name.empty() && x.address == node.advertise();
    };
    const bool has_stopped_peer =
        snapshot && std::ranges::any_of(snapshot->peers, &cluster::peer_contact::is_port_closed);
    const auto is_no_running_peer = [&](const cluster::peer_contact& x) {
      // A seed's host name has an entry of its own, beside those of its addresses.
      const bool is_host_name =
          x.name.empty() && x.state == cluster::contact_state::unreachable && x.reason.empty();
      return is_self(x) || x.is_port_closed || (is_host_name && has_stopped_peer);
    };
    auto verdict = find_missing(rules, home, snapshot, state);
    ready = verdict.ready();
    if (ready && !is_exempt && home.node().get() == &state) home.readiness().set_ready(alone_after);
    return {std::move(verdict.missing), verdict.cause == cluster::obstacle::peers,
            verdict.cause == cluster::obstacle::configuration,
            snapshot && std::ranges::all_of(snapshot->peers, is_no_running_peer)};
  };
}

void actors::await_complete_list(const tracker& t, const std::string& topic) {
  if (!t || known_stage(*access::state_of(t)) != held_calls::stage::starting) return;
  const auto reply = (t.*access::ask<count_reply, count_msg>())(count_msg{topic});
  if (reply || !t.running()) return;
  notify({notice_level::warning, "not_ready", code_of(reply.error()), t.node_name(), t.name(),
          "a list may lack the presences of other nodes, because " + text_of(reply.error())});
}

struct ready_check::impl {
  std::mutex mutex; ///< Guards `check`.
  std::function<actors::start_progress()> check;
};

ready_check::ready_check(tracker t, cluster_node n, millis alone_after)
    : impl_(std::make_unique<impl>()) {
  n = node_or_own(t, std::move(n));
  impl_->check = actors::make_start_check(std::move(t), std::move(n), alone_after,
                                          actors::without_seeds::waits);
}
ready_check::~ready_check() = default;
ready_check::ready_check(ready_check&&) noexcept = default;
ready_check& ready_check::operator=(ready_check&&) noexcept = default;

std::string ready_check::missing() {
  const std::lock_guard guard{impl_->mutex};
  return impl_->check().missing;
}

expected<void> wait_until_ready(const tracker& t, const cluster_node& given, millis most) {
  if (!t) return make_error(errc::no_such_tracker);
  if (cluster::simulator::current() != nullptr)
    most = std::min<millis>(most, cluster::simulator::longest_wait);
  const auto n = node_or_own(t, given);
  ready_check check{t, n};
  for (const auto start = actors::steady_now();; cluster::sleep_for(millis{20})) {
    // Errors that do not pass are those of the tracker and the node themselves.
    if (auto counted = t.stats(); !counted) return std::move(counted.error());
    if (n)
      if (auto peers = n.peers(); !peers) return std::move(peers.error());
    const auto what = check.missing();
    if (what.empty()) return {};
    if (actors::steady_now() - start >= most) return make_error(errc::timed_out, what);
  }
}

} // namespace rollcall
