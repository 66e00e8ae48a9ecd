#include "bench/calls/gateway.hpp"

#include <arpa/inet.h>
#include <array>
#include <sys/socket.h>
#include <unistd.h>

namespace calls {

namespace {

/// Returns the text between the first `before` and the next `after`; nothing if there is none.
std::string between(const std::string& text, std::string_view before, char after) {
  const auto at = text.find(before);
  if (at == std::string::npos) return {};
  const auto from = at + before.size();
  return text.substr(from, text.find(after, from) - from);
}

void read_statuses(std::string_view reply) {
  constexpr std::string_view field = R"("status":")";
  for (auto at = reply.find(field); at != std::string::npos; at = reply.find(field, at + 1))
    if (reply[at + field.size()] != 'o') fail("a presence has the wrong status");
}

class connection {
public:
  explicit connection(std::uint16_t port) {
    sockaddr_in to{};
    to.sin_family = AF_INET;
    to.sin_port = htons(port);
    to.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    if (::connect(fd_, reinterpret_cast<sockaddr*>(&to), sizeof to) != 0) fail("cannot connect");
  }
  ~connection() { ::close(fd_); }
  connection(const connection&) = delete;
  connection& operator=(const connection&) = delete;

  /// Returns the lease that the response names, if any.
  std::string request(std::string_view call) {
    const auto path_end = call.find(' ', call.find('/'));
    const auto body = call.substr(path_end + 1);
    const auto text = fmt::format("{} HTTP/1.1\r\nHost: 127.0.0.1\r\nContent-Type: application/json"
                                  "\r\nContent-Length: {}\r\n\r\n{}",
                                  call.substr(0, path_end), body.size(), body);
    if (::send(fd_, text.data(), text.size(), MSG_NOSIGNAL) < 0) fail("cannot send a request");
    response_.clear();
    while (response_.find("\r\n\r\n") == std::string::npos) receive();
    const auto head = response_.find("\r\n\r\n") + 4;
    const auto length = std::stoul(between(response_, "Content-Length: ", '\r'));
    while (response_.size() < head + length) receive();
    if (!response_.starts_with("HTTP/1.1 2")) fail(fmt::format("{}: {}", call, response_));
    read_statuses(response_);
    return call.starts_with("POST") ? between(response_, R"("lease":")", '"') : "";
  }

private:
  void receive() {
    const auto got = ::recv(fd_, buffer_.data(), buffer_.size(), 0);
    if (got <= 0) fail("the gateway has closed a connection");
    response_.append(buffer_.data(), static_cast<std::size_t>(got));
  }

  int fd_ = ::socket(AF_INET, SOCK_STREAM, 0);
  std::array<char, 65'536> buffer_{};
  std::string response_;
};

} // namespace

/// The second ten members have leases, for HTTP. The others have placeholder actors.
gateway::gateway(const std::string& program, const std::vector<std::size_t>& sizes)
    : process_({program, "gateway", "--name", "alpha", "--max-channels", "1000", "--join-rate",
                "1000000", "--update-rate", "1000000", "--message-rate", "1000000"},
               /*discards_stderr=*/true) {
  port_ = static_cast<std::uint16_t>(std::stoi(between(read_line(), R"("http":"127.0.0.1:)", '"')));
  connection http{port_};
  for (const auto size : sizes)
    for (std::size_t i = 0; i < size; ++i) {
      const auto fields = fmt::format(R"("key":"{}",{})", key_of(i), json_meta);
      if (i / writable == 1) {
        leases_[size].push_back(http.request(fmt::format(
            R"(POST /api/topics/{}/presences {{{},"ttl":"1h"}})", topic_of(size), fields)));
      } else {
        process_.write_line(fmt::format(R"({{"op":"track","as":"a{}","topic":"{}",{}}})", i,
                                        topic_of(size), fields));
        read_reply();
      }
    }
}

std::string gateway::read_line() {
  auto line = process_.read_line(std::chrono::minutes{1});
  if (!line) fail("the gateway does not reply");
  return std::move(*line);
}

void gateway::read_reply() {
  auto line = read_line();
  while (line.starts_with(R"({"event")")) line = read_line();
  if (!line.starts_with(R"({"ok":true)")) fail(line);
  read_statuses(line);
}

void gateway::by_lines(row& of, const text_call& line) {
  of.threads.emplace_back([this, &of, line] {
    std::deque<caller*> waiting;
    const auto send = [&](caller& one) {
      process_.write_line(line(one));
      waiting.push_back(&one);
    };
    for (auto& one : of.callers) send(one);
    for (; !waiting.empty(); waiting.pop_front()) {
      read_reply();
      if (waiting.front()->goes_on()) send(*waiting.front());
    }
  });
}

void gateway::by_http(row& of, const text_call& request) {
  of.in_threads([this, request](caller& one) {
    thread_local connection http{port_};
    thread_local std::string own_lease;
    auto text = request(one);
    if (const auto at = text.find("LEASE"); at != std::string::npos)
      text.replace(at, 5,
                   own_lease.empty() ? leases_.at(one.of.size)[one.writable_member()] : own_lease);
    own_lease = http.request(text);
  });
}

} // namespace calls
