// A cluster without a network: the endpoints of several actor systems in this process pass frames
// to each other. Must outlive the actor systems.
#pragma once

#include "actors/basics/access.hpp"
#include "actors/directory/node_state.hpp"
#include "cluster/wire/dispatch.hpp"
#include "test/actors/fixture.hpp"

#include <map>
#include <tuple>

namespace fixture {

class fabric {
public:
  /// Spawns the endpoint of a node in that actor system, linked with all others.
  rollcall::cluster_node join(test_system& system, const std::string& name) {
    auto endpoint = system.get().spawn([this, name](caf::event_based_actor*) -> caf::behavior {
      return {
          [this, name](const rollcall::cluster::attach_shard& x) { attach(name, x); },
          [this](const rollcall::cluster::detach_shard& x) {
            const std::lock_guard guard{mutex_};
            std::erase_if(shards_, [&](const auto& entry) { return entry.second == x.shard; });
          },
          [this, name](const rollcall::cluster::send_frame& x) { pass(name, x); },
          [this, name](const rollcall::cluster::send_dispatch& x) { return pass(name, x); },
          [this](const rollcall::cluster::get_peers&) {
            const std::lock_guard guard{mutex_};
            ++requests_;
            return rollcall::cluster::peer_list{};
          },
          [](const rollcall::cluster::resolve_remote&) -> caf::result<rollcall::cluster::resolved> {
            return rollcall::make_error(errc::unreachable); // handles cannot be sent here
          },
      };
    });
    system.adopt(endpoint);
    auto state = std::make_shared<rollcall::actors::node_state>();
    state->system = &system.get();
    state->endpoint = endpoint;
    state->name = name;
    state->start.finish({});
    return rollcall::actors::access::make_node(std::move(state));
  }
  /// Drops frames between them from now on.
  void cut(const std::string& a, const std::string& b, bool yes = true) {
    const std::lock_guard guard{mutex_};
    for (const auto& pair : {std::pair{a, b}, std::pair{b, a}})
      if (yes)
        cuts_.insert(pair);
      else
        cuts_.erase(pair);
  }

  /// All endpoints stall until the result is unlocked.
  std::unique_lock<std::mutex> pause() { return std::unique_lock{mutex_}; }

  /// Returns the number of dispatches to that node.
  std::size_t dispatches(const std::string& node) {
    const std::lock_guard guard{mutex_};
    return dispatches_[node];
  }
  /// Returns the number of requests that dispatches and syncs have sent to the endpoints.
  std::size_t requests() {
    const std::lock_guard guard{mutex_};
    return requests_;
  }

private:
  using address = std::tuple<std::string, std::string, std::uint32_t>;

  void attach(const std::string& name, const rollcall::cluster::attach_shard& x) {
    const std::lock_guard guard{mutex_};
    shards_[{name, x.tracker.name, x.shard}] = x.handle;
    for (const auto& [where, shard] : shards_) {
      const auto& [node, tracker, number] = where;
      if (node == name || tracker != x.tracker.name || number != x.shard) continue;
      rollcall::compat::anon_send(x.handle, rollcall::cluster::link_changed{node, true});
      rollcall::compat::anon_send(shard, rollcall::cluster::link_changed{name, true});
    }
  }
  rollcall::cluster::dispatched pass(const std::string& name,
                                     const rollcall::cluster::send_dispatch& x) {
    const std::lock_guard guard{mutex_};
    rollcall::cluster::dispatched result;
    const auto all = rollcall::cluster::split_dispatches(x.batch);
    ++requests_;
    for (const auto& [node, messages] : x.routes) {
      const auto found = shards_.find({node, x.tracker, x.shard});
      const bool sent = found != shards_.end() && cuts_.count({name, node}) == 0;
      result.sent.emplace_back(sent ? messages.size() : 0, true);
      if (!sent) continue;
      dispatches_[node] += messages.size();
      rollcall::cluster::dispatches_received out{{}, messages.size(), name, x.stamp};
      for (const auto i : messages)
        rollcall::cluster::append_dispatch(out.batch, all[i].topic, all[i].content);
      rollcall::compat::anon_send(found->second, std::move(out));
    }
    return result;
  }
  void pass(const std::string& name, const rollcall::cluster::send_frame& x) {
    const std::lock_guard guard{mutex_};
    for (const auto& to : x.to) {
      const auto found = shards_.find({to, x.tracker, x.shard});
      if (found == shards_.end() || cuts_.count({name, to}) != 0) continue;
      rollcall::compat::anon_send(found->second, rollcall::cluster::frame_received{name, *x.bytes});
    }
  }

  std::mutex mutex_;
  std::map<address, caf::actor> shards_;
  std::set<std::pair<std::string, std::string>> cuts_;
  std::map<std::string, std::size_t> dispatches_;
  std::size_t requests_ = 0;
};

/// Returns what an endpoint passes to a shard for one dispatched message.
inline rollcall::cluster::dispatches_received arrival(std::string_view topic,
                                                      std::string_view content) {
  rollcall::cluster::dispatches_received result{{}, 1};
  rollcall::cluster::append_dispatch(result.batch, topic, content);
  return result;
}

/// Options with short periods: a silent node is down within 0.2 s.
inline rollcall::tracker_options quick(std::size_t pool_size = 1) {
  rollcall::tracker_options x;
  x.name = "lobby";
  x.pool_size = pool_size;
  x.broadcast_period = 50ms;
  x.max_silent_periods = 2;
  x.flush_interval = 5ms;
  x.permdown_period = 120s;
  return x;
}

/// The same with a long `down_period`, so that no node is called down on a busy machine.
inline rollcall::tracker_options patient(std::size_t pool_size = 1) {
  auto x = quick(pool_size);
  x.down_period = 60s;
  return x;
}

/// Two linked nodes, "a" and "b", each with one tracker.
struct two_nodes {
  explicit two_nodes(const rollcall::tracker_options& options = patient(),
                     rollcall::handler_factory of_b = {})
      : a(sa.started(options, {}, frames.join(sa, "a"))),
        b(sb.started(options, std::move(of_b), frames.join(sb, "b"))) {}

  /// Drops frames between the two from now on, or stops that.
  void cut(bool yes = true) { frames.cut("a", "b", yes); }

  fabric frames;
  test_system sa, sb;
  rollcall::tracker a, b;
};

} // namespace fixture
