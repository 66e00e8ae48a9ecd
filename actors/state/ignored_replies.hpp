// Logs the rejections of changes that no caller learns of.
//
// Thread-safety: any thread.
#pragma once

#include "actors/callbacks/notices.hpp"
#include "actors/state/tracker_state.hpp"

#include <string>

namespace rollcall::actors {

/// The text has no key and no topic, so `notify` throttles it.
inline void log_ignored_reply(const tracker_state& home, errc why, const char* cause_and_cure) {
  // The last two are part of each deploy.
  if (why == errc::none || why == errc::draining || why == errc::shutting_down) return;
  notify({notice_level::warning, "change_rejected", why, home.node_name(), home.name(),
          "a change was rejected (" + std::string{describe(why)}
              + "), and nobody learns of it, because " + cause_and_cure});
}

template <class Reply>
errc rejection_in(const expected<Reply>& reply) {
  return reply ? errc::none : code_of(reply.error());
}

} // namespace rollcall::actors
