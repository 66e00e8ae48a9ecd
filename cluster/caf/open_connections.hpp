// The open connections of a node, with limits for each peer and each certificate. It applies the
// rules of cluster/mesh/connection_rules.hpp.
//
// Thread-safety: any thread.
#pragma once

#include "cluster/caf/connection.hpp"
#include "cluster/mesh/connection_rules.hpp"

#include <functional>
#include <memory>
#include <mutex>
#include <set>
#include <string>
#include <utility>
#include <vector>

namespace rollcall::cluster {

class open_connections {
public:
  using list = std::vector<std::shared_ptr<connection_state>>;

  open_connections(std::string own_name, const link_limits& limits,
                   std::chrono::milliseconds silence_timeout)
      : own_name_(std::move(own_name)),
        silence_timeout_(silence_timeout),
        most_per_node_(limits.max_connections_per_node),
        most_per_certificate_(limits.max_connections_per_certificate) {}

  /// Adds a connection. Errors: limit_reached; unreachable if another node uses its CAF
  /// node id, or if the peer has a better connection. Cuts those that the new one replaces, and
  /// adds them to `replaced`: CAF may have the new one when they are closed.
  connection_refusal add(const std::shared_ptr<connection_state>&, list& replaced);

  /// Sets whether that node has a link.
  void linked(const std::string& node, bool);
  bool is_linked(const std::string& node) const;
  /// Returns the name that the process with this CAF node id greeted with; else empty.
  std::string name_of(const std::string& caf_node) const;
  std::shared_ptr<const connection_state> connection_of(const std::string& caf_node) const;

  /// Cuts the connections to that node that must not outlast its link. Returns true if one of its
  /// connections has bytes that this process has not read.
  bool cut_after(mesh::link_loss, const std::string& node);
  void cut_if(const std::function<bool(const connection_state&)>&);
  std::set<std::string> nodes(); ///< those with an open connection

private:
  list standing();
  mesh::winner winner_of(const connection_state& newer, const connection_state& older) const;

  const std::string own_name_;
  std::chrono::milliseconds silence_timeout_;
  std::size_t most_per_node_;
  std::size_t most_per_certificate_;
  mutable std::mutex mutex_; ///< guards what follows
  std::vector<std::weak_ptr<connection_state>> all_;
  std::set<std::string> linked_;
};

} // namespace rollcall::cluster
