#include "gateway/auth/tokens.hpp"

#include "base/safe_text.hpp"
#include "base/user_file.hpp"
#include "gateway/auth/json_web_key.hpp"

#include <boost/json/parse.hpp>

#include <algorithm>
#include <utility>

namespace rollcall::gateway {

namespace {

constexpr std::size_t max_file_bytes = 256 * 1024;
/// By how much the clock of the issuer may be ahead of ours.
constexpr std::chrono::seconds clock_leeway{60};

struct token_header {
  std::string algorithm; ///< empty if the header cannot be used
  std::string key_id;
};

token_header read_token_header(std::string_view header) {
  const auto text = decode_base64(header);
  if (!text) return {};
  boost::system::error_code error;
  const auto value = boost::json::parse({text->data(), text->size()}, error);
  // `crit` names extensions that a reader must know. We know none. `typ` is for applications.
  if (error || !value.is_object() || value.get_object().contains("crit")) return {};
  const auto field = [&](const char* name) {
    const auto* x = value.get_object().if_contains(name);
    return x != nullptr && x->is_string() ? std::string{x->get_string().subview()} : std::string{};
  };
  return {field("alg"), field("kid")};
}

bool is_known_algorithm(std::string_view name) {
  return name == "EdDSA" || name == "Ed25519"
         || (name.size() == 5 && name.substr(1, 1) == "S" // HS256, RS384, PS512, ES256
             && std::string_view{"HRPE"}.find(name[0]) != std::string_view::npos);
}

/// Returns why a token of this algorithm cannot be checked.
std::string refused_algorithm(std::string_view name) {
  if (!is_known_algorithm(name))
    return "the token is signed by an algorithm that this gateway does not accept";
  return "the token is signed by " + std::string{name}
         + ", which this gateway does not accept: it has no "
         + (name[0] == 'H' ? "secret (--jwt-secret-file)"
                           : "public key for that (--jwt-key-file or --jwt-key-url)");
}

/// Returns why a token is not from one of these issuers; empty if it is.
std::string check_issuer(const grant& rights, const std::vector<std::string>& issuers) {
  const auto given = rights.claims.view()["iss"].as_string();
  if (issuers.empty() || std::find(issuers.begin(), issuers.end(), given) != issuers.end())
    return {};
  if (!given) return "the token has no iss claim: add one that matches --jwt-issuer";
  return "the token is from \"" + std::string{*given}
         + "\", which is not in --jwt-issuer: the two must be equal, including any trailing slash";
}

/// Returns why a token is not for one of these audiences; empty if it is.
std::string check_audience(const grant& rights, const std::vector<std::string>& ours,
                           tokens::signer by) {
  // Enough to find one's own among them, and little enough for a line of the log.
  constexpr std::size_t max_named = 4, max_name_bytes = 200;
  if (ours.empty() && by == tokens::signer::secret) return {};
  std::string named;
  std::size_t count = 0;
  for (const auto& x : rights.audiences) {
    if (std::ranges::contains(ours, x)) return {};
    if (!x.empty() && ++count <= max_named)
      named += (count == 1 ? "\"" : " or \"") + truncate_utf8(x, max_name_bytes) + '"';
  }
  if (named.empty())
    return ours.empty() ? "" : "the token has no aud claim: add one that matches --jwt-audience";
  return "the token is for " + named
         + ", which is not in --jwt-audience: if that is your application, add --jwt-audience "
         + named + (ours.empty() ? ", and give your backend's tokens that aud claim, too" : "");
}

/// Reads a file and passes its bytes to `add`. Returns what is wrong.
template <class Add>
problem use_file(const char* option, const std::string& path, Add add) {
  if (path.empty()) return {};
  const auto file = read_user_file(path, max_file_bytes);
  const auto why = file ? add(*file) : "cannot read it: " + file.error();
  if (why.empty()) return {};
  return {errc::bad_option, std::string{option} + " \"" + path + "\": " + why};
}

} // namespace

std::variant<std::unique_ptr<tokens>, problem> tokens::load(const std::string& secret_file,
                                                            const std::string& key_file,
                                                            std::vector<std::string> audiences,
                                                            std::vector<std::string> issuers) {
  auto result = std::make_unique<tokens>();
  result->audiences_ = std::move(audiences);
  result->issuers_ = std::move(issuers);
  auto& keys = result->keys_;
  if (auto wrong = use_file("--jwt-secret-file", secret_file,
                            [&](std::string_view x) { return keys.add_secret(x); }))
    return wrong;
  if (auto wrong = use_file("--jwt-key-file", key_file,
                            [&](std::string_view x) { return keys.add_public_keys(x); }))
    return wrong;
  if (!keys.doubt().empty())
    result->warning_ = "--jwt-secret-file \"" + secret_file + "\": " + keys.doubt();
  return result;
}

std::string tokens::sign(std::string_view claims) const {
  const auto text =
      encode_base64url(R"({"alg":"HS256","typ":"JWT"})") + '.' + encode_base64url(claims);
  return text + '.' + encode_base64url(keys_.sign(text));
}

std::optional<admission> tokens::check_signature(std::string_view token,
                                                 const std::string& algorithm,
                                                 const std::string& key_id,
                                                 published_keys* published) const {
  const auto text = token.substr(0, token.rfind('.'));
  const auto signature = decode_base64(token.substr(text.size() + 1)).value_or("");
  if (keys_.verify(algorithm, text, signature)) return {};
  const bool by_secret = algorithm.starts_with("HS");
  if (published == nullptr || by_secret || !is_known_algorithm(algorithm)) {
    if (!keys_.accepts(algorithm)) return refused_algorithm(algorithm);
    return by_secret ? "the token's signature is invalid: sign it with the secret in --jwt-secret-file"
                     : "the token's signature is invalid: add the signer's public key to --jwt-key-file";
  }
  if (published->keys().verify(algorithm, text, signature)) return {};
  if (published->keys().has_key_id(key_id))
    return "the token's signature is invalid: get a new token from the identity provider";
  if (published->on_unknown_key(key_id, text)) return awaits_keys{};
  return "the token is signed by a key that the gateway does not know, because the provider does "
         "not publish it: get a new token, and check --jwt-key-url if this persists";
}

admission tokens::check(std::string_view token, std::chrono::seconds now, published_keys* published,
                        foreign_topics foreign) const {
  if (token.empty()) return "a token is needed: pass it as authToken, or in the token parameter";
  if (token.size() > max_token_bytes)
    return "the token is too long: it has " + std::to_string(token.size()) + " bytes and may have "
           + std::to_string(max_token_bytes) + ", so leave out claims that no rule uses";
  const auto header_end = token.find('.');
  const auto claims_end = token.rfind('.');
  if (header_end == claims_end) return "the token is not a JWT: it must have three parts, separated by dots";
  const auto [algorithm, key_id] = read_token_header(token.substr(0, header_end));
  if (auto why = check_signature(token, algorithm, key_id, published)) return *std::move(why);
  const auto claims = decode_base64(token.substr(header_end + 1, claims_end - header_end - 1));
  if (!claims) return "the claims of the token are not in base64url";
  return check_claims(*claims, now, foreign,
                      algorithm.starts_with("HS") ? signer::secret : signer::public_key);
}

admission tokens::check_claims(std::string_view claims, std::chrono::seconds now,
                               foreign_topics foreign, signer by) const {
  auto read = read_claims(claims, foreign);
  if (auto* rights = std::get_if<grant>(&read)) {
    if (rights->not_before && now + clock_leeway < *rights->not_before)
      return "the token is not valid yet: compare the clocks of its issuer and of this gateway";
    if (rights->expires && now >= *rights->expires)
      return "the token has expired: get a new one; with phoenix.js, set authToken to a function "
             "that returns the current token";
    if (auto why = check_issuer(*rights, issuers_); !why.empty()) return why;
    if (auto why = check_audience(*rights, audiences_, by); !why.empty()) return why;
    return std::move(*rights);
  }
  return std::get<std::string>(std::move(read));
}

} // namespace rollcall::gateway
