// Lets a test detect leaked file descriptors.
#pragma once

#include <cstddef>
#include <fcntl.h>

namespace rollcall::test {

/// Counts the open descriptors of this process that are below 4096.
inline std::size_t count_open_descriptors() {
  std::size_t open = 0;
  for (int fd = 0; fd < 4096; ++fd)
    if (::fcntl(fd, F_GETFD) != -1) ++open;
  return open;
}

} // namespace rollcall::test
