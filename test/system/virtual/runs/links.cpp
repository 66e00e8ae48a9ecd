// Observers of the nodes must be told each link once, no connection may stay without a link, and
// `sync` must keep its promise.
#include "sim/cluster/scheduler.hpp"
#include "test/system/virtual/runs/run.hpp"

namespace runs {
namespace {

class links : public workload {
public:
  using workload::workload;

  void started(process& home) override {
    run_.succeeds(home.node.observe([this, &home](const cluster_event& event) {
      auto& up = up_[&home];
      if (event.kind == cluster_event_kind::peer_up)
        run_.require(up.insert(event.node).second, "a second peer_up of " + event.node);
      if (event.kind == cluster_event_kind::peer_down) {
        run_.require(up.erase(event.node) == 1, "a peer_down without a link to " + event.node);
        run_.require(run_.has_had_faults(), "a healthy link has ended: " + event.text);
        lost_at_[&home][event.node] = kernel_of(home).running_time();
      }
      // A seed may not listen yet.
      if (event.kind == cluster_event_kind::refused && !event.text.ends_with("Connection refused"))
        run_.require(run_.has_had_faults(), "a dial has failed without a fault: " + event.text);
      run_.require(event.kind != cluster_event_kind::fatal, "a node has failed: " + event.text);
    }));
  }

  void act(process& home) override {
    if (random_.chance(0.3)) sync(home, run_.is_calm());
  }

  void check() override {
    for (const auto* const home : run_.live()) {
      const auto& kernel = kernel_of(*home);
      for (const auto& [number, socket] : kernel.sockets) {
        if (socket.peer.empty() || up_[home].contains(socket.peer)) continue;
        const auto unlinked_since = std::max(socket.since, lost_at_[home][socket.peer]);
        run_.require(kernel.running_time() - unlinked_since <= 30s,
                     fmt::format("a connection of {} to {} has outlasted its link by 30 s",
                                 home->name, socket.peer));
      }
    }
  }

  void check_at_rest() override {
    const auto all = run_.live();
    for (auto* const home : all) {
      run_.require(up_[home].size() + 1 == all.size(), "at rest, " + home->name + " lacks a link");
      // A node may be checking an address just now.
      run_.await([&] { return kernel_of(*home).sockets.size() + 1 == all.size(); }, 1s,
                 "at rest, " + home->name + " has more sockets than peers");
    }
    sync(*all.back(), /*is_healthy=*/true);
  }

private:
  static const cluster::simulated::process& kernel_of(const process& home) {
    return dynamic_cast<cluster::simulated::scheduler&>(*cluster::simulator::current())
        .process_of(home.system);
  }

  void sync(const process& home, bool is_healthy) {
    const auto key = std::to_string(++last_mark_);
    run_.succeeds(home.lobby.track_lease("marks", key, {}, 1h));
    // Before readiness, it may first wait 4.5 s behind the messages of other workloads.
    const auto reply =
        home.lobby.with_timeout(home.is_ready ? 5s : 10s).sync(run_.with_jitter(200ms));
    if (!run_.succeeds(reply)) return;
    for (const auto* const peer : run_.live()) {
      const bool is_synced = peer == &home || std::ranges::count(reply->synced, peer->name) != 0;
      run_.require(is_synced || !is_healthy, "a sync has missed a healthy peer");
      run_.require(!is_synced || !peer->lobby.get_by_key("marks", key).empty(),
                   "a synced peer lacks a presence");
    }
  }

  std::map<const process*, std::set<std::string>> up_;
  std::map<const process*, std::map<std::string, cluster::simulated::time_point>> lost_at_;
  int last_mark_ = 0;
};

const bool has_links = add_workload<links>("links");

} // namespace
} // namespace runs
