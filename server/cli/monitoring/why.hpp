// `rollcall why --journal FILE TOPIC KEY`: prints the changes of a key from the file that
// `rollcall node --journal FILE` writes.
#pragma once

#include "rollcall/story.hpp"

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace rollcall::tool {

struct found_story {
  std::vector<story_entry> entries; ///< in the order of the lines
  /// Changes that the node could not write, of any key, between those two times.
  struct gap {
    std::int64_t after_ms = 0, before_ms = 0; ///< wall clock; 0: the end of the file
    std::size_t changes = 0;
  };
  std::vector<gap> gaps;
  std::int64_t last_ms = 0;         ///< of the line before
  std::size_t lines = 0;            ///< of the file that is read
  std::size_t readable = 0;         ///< lines of a journal
  std::size_t unreadable = 0;       ///< other lines that are not blank
  std::string why;                  ///< what is wrong with the first of them
};
/// Reads a line, and adds the entry if it is of that key.
void read_journal(std::string_view line, std::string_view topic, std::string_view key,
                  found_story&);

int run_why(const std::vector<std::string>& args);

} // namespace rollcall::tool
