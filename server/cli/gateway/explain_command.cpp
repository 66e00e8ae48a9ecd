#include "cli/gateway/explain_command.hpp"

#include "base/safe_text.hpp"
#include "base/text.hpp"
#include "cli/gateway/command.hpp"
#include "cli/node.hpp"
#include "cli/settings/command_line.hpp"
#include "gateway/auth/authenticator.hpp"
#include "gateway/auth/explain.hpp"
#include "gateway/net/https_client.hpp"
#include "gateway/shell/options.hpp"

#include <fmt/format.h>

#include <chrono>
#include <cstdio>

namespace rollcall::tool {

namespace {

struct explain_options {
  std::string caller;
  gateway::gateway_options settings;
  std::chrono::seconds now =
      std::chrono::floor<std::chrono::seconds>(std::chrono::system_clock::now().time_since_epoch());
};

constexpr option_row<explain_options> explain_table[] = {
    {nullptr, "explain", "TOKEN",
     "a token, its claims as a JSON object, an empty string for no token, or - to read it from "
     "stdin",
     [](explain_options& x) -> option_value { return &x.caller; }}};

// The following functions throw bad_argument.

/// Returns the token or the claims.
std::string read_caller(std::string text) {
  if (text == "-") {
    constexpr auto max_bytes = 16 * gateway::max_token_bytes; // claims may be indented
    text.resize(max_bytes + 1);
    text.resize(std::fread(text.data(), 1, text.size(), stdin));
    if (text.size() > max_bytes) throw bad_argument{"stdin is too long: give one token"};
  }
  return std::string{trim(text)};
}

std::unique_ptr<gateway::tokens> load_verifier(const gateway::gateway_options& o, bool with_keys) {
  auto loaded =
      gateway::tokens::load(with_keys ? o.jwt_secret_file : "", with_keys ? o.jwt_key_file : "",
                            o.jwt_audiences, o.jwt_issuers);
  if (const auto* wrong = std::get_if<problem>(&loaded)) throw bad_argument{wrong->message};
  return std::get<0>(std::move(loaded));
}

gateway::signing_keys fetch_published_keys(const gateway::gateway_options& o) {
  const auto client =
      gateway::https_client::make(gateway::parse_https_url(o.jwt_key_url).value(), o.jwt_ca_file);
  if (!client) throw bad_argument{"--jwt-ca-file: " + client.error()};
  auto keys = client->get_and_wait().and_then(gateway::read_key_response);
  if (!keys) throw bad_argument{"--jwt-key-url: " + keys.error().why};
  return std::move(*keys);
}

gateway::admission admit_token(const explain_options& x,
                               std::vector<gateway::rule_effect>& effects) {
  gateway::published_keys published{[] {}};
  gateway::authenticator door{x.settings};
  door.verifier = load_verifier(x.settings, !x.caller.empty());
  if (!x.settings.jwt_key_url.empty()) door.published = &published;
  const gateway::credentials who{x.caller, {}, {}, {}, {}};
  auto result = door.authenticate(who, x.now, &effects);
  if (!std::holds_alternative<gateway::awaits_keys>(result)) return result;
  published.begin_fetch();
  published.replace(fetch_published_keys(x.settings));
  return door.authenticate(who, x.now, &effects);
}

gateway::admission admit_claims(const explain_options& x,
                                std::vector<gateway::rule_effect>& effects) {
  using signer = gateway::tokens::signer;
  const auto& o = x.settings;
  const auto check = [&, verifier = load_verifier(o, false)](signer by) {
    return verifier->check_claims(x.caller, x.now, gateway::foreign_topics_of(o), by);
  };
  const bool has_public_keys = !o.jwt_key_file.empty() || !o.jwt_key_url.empty();
  auto result = check(has_public_keys ? signer::public_key : signer::secret);
  // Claims do not show who would sign them.
  if (const auto* why = std::get_if<std::string>(&result); why && !o.jwt_secret_file.empty())
    if (auto by_secret = check(signer::secret); std::holds_alternative<gateway::grant>(by_secret)) {
      fmt::print("Rejected unless the secret signs it: {}\n", escape_controls(*why));
      result = std::move(by_secret);
    }
  if (auto* rights = std::get_if<gateway::grant>(&result))
    if (auto why = gateway::authenticator{x.settings}.rules().apply(*rights, &effects);
        !why.empty())
      return why;
  return result;
}

int explain_caller(const explain_options& x) {
  const bool has_claims = x.caller.starts_with('{');
  const auto& settings = x.settings;
  // Rules can be tried on claims before there are any keys.
  if (!gateway::verifies_tokens(settings) && (!has_claims || settings.allow.empty()))
    throw bad_argument{"these settings verify no tokens: give the gateway's --config, "
                       "--jwt-secret-file, --jwt-key-file or --jwt-key-url"};
  std::vector<gateway::rule_effect> effects;
  auto result = has_claims ? admit_claims(x, effects) : admit_token(x, effects);
  if (const auto* why = std::get_if<std::string>(&result)) {
    fmt::print("Rejected: {}\n", escape_controls(*why)); // It may quote a claim.
    return exit_does_not_hold;
  }
  fmt::print("{}", gateway::explain_grant(settings, std::get<gateway::grant>(result), effects));
  return exit_ok;
}

} // namespace

int run_explain(const std::vector<std::string>& args) try {
  explain_options x;
  const auto parsed = read_options(
      args,
      {"rollcall token", "Prints what a caller may do at a gateway with these options, and why.\n",
       [&](option_reader& all) {
         all.add<explain_options>(explain_table, x);
         add_gateway_options(all, x.settings);
       },
       [&](const node_options&) { return gateway::check_access_values(x.settings); }});
  if (const auto* end = std::get_if<early_end>(&parsed)) return say(*end);
  auto warnings = std::get<node_options>(parsed).warnings;
  for (const auto& rule : x.settings.allow) warnings.push_back(gateway::rule_warning(rule));
  for (const auto& text : warnings)
    if (!text.empty()) fmt::print(stderr, "rollcall token: {}\n", text);
  x.caller = read_caller(std::move(x.caller));
  return explain_caller(x);
} catch (const bad_argument& wrong) {
  return say(bad_arguments("rollcall token", wrong.what()));
}

} // namespace rollcall::tool
