#include "rollcall/ready.hpp"

#include "actors/access.hpp"
#include "cluster/gossip/readiness.hpp"

#include <chrono>
#include <mutex>
#include <thread>
#include <utility>

namespace rollcall {

namespace {

using clock = std::chrono::steady_clock;

cluster::instant steady_instant() {
  return std::chrono::duration_cast<cluster::instant>(clock::now().time_since_epoch());
}

/// Collects what the endpoint and the shards know.
expected<cluster::node_snapshot> take_snapshot(const tracker& here, const cluster_node& node) {
  auto peers = actors::contacts_of(node);
  if (!peers) return std::move(peers.error());
  cluster::node_snapshot result{here.name(), std::move(*peers), {}};
  if (result.peers.empty()) return result;
  for (std::size_t i = 0; i < here.pool_size(); ++i) {
    auto replicas = actors::replicas_of(here, i);
    if (replicas)
      result.shards.push_back(std::move(*replicas));
    else if (code_of(replicas.error()) != errc::ignored)
      return std::move(replicas.error());
  }
  auto counted = here.stats();
  if (!counted) return std::move(counted.error());
  result.rejects_incarnations = counted->lives_refused > 0;
  return result;
}

} // namespace

struct ready_check::impl {
  impl(tracker t, cluster_node n, millis alone_after)
      : here(std::move(t)), node(std::move(n)), rules(steady_instant(), alone_after) {}

  tracker here;
  cluster_node node;
  std::mutex mutex; ///< Guards the members below.
  bool ready = false;
  cluster::readiness rules;

  std::string find_missing() {
    if (!here.running()) return "the tracker has ended";
    if (!node) return {};
    const auto snapshot = take_snapshot(here, node);
    if (!snapshot) return render(snapshot.error());
    auto verdict = rules.evaluate(*snapshot, steady_instant());
    for (const auto& peer : verdict.skipped)
      actors::warn_observers(node, "this node is ready without the presences of " + peer.name + ": "
                                       + peer.reason);
    return std::move(verdict.missing);
  }
};

ready_check::ready_check(tracker t, cluster_node n, millis alone_after)
    : impl_(std::make_unique<impl>(std::move(t), std::move(n), alone_after)) {}
ready_check::~ready_check() = default;
ready_check::ready_check(ready_check&&) noexcept = default;
ready_check& ready_check::operator=(ready_check&&) noexcept = default;

std::string ready_check::missing() {
  const std::lock_guard guard{impl_->mutex};
  if (impl_->ready) return {};
  auto what = impl_->find_missing();
  impl_->ready = what.empty();
  return what;
}

void ready_check::heard(const cluster_event&) {}

expected<void> wait_until_ready(const tracker& t, const cluster_node& n, millis most) {
  if (!t) return make_error(errc::no_such_tracker);
  ready_check check{t, n};
  for (const auto start = steady_instant();; std::this_thread::sleep_for(millis{20})) {
    // Errors that do not pass are those of the tracker and the node themselves.
    if (auto counted = t.stats(); !counted) return std::move(counted.error());
    if (n)
      if (auto peers = n.peers(); !peers) return std::move(peers.error());
    const auto what = check.missing();
    if (what.empty()) return {};
    if (steady_instant() - start >= most) return make_error(errc::timed_out, what);
  }
}

} // namespace rollcall
