// The protocol of a scope of Erlang's `pg`, for a node whose only process joins the groups of a
// Phoenix.PubSub adapter. Pure.
//
// A scope introduces itself by `discover`. The other one answers with the groups of its processes
// (`sync`), and sends changes (`join`, `leave`). Our process joins every group of the adapter that
// any node has, so that it gets a broadcast whichever group the sender chose.
#pragma once

#include "phoenix/term.hpp"

#include <map>
#include <set>
#include <string>
#include <string_view>
#include <vector>

namespace rollcall::phoenix {

class pg_scope {
public:
  struct reply {
    bool to_all = false; ///< to the scopes of all connected nodes
    erlang_pid to{};
    term what;
  };

  /// `pubsub`: its name, such as "PS" or ":ps".
  pg_scope(std::string_view pubsub, erlang_pid self);

  /// Returns the message for the scope of a node that has connected. Repeat it regularly, since a
  /// restarted scope does not look for hidden nodes.
  term discover() const;
  /// Handles a message. Returns false if it is not one of a scope.
  bool receive(const term&, std::vector<reply>& out);
  /// Returns the registered name of the adapter's first process on a node. It is empty until the
  /// node's scope has announced that process.
  std::string_view worker_on(const std::string& node) const;
  /// Call this when a link is lost. The node may come back with another version.
  void forget(const std::string& node) { workers_.erase(node); }
  const std::string& adapter() const noexcept { return adapter_; }
  const std::set<std::string>& groups() const noexcept { return groups_; }
  /// Returns the names of all Phoenix.PubSub that other scopes have told of, such as "PS".
  const std::set<std::string>& pubsubs() const noexcept { return pubsubs_; }
  /// Returns true if ours is one of them.
  bool has_pubsub() const { return pubsubs_.contains(pubsub_of(adapter_)); }

private:
  static std::string pubsub_of(std::string_view adapter);
  void learn(const term& scope, const term& group, std::vector<reply>& out);

  std::string adapter_;
  erlang_pid self_;
  std::set<std::string> groups_, pubsubs_;
  std::map<std::string, std::string> workers_; ///< by node
};

/// Returns the registered name of the scope.
inline constexpr std::string_view pg_scope_name = "Elixir.Phoenix.PubSub";

} // namespace rollcall::phoenix
