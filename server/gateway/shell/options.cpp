#include "gateway/shell/options.hpp"

#include "base/address.hpp"
#include "gateway/auth/claims.hpp"
#include "gateway/auth/key_url.hpp"
#include "gateway/auth/mistakes.hpp"
#include "gateway/auth/origin.hpp"
#include "gateway/auth/rights.hpp"
#include "gateway/auth/rules.hpp"
#include "gateway/auth/sender.hpp"
#include "gateway/transport/proxies.hpp"

#include <chrono>
#include <string>

namespace rollcall::gateway {

namespace {

/// Returns what is wrong with the options for tokens, rules and senders; empty if nothing.
std::string check_access_options(const gateway_options& o) {
  const std::pair<const char*, bool> need_tokens[] = {
      {"--jwt-audience", !o.jwt_audiences.empty()},
      {"--jwt-issuer", !o.jwt_issuers.empty()},
      {"--allow", !o.allow.empty()},
      {"--meta-claim", !o.meta_claims.empty() && !o.authorize}};
  for (const auto& [name, given] : need_tokens)
    if (given && !verifies_tokens(o))
      return std::string{name}
             + " needs tokens: give --jwt-secret-file, --jwt-key-file or --jwt-key-url, too";
  return check_access_values(o);
}

} // namespace

std::string check_access_values(const gateway_options& o) {
  if (o.jwt_key_file.starts_with("https://") || o.jwt_key_file.starts_with("http://"))
    return "--jwt-key-file must name a file: for a URL, use --jwt-key-url";
  if (!o.jwt_ca_file.empty() && o.jwt_key_url.empty())
    return "--jwt-ca-file is only used for --jwt-key-url: give both or none";
  if (const auto url = parse_https_url(o.jwt_key_url); !o.jwt_key_url.empty() && !url)
    return "--jwt-key-url: " + url.error(); // the URL may have a password
  if (!o.allow.empty() && o.authorize)
    return "`allow` has no effect with `authorize`, which returns the permissions itself: remove one";
  if (const auto rules = access_rules::parse(o.allow); !rules) return rules.error();
  for (const auto& name : o.backend_events)
    if (const auto why = check_backend_event(name); !why.empty())
      return "--backend-event \"" + name + "\": " + std::string{why};
  if (!o.reader_events.empty() && !o.events)
    return "`reader_events` has no effect without the handler `events`: set both or none";
  for (const std::string_view name : o.reader_events)
    if (name.empty() || name.substr(0, name.size() - 1).contains('*'))
      return "`reader_events` \"" + std::string{name}
             + "\": give the name of an event, with a star only as its last character";
  for (const auto& [option, values] : {std::pair{"--jwt-issuer", &o.jwt_issuers},
                                       std::pair{"--jwt-audience", &o.jwt_audiences}})
    for (const auto& value : *values) {
      if (value.empty()) return std::string{option} + " must not be empty";
      if (const auto why = value_mistake(value); !why.empty())
        return option + (" \"" + value + "\": ").append(why);
    }
  if (!o.jwt_key_url.empty() && o.jwt_issuers.empty() && o.jwt_audiences.empty())
    return "--jwt-key-url alone would accept the provider's tokens for other applications: add "
           "--jwt-audience with the aud claim of your tokens, or --jwt-issuer with their iss claim";
  return check_meta_claims(o.meta_claims);
}

problem validate(const gateway_options& o) {
  const auto bad = [](std::string text) { return problem{errc::bad_option, std::move(text)}; };
  const auto parsed = parse_address(o.http, port_zero::allowed);
  if (!parsed) return parsed.error();
  if (o.http_cert.empty() != o.http_key.empty())
    return bad("--http-cert and --http-key go together: give both or none");
  const bool is_local = is_loopback(parsed->host);
  if (!is_local && o.http_cert.empty() && !o.insecure_http)
    return {errc::not_loopback,
            "plain HTTP is for loopback only: give --http-cert and --http-key, let a proxy do "
            "TLS, or allow it with --insecure-http"};
  const char* exposed_by = !is_local                    ? "a non-loopback --http address"
                           : !o.trusted_proxies.empty() ? "--trusted-proxy"
                           : o.insecure_http            ? "--insecure-http"
                                                        : nullptr;
  if (exposed_by != nullptr && !verifies_tokens(o) && !o.authorize && !o.no_tokens)
    return {is_local ? errc::bad_option : errc::not_loopback,
            std::string{exposed_by}
                + " needs tokens: add --jwt-secret-file, --jwt-key-file or --jwt-key-url, or give "
                  "every client all permissions with --no-tokens (no_tokens in C++)"};
  if (o.no_tokens && verifies_tokens(o))
    return bad("this gateway has keys for tokens: remove --no-tokens");
  if (auto why = check_access_options(o); !why.empty()) return bad(std::move(why));
  if (o.max_connections == 0 || o.client.max_channels == 0 || o.max_listed == 0)
    return bad("--max-connections, --max-channels and --max-listed must be at least 1");
  if (o.max_message_bytes < 1024 || o.max_message_bytes > 16 * 1024 * 1024)
    return bad("--max-message-bytes must be between 1024 and 16777216");
  if (o.max_header_bytes < 1024 || o.max_body_bytes < 1024)
    return bad("max_header_bytes and max_body_bytes must be at least 1024");
  const struct {
    const char* name;
    millis time, least;
  } times[] = {{"--handshake-timeout", o.handshake_timeout, millis{1}},
               {"--idle-timeout", o.idle_timeout, millis{1}},
               {"--send-timeout", o.send_timeout, millis{0}},
               {"--leave-grace", o.leave_grace, millis{0}},
               {"poll_window", o.poll_window, millis{1}},
               {"answer_timeout", o.answer_timeout, millis{0}},
               {"fetch_timeout", o.fetch_timeout, millis{0}}};
  for (const auto& x : times)
    if (x.time < x.least || x.time > std::chrono::hours{24 * 366})
      return bad(std::string{x.name} + " must be between " + std::to_string(x.least.count())
                 + " ms and a year");
  if (o.window.least > o.window.most || o.window.least < millis{0} || o.window.settle < millis{0})
    return bad("window: `least` must not exceed `most`, and no duration may be negative");
  if (!(o.client.join_rate > 0) || !(o.client.update_rate > 0) || !(o.message_rate > 0))
    return bad("--join-rate, --update-rate and --message-rate must be greater than 0");
  for (const auto& x : o.origins)
    if (const auto why = origin_problem(x); !why.empty())
      return bad("--origin \"" + x + "\": " + why);
  for (const auto& x : o.trusted_proxies)
    if (const auto why = trusted_proxies::problem_of(x); !why.empty())
      return bad("--trusted-proxy \"" + x + "\": " + why);
  return {};
}

} // namespace rollcall::gateway
