// What every part of a gateway's logic gets: the options, the environment, timers, counters and the
// log. A part that needs another part takes it in its constructor.
//
// Thread-safety: the gateway's thread only.
#pragma once

#include "base/log_throttle.hpp"
#include "gateway/basics/ban_list.hpp"
#include "gateway/basics/counters.hpp"
#include "gateway/basics/environment.hpp"
#include "gateway/basics/http_reply.hpp"
#include "gateway/basics/load_limits.hpp"
#include "gateway/basics/timers.hpp"
#include "rollcall/gateway_options.hpp"

#include <algorithm>
#include <exception>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

namespace rollcall::gateway {

/// Turns 16 random hexadecimal digits into the name of a gateway. Its first digits follow from the
/// node's name, so that a gateway can recognize the tokens of its predecessors.
std::string make_gateway_name(std::string_view node, std::string random_digits);
/// For gateways of different nodes, the result is true once in 65,536 times.
bool seem_to_share_a_node(std::string_view gateway, std::string_view other) noexcept;

struct context {
  /// `gateway_name`: see `make_gateway_name`. The constructor does not call the environment.
  context(gateway_options, environment&, std::string gateway_name, instant now, const load_limits&);

  /// Returns the time of the steady clock, which includes the freezes of this process.
  instant real_now() const;
  /// Returns the running time of an event whose age another gateway has measured.
  instant time_of(millis age) const { return running_time_at(env.clock(), real_now() - age); }
  /// Every transport asks this before it admits a user. An empty topic asks for a ban from all.
  std::optional<millis> ban_end(std::string_view topic, std::string_view key) const {
    return bans.empty() ? std::nullopt : bans.end_of(topic, key, env.wall_time());
  }
  /// Returns the latest end for any of these keys.
  std::optional<millis> last_ban_end(std::string_view topic,
                                     const std::vector<std::string>& keys) const;
  bool is_banned(std::string_view topic, std::string_view key) const {
    return ban_end(topic, key).has_value();
  }
  bool is_any_banned(std::string_view topic, const std::vector<std::string>& keys) const {
    return last_ban_end(topic, keys).has_value();
  }
  /// Returns the response to an HTTP request of that key, if a ban keeps it out.
  std::optional<http_reply> ban_rejection(std::string_view topic, std::string_view key) const;
  /// Runs the timers that are due. Call `request_wake_up` afterwards, even if one has thrown.
  void run_timers();
  void request_wake_up();

  /// Logs why a client was rejected. Each text is logged once a day, and only a few for each
  /// `code`, because clients can vary them.
  void report_refusal(std::string_view code, const std::string& why);
  /// Logs that the gateway is overloaded, once until it has not been for a minute.
  void report_overload(const char* what);
  /// Counts an exception that has reached the event loop, and logs each text once.
  void report_exception(const std::exception&) noexcept;
  /// Replaces control characters, because a text may quote a client.
  void warn(std::string text) const;
  /// Logs a text unless it was logged before. After many texts of one `source`, it logs one a
  /// minute.
  void warn_once(const std::string& text, const std::string& source = {});
  /// Calls a handler of the application. Returns false if it has thrown, and logs that once.
  bool call_handler(const char* handler, const std::function<void()>& call);
  /// Tells the application why presences of a member are about to leave.
  void report_departure(member_id, std::string_view reason);

  const gateway_options options;
  const load_limits capacity;
  environment& env;
  const std::string name;
  const instant started;
  counters count;
  ban_list bans{capacity.bans, capacity.min_ban_hold}; ///< Only `ban_exchange` changes it.
  /// These count `real_now`. They are for tokens, and for responses that a client awaits.
  timer_queue real_timers;
  timer_queue timers;     ///< These count `env.now`. Their actions may own real timers.
  bool stopping = false;  ///< the gateway takes no new clients, and moves its own to other gateways
  bool caught_up = false; ///< the presences of the other nodes have arrived

private:
  struct logged_texts {
    std::set<std::string> texts;
    instant last{};
  };

  std::map<std::string, cluster::log_throttle> refusals_; ///< by code
  std::map<std::string, logged_texts> logged_once_;       ///< by source
  std::map<std::string_view, instant> overloads_;         ///< when each text last applied
};

} // namespace rollcall::gateway
