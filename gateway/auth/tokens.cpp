#include "gateway/auth/tokens.hpp"

#include "base/user_file.hpp"
#include "gateway/auth/json_web_key.hpp"

#include <boost/json/parse.hpp>

#include <algorithm>
#include <utility>

namespace rollcall::gateway {

namespace {

constexpr std::size_t max_token_bytes = 8192;
constexpr std::size_t max_file_bytes = 256 * 1024;
/// By how much the clock of the issuer may be ahead of ours.
constexpr std::chrono::seconds clock_leeway{60};

/// Returns the algorithm that the header of a token names; empty if the header cannot be used.
std::string algorithm_of(std::string_view header) {
  const auto text = decode_base64(header);
  if (!text) return {};
  boost::json::error_code error;
  const auto value = boost::json::parse({text->data(), text->size()}, error);
  if (error || !value.is_object()) return {};
  const auto* name = value.get_object().if_contains("alg");
  // `crit` names extensions that a reader must know. We know none. `typ` is for applications.
  if (name == nullptr || !name->is_string() || value.get_object().contains("crit")) return {};
  return {name->get_string().data(), name->get_string().size()};
}

/// Returns why a token of this algorithm cannot be checked.
std::string refused_algorithm(std::string_view name) {
  const bool known = name.size() == 5 && name.substr(1, 1) == "S" // HS256, RS384, PS512, ES256
                     && std::string_view{"HRPE"}.find(name[0]) != std::string_view::npos;
  if (!known && name != "EdDSA" && name != "Ed25519")
    return "the token is signed by an algorithm that this gateway does not accept";
  return "the token is signed by " + std::string{name}
         + ", which this gateway does not accept: it has no "
         + (name[0] == 'H' ? "secret (--jwt-secret-file)" : "public key for that (--jwt-key-file)");
}

/// Reads a file and passes its bytes to `add`. Returns what is wrong.
template <class Add>
problem use_file(const char* option, const std::string& path, Add add) {
  if (path.empty()) return {};
  const auto file = read_user_file(path, max_file_bytes);
  const auto why = file.why.empty() ? add(file.bytes) : "cannot read it: " + file.why;
  if (why.empty()) return {};
  return {errc::bad_option, std::string{option} + " \"" + path + "\": " + why};
}

} // namespace

std::variant<std::unique_ptr<tokens>, problem> tokens::load(const std::string& secret_file,
                                                            const std::string& key_file,
                                                            std::vector<std::string> audiences) {
  auto result = std::make_unique<tokens>();
  result->audiences_ = std::move(audiences);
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

std::variant<grant, std::string> tokens::check(std::string_view token,
                                               std::chrono::seconds now) const {
  if (token.empty()) return "a token is needed: give it as authToken, or as parameter token";
  if (token.size() > max_token_bytes) return "the token is too long";
  const auto header_end = token.find('.');
  const auto claims_end = token.rfind('.');
  if (header_end == claims_end) return "this is no token: a JWT must have three parts, separated by dots";
  const auto algorithm = algorithm_of(token.substr(0, header_end));
  if (!keys_.accepts(algorithm)) return refused_algorithm(algorithm);
  const auto signature = decode_base64(token.substr(claims_end + 1));
  if (!signature || !keys_.verify(algorithm, token.substr(0, claims_end), *signature))
    return "the signature of the token is wrong: it was made by another key than those in "
           + std::string{algorithm.starts_with("HS") ? "--jwt-secret-file" : "--jwt-key-file"};
  const auto claims = decode_base64(token.substr(header_end + 1, claims_end - header_end - 1));
  if (!claims) return "the claims of the token are not in base64url";
  auto read = read_claims(*claims);
  if (auto* rights = std::get_if<grant>(&read)) {
    if (rights->not_before && now + clock_leeway < *rights->not_before)
      return "the token is not valid yet: compare the clocks of its issuer and of this gateway";
    if (rights->expires && now >= *rights->expires)
      return "the token has expired: let the client get a new one for each connection, by a "
             "function "
             "as authToken";
    const auto is_ours = [&](const std::string& x) {
      return std::find(audiences_.begin(), audiences_.end(), x) != audiences_.end();
    };
    const auto& given = rights->audiences;
    if (!audiences_.empty() && std::none_of(given.begin(), given.end(), is_ours))
      return given.empty() ? "the token does not say whom it is for: it needs the claim aud, as in "
                             "--jwt-audience"
                           : "the token is for \"" + given.front()
                                 + "\", which is not in --jwt-audience";
  }
  return read;
}

} // namespace rollcall::gateway
