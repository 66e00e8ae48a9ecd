// Simulates many membership machines in one thread: virtual time, and a network whose connections
// are slow, break, fall silent in one or both directions, and may pass through a third node. All
// random numbers are from a seed.
#pragma once

#include "cluster/mesh/connection_rules.hpp"
#include "cluster/mesh/membership.hpp"
#include "cluster/mesh/relay_tickets.hpp"
#include "cluster/wire/preamble.hpp"
#include "test/sim/mesh/distance.hpp"
#include "test/sim/mesh/processor.hpp"

#include <algorithm>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <ostream>
#include <queue>
#include <set>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

namespace rollcall::cluster::mesh::test {

/// One life of a node, with the actions of its machine.
struct life {
  std::size_t place = 0; ///< number of its address
  options config;
  std::unique_ptr<membership> machine;
  bool alive = true;
  bool paused = false;
  std::vector<std::function<void()>> held; ///< events received while paused
  std::map<std::string, channel_id> links; ///< by its up and down actions
  std::map<std::string, std::string> via;  ///< go-betweens of the links that have one
  std::map<std::string, millis> lost_at;   ///< when the link to a node ended, if it has none
  std::map<std::string, millis> gaps;      ///< the longest time without a link, until it was back
  std::vector<refused> refusals;
  std::vector<std::string> warnings;
  std::vector<std::string> resolutions; ///< reported addresses of seeds' names
  std::vector<std::string> lost_names;  ///< messages of name_lost
  std::vector<std::string> downs;       ///< reasons of down
  std::optional<fatal> end;
  std::size_t dials = 0;
  std::map<std::size_t, std::size_t> dials_to;  ///< by place
  std::map<std::uint64_t, std::size_t> dialing; ///< dials in progress: the place, by number
  std::size_t look_ups = 0;
  millis ticks_at{0}; ///< the next tick
  std::size_t ticks = 0;
  relay_tickets tickets;
  std::unique_ptr<processor> cpu; ///< It is null unless the node is slow.
  millis link_cost{0};
  /// The peers whose first frame has not reached this slow node. Their absence is no gap.
  std::set<std::string> unheard;
};

/// Returns true if a refusal has that code, and a message that contains the text.
inline bool says(const std::vector<refused>& all, errc code, const std::string& text) {
  return std::any_of(all.begin(), all.end(), [&](const refused& x) {
    return x.code == code && x.message.find(text) != std::string::npos;
  });
}

class world {
public:
  explicit world(std::uint64_t seed) : random_(seed) {}

  millis now{1000};
  /// Chance in percent that both connections fail if two nodes dial each other at once.
  unsigned collision_percent = 25;
  /// If set, each connection, passage and link is told there.
  std::ostream* story = nullptr;
  /// If set, it is called after each step of any machine in this thread.
  static inline thread_local void (*observer)(const membership&, const actions&) = nullptr;
  /// The first violated invariant; empty if there is none.
  std::string broken;

  static address address_of(std::size_t place) {
    return {"10.0." + std::to_string(place / 250) + "." + std::to_string(place % 250), 4369};
  }
  static std::size_t place_of(const address&); ///< the inverse of `address_of`

  /// Returns the places of a name, for a life; none: there is no such name.
  using name_server = std::function<std::vector<std::size_t>(const life&)>;
  std::map<std::string, name_server> names;
  /// Places that pass each connection on to one of the returned places, chosen at random. A dial
  /// for a relay fails there, as if it had reached a node that does not know its ticket.
  std::map<std::size_t, name_server> balancers;
  /// Duration of a look-up. If the name server is dead, the look-up fails then.
  millis look_up_takes{20};
  bool dead_resolver = false;
  /// Places that accept connections but send nothing (mute), or that drop everything (black).
  std::set<std::size_t> mute, black;
  /// Places whose nodes can connect to others, but not others to them.
  std::set<std::size_t> closed;
  /// Returns how a direct connection fails whose other end refuses it, if it does.
  std::function<std::optional<dial_failed>(const life& from, const life& to)> refusal;
  /// Chance in percent that a wall accepts a connection and closes it, which fails as bad TLS.
  unsigned closing_percent = 0;
  /// Chance in percent that a go-between has no room for another passage.
  unsigned full_percent = 0;
  /// Adds to the time of connections and packets between two sites.
  distance sites;

  /// Starts a node; `change` may edit its options.
  life& start(const std::string& name, std::size_t place, const std::vector<std::size_t>& seeds,
              const std::function<void(options&)>& change = {});
  void kill(life&);      ///< its connections break a little later
  void power_off(life&); ///< its connections do not break
  void leave(life&);     ///< says bye, then ends
  void pause(life& x) { x.paused = true; }
  void resume(life&);
  /// From now on, the node needs that much time for its end of each new link.
  void slow_down(life&, millis link_cost);
  void cut(std::size_t from, std::size_t to) { walls_.insert({from, to}); }
  void close_cut_connections(); ///< TCP gives them up in a long partition.
  void heal() { walls_.clear(); }
  /// The path between two places drops large packets: each direct connection over it completes its
  /// handshake, and then stalls at its first large frame.
  void drop_large_packets(std::size_t a, std::size_t b);
  void carry_large_packets() { narrow_.clear(); }
  /// The host of a running node gets another address. Its connections fall silent. It can dial, but
  /// it still advertises the old address, at which nothing responds.
  void change_address(life&, std::size_t new_place);
  /// Returns true if one of them can connect to the other.
  bool can_connect(const life& a, const life& b) const {
    return !walled(a, b) && !walled(b, a) && (!closed.count(a.place) || !closed.count(b.place));
  }
  void break_connections(unsigned percent);

  void run(millis time);
  /// Runs until the condition holds, at most for `most`. Returns true if it holds.
  bool run_until(const std::function<bool()>&, millis most);
  void step(life&, const event&);

  /// Reports soon that this channel, which is not one of the world's, is lost.
  void later_loss(life&, channel_id);
  bool listening_at(std::size_t place) { return listening(place) != nullptr; }

  std::vector<life*> living();
  std::vector<life*> all(); ///< including ended ones
  /// Returns true if all running machines have one link with each other.
  bool full_mesh();
  /// Describes the view of each node, for failed tests.
  std::string describe();
  std::uint64_t pick(std::uint64_t n) { return n == 0 ? 0 : random_.up_to(n - 1); }

private:
  struct connection {
    life* ends[2];
    channel_id ids[2];
    life* via = nullptr;               ///< the node that passes it on; null: it is direct
    millis since{0};
    bool open = true;
    bool dead_end[2] = {false, false}; ///< its end was notified of the loss
    bool hole = false;                 ///< accepts everything and delivers nothing
    bool stalled = false;              ///< a hole that is closed when one end gives it up
    std::optional<millis> severed_at;  ///< when it became a hole by a change of address
    millis last_arrival[2] = {millis{0}, millis{0}};
    millis last_at_via[2] = {millis{0}, millis{0}};
  };
  /// Who has got a ticket, and from whom.
  struct ticket_holder {
    life* go_between;
    life* holder;
    life* waits = nullptr; ///< The asker, if the ticket is the far end's.
  };
  struct timed {
    millis at;
    std::uint64_t order;
    std::function<void()> what;
    bool operator<(const timed& o) const { return std::tie(o.at, o.order) < std::tie(at, order); }
  };

  void later(millis delay, std::function<void()>);
  void at(millis when, std::function<void()>);
  void deliver(life&, std::function<void()>);
  void carry_out(life&, const actions&);
  void dial_out(life&, const dial&);
  void connect_out(life&, const dial&);
  void resolve(life&, const look_up&);
  void look_at(life&, const verify&);
  void connected(life&, const dial&);
  winner winner_at(const life& end, const life& dialer, const life* via, const connection& old) const;
  void send_first_frame(life&, channel_id);
  struct slow_handshake;
  void shake_hands(life& dialer, std::uint64_t dial, life& target, life* via);
  void take_handshake_step(const std::shared_ptr<slow_handshake>&);
  void admit(life& dialer, std::uint64_t dial, life& target, life* via);
  void close_after(life&, const down&);
  connection& connect(life& from, life& to, life* via);
  void end_dial(life&, std::uint64_t dial, connection*, const std::string& why);
  void packet(life& from, channel_id, std::string bytes);
  void arrive(connection&, std::size_t end, const std::string& bytes);
  void close(connection&);
  void stall_if_narrow(connection&);
  void give_up(life&, channel_id);
  // passages
  void open(life& go_between, const open_passage&);
  void fetch(life&, const fetch_passage&);
  std::string new_secret(const ticket_holder&);
  std::optional<relay_ticket> use_ticket(const std::string&, const life& holder, life& at);
  void pass(life& asker, std::uint64_t dial, life& go_between, const std::string& ticket);
  void shake_hands_through(life& asker, std::uint64_t dial, life& go_between, life* far);
  void join(life& asker, std::uint64_t dial, life& go_between, life* far);
  void close_passages(life& go_between, const std::string& end);
  bool walled(const life& from, const life& to) const {
    return walls_.count({from.place, to.place}) != 0;
  }
  life* listening(std::size_t place);
  /// Returns the node that answers at that place; null if none does.
  life* answering(const life& from, std::size_t place);
  connection* between(const life&, const life&);
  void tick_of(life&, millis when);
  void tell(const life&, const std::string&) const;
  void tell_passage(const life&, channel_id to, std::string_view bytes) const;
  void check(const life&);
  void check_via(const life&, const up&);

  random_stream random_;
  std::deque<life> lives_;
  std::deque<connection> connections_;
  std::map<const life*, std::vector<std::reference_wrapper<connection>>> connections_of_;
  std::set<std::pair<std::size_t, std::size_t>> walls_;
  std::set<std::pair<std::size_t, std::size_t>> narrow_; ///< smaller place first
  std::set<std::pair<const life*, std::size_t>> dialing_;
  std::priority_queue<timed> queue_;
  std::uint64_t order_ = 0;
  std::uint64_t last_inc_ = 0;
  channel_id last_channel_ = 0;
  std::map<std::string, ticket_holder> holders_;
  std::uint64_t last_ticket_ = 0;
};

} // namespace rollcall::cluster::mesh::test
