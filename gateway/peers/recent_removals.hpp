// Makes a removal or a disconnect hold for a user who is between two gateways.
//
// Such a user has no connection that could be closed, and its client rejoins by itself. That join
// looks like any other. So while the clients of a gateway that has stopped or crashed are moving, a
// removal also applies to new connections. At other times the user may join again at once.
//
//     what      token                  text
//     moving    milliseconds from now
//     removed   milliseconds from now  the length of the key, a space, the key, the topic
//
// A gateway sends `moving` when it stops, and both to each gateway that it discovers. Earlier
// releases ignore them. An empty topic stands for all topics.
//
// Thread-safety: the gateway's thread only.
#pragma once

#include "gateway/basics/context.hpp"

#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <utility>

namespace rollcall::gateway {

class recent_removals {
public:
  /// phoenix.js and realtime-js try to reconnect at least every 10 s.
  static constexpr millis moving_time{15'000};
  /// A removal may have missed a gateway whose stop is noticed within this time.
  static constexpr millis notice_time{2000};
  /// A connection of this age has sent all its automatic joins.
  static constexpr millis rejoin_time{5000};
  /// A thousand removals per second, in at most 32 MiB.
  static constexpr std::size_t max_entries = 16'384;
  static constexpr std::string_view denial = "the backend has just removed this user";

  using remover = std::function<void(const std::string& topic, const std::string& key)>;

  /// `remove` ends what the key has on this gateway.
  recent_removals(context& c, remover remove)
      : context_(c), remove_(std::move(remove)), sweep_timer_(c.timers) {}

  /// Carries out a removal on this gateway, and remembers it.
  void add(const std::string& topic, const std::string& key);
  /// Returns true if a connection that began at `connected` must not use the key in the topic, or
  /// with `is_prefix` in some topic that starts with it.
  bool keeps_out(const std::string& topic, const std::string& key, instant connected,
                 bool is_prefix = false) const;

  /// Another gateway has stopped, or may have crashed.
  void on_gateway_gone() { expect_clients_until(context_.env.now() + moving_time); }
  /// Tells a gateway what it has missed.
  void on_new_gateway(const std::string& name);
  /// Tells the other gateways that the clients of this one are about to come.
  void announce_stop();
  /// Returns false if the message is not for this class.
  bool on_message(const peer_message&);

private:
  struct entry {
    instant removed_at{}, holds_until{};
  };
  using entry_map = std::map<std::pair<std::string, std::string>, entry>; ///< by key, then topic

  /// Returns null, and logs that if it matters, if the table is full.
  entry_map::value_type* remember(const std::string& topic, const std::string& key);
  void expect_clients_until(instant);
  void hold(entry_map::value_type&, instant until);
  void send(const std::string& gateway, const char* what, instant until, std::string text = {});
  void schedule_sweep();

  context& context_;
  const remover remove_;
  entry_map entries_;
  instant moving_until_{};
  timer sweep_timer_;
};

} // namespace rollcall::gateway
