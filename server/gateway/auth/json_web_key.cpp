#include "gateway/auth/json_web_key.hpp"

#include "json/read.hpp"

#include <boost/json/object.hpp>

#include <openssl/bn.h>
#include <openssl/core_names.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/param_build.h>

namespace rollcall::gateway {

namespace json = boost::json;

namespace {

std::string string_field(const json::object& from, std::string_view name) {
  const auto* x = from.if_contains({name.data(), name.size()});
  const auto* text = x != nullptr ? x->if_string() : nullptr;
  return text != nullptr ? std::string{text->data(), text->size()} : std::string{};
}

std::string bytes_of(const json::object& from, std::string_view name) {
  return decode_base64(string_field(from, name)).value_or("");
}

const unsigned char* raw(const std::string& x) {
  return reinterpret_cast<const unsigned char*>(x.data());
}

using key_ptr = std::shared_ptr<EVP_PKEY>;
using params = std::unique_ptr<OSSL_PARAM_BLD, decltype(&OSSL_PARAM_BLD_free)>;

key_ptr make_key(const char* kind, const params& from) {
  const std::unique_ptr<OSSL_PARAM, decltype(&OSSL_PARAM_free)> all{
      OSSL_PARAM_BLD_to_param(from.get()), OSSL_PARAM_free};
  const std::unique_ptr<EVP_PKEY_CTX, decltype(&EVP_PKEY_CTX_free)> maker{
      EVP_PKEY_CTX_new_from_name(nullptr, kind, nullptr), EVP_PKEY_CTX_free};
  EVP_PKEY* made = nullptr;
  if (!all || !maker || EVP_PKEY_fromdata_init(maker.get()) != 1
      || EVP_PKEY_fromdata(maker.get(), &made, EVP_PKEY_PUBLIC_KEY, all.get()) != 1)
    return nullptr;
  return {made, EVP_PKEY_free};
}

key_ptr rsa_key(const std::string& modulus, const std::string& exponent) {
  if (modulus.empty() || exponent.empty()) return nullptr;
  const std::unique_ptr<BIGNUM, decltype(&BN_free)> n{
      BN_bin2bn(raw(modulus), static_cast<int>(modulus.size()), nullptr), BN_free};
  const std::unique_ptr<BIGNUM, decltype(&BN_free)> e{
      BN_bin2bn(raw(exponent), static_cast<int>(exponent.size()), nullptr), BN_free};
  const params x{OSSL_PARAM_BLD_new(), OSSL_PARAM_BLD_free};
  if (!n || !e || !x || OSSL_PARAM_BLD_push_BN(x.get(), OSSL_PKEY_PARAM_RSA_N, n.get()) != 1
      || OSSL_PARAM_BLD_push_BN(x.get(), OSSL_PKEY_PARAM_RSA_E, e.get()) != 1)
    return nullptr;
  return make_key("RSA", x);
}

key_ptr ec_key(const std::string& curve, const std::string& x, const std::string& y) {
  if (x.empty() || x.size() != y.size()) return nullptr;
  const auto point = '\x04' + x + y; // uncompressed
  const params all{OSSL_PARAM_BLD_new(), OSSL_PARAM_BLD_free};
  if (!all
      || OSSL_PARAM_BLD_push_utf8_string(all.get(), OSSL_PKEY_PARAM_GROUP_NAME, curve.c_str(), 0)
             != 1
      || OSSL_PARAM_BLD_push_octet_string(all.get(), OSSL_PKEY_PARAM_PUB_KEY, point.data(),
                                          point.size())
             != 1)
    return nullptr;
  return make_key("EC", all);
}

key_ptr public_key_of(const json::object& from) {
  const auto kind = string_field(from, "kty");
  const auto curve = string_field(from, "crv");
  if (kind == "RSA") return rsa_key(bytes_of(from, "n"), bytes_of(from, "e"));
  if (kind == "EC" && (curve == "P-256" || curve == "P-384" || curve == "P-521"))
    return ec_key(curve, bytes_of(from, "x"), bytes_of(from, "y"));
  if (kind != "OKP" || curve != "Ed25519") return nullptr;
  const auto bytes = bytes_of(from, "x");
  return {EVP_PKEY_new_raw_public_key(EVP_PKEY_ED25519, nullptr, raw(bytes), bytes.size()),
          EVP_PKEY_free};
}

void add(json_web_keys& to, const json::object& from) {
  if (string_field(from, "use") == "enc") return;
  if (string_field(from, "kty") == "oct") {
    if (auto secret = bytes_of(from, "k"); !secret.empty()) to.secrets.push_back(std::move(secret));
  } else if (from.contains("d")) {
    to.wrong =
        "it holds a private key, which only the issuer of tokens should have: replace it with "
        "the public key, which has none of the fields d, p, q, dp, dq and qi";
  } else if (auto key = public_key_of(from)) {
    to.public_keys.push_back(
        {string_field(from, "alg"), std::move(key), string_field(from, "kid")});
  }
}

} // namespace

std::optional<std::string> decode_base64(std::string_view text) {
  while (!text.empty() && text.back() == '=') text.remove_suffix(1);
  if (text.size() % 4 == 1 || text.contains('=')) return std::nullopt;
  std::string padded{text};
  for (auto& c : padded) c = c == '-' ? '+' : c == '_' ? '/' : c;
  padded.resize((text.size() + 3) / 4 * 4, 'A');
  std::string bytes(padded.size() / 4 * 3, '\0');
  // The result is also short if OpenSSL has skipped whitespace.
  if (EVP_DecodeBlock(reinterpret_cast<unsigned char*>(bytes.data()), raw(padded),
                      static_cast<int>(padded.size()))
      != static_cast<int>(bytes.size()))
    return std::nullopt;
  bytes.resize(text.size() * 3 / 4);
  return bytes;
}

std::string encode_base64url(std::string_view bytes) {
  std::string text((bytes.size() + 2) / 3 * 4 + 1, '\0'); // OpenSSL appends a zero
  EVP_EncodeBlock(reinterpret_cast<unsigned char*>(text.data()),
                  reinterpret_cast<const unsigned char*>(bytes.data()),
                  static_cast<int>(bytes.size()));
  text.resize((bytes.size() * 4 + 2) / 3);
  for (auto& c : text) c = c == '+' ? '-' : c == '/' ? '_' : c;
  return text;
}

std::optional<json_web_keys> read_json_web_keys(std::string_view text) {
  const auto read = read_json(text, max_key_depth);
  const auto* top = read ? read->if_object() : nullptr;
  if (top == nullptr) return std::nullopt;
  json_web_keys result;
  const auto* set = top->if_contains("keys");
  if (set == nullptr) {
    add(result, *top);
  } else if (const auto* all = set->if_array()) {
    result.is_set = true;
    for (const auto& x : *all)
      if (const auto* one = x.if_object()) add(result, *one);
  }
  ERR_clear_error();
  if (result.wrong.empty() && result.public_keys.empty() && result.secrets.empty())
    result.wrong = "it is JSON without a key for signatures: a JSON Web Key needs the field kty, "
                   "plus n and e (RSA), x and y (EC), or k (secret)";
  return result;
}

} // namespace rollcall::gateway
