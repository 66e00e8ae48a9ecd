// With WRONG_CALLS, the compiler must reject each mistake, or warn of it.
#include <caf/typed_actor_pointer.hpp>

#include <rollcall/rollcall.hpp>

namespace rc = rollcall;

using deaf_actor = rc::compat::typed_actor<caf::result<void>(bool)>;
using listener_actor = rc::compat::extended<deaf_actor, caf::result<void>(rc::state_msg),
                                            caf::result<void>(rc::diff_msg)>;
using claimer_actor = rc::compat::extended<deaf_actor, caf::result<void>(rc::replaced_msg)>;

std::size_t right_calls(listener_actor::pointer self, const rc::tracker& lobby) {
  rc::follow(self, lobby, rc::on_all());
#if CAF_MAJOR_VERSION >= 1
  rc::follow_every(listener_actor::pointer_view{self}, lobby, rc::on_all(), rc::millis{1});
#endif
  std::size_t bytes = 0;
  for (const auto one : lobby.list("room")) bytes += one.key().size();
  return lobby.subscribe_actor(listener_actor{self}, rc::on_all()) ? bytes : 0;
}

bool right_claims(deaf_actor::pointer deaf, const claimer_actor& claimer,
                  const rc::tracker& lobby) {
  rc::own_presence{deaf, lobby}.set("room", "bob");
  return static_cast<bool>(lobby.claim(claimer, "room", "ada"));
}

#ifdef WRONG_CALLS
void wrong_calls(deaf_actor::pointer self, const rc::tracker& lobby) {
  rc::send_request(self, lobby, rc::count_msg{"room"});
  rc::send_request(self, lobby, rc::count_msg{"room"}, rc::millis{1});
  lobby.list("room").begin();
  lobby.list("room").lower_bound("ada");
  lobby.list("room").upper_bound("ada");
  rc::follow(self, lobby, rc::on_all());
  static_cast<void>(lobby.subscribe_actor(deaf_actor{self}, rc::on_all()));
  static_cast<void>(lobby.claim(deaf_actor{self}, "room", "ada"));
}
#endif
