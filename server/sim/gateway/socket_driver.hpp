// Drives the gateway's real `socket_state` on virtual time, in place of Asio and the kernel.
#pragma once

#include "gateway/transport/socket_state.hpp"
#include "sim/gateway/host.hpp"

#include <algorithm>
#include <functional>
#include <memory>
#include <string>
#include <utility>

namespace rollcall::sim::gateways {

class socket_driver final : public gateway::socket_state,
                            public std::enable_shared_from_this<socket_driver> {
public:
  /// `transmit` gets what the kernel has taken. An empty string is the end of the stream.
  socket_driver(stage& s, gateway_host& home, gateway::visitor who,
                std::function<void(std::string)> transmit)
      : socket_state(home.logic(), home.logic().load, home.logic().slow, *home.logic().sessions,
                     std::move(who)),
        stage_(s),
        home_(home),
        transmit_(std::move(transmit)),
        room_(s.kernel_buffer) {}

  void start() {
    on_open();
    sweep();
  }
  /// Bytes of the client have arrived. An empty string is the end of the stream.
  void arrived(const std::string& bytes) {
    inbound_ += bytes;
    input_ended_ = input_ended_ || bytes.empty();
    finish_read();
  }
  /// The client has read bytes, which makes room in the kernel.
  void delivered(std::size_t bytes) {
    room_ += bytes;
    if (2 * room_ >= stage_.kernel_buffer && std::exchange(awaits_room_, false)) on_writable();
  }

  void send(const gateway::outgoing& x) override {
    if (stage_.options.bug != canary::events_first) return socket_state::send(x);
    socket_state::send({x.head, x.body, x.is_state, x.what});
  }

private:
  void later(instant delay, std::function<void()> f) {
    stage_.after(delay, [self = shared_from_this(), f = std::move(f)] {
      self->home_.execute([self, f] { f(); });
    });
  }
  /// It also keeps the socket alive until it is cut.
  void sweep() {
    check(home_.now());
    if (!is_cut_) later(std::chrono::seconds{1}, [this] { sweep(); });
  }
  bool is_readable() const { return !inbound_.empty() || input_ended_; }
  void finish_read() {
    if (read_target_.empty() || !is_readable() || is_cut_) return;
    const auto n = receive_now(std::exchange(read_target_, {}));
    n ? on_read(*n) : abort();
  }

  void start_read(std::span<char> to) override {
    read_target_ = to;
    if (is_readable()) later({}, [this] { finish_read(); });
  }
  std::optional<std::size_t> receive_now(std::span<char> to) override {
    if (inbound_.empty() && input_ended_) return std::nullopt;
    const auto n = inbound_.copy(to.data(), to.size());
    inbound_.erase(0, n);
    return n;
  }
  std::optional<std::size_t> send_now(std::span<const std::string_view> pieces) override {
    if (!home_.running()) return std::nullopt;
    std::string bytes;
    for (const auto x : pieces) bytes += x.substr(0, room_ - bytes.size());
    const auto n = bytes.size();
    room_ -= n;
    home_.count_write(n);
    if (n != 0) transmit_(std::move(bytes));
    return n;
  }
  bool has_unsent() const noexcept override { return false; }
  void await_writable() override { awaits_room_ = true; }
  void wait(millis time) override {
    later(time, [this] { on_waited(); });
  }
  void request_read_turn(const gateway::traffic_meter& traffic, gateway::instant) override {
    home_.sockets().request_read(shared_from_this(), traffic);
  }
  void request_write_turn(const gateway::traffic_meter& traffic, gateway::instant) override {
    if (home_.running()) home_.sockets().request_write(shared_from_this(), traffic);
  }
  void end_writing() override { transmit_({}); }
  void cut() override {
    is_cut_ = true;
    transmit_({});
  }

  stage& stage_;
  gateway_host& home_;
  const std::function<void(std::string)> transmit_;
  std::size_t room_; ///< what the kernel would still take
  std::string inbound_;
  std::span<char> read_target_;
  bool input_ended_ = false, awaits_room_ = false, is_cut_ = false;
};

} // namespace rollcall::sim::gateways
