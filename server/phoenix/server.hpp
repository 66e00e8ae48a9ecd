// The bridge as a part of a rollcall node: one thread is a member of the Erlang cluster, another
// one mirrors the presences of Phoenix.
//
// If there are several bridges to one Phoenix tracker, one is active (election.hpp), and the others
// stand by. Each is a presence in the topic `bridges_topic`.
#pragma once

#include "phoenix/counters.hpp"
#include "phoenix/options.hpp"
#include "rollcall/cluster.hpp"
#include "rollcall/tracker.hpp"

#include <functional>
#include <memory>
#include <string>

namespace rollcall::phoenix {

struct server_events {
  std::function<void(const std::string& node)> up{};
  std::function<void(const std::string& node, const std::string& why)> down{};
  std::function<void(const std::string& node, const std::string& why)> not_reached{};
  /// Called with what is probably wrong in the options if no node of Phoenix answers.
  std::function<void(const std::string& why)> nothing_heard{};
  /// Called when this bridge becomes active or inactive.
  std::function<void(bool active)> active{};
  /// Called with counters of lost data when they change, at most once a minute.
  std::function<void(const std::string& counters)> losses{};
  /// Called for a join whose topic and key the other side has, too, in any thread. `node`: the
  /// Erlang node.
  std::function<void(const std::string& topic, const std::string& key, const std::string& node)>
      same_key{};
  /// Called if another member of the Phoenix cluster has our --erlang-name.
  std::function<void(const std::string& node)> name_clash{};
  /// Called, in any thread, for a Phoenix presence that cannot be made visible.
  std::function<void(const std::string& topic, const std::string& key, const std::string& why)>
      rejected{};
  /// Called if an Erlang node would not disconnect this bridge when it hangs.
  std::function<void(const std::string& node)> no_timeout{};
};

class server {
public:
  /// Requires valid options. Events are called in the thread of the bridge, unless stated
  /// otherwise.
  server(tracker, const cluster_node&, const phoenix_options&, std::string cookie, server_events);
  /// Hands over to a standby, leaves the Phoenix cluster, ends the mirrored presences, and waits
  /// for the threads.
  ~server();
  server(const server&) = delete;
  server& operator=(const server&) = delete;

  /// Call this once the node has the presences of its cluster. Until then, the bridge cannot know
  /// of other bridges, and is not active. Thread-safety: any thread.
  void caught_up();
  /// Returns the counters, at most some tenths of a second old. Thread-safety: any thread.
  phoenix_counters counters() const;
  /// Returns why this bridge does not work, or could not take over. Returns an empty string if there
  /// is no such reason, or if the node itself has not caught up. Thread-safety: any thread.
  std::string unready() const;

private:
  class impl;
  std::unique_ptr<impl> impl_;
};

} // namespace rollcall::phoenix
