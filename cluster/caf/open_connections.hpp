// The open connections of a node, with limits for each peer and each certificate. It applies the
// rules of connection_rules.hpp and unlinked_connections.hpp in cluster/mesh.
//
// Thread-safety: any thread.
#pragma once

#include "cluster/caf/connection.hpp"
#include "cluster/mesh/connection_rules.hpp"
#include "cluster/mesh/unlinked_connections.hpp"

#include <functional>
#include <map>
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

  /// Within `setup_time`, a connection can take all steps to a link.
  open_connections(std::string own_name, const link_limits& limits,
                   std::chrono::milliseconds silence_timeout, std::chrono::milliseconds setup_time)
      : own_name_(std::move(own_name)),
        silence_timeout_(silence_timeout),
        most_per_node_(limits.max_connections_per_node),
        most_per_certificate_(limits.max_connections_per_certificate),
        unlinked_(silence_timeout, setup_time) {}

  /// Adds a connection. Errors: limit_reached; unreachable if another node uses its CAF
  /// node id, or if the peer has a better connection. Cuts those that the new one replaces, and
  /// adds them to `replaced`: CAF may have the new one when they are closed.
  connection_refusal add(const std::shared_ptr<connection_state>&, list& replaced);

  /// Only the first crossing with a process counts until that process has a link, because all of
  /// its connections may stall while ours work.
  mesh::dial_turn turn_of(const connection_state& dialed);

  /// Sets whether that node has a link.
  void linked(const std::string& node, bool);
  bool is_linked(const std::string& node) const;
  /// These two say which process has the link.
  void link_up(mesh::channel_id, const std::string& caf_node);
  void link_down(const mesh::down&);
  /// Returns the running time at which `cut_unlinked` has work to do.
  instant next_due() const;
  void cut_unlinked();
  /// Returns the name that the process with this CAF node id greeted with; else empty.
  std::string name_of(const std::string& caf_node) const;
  std::shared_ptr<const connection_state> connection_of(const std::string& caf_node) const;

  /// Cuts the connections to that node that must not outlast its link. Returns true if one of its
  /// connections has bytes that this process has not read.
  bool cut_after(mesh::link_loss, const std::string& node);
  void cut_if(const std::function<bool(const connection_state&)>&);
  /// Keeps the token until the connections that are open now have closed.
  void keep_until_closed(const std::shared_ptr<void>& token);
  std::set<std::string> nodes(); ///< those with an open connection

private:
  using connection_id = mesh::unlinked_connections::connection_id;

  list standing();
  mesh::winner winner_of(const connection_state& newer, const connection_state& older) const;

  const std::string own_name_;
  std::chrono::milliseconds silence_timeout_;
  std::size_t most_per_node_;
  std::size_t most_per_certificate_;
  mutable std::mutex mutex_;                                     ///< guards what follows
  std::map<connection_id, std::weak_ptr<connection_state>> all_; ///< The oldest comes first.
  connection_id last_id_ = 0;
  mesh::unlinked_connections unlinked_;
  std::set<std::string> linked_;
  std::map<std::string, connection_id> first_crossings_; ///< `last_id_` at that time, by process.
};

} // namespace rollcall::cluster
