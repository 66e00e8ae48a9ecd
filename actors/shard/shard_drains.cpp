#include "actors/shard/shard_drains.hpp"

#include <utility>

namespace rollcall::actors {

std::string missing_drained(const tracker& here) {
  std::string result;
  // Every shard is asked, so that their checks run at the same time.
  for (std::size_t number = 0; number < here.pool_size(); ++number) {
    auto missing = missing_drained(here, number);
    if (!missing && code_of(missing.error()) != errc::ignored) return render(missing.error());
    if (missing && result.empty()) result = std::move(*missing);
  }
  return result;
}

} // namespace rollcall::actors
