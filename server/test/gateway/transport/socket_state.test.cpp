// A WebSocket whose kernel takes only what the test allows.
#include "gateway/transport/socket_state.hpp"

#include "test/gateway/engine_rig.hpp"
#include "test/support/catch.hpp"

namespace rig {

class slow_socket final : public socket_state {
public:
  explicit slow_socket(host& at)
      : socket_state(*at.logic, at.logic->load, at.logic->slow, *at.logic->sessions,
                     {grant::all()}),
        home_(at) {
    on_open();
    push("room", "phx_join", R"({"track":false})");
    at.advance(1s);
    receive(10'000);
  }

  void push(const std::string& topic, const std::string& event, const std::string& payload = "{}") {
    const auto text = encode_push("1", "1", topic, event, payload);
    const auto frame =
        std::string{'\x81', static_cast<char>(0x80 | text.size()), 0, 0, 0, 0} + text;
    const auto to = std::exchange(target_, {});
    REQUIRE(to.size() >= frame.size()); // The gateway reads.
    on_read(frame.copy(to.data(), to.size()));
    read_turn(home_.time, false);
  }
  std::string receive(std::size_t bytes) {
    room_ = bytes;
    if (std::exchange(has_turn_, false)) write_turn();
    if (std::exchange(awaits_, false)) on_writable();
    room_ = 0;
    return std::exchange(received_, {});
  }

private:
  void start_read(std::span<char> to) override { target_ = to; }
  std::optional<std::size_t> receive_now(std::span<char>) override { return 0; }
  std::optional<std::size_t> send_now(std::span<const std::string_view> pieces) override {
    const auto before = received_.size();
    for (const auto x : pieces) received_ += x.substr(0, room_ - received_.size());
    return received_.size() - before;
  }
  bool has_unsent() const noexcept override { return false; }
  void await_writable() override { awaits_ = true; }
  void wait(millis) override { FAIL("the client is throttled"); }
  void request_read_turn(const traffic_meter&, instant) override {}
  void request_write_turn(const traffic_meter&, instant) override { has_turn_ = true; }
  void end_writing() override {}
  void cut() override {}

  host& home_;
  std::span<char> target_;
  std::string received_;
  std::size_t room_ = 0;
  bool awaits_ = false, has_turn_ = false;
};

TEST_CASE("socket: presences and heartbeats wait behind one window of events, however many flow") {
  const auto event_bytes = GENERATE(std::size_t{2000}, std::size_t{100'000});
  host a;
  slow_socket phone{a};
  const auto window = a.logic->capacity.line_window + event_bytes + 1000;
  const backend_event event{"room", encode_tail("room", "news", padded(event_bytes))};
  for (std::uint64_t i = 1; i <= 10; ++i) {
    for (const auto dropped = a.logic->count.broadcasts_dropped;
         a.logic->count.broadcasts_dropped == dropped;)
      a.logic->events->send(event);
    presence joined;
    joined.key = "user" + std::to_string(i);
    joined.ref.clock = i;
    a.logic->on_diff({{"room", {join{joined}}, {}}});
    a.advance(1s);
    phone.push("phoenix", "heartbeat");
    const auto text = phone.receive(window);
    CHECK(text.contains(joined.key));
    CHECK(text.contains("phx_reply"));
  }
}

TEST_CASE("socket: events that wait are dropped when the client leaves their topic") {
  host a;
  slow_socket phone{a};
  for (const auto& x : news("room", 3000)) a.logic->events->send(x);
  phone.push("room", "phx_leave");
  CHECK(phone.receive(1'000'000).ends_with(R"("phx_close",{}])"));
}

TEST_CASE("socket: a removal follows the events of its topic, and delays no other channel") {
  host a;
  slow_socket phone{a};
  phone.push("hall", "phx_join", R"({"key":"ada"})");
  a.answer_one();
  a.advance(1s);
  phone.receive(10'000);
  for (const auto& x : news("hall", 3000)) a.logic->events->send(x);
  a.logic->remove_here("hall", "ada");
  phone.push("lobby", "phx_join", R"({"track":false})");
  a.advance(1s);
  const auto text = phone.receive(1'000'000);
  CHECK(text.find("presence_state") < a.logic->capacity.line_window + 1000);
  CHECK(text.contains(R"("n":2999)"));
  CHECK(text.ends_with(R"("phx_close",{}])"));
}

TEST_CASE("socket: a client within its rate is not throttled by a gateway that freezes often") {
  host a;
  slow_socket phone{a};
  for (int round = 0; round < 5; ++round) {
    a.freeze(1s);
    for (int i = 1; i < a.logic->options.message_rate; ++i) phone.push("phoenix", "heartbeat");
    phone.receive(1'000'000);
  }
  CHECK(a.logic->count.throttled == 0);
}

} // namespace rig
