// A page in a browser, as much of one as the checks need: HTTP, and Phoenix Channels over a
// WebSocket. It waits for each answer as long as it takes.
#pragma once

#include <algorithm>
#include <arpa/inet.h>
#include <cstdint>
#include <initializer_list>
#include <netinet/in.h>
#include <string>
#include <sys/socket.h>
#include <unistd.h>
#include <vector>

class connection {
public:
  /// `address`: 127.0.0.1:PORT.
  explicit connection(const std::string& address) : socket_(::socket(AF_INET, SOCK_STREAM, 0)) {
    sockaddr_in to{};
    to.sin_family = AF_INET;
    to.sin_port =
        htons(static_cast<std::uint16_t>(std::stoi(address.substr(address.find(':') + 1))));
    to.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    if (::connect(socket_, reinterpret_cast<const sockaddr*>(&to), sizeof to) != 0) end_ = true;
  }
  ~connection() { ::close(socket_); }
  connection(const connection&) = delete;
  connection& operator=(const connection&) = delete;

  void send(const std::string& bytes) {
    for (std::size_t sent = 0; sent < bytes.size();) {
      const auto n = ::send(socket_, bytes.data() + sent, bytes.size() - sent, MSG_NOSIGNAL);
      if (n <= 0) return;
      sent += static_cast<std::size_t>(n);
    }
  }
  /// Returns fewer bytes at the end of the connection.
  std::string read(std::size_t count) {
    std::string bytes;
    char one = 0;
    while (bytes.size() < count && !end_) {
      if (::recv(socket_, &one, 1, 0) == 1)
        bytes += one;
      else
        end_ = true;
    }
    return bytes;
  }
  bool ended() const { return end_; }

private:
  int socket_;
  bool end_ = false;
};

inline std::string get(const std::string& address, const std::string& path) {
  connection x{address};
  x.send("GET " + path + " HTTP/1.1\r\nHost: " + address + "\r\nConnection: close\r\n\r\n");
  return x.read(std::string::npos);
}

class page {
public:
  page(const std::string& address, const std::string& query) : to_(address) {
    to_.send("GET /socket/websocket?vsn=2.0.0&" + query + " HTTP/1.1\r\nHost: " + address
             + "\r\nOrigin: https://example.org\r\n"
               "Connection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Version: 13\r\n"
               "Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n\r\n");
    std::string head;
    while (head.find("\r\n\r\n") == std::string::npos && !to_.ended()) head += to_.read(1);
    connected_ = head.find(" 101 ") != std::string::npos;
  }
  bool connected() const { return connected_; }

  /// `payload`: JSON text of less than 60 bytes, as the names are short, too.
  void push(const std::string& topic, const std::string& event, const std::string& payload) {
    const auto text = "[\"1\",\"" + std::to_string(++last_) + "\",\"" + topic + "\",\"" + event
                      + "\"," + payload + "]";
    const std::string no_mask(4, '\0');
    to_.send(std::string{"\x81"} + static_cast<char>(0x80 | text.size()) + no_mask + text);
  }
  /// Returns true as soon as a frame has come that contains all these texts, false if the
  /// connection ends first. Frames are compared without blanks.
  bool hears(std::initializer_list<const char*> texts) {
    for (std::size_t i = 0;; ++i) {
      if (i == heard_.size() && !read_frame()) return false;
      if (std::all_of(texts.begin(), texts.end(),
                      [&](const char* x) { return heard_[i].find(x) != std::string::npos; }))
        return true;
    }
  }
  /// Reads to the end of the connection.
  void end() {
    while (read_frame()) {
    }
  }

private:
  bool read_frame() {
    const auto number = [&](std::size_t bytes) {
      std::size_t x = 0;
      for (const char c : to_.read(bytes)) x = x << 8 | static_cast<unsigned char>(c);
      return x;
    };
    const bool closes = number(1) == 0x88;
    auto size = number(1);
    if (size > 125) size = number(size == 126 ? 2 : 8);
    auto text = to_.read(size);
    if (closes) to_.send("\x88\x80" + std::string(4, '\0')); // then the gateway ends the connection
    text.erase(std::remove(text.begin(), text.end(), ' '), text.end());
    heard_.push_back(std::move(text));
    return !to_.ended();
  }

  connection to_;
  bool connected_ = false;
  int last_ = 0;
  std::vector<std::string> heard_;
};
