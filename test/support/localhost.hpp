// Checks whether this machine can resolve the name localhost: a minimal chroot may have no
// /etc/hosts. Tests that need the name are then neither run nor counted.
#pragma once

#include <netdb.h>

namespace rollcall::test {

inline bool knows_localhost() {
  addrinfo* found = nullptr;
  if (::getaddrinfo("localhost", nullptr, nullptr, &found) != 0) return false;
  ::freeaddrinfo(found);
  return true;
}

/// Returns the tags for a test case that needs the name. Catch2 hides a case with the tag "[.]".
inline const char* needs_localhost() { return knows_localhost() ? "" : "[.]"; }

} // namespace rollcall::test
