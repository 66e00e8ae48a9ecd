// JSON Web Keys (RFC 7517), as identity providers publish them: one, or a set {"keys":[...]}.
//
//     const auto keys = read_json_web_keys(text);
//     if (keys && !keys->wrong.empty()) ...;   // nothing: the text is no JSON object
//
// Pure. Thread-safety: any thread.
#pragma once

#include <cstddef>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

struct evp_pkey_st;

namespace rollcall::gateway {

inline constexpr std::size_t max_key_depth = 32; ///< of the JSON

struct json_web_keys {
  struct public_key {
    std::string algorithm; ///< the only one that the key is for; empty: any that fits
    std::shared_ptr<evp_pkey_st> key;
    std::string id; ///< its `kid`; may be empty
  };
  std::vector<public_key> public_keys; ///< those for signatures
  std::vector<std::string> secrets;
  bool is_set = false; ///< the text has an array `keys`
  std::string wrong;   ///< why the text cannot be used; goes on with the name of its file
};

/// Keys of a set that are of another kind, or for encryption, are left out, as RFC 7517 wants it.
std::optional<json_web_keys> read_json_web_keys(std::string_view text);

/// Decodes base64 or base64url, with or without padding. Returns nothing if malformed.
std::optional<std::string> decode_base64(std::string_view);
/// Encodes as base64url without padding, as in a token.
std::string encode_base64url(std::string_view);

} // namespace rollcall::gateway
