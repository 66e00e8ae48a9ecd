#include "bench/gateway/relay.hpp"

#include "bench/gateway/stream.hpp"

#include <fmt/format.h>

#include <cstdio>
#include <deque>
#include <map>
#include <netinet/in.h>

namespace fanout {

namespace {

class relay {
public:
  relay() {
    sockaddr_in address{AF_INET, 0, {htonl(INADDR_LOOPBACK)}, {}};
    socklen_t size = sizeof address;
    auto* generic = reinterpret_cast<sockaddr*>(&address);
    if (bind(listener_, generic, size) != 0 || listen(listener_, SOMAXCONN) != 0
        || getsockname(listener_, generic, &size) != 0)
      throw_errno("cannot listen");
    poller_.add(listener_, listener_id);
    fmt::print("{{\"http\":\"127.0.0.1:{}\"}}\n", ntohs(address.sin_port));
    std::fflush(stdout);
  }

  void turn() {
    for (const auto& event : poller_.wait(unflushed_.empty() ? -1 : 1, 4096)) {
      if (event.data.u64 == listener_id)
        accept_all();
      else
        read(members_[event.data.u64]);
    }
    std::erase_if(unflushed_, [](member* x) { return x->connection.flush(); });
  }

private:
  struct member {
    explicit member(int fd) : connection(fd) {}
    stream connection;
    bool upgraded = false;
    std::vector<member*>* room = nullptr;
  };

  static constexpr auto listener_id = ~std::uint64_t{0};

  void accept_all() {
    for (int fd = 0; (fd = accept(listener_, nullptr, nullptr)) >= 0;) {
      poller_.add(fd, members_.size());
      members_.emplace_back(fd);
    }
  }

  void read(member& sender) {
    auto input = sender.connection.read(buffer_);
    if (!sender.upgraded && take_http_header(input)) {
      sender.upgraded = true;
      send(sender, "HTTP/1.1 101 Switching Protocols\r\n\r\n");
    }
    if (sender.upgraded)
      while (const auto text = take_frame(input)) forward(sender, *text);
    sender.connection.keep(input);
    if (sender.connection.closed()) poller_.remove(sender.connection.fd());
  }

  void forward(member& sender, std::string_view text) {
    frame_.clear();
    append_frame(frame_, text, stream::role::server);
    if (sender.room == nullptr) { // the first frame is ["1","REF","TOPIC","phx_join",…]
      const auto topic = text.substr(text.find(',', text.find(',') + 1) + 1);
      sender.room = &rooms_[std::string{topic.substr(0, topic.find(','))}];
      sender.room->push_back(&sender);
      send(sender, frame_);
    } else {
      for (auto* listener : *sender.room)
        if (listener != &sender) send(*listener, frame_);
    }
  }

  void send(member& to, std::string_view bytes) {
    if (to.connection.output.empty()) unflushed_.push_back(&to);
    to.connection.output += bytes;
  }

  int listener_ = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK, 0);
  poller poller_;
  std::deque<member> members_;
  std::map<std::string, std::vector<member*>> rooms_;
  std::vector<member*> unflushed_;
  std::vector<char> buffer_;
  std::string frame_;
};

} // namespace

void run_relay() {
  relay server;
  for (;;) server.turn();
}

} // namespace fanout
