// The matchers whose names differ between Catch2 2 and 3, by their names in version 3.
#pragma once

#include "test/support/catch.hpp"

#include <string>

#if CATCH_VERSION_MAJOR >= 3
using Catch::Matchers::ContainsSubstring;
#else
// NOLINTNEXTLINE(readability-identifier-naming): Catch2 has chosen the name
inline auto ContainsSubstring(const std::string& part) { return Catch::Matchers::Contains(part); }
#endif
