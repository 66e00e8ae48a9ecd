// A small HTTP server for operators, and the request of a client to it.
//
// It answers when everything else is busy: it has a thread, connections and descriptors of its own,
// and answers that block do not delay the others. Each connection carries one request.
//
// Beside its TCP port it has a Unix socket, for its own user and root. That socket is abstract, so
// it needs no writable or shared directory. Such a socket has no permissions, so each end checks
// the user of the other. Its name is random, or another user could take it first.
//
// Thread-safety: any thread.
#pragma once

#include <expected>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace rollcall::tool {

struct http_question {
  std::string path;                                              ///< "/peers"
  std::vector<std::pair<std::string, std::string>> parameters{}; ///< decoded
  std::string_view socket_name{};                                ///< of the server
  bool by_socket = false; ///< it came through the Unix socket, so from this user or root

  /// Returns the first parameter of that name; empty if there is none.
  std::string parameter(std::string_view name) const {
    for (const auto& [key, value] : parameters)
      if (key == name) return value;
    return {};
  }
};

struct http_answer {
  unsigned status = 200;
  std::string body{};
  std::string type = "application/json";
};

class http_server {
public:
  struct answers {
    /// Runs in the thread of the server, so it must not block. Without a value, `later` answers.
    std::function<std::optional<http_answer>(const http_question&)> now;
    std::function<http_answer(const http_question&)> later; ///< one at a time
  };
  http_server() = default;
  virtual ~http_server() = default;
  http_server(const http_server&) = delete;
  http_server& operator=(const http_server&) = delete;

  virtual const std::string& address() const noexcept = 0; ///< HOST:PORT, the real port
};

/// Listens at HOST:PORT. If that fails, the error says what to do, and nothing runs.
std::expected<std::unique_ptr<http_server>, std::string> serve_http(const std::string& address,
                                                                    http_server::answers);
/// `serve_http`, or null in `rollcall_demo`, which is built without Boost.Beast.
using http_server_factory = decltype(&serve_http);

struct http_result {
  unsigned status = 0; ///< 0: there was no answer, and `body` says why
  std::string body{};
};
/// Sends GET to HOST:PORT, and waits at most ten seconds.
http_result http_get(const std::string& address, const std::string& target);
/// The same for the Unix socket with this `socket_name`.
http_result socket_get(const std::string& name, const std::string& target);

/// Encodes every byte: "a:" becomes "%61%3A".
std::string percent_encoded(std::string_view);

} // namespace rollcall::tool
