// The current encoder of frames, with the additions of a later version.
#define encode encode_as_today
#include "cluster/wire/encode.cpp"
#undef encode

#include "test/with_library/upgrade/next.hpp"

#include <atomic>

namespace rollcall::cluster {

std::string encode(const frame& f) {
  static std::atomic<unsigned> count = 0;
  auto bytes = encode_as_today(f);
  // An unknown kind of frame: the current version must ignore it, and pull what it missed.
  if (f.kind == frame_kind::heartbeat && ++count % 16 == 0) bytes[4] = 9;
  return with_news(std::move(bytes));
}

} // namespace rollcall::cluster
