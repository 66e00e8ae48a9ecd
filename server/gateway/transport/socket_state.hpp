// The state of one WebSocket: what is read, held back and written, and when the connection ends.
//
// A driver derives from it and carries out the input and output: server/web_socket.cpp with Asio,
// and server/sim/gateway on virtual time.
//
// While the kernel takes no more, events wait in a queue of their own. They are written only when
// nothing else waits, so presences and replies do not wait behind all the events of a slow client.
//
// Thread-safety: the gateway's thread only.
#pragma once

#include "gateway/basics/token_bucket.hpp"
#include "gateway/load/socket_turns.hpp"
#include "gateway/sessions/session.hpp"
#include "gateway/transport/message_reader.hpp"
#include "gateway/transport/send_buffer.hpp"

#include <array>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>

namespace rollcall::gateway {

class socket_state : public transport, public scheduled_socket {
public:
  static constexpr std::size_t max_pieces = 64; ///< of one `send_now`

  socket_state(context&, load_control&, slow_clients&, session_table&, visitor);
  ~socket_state() override;
  socket_state(const socket_state&) = delete;
  socket_state& operator=(const socket_state&) = delete;

  // -- From the driver.
  /// The response to the upgrade request has been written.
  void on_open();
  void on_read(std::size_t bytes);
  void on_writable();
  void on_waited();
  /// Call it once a second. It pings a silent client, and ends the connection after a timeout.
  void check(instant now);
  /// Ends the connection at once.
  void abort(std::string_view reason = "the client closed the connection");
  void read_turn(instant now, bool late) override;
  void write_turn() override;

  // -- From the session. These never end the session before they return.
  void send(const outgoing&) override;
  void together(const std::function<void()>&) override;
  void expedite() override { urgent_ = true; }
  void flush_events() override;
  void drop_events(const void* source) noexcept override;
  void keep_events(const void* source) noexcept override;
  void close(std::uint16_t code, const std::string& why) override;
  waiting_bytes waiting() const noexcept override;

private:
  // -- To the driver. None of these calls back before it returns. The driver keeps this object
  // alive until it has called back, and calls `abort` instead if the connection is broken.
  /// Calls `on_read` when it has put some bytes there.
  virtual void start_read(std::span<char> to) = 0;
  /// Returns how many bytes it has read without waiting; nothing if the connection has ended.
  virtual std::optional<std::size_t> receive_now(std::span<char> to) = 0;
  /// Returns how many bytes it has taken without waiting; nothing if the connection is broken.
  virtual std::optional<std::size_t> send_now(std::span<const std::string_view>) = 0;
  /// Returns true if `send_now` has taken bytes that the kernel has not.
  virtual bool has_unsent() const noexcept = 0;
  virtual void await_writable() = 0;
  virtual void wait(millis) = 0;
  virtual void request_read_turn(const traffic_meter&, instant now) = 0;
  virtual void request_write_turn(const traffic_meter&, instant now) = 0;
  virtual void end_writing() = 0;
  virtual void cut() = 0;

  enum class phase : std::uint8_t {
    open,
    closing, ///< our close frame was sent, or waits
    deaf,    ///< the client has broken the protocol, and its input is dropped until it closes
    ending,  ///< the client has sent its close frame
    done,
  };
  enum class input : std::uint8_t {
    awaited, ///< the driver reports it
    polled,  ///< the next turn reads for itself
    paused,  ///< it is not read until the client has taken its replies
  };
  struct held_event {
    std::shared_ptr<const std::string> frame;
    const void* source = nullptr;
  };
  /// Room for the first bytes of a message, which each connection holds.
  static constexpr std::size_t first_bytes = 256;

  void read();
  void poll(instant now);
  void note_input(instant now) noexcept;
  /// Carries out the messages in `from`, then reads on.
  void take(std::span<char> from);
  void handle(const message_reader::message&);
  bool may_go_on();
  void hold(const outgoing&);
  /// Moves held events to the buffer, until that has at least so many bytes.
  void release_events(std::size_t bytes);
  void put(const outgoing&);
  void request_write();
  /// Writes what waits, and goes on with whatever has waited for that.
  void flush();
  /// Writes as much as the kernel takes, and waits for the socket if something is left. Returns
  /// false if the connection is broken.
  bool write();
  void leave_backlog() noexcept;
  void count_unread() noexcept;

  // What each message to the client needs is together, since it is in no cache.
  context& context_;
  load_control& load_;
  phase phase_ = phase::open;
  input input_ = input::awaited;
  bool blocked_ = true;          ///< the kernel takes no more, or the upgrade is being written
  bool write_requested_ = false; ///< `write_turn` will be called
  bool together_ = false;        ///< the turn is requested in a moment
  bool urgent_ = false;          ///< it is written at the end of this turn of reading
  bool pinged_ = false;
  std::size_t backlog_ = 0;     ///< this socket's part of the gateway's backlog
  std::size_t event_bytes_ = 0; ///< in `buffer_`; a lower bound, as if they were written first
  send_buffer buffer_;

  std::unique_ptr<std::deque<held_event>> held_; ///< null unless the socket is blocked; never empty
  std::size_t held_bytes_ = 0;
  const slow_clients& slow_;
  slow_clients::entry unread_;
  std::array<char, first_bytes> first_{};
  std::size_t fresh_bytes_ = 0; ///< in `first_`; 0 if the last read went to `rest_`
  std::string rest_; ///< of what was read: a message whose end is missing, or that has to wait
  std::size_t read_offset_ = 0; ///< where in `rest_` the running read began
  message_reader reader_;
  token_bucket messages_;
  traffic_meter read_traffic_, write_traffic_;
  instant written_at_, heard_at_;
  std::shared_ptr<session> session_;
};

} // namespace rollcall::gateway
