// The URL at which an identity provider publishes its keys, and what its responses mean.
//
// Pure.
#pragma once

#include "gateway/auth/signing_keys.hpp"

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <expected>
#include <string>
#include <string_view>

namespace rollcall::gateway {

/// Room for the 32 keys that are allowed, each with a chain of certificates.
inline constexpr std::size_t max_key_set_bytes = std::size_t{256} * 1024;

struct https_url {
  std::string host; ///< a name or an address, without brackets
  std::uint16_t port = 443;
  std::string authority; ///< the value of the header Host
  std::string target;    ///< the path and the query
};

/// Returns the parts, or what is wrong and what to write. No part has a space or a control
/// character.
std::expected<https_url, std::string> parse_https_url(std::string_view text);

struct fetch_failure {
  std::string why;
  /// The provider is away or overloaded. Otherwise an option is probably wrong.
  bool temporary = false;
  /// The provider has published a set without a usable key, so its earlier keys are withdrawn.
  bool withdraws_keys = false;
  std::chrono::seconds retry_after{0}; ///< how long the provider asks to be left alone
};

struct https_response {
  unsigned status = 0;
  std::string location, body;
  std::string retry_after{}, date{}; ///< those headers
};

/// Returns the public keys in a provider's response.
std::expected<signing_keys, fetch_failure> read_key_response(const https_response&);

} // namespace rollcall::gateway
