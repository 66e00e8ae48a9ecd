// Tests the hub's actors on three virtual nodes. Each seed gives other delays and another order.
#include "actors.hpp"

#if __has_include(<catch2/catch_all.hpp>)
#  include <catch2/catch_all.hpp>
#else
#  include <catch2/catch.hpp>
#endif

#include <algorithm>
#include <rollcall/testing.hpp>

using namespace std::chrono_literals;

namespace {

using lines = std::vector<std::string>;

/// The device's end of a connection.
struct fake_socket {
  lines received;
  bool is_open = true;
  caf::actor session;

  void send(const std::string& line) const {
#if CAF_MAJOR_VERSION >= 1
    caf::anon_mail(caf::put_atom_v, line).send(session);
#else
    caf::anon_send(session, caf::put_atom_v, line);
#endif
  }
};

class fake_session : public device_session {
public:
  fake_session(caf::actor_config& cfg, const rollcall::tracker& hub, fake_socket* socket)
      : device_session(cfg, hub, "pump", 10s), socket_(socket) {}

private:
  caf::behavior make_behavior() override {
    const caf::message_handler input{[this](caf::put_atom, const std::string& x) { read(x); }};
    return input.or_else(device_session::make_behavior());
  }
  void write(const std::string& line) override { socket_->received.push_back(line); }
  void on_exit() override {
    device_session::on_exit();
    socket_->is_open = false;
    socket_->session = nullptr; // No handle may outlive the cluster.
  }

  fake_socket* socket_;
};

void hub_main(caf::actor_system& system, const rollcall::cluster_options& options) {
  system.spawn<rollcall::tracker_impl>(rollcall::tracker_options{.name = "hub"},
                                       system.spawn<rollcall::node_impl>(options));
}

/// Node a has the status board. The device connects to b and c.
struct hubs {
  hubs() {
    board = net.system("a").spawn(status_board, hub("a"), [this](const auto&, const auto& status) {
      reports.push_back(status);
    });
    net.advance(2s);
    net.jitter(50ms);
  }

  rollcall::tracker hub(const char* node) {
    return *rollcall::find_tracker(net.system(node), "hub");
  }

  /// Returns when the hub has sent its greeting.
  fake_socket& dial(const char* node) {
    auto& socket = sockets.emplace_back();
    socket.session = net.system(node).spawn<fake_session>(hub(node), &socket);
    net.advance(200ms);
    REQUIRE(socket.received == lines{"hello"});
    socket.received.clear();
    return socket;
  }

  fake_socket& connect(const char* node, const std::string& status) {
    auto& socket = dial(node);
    socket.send("hello " + status);
    net.advance(500ms);
    return socket;
  }

  /// Adds the device's reply or the error to `results`, when it arrives.
  void command(const std::string& text, const char* node = "a") {
    REQUIRE(hub(node).async(rollcall::ask_msg{"devices", "pump", caf::make_message(text)},
                            [this](const rollcall::expected<rollcall::ask_reply>& reply) {
                              results.push_back(reply ? *reply->get<std::string>()
                                                      : rollcall::render(reply.error()));
                            }));
  }

  std::size_t results_with(const char* text) const {
    return static_cast<std::size_t>(std::ranges::count_if(
        results, [=](const auto& x) { return x.find(text) != std::string::npos; }));
  }

  // The actors use these until the cluster is destroyed.
  std::deque<fake_socket> sockets;
  lines reports;
  lines results;

  std::uint64_t seed = GENERATE(range(1U, 21U));
  rollcall::testing::cluster net{seed, 3, hub_main};
  caf::actor board;
};

} // namespace

TEST_CASE_METHOD(hubs, "a device reports its status and runs commands from another node") {
  CAPTURE(seed);
  auto& pump = connect("b", "idle");
  command("start");
  REQUIRE(net.run_until([&] { return pump.received == lines{"run start"}; }));
  for (const auto* line : {"done started", "done twice", "", "status", "status busy"})
    pump.send(line);
  net.advance(1s);
  CHECK(results == lines{"started"});
  CHECK(reports == lines{"idle", "busy"});
}

TEST_CASE_METHOD(hubs, "a new connection replaces the old one, and the device stays online") {
  CAPTURE(seed);
  const auto& old = connect("b", "idle");
  const auto& live = connect("c", "busy");
  net.advance(2s);
  CHECK((live.is_open && !old.is_open));
  CHECK(reports == lines{"idle", "busy"});
}

TEST_CASE_METHOD(hubs, "a dead connection that is accepted late does not evict the live one") {
  CAPTURE(seed);
  const auto& live = connect("c", "busy");
  dial("b").send("status idle");
  net.advance(2s);
  CHECK(live.is_open);
  CHECK(reports == lines{"busy"});
}

TEST_CASE_METHOD(hubs, "an answer that a frozen node reads late does not evict the live session") {
  CAPTURE(seed);
  const auto& dead = dial("b");
  net.pause("b");
  dead.send("hello idle");
  const auto& live = connect("c", "busy");
  net.resume("b");
  net.advance(2s);
  CHECK((live.is_open && !dead.is_open));
}

TEST_CASE_METHOD(hubs, "the board shows the winner's status when the loser's node returns") {
  CAPTURE(seed);
  const auto& old = connect("b", "idle");
  net.pause("b");
  REQUIRE(net.run_until([&] { return reports == lines{"idle", "offline"}; }));
  connect("c", "busy");
  net.resume("b");
  net.advance(20s);
  CHECK_FALSE(old.is_open);
  CHECK(reports.back() == "busy");
}

TEST_CASE_METHOD(hubs, "a silent device goes offline although commands keep arriving") {
  CAPTURE(seed);
  const auto& pump = connect("b", "idle");
  for (int i = 0; i < 9; ++i) {
    command("start");
    net.advance(5s);
  }
  CHECK_FALSE(pump.is_open);
  CHECK(reports == lines{"idle", "offline"});
}

TEST_CASE_METHOD(hubs, "heartbeats keep a session, even if its node was frozen") {
  CAPTURE(seed);
  const auto& pump = connect("b", "idle");
  net.pause("b");
  net.advance(45s);
  net.resume("b");
  for (int i = 0; i < 4; ++i) {
    net.advance(10s);
    REQUIRE(pump.is_open);
    pump.send("ping");
  }
}

TEST_CASE_METHOD(hubs, "while a device signs off, each command either runs or is safe to retry") {
  CAPTURE(seed);
  const auto& pump = connect("b", "idle");
  for (int i = 0; i < 30; ++i) command("start", i % 2 == 0 ? "a" : "b");
  pump.send("bye");
  net.advance(500ms);
  for (std::size_t i = 0; pump.is_open && i < pump.received.size(); ++i) pump.send("done started");
  net.advance(500ms);
  CHECK_FALSE(pump.is_open);
  CHECK(results_with("started") == pump.received.size());
  CHECK(results_with("not_delivered") == 30 - pump.received.size());
}

TEST_CASE_METHOD(hubs, "only a limited number of commands wait for a device") {
  CAPTURE(seed);
  const auto& pump = connect("b", "idle");
  for (int i = 0; i < 40; ++i) command("start");
  net.advance(1s);
  CHECK(pump.received.size() == 32);
  CHECK(results_with("the device is busy") == 8);
}
