// Our hidden node in an Erlang cluster: links to all nodes, found from any one of them, and the
// scope of `pg` through which we get broadcasts of the adapter. The adapter sends to processes, of
// which our node has one, so it does not matter that the node is hidden.
//
// Thread-safety: none; one thread.
#pragma once

#include "phoenix/dialer.hpp"
#include "phoenix/inbox.hpp"
#include "phoenix/link.hpp"
#include "phoenix/options.hpp"
#include "phoenix/pg_scope.hpp"
#include "phoenix/timeouts.hpp"

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <poll.h>
#include <set>
#include <string>
#include <vector>

namespace rollcall::phoenix {

struct erlang_counters {
  std::uint64_t links = 0; ///< current number
  std::uint64_t links_lost = 0;
  std::uint64_t unreadable = 0; ///< packets without a valid term
  std::uint64_t transfer_bytes = 0; ///< The sum for the current links.
};

class erlang_cluster {
public:
  enum class role : std::uint8_t {
    member,
    /// Only checks that the tracker responds. It has another name and joins no group, so Phoenix
    /// sends it nothing. Only the handler `not_reached` is called.
    probe,
  };
  struct handlers {
    /// Called for messages of the adapter.
    std::function<void(const std::string& node, term&&)> forward;
    /// Called for the answer to a system message.
    std::function<void(const std::string& node, const term& tag)> answer;
    /// Called regularly with the hidden nodes that a node is connected to. We are one of them.
    std::function<void(const std::string& node, const std::set<std::string>&)> hidden;
    std::function<void(const std::string& node)> up;
    /// Called after `up`, once the node runs the PubSub. Earlier messages to it are dropped.
    std::function<void(const std::string& node)> pubsub_found;
    /// Called if the node would not disconnect this bridge when it hangs.
    std::function<void(const std::string& node)> no_timeout;
    std::function<void(const std::string& node, const std::string& why)> down;
    std::function<void(const std::string& node, const std::string& why)> not_reached;
  };

  /// `creation`: different in each life of our node.
  erlang_cluster(role, const phoenix_options&, const std::string& cookie, std::uint32_t creation,
                 inbox&, handlers);

  /// Adds a node to those that are dialed.
  void add_node(const std::string& name);
  /// Dials these nodes if the configured ones fail. Call this before each `tick`.
  void fall_back_to(const std::vector<std::string>& names);
  /// Closes all links and forgets all nodes. The next `tick` starts again with the configured ones.
  void disconnect();
  /// Starts no more dials, because the destructor would have to wait for them.
  void stop_dialing() { dialer_.stop(); }
  /// Handles the end of a dial. Takes ownership of the descriptor.
  void take(const dialed&);
  void add_descriptors(std::vector<pollfd>&) const;
  /// Call this after a poll of the added descriptors.
  void serve(const std::vector<pollfd>&);
  /// Dials, sends ticks, and requests the names of further nodes.
  void tick();
  /// Sends a message of the adapter to a node; empty: to all nodes.
  void send(const std::string& node, const term& forward, traffic = traffic::control);
  /// At the end: sends queued messages, for a short time.
  void drain();
  erlang_counters counters() const;
  /// Returns the linked nodes that run the PubSub.
  std::set<std::string> pubsub_nodes() const;
  /// Returns the linked nodes that run the tracker, with the configured number of shards.
  std::set<std::string> tracker_nodes() const;
  /// Returns how many of those nodes respond now.
  std::size_t reached() const;
  /// Returns why some node is not reached, and what to do.
  std::string problem() const;
  /// Returns true while a node is being dialed or asked for the first time.
  bool is_exploring() const;
  const pg_scope& scope() const noexcept { return scope_; }

private:
  using clock = std::chrono::steady_clock;
  struct known {
    bool seed = false;
    bool listed_by_seed = false;
    bool dialing = false;
    std::unique_ptr<link> connection;
    clock::time_point next_dial{};
    clock::time_point next_question{};
    clock::time_point next_discovery{};
    bool in_scope = false; ///< its scope of `pg` has answered
    bool explored = false; ///< it has listed its peers, or a dial has failed
    clock::time_point seen{};
    std::optional<clock::time_point> unanswered_since;
    clock::time_point pubsub_found{};
    /// Until when the last shard counts as running, and the one after it, which must not exist.
    clock::time_point last_shard_until{}, extra_shard_until{};
    std::string dial_error;

    bool runs_tracker(clock::time_point now) const {
      return now < last_shard_until && now >= extra_shard_until;
    }
  };

  void on_message(const std::string& node, term&&);
  void send_to(link&, const pg_scope::reply&);
  void ask(known&);
  void ask_tracker(const std::string& node);
  void on_echo(const std::string& node, const term& tag);
  void on_pubsub_found(const std::string& node);
  bool responds(const known&) const;
  void discover(known&);
  void on_reply(const std::string& node, const std::string& tag, const term& result);
  void call(known&, const term&);
  void drop_broken();

  role role_;
  phoenix_options options_;
  timeouts timeouts_;
  erlang_pid self_;
  pg_scope scope_;
  handlers on_;
  std::map<std::string, known> nodes_;
  std::optional<clock::time_point> unlinked_since_;
  std::size_t next_served_ = 0;
  bool has_fallen_back_ = false;
  erlang_counters counters_;
  dialer dialer_; // last: its thread ends first
};

} // namespace rollcall::phoenix
