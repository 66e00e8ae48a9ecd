// JSON Web Tokens: whether their signature is right, and what they allow.
//
// Thread-safety: any thread, after loading.
#pragma once

#include "gateway/auth/published_keys.hpp"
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

/// Room for the 200 group IDs that Entra ID puts into a token.
inline constexpr std::size_t max_token_bytes = std::size_t{16} * 1024;

class tokens {
public:
  /// Reads the files whose names are not empty. `audiences`: whom tokens may be for; `issuers`: whom
  /// they may be from; empty: any, but see `signer`. Errors: bad_option.
  static std::variant<std::unique_ptr<tokens>, problem>
      load(const std::string& secret_file, const std::string& key_file,
           std::vector<std::string> audiences = {}, std::vector<std::string> issuers = {});
  /// Returns what an operator should correct; empty if nothing.
  const std::string& warning() const noexcept { return warning_; }

  /// Returns the rights of a token, or why it is invalid. The algorithm must match the
  /// configured key: a public key is never used as a secret.
  admission check(std::string_view token, std::chrono::seconds since_1970,
                  published_keys* = nullptr, foreign_topics = foreign_topics::reject) const;
  /// The owner of a public key also signs for other applications. So a token of hers that names
  /// audiences must name one of ours, even if we have none (RFC 7519, 4.1.3).
  enum class signer : bool { secret, public_key };
  /// The same for claims, as JSON text, whose signature is taken for granted.
  admission check_claims(std::string_view claims, std::chrono::seconds since_1970, foreign_topics,
                         signer) const;
  /// Returns a token with these claims, which are JSON text. Requires a secret.
  std::string sign(std::string_view claims) const;

private:
  /// Returns why the signature is not accepted; nothing if it is.
  std::optional<admission> check_signature(std::string_view token, const std::string& algorithm,
                                           const std::string& key_id, published_keys*) const;

  signing_keys keys_;
  std::vector<std::string> audiences_, issuers_;
  std::string warning_;
};

} // namespace rollcall::gateway
