// The messages that wait for a long-poll client, kept until it has acknowledged them.
//
// A response carries a cursor, and phoenix.js polls with the cursor of the last response that it
// has received. Some clients always poll with the first cursor, 0, and must not get a message
// twice. A second poll with 0 is ambiguous, so it gets an empty response, and the next poll shows
// which kind of client it is.
//
// Pure.
#pragma once

#include "gateway/basics/transport.hpp"

#include <cstddef>
#include <cstdint>
#include <deque>
#include <limits>
#include <utility>

namespace rollcall::gateway {

class poll_queue {
public:
  /// One more than the number of messages that the client has; 0 before the first response.
  using cursor = std::uint32_t;

  enum class verdict : std::uint8_t {
    proceed,
    repeat, ///< the last response was lost, and its messages go out again
    probe,  ///< respond at once, without messages, with `acknowledged()`
    broken, ///< the client lacks messages that are gone: end the session
  };

  bool empty() const noexcept { return messages_.empty(); }
  const waiting_bytes& waiting() const noexcept { return waiting_; }
  cursor acknowledged() const noexcept { return first_; }

  void push(outgoing x) {
    waiting_.add(x);
    messages_.push_back(std::move(x));
  }

  verdict on_poll(cursor position) {
    if (first_ > std::numeric_limits<cursor>::max() / 2) return verdict::broken; // no wrap-around
    if (position != 0) {
      if (mode_ == mode::ignores_cursors) return verdict::broken;
      mode_ = mode::acknowledges;
      if (position > first_ && position - first_ <= handed_out_) drop(position - first_);
    } else if (handed_out_ != 0 && mode_ == mode::unknown && probes_ < max_probes) {
      ++probes_;
      return verdict::probe;
    } else if (handed_out_ != 0 && mode_ != mode::acknowledges) {
      mode_ = mode::ignores_cursors;
      drop(handed_out_);
    }
    return handed_out_ != 0 ? verdict::repeat : verdict::proceed;
  }

  /// Calls `f` for each unacknowledged message, and returns the cursor for the response.
  template <class F>
  cursor hand_out(F f) {
    for (const auto& x : messages_) f(x);
    handed_out_ = messages_.size();
    return first_ + static_cast<cursor>(handed_out_);
  }

private:
  enum class mode : std::uint8_t { unknown, acknowledges, ignores_cursors };
  /// A probe can be lost, too, when a balancer tries one dead gateway after another.
  static constexpr std::uint8_t max_probes = 3;

  void drop(std::size_t count) {
    first_ += static_cast<cursor>(count);
    handed_out_ -= count;
    for (; count != 0; --count) {
      waiting_.sent(messages_.front());
      messages_.pop_front();
    }
  }

  std::deque<outgoing> messages_;
  waiting_bytes waiting_;
  cursor first_ = 1;           ///< the cursor before `messages_`
  std::size_t handed_out_ = 0; ///< how many of them were in a response
  mode mode_ = mode::unknown;
  std::uint8_t probes_ = 0;
};

} // namespace rollcall::gateway
