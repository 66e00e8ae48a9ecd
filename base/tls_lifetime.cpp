#include "base/tls_lifetime.hpp"

#include "rollcall/story.hpp"

#include <algorithm>

namespace rollcall {

namespace {

std::string date(tls_lifetime::time x) {
  return wall_text(std::chrono::milliseconds{x.time_since_epoch()}.count());
}

} // namespace

std::string tls_lifetime::invalid(time now) const {
  if (now < begins) return "is not valid before " + date(begins);
  if (now >= ends) return "has expired on " + date(ends);
  return {};
}

std::string tls_lifetime::warning(time now) const {
  if (const auto why = invalid(now); !why.empty()) return what + " " + why;
  const auto soon = std::min<time::duration>(std::chrono::hours{30 * 24}, (ends - begins) / 3);
  if (now < ends - soon) return {};
  return what + " expires on " + date(ends) + ": renew it; the new file is loaded automatically";
}

} // namespace rollcall
