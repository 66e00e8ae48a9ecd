// Keeps `exit()` from freeing OpenSSL's global state while one of our threads is inside OpenSSL.
//
//     if (const openssl_use in_use{}) SSL_free(session);
//
// If rollcall is the first in the process to use OpenSSL, it turns off OpenSSL's exit handler, so
// links still work in destructors of static objects. Otherwise OpenSSL's cleanup waits for the uses
// that have begun, and later uses are denied. The end of a thread counts as its last use.
//
// Thread-safety: any thread. An object must stay in its thread.
#pragma once

namespace rollcall::cluster {

class openssl_use {
public:
  openssl_use() noexcept;
  ~openssl_use();
  openssl_use(const openssl_use&) = delete;
  openssl_use& operator=(const openssl_use&) = delete;

  /// False if OpenSSL must not be called any more. A use within an allowed use is allowed.
  explicit operator bool() const noexcept { return is_allowed_; }

private:
  bool is_allowed_;
};

} // namespace rollcall::cluster
