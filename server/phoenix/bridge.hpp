// The state machine of a member of a Phoenix.Tracker cluster: events in, actions out.
//
// Pure and deterministic: no IO, no clock, no CAF. The caller carries out the actions in order.
#pragma once

#include "phoenix/limits.hpp"
#include "phoenix/own_slice.hpp"
#include "phoenix/remote_slice.hpp"
#include "phoenix/timeouts.hpp"
#include "phoenix/topic_filter.hpp"

#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace rollcall::phoenix {

struct bridge_options {
  replica self;               ///< the name of our node, and a life greater than all before
  std::uint32_t creation = 1; ///< part of our pids; different in each life of the node
  std::string tracker = "TR"; ///< its name
  topic_filter from;          ///< topics of Phoenix that are shown
  std::size_t pool_size = 1;  ///< of the Phoenix tracker
  instant broadcast_period{1500};
  instant down_period{30'000}; ///< silence after which a replica is down
  instant link_grace{3'000};   ///< the same if its link is lost
  std::size_t max_presences = limit::presences;
  /// First id of a mirrored presence. The next bridge of a process begins at `next_id` of the one
  /// before, since the mirror may still have changes of that one in its queue.
  std::uint64_t first_id = 1;
};

/// A presence of the rollcall cluster, for Phoenix.
struct outgoing {
  std::string id; ///< unique; updates do not change it
  std::string topic, key;
  term meta;
  std::string ref{}, prev_ref{}; ///< in rollcall; `prev_ref` is empty before the first update
};

struct bridge_actions {
  struct message_to {
    std::string node; ///< empty: all nodes
    term forward;
    traffic kind = traffic::control;
  };
  std::vector<message_to> send;
  std::vector<mirror_change> mirror;
  std::vector<rejection> rejected;
  std::vector<replica> up, down;
  std::vector<replica> clashes; ///< other nodes with our name
  /// A shard that no node answers for, though nodes are linked for a while: the setup is wrong.
  std::optional<std::size_t> unheard{};
};

struct bridge_counters {
  std::uint64_t unreadable = 0;  ///< malformed or unknown messages
  std::uint64_t other_shard = 0; ///< messages for shards that the pool does not have
  std::uint64_t state_requests = 0;
  std::uint64_t states_sent = 0;
  std::uint64_t deltas_sent = 0;
  std::uint64_t over_limit = 0;   ///< joins and replicas that a limit kept out
  std::uint64_t refused = 0;      ///< presences too large for rollcall
  std::uint64_t name_clashes = 0; ///< messages of other nodes with our name
};

class bridge {
public:
  explicit bridge(bridge_options);

  /// Handles `{forward_to_local, ...}` from a node. Ignores messages to other topics, and messages
  /// in the name of another node: each replica sends its own.
  void receive(const std::string& node, term&& forward, instant now, bridge_actions&);
  /// Handles a new connection to a node that may not run the PubSub yet.
  void connected(const std::string& node, instant now);
  /// Call this once messages to the node reach its PubSub.
  void link_up(const std::string& node, instant now, bridge_actions&);
  void link_down(const std::string& node, instant now, bridge_actions&);
  /// Adds a presence, or changes its meta and ref.
  void put(outgoing&&);
  void remove(const std::string& id);
  /// Handles the list of hidden nodes that a node is connected to. Ends the replicas of the
  /// `predecessors` that are not among them, once the node has our presences: otherwise it would
  /// show those of the rollcall cluster twice until its down_period is over.
  void hidden_nodes(const std::string& node, const std::set<std::string>& names,
                    const std::vector<std::string>& predecessors, bridge_actions&);
  /// Handles the answer of a shard of Phoenix to `write_echo`.
  void receive_echo(const std::string& node, const term& tag, instant now);
  /// Sends the changes since the last flush to all nodes. Limits its rate, since each merge of
  /// Phoenix walks over all its presences. Changes after a quiet time are sent at once.
  void flush(instant now, bridge_actions&);
  /// Call this in place of `flush` while no node is linked. A new link gets the state.
  void skip_deltas() noexcept;
  /// Returns the time until pending changes may be flushed.
  std::optional<instant> until_flush(instant now) const;
  /// Call this a few times per broadcast period.
  void tick(instant now, bridge_actions&);
  /// While this is set, the presences of unreachable replicas stay, for a successor to replace.
  void keep_copies(bool keep) noexcept { keeps_copies_ = keep; }
  /// Leaves the cluster: Phoenix drops our presences, and its presences leave here.
  void end(bridge_actions&);
  /// Large messages are merged in pieces, and so do the presences of lost replicas leave. Returns
  /// true while there is more to do; then call `proceed` when the last changes have been shown.
  bool has_more() const noexcept;
  /// Does the next piece.
  void proceed(bridge_actions&);

  /// Returns the number of presences that were copied, plus that of the completed state transfers.
  std::size_t progress() const;
  /// Returns true if these nodes have merged our state, and we have merged theirs.
  bool in_sync_with(const std::set<std::string>& nodes) const;
  std::size_t outgoing_count() const noexcept { return shard_of_.size(); }
  std::size_t incoming_count() const noexcept { return held_; }
  std::uint64_t next_id() const noexcept { return next_id_; }
  const bridge_counters& counters() const noexcept { return counters_; }
  /// Returns the names of other trackers that were heard.
  const std::set<std::string>& other_trackers() const noexcept { return other_trackers_; }

private:
  struct peer {
    explicit peer(replica who) : slice(std::move(who)) {}
    remote_slice slice;
    instant heard{0};
    instant asked{0};
    int repeats = 0;                       ///< of that request
    std::optional<instant> answered{}; ///< its last request for our state
    bool waits = false;                ///< for the full state of the peer
    bool up = false;
    std::uint64_t state_in_flight = 0; ///< The serial number of a state that it has yet to merge.
  };
  /// A shard of a linked node that has not answered: it runs later than its node.
  struct question {
    instant since{0}, asked{0};
  };
  struct shard {
    own_slice own;
    std::map<std::string, question> open; ///< by the name of the node
    bool heard = false;                   ///< any node, ever
    std::map<std::string, peer> peers; ///< by the name of the node
    instant beat{0};
    bool beats = false;
    instant next_flush{0};
    instant flushed_at{0};
    std::set<std::string> merging;  ///< nodes that have not merged the last delta yet
    std::size_t held = 0;           ///< number of presences of Phoenix
  };
  struct out_entry {
    std::size_t shard = 0;
    std::uint64_t pid = 0;
  };
  /// Presences of a lost replica, which leave in pieces.
  struct departure {
    std::size_t shard = 0;
    std::string node;
    remote_slice::presences left;
  };

  peer* hear(std::size_t number, const message&, instant now, bridge_actions&);
  static bool has_room(shard&);
  bool has_room_again() const noexcept;
  void take_part(std::size_t number, peer&, own_part&&, std::optional<std::uint64_t> clock,
                 instant now, bridge_actions&);
  void merge_piece(std::size_t number, peer&, bridge_actions&);
  void leave_piece(bridge_actions&);
  bool still_leaves(std::size_t number, const std::string& node) const;
  bool wants(const tracked&, bridge_actions&);
  void greet(std::size_t number, peer&, bool with_state, bridge_actions&);
  void send_state(std::size_t number, peer&, const term& ref, bridge_actions&);
  void send_echo(std::string node, const echo&, bridge_actions&) const;
  void answer(std::size_t number, peer&, const term& ref, instant now, bridge_actions&);
  void ask(std::size_t number, peer&, instant now, bridge_actions&);
  void lose(std::size_t number, peer&, bridge_actions&);
  void send(std::size_t number, std::string node, term message, bridge_actions&,
            traffic = traffic::control) const;
  void beat(std::size_t number, std::string node, bridge_actions&) const;
  void look_for(std::size_t number, const std::string& node, instant now, bridge_actions&);
  void look_again(instant now, bridge_actions&);
  term phx_ref(const std::string& ref, std::uint64_t pid_number) const;
  term next_ref();

  bridge_options options_;
  std::vector<shard> shards_;
  std::map<std::string, out_entry> shard_of_; ///< of outgoing presences
  std::map<std::string, instant> lost_links_;
  std::set<std::string> other_trackers_;
  std::optional<instant> complain_at_; ///< that a shard is unheard
  bool keeps_copies_ = false;
  std::set<std::pair<std::string, std::string>> ended_; ///< other bridges, by node
  std::size_t held_ = 0;                                ///< presences in all slices
  std::vector<departure> leaving_;
  std::uint64_t next_id_, refs_ = 0;
  std::uint64_t next_pid_ = 16; ///< lower numbers are those of processes of the node
  bridge_counters counters_;
};

} // namespace rollcall::phoenix
