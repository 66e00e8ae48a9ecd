// Holds back the messages of a node's readers while the write queue of their link is long.
//
// A link is closed when its write queue overflows, and it also carries the gossip. So the readers
// may add one window to the queue. Then they wait until a measurement shows that it has drained.
// The messages for one peer keep their order.
//
// Pure: no actor, no clock. Thread-safety: none.
#pragma once

#include <cstddef>
#include <deque>
#include <functional>

namespace rollcall::actors {

class link_pacer {
public:
  /// A quarter of the smallest `max_message_bytes`. It keeps a local network busy.
  static constexpr std::size_t window_bytes = 256 * 1024;
  /// The limit on waiting responses: 32 of the largest size that a link takes by default.
  static constexpr std::size_t max_response_bytes = 128 * 1024 * 1024;

  struct message {
    std::function<void()> send; ///< Hands the message to the link.
    std::size_t bytes = 0;
    /// Nothing else limits responses. States and diffs are limited by their subscription's credit.
    bool is_response = false;
  };

  /// Sends the message now or later. Returns false if it is a response and too many are waiting.
  [[nodiscard]] bool push(message);
  /// Returns true once each time that the window is used up. The caller must then measure the write
  /// queue, and pass the result to `set_queue_length`.
  [[nodiscard]] bool take_measurement_request();
  void set_queue_length(std::size_t bytes);

  /// Returns true if no message waits and no measurement is in progress.
  bool is_idle() const noexcept { return waiting_.empty() && !measuring_; }

private:
  void send_waiting();

  std::deque<message> waiting_;
  std::size_t waiting_response_bytes_ = 0;
  std::size_t queue_length_ = 0; ///< The last measurement, plus what was sent after it.
  bool measuring_ = false;
};

} // namespace rollcall::actors
