// The chat server of docs/cpp/existing-program.md. It had its config class, its type IDs, its
// published actor and its client before it got rollcall.
#include <caf/all.hpp>
#include <caf/io/middleman.hpp>

#include <iostream>
#include <rollcall/rollcall.hpp>

namespace rc = rollcall;

struct chat_line {
  std::string text;
};

template <class Inspector>
auto inspect(Inspector& f, chat_line& x) {
#if CAF_MAJOR_VERSION >= 1
  return f.object(x).fields(f.field("text", x.text));
#else
  return f(x.text);
#endif
}

CAF_BEGIN_TYPE_ID_BLOCK(chat, caf::first_custom_type_id)
CAF_ADD_TYPE_ID(chat, (chat_line))
CAF_END_TYPE_ID_BLOCK(chat)

struct config : rc::config { // was: caf::actor_system_config
  config() {
    opt_group{custom_options_, "global"}
        .add(host, "host", "the server's host")
        .add(port, "port", "the server's port")
        .add(say, "say", "run as a client, and send this line");
  }
  std::string host;
  std::uint16_t port = 0;
  std::string say;
};

void fail(const caf::error& why) {
  std::cerr << rc::render(why) << '\n';
  std::_Exit(1);
}

template <class T>
T or_exit(const caf::expected<T>& result) {
  if (!result) fail(result.error());
  if constexpr (!std::is_void_v<T>) return *result;
}

caf::behavior session(caf::event_based_actor* self, const rc::tracker& lobby,
                      const std::string& user) {
  const rc::own_presence me{self, lobby}; // new
  me.set("room:1", user);                 // new
  return {[user](const chat_line& line) { fmt::print("[{}] {}\n", user, line.text); }};
}

caf::behavior server(caf::event_based_actor* self, const rc::tracker& lobby) {
  return {[self, lobby](const chat_line& line) { // was: a loop over the local sessions
    rc::send_request(self, lobby, rc::dispatch_msg{"room:1", caf::make_message(line)})
        .then([](const rc::dispatch_reply&) {},
              [](const caf::error& why) { std::cerr << rc::render(why) << '\n'; });
  }};
}

void run_client(caf::actor_system& system, const config& cfg) {
  const auto remote = or_exit(system.middleman().remote_actor(cfg.host, cfg.port));
  const caf::scoped_actor self{system};
  rc::send_request(self, remote, chat_line{cfg.say}).receive([] {}, fail);
}

void run_server(caf::actor_system& system, const config& cfg) {
  rc::catch_shutdown_signals();
  const auto cluster = or_exit(rc::read_cluster_options(cfg, {.cluster_name = "chat"}));
  const auto node = or_exit(rc::find_node(system.spawn<rc::node_impl>(cluster)));
  const auto options = or_exit(rc::read_tracker_options(cfg, {.name = "lobby"}));
  const auto lobby = or_exit(rc::find_tracker(system.spawn<rc::tracker_impl>(options, node)));

  const auto user = system.spawn(session, lobby, "user-of-" + cluster.node_name);
  const auto published = system.spawn(server, lobby);
  const auto port = or_exit(system.middleman().publish(published, cfg.port, cfg.host.c_str()));
  fmt::print("clients connect to port {}\n", port);

  or_exit(rc::wait_for_shutdown_signal(lobby));
  or_exit(system.middleman().unpublish(published, port));
  or_exit(lobby.drain(std::chrono::seconds{30}));
  caf::anon_send_exit(published, caf::exit_reason::user_shutdown);
  or_exit(lobby.stop());
}

void caf_main(caf::actor_system& system, const config& cfg) {
  if (cfg.say.empty())
    run_server(system, cfg);
  else
    run_client(system, cfg);
}

CAF_MAIN(caf::id_block::chat, caf::io::middleman)
