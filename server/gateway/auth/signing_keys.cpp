#include "gateway/auth/signing_keys.hpp"

#include "base/text.hpp"
#include "base/user_file.hpp"
#include "gateway/auth/json_web_key.hpp"
#include "json/read.hpp"

#include <algorithm>
#include <cctype>
#include <openssl/crypto.h>
#include <openssl/ec.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <openssl/pem.h>
#include <openssl/rsa.h>
#include <openssl/x509.h>
#include <openssl/x509v3.h>
#include <utility>

namespace rollcall::gateway {

namespace {

/// Each token that is wrong costs a check by every key. Identity providers publish up to a dozen.
constexpr std::size_t most_keys = 32;
constexpr std::size_t least_secret_bytes = 32; ///< RFC 7518, 3.2
/// A shorter reading of a secret would be easier to guess than the secret.
constexpr std::size_t least_decoded_bytes = 16;
constexpr int min_rsa_bits = 2048; ///< RFC 7518, 3.3

const unsigned char* bytes_of(std::string_view x) {
  return reinterpret_cast<const unsigned char*>(x.data());
}

/// Returns the hash of an algorithm like RS256; null if it names none.
const EVP_MD* hash_of(std::string_view algorithm) {
  const auto bits = algorithm.substr(std::min<std::size_t>(2, algorithm.size()));
  return bits == "256"   ? EVP_sha256()
         : bits == "384" ? EVP_sha384()
         : bits == "512" ? EVP_sha512()
                         : nullptr;
}

bool is_secret_algorithm(std::string_view x) { return x.starts_with("HS") && hash_of(x); }

/// A signature by an elliptic curve is two numbers in a token; OpenSSL wants them as DER.
std::string der_of(std::string_view signature) {
  const auto half = signature.size() / 2;
  const std::unique_ptr<ECDSA_SIG, decltype(&ECDSA_SIG_free)> x{ECDSA_SIG_new(), ECDSA_SIG_free};
  auto* r = BN_bin2bn(bytes_of(signature), static_cast<int>(half), nullptr);
  auto* s = BN_bin2bn(bytes_of(signature) + half, static_cast<int>(half), nullptr);
  if (!x || r == nullptr || s == nullptr || ECDSA_SIG_set0(x.get(), r, s) != 1) {
    BN_free(r);
    BN_free(s);
    return {};
  }
  unsigned char* out = nullptr;
  const auto size = i2d_ECDSA_SIG(x.get(), &out);
  std::string result;
  if (size > 0) result.assign(reinterpret_cast<char*>(out), static_cast<std::size_t>(size));
  OPENSSL_free(out);
  return result;
}

bool verify_by(EVP_PKEY* key, std::string_view algorithm, std::string_view text,
               std::string_view signature) {
  std::string der;
  if (algorithm.starts_with("ES")) {
    const auto half = static_cast<std::size_t>(EVP_PKEY_get_bits(key) + 7) / 8;
    if (signature.size() != 2 * half) return false;
    der = der_of(signature);
    signature = der;
  }
  const std::unique_ptr<EVP_MD_CTX, decltype(&EVP_MD_CTX_free)> x{EVP_MD_CTX_new(),
                                                                  EVP_MD_CTX_free};
  EVP_PKEY_CTX* how = nullptr; // belongs to x
  return x && EVP_DigestVerifyInit(x.get(), &how, hash_of(algorithm), nullptr, key) == 1
         && (!algorithm.starts_with("PS")
             || (EVP_PKEY_CTX_set_rsa_padding(how, RSA_PKCS1_PSS_PADDING) == 1
                 && EVP_PKEY_CTX_set_rsa_pss_saltlen(how, RSA_PSS_SALTLEN_DIGEST) == 1))
         && EVP_DigestVerify(x.get(), bytes_of(signature), signature.size(), bytes_of(text),
                             text.size())
                == 1;
}

/// Returns the algorithms that a key fits; empty if none.
std::string_view family_of(const EVP_PKEY* key) {
  if (EVP_PKEY_is_a(key, "RSA") == 1) return "RS PS";
  if (EVP_PKEY_is_a(key, "ED25519") == 1) return "EdDSA";
  char curve[32] = {};
  if (EVP_PKEY_get_group_name(key, curve, sizeof curve, nullptr) != 1) return {};
  switch (OBJ_txt2nid(curve)) {
  case NID_X9_62_prime256v1:
    return "ES256";
  case NID_secp384r1:
    return "ES384";
  case NID_secp521r1:
    return "ES512";
  default:
    return {};
  }
}

bool is_short_rsa_key(const EVP_PKEY* key) {
  return EVP_PKEY_is_a(key, "RSA") == 1 && EVP_PKEY_get_bits(key) < min_rsa_bits;
}

std::string short_rsa_key(const EVP_PKEY* key) {
  return "it holds an RSA key of " + std::to_string(EVP_PKEY_get_bits(key))
         + " bits, which is too weak to be used: replace it with a key of at least 2048 bits";
}

std::string short_secret(std::size_t size) {
  return "a secret of " + std::to_string(size) + (size == 1 ? " byte" : " bytes")
         + " can be guessed from a token: make one of at least 32 bytes with openssl rand -base64 "
           "32, and sign your tokens with it";
}

std::string hmac_of(std::string_view algorithm, std::string_view secret, std::string_view text) {
  unsigned char made[EVP_MAX_MD_SIZE];
  unsigned size = 0;
  if (HMAC(hash_of(algorithm), secret.data(), static_cast<int>(secret.size()), bytes_of(text),
           text.size(), made, &size)
      == nullptr)
    return {};
  return {reinterpret_cast<char*>(made), size};
}

bool is_ascii(std::string_view x) {
  return std::all_of(x.begin(), x.end(), [](unsigned char c) { return c < 0x80; });
}

/// Returns the secret that a person sees in a text; empty if there is none.
std::string_view bare(std::string_view x) {
  constexpr std::string_view blanks{" \t\r\n\0", 5}; // a crash may leave zeros in a new file
  x = trim(x, blanks);
  const bool quoted =
      x.size() > 2 && x.front() == x.back() && (x.front() == '"' || x.front() == '\'');
  return quoted ? x.substr(1, x.size() - 2) : x;
}

/// Returns true for a line of an environment file: JWT_SECRET=...
bool is_assignment(std::string_view text) {
  const auto end = text.find('=');
  if (end == 0 || end == std::string_view::npos) return false;
  const auto value = text.substr(end + 1);
  return value.find_first_not_of('=') != std::string_view::npos // else base64
         && std::all_of(text.begin(), text.begin() + static_cast<std::ptrdiff_t>(end),
                        [](unsigned char c) { return std::isalnum(c) != 0 || c == '_'; });
}

/// Returns true if JSON Web Keys come after other text.
bool has_text_before_keys(std::string_view file) {
  const auto json = file.find('{');
  return json != std::string_view::npos && json != file.find_first_not_of(" \t\r\n")
         && read_json_web_keys(file.substr(json));
}

constexpr auto text_before_keys = "it has other text before its JSON Web Keys: remove everything "
                                  "before the first {, including comments";

using x509_ptr = std::unique_ptr<X509, decltype(&X509_free)>;

bool is_issuer(X509* ca, X509* x) { return X509_check_issued(ca, x) == X509_V_OK; }

struct pem_block {
  std::string kind, bytes;
};

/// Reads a block without decrypting it, so it never asks for a passphrase.
bool read_block(BIO* in, pem_block& to) {
  char* kind = nullptr;
  char* header = nullptr;
  unsigned char* bytes = nullptr;
  long size = 0;
  if (PEM_read_bio(in, &kind, &header, &bytes, &size) != 1) return false;
  to = {kind, {reinterpret_cast<char*>(bytes), static_cast<std::size_t>(size)}};
  OPENSSL_free(kind);
  OPENSSL_free(header);
  OPENSSL_free(bytes);
  return true;
}

} // namespace

// -- secrets ---------------------------------------------------------------------------

std::string signing_keys::add_secret(std::string_view file) {
  constexpr auto no_secret = "it is empty: write at least 32 random bytes into it";
  // It would pass for random bytes, and every token would be rejected.
  if (file.size() >= 4
      && ((file.starts_with("\xff\xfe") && file[3] == '\0')
          || (file.starts_with("\xfe\xff") && file[2] == '\0')))
    return "it is UTF-16 text: save it as UTF-8";
  const auto marked = without_mark(file);
  const auto text = marked.substr(0, marked.find_last_not_of("\r\n") + 1);
  const auto plain = bare(text);
  if (plain.empty()) return no_secret;
  if (text.contains("-----BEGIN"))
    return "it holds a key or certificate in PEM form: give it to --jwt-key-file";
  std::size_t shown = 0;
  if (auto keys = read_json_web_keys(text)) {
    if (!keys->wrong.empty()) return keys->wrong;
    if (keys->secrets.empty())
      return "it holds public keys and no secret: give it to --jwt-key-file";
    secrets_ = std::move(keys->secrets);
    shown = std::ranges::min(secrets_, {}, &std::string::size).size();
  } else if (has_text_before_keys(text)) {
    return text_before_keys;
  } else {
    shown = is_valid_utf8(file) ? plain.size() : file.size(); // random bytes may end like a line
    secrets_ = {std::string{text}};
    if (file != text) secrets_.emplace_back(file);
    if (plain != text) secrets_.emplace_back(plain);
    std::string joined{plain}; // tools break long lines of base64
    std::erase_if(joined, [](char c) { return c == '\r' || c == '\n'; });
    if (auto decoded = decode_base64(joined); decoded && decoded->size() >= least_decoded_bytes)
      secrets_.push_back(*std::move(decoded));
    else if (is_assignment(text))
      doubt_ = "it begins with the name of a variable, which counts as part of the secret: write "
               "only the secret into it";
    else if (text.contains('\n') && is_ascii(text))
      doubt_ = "it has several lines, which all count as the secret: write only the secret into it";
  }
  // HMAC takes zeros for an empty secret, which everybody knows.
  std::erase_if(secrets_, [](const auto& x) { return x.find_first_not_of('\0') == x.npos; });
  if (secrets_.empty()) return no_secret;
  if (shown >= least_secret_bytes) return {};
  secrets_.clear();
  return short_secret(shown);
}

// -- public keys -----------------------------------------------------------------------

bool signing_keys::public_key::is_for(std::string_view algorithm) const {
  // RFC 9864 gives EdDSA with this curve a name of its own.
  const auto plain = [](std::string_view x) { return x == "Ed25519" ? "EdDSA" : x; };
  algorithm = plain(algorithm);
  if (!only.empty() && plain(only) != algorithm) return false;
  if (family != "RS PS") return algorithm == family;
  return (algorithm.starts_with("RS") || algorithm.starts_with("PS")) && hash_of(algorithm);
}

std::string signing_keys::add_key(std::string only, std::shared_ptr<EVP_PKEY> key, std::string id) {
  const auto family = family_of(key.get());
  if (family.empty())
    return "it holds a key of an unsupported type: use an RSA key, an EC key on the curve P-256, "
           "P-384 or P-521, or an Ed25519 key";
  if (keys_.size() == most_keys)
    return "it holds more than " + std::to_string(most_keys) + " keys: remove old ones";
  public_key fresh{family, std::move(only), std::move(key), std::move(id)};
  if (!fresh.only.empty() && !fresh.is_for(fresh.only)) return {}; // such as RSA-OAEP
  if (is_short_rsa_key(fresh.key.get()))
    return short_rsa_key(fresh.key.get())
           + " (openssl genrsa -out PRIVATE 2048, then openssl pkey -in PRIVATE -pubout)";
  keys_.push_back(std::move(fresh));
  return {};
}

std::string signing_keys::add_pem(std::string_view given) {
  const auto pem = checked_pem(given);
  if (!pem) return "it " + pem.error();
  const std::unique_ptr<BIO, decltype(&BIO_free_all)> in{
      BIO_new_mem_buf(pem->data(), static_cast<int>(pem->size())), BIO_free_all};
  if (!in) throw std::bad_alloc{};
  const auto damaged = [&] { return "it " + damaged_pem_block(*pem, BIO_ctrl_pending(in.get())); };
  x509_ptr before{nullptr, X509_free}; // the certificate before this one
  pem_block block;
  while (read_block(in.get(), block)) {
    const auto* from = bytes_of(block.bytes);
    const auto size = static_cast<long>(block.bytes.size());
    std::shared_ptr<EVP_PKEY> key;
    if (block.kind.contains("PRIVATE KEY"))
      return "it holds a private key, which only the issuer of tokens should have: replace it with "
             "the public key (openssl pkey -in PRIVATE -pubout)";
    if (block.kind == PEM_STRING_X509) {
      x509_ptr x{d2i_X509(nullptr, &from, size), X509_free};
      // The CAs behind a certificate sign no tokens.
      const bool is_ca_of_it =
          x && before && is_issuer(x.get(), before.get()) && !is_issuer(before.get(), before.get());
      if (x) key.reset(X509_get_pubkey(x.get()), EVP_PKEY_free);
      before = std::move(x);
      if (is_ca_of_it) continue;
    } else if (block.kind == PEM_STRING_PUBLIC) {
      key.reset(d2i_PUBKEY(nullptr, &from, size), EVP_PKEY_free);
    } else if (block.kind == PEM_STRING_RSA_PUBLIC) {
      key.reset(d2i_PublicKey(EVP_PKEY_RSA, nullptr, &from, size), EVP_PKEY_free);
    } else {
      continue; // EC PARAMETERS
    }
    if (!key) return damaged();
    if (auto why = add_key({}, std::move(key)); !why.empty()) return why;
  }
  // OpenSSL reports the end of the text as an error, too.
  if (ERR_GET_REASON(ERR_peek_last_error()) != PEM_R_NO_START_LINE) return damaged();
  return keys_.empty() ? "it holds no public key: give it as PEM or as JSON Web Key" : "";
}

std::string signing_keys::add_public_keys(std::string_view file) {
  const auto text = without_mark(file);
  if (bare(text).empty()) return "it is empty: copy the file again";
  ERR_clear_error();
  std::string why;
  if (auto keys = read_json_web_keys(text)) {
    why = keys->wrong;
    if (why.empty() && keys->public_keys.empty())
      why = "it holds a secret and no public key: give it to --jwt-secret-file";
    for (auto& x : keys->public_keys)
      if (why.empty()) why = add_key(std::move(x.algorithm), std::move(x.key));
    if (why.empty() && keys_.empty())
      why = "its key does not match the algorithm in its alg field: correct or remove that field";
  } else if (text[text.find_first_not_of(" \t\r\n")] == '{') {
    why = "its JSON cannot be read: " + read_json(text, max_key_depth).error_or("");
  } else {
    why = has_text_before_keys(text) ? text_before_keys : add_pem(text);
  }
  ERR_clear_error();
  return why;
}

std::string signing_keys::add_published_keys(std::string_view response) {
  auto set = read_json_web_keys(response);
  if (!set) return "the response is not a JSON Web Key Set: give the provider's jwks_uri";
  if (!set->wrong.empty() && !set->public_keys.empty())
    return "the key set is unsafe: " + set->wrong;
  for (auto& x : set->public_keys) {
    if (is_short_rsa_key(x.key.get()))
      key_doubt_ = short_rsa_key(x.key.get());
    else if (auto why = add_key(std::move(x.algorithm), std::move(x.key), std::move(x.id));
             !why.empty())
      return why;
  }
  if (!keys_.empty()) return {};
  if (!key_doubt_.empty()) return key_doubt_;
  if (response.contains("\"jwks_uri\""))
    return "the response is an OpenID configuration: give the URL in its field jwks_uri";
  return "the response has no public key for signatures: give the provider's jwks_uri, or use "
         "--jwt-secret-file if the provider signs with a secret";
}

bool signing_keys::has_key_id(std::string_view id) const {
  return !id.empty()
         && std::any_of(keys_.begin(), keys_.end(), [&](const auto& x) { return x.id == id; });
}

std::vector<std::string> signing_keys::key_ids() const {
  std::vector<std::string> ids;
  for (const auto& x : keys_)
    if (!x.id.empty()) ids.push_back(x.id);
  return ids;
}

// -- signatures ------------------------------------------------------------------------

std::string signing_keys::sign(std::string_view text) const {
  return hmac_of("HS256", secrets_.front(), text);
}

bool signing_keys::accepts(std::string_view algorithm) const {
  if (is_secret_algorithm(algorithm)) return !secrets_.empty();
  return std::any_of(keys_.begin(), keys_.end(),
                     [&](const public_key& x) { return x.is_for(algorithm); });
}

bool signing_keys::verify(std::string_view algorithm, std::string_view text,
                          std::string_view signature) const {
  if (is_secret_algorithm(algorithm))
    return std::any_of(secrets_.begin(), secrets_.end(), [&](const std::string& secret) {
      const auto made = hmac_of(algorithm, secret, text);
      return !made.empty() && signature.size() == made.size()
             && CRYPTO_memcmp(made.data(), signature.data(), made.size()) == 0;
    });
  const bool good = std::any_of(keys_.begin(), keys_.end(), [&](const public_key& x) {
    return x.is_for(algorithm) && verify_by(x.key.get(), algorithm, text, signature);
  });
  ERR_clear_error();
  return good;
}

} // namespace rollcall::gateway
