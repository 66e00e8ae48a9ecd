// A few players send one burst of changes, messages and queries to a topic that a crowd follows.
// The script of that burst is the order of the shard's mailbox, and two rules are judged against
// it:
//
// 1. Each player gets its diffs, replies and messages in that order.
// 2. A player that gets a reply or a message tells all others by a plain message. By then, each
//    follower must have had the changes before that step.
#pragma once

#include "test/system/virtual/runs/run.hpp"

#include <set>

namespace runs {

/// Requires a calm run, and a node whose tracker is ready.
class show {
public:
  /// The burst begins when all players have joined.
  show(run&, sim::random&, process& home, const std::string& name);
  show(const show&) = delete;
  show& operator=(const show&) = delete;

  void check_at_rest();

private:
  enum class action : std::uint8_t {
    join,
    update,
    leave,
    broadcast,
    announcement, ///< A broadcast to another topic, in which the players are, too.
    whisper,
    ask,
    count,
    list,
    lookup,
    follow,
  };
  /// How a player gets its diffs.
  enum class role : std::uint8_t { in_crowd, own_selector, subscriber, latecomer };
  /// The things that one step can tell a player, in their order.
  enum class news : std::uint8_t {
    change,
    message,
    reply,
    late_reply, ///< It waits for the peers or for the asked actor, so later steps may precede it.
  };
  using event = std::pair<std::size_t, news>; ///< The first member is the number of the step.

  struct step {
    action what;
    std::size_t host;
    std::string key{}; ///< For a whisper or an ask, it is that of a player.
  };
  struct player {
    std::size_t number;
    std::string key;
    role plays;
    caf::actor actor{};
    caf::event_based_actor* self = nullptr;
    bool has_arrived = false;
    std::size_t follows_from = 0;      ///< The step at which a latecomer follows.
    std::size_t received = 0;          ///< The number of its diffs, replies and messages.
    std::size_t first_diff = 0;        ///< The one of those that was its first diff.
    std::map<event, std::size_t> at{}; ///< The one of those that has told of each event.
    std::map<std::size_t, std::size_t> hearsay{}; ///< `received` when it first heard of a step.
    std::set<std::string> listed{};
  };

  static bool is_change(action what) { return what <= action::leave; }
  static bool is_message(action what) { return !is_change(what) && what <= action::ask; }

  void write_script(sim::random&);
  caf::behavior play(caf::event_based_actor* self, player&);
  void see(player&, const diff&);
  void note(player&, event);
  std::size_t note_reply(player&, std::initializer_list<action>, news = news::reply);
  void count_arrival();
  void send(std::size_t number);
  void judge_completeness(const player&);
  void judge_pair(const player&, event first, event second);
  void judge_hearsay(const player&);

  run& run_;
  process& home_;
  const std::string stage_;
  std::string seats_; ///< It is in the same shard, since shards keep no order with each other.
  caf::actor audience_;
  std::deque<player> players_;
  std::vector<step> script_;
  std::map<std::string, std::size_t> joins_, leaves_; ///< The steps at which a key does that.
  std::size_t arrivals_ = 0;
};

} // namespace runs
