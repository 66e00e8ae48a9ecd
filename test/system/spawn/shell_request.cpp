// `send_request` from an `actor_shell`, as in an HTTP route. A shell is no `scheduled_actor`, and
// only the undefined-behavior sanitizer notices if it is taken for one.
#include <caf/net/actor_shell.hpp>
#include <caf/net/make_actor_shell.hpp>
#include <caf/net/middleman.hpp>
#include <caf/net/multiplexer.hpp>
#include <caf/net/socket_event_layer.hpp>
#include <caf/net/socket_manager.hpp>
#include <caf/net/stream_socket.hpp>

#include <cstdlib>
#include <rollcall/rollcall.hpp>
#include <thread>

namespace {

/// Gets a reply and then a timeout, and ends the process.
class requester final : public caf::net::socket_event_layer {
public:
  requester(caf::net::socket idle, rollcall::tracker_actor lobby, caf::actor silent)
      : idle_(idle), lobby_(std::move(lobby)), silent_(std::move(silent)) {}

  caf::error start(caf::net::socket_manager* owner) override {
    owner->register_reading();
    self_ = caf::net::make_actor_shell(owner);
    rollcall::send_request(self_.get(), lobby_, rollcall::count_msg{"room"}, std::chrono::hours{1})
        .then([this](const rollcall::count_reply& /*reply*/) { time_out(); },
              [this](const caf::error& why) { abort(why); });
    return {};
  }
  caf::net::socket handle() const override { return idle_; }
  void handle_read_event() override {}
  void handle_write_event() override {}
  void abort(const caf::error& /*why*/) override { std::_Exit(EXIT_FAILURE); }

private:
  void time_out() {
    rollcall::send_request(self_, silent_, true, rollcall::millis{1})
        .then([] { std::_Exit(EXIT_FAILURE); },
              [](const caf::error& why) {
                std::_Exit(why == caf::sec::request_timeout ? EXIT_SUCCESS : EXIT_FAILURE);
              });
  }

  caf::net::socket idle_;
  rollcall::tracker_actor lobby_;
  caf::actor silent_;
  caf::net::actor_shell_ptr self_;
};

} // namespace

int main() {
  caf::net::middleman::init_global_meta_objects();
  rollcall::config config;
  config.load<caf::net::middleman>();
  caf::actor_system system{config};
  const caf::scoped_actor silent{system};
  const auto lobby = system.spawn<rollcall::tracker_impl>(rollcall::tracker_options{});
  const auto sockets = caf::net::make_stream_socket_pair();
  if (!sockets) return EXIT_FAILURE;
  auto& loop = system.network_manager().mpx();
  static_cast<void>(loop.start(caf::net::socket_manager::make(
      &loop, std::make_unique<requester>(sockets->first, lobby, caf::actor{silent}))));
  std::this_thread::sleep_for(std::chrono::minutes{4});
  std::_Exit(EXIT_FAILURE);
}
