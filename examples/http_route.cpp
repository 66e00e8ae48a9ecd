// An HTTP route of caf::net that asks the actor of a key. It needs CAF 1.x with its net module.
//
//     example_http_route --port=8080 --rollcall.node-name=a
//     curl -d start http://127.0.0.1:8080/devices/pump
//
// CAF's server has defects that a route cannot avoid. CAF 1.1.0 leaks the socket of each request
// that it rejects, such as a chunked POST. The branch for CAF 1.2 leaks the socket if a client
// hangs up before its response is written, and then crashes in `dispose`. device_hub/ has neither.
#include <caf/caf_main.hpp>
#include <caf/net/actor_shell.hpp>
#include <caf/net/http/with.hpp>
#include <caf/net/middleman.hpp>

#include <rollcall/service.hpp>

namespace rc = rollcall;
namespace http = caf::net::http;

struct settings : rc::config {
  settings() { opt_group{custom_options_, "global"}.add(port, "port", "port for HTTP"); }
  std::uint16_t port = 8080;
};

caf::behavior pump(caf::event_based_actor* self, const rc::tracker& hub) {
  rc::own_presence{self, hub}.set("devices", "pump");
  return {[](const std::string& command) { return command + " is done"; }};
}

/// A route runs in the thread of all sockets, so it sends a request and does not block in `ask`.
void send_command(http::responder& res, const rc::tracker& hub, const std::string& device) {
  const std::string command{reinterpret_cast<const char*>(res.body().data()), res.body().size()};
  auto* const self = res.self();
  const auto client = std::move(res).to_request(); // Unlike a promise, it may outlive its socket.
  const auto fail = [client](const caf::error& why) {
    const bool may_retry = rc::code_of(why) == rc::errc::not_delivered;
    client.respond(may_retry ? http::status::service_unavailable : http::status::bad_gateway,
                   "text/plain", rc::render(why));
  };
  const auto done = [client, fail](const rc::ask_reply& reply) {
    const auto result = reply.get<std::string>();
    result ? client.respond(http::status::ok, "text/plain", *result) : fail(result.error());
  };
  const rc::ask_msg ask{"devices", device, caf::make_message(command)};
  rc::send_request(self, hub, ask).then(done, fail);
}

template <class T>
T or_exit(const rc::expected<T>& result) {
  if (!result) fmt::print(stderr, "{}\n", rc::render(result.error())), std::_Exit(1);
  if constexpr (!std::is_void_v<T>) return *result;
}

void caf_main(caf::actor_system& system, const settings& cfg) {
  rc::catch_shutdown_signals();
  const auto node = system.spawn<rc::node_impl>(or_exit(rc::read_cluster_options(cfg)));
  const auto options = or_exit(rc::read_tracker_options(cfg, {.name = "hub"}));
  const auto hub = or_exit(rc::find_tracker(system.spawn<rc::tracker_impl>(options, node)));
  const auto device = system.spawn(pump, hub);
  const auto route = [hub](http::responder& res, std::string id) { send_command(res, hub, id); };
  auto server = or_exit(http::with(system)
                            .accept(cfg.port, "127.0.0.1")
                            .route("/devices/<arg>", http::method::post, route)
                            .start());

  or_exit(rc::wait_for_shutdown_signal(hub));
  or_exit(hub.drain(std::chrono::seconds{30}));
  server.dispose(); // It closes all connections, so it must follow the drain.
  or_exit(hub.stop());
}

CAF_MAIN(caf::net::middleman)
