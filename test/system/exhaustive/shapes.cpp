#include "test/system/exhaustive/shapes.hpp"

namespace rollcall::exhaustive {

std::vector<setting> settings(bool longer) {
  struct shape {
    const char* name;
    std::size_t operations, keys, pulls, in_flight;
    bool only_longer;
    bool has_tabs = false;
  };
  const shape shapes[] = {
      {"six", 6, 1, 1, 2, false},
      {"two-pulls", 4, 1, 2, 2, false},
      {"two-keys", 4, 2, 1, 2, false},
      // Answers of three parts, of which the middle one may be lost.
      {"three-keys", 4, 3, 1, 2, false},
      {"four-in-flight", 4, 1, 1, 4, false},
      {"one-tab", 5, 1, 1, 2, false, true},
      {"two-tabs", 4, 2, 1, 2, false, true},
      {"five-of-two-tabs", 5, 2, 1, 2, true, true},
      {"eight", 8, 1, 1, 2, true},
      {"six-and-two-pulls", 6, 1, 2, 2, true},
      {"five-of-two-keys", 5, 2, 1, 3, true},
  };
  std::vector<setting> all;
  for (auto& x : shapes) {
    if (x.only_longer && !longer) continue;
    for (std::size_t log : {1000u, 2u, 0u})
      all.push_back({std::string{x.name} + "/log-" + std::to_string(log), x.operations, x.keys,
                     x.pulls, x.in_flight, log, x.has_tabs});
  }
  return all;
}

} // namespace rollcall::exhaustive
