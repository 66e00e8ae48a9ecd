#include "rollcall/live_topic.hpp"

#include "actors/callbacks/notices.hpp"

namespace rollcall::detail {

void warn_of_undecoded(const presence& joined, const caf::error& why) {
  actors::notify_misuse({}, {},
                        "a live_topic uses default values, because it cannot decode a meta in "
                            + joined.topic + " (" + text_of(why)
                            + "): check the error of each entry, or make a new field optional");
}

} // namespace rollcall::detail
