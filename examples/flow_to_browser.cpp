// Sends the presences of a room to browsers, with CAF's flows and caf::net. Requires CAF 1.x.
//
//     example_flow_to_browser [PORT]      then open http://127.0.0.1:8080/ in two tabs
//
// Each browser is an actor. It is tracked in the room, and sends the room's state and diffs to its
// WebSocket as JSON. A browser that stops reading slows only its own flow, and gets the state again
// when it continues. The program stops at the end of its standard input (Ctrl-D).
#include <caf/json_writer.hpp>
#include <caf/net/http/with.hpp>
#include <caf/net/middleman.hpp>
#include <caf/net/web_socket/frame.hpp>
#include <caf/net/web_socket/switch_protocol.hpp>

#include <chrono>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <rollcall/flow.hpp>
#include <rollcall/rollcall.hpp>
#include <string>
#include <tuple>

namespace http = caf::net::http;
namespace ws = caf::net::web_socket;

namespace {

constexpr const char* page = R"(<!doctype html>
<meta charset="utf-8"><title>Lobby</title><h1>Lobby</h1><ul></ul>
<script>
const name = "guest-" + Math.floor(Math.random() * 1000);
const present = new Map();
const id = (p) => JSON.stringify(p.ref);
new WebSocket(`ws://${location.host}/lobby/${name}`).onmessage = ({data}) => {
  const {state, changes} = JSON.parse(data);
  if (state) present.clear();
  for (const {joins, leaves} of changes ?? [{joins: state, leaves: []}]) {
    for (const p of leaves) present.delete(id(p));
    for (const p of joins) present.set(id(p), p);
  }
  document.querySelector("ul").replaceChildren(...[...present.values()].map((p) =>
    Object.assign(document.createElement("li"), {textContent: `${p.key} is ${p.meta.status}`})));
};
</script>)";

ws::frame to_frame(const rollcall::presence_event& x) {
  caf::json_writer json;
  json.skip_object_type_annotation(true);
  return ws::frame{json.apply(x) ? json.str() : "{}"};
}

/// The actor of one browser. When it exits, its presence leaves and its subscription ends.
void browser(caf::event_based_actor* self, const rollcall::tracker& lobby, const std::string& name,
             caf::async::consumer_resource<ws::frame> from,
             const caf::async::producer_resource<ws::frame>& to) {
  rollcall::send_request(
      self, lobby, rollcall::track_msg{self->address(), "lobby", name, {{"status", "online"}}})
      .then([](const rollcall::track_reply&) {}); // an error ends the actor

  rollcall::subscribe_flow(self, lobby, rollcall::on_topic("lobby"))
      .map(to_frame)
      .do_finally([self] { self->quit(); }) // the tracker has stopped
      .subscribe(to);

  from.observe_on(self)
      .do_finally([self] { self->quit(); }) // the browser has disconnected
      .subscribe(std::ignore);
}

int fail(const caf::error& why) {
  std::fprintf(stderr, "%s\n", rollcall::render(why).c_str());
  return 1;
}

} // namespace

int main(int argc, char** argv) {
  caf::net::middleman::init_global_meta_objects();
  rollcall::config cfg;
  cfg.load<caf::net::middleman>();
  caf::actor_system system{cfg};

  const auto started = rollcall::find_tracker(
      system.spawn<rollcall::tracker_impl>(rollcall::tracker_options{.name = "lobby"}));
  if (!started) return fail(started.error());
  const rollcall::scoped_tracker lobby{*started}; // stopping it completes the browsers' flows

  const auto port =
      static_cast<std::uint16_t>(argc > 1 ? std::strtoul(argv[1], nullptr, 10) : 8080);

  caf::actor acceptor;
  const auto accept_browsers = [&](auto connections) {
    acceptor = system.spawn([connections, room = *lobby](caf::event_based_actor* self) {
      connections.observe_on(self).for_each([self, room](const auto& connection) {
        const auto& [from, to, name] = connection.data();
        self->spawn(browser, room, name, from, to);
      });
    });
  };
  auto server =
      http::with(system)
          .accept(port, "127.0.0.1")
          .route("/", http::method::get,
                 [](http::responder& to) { to.respond(http::status::ok, "text/html", page); })
          .route("/lobby/<arg>", http::method::get,
                 ws::switch_protocol()
                     .on_request([](ws::acceptor<std::string>& connection, std::string name) {
                       connection.accept(std::move(name));
                     })
                     .on_start(accept_browsers))
          .start();
  if (!server) return fail(server.error());

  std::printf("open http://127.0.0.1:%d/\n", port);
  std::fflush(stdout);
  while (std::getchar() != EOF) continue;
  server->dispose();
  caf::anon_send_exit(acceptor, caf::exit_reason::user_shutdown);
}
