// Tokens as identity providers sign them, with keys and secrets as people save them.
#include "gateway/auth/tokens.hpp"

#include "gateway/auth/json_web_key.hpp"
#include "test/support/catch.hpp"

#include <cstdio>
#include <filesystem>
#include <fstream>
#include <openssl/core_names.h>
#include <openssl/ec.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <openssl/pem.h>
#include <openssl/rsa.h>
#include <openssl/x509.h>
#include <unistd.h>

using namespace rollcall::gateway;
using std::chrono::seconds;

namespace {

using key_ptr = std::shared_ptr<EVP_PKEY>;

const unsigned char* raw(const std::string& x) {
  return reinterpret_cast<const unsigned char*>(x.data());
}

std::string base64(const std::string& x, bool for_url = true) {
  std::string out(x.size() * 2 + 4, '\0');
  out.resize(static_cast<std::size_t>(EVP_EncodeBlock(reinterpret_cast<unsigned char*>(out.data()),
                                                      raw(x), static_cast<int>(x.size()))));
  if (!for_url) return out;
  while (!out.empty() && out.back() == '=') out.pop_back();
  for (auto& c : out) c = c == '+' ? '-' : c == '/' ? '_' : c;
  return out;
}

const EVP_MD* hash(const std::string& algorithm) {
  return algorithm == "EdDSA"         ? nullptr
         : algorithm.ends_with("256") ? EVP_sha256()
         : algorithm.ends_with("384") ? EVP_sha384()
                                      : EVP_sha512();
}

std::string unsigned_token(const std::string& algorithm, const std::string& claims,
                           const std::string& more = "") {
  return base64(R"({"typ":"at+jwt","alg":")" + algorithm + "\"" + more + "}") + '.'
         + base64(claims);
}

std::string token(const std::string& algorithm, const std::string& secret,
                  const std::string& claims = R"({"sub":"ada"})") {
  const auto text = unsigned_token(algorithm, claims);
  std::string made(EVP_MAX_MD_SIZE, '\0');
  unsigned size = 0;
  HMAC(hash(algorithm), secret.data(), static_cast<int>(secret.size()), raw(text), text.size(),
       reinterpret_cast<unsigned char*>(made.data()), &size);
  return text + '.' + base64(made.substr(0, size));
}

std::string token(const std::string& algorithm, EVP_PKEY* key,
                  const std::string& claims = R"({"sub":"ada"})") {
  const auto text = unsigned_token(algorithm, claims);
  const std::unique_ptr<EVP_MD_CTX, decltype(&EVP_MD_CTX_free)> x{EVP_MD_CTX_new(),
                                                                  EVP_MD_CTX_free};
  EVP_PKEY_CTX* how = nullptr;
  REQUIRE(EVP_DigestSignInit(x.get(), &how, hash(algorithm), nullptr, key) == 1);
  if (algorithm.starts_with("PS")) {
    EVP_PKEY_CTX_set_rsa_padding(how, RSA_PKCS1_PSS_PADDING);
    EVP_PKEY_CTX_set_rsa_pss_saltlen(how, RSA_PSS_SALTLEN_DIGEST);
  }
  std::string made(1024, '\0');
  auto size = made.size();
  REQUIRE(EVP_DigestSign(x.get(), reinterpret_cast<unsigned char*>(made.data()), &size, raw(text),
                         text.size())
          == 1);
  made.resize(size);
  if (algorithm.starts_with("ES")) {
    const auto* from = raw(made);
    const std::unique_ptr<ECDSA_SIG, decltype(&ECDSA_SIG_free)> pair{
        d2i_ECDSA_SIG(nullptr, &from, static_cast<long>(made.size())), ECDSA_SIG_free};
    const int half = (EVP_PKEY_get_bits(key) + 7) / 8;
    made.assign(2 * static_cast<std::size_t>(half), '\0');
    auto* to = reinterpret_cast<unsigned char*>(made.data());
    BN_bn2binpad(ECDSA_SIG_get0_r(pair.get()), to, half);
    BN_bn2binpad(ECDSA_SIG_get0_s(pair.get()), to + half, half);
  }
  return text + '.' + base64(made);
}

key_ptr rsa() { return {EVP_RSA_gen(2048), EVP_PKEY_free}; }
key_ptr ec(const char* curve) { return {EVP_EC_gen(curve), EVP_PKEY_free}; }
key_ptr ed25519() { return {EVP_PKEY_Q_keygen(nullptr, nullptr, "ED25519"), EVP_PKEY_free}; }

template <class Write>
std::string pem(Write write) {
  const std::unique_ptr<BIO, decltype(&BIO_free_all)> to{BIO_new(BIO_s_mem()), BIO_free_all};
  REQUIRE(write(to.get()) == 1);
  char* from = nullptr;
  const auto size = BIO_get_mem_data(to.get(), &from);
  return {from, static_cast<std::size_t>(size)};
}

std::string public_pem(const key_ptr& key) {
  return pem([&](BIO* to) { return PEM_write_bio_PUBKEY(to, key.get()); });
}

std::string public_der(const key_ptr& key) {
  unsigned char* bytes = nullptr;
  const auto size = i2d_PUBKEY(key.get(), &bytes);
  REQUIRE(size > 0);
  std::string result{reinterpret_cast<char*>(bytes), static_cast<std::size_t>(size)};
  OPENSSL_free(bytes);
  return result;
}

std::string private_pem(const key_ptr& key) {
  return pem([&](BIO* to) {
    return PEM_write_bio_PrivateKey(to, key.get(), nullptr, nullptr, 0, nullptr, nullptr);
  });
}

std::string certificate_pem(const key_ptr& key) {
  const std::unique_ptr<X509, decltype(&X509_free)> x{X509_new(), X509_free};
  X509_gmtime_adj(X509_getm_notBefore(x.get()), 0);
  X509_gmtime_adj(X509_getm_notAfter(x.get()), 3600);
  X509_set_pubkey(x.get(), key.get());
  X509_sign(x.get(), key.get(), EVP_sha256());
  return pem([&](BIO* to) { return PEM_write_bio_X509(to, x.get()); });
}

std::string number_of(const key_ptr& key, const char* name) {
  BIGNUM* n = nullptr;
  REQUIRE(EVP_PKEY_get_bn_param(key.get(), name, &n) == 1);
  std::string bytes(static_cast<std::size_t>(BN_num_bytes(n)), '\0');
  BN_bn2bin(n, reinterpret_cast<unsigned char*>(bytes.data()));
  BN_free(n);
  return base64(bytes);
}

std::string jwk(const key_ptr& key, const std::string& more = "") {
  if (EVP_PKEY_is_a(key.get(), "RSA") == 1)
    return R"({"kty":"RSA","n":")" + number_of(key, OSSL_PKEY_PARAM_RSA_N) + R"(","e":")"
           + number_of(key, OSSL_PKEY_PARAM_RSA_E) + "\"" + more + "}";
  unsigned char bytes[133];
  std::size_t size = sizeof bytes;
  if (EVP_PKEY_is_a(key.get(), "ED25519") == 1) {
    REQUIRE(EVP_PKEY_get_raw_public_key(key.get(), bytes, &size) == 1);
    return R"({"kty":"OKP","crv":"Ed25519","x":")" + base64({reinterpret_cast<char*>(bytes), size})
           + "\"" + more + "}";
  }
  REQUIRE(EVP_PKEY_get_octet_string_param(key.get(), OSSL_PKEY_PARAM_PUB_KEY, bytes, size, &size)
          == 1);
  const auto half = size / 2;
  const std::string point{reinterpret_cast<char*>(bytes) + 1, size - 1};
  return R"({"kty":"EC","crv":"P-)" + std::to_string(half == 66 ? 521 : half * 8) + R"(","x":")"
         + base64(point.substr(0, half)) + R"(","y":")" + base64(point.substr(half)) + "\"" + more
         + "}";
}

class files {
public:
  ~files() { std::filesystem::remove(path_); }
  std::string write(const std::string& text) const {
    std::ofstream{path_, std::ios::binary} << text;
    return path_;
  }

private:
  std::string path_ =
      (std::filesystem::temp_directory_path() / ("rollcall-tokens-" + std::to_string(::getpid())))
          .string();
};

/// What the gateway says of a token: empty if it accepts it.
std::string said(const tokens& by, const std::string& token, seconds now = seconds{1'000'000}) {
  const auto x = by.check(token, now);
  const auto* why = std::get_if<std::string>(&x);
  return why != nullptr ? *why : "";
}

std::unique_ptr<tokens> with(const std::string& secret, const std::string& key) {
  const files a;
  auto x = tokens::load(secret.empty() ? "" : a.write(secret), key.empty() ? "" : a.write(key));
  if (const auto* wrong = std::get_if<rollcall::problem>(&x)) FAIL(wrong->message);
  return std::get<std::unique_ptr<tokens>>(std::move(x));
}

std::string refusal(const std::string& secret, const std::string& key) {
  const files a;
  const auto x =
      tokens::load(secret.empty() ? "" : a.write(secret), key.empty() ? "" : a.write(key));
  const auto* wrong = std::get_if<rollcall::problem>(&x);
  return wrong != nullptr ? wrong->message : "it was taken";
}

bool mentions(const std::string& text, const std::string& part) {
  INFO(text);
  return text.contains(part);
}

const std::string secret = "0123456789abcdefghijklmnopqrstuv";

} // namespace

TEST_CASE("tokens: a secret counts, however its file was saved", "[gateway]") {
  const auto encoded = base64(secret, false);
  for (const auto& file : {secret, secret + "\n", secret + "\r\n", "\xef\xbb\xbf" + secret,
                           "\"" + secret + "\"\n", "\n " + secret + "  \r\n\r\n", encoded + "\n",
                           encoded.substr(0, 20) + "\n" + encoded.substr(20), base64(secret),
                           R"({"kty":"oct","alg":"HS256","k":")" + base64(secret) + "\"}\n"}) {
    INFO(file);
    const auto x = with(file, "");
    CHECK(said(*x, token("HS256", secret)) == "");
    CHECK(said(*x, token("HS512", secret)) == "");
    CHECK(mentions(said(*x, token("HS256", secret + "x")), "signature"));
    CHECK(x->warning() == "");
  }
  CHECK(said(*with(encoded + "\n", ""), token("HS256", encoded)) == ""); // the text itself
  // Random bytes may end like a line.
  const auto random = secret.substr(0, 30) + '\xfe' + '\n';
  const auto x = with(random, "");
  CHECK(said(*x, token("HS256", random)) == "");
  CHECK(x->warning() == "");
}

TEST_CASE("tokens: a file that is probably not what was meant is reported", "[gateway]") {
  CHECK(mentions(with("JWT_SECRET=" + secret + "\n", "")->warning(), "name of a variable"));
  CHECK(mentions(with(secret + "\n# for the gateway\n", "")->warning(), "several lines"));
}

TEST_CASE("tokens: a secret under 32 bytes is refused, however its file was saved", "[gateway]") {
  const auto shorter = secret.substr(1);
  const auto as_jwk = [](const std::string& x) {
    return R"({"kty":"oct","k":")" + base64(x) + "\"}";
  };
  for (const auto& file :
       {shorter, shorter + "\r\n", "\xef\xbb\xbf" + shorter, '"' + shorter + '"', shorter + '\0',
        "\xc3\xa4" + shorter.substr(2) + '\n', '\xfe' + shorter.substr(1), as_jwk(shorter),
        R"({"keys":[)" + as_jwk(secret) + "," + as_jwk(shorter) + "]}"}) {
    INFO(file);
    CHECK(mentions(refusal(file, ""), "a secret of 31 bytes"));
    CHECK(mentions(refusal(file, ""), "openssl rand -base64 32"));
  }
  CHECK(mentions(refusal("SECRET=x\n", ""), "a secret of 8 bytes"));
}

TEST_CASE("tokens: every usual algorithm and form of a public key", "[gateway]") {
  const std::pair<key_ptr, std::vector<std::string>> all[] = {
      {rsa(), {"RS256", "RS384", "RS512", "PS256", "PS384", "PS512"}},
      {ec("P-256"), {"ES256"}},
      {ec("P-384"), {"ES384"}},
      {ec("P-521"), {"ES512"}},
      {ed25519(), {"EdDSA"}}};
  std::string set;
  for (const auto& [key, algorithms] : all) {
    set += (set.empty() ? "" : ",") + jwk(key, R"(,"use":"sig","kid":"1")");
    for (const auto& file : {public_pem(key), jwk(key)}) {
      const auto x = with("", file);
      for (const auto& algorithm : algorithms) {
        INFO(algorithm << file);
        const auto good = token(algorithm, key.get());
        CHECK(said(*x, good) == "");
        auto changed = good;
        changed[changed.size() - 10] = changed[changed.size() - 10] == 'A' ? 'B' : 'A';
        CHECK(mentions(said(*x, changed), "signature"));
      }
    }
  }
  set = R"({"keys":[{"kty":"new"},)" + jwk(rsa(), R"(,"use":"enc")") + "," + set + "]}";
  const auto x = with("", set);
  for (const auto& [key, algorithms] : all)
    for (const auto& algorithm : algorithms) CHECK(said(*x, token(algorithm, key.get())) == "");
  CHECK(mentions(said(*x, token("RS256", rsa().get())), "signature"));
}

TEST_CASE("tokens: certificates, several keys, and indented PEM", "[gateway]") {
  const auto a = rsa();
  const auto b = ec("P-256");
  std::string indented = "key: |\n  ";
  for (const char c : public_pem(a)) indented += c == '\n' ? "\n  " : std::string{c};
  CHECK(said(*with("", indented), token("RS256", a.get())) == "");
  const auto both = with("", certificate_pem(a) + public_pem(b));
  CHECK(said(*both, token("RS256", a.get())) == "");
  CHECK(said(*both, token("ES256", b.get())) == "");
}

TEST_CASE("tokens: a file that cannot verify any token is refused at the start", "[gateway]") {
  const auto key = ec("P-256");
  const auto good = public_pem(key);
  CHECK(mentions(refusal("", private_pem(key)), "private key"));
  CHECK(mentions(refusal("", jwk(key, R"(,"d":"AAAA")")), "private key"));
  CHECK(mentions(refusal("", good + good.substr(0, good.size() / 2)), "not valid PEM"));
  CHECK(mentions(refusal("", public_pem(ec("secp256k1"))), "unsupported type"));
  CHECK(mentions(refusal("", R"({"keys":[{"kty":"new"}]})"), "without a key"));
  CHECK(mentions(refusal("", jwk(key, R"(,"alg":"RS256")")), "its alg field"));
  CHECK(mentions(refusal("", R"({"kty":"oct","k":"AAAB"})"), "--jwt-secret-file"));
  for (const auto* text : {"hello\n", "\"{\""}) CHECK(mentions(refusal("", text), "no public key"));
  for (const std::string before :
       {"# from the identity provider\n", "// keys\n\n", "JWKS=", "{\"keys\" is {\n"})
    CHECK(mentions(refusal("", before + R"({"keys":[)" + jwk(key) + "]}"),
                   before[0] == '{' ? "its JSON cannot be read" : "before the first {"));
  CHECK(mentions(
      refusal("# mine\n" + std::string{R"({"kty":"oct","k":")"} + base64(secret) + "\"}", ""),
      "before the first {"));
  CHECK(mentions(refusal("", "\n"), "it is empty"));
  CHECK(mentions(refusal("", R"({"keys":[],})"), "line 1, column 12: "));
  for (const auto& none : {std::string{"\n"}, std::string{"  \r\n"}, std::string{"\xef\xbb\xbf \t"},
                           std::string(32, '\0'), std::string{R"({"kty":"oct","k":"AAAA"})"}})
    CHECK(mentions(refusal(none, ""), "it is empty"));
  CHECK(mentions(refusal("", public_der(key)), "not valid PEM"));
  CHECK(mentions(refusal(good, ""), "--jwt-key-file"));
  CHECK(mentions(refusal(jwk(key), ""), "--jwt-key-file"));
  CHECK(mentions(refusal(std::string("\xff\xfes\0e\0", 6), ""), "UTF-16"));
  const auto nowhere = tokens::load("/nowhere/secret", "");
  CHECK(mentions(std::get<rollcall::problem>(nowhere).message, "No such file"));
}

TEST_CASE("tokens: a public key is no secret, and a key counts for its algorithm only",
          "[gateway]") {
  const auto key = rsa();
  const auto x = with("", public_pem(key));
  CHECK(mentions(said(*x, token("HS256", public_pem(key))), "does not accept"));
  CHECK(mentions(said(*x, unsigned_token("none", R"({"sub":"ada"})") + "."), "does not accept"));
  const auto only = with("", jwk(key, R"(,"alg":"RS256")"));
  CHECK(said(*only, token("RS256", key.get())) == "");
  CHECK(mentions(said(*only, token("PS256", key.get())), "does not accept"));
  const auto text = unsigned_token("HS256", R"({"sub":"ada"})", R"(,"crit":["x"])");
  CHECK(mentions(said(*with(secret, ""), text + ".AAAA"), "does not accept"));
}

TEST_CASE("tokens: times, and claims of another form", "[gateway]") {
  const auto x = with(secret, "");
  const auto at = [&](const std::string& claims, long now) {
    return said(*x, token("HS256", secret, claims), seconds{now});
  };
  CHECK(at(R"({"exp":100})", 99) == "");
  CHECK(mentions(at(R"({"exp":100})", 100), "expired"));
  CHECK(at(R"({"nbf":100})", 98) == ""); // two clocks
  CHECK(mentions(at(R"({"nbf":100})", 30), "not valid yet"));
  CHECK(
      mentions(at(R"({"exp":1767225600000})", 1), "exp of the token must be a number of seconds"));
  CHECK(mentions(at(R"({"exp":"1767225600"})", 1), "not a string"));
  CHECK(mentions(at(R"({"sub":7.5})", 1), "sub"));
  CHECK(std::get<grant>(x->check(token("HS256", secret, R"({"sub":7})"), {})).subject == "7");
  CHECK(mentions(at(R"({"topics":["room:*"]})", 1), "topics"));
}

TEST_CASE("tokens: only those for this application, if it has a name", "[gateway]") {
  const files a;
  auto x = tokens::load(a.write(secret), "", {"chat", "other"});
  REQUIRE(std::holds_alternative<std::unique_ptr<tokens>>(x));
  const auto& ours = *std::get<std::unique_ptr<tokens>>(x);
  const auto given = [&](const std::string& claims) {
    return said(ours, token("HS256", secret, claims));
  };
  CHECK(given(R"({"aud":"chat"})") == "");
  CHECK(given(R"({"aud":["shop","other"]})") == "");
  CHECK(given(R"({"aud":"shop"})").ends_with(R"(add --jwt-audience "shop")"));
  CHECK(mentions(given(R"({"aud":[]})"), "has no aud claim"));
  CHECK(mentions(given(R"({"sub":"ada"})"), "has no aud claim"));
  CHECK(mentions(given(R"({"aud":7})"), "a string or an array of strings"));
}

TEST_CASE("tokens: without an audience, only the secret may sign for one", "[gateway]") {
  const auto key = ec("P-256");
  const auto by_key = with("", public_pem(key));
  const auto given = [&](const std::string& claims) {
    return said(*by_key, token("ES256", key.get(), claims));
  };
  CHECK(
      mentions(given(R"({"aud":"shop"})"), R"(add --jwt-audience "shop", and give your backend)"));
  CHECK(mentions(given(R"({"aud":["","a","b"]})"), R"(add --jwt-audience "a" or "b",)"));
  for (const char* claims : {"{}", R"({"aud":[]})", R"({"aud":""})"}) CHECK(given(claims) == "");
  CHECK(said(*with(secret, ""), token("HS256", secret, R"({"aud":"shop"})")) == "");
}

TEST_CASE("tokens: only those of the issuers, if there are any", "[gateway]") {
  const files a;
  const auto x = tokens::load(a.write(secret), "", {}, {"https://a/", "b"});
  const auto given = [&](const std::string& claims) {
    return said(*std::get<0>(x), std::get<0>(x)->sign(claims));
  };
  CHECK(given(R"({"iss":"b"})") == "");
  CHECK(mentions(given(R"({"iss":"https://a"})"), "including any trailing slash"));
  for (const char* claims : {"{}", R"({"iss":["b"]})"})
    CHECK(mentions(given(claims), "has no iss claim"));
}

TEST_CASE("tokens: a short RSA key is refused in a file, and left out of a key set", "[gateway]") {
  const key_ptr weak{EVP_RSA_gen(1024), EVP_PKEY_free};
  for (const auto& file :
       {public_pem(weak), jwk(weak), public_pem(ed25519()) + certificate_pem(weak)}) {
    CHECK(mentions(refusal("", file), "RSA key of 1024 bits"));
    CHECK(mentions(refusal("", file), "openssl genrsa"));
  }
  signing_keys published;
  CHECK(published.add_published_keys(R"({"keys":[)" + jwk(weak) + "," + jwk(ec("P-256")) + "]}")
        == "");
  CHECK_FALSE(published.accepts("RS256"));
  CHECK(mentions(published.key_doubt(), "RSA key of 1024 bits"));
}
