// A scenario for each rule of the protocol whose absence random runs do not detect reliably. A
// story throws `violation` if it fails.
#pragma once

#include "sim/truth.hpp"

#include <iosfwd>
#include <string_view>
#include <vector>

namespace rollcall::sim {

struct story {
  std::string_view name; ///< name of the rule
  std::string_view what;
  void (*tell)(std::ostream*); ///< runs the story; prints its events unless null
};

const std::vector<story>& all_stories();
const story* find_story(std::string_view name);

} // namespace rollcall::sim
