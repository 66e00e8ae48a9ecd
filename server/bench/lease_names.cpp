// growth/lease_name_keys: whether the cost of a lease name stays in proportion to its keys.
#include "cli/commands/lease_names.hpp"

#include "test/support/growth.hpp"

namespace {

using namespace rollcall;
using namespace rollcall::growth_bench;
using namespace std::chrono_literals;

/// N keys under one lease name of `rollcall node`: each is looked up and added, then all are
/// renewed, and each is removed.
double lease_name_keys(std::int64_t n) {
  tool::lease_names names;
  const tool::lease_names::time_point now{};
  return timed([&] {
    for (std::int64_t i = 0; i < n; ++i)
      if (names.find("me", "devices", number("k", i)) == nullptr)
        names.add("me", "devices", number("k", i), {{}, 10min, now + 10min}, now);
    require(std::ssize(names.all_of("me")) == n, "a lease name has lost keys");
    names.renewed({"me"}, {}, std::nullopt, now);
    for (std::int64_t i = 0; i < n; ++i) names.remove("me", "devices", number("k", i));
  });
}

BENCHMARK_CAPTURE(growth, lease_name_keys, lease_name_keys, 3000)->Apply(once);

} // namespace
