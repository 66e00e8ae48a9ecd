// The transport to a client: a WebSocket or long polls.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>

namespace rollcall::gateway {

enum class opcode : std::uint8_t { more = 0, text = 1, binary = 2, close = 8, ping = 9, pong = 10 };

/// A frame. `body` may be shared by listeners of a topic.
struct outgoing {
  std::string head;
  std::shared_ptr<const std::string> body; ///< may be null
  bool is_state = false; ///< the state of a topic, or all that a slow client missed of it
  opcode what = opcode::text;
  /// For an event, or a frame that must follow events: its source. Other frames may overtake it.
  const void* event_of = nullptr;

  std::size_t size() const noexcept { return head.size() + (body ? body->size() : 0); }
};

/// Bytes of replies that may wait for a client beyond max_waiting_bytes. After that, nothing more
/// is read from it.
inline constexpr std::size_t reply_bytes = 64 * 1024;

/// The bytes that wait to be sent to a client.
struct waiting_bytes {
  std::size_t all = 0;
  std::size_t states = 0; ///< of those, states of topics
  std::size_t events = 0; ///< of those, events
  bool line_is_full = false; ///< a further diff would be old by the time it is written

  std::size_t diffs_and_replies() const noexcept { return all - states - events; }
  void add(const outgoing& x) noexcept {
    all += x.size();
    if (x.is_state) states += x.size();
    if (x.event_of != nullptr) events += x.size();
  }
  void sent(const outgoing& x) noexcept {
    all -= x.size();
    if (x.is_state) states -= x.size();
    if (x.event_of != nullptr) events -= x.size();
  }
};

/// Returns true if so many replies wait that nothing more is read.
inline bool replies_wait(std::size_t max_waiting_bytes, const waiting_bytes& x) noexcept {
  return x.diffs_and_replies() > max_waiting_bytes + reply_bytes;
}

/// Thread-safety: gateway's thread only.
class transport {
public:
  virtual ~transport() = default;
  virtual void send(const outgoing&) = 0;
  /// Calls `f`. What it sends may go together with what follows from it in this turn of the event
  /// loop: the reply to a join and the state of the topic.
  virtual void together(const std::function<void()>& f) { f(); }
  /// What was sent so far should not wait for its turn to be written.
  virtual void expedite() {}
  /// Nothing that is sent from now on overtakes the events so far.
  virtual void flush_events() {}
  /// Drops the events of a room that could still be overtaken, because the client has left it.
  virtual void drop_events(const void* /*source*/) noexcept {}
  /// Keeps the waiting events of a room from being dropped.
  virtual void keep_events(const void* /*source*/) noexcept {}
  /// Ends the connection after the waiting messages. `code`: see RFC 6455.
  virtual void close(std::uint16_t code, const std::string& why) = 0;
  /// Returns what waits because the client has not taken it. What only waits for its turn to be
  /// written does not count.
  virtual waiting_bytes waiting() const noexcept = 0;
};

} // namespace rollcall::gateway
