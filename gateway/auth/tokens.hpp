// JSON Web Tokens: whether their signature is right, and what they allow.
//
// Thread-safety: any thread, after loading.
#pragma once

#include "gateway/auth/rights.hpp"
#include "gateway/auth/signing_keys.hpp"
#include "rollcall/options.hpp"

#include <chrono>
#include <functional>
#include <memory>
#include <string>
#include <variant>
#include <vector>

namespace rollcall::gateway {

/// The keys of `jwt_key_url`, which change independently of the files.
struct published_keys {
  const signing_keys& keys;
  std::function<void()> on_unknown_key; ///< a token may be signed by a newer key
};

class tokens {
public:
  /// Reads the files whose names are not empty. `audiences`: whom tokens may be for; `issuers`: whom
  /// they may be from; empty: any. Errors: bad_option.
  static std::variant<std::unique_ptr<tokens>, problem>
      load(const std::string& secret_file, const std::string& key_file,
           std::vector<std::string> audiences = {}, std::vector<std::string> issuers = {});
  /// Returns what an operator should correct; empty if nothing.
  const std::string& warning() const noexcept { return warning_; }

  /// Returns the rights of a token, or why it is invalid. The algorithm must match the
  /// configured key: a public key is never used as a secret.
  std::variant<grant, std::string> check(std::string_view token, std::chrono::seconds since_1970,
                                         const published_keys* = nullptr) const;
  /// Returns a token with these claims, which are JSON text. Requires a secret.
  std::string sign(std::string_view claims) const;

private:
  /// Returns why the signature is not accepted; empty if it is.
  std::string check_signature(std::string_view token, const published_keys*) const;

  signing_keys keys_;
  std::vector<std::string> audiences_, issuers_;
  std::string warning_;
};

} // namespace rollcall::gateway
