#include "actors/shard/readiness_watch.hpp"

#include "rollcall/ready.hpp"

namespace rollcall::actors {

bool readiness_watch::check() {
  if (status_ != status::unknown) return status_ == status::ready;
  if (!shard_.tracker.node() || shard_.tracker.readiness().was_complete
      || shard_.tracker.readiness().is_ready(detail::default_alone_after))
    status_ = status::ready;
  else
    ask();
  return status_ == status::ready;
}

void readiness_watch::retry() {
  if (status_ == status::rejected) ask();
}

void readiness_watch::ask() {
  // Only a timeout says what is missing, and the error of an `ask_any` should name that.
  const ready_msg question{ask_any_msg{}.timeout_ms / 3};
  status_ = status::asking;
  const auto tracker = shard_.tracker.supervisor();
  if (!tracker) return;
  shard_.requests.send<void>(tracker, question, 0, [this](const expected<void>& reply) {
    status_ = reply ? status::ready : status::rejected;
    if (reply) return on_ready_();
    missing_ = text_of(reply.error());
    if (code_of(reply.error()) == errc::timed_out) ask();
  });
}

} // namespace rollcall::actors
