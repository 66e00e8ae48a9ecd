#pragma once

#include <cstddef>

/// Tracks `come` guests. Returns how many are present then, or 0 after an error.
std::size_t guests_after(std::size_t come);
