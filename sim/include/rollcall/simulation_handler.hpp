// Runs an application's handler on a node of a simulated cluster.
//
//     sim::world w{42, sim::settings::calm(3)};
//     sim::handlers lobby{w, 1, rollcall::make_handler<my_lobby>()};  // on node 1
//     w.start_all();
//     w.run_until(10s);
//     w.track(0, "room:1", "ada");
//     w.run_until(11s);
//     CHECK(lobby.at<my_lobby>(0).guests() == 1);
//
// As on a real node, there is a handler for each shard, and a new one when the node or the shard is
// restarted. It gets diffs and events when a shard would call it. Differences: `context().tracker`
// and `context().system` are null (use `w.presences(node, topic)`), the timeout of `init` does not
// occur, `first` and `last` are not set, and `handle_info` is called only by `send`.
//
// Link rollcall::rollcall and rollcall::simulation. Exceptions of the handler are not caught, so
// that the test fails; a real shard reports `handler_failed`.
#pragma once

#include "rollcall/simulation.hpp"
#include "rollcall/tracker_handler.hpp"

#include <cstddef>
#include <memory>
#include <stdexcept>
#include <string>
#include <utility>
#include <vector>

namespace rollcall::sim {

class handlers : public listener {
public:
  /// Requires that the node has not started, since the begin of a life is not reported again.
  handlers(world& w, int node, handler_factory make)
      : world_(w),
        node_(node),
        make_(std::move(make)),
        made_(static_cast<std::size_t>(w.shards())) {
    world_.listen(node_, this);
  }
  ~handlers() override { world_.listen(node_, nullptr); }

  /// Returns the handler of a shard; null while the node does not run, or if `init` did not return
  /// ok.
  tracker_handler* get(int shard = 0) const {
    return made_.at(static_cast<std::size_t>(shard)).get();
  }
  /// Returns the same handler as a `Handler`. Throws std::logic_error if there is none.
  template <class Handler>
  Handler& at(int shard = 0) const {
    auto* x = dynamic_cast<Handler*>(get(shard));
    if (x == nullptr) throw std::logic_error("there is no such handler on this node now");
    return *x;
  }
  /// Calls `handle_info` of the handler of a shard, if there is one.
  template <class T>
  void send(int shard, T what) {
    // CAF 1.x needs its types for a message, and a simulation has no actor system.
    [[maybe_unused]] static const bool registered = (compat::init_core_types<>(), true);
    if (auto* x = get(shard)) x->handle_info(info{caf::make_message(std::move(what))});
  }

  void begins(int shard, const replica_id& self) override {
    auto& x = made_.at(static_cast<std::size_t>(shard));
    x = make_ ? make_(static_cast<std::size_t>(shard)) : nullptr;
    if (!x) return;
    handler_context c;
    c.shard = static_cast<std::size_t>(shard);
    c.shard_name = world_.options().name + "_shard" + std::to_string(shard);
    c.node_name = self.name;
    x->bind(std::move(c));
    const auto said = x->init();
    if (said.what() != init_result::kind::ok)
      x = nullptr;
    else if (said.next())
      said.next()();
  }
  void told(int shard, const diff& changes) override {
    if (auto* x = get(shard)) x->handle_diff(changes);
  }
  void changed(int shard, const cluster::replica_event& what) override {
    auto* x = get(shard);
    if (x == nullptr) return;
    tracker_event e;
    e.kind = what.what;
    e.tracker = world_.options().name;
    e.shard = static_cast<std::uint32_t>(shard);
    e.replica = what.whose;
    x->handle_event(e);
  }
  void ends(int shard) override { made_.at(static_cast<std::size_t>(shard)) = nullptr; }

private:
  world& world_;
  int node_;
  handler_factory make_;
  std::vector<std::unique_ptr<tracker_handler>> made_;
};

} // namespace rollcall::sim
