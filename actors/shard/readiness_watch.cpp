#include "actors/shard/readiness_watch.hpp"

#include "actors/state/node_state.hpp"
#include "rollcall/ready.hpp"

namespace rollcall::actors {

held_calls::stage known_stage(const tracker_state& home) noexcept {
  const auto& known = home.readiness();
  if (!home.node() || known.was_complete || known.is_ready(detail::default_alone_after))
    return held_calls::stage::ready;
  const bool is_alone = !home.node()->expects_peers || known.is_ready(millis{0});
  return is_alone ? held_calls::stage::alone : held_calls::stage::starting;
}

bool readiness_watch::check() {
  if (stage() == held_calls::stage::ready) return true;
  if (status_ == status::idle) ask();
  return false;
}

void readiness_watch::retry() {
  if (status_ == status::rejected && stage() != held_calls::stage::ready) ask();
}

void readiness_watch::ask() {
  // Only a timeout says what is missing, and the error of a held call should name that.
  const ready_msg question{ask_any_msg{}.timeout_ms / 3};
  status_ = status::asking;
  const auto tracker = shard_.tracker.supervisor();
  if (!tracker) return;
  shard_.requests.send<void>(tracker, question, 0, [this](const expected<void>& reply) {
    status_ = reply ? status::idle : status::rejected;
    if (stage() == held_calls::stage::ready) return on_ready_();
    if (reply) return;
    missing_ = text_of(reply.error());
    if (code_of(reply.error()) == errc::timed_out) ask();
  });
}

} // namespace rollcall::actors
