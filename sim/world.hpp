// Simulates a cluster of real shard drivers in one thread, on virtual time, from one seed.
//
//     sim::world w{7, sim::settings::calm(3)};
//     w.start_all();
//     w.run_until(20s);
//     w.track(0, "lobby", "ada");
//     w.run_until(21s);
//     CHECK(w.sees(2, "lobby", "ada"));
//
// Frames are encoded, and delivered according to `weather`. Nodes start, stop, and are suspended,
// and their wall clocks are set. After every event the shard that handled it is checked (observer,
// truth); a failed check throws `violation`. The same seed and calls give the same run, to the bit
// (`digest`).
#pragma once

#include "cluster/gossip/shard_driver.hpp"
#include "sim/letter.hpp"
#include "sim/listener.hpp"
#include "sim/observer.hpp"
#include "sim/queue.hpp"
#include "sim/settings.hpp"
#include "sim/truth.hpp"

#include <cstdint>
#include <deque>
#include <exception>
#include <functional>
#include <iosfwd>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace rollcall::sim {

/// (from, to): a direction in which frames are lost.
using link = std::pair<int, int>;
using links = std::set<link>;

class behind_watch;
class bottleneck;
class ready_watch;
struct line_size;

class world {
public:
  world(std::uint64_t seed, settings, std::ostream* story = nullptr);
  world(const world&) = delete;
  world& operator=(const world&) = delete;

  // -- time
  instant now() const noexcept { return now_; }
  void run_until(instant t);
  /// Runs until `stop` holds after an event, at most until t. Returns whether it holds.
  template <class Stop>
  bool run_until(instant t, Stop&& stop) {
    while (next(t))
      if (stop()) return true;
    return stop();
  }
  void at(instant, std::function<void()>);
  void forget_scripts(); ///< cancels all pending calls of `at`

  // -- nodes
  int size() const noexcept { return static_cast<int>(hosts_.size()); }
  int shards() const noexcept { return settings_.shards; }
  static std::string name_of(int n) { return "n" + std::to_string(n); }
  void start_all();
  void start(int n); ///< begins a new life, unless it runs
  void stop(int n, bool bye);
  void pause(int n, instant length);
  void wake(int n);
  /// The node takes up to `cost` for each event, for this time.
  void slow_down(int n, instant length, instant cost);
  /// A shard crashes and is restarted with its presences; the other shards are not affected.
  /// Its state machine survives, unless it dies within a step.
  void crash_shard(int n, int which, bool within_step = true);
  /// The node drains: its presences stay shown for this time.
  void drain(int n, instant lease);
  void step_wall_clock(int n, std::int64_t us);
  /// The node sends a well-formed lie of one of `kinds_of_lies` kinds to every node that it has a
  /// link to. Otherwise it is honest.
  static constexpr int kinds_of_lies = 10;
  void lie(int n, int kind);
  bool running(int n) const { return host_at(n).running; }
  bool paused(int n) const { return host_at(n).paused; }
  const cluster::gossip& machine(int n, int of = 0) const { return *shard_at(n, of).machine; }

  /// Sets the listener of a node; null: none. It must live as long as the world, or until it is
  /// replaced.
  void listen(int n, listener* who) { host_at(n).hears = who; }
  /// Returns what a reader on that node sees.
  presence_list presences(int n, std::string_view topic) const;

  // -- operations; no effect on a node that does not run
  /// Without a meta, a unique one is used.
  errc track(int n, std::string_view topic, std::string_view key, std::uint64_t actor = 1,
             const rollcall::meta* = nullptr);
  errc update(int n, std::string_view topic, std::string_view key, std::uint64_t actor = 1,
              const rollcall::meta* = nullptr);
  errc untrack(int n, std::string_view topic, std::string_view key, std::uint64_t actor = 1);
  /// Tracks the keys m<amount> to m1, up to the first that is tracked already.
  void track_many(int n, std::string_view topic, std::int64_t amount, std::uint64_t actor);
  void untrack_all(int n, std::uint64_t actor);
  /// Sends a message to the shard of that topic on another node. `count` has the outcome.
  void dispatch(int n, std::string_view topic, int to);
  /// Starts a sync in each shard. `count` has the outcome.
  void sync(int n, instant timeout);
  /// Passes any event to the machine, such as a frame made by a test, and commits the step.
  cluster::actions give(int n, const cluster::event&, int which = 0);

  // -- network
  sim::weather weather;
  void cut(const links&);
  void heal(const links&);
  /// The link holds all frames for this time, and then delivers them at once.
  void clog(const links&, instant length);
  /// All frames to that node share one line (bottleneck.hpp). Call it once, before frames are sent.
  void limit_line(int n, const line_size&);
  void limit_bandwidth(int n, std::size_t bytes_per_second); ///< the same, without loss or delay
  /// The links over the line of that node get keepalives, and time out as they do by default.
  void time_out_links(int n);
  std::uint64_t bytes_carried_to(int n) const; ///< by its line of limited bandwidth
  /// A larger frame stalls its link, which times out and reconnects. 0 removes the limit.
  void limit_packets(const links&, std::size_t max_bytes);
  void heal_all(); ///< ends cuts, slow nodes, and network faults
  /// Returns when the last frame arrives that delays others on its link.
  instant clear_at() const;
  instant leases_end() const noexcept { return leases_end_; }

  // -- state
  const tracker_options& options() const noexcept { return settings_.options; }
  bool sees(int n, std::string_view topic, std::string_view key) const;
  std::size_t seen_of(int n, int owner) const; ///< presences of the owner's current life
  /// Returns true if the readiness check of that node has passed since it started.
  bool is_ready(int n) const;
  std::size_t peers_skipped(int n) const; ///< by that check, because they made no progress
  /// Returns true once the peers show no drained presences that this node lacks. The first call
  /// starts the check (`op_await_drained`), so make it when the node is ready.
  bool has_drained(int n);
  /// Returns true if all running nodes see what the running owners hold.
  bool agreed();
  /// Returns true if no node sees a presence of an ended life.
  bool clean() const;
  /// Checks that no node has slices of nodes that do not run, a gap, or pending work.
  void check_nothing_left() const;
  /// Checks S1 and S3 by the reads of every node: exactly the acknowledged presences.
  void check_reads() const;
  void check_all() const;
  /// Returns the content, independent of the order of delivery, for S8.
  std::string contents() const;

  struct counts {
    std::uint64_t events = 0, frames[cluster::frame_kind_count] = {}, reports = 0, rebirths = 0,
                  refused = 0, downs = 0, unknown = 0;
    std::uint64_t dispatched = 0, delivered = 0;
    std::uint64_t synced = 0, sync_timeouts = 0; ///< peers, in the results of all shards
  };
  const counts& count() const noexcept { return count_; }
  std::uint64_t digest() const noexcept { return digest_; }

private:
  struct happening {
    /// A call is for the world. The others pass through the mailbox of a process.
    enum class type : std::uint8_t { call, frame, link_change, task };
    type what = type::call;
    bool script = false;
    int node = 0, shard = 0, from = 0;
    unsigned life = 0; ///< of the process, or for timers of the shard; for frames 0 is any life
    std::optional<instant> queued_at{}; ///< when a slow process has received it
    std::shared_ptr<const letter> sent{};
    std::shared_ptr<const std::string> damaged{}; ///< its damaged bytes
    std::function<void()> call{};
    /// Returns the letter of a frame, unless it is damaged or a lie.
    const letter* intact() const noexcept { return damaged || sent->lie ? nullptr : sent.get(); }
    bool timer() const noexcept { return what == type::task; }
  };
  struct acknowledged {
    std::string meta;
    rollcall::ref ref;
    std::optional<rollcall::ref> prev_ref;
  };
  /// What a replica had acknowledged at some moment.
  struct history {
    const life* of = nullptr;
    crdt::clock_value clock = 0;
  };
  struct order_state;
  struct history_state;
  struct shard {
    cluster::shard_progress progress;
    std::unique_ptr<cluster::shard_host> driver_host;
    std::unique_ptr<cluster::shard_driver> driver;
    const cluster::gossip* machine = nullptr; ///< that of the driver
    std::list<cluster::arrival> arrivals;
    std::list<happening> unread; ///< the frames in the driver's inbox
    std::unique_ptr<observer> eyes;
    std::shared_ptr<behind_watch> lateness;
    std::shared_ptr<order_state> order;
    std::shared_ptr<history_state> judged;
    life* own = nullptr;
    std::map<identity_no, acknowledged> acked; ///< acknowledged presences
    unsigned life_no = 0;                      ///< timers of former lives are ignored
    std::optional<instant> drain_asked; ///< until its drain is answered
    unsigned steps = 0;
    bool is_in_inbox = false;  ///< An inbox that is interrupted would repeat its current frame.
    std::exception_ptr thrown; ///< So an exception of the listener waits here.
  };
  static constexpr std::int64_t wall_at_start_us = 10'000'000'000;
  struct host {
    std::string name;
    bool running = false, paused = false, serving = false;
    unsigned life = 0; ///< events of former lives are ignored
    std::int64_t wall_us = wall_at_start_us;
    instant slow_until{-1}, cost{0};
    std::deque<happening> mailbox;
    std::vector<shard> shards;
    listener* hears = nullptr;
    std::shared_ptr<ready_watch> readiness;
    std::shared_ptr<bottleneck> line; ///< null: its bandwidth is unlimited
    bool has_lied = false;            ///< in this life
    bool has_set_clock = false;
    instant drain_ends = instant::max();
    std::vector<unsigned> told; ///< by peer: the life that the link leads to; 0: down
  };
  struct way { ///< a direction between two nodes
    bool blocked = false;
    instant last{0}; ///< when its last frame arrives
    instant clogged_until{-1};
    std::vector<happening> stuck;
    std::size_t max_packet = 0; ///< 0: no limit
    bool stalled = false;       ///< by a frame over that limit, or until its link is back
  };

  host& host_at(int n) { return hosts_[static_cast<std::size_t>(n)]; }
  const host& host_at(int n) const { return hosts_[static_cast<std::size_t>(n)]; }
  shard& shard_at(int n, int s) { return host_at(n).shards[static_cast<std::size_t>(s)]; }
  const shard& shard_at(int n, int s) const {
    return host_at(n).shards[static_cast<std::size_t>(s)];
  }
  way& way_at(int from, int to) {
    return ways_[static_cast<std::size_t>(from) * hosts_.size() + static_cast<std::size_t>(to)];
  }
  const way& way_at(int from, int to) const { return const_cast<world*>(this)->way_at(from, to); }
  truth& truth_at(int s) { return truths_[static_cast<std::size_t>(s)]; }

  // world.cpp
  bool next(instant t); ///< returns false, and sets the time to t, if no event is left until t
  void happen(happening&&);
  void take(const happening&);
  void serve(int n);
  void serve_later(int n);
  void receive(int n, int s, cluster::arrival);
  void change_link(int n, int s, int peer, cluster::arrival::kind);
  bool slow(const host&) const;

  // world_nodes.cpp
  void begin(int n, int s, std::uint64_t start_us);
  void end(int n, int s);
  void set_tick(int n, int s, instant at);
  /// Returns the difference between the time of a machine and that of the world.
  instant offset(const host& h) const noexcept {
    return instant{settings_.wall_time ? (h.wall_us - wall_at_start_us) / 1000 : 0};
  }
  std::uint64_t wall_clock(const host&) const;

  // world_step.cpp
  static int number_of(std::string_view name);
  class checking_host;
  struct step_start;
  std::unique_ptr<cluster::shard_host> host_of(int n, int s);
  std::list<happening>::iterator read_frame(int n, int s, const cluster::frame_in&);
  step_start begin_step(int n, int s, const cluster::event&);
  void check_step(int n, int s, const cluster::event&, const cluster::actions&, step_start,
                  const letter* read = nullptr, bool damaged = false);
  void check_published(int n, int s, const cluster::actions&);
  void check_drain(int n, int s);
  enum class op { track, update, untrack };
  errc operate(int n, std::string_view topic, std::string_view key, std::uint64_t actor, op,
               const rollcall::meta* = nullptr);
  void tell_listener(int n, int s, const cluster::actions&) const;
  int shard_of(std::string_view topic) const;
  void absorb(std::uint64_t) noexcept; // adds to the digest
  void absorb(std::string_view) noexcept;

  // world_order.cpp
  void begin_order(int n, int s);
  history history_of(int n, int s) const;
  void check_shows(const char* promise, int n, int s, int owner, const history&,
                   bool allows_late_leaves = false);
  void follow_order(int n, int s, const cluster::actions&);
  void post(int n, int s, instant when, std::function<void()> task);
  void deliver(int n, int s, const cluster::dispatch_order::released&);
  void record_sync(int n, int s, std::uint64_t number);
  void check_sync(int n, int s, const cluster::sync_result&);
  void check_nothing_waits(int n, int s) const;

  // world_history.cpp
  void begin_history(int n, int s);
  void record_leave(int s, const rollcall::ref&);
  void record_operation(int n, int s, const cluster::event&, const cluster::actions&);
  void judge_history(int n, int s, const cluster::actions&);

  // world_state.cpp
  void check_own(int n, int s) const;
  void watch_readiness(int n);
  void check_readiness(int n);
  template <class F>
  void each_shard(F&&) const;

  // world_network.cpp
  void ship(int n, int s, const std::vector<cluster::outgoing>&);
  void send(int n, int to, int s, const std::shared_ptr<const letter>&);
  void check_announced(int to, const letter&);
  void check_frame(int n, int s, const cluster::frame&, std::size_t bytes) const;
  std::shared_ptr<letter> read_once(int n, int s, const std::shared_ptr<const std::string>&);
  std::shared_ptr<const letter> of_later_version(const letter&);
  std::shared_ptr<const letter> of_unknown_kind(const letter&);
  void unclog(int from, int to);
  void relink(int a, int b);
  void relink_all();
  bool connected(int a, int b) const;
  std::shared_ptr<const std::string> corrupt(const std::string&);

  // world_lines.cpp
  void transmit(happening frame, instant when);
  void stall(int from, int to);
  void watch_link(int from, int to, instant next_keepalive);
  void reconnect(int from, int to);
  void set_link(int a, int b, bool up);
  void notify(int n, int peer, cluster::arrival::kind);
  void schedule(instant when, std::function<void()>); ///< like `at`, but not part of a script

  // world_lies.cpp
  std::string a_lie(int n, int to, int s, int kind);
  void lying_part(cluster::frame&, const life& victim, int kind);
  const life* victim_of(int liar, int to, int s);

  // world_story.cpp
  void say(const std::string& who, const std::string& what) const; ///< does nothing without a story
  void tell(const happening&) const;
  void tell(int n, int s, const cluster::actions&) const;

  settings settings_;
  random r_;
  std::ostream* story_;
  std::size_t room_size_ = 0; ///< The pacer counts this many deliveries for each message.
  instant now_{0};
  event_queue<happening> queue_;
  std::vector<truth> truths_; // by shard
  std::vector<host> hosts_;
  std::vector<way> ways_;
  instant leases_end_{0}; ///< latest end of the leases of draining nodes
  std::map<std::pair<const life*, int>, crdt::clock_value> announced_; // with the receiver, for S5
  bool healed_ = false;
  bool views_changed_ = true;
  bool agreed_ = false;
  std::uint64_t serial_ = 0;
  counts count_;
  std::uint64_t digest_ = 0xCBF29CE484222325ull;
};

} // namespace rollcall::sim
