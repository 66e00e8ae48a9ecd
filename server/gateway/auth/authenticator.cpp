#include "gateway/auth/authenticator.hpp"

#include "gateway/basics/ban_list.hpp"
#include "gateway/basics/timing.hpp"

#include <utility>

namespace rollcall::gateway {

namespace {

bool shows_no_token(const credentials& who) {
  // Until a user signs in, supabase-js sends its public API key in place of a token.
  const auto api_key = who.parameters.find("apikey");
  return who.token.empty() || who.token == "null" || who.token == "undefined" // from phoenix.js
         || (api_key != who.parameters.end() && who.token == api_key->second);
}

/// Supabase's anon key is a valid token that every visitor has. That a client also sends a token as
/// its `apikey` proves nothing: a backend does so too, and a visitor can omit that parameter.
bool is_public_token(const grant& x) {
  return !x.subject && x.topics.empty() && x.claims.view()["role"].as_string() == "anon";
}

} // namespace

authenticator::authenticator(const gateway_options& options, guard call)
    : options_(options),
      rules_(access_rules::parse(options.allow).value()),
      guard_(std::move(call)) {}

bool authenticator::admits_everybody() const noexcept {
  return !verifies_tokens(options_) && !options_.authorize;
}

bool authenticator::depends_on_provider() const noexcept {
  return published != nullptr && options_.jwt_secret_file.empty() && options_.jwt_key_file.empty()
         && !rules_.guest();
}

admission authenticator::check_token(const credentials& who, std::chrono::seconds now,
                                     std::vector<rule_effect>* effects) const {
  auto result = verifier->check(who.token, now, published, foreign_topics_of(options_));
  if (std::holds_alternative<std::string>(result) && rules_.guest() && shows_no_token(who))
    result = grant{};
  if (auto* rights = std::get_if<grant>(&result)) {
    rights->guest = is_public_token(*rights);
    if (auto why = rules_.apply(*rights, effects, warn); !why.empty()) return why;
  }
  return result;
}

admission authenticator::ask_application(credentials who, const grant& of_token) const {
  who.claims = of_token.claims;
  decision decided;
  if (!guard_([&] { decided = options_.authorize(who); }))
    return awaits_keys{"the application could not decide: try again"};
  auto* rights = std::get_if<grant>(&decided);
  if (rights == nullptr) return std::get<std::string>(std::move(decided));
  const auto user = rights->subject ? rights->subject : of_token.subject;
  if (rights->guest) rights->subject.reset();
  if (!rights->subject && !rights->everything && !rights->guest) {
    rights->subject = of_token.subject;
    rights->guest = of_token.guest;
  }
  rights->hidden.name = rights->subject ? std::nullopt : user;
  // She has no key of her own, so the checks of an HTTP request would not find her bans.
  if (!rights->subject && user && has_ban && has_ban(*user)) return std::string{ban_list::message};
  if (!rights->expires) rights->expires = of_token.expires;
  if (rights->claims.view().size() == 0) rights->claims = of_token.claims;
  return std::move(*rights);
}

admission authenticator::authenticate(const credentials& who, std::chrono::seconds now,
                                      std::vector<rule_effect>* effects) const {
  auto result = verifies_tokens(options_) ? check_token(who, now, effects) : grant::all();
  if (const auto* rights = std::get_if<grant>(&result); rights != nullptr && options_.authorize)
    result = ask_application(who, *rights);
  const bool needs_claims =
      options_.joins || options_.events || !options_.meta_claims.empty() || effects != nullptr;
  if (auto* rights = std::get_if<grant>(&result); rights != nullptr && !needs_claims)
    rights->claims = {}; // each connection would keep them
  return result;
}

admission authenticator::authenticate_socket(const credentials& who, std::chrono::seconds now,
                                             bool* lacks_token) const {
  auto result = authenticate(who, now);
  if (!std::holds_alternative<std::string>(result) || !who.parameters.contains("apikey"))
    return result;
  // A refusal by `authorize` is final.
  if (options_.authorize
      && (!verifies_tokens(options_)
          || std::holds_alternative<grant>(check_token(who, now, nullptr))))
    return result;
  if (lacks_token != nullptr) *lacks_token = true;
  grant none;
  none.expires = now + timing::time_to_show_a_token;
  return none;
}

} // namespace rollcall::gateway
