// JSON Web Tokens: whether their signature is right, and what they allow.
//
// Thread-safety: any thread, after loading.
#pragma once

#include "gateway/auth/rights.hpp"
#include "gateway/auth/signing_keys.hpp"
#include "rollcall/options.hpp"

#include <chrono>
#include <memory>
#include <string>
#include <variant>
#include <vector>

namespace rollcall::gateway {

class tokens {
public:
  /// Reads the named files. Requires at least one. `audiences`: whom tokens may be for; empty: any.
  /// Errors: bad_option.
  static std::variant<std::unique_ptr<tokens>, problem>
      load(const std::string& secret_file, const std::string& key_file,
           std::vector<std::string> audiences = {});
  /// Returns what an operator should correct; empty if nothing.
  const std::string& warning() const noexcept { return warning_; }

  /// Returns the rights of a token, or why it is invalid. The algorithm must match the
  /// configured key: a public key is never used as a secret.
  std::variant<grant, std::string> check(std::string_view token,
                                         std::chrono::seconds since_1970) const;

private:
  signing_keys keys_;
  std::vector<std::string> audiences_;
  std::string warning_;
};

} // namespace rollcall::gateway
