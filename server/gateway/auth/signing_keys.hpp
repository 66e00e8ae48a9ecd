// What signs tokens: secrets (HS…) and public keys (RS…, PS…, ES…, EdDSA), as files hold them.
//
//     signing_keys keys;
//     if (auto why = keys.add_secret(bytes_of_a_file); !why.empty()) ...;
//     keys.verify("HS256", "header.claims", signature);
//
// Pure. Thread-safety: any thread after the last `add`. Errors are texts that go on with the name
// of the file: "it is empty: ...".
#pragma once

#include <memory>
#include <string>
#include <string_view>
#include <vector>

struct evp_pkey_st;

namespace rollcall::gateway {

class signing_keys {
public:
  /// Adds the secret in a file: bytes, text, or a JSON Web Key. Whether a line end, quotes or the
  /// coding as base64 belong to it cannot be seen, so each reading is tried: only the one that
  /// signs the tokens can verify them.
  std::string add_secret(std::string_view file);
  /// Returns what is probably wrong with the secret; empty if nothing.
  const std::string& doubt() const noexcept { return doubt_; }
  /// Adds all public keys in a file: PEM, also certificates, or JSON Web Keys.
  std::string add_public_keys(std::string_view file);
  /// Adds the public keys of a set that a provider publishes. Its secrets and short RSA keys are
  /// left out. Errors are whole sentences.
  std::string add_published_keys(std::string_view response);
  /// Returns why a published key was left out; empty if none was.
  const std::string& key_doubt() const noexcept { return key_doubt_; }

  bool has_public_keys() const noexcept { return !keys_.empty(); }
  /// Returns true if a public key has this `kid`, which is not empty.
  bool has_key_id(std::string_view id) const;
  std::vector<std::string> key_ids() const;
  /// Returns the HS256 signature by the secret as it is written in its file. Requires a secret.
  std::string sign(std::string_view text) const;

  /// Returns true if a token may be signed by that algorithm.
  bool accepts(std::string_view algorithm) const;
  /// Returns true if a key for that algorithm has made the signature. A public key is never used as
  /// a secret.
  bool verify(std::string_view algorithm, std::string_view text, std::string_view signature) const;

private:
  struct public_key {
    std::string_view family; ///< the algorithms that it fits: "RS PS", "ES256", ...
    std::string only;        ///< the one that it is for; empty: all that fit
    std::shared_ptr<evp_pkey_st> key;
    std::string id;
    bool is_for(std::string_view algorithm) const;
  };
  std::string add_key(std::string only, std::shared_ptr<evp_pkey_st>, std::string id = {});
  std::string add_pem(std::string_view text);

  std::vector<std::string> secrets_;
  std::string doubt_, key_doubt_;
  std::vector<public_key> keys_;
};

} // namespace rollcall::gateway
