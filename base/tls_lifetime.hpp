// When a certificate expires, and the warning before that.
#pragma once

#include <chrono>
#include <string>

namespace rollcall {

struct tls_lifetime {
  using time = std::chrono::sys_seconds; // Some certificates expire in the year 9999.
  std::string what;                      ///< `the certificate in "a.pem"`
  time begins, ends;

  static time now() { return floor<std::chrono::seconds>(std::chrono::system_clock::now()); }
  /// Returns "has expired on ..." or "is not valid before ...", or an empty string if it is valid.
  std::string invalid(time now) const;
  /// Returns a warning if it is invalid or expires soon: in 30 days, or in the last third of a
  /// shorter lifetime. Otherwise it returns an empty string.
  std::string warning(time now) const;
};

} // namespace rollcall
