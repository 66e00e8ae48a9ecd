#include "cli/gateway/token_command.hpp"

#include "cli/gateway/explain_command.hpp"
#include "cli/settings/command_line.hpp"
#include "cli/settings/environment.hpp"
#include "cli/settings/options.hpp"
#include "gateway/auth/json_web_key.hpp"
#include "gateway/auth/rules.hpp"
#include "gateway/auth/tokens.hpp"
#include "json/read.hpp"
#include "json/to_meta.hpp"

#include <boost/json/object.hpp>
#include <boost/json/serialize.hpp>
#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <cstdio>
#include <map>
#include <utility>

namespace rollcall::tool {

namespace {

struct token_options {
  std::string secret_file, subject, audience, issuer;
  std::vector<std::string> rules, claims;
  millis ttl = std::chrono::hours{1};
  bool help = false;
};

constexpr option_row<token_options> token_table[] = {
    {nullptr, "jwt-secret-file", "FILE",
     "sign with the secret in this file; the gateway must use the same secret",
     [](token_options& x) -> option_value { return &x.secret_file; }, option_form::not_empty},
    {nullptr, "sub", "KEY", "the user's ID; the client can be tracked only under this key",
     [](token_options& x) -> option_value { return &x.subject; }, option_form::not_empty},
    {nullptr, "allow", "RULE",
     "add permissions to the token's topics claim, for example \"read, track, broadcast on "
     "room:*\"",
     [](token_options& x) -> option_value { return &x.rules; }},
    {nullptr, "claim", "NAME=VALUE", "add a claim; a value that is not JSON is taken as a string",
     [](token_options& x) -> option_value { return &x.claims; }},
    {nullptr, "ttl", "TIME", "lifetime of the token; with 0s it never expires",
     [](token_options& x) -> option_value { return &x.ttl; }},
    {nullptr, "jwt-audience", "NAME", "set the aud claim",
     [](token_options& x) -> option_value { return &x.audience; }, option_form::not_empty},
    {nullptr, "jwt-issuer", "NAME", "set the iss claim",
     [](token_options& x) -> option_value { return &x.issuer; }, option_form::not_empty},
    {nullptr, "help", nullptr, "print this help and exit; -h does the same",
     [](token_options& x) -> option_value { return &x.help; }},
};

// The following functions throw bad_argument.

boost::json::object topics_claim(const std::vector<std::string>& rules) {
  std::map<std::string, unsigned> rights;
  for (const auto& text : rules) {
    const auto wrong = [&](std::string_view why) {
      return bad_argument{fmt::format("--allow \"{}\": {}", text, why)};
    };
    const auto parsed = gateway::parse_rule(text);
    if (!parsed) throw wrong(parsed.error());
    const auto& rule = *parsed;
    for (const auto& pattern : rule.patterns) {
      if (rule.for_guests || !rule.conditions.empty() || !pattern.claims.empty())
        throw wrong(
            "a token cannot contain a rule with claims, a condition or guests: pass it to the "
            "gateway's --allow instead");
      rights[pattern.texts.front()] |= rule.rights;
    }
  }
  boost::json::object topics;
  for (const auto& [pattern, bits] : rights) {
    auto& names = topics[pattern].emplace_array();
    for (const auto& [one, name] : gateway::right_names)
      if ((bits & static_cast<unsigned>(one)) != 0) names.emplace_back(name);
  }
  return topics;
}

boost::json::object token_claims(const token_options& options, std::chrono::seconds now) {
  boost::json::object claims;
  if (!options.subject.empty()) claims["sub"] = options.subject;
  if (!options.audience.empty()) claims["aud"] = options.audience;
  if (!options.issuer.empty()) claims["iss"] = options.issuer;
  if (!options.rules.empty()) claims["topics"] = topics_claim(options.rules);
  if (options.ttl != millis{0})
    claims["exp"] = (now + std::chrono::ceil<std::chrono::seconds>(options.ttl)).count();
  for (const auto& text : options.claims) {
    const auto equals = text.find('=');
    if (equals == 0 || equals == text.npos)
      throw bad_argument{fmt::format("--claim \"{}\": write NAME=VALUE, such as name=Ada", text)};
    const auto name = text.substr(0, equals), given = text.substr(equals + 1);
    if (claims.contains(name))
      throw bad_argument{fmt::format("--claim \"{}\": the claim is already set: remove {}", text,
                                     name == "exp" ? "it, or give --ttl 0s" : "one")};
    const auto read = read_json(given, gateway::max_key_depth);
    // An integer beyond 64 bits would lose digits.
    if (read && to_meta_value(*read))
      claims[name] = *read;
    else
      claims[name] = given;
  }
  return claims;
}

std::string signed_token(const token_options& options) {
  if (options.secret_file.empty())
    throw bad_argument{"the secret is missing: give the gateway's file to --jwt-secret-file"};
  const auto loaded = gateway::tokens::load(options.secret_file, {});
  if (const auto* wrong = std::get_if<problem>(&loaded)) throw bad_argument{wrong->message};
  const auto& signer = *std::get<0>(loaded);
  const auto now =
      std::chrono::floor<std::chrono::seconds>(std::chrono::system_clock::now().time_since_epoch());
  const auto claims = token_claims(options, now);
  auto token = signer.sign(boost::json::serialize(claims));
  // The claim nbf may be in the future on purpose.
  if (const auto checked = signer.check(token, now); !claims.contains("nbf"))
    if (const auto* why = std::get_if<std::string>(&checked))
      throw bad_argument{"a gateway would reject this token: " + *why};
  if (!signer.warning().empty()) fmt::print(stderr, "rollcall token: {}\n", signer.warning());
  if (!claims.contains("topics"))
    fmt::print(stderr, "rollcall token: this token has only the permissions that the gateway's "
                       "rules give it: add others with --allow\n");
  return token;
}

} // namespace

int run_token(const std::vector<std::string>& args) try {
  if (std::ranges::any_of(
          args, [](const auto& x) { return x == "--explain" || x.starts_with("--explain="); }))
    return run_explain(args);
  token_options options;
  option_reader reader;
  reader.add<token_options>(token_table, options);
  auto why = reader.read_arguments(args);
  if (options.help) {
    fmt::print(
        "Usage: rollcall token --jwt-secret-file FILE [options]\n"
        "       rollcall token --explain TOKEN [options of the gateway]\n"
        "Prints a JSON Web Token (HS256) that a gateway with the same secret accepts.\n"
        "With --explain, it prints what a token, or claims in JSON, may do at that gateway.\n{}\n"
        "The secret may also come from ROLLCALL_JWT_SECRET_FILE or ROLLCALL_JWT_SECRET.\n",
        reader.help());
    return exit_ok;
  }
  // A gateway's other variables, such as ROLLCALL_ALLOW, must not end up in a token.
  auto variables = settings_in_environment();
  std::erase_if(variables, [](const auto& x) { return !x.starts_with("ROLLCALL_JWT_SECRET"); });
  if (why.empty()) why = reader.read_environment(variables);
  if (!why.empty()) throw bad_argument{why};
  fmt::print("{}\n", signed_token(options));
  return exit_ok;
} catch (const bad_argument& wrong) {
  const auto end = bad_arguments("rollcall token", wrong.what());
  fmt::print(stderr, "{}\n", end.text);
  return end.code;
}

} // namespace rollcall::tool
