// Busy clients that compete with the simulated pages for a gateway's time. They have sockets, and
// no sessions: each of their events is shed, or is written to the next of them.
#pragma once

#include "sim/gateway/socket_loop.hpp"

#include <cstddef>
#include <memory>
#include <utility>
#include <vector>

namespace rollcall::sim::gateways {

class crowd {
public:
  crowd(socket_loop& loop, gateway::load_control& load, std::size_t clients,
        std::size_t event_bytes) {
    while (clients_.size() < clients)
      clients_.push_back(std::make_shared<client>(loop, load, event_bytes));
    for (std::size_t i = 0; i < clients; ++i) clients_[i]->listener = clients_[(i + 1) % clients];
  }

  /// Each client sends one event.
  void send() {
    for (const auto& x : clients_) x->add_input();
  }

private:
  class client final : public gateway::scheduled_socket,
                       public std::enable_shared_from_this<client> {
  public:
    client(socket_loop& loop, gateway::load_control& load, std::size_t event_bytes)
        : loop_(loop), load_(load), event_bytes_(event_bytes) {}

    void add_input() {
      if (std::exchange(input_, input_ + event_bytes_) == 0)
        loop_.request_read(shared_from_this(), read_);
    }

    std::weak_ptr<client> listener;

  private:
    void add_output() {
      load_.add_backlog(event_bytes_);
      if (std::exchange(output_, output_ + event_bytes_) != 0) return;
      load_.add_socket();
      loop_.request_write(shared_from_this(), written_);
    }
    void read_turn(gateway::instant now, bool) override {
      read_.add(std::exchange(input_, 0), now);
      const auto to = listener.lock();
      if (to
          && load_.admits_client_event(gateway::load_control::source::channel, usage_,
                                       event_bytes_))
        to->add_output();
    }
    void write_turn() override {
      load_.remove_socket();
      load_.remove_backlog(output_);
      written_.add(std::exchange(output_, 0), loop_.now());
    }

    std::size_t input_ = 0, output_ = 0; ///< bytes that wait for their turn
    gateway::traffic_meter read_, written_;
    socket_loop& loop_;
    gateway::load_control& load_;
    const std::size_t event_bytes_;
    gateway::sender_usage usage_;
  };

  std::vector<std::shared_ptr<client>> clients_;
};

} // namespace rollcall::sim::gateways
