// The cluster under test: its processes, the network between them, load and faults.
#pragma once

#include "faults/key_watch.hpp"
#include "faults/load.hpp"
#include "faults/member.hpp"
#include "faults/namespaces.hpp"
#include "test/support/proxy.hpp"
#include "faults/recorder.hpp"
#include "faults/schedule.hpp"

#include <atomic>
#include <chrono>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

namespace rollcall::faults {

struct cluster_settings {
  std::uint64_t seed = 1;
  int nodes = 8;
  int topics = 3;
  double rate = 100; ///< operations per second, for all nodes together
  bool with_namespaces = false;
  std::string tls_dir;      ///< the nodes' certificates; empty: plain TCP
  std::string faketime;     ///< path of the library; empty: no clock faults
  std::string program;      ///< path of `rollcall`
  std::string next_program; ///< path of a later version, which the last nodes run
  int next_nodes = 0;
  std::string dir; ///< for logs and other files
  faults::periods periods;
  std::vector<std::string> more; ///< additional options of every node
};

struct cluster_counts {
  std::uint64_t acked = 0, refused = 0, reads = 0, downs = 0, unexpected_downs = 0, restarts = 0;
  std::vector<std::string> unexpected; ///< the first few of them
  std::uint64_t wrong_refs = 0;
  std::uint64_t deploys = 0;      ///< whose keys were tracked on another node in time
  std::uint64_t keys_watched = 0; ///< their keys, once for each observer without another fault
  /// Replicas called down beside a cut, since a link around it took longer than link_grace.
  std::uint64_t late_links = 0;
};

class cluster {
public:
  explicit cluster(const cluster_settings&);
  ~cluster();
  cluster(const cluster&) = delete;
  cluster& operator=(const cluster&) = delete;

  /// The reason if a node could not be started, or ended by itself; else empty.
  const std::string& failure() const noexcept { return failure_; }
  means can() const;

  /// Starts all nodes, and waits until all see each other. Returns false after a timeout.
  bool start(milliseconds patience);
  /// Ends all nodes in order. Returns false if one does not end in 10 s.
  bool stop();
  /// Runs the cluster for this time, or until the condition holds.
  void run(milliseconds, const std::function<bool()>& until = nullptr);
  void set_load(bool on) noexcept { load_on_ = on; }
  void read_every(milliseconds x) noexcept { read_every_ = x; }

  /// `living`: number of presences of the nodes that it hits.
  std::size_t inject(const fault&);
  void undo(const fault&);
  /// Records that there are no faults any more. Elements acknowledged until now are settled.
  void healed();
  /// Returns true if all nodes run again after all faults were undone.
  bool all_up() const;
  /// Returns true if the last read of each node and topic, requested after the healing, is right.
  bool all_agree() const;

  /// From now on the presences of these nodes may leave each other's lists only if they have had no
  /// link for `link_grace`. For a single node, that applies to its pairs with all other nodes.
  void keep_shown(std::vector<int> nodes);
  /// Returns true if all links between these nodes have been lost since then.
  bool links_lost() const;
  /// Returns true if no other node passes on these links, as the nodes have said since the healing.
  bool links_direct() const;

  /// Returns true if every node has links to all others, and holds none of them down.
  bool linked() const;
  /// Returns the name of two nodes whose link does not pass through the proxy, so that no fault
  /// would reach it; empty if there are none, or no proxy.
  std::string beside_the_proxy() const;
  /// Describes what the cluster still waits for; empty if it waits for nothing.
  std::string waits_for() const;

  /// Returns what observers saw absent since the last call: keys of a deploy, or the presences of a
  /// node that `keep_shown` names.
  std::vector<std::string> take_absent() { return std::exchange(absent_, {}); }

  recorder& records() noexcept { return records_; }
  const cluster_counts& counts() const noexcept { return counts_; }
  proxy_counts proxied() const { return proxy_ ? proxy_->counts() : proxy_counts{}; }
  /// Returns false if the node runs `next_program`.
  bool runs_program(int node) const noexcept {
    return node < settings_.nodes - settings_.next_nodes;
  }
  /// Such a node looks up names all the time, and each lookup may hold a socket for long.
  bool has_dead_names(int node) const {
    return nodes_[static_cast<std::size_t>(node)].has_dead_names;
  }
  member& at(int node) { return nodes_[static_cast<std::size_t>(node)].process; }
  /// Returns the number of acknowledged presences of a node.
  std::size_t living(int node) const;
  instant now() const;
  std::string log_of(int node) const;

private:
  /// How a draining node ends.
  enum class ending { none, quit, bye, killed };
  struct slot {
    member process;
    std::optional<faults::load> load;
    std::uint16_t port = 0;
    bool stopped = false;               ///< SIGSTOP
    bool log_full = false;              ///< from its next start on
    fault_kind life = fault_kind::kill; ///< the fault of its next life
    bool has_dead_names = false;
    bool clocked = false;
    bool draining = false;
    ending going = ending::none; ///< how it will end
    instant lease_over = 0;      ///< when the lease of its drain ends
    int reads_waiting = 0;
    instant next_read = 0;
    std::vector<bool> right;          ///< by topic: its last read is right
    std::vector<bool> links;          ///< by other node, as it reports
    std::vector<std::string> up_life; ///< by owner: the incarnation last reported up
  };

  slot& of(int n) { return nodes_[static_cast<std::size_t>(n)]; }
  void spawn(int n);
  void end(int n, ending);
  void kill(int n) { end(n, ending::killed); }
  void take_event(int n, const boost::json::object&);
  void issue_load();
  void issue_reads();
  void read_topic(int n, int topic);
  void operate(int n);
  void apply();
  void reset_again();
  void drain(const fault&);
  void prepare_deploy(const fault&);
  void begin_deploy(const fault&);
  void end_deploy();
  void bring_back(const fault&);
  void exclude_disturbed(const fault&);
  void take_diff(int n, const boost::json::object&);
  std::string unread_log(int n);
  std::string clock_of(int n) const { return settings_.dir + "/" + node_name(n) + ".clock"; }
  std::vector<std::string> command_of(int n) const;

  cluster_settings settings_;
  std::string failure_;
  std::vector<slot> nodes_;
  std::unique_ptr<std::atomic<pid_t>[]> pids_; ///< read by the thread of the proxy
  std::unique_ptr<proxy> proxy_;
  std::unique_ptr<namespaces> spaces_;
  recorder records_;
  cluster_counts counts_;
  random_stream random_;
  element_id next_id_ = 1;
  std::chrono::steady_clock::time_point started_;
  bool load_on_ = true;
  milliseconds read_every_{250};
  instant next_operation_ = 0;
  int next_node_ = 0;
  struct pair_state {
    bool cut = false;
    instant disturbed_until = 0; ///< never: it is still disturbed
    instant link_lost = never;   ///< never: there is a link
    bool lost_once = false;      ///< since `keep_shown`
    bool direct = false;         ///< the link, as the node has said since the healing
  };
  pair_state& between(int a, int b) {
    return between_[static_cast<std::size_t>(a)][static_cast<std::size_t>(b)];
  }
  bool kept_shown(int a, int b) const;
  void link_changed(int n, int other, bool up);
  void note_hidden(int n, int other);
  void ask_for_ways();
  bool all_kept(bool pair_state::*) const;
  std::vector<std::vector<pair_state>> between_;
  std::vector<int> kept_;   ///< by `keep_shown`
  int kept_center_ = -1;    ///< if set, only the pairs with this node are kept
  instant next_ways_ = 0;   ///< when to ask for the ways of their links
  std::vector<int> unread_; ///< ends of full pipes
  std::vector<fault> active_;
  instant next_reset_ = 0;
  struct deploy_state {
    int from = -1, to = -1;
    std::string topic;
    bool back = false; ///< its keys are tracked on another node in time
  };
  deploy_state deploy_;
  key_watch watch_;
  std::vector<std::string> absent_;
};

/// Returns true if these two nodes may hold each other down because of that fault.
bool disturbs(const fault&, int a, int b);

} // namespace rollcall::faults
