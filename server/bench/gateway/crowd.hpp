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

/// What the clients have sent and received since they all joined.
struct tally {
  std::int64_t sent = 0;
  std::int64_t delivered = 0; ///< Cursors of others, counted once per listener.
  std::int64_t faults = 0;    ///< Error replies, notices of missed events, and closed connections.
  histogram ages;             ///< Of a sample of the delivered cursors.
};

class crowd {
public:
  static constexpr std::size_t room_size = 30;
  static constexpr std::int64_t hz = 20; ///< Cursors per client and second.

  /// Connects and joins all clients, and waits until the presence lists have stopped changing.
  crowd(std::size_t clients, carrier by, std::uint16_t port);

  /// Lets each client send its cursors, evenly spaced. Then receives until everything has arrived
  /// that can be expected, for at most a second.
  void run(std::int64_t duration_us);

  /// The deliveries that the cursors of the tally ask for.
  std::int64_t expected() const;

  /// For updates: the share of the pairs of listener and sender with the sender's last cursor.
  double current_share() const;

  tally counts;

private:
  struct client {
    explicit client(int fd) : connection(fd) {}
    stream connection;
    bool upgraded = false;
    std::size_t seat = 0;
    std::string topic;
    std::int64_t last_sent_us = 0;
    std::vector<std::int64_t> last_seen_us; ///< By the sender's seat; only for updates.
  };

  std::size_t size() const { return clients_.size(); }
  /// Sends all joins at once. The key of a client is its topic, a slash and its seat.
  void join_and_settle();
  void send_cursor(client& sender);
  /// Receives until `done` returns true. Returns false after the timeout.
  bool receive_until(const std::function<bool()>& done, std::int64_t timeout_us);
  void receive(int timeout_ms);
  void read(client& reader);
  void count_frame(client& reader, std::string_view text, std::int64_t now);
  void count_updates(client& reader, std::string_view text, std::int64_t now);
  void count_cursor(std::string_view digits, std::int64_t now);
  void flush(client& sender);

  carrier by_;
  poller poller_;
  std::deque<client> clients_;
  std::vector<client*> unflushed_;
  std::vector<char> buffer_;
  std::size_t upgraded_ = 0;
  std::size_t joined_ = 0;
  std::int64_t last_read_us_ = 0;
};

} // namespace fanout
