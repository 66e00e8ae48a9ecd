#include "gateway/options.hpp"

#include "cluster/mesh/address.hpp"
#include "gateway/auth/origin.hpp"
#include "gateway/transport/proxies.hpp"

#include <chrono>
#include <string>

namespace rollcall::gateway {

problem validate(const gateway_options& o) {
  const auto bad = [](std::string text) { return problem{errc::bad_option, std::move(text)}; };
  const auto parsed = cluster::parse_address(o.http, cluster::port_zero::allowed);
  if (parsed.problem) return parsed.problem;
  if (o.http_cert.empty() != o.http_key.empty())
    return bad("--http-cert and --http-key go together: give both or none");
  const bool encrypted = !o.http_cert.empty();
  const bool tokens = !o.jwt_secret_file.empty() || !o.jwt_key_file.empty() || o.authorize;
  if (!cluster::is_loopback(parsed.value.host) && !o.insecure_http) {
    if (!encrypted)
      return {errc::not_loopback,
              "plain HTTP is for loopback only: give --http-cert and --http-key, let a proxy do "
              "TLS, or allow it with --insecure-http"};
    if (!tokens)
      return {errc::not_loopback,
              "everybody would be allowed everything: give --jwt-secret-file or --jwt-key-file, "
              "or allow it with --insecure-http"};
  }
  if (!o.jwt_audiences.empty() && o.jwt_secret_file.empty() && o.jwt_key_file.empty())
    return bad("--jwt-audience needs tokens: give --jwt-secret-file or --jwt-key-file, too");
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
