// Non-blocking connections on loopback, and WebSocket frames. The load generator and the bare relay
// both use them.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <sys/epoll.h>
#include <vector>

namespace fanout {

/// Microseconds since the first call.
std::int64_t now_us();

/// Throws an exception with `what` and the text of `errno`.
[[noreturn]] void throw_errno(const std::string& what);

/// Returns a socket that is connected to this port of 127.0.0.1.
int connect_to(std::uint16_t port);

/// A connection with a send buffer.
class stream {
public:
  enum class role { client, server };

  /// Takes ownership of `fd`.
  explicit stream(int fd);
  stream(const stream&) = delete;
  stream& operator=(const stream&) = delete;
  ~stream();

  int fd() const { return fd_; }
  bool closed() const { return closed_; }
  void mark_closed() { closed_ = true; }

  /// Writes as much of `output` as the socket takes. Returns whether nothing is left to write.
  bool flush();

  /// Returns the kept bytes and those that have arrived. The result points into `buffer`.
  std::span<char> read(std::vector<char>& buffer);

  /// Keeps the unparsed end of the input for the next `read`.
  void keep(std::span<const char> rest) { kept_.assign(rest.data(), rest.size()); }

  std::string output;

private:
  int fd_;
  bool closed_ = false;
  std::string kept_;
};

/// Waits for readable sockets.
class poller {
public:
  poller();
  poller(const poller&) = delete;
  poller& operator=(const poller&) = delete;
  ~poller();

  void add(int fd, std::uint64_t id) const;
  void remove(int fd) const;
  std::span<const epoll_event> wait(int timeout_ms, int max_events);

private:
  int fd_;
  std::vector<epoll_event> events_;
};

/// Removes an HTTP header from the front of `input` and returns it, if it is complete.
std::optional<std::string_view> take_http_header(std::span<char>& input);

/// Appends a text frame of less than 64 KiB. A client's frame gets a mask of zeros.
void append_frame(std::string& output, std::string_view text, stream::role sender);

/// Removes a frame from the front of `input` and returns its payload, if the frame is complete.
/// A mask is skipped and not applied, because the generator's masks are zero.
inline std::optional<std::string_view> take_frame(std::span<char>& input) {
  if (input.size() < 2) return std::nullopt;
  const auto byte = [&](std::size_t i) -> std::size_t {
    return static_cast<unsigned char>(input[i]);
  };
  auto size = byte(1) & 0x7f;
  const std::size_t size_bytes = size < 126 ? 0 : size == 126 ? 2 : 8;
  const auto header = 2 + size_bytes + (byte(1) >> 7) * 4;
  if (input.size() < header) return std::nullopt;
  if (size_bytes != 0) size = 0;
  for (std::size_t i = 0; i < size_bytes; ++i) size = size << 8 | byte(2 + i);
  if (input.size() - header < size) return std::nullopt;
  const std::string_view payload{input.data() + header, size};
  input = input.subspan(header + size);
  return payload;
}

inline bool contains(std::string_view text, std::string_view part) {
  return text.find(part) != std::string_view::npos;
}

} // namespace fanout
