// Asks the handlers `joins` and `events`. WebSockets, long polls and HTTP all come here.
//
// Each request gets one outcome within its timeout. The application may have stored an event
// whose answer comes later than that, so the listeners are then told that they have missed one.
//
// Thread-safety: the gateway's thread only.
#pragma once

#include "gateway/auth/authorizer.hpp"
#include "gateway/events/broadcaster.hpp"

#include <cstdint>
#include <functional>
#include <map>
#include <string>

namespace rollcall::gateway {

class application {
public:
  enum class handler : std::uint8_t { joins, events };
  /// The outcome is `ok`, `refused` or `passed`: a failure is a refusal by the gateway.
  using receiver = std::function<void(const answer::outcome&, decider)>;

  application(context& c, broadcaster& events) : context_(c), events_(events) {}

  /// Calls the receiver once, later. Requires that the options have that handler.
  void ask(handler, const request&, asker, way_in, millis timeout, receiver);
  /// Warns that `joins` has refused a "channel" or "lease" that it had admitted.
  void report_expulsion(const std::string& what, const std::string& reason);
  /// Returns true while an event or an HTTP request waits. The join of a channel does not count,
  /// because a stop sends its client to another gateway.
  bool delays_stop() const noexcept { return delaying_stop_ != 0; }
  /// Lets all further requests time out by then.
  void set_deadline(instant x) noexcept { deadline_ = x; }
  /// Reports the events as lost that have timed out, and that the application may still pass. A
  /// gateway that stops would not get those answers.
  void abandon_overdue();
  /// Reports the open events as lost, because the gateway exits now.
  void abandon();

private:
  struct open_request {
    explicit open_request(timer_queue& timers) : deadline(timers) {}

    timer deadline;
    std::string event_topic; ///< empty for a join
    receiver done;
    bool delays_stop = false;
  };

  void on_answer(std::uint64_t number, const answer::outcome&);
  /// Does nothing if the request has had its outcome.
  void finish(std::uint64_t number, const answer::outcome&, decider);
  void expire(std::uint64_t number, bool may_be_heard);
  void broadcast(const std::string& topic, const std::string& event, const meta& payload);

  context& context_;
  broadcaster& events_;
  std::map<std::uint64_t, open_request> open_; ///< by number
  /// The topics of events that have timed out, for as long as the application keeps their `answer`.
  std::map<std::uint64_t, std::string> overdue_;
  std::uint64_t last_number_ = 0;
  std::size_t delaying_stop_ = 0;
  instant deadline_ = instant::max();
};

} // namespace rollcall::gateway
