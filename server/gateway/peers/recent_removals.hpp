// Makes a removal or a disconnect hold for a user who is between two gateways.
//
// Such a user has no connection that could be closed, and its client rejoins by itself. That join
// looks like any other. So while the clients of a gateway are moving, a removal of one of them also
// applies to new connections. A gateway that stops names its users. If it has not, because it has
// crashed, anyone may be moving.
//
// A gateway sends `msg::moving` when it stops. It sends that and `msg::removed` to each gateway
// that it discovers. An empty topic stands for all topics.
//
// One link may be slow, so a gateway that learns that a removal hits a moving user tells all
// others. A starting gateway may have clients before the origin of a removal knows it, so it gets
// `msg::past_removal`: at once from those that know it, and from the others when they meet it.
// Only the first copy counts, because one that a link has delayed would close a later join.
//
// Thread-safety: the gateway's thread only.
#pragma once

#include "gateway/basics/context.hpp"
#include "gateway/basics/timing.hpp"
#include "gateway/peers/messages.hpp"

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace rollcall::gateway {

class recent_removals {
public:
  static constexpr millis moving_time = timing::moving_time;
  /// A removal may have missed a gateway whose stop is noticed within this time.
  static constexpr millis notice_time{2000};
  /// A connection of this age has sent all its automatic joins.
  static constexpr millis rejoin_time{5000};
  /// A thousand removals per second, in at most 32 MiB.
  static constexpr std::size_t max_entries = 16'384;
  /// If more users have left within `moving_time`, a gateway that stops names none.
  static constexpr std::size_t max_departures = 65'536;
  static constexpr std::string_view denial = "the backend has just removed this user";

  using remover =
      std::function<bool(const std::string& topic, const std::string& key, instant before)>;

  /// `remove` ends what the key began on this gateway by that time, and returns true if it had a
  /// session.
  recent_removals(context& c, remover remove)
      : context_(c), remove_(std::move(remove)), sweep_timer_(c.timers) {}

  /// Carries out a removal on this gateway, and remembers it. `id`: see `msg::past_removal`.
  void add(const std::string& topic, const std::string& key, const std::string& id);
  /// The same for a removal that begins here. Call `conclude` for it later.
  void begin(const std::string& topic, const std::string& key, const std::string& id);
  /// If all gateways have confirmed the removal, no later crash has missed it.
  void conclude(const std::string& topic, const std::string& key, bool is_confirmed);
  /// Returns true if a connection that began at `connected` must not use the key in the topic.
  bool keeps_out(const std::string& topic, const std::string& key, instant connected) const;
  /// Returns the topics that a new connection of this key is kept out of.
  std::vector<std::string> topics_of(const std::string& key) const;
  /// Returns true if that gateway has recently announced its stop, or may have crashed.
  bool is_leaving(const std::string& gateway) const {
    const auto found = moving_.find(gateway);
    return found != moving_.end() && context_.env.now() < found->second.until;
  }

  /// Another gateway has stopped, or may have crashed.
  void on_gateway_gone(const std::string& name, bool said_bye);
  /// Tells a gateway what it has missed.
  void on_new_gateway(const std::string& name);
  /// A connection of that user has ended. A load balancer may have cut it just before a stop.
  void on_departure(const std::string& key);
  /// Tells the other gateways that these users of this one are about to come.
  void announce_stop(const std::vector<std::string>& keys);
  /// Returns false if the message is not for this class.
  bool on_message(const msg::any&);

private:
  struct entry {
    instant removed_at{}, holds_until{};
    bool had_session = false; ///< on this gateway
    unsigned unfinished = 0;  ///< the removals that some gateway may have missed
    unsigned awaited = 0;     ///< those that began here, and still wait for confirmations
  };
  /// The users of a gateway that is gone.
  struct movers {
    instant until{};
    std::optional<std::vector<std::uint32_t>> hashes{}; ///< sorted; nothing: they are unknown

    bool includes(const std::string& key) const;
  };
  using entry_map = std::map<std::pair<std::string, std::string>, entry>; ///< by key, then topic

  /// Returns null, and logs that if it matters, if the table is full.
  entry_map::value_type* remember(const std::string& topic, const std::string& key);
  entry* carry_out(const std::string& topic, const std::string& key, const std::string& id);
  /// Returns false if the history has that removal already.
  bool add_to_history(const msg::past_removal&);
  void forget_oldest();
  /// Makes the removals hold that these users may have missed.
  void hold_for(const movers&, bool is_graceful);
  void announce_hold(const entry_map::value_type&);
  instant moving_until(const std::string& key) const;
  /// A gateway that stops gracefully still confirms removals after its clients have left.
  void expect(const std::string& gateway, movers, bool is_graceful);
  void finish(const std::string& topic, const std::string& key);
  msg::moving describe(const std::string& gateway, const movers&) const;
  void hold(entry_map::value_type&, instant until);
  millis time_until(instant) const;
  void send_to_all(const msg::any&);
  void forget_old_departures();
  void schedule_sweep();

  context& context_;
  const remover remove_;
  entry_map entries_;
  std::map<std::string, movers> moving_;                      ///< by gateway
  std::deque<std::pair<instant, std::uint32_t>> departures_;  ///< with the hashes, oldest first
  std::deque<std::pair<instant, msg::past_removal>> history_; ///< of `meeting_time`, by arrival
  std::map<std::string, instant> history_ids_;                ///< with their arrivals
  timer sweep_timer_;
};

} // namespace rollcall::gateway
