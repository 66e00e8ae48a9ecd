// What must go on while events of the backend wait, with real sockets and threads.
#include "host/host.hpp"
#include "rollcall/gateway.hpp"
#include "rollcall/rollcall.hpp"
#include "test/gateway/server/page.hpp"
#include "test/support/catch.hpp"
#include "test/support/eventually.hpp"

#include <caf/all.hpp>

#include <atomic>
#include <chrono>
#include <functional>
#include <future>
#include <memory>
#include <string>
#include <thread>
#include <vector>

namespace {

constexpr std::size_t worker_count = 2;

struct two_workers : rollcall::config {
  two_workers() { set(rollcall::hosting::caf_option("scheduler.max-threads"), worker_count); }
};

struct gateway_node {
  explicit gateway_node(const rollcall::cluster_options& where,
                        rollcall::gateway::gateway_options options = {})
      : node(*rollcall::start_cluster(system, where)),
        guests(*rollcall::start_tracker(system, {}, {.name = "guests"}, *node)) {
    options.origins = {"https://example.org"}; // of `page`
    options.max_waiting_bytes = std::size_t{64} << 20;
    options.send_timeout = options.idle_timeout = std::chrono::hours{1};
    auto started = rollcall::gateway::server::start(system, *guests, *node, options);
    REQUIRE(started);
    server = std::move(*started);
  }

  std::size_t bytes_sent() const {
    const auto text = server->metrics();
    const std::string name = "\nrollcall_gateway_bytes_out_total ";
    return std::stoul(text.substr(text.find(name) + name.size()));
  }

  two_workers cfg;
  caf::actor_system system{cfg};
  rollcall::scoped_node node;
  rollcall::scoped_tracker guests;
  std::unique_ptr<rollcall::gateway::server> server;
};

bool comes_true(const std::function<bool()>& condition) {
  return polling::eventually(condition, std::chrono::minutes{2}, std::chrono::milliseconds{20});
}

/// Returns all that arrives up to and including that text.
std::string read_through(connection& from, const std::string& text) {
  std::string bytes;
  while (!bytes.ends_with(text) && !from.ended()) bytes += from.read(1);
  return bytes;
}

std::string batch_request(const std::string& token, const std::vector<std::string>& events) {
  std::string body = R"({"messages":[)";
  for (const auto& x : events)
    body += R"({"topic":"a","event":")" + x + R"(","payload":{"text":")" + std::string(1000, 'x')
            + R"("}},)";
  body.back() = ']';
  return "POST /api/broadcast HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer " + token
         + "\r\nContent-Length: " + std::to_string(body.size() + 1) + "\r\n\r\n" + body + "}";
}

} // namespace

TEST_CASE("backpressure: a request of the backend does not wait behind one of a user",
          "[gateway]") {
  namespace web = rollcall::gateway;
  std::promise<void> user_is_read, backend_has_sent;
  web::gateway_options options;
  options.authorize = [&](const web::credentials& who) -> web::decision {
    if (who.token != "user") return web::grant::all();
    user_is_read.set_value();
    backend_has_sent.get_future().wait();
    web::grant x;
    x.subject = "ada";
    x.topics = {{"*", web::right::read | web::right::broadcast}};
    return x;
  };
  gateway_node a{{.node_name = "a"}, options};
  connection listener{a.server->address()}; // not a `page`, which hides the order of frames
  listener.send("GET /socket/websocket?vsn=2.0.0 HTTP/1.1\r\nHost: localhost\r\n"
                "Connection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Version: 13\r\n"
                "Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n\r\n");
  read_through(listener, "\r\n\r\n");
  const std::string join = R"(["1","1","realtime:a","phx_join",{"track":false}])";
  listener.send(std::string{'\x81', static_cast<char>(0x80 | join.size()), 0, 0, 0, 0} + join);
  REQUIRE(read_through(listener, "presence_state").ends_with("presence_state"));

  // The user's events are queued first, and take about fifty turns of the event loop.
  connection backend{a.server->address()}, user{a.server->address()};
  std::vector<std::string> events(800, "chat");
  events.back() = "last_chat";
  user.send(batch_request("user", events));
  user_is_read.get_future().wait();
  backend.send(batch_request("backend", {"alert"}));
  backend_has_sent.set_value();
  CHECK(user.read(12) == "HTTP/1.1 202");
  CHECK(backend.read(12) == "HTTP/1.1 202");
  const auto before = read_through(listener, "alert");
  CHECK(before.ends_with("alert"));
  CHECK(before.contains("chat"));
  CHECK(!before.contains("last_chat"));
}

// A gateway sends at most 1 MiB to another one without an acknowledgement.
TEST_CASE("backpressure: acknowledgements arrive while all of CAF's workers are in broadcast",
          "[gateway]") {
  constexpr std::size_t events_per_worker = 40, event_bytes = 40'000;
  std::atomic<std::size_t> busy_workers{0};
  std::atomic<bool> finished{false};
  gateway_node a{{.node_name = "a"}};
  gateway_node b{{.node_name = "b", .seeds = {a.node->listen()}}};
  page listener{b.server->address(), ""};
  listener.push("room", "phx_join", R"({"track":false})");
  REQUIRE(listener.hears({"presence_state"}));
  const auto before = b.bytes_sent();
  REQUIRE(comes_true(
      [&] { return !a.server->broadcast("room", "hello", {}) && b.bytes_sent() > before; }));

  // Without an argument, CAF 0.17 dereferences a null pointer, which the sanitizer reports.
  for (std::size_t i = 0; i < worker_count; ++i)
    a.system.spawn(
        [&](std::size_t /*worker*/) {
          ++busy_workers;
          comes_true([&] { return busy_workers == worker_count; });
          const rollcall::meta payload{{"text", std::string(event_bytes, 'x')}};
          for (std::size_t sent = 0; sent < events_per_worker && !finished;)
            if (!a.server->broadcast("room", "news", payload)) ++sent;
          while (!finished) std::this_thread::sleep_for(std::chrono::milliseconds{20});
          --busy_workers;
        },
        i);
  CHECK(
      comes_true([&] { return b.bytes_sent() > worker_count * events_per_worker * event_bytes; }));
  finished = true;
  REQUIRE(comes_true([&] { return busy_workers == 0; }));
}
