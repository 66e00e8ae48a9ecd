// Observers of the nodes must be told each link once, and `sync` must keep its promise.
#include "test/system/virtual/runs/run.hpp"

namespace runs {
namespace {

class links : public workload {
public:
  using workload::workload;

  void started(process& home) override {
    run_.succeeds(home.node.observe([this, &up = up_[&home]](const cluster_event& event) {
      if (event.kind == cluster_event_kind::peer_up)
        run_.require(up.insert(event.node).second, "a second peer_up of " + event.node);
      if (event.kind == cluster_event_kind::peer_down)
        run_.require(up.erase(event.node) == 1, "a peer_down without a link to " + event.node);
      // Dials that cross at the start may cost a link.
      if (event.kind == cluster_event_kind::peer_down && run_.is_calm())
        run_.require(run_.net().now() < 5s, "a healthy link has ended: " + event.text);
      run_.require(event.kind != cluster_event_kind::fatal, "a node has failed: " + event.text);
    }));
  }

  void act(process& home) override {
    if (random_.chance(0.3)) sync(home, run_.is_calm());
  }

  void check_at_rest() override {
    const auto all = run_.live();
    for (auto* const home : all)
      run_.require(up_[home].size() + 1 == all.size(), "at rest, " + home->name + " lacks a link");
    sync(*all.back(), /*is_healthy=*/true);
  }

private:
  void sync(const process& home, bool is_healthy) {
    const auto key = std::to_string(++last_mark_);
    run_.succeeds(home.lobby.track_lease("marks", key, {}, 1h));
    const auto reply = home.lobby.sync(run_.with_jitter(200ms));
    if (!run_.succeeds(reply)) return;
    for (const auto* const peer : run_.live()) {
      const bool is_synced = peer == &home || std::ranges::count(reply->synced, peer->name) != 0;
      run_.require(is_synced || !is_healthy, "a sync has missed a healthy peer");
      run_.require(!is_synced || !peer->lobby.get_by_key("marks", key).empty(),
                   "a synced peer lacks a presence");
    }
  }

  std::map<const process*, std::set<std::string>> up_;
  int last_mark_ = 0;
};

const bool has_links = add_workload<links>("links");

} // namespace
} // namespace runs
