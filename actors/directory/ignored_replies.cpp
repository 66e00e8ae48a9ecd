#include "actors/directory/ignored_replies.hpp"

#include "actors/basics/notices.hpp"

#include <utility>

namespace rollcall::actors {

void ignored_replies::rejected(const caf::mailbox_element& change, errc why) {
  if (!change.sender)
    log(why, "the message has no sender: use own_presence, or send_request with .then");
  else if (change.mid.is_request())
    match({change.sender->id(), change.mid.request_id().integer_value()}, why);
}

void ignored_replies::match(detail::request_key request, errc why) {
  constexpr std::uint64_t stride = 2531; // It keeps the requests of neighboring actors apart.
  std::unique_lock lock{mutex_};
  const auto earlier = std::exchange(slots_[(request.first * stride + request.second) % max_slots],
                                     slot{request, why});
  lock.unlock();
  if (earlier.request == request && (why == errc::none) != (earlier.why == errc::none))
    log(why != errc::none ? why : earlier.why,
        "the result of send_request was dropped: call .then on it, or use own_presence");
}

/// The text has no key and no topic, so `notify` throttles it.
void ignored_replies::log(errc why, const char* cure) const {
  // The last two are part of each deploy.
  if (why == errc::none || why == errc::draining || why == errc::shutting_down) return;
  notify({notice_level::warning, "change_rejected", why, node_, tracker_,
          "a change was rejected (" + std::string{describe(why)}
              + "), and nobody learns of it, because " + cure});
}

} // namespace rollcall::actors
