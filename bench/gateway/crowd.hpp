// The load generator: clients in rooms that send cursors and count what they receive.
#pragma once

#include "bench/gateway/histogram.hpp"
#include "bench/gateway/stream.hpp"

#include <deque>
#include <functional>

namespace fanout {

constexpr std::int64_t one_second = 1'000'000;

/// How a cursor is sent: as an event, or as the meta of the sender's presence.
enum class carrier { events, updates };

/// Which gateway a client uses.
enum class placement {
  spread,  ///< The members of each room take the gateways in turn.
  by_room, ///< All members of a room use the same gateway.
};

struct crowd_plan {
  std::size_t rooms = 1;
  std::size_t room_size = 1;
  carrier by = carrier::events;
  placement place = placement::spread;
  bool tls = false;
  int receive_buffer = 0; ///< `SO_RCVBUF` of each client, or 0 for the default.
  std::string topic_prefix = "room:";
};

/// What the clients have sent and received since the last reset.
struct tally {
  std::int64_t sent = 0;
  std::int64_t held_back = 0; ///< Cursors that were not sent, because the socket was full.
  std::int64_t delivered = 0; ///< Cursors of others, counted once per listener.
  std::int64_t bytes = 0;
  std::int64_t errors = 0;  ///< Replies with the status `error`.
  std::int64_t notices = 0; ///< Messages that tell a client that it has missed events.
  std::int64_t closed = 0;
  std::int64_t heartbeats_sent = 0;
  histogram ages; ///< Of a sample of the delivered cursors.
  histogram heartbeats;
  histogram joins;
};

/// Returns the JSON field that marks a cursor with the time and the sender's seat in its room.
std::string cursor_stamp(std::int64_t at_us, std::size_t seat);

class crowd {
public:
  static constexpr std::size_t max_room_size = 10'000;

  /// Connects all clients, and waits for their WebSocket upgrades.
  crowd(crowd_plan plan, const std::vector<std::uint16_t>& ports);

  /// Sends all joins at once. The key of a client is its topic, a slash and its seat.
  void send_joins();

  /// Joins, waits until the presence lists have stopped changing, and resets the tally.
  void join_and_settle();

  /// Receives until nothing has arrived for `quiet_us`. Returns when the last bytes arrived.
  std::int64_t settle(std::int64_t quiet_us, std::int64_t timeout_us);

  /// Sends `count` cursors of one client in one write.
  void send_cursors(std::size_t index, std::int64_t count = 1);
  void send_heartbeat(std::size_t index);

  /// Lets each client send `hz` cursors per second, evenly spaced. Ten heartbeats per second are
  /// sent by the clients in turn.
  void run(double hz, std::int64_t duration_us);

  /// Receives until `done` returns true. Returns false after the timeout.
  bool receive_until(const std::function<bool()>& done, std::int64_t timeout_us);

  /// Receives until everything has arrived that can be expected, for at most a second.
  void drain();

  /// The deliveries that the cursors of the tally ask for.
  std::int64_t expected() const;

  /// For updates: the share of the pairs of listener and sender with the sender's last cursor.
  double current_share() const;

  std::size_t size() const { return clients_.size(); }

  tally counts;

private:
  struct client {
    client(int fd, const tls_context& tls) : connection(fd, tls, stream::role::client) {}
    stream connection;
    bool upgraded = false;
    std::size_t seat = 0;
    std::string topic;
    std::int64_t last_sent_us = 0;
    std::vector<std::int64_t> last_seen_us; ///< By the sender's seat; only for updates.
  };

  void receive(int timeout_ms);
  void read(client& reader);
  void count_frame(client& reader, std::string_view text, std::int64_t now);
  void count_updates(client& reader, std::string_view text, std::int64_t now);
  void count_cursor(std::string_view digits, std::int64_t now);
  void flush(client& sender);

  crowd_plan plan_;
  poller poller_;
  std::deque<client> clients_;
  std::vector<client*> unflushed_;
  std::vector<char> buffer_;
  std::size_t upgraded_ = 0;
};

} // namespace fanout
