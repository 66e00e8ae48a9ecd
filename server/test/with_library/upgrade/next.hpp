// The additions of a later version to our encodings. For next_*.cpp only.
#pragma once

#include "cluster/wire/bytes.hpp"

#include <string>

namespace rollcall::cluster {

/// Appends a field that the current version does not know.
inline void add_news(std::string& bytes) { writer{bytes}.field(77, "news of a later version"); }

inline std::string with_news(std::string bytes) {
  add_news(bytes);
  seal(bytes.data(), bytes.size());
  return bytes;
}

} // namespace rollcall::cluster
