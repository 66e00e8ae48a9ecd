// Fuzzes the files that hold the keys and secrets of tokens: JSON Web Keys, PEM, and other bytes.
// Also fuzzes the URL of a provider's keys, and its response.
//
// A file is used or refused with a reason of one line. A public key accepts no signature that it
// has not made, and no file opens the gateway to tokens that are signed with an empty secret.
#include "gateway/auth/json_web_key.hpp"
#include "gateway/auth/key_url.hpp"
#include "gateway/auth/signing_keys.hpp"
#include "test/support/fuzz/target.hpp"

#include <algorithm>
#include <openssl/evp.h>
#include <openssl/hmac.h>

namespace rollcall::fuzz::of_keys {

namespace {

using namespace gateway;

constexpr std::string_view signed_text = "header.claims";

std::string mac(std::string_view secret) {
  std::string made(EVP_MAX_MD_SIZE, '\0');
  unsigned size = 0;
  HMAC(EVP_sha256(), secret.data(), static_cast<int>(secret.size()),
       reinterpret_cast<const unsigned char*>(signed_text.data()), signed_text.size(),
       reinterpret_cast<unsigned char*>(made.data()), &size);
  made.resize(size);
  return made;
}

void check_reason(const std::string& why) {
  must(std::none_of(why.begin(), why.end(), [](unsigned char c) { return c < 0x20; }),
       "a reason is one line");
}

void public_keys(std::string_view file) {
  signing_keys keys;
  const auto why = keys.add_public_keys(file);
  check_reason(why);
  must(!keys.accepts("HS256") && !keys.accepts("none") && !keys.accepts(""),
       "a public key is no secret");
  bool used = false;
  for (const auto* algorithm :
       {"RS256", "RS384", "RS512", "PS256", "PS384", "PS512", "ES256", "ES384", "ES512", "EdDSA"}) {
    if (!keys.accepts(algorithm)) continue;
    used = true;
    for (const std::size_t size : {0U, 64U, 96U, 128U, 132U, 256U})
      must(!keys.verify(algorithm, signed_text, std::string(size, '\0')), "zeros sign nothing");
  }
  must(used || !why.empty(), "a file without a key for any token is refused");
}

void secret(std::string_view file) {
  signing_keys keys;
  const auto why = keys.add_secret(file);
  check_reason(why);
  if (!why.empty()) return;
  must(keys.accepts("HS256") && !keys.accepts("RS256"), "a secret is no public key");
  must(!keys.verify("HS256", signed_text, mac("")), "an empty secret signs nothing");
  if (!read_json_web_keys(file))
    must(keys.verify("HS256", signed_text, mac(file)), "the bytes of a file are a secret");
}

void base64(std::string_view text) {
  const auto bytes = decode_base64(text);
  if (bytes) must(bytes->size() <= text.size() * 3 / 4, "base64 becomes shorter");
  must(decode_base64(encode_base64url(text)) == text, "what is encoded can be decoded");
}

void response(std::string_view body) {
  const auto read = read_key_response({200, {}, std::string{body}});
  if (read)
    must(read->has_public_keys() && !read->accepts("HS256"), "a provider gives only public keys");
  else
    check_reason(read.error().why);
  check_reason(read_key_response({302, std::string{body}, {}}).error_or({}).why);
  const auto busy =
      read_key_response({429, {}, {}, std::string{body}, "Thu, 01 Jan 2026 00:00:00 GMT"});
  must(!busy && busy.error().retry_after.count() >= 0, "a delay is not negative");
}

void address(std::string_view text) {
  const auto url = parse_https_url(text);
  if (!url) return;
  must(!url->host.empty() && url->port != 0 && url->target.starts_with('/'), "a URL has its parts");
  must((url->authority + url->target).find_first_of(" \r\n") == std::string::npos,
       "a URL cannot add to the request");
}

} // namespace

static void run(std::string_view input) {
  source in{input};
  const auto kind = in.below(3);
  const auto file = in.rest();
  if (kind == 0) {
    public_keys(file);
    response(file);
  } else if (kind == 1) {
    secret(file);
  } else {
    base64(file);
    address(file);
  }
}

static std::vector<std::string> seeds() {
  const std::string zero(1, '\0');
  const std::string ec = R"({"kty":"EC","crv":"P-256","use":"sig","alg":"ES256",)"
                         R"("x":"DyIJ9S0T_opEwzxQ3OLc-skdPwrWZdBoGdKUU1um6GQ",)"
                         R"("y":"B7IehHbagNqrTVvJDWTdtd36g7_qBzQYkWRgk7hEOF0"})";
  const std::string ed =
      R"({"kty":"OKP","crv":"Ed25519","x":"qclO2JKzssRvW7HFPohbyX3OCp0RGo4pN0rKMAEPKF0"})";
  const std::string rsa =
      R"({"kty":"RSA","e":"AQAB","n":"yEfBVAJbCNdhU5vZd1za-36AT5hgiZ8Rr5byXzpe5pbuCOkkFlJkOq9mFf6)"
      R"(qSjwJp8DHlBwUs5ekIF1mHvnPSH5uMKyjAqgXFYZL4CJx6JPYFrdeERHeiUIt2qiADbs4p2L2UtyW6sXDwzclC_F)"
      R"(S69fqgFLfrkyfpSpukN4uyVc"})";
  return {zero + ec,
          zero + "Thu, 01 Jan 2026 00:01:00 GMT",
          zero + "  -----BEGIN PUBLIC KEY----- MFkw EwYH -----END PUBLIC KEY----- # old",
          zero + ed,
          zero + rsa,
          zero + R"({"keys":[)" + ed + "," + ec + R"(,{"kty":"new"}]})",
          zero
              + "-----BEGIN PUBLIC KEY-----\n"
                "MFkwEwYHKoZIzj0CAQYIKoZIzj0DAQcDQgAEufXYJP6f1kvuj5q4ip1sD17KDQDh\n"
                "TiAzpfdXu5AbeGmyg9ExzEh2AUOrvFNNMddK9p/dQPlJyroeU/4EqMfyhg==\n"
                "-----END PUBLIC KEY-----\n",
          "\x01 0123456789abcdefghijklmnopqrstuv\r\n",
          "\x01\"QUFBQUFBQUFBQUFBQUFBQUFBQUE=\"\n",
          "\x01{\"kty\":\"oct\",\"k\":\"QUFBQUFBQUFBQUFBQUFBQUFBQUE\"}",
          "\x02https://example.org:8443/keys?a=b#c",
          "\x02https://[::1]:443",
          "\x02QUFBQUFBQUFBQUFBQUFBQUFBQUE="};
}

static const target me{"keys", run, seeds};

} // namespace rollcall::fuzz::of_keys
