#include "sim/gateway/connection.hpp"

#include "gateway/transport/long_poll.hpp"
#include "sim/gateway/socket_driver.hpp"

#include <boost/json/parse.hpp>
#include <boost/json/serialize.hpp>

#include <optional>
#include <utility>
#include <vector>

namespace rollcall::sim::gateways {

using namespace std::chrono_literals;

namespace {

std::shared_ptr<gateway_host> next_gateway(const stage& s, int after) {
  for (std::size_t i = 1; i <= s.hosts.size(); ++i)
    if (const auto& x = s.hosts[(static_cast<std::size_t>(after) + i) % s.hosts.size()]) return x;
  return nullptr;
}

class client_end : public connection {
public:
  client_end(stage& s, gateway::visitor who, callbacks to)
      : stage_(s), who_(std::move(who)), to_(std::move(to)) {}
  const std::shared_ptr<gateway_host>& home() const override { return home_; }

  void slow_down() override { slow_ = true; }

protected:
  instant transfer_time(std::size_t bytes) const {
    return instant{slow_ && stage_.flooded ? bytes * 1000 / slow_line_rate : 0};
  }
  /// Closes the connection, and tells the client.
  void fail() {
    if (!open_) return;
    close();
    to_.closed();
  }

  stage& stage_;
  const gateway::visitor who_;
  const callbacks to_;
  std::shared_ptr<gateway_host> home_;
  bool open_ = true, slow_ = false;
};

/// The browser's end of a WebSocket, and the network between it and the gateway.
class socket_model final : public client_end, public std::enable_shared_from_this<socket_model> {
public:
  using client_end::client_end;

  void connect() { try_gateway(pick_gateway(stage_), stage_.hosts.size()); }
  /// After status 503, the proxy tries the next gateway.
  void try_gateway(std::shared_ptr<gateway_host> at, std::size_t attempts) {
    home_ = std::move(at);
    if (!home_) return to_client([this] { fail(); });
    home_->notify_at_end(shared_from_this(), [this, tried = home_.get()] {
      if (tried == home_.get()) to_client([this] { fail(); });
    });
    to_gateway([this, attempts] {
      home_->enter(request_kind::session, [this, weak = weak_from_this(), attempts](bool admitted) {
        if (weak.expired() || !open_) return;
        if (admitted && !home_->logic().stopping) return upgrade();
        to_client([this, attempts] {
          attempts > 1 ? try_gateway(next_gateway(stage_, home_->node()), attempts - 1) : fail();
        });
      });
    });
  }
  void upgrade() {
    to_client([this] { to_.opened(); });
    far_end_ = std::make_shared<socket_driver>(stage_, *home_, who_,
                                               [weak = weak_from_this()](std::string bytes) {
                                                 if (const auto self = weak.lock())
                                                   self->carry(std::move(bytes));
                                               });
    far_end_->start();
  }
  void send(std::string frame) override { send_frame(gateway::opcode::text, frame); }
  void close() override {
    if (!std::exchange(open_, false) || !home_) return;
    if (stage_.chance.chance(.5)) send_frame(gateway::opcode::close, {});
    send_bytes({});
  }
  void stall(instant length) override { down_.stall_until(stage_.now() + length); }

private:
  void send_frame(gateway::opcode what, const std::string& payload) {
    const auto n = payload.size();
    std::string bytes{static_cast<char>(0x80 | static_cast<int>(what)),
                      static_cast<char>(0x80 | std::min<std::size_t>(n, 126))};
    if (n >= 126) bytes += {static_cast<char>(n >> 8), static_cast<char>(n & 0xFF)};
    bytes.append(4, '\0').append(payload); // The mask is zero.
    const auto first_part = stage_.chance.chance(.1) ? stage_.chance.below(bytes.size()) : 0;
    if (first_part != 0) send_bytes(bytes.substr(0, first_part));
    send_bytes(bytes.substr(first_part));
  }
  void send_bytes(std::string bytes) {
    to_gateway([this, bytes = std::move(bytes)] {
      if (far_end_) far_end_->arrived(bytes);
    });
  }

  void carry(std::string bytes) {
    line_free_at_ = std::max(line_free_at_, stage_.now()) + transfer_time(bytes.size());
    down_.stall_until(line_free_at_);
    to_client([this, bytes = std::move(bytes)] {
      if (bytes.empty()) return fail();
      home_->execute([to = far_end_, n = bytes.size()] { to->delivered(n); });
      received_ += bytes;
      while (open_ && take_frame()) {
      }
    });
  }
  /// Returns false if the next frame is not complete. No frame of the simulation has 64 KiB.
  bool take_frame() {
    const auto byte = [this](std::size_t i) -> std::size_t {
      return i < received_.size() ? static_cast<unsigned char>(received_[i]) : 0U;
    };
    const std::size_t header = byte(1) < 126 ? 2 : 4;
    const auto size = byte(1) < 126 ? byte(1) : byte(2) << 8 | byte(3);
    if (received_.size() < header + size) return false;
    const auto what = static_cast<gateway::opcode>(byte(0) & 15);
    const auto payload = received_.substr(header, size);
    received_.erase(0, header + size);
    if (what == gateway::opcode::text) to_.received(payload);
    if (what == gateway::opcode::ping) send_frame(gateway::opcode::pong, payload);
    if (what == gateway::opcode::close) fail();
    return true;
  }

  void to_gateway(std::function<void()> f) {
    up_.send(stage_, [self = shared_from_this(), f = std::move(f)] {
      self->home_->execute([self, f] { f(); });
    });
  }
  void to_client(std::function<void()> f) {
    down_.send(stage_, [self = shared_from_this(), f = std::move(f)] {
      if (self->open_) f();
    });
  }

  ordered_path up_, down_;
  instant line_free_at_{0};
  std::string received_; ///< the start of a frame
  std::shared_ptr<socket_driver> far_end_;
};

class poll_model final : public client_end, public std::enable_shared_from_this<poll_model> {
public:
  using client_end::client_end;

  void poll() {
    request({}, 0);
    later(20s, [this, number = ++polls_] {
      if (number == polls_) fail();
    });
  }

  void send(std::string frame) override {
    batch_ += frame + "\n";
    if (!std::exchange(posting_, true)) later(0ms, [this] { post(); });
  }
  void close() override {
    open_ = false;
    if (const auto x = waiting_poll_.lock())
      x->at->execute([x] { x->at->logic().polls->abandoned(x->token, x->number); });
  }
  void stall(instant length) override { stalled_until_ = stage_.now() + length; }
  instant held_until() const override { return held_until_; }

private:
  static constexpr int max_attempts = 3;

  struct exchange {
    std::shared_ptr<gateway_host> at;
    std::string token, body; ///< a GET has no body
    int attempt = 0;
    std::uint64_t number = 0;
    bool over = false;
  };

  void later(instant delay, std::function<void()> f) {
    stage_.after(delay, [self = shared_from_this(), f = std::move(f)] {
      if (self->open_) f();
    });
  }

  void post() {
    posting_ = !batch_.empty();
    if (posting_) request(std::exchange(batch_, {}), 0);
  }

  void request(const std::string& body, int attempt) {
    const auto x =
        std::make_shared<exchange>(exchange{pick_gateway(stage_), token_, body, attempt});
    if (!x->at) return later(1ms, [this] { fail(); });
    if (body.empty()) waiting_poll_ = x;
    (body.empty() ? held_poll_ : held_post_) = x;
    x->at->notify_at_end(x, [weak = weak_from_this(), raw = x.get()] {
      if (const auto self = weak.lock()) self->lose(*raw);
    });
    later(stage_.up_to(stage_.max_delay_ms),
          [this, x] { x->at->execute([self = shared_from_this(), x] { self->serve(x); }); });
  }

  /// What `http_connection` does with the request.
  void serve(const std::shared_ptr<exchange>& x) {
    auto& polls = *x->at->logic().polls;
    if (home_ && x->at != home_ && stage_.now() < x->at->dialed_at())
      held_until_ = x->at->dialed_at();
    const auto respond = [weak = weak_from_this(), held = std::weak_ptr{x}](std::string json) {
      const auto self = weak.lock();
      if (const auto y = held.lock(); self && y) self->on_response(y, std::move(json));
    };
    if (!x->body.empty())
      return polls.post(x->token, x->body, [respond](const std::optional<std::string>& json) {
        respond(json.value_or(R"({"status":410})"));
      });
    const auto begin = [respond, who = who_, &e = x->at->logic()] {
      e.stopping ? respond(R"({"status":500})") : e.polls->begin(who, respond);
    };
    if (x->token.empty())
      return x->at->enter(request_kind::session, [respond, begin](bool admitted) {
        admitted ? begin() : respond(R"({"status":500})");
      });
    x->number = polls.poll(x->token, [respond, begin, &gate = x->at->logic().gate](
                                         const std::optional<std::string>& json) {
      json || !gate.is_open() ? respond(json.value_or(R"({"status":500})")) : begin();
    });
    if (!open_) polls.abandoned(x->token, x->number);
  }

  void lose(exchange& x) {
    if (std::exchange(x.over, true)) return;
    later(1ms, [this, repeats = x.body.empty() && x.attempt + 1 < max_attempts, n = x.attempt] {
      repeats ? request({}, n + 1) : fail();
    });
  }

  void on_response(const std::shared_ptr<exchange>& x, std::string json) {
    if (!x->at->running()) return;
    if (stage_.fault(.02)) return lose(*x);
    const auto delay = std::max(stage_.up_to(stage_.max_delay_ms), stalled_until_ - stage_.now());
    const auto arrival = delay + transfer_time(json.size());
    later(arrival, [this, x, json = std::move(json)] {
      if (std::exchange(x->over, true)) return;
      const auto response = boost::json::parse(json).as_object();
      const auto status = response.at("status").as_int64();
      if (!x->body.empty()) return status == 200 ? post() : fail();
      waiting_poll_.reset();
      if (status == 500 || (status == 410 && !token_.empty())) return fail();
      if (token_.empty() || stage_.options.bug != canary::unacknowledged)
        token_ = response.at("token").as_string().c_str();
      // phoenix.js handles each message in a timer, which a failure cancels.
      const auto timer_delay = stage_.up_to(stage_.max_delay_ms);
      handled_at_ = std::max(handled_at_, stage_.now() + timer_delay);
      for (const auto& m : response.at("messages").as_array())
        later(handled_at_ - stage_.now(),
              [this, text = m.is_string() ? std::string{m.as_string().c_str()}
                                          : boost::json::serialize(m)] { to_.received(text); });
      if (status == 410) {
        home_ = x->at;
        to_.opened();
      }
      poll();
    });
  }

  std::string token_, batch_;
  bool posting_ = false;
  std::uint64_t polls_ = 0;
  std::shared_ptr<exchange> held_poll_, held_post_;
  std::weak_ptr<exchange> waiting_poll_;
  instant stalled_until_{0}, handled_at_{0}, held_until_{0};
};

} // namespace

std::shared_ptr<gateway_host> pick_gateway(stage& s) {
  return next_gateway(s, s.chance.index(s.hosts.size()));
}

std::shared_ptr<connection> open_web_socket(stage& s, gateway::visitor who,
                                            connection::callbacks to) {
  auto x = std::make_shared<socket_model>(s, std::move(who), std::move(to));
  x->connect();
  return x;
}

std::shared_ptr<connection> open_long_poll(stage& s, gateway::visitor who,
                                           connection::callbacks to) {
  auto x = std::make_shared<poll_model>(s, std::move(who), std::move(to));
  x->poll();
  return x;
}

} // namespace rollcall::sim::gateways
