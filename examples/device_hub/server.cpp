// A hub for devices that connect by WebSocket. It needs CAF 1.x. README.md shows how to run it.
#include "actors.hpp"

#include <caf/async/consumer_adapter.hpp>
#include <caf/caf_main.hpp>
#include <caf/detail/rfc3629.hpp>
#include <caf/flow/multicaster.hpp>
#include <caf/net/actor_shell.hpp>
#include <caf/net/http/with.hpp>
#include <caf/net/middleman.hpp>
#include <caf/net/web_socket/frame.hpp>
#include <caf/net/web_socket/switch_protocol.hpp>
#include <caf/scheduled_actor/flow.hpp>

using namespace rollcall;
namespace http = caf::net::http;
namespace ws = caf::net::web_socket;
using frames = caf::async::consumer_adapter<ws::frame>;
using connection = caf::net::accept_event<ws::frame, std::string, caf::net::socket_manager_ptr>;
using acceptor = ws::acceptor<std::string, caf::net::socket_manager_ptr>;

std::atomic<bool> is_ready = false;

struct settings : config {
  settings() {
    opt_group{custom_options_, "hub"}
        .add(host, "host", "address for HTTP and WebSocket")
        .add(port, "port", "port for HTTP and WebSocket")
        .add(heartbeat, "heartbeat", "a device that misses three is offline")
        .add(drain, "drain", "time for the devices to reconnect in a deploy");
  }
  std::string host = "127.0.0.1";
  std::uint16_t port = 8080;
  caf::timespan heartbeat = std::chrono::seconds{10}, drain = std::chrono::seconds{30};
};

/// CAF 1.1 has no public way from a WebSocket's request to the manager of its socket.
struct acceptor_access : acceptor {
  static auto* manager(acceptor& socket) { return socket.*&acceptor_access::parent_; }
};

/// The session and its WebSocket end together.
class socket_session : public device_session {
public:
  socket_session(caf::actor_config& cfg, const tracker& hub, connection socket, caf::timespan beat)
      : device_session(cfg, hub, get<2>(socket.data()), beat), socket_(std::move(socket)) {}

private:
  caf::behavior make_behavior() override {
    auto [from, to, device, manager] = socket_.data();
    lines_.as_observable().subscribe(to);
    // With `observe_on`, CAF 1.1 would never free a session that quits before its socket closes.
    input_ = frames::make(from.try_open(), this, caf::make_action([this] { read_frames(); }));
    return device_session::make_behavior();
  }
  void read_frames() {
    for (ws::frame line;;) {
      const auto result = input_.pull(caf::async::delay_errors, line);
      if (result == caf::async::read_result::try_again_later) return;
      if (result != caf::async::read_result::ok) return quit();
      if (line.is_text()) read(line.as_text());
    }
  }
  void write(const std::string& line) override {
    lines_.push(ws::frame{line});
    if (lines_.buffered() > max_commands) quit(); // The device does not read.
  }
  void on_exit() override {
    device_session::on_exit();
    input_.cancel();
    // CAF 1.1 keeps a socket until it has sent a close frame, even to a dead peer, so that gets a
    // deadline. The manager must not outlive the multiplexer, hence `exchange` and `watch`.
    const auto manager = get<3>(std::exchange(socket_, {}).data());
    manager->schedule_fn([manager] {
      const auto close = [manager] { manager->handle_error(caf::sec::socket_disconnected); };
      manager->mpx().watch(manager->delay_for_fn(std::chrono::seconds{1}, close));
    });
  }

  connection socket_;
  frames input_;
  caf::flow::multicaster<ws::frame> lines_{this};
};

void list_devices(http::responder& res, const tracker& hub) {
  if (!is_ready) return res.respond(http::status::service_unavailable); // It may lack some.
  std::string json;
  for (auto p : hub.list("devices")) json += (json.empty() ? "" : ",") + p.meta().to_json();
  res.respond(http::status::ok, "application/json", "[" + json + "]");
}

/// A route runs in the thread of all sockets, so it sends a request and does not block in `ask`.
void send_command(http::responder& res, const tracker& hub, const std::string& device) {
  const std::string command{reinterpret_cast<const char*>(res.body().data()), res.body().size()};
  if (!caf::detail::rfc3629::valid(command)) // The device would close its WebSocket.
    return res.respond(http::status::bad_request, "text/plain", "a command must be UTF-8");
  auto* const self = res.self();
  const auto client = std::move(res).to_request(); // Unlike a promise, it may outlive its socket.
  const auto fail = [client](const caf::error& why) {
    const bool may_retry = code_of(why) == errc::not_delivered;
    client.respond(may_retry ? http::status::service_unavailable : http::status::bad_gateway,
                   "text/plain", render(why));
  };
  const auto done = [client, fail](const ask_reply& reply) {
    const auto result = reply.get<std::string>();
    result ? client.respond(http::status::ok, "text/plain", *result) : fail(result.error());
  };
  send_request(self, hub, ask_msg{"devices", device, caf::make_message(command)}).then(done, fail);
}

auto start_server(caf::actor_system& system, const settings& cfg, const tracker& hub) {
  const auto admit = [](acceptor& socket, std::string device) {
    if (!is_ready) return socket.reject(caf::sec::connection_closed);
    socket.accept(std::move(device), acceptor_access::manager(socket));
  };
  const auto spawn_sessions = [&system, hub, beat = cfg.heartbeat](auto sockets) {
    system.spawn([=](caf::event_based_actor* self) {
      sockets.observe_on(self).for_each(
          [=](const connection& socket) { self->spawn<socket_session>(hub, socket, beat); });
    });
  };
  return http::with(system)
      .accept(cfg.port, cfg.host)
      .max_connections(900) // CAF's default is 64. It must stay below `ulimit -n`, often 1,024.
      .route("/connect/<arg>", ws::switch_protocol().on_request(admit).on_start(spawn_sessions))
      .route("/devices", http::method::get, [hub](http::responder& res) { list_devices(res, hub); })
      .route("/devices/<arg>", http::method::post,
             [hub](http::responder& res, std::string device) { send_command(res, hub, device); })
      .route("/ready",
             [](http::responder& res) {
               res.respond(is_ready ? http::status::ok : http::status::service_unavailable);
             })
      .start();
}

template <class T>
T or_exit(const expected<T>& result) {
  if (!result) fmt::print(stderr, "{}\n", render(result.error())), std::_Exit(1);
  if constexpr (!std::is_void_v<T>) return *result;
}

void caf_main(caf::actor_system& system, const settings& cfg) {
  // Without this, a container would lose an early SIGTERM, and a second one would skip the drain.
  catch_shutdown_signals();
  const auto node = or_exit(find_node(system.spawn<node_impl>(or_exit(read_cluster_options(cfg)))));
  const auto options = or_exit(read_tracker_options(cfg, {.name = "hub"}));
  const auto hub = or_exit(find_tracker(system.spawn<tracker_impl>(options, node)));
  const auto board = system.spawn(status_board, hub, [](const auto& device, const auto& status) {
    fmt::print(stderr, "{} is {}\n", device, status);
  });
  auto server = or_exit(start_server(system, cfg, hub));
  or_exit(wait_until_ready(hub, node));
  is_ready = true;

  or_exit(wait_for_shutdown_signal(hub));
  is_ready = false; // The probe fails, and new devices are rejected.
  or_exit(hub.drain(std::chrono::ceil<millis>(cfg.drain)));
  server.dispose(); // It closes all connections, so it must follow the drain.
  or_exit(hub.stop());
}

CAF_MAIN(caf::net::middleman)
