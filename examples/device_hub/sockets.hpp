// A small server for HTTP and WebSocket. It knows nothing of actors, and has one thread, in which
// all callbacks run. They must not block or throw.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <system_error>

namespace sockets {

class connection;
class event_loop;

struct request {
  std::string method;
  std::string path; ///< Percent-decoded, and without the query.
  std::string body;
};

/// Gets a text message of a WebSocket, or `nullopt` when the connection has closed.
using listener = std::function<void(std::optional<std::string>)>;

/// The handle of a connection. Any thread may use it. After the connection has closed, its
/// functions do nothing.
class client {
public:
  client(std::weak_ptr<event_loop> loop, std::weak_ptr<connection> target)
      : loop_(std::move(loop)), target_(std::move(target)) {}

  // Each request needs exactly one call of `respond` or `upgrade`.
  void respond(unsigned status, std::string body = "", std::string type = "text/plain") const;
  /// Calls `on_open` if the WebSocket's handshake succeeds.
  void upgrade(std::function<listener()> on_open) const;

  /// Reads one message for the listener. Until the next call, TCP slows down the peer.
  void receive() const;
  /// Drops the connection instead, if more than `max_unsent` messages wait for the peer to read.
  void send(std::string text, std::size_t max_unsent) const;
  /// Sends the remaining messages, and closes the connection within a second.
  void close() const;

private:
  void post(std::function<void(connection&)> action) const;

  std::weak_ptr<event_loop> loop_;
  std::weak_ptr<connection> target_;
};

using router = std::function<void(const request&, const client&)>;

class server {
public:
  explicit server(router route);
  server(const server&) = delete;
  server& operator=(const server&) = delete;
  ~server() { stop(); } // NOLINT(bugprone-exception-escape): only if memory runs out

  [[nodiscard]] std::error_code start(const std::string& host, std::uint16_t port);
  /// Closes all connections, and waits for that. Pending responses get a second.
  void stop();

private:
  std::shared_ptr<event_loop> loop_;
};

/// A peer closes its WebSocket if a text message is not UTF-8.
bool is_utf8(std::string_view text);

} // namespace sockets
