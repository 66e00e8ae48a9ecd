// The rates of rates.hpp for Zenoh, whose liveliness tokens are its presences. bench/record
// builds this file with zenoh-c 1.x, and passes a free port. The linters run without Zenoh.
#if __has_include(<zenoh.h>)

#  include "rates.hpp"
#  include "rollcall/rollcall.hpp"

#  include <zenoh.h>

namespace {

void check(z_result_t result) {
  if (result != Z_OK) rates::fail("Zenoh reports the error " + std::to_string(result));
}

/// Opens a peer that uses only these endpoints, which are JSON arrays, and looks for no others.
void open_peer(z_owned_session_t& session, const std::string& listen, const std::string& connect) {
  z_owned_config_t config;
  check(z_config_default(&config));
  check(zc_config_insert_json5(z_loan_mut(config), "scouting/multicast/enabled", "false"));
  check(zc_config_insert_json5(z_loan_mut(config), "listen/endpoints", listen.c_str()));
  check(zc_config_insert_json5(z_loan_mut(config), "connect/endpoints", connect.c_str()));
  check(z_open(&session, z_move(config), nullptr));
}

class key {
public:
  explicit key(const char* text) { check(z_view_keyexpr_from_str(&view_, text)); }
  const z_loaned_keyexpr_t* get() const { return z_loan(view_); }

private:
  z_view_keyexpr_t view_;
};

void count_token(z_loaned_sample_t* sample, void* context) {
  auto& shared = *static_cast<rates::arrivals*>(context);
  ++(z_sample_kind(sample) == Z_SAMPLE_KIND_PUT ? shared.joins : shared.leaves);
}

void count_message(z_loaned_sample_t*, void* context) {
  ++static_cast<rates::arrivals*>(context)->messages;
}

/// Does the work of a dispatch: an actor gets the text in its mailbox.
void pass_to_actor(z_loaned_sample_t* sample, void* context) {
  const auto* const payload = z_sample_payload(sample);
  std::string text(z_bytes_len(payload), '\0');
  auto reader = z_bytes_get_reader(payload);
  z_bytes_reader_read(&reader, reinterpret_cast<std::uint8_t*>(text.data()), text.size());
  rollcall::compat::anon_send(*static_cast<caf::actor*>(context), std::move(text));
}

void receive(rates::arrivals& shared, const std::string& endpoint) {
  z_owned_session_t session;
  open_peer(session, endpoint, "[]");
  z_owned_closure_sample_t callback;
  z_closure_sample(&callback, count_token, nullptr, &shared);
  check(z_liveliness_declare_background_subscriber(z_loan(session), key{"room/**"}.get(),
                                                   z_move(callback), nullptr));
  z_closure_sample(&callback, count_message, nullptr, &shared);
  check(z_declare_background_subscriber(z_loan(session), key{"chat"}.get(), z_move(callback),
                                        nullptr));
  rollcall::config cfg; // It gives the actor the same scheduler as in rollcall's rows.
  caf::actor_system system{cfg};
  auto reader = system.spawn([&shared](caf::event_based_actor*) -> caf::behavior {
    return {[&shared](const std::string&) { ++shared.messages; }};
  });
  z_closure_sample(&callback, pass_to_actor, nullptr, &reader);
  check(z_declare_background_subscriber(z_loan(session), key{"actor"}.get(), z_move(callback),
                                        nullptr));
  rates::serve(shared);
}

} // namespace

int main(int argc, char** argv) {
  if (argc != 2) rates::fail("the only argument must be a free port of 127.0.0.1");
  const auto endpoint = std::string{"['tcp/127.0.0.1:"} + argv[1] + "']";
  const auto& shared = rates::start_receiver([&](rates::arrivals& x) { receive(x, endpoint); });
  z_owned_session_t session;
  open_peer(session, "[]", endpoint);
  z_publisher_options_t options;
  z_publisher_options_default(&options);
  options.congestion_control = Z_CONGESTION_CONTROL_BLOCK; // The default may drop messages.
  z_owned_publisher_t to_callback, to_actor;
  check(z_declare_publisher(z_loan(session), &to_callback, key{"chat"}.get(), &options));
  check(z_declare_publisher(z_loan(session), &to_actor, key{"actor"}.get(), &options));

  std::vector<z_owned_liveliness_token_t> tokens(rates::default_sessions);
  const auto join = [&](std::size_t i) {
    const auto name = "room/" + std::to_string(i / rates::room_size) + "/" + std::to_string(i);
    check(
        z_liveliness_declare_token(z_loan(session), &tokens[i], key{name.c_str()}.get(), nullptr));
  };
  const auto leave = [&](std::size_t i) { check(z_liveliness_undeclare_token(z_move(tokens[i]))); };
  const std::string text(rates::message_bytes, 'x');
  const auto send = [&](const z_owned_publisher_t& publisher) {
    z_owned_bytes_t payload;
    check(z_bytes_copy_from_str(&payload, text.c_str()));
    check(z_publisher_put(z_loan(publisher), z_move(payload), nullptr));
  };
  rates::measure({{"join", &shared.joins, join},
                  {"leave", &shared.leaves, leave},
                  rates::message_row("message", shared, [&](auto) { send(to_callback); }),
                  rates::message_row("actor_message", shared, [&](auto) { send(to_actor); })});
}

#endif
