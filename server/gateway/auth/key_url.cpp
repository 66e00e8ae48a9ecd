#include "gateway/auth/key_url.hpp"

#include "gateway/auth/json_web_key.hpp"

#include <algorithm>
#include <cctype>
#include <charconv>
#include <ctime>
#include <iomanip>
#include <optional>
#include <sstream>

namespace rollcall::gateway {

namespace {

constexpr std::size_t max_url_bytes = 2048; // the usual limit of servers and proxies

bool is_url_text(std::string_view text) {
  return text.size() <= max_url_bytes
         && std::all_of(text.begin(), text.end(), [](char c) { return c > ' ' && c < 0x7f; });
}

bool is_url_host(std::string_view host, bool in_brackets) {
  return !host.empty() && host.size() <= 253
         && std::all_of(host.begin(), host.end(), [&](unsigned char c) {
              return in_brackets ? std::isxdigit(c) != 0 || c == ':' || c == '.'
                                 : std::isalnum(c) != 0 || c == '-' || c == '.' || c == '_';
            });
}

std::optional<std::time_t> read_http_date(const std::string& text) {
  std::istringstream in{text};
  in.imbue(std::locale::classic());
  std::tm parts{};
  if (!(in >> std::get_time(&parts, "%a, %d %b %Y %H:%M:%S GMT"))) return std::nullopt;
  return ::timegm(&parts);
}

/// The header has seconds or a date. A date is compared with the provider's own clock.
std::chrono::seconds read_retry_after(const https_response& response) {
  const auto& text = response.retry_after;
  std::int64_t seconds = 0;
  if (const auto then = read_http_date(text), now = read_http_date(response.date); then && now)
    seconds = *then - *now;
  else
    std::from_chars(text.data(), text.data() + text.size(), seconds);
  return std::chrono::seconds{std::max<std::int64_t>(seconds, 0)};
}

} // namespace

std::expected<https_url, std::string> parse_https_url(std::string_view text) {
  constexpr std::string_view scheme = "https://";
  if (!is_url_text(text))
    return std::unexpected{
        "the URL must be at most 2048 characters long, and spaces and non-ASCII characters must "
        "be percent-encoded"};
  if (!text.starts_with(scheme))
    return std::unexpected{
        "the URL must start with https://, since anyone on the path could replace the keys "
        "otherwise: use HTTPS, or give a file to --jwt-key-file"};
  text.remove_prefix(scheme.size());
  text = text.substr(0, text.find('#'));
  const auto authority = text.substr(0, text.find_first_of("/?"));
  if (authority.contains('@'))
    return std::unexpected{"a user or password in the URL is not supported: remove it"};
  const bool in_brackets = authority.starts_with('[');
  const auto host_end = authority.find(in_brackets ? ']' : ':');
  const auto host = in_brackets ? authority.substr(1, host_end - 1) : authority.substr(0, host_end);
  if (!is_url_host(host, in_brackets) || (in_brackets && host_end == authority.npos))
    return std::unexpected{
        "the URL has no valid host: write it like https://example.org/.well-known/jwks.json"};
  https_url url{std::string{host}, 443, std::string{authority},
                std::string{text.substr(authority.size())}};
  if (!url.target.starts_with('/')) url.target.insert(0, 1, '/');
  const auto port = authority.substr(host.size() + (in_brackets ? 2 : 0));
  if (port.empty()) return url;
  const auto* end = port.data() + port.size();
  const auto read = std::from_chars(port.data() + 1, end, url.port);
  if (port.front() != ':' || read.ec != std::errc{} || read.ptr != end || url.port == 0)
    return std::unexpected{"the port must be a number from 1 to 65535"};
  return url;
}

std::expected<signing_keys, fetch_failure> read_key_response(const https_response& response) {
  const auto status = response.status;
  if (status >= 300 && status < 400) {
    const bool can_show = !response.location.empty() && is_url_text(response.location);
    return std::unexpected{
        fetch_failure{"the provider redirects" + (can_show ? " to " + response.location : "")
                      + ", and the gateway does not follow redirects: give the final URL"}};
  }
  if (status != 200) {
    const bool temporary = status >= 500 || status == 408 || status == 429;
    return std::unexpected{fetch_failure{"the provider returned status " + std::to_string(status)
                                             + (temporary ? "" : ": check the URL"),
                                         temporary, false, read_retry_after(response)}};
  }
  signing_keys keys;
  auto why = keys.add_published_keys(response.body);
  if (why.empty()) return keys;
  const auto set = read_json_web_keys(response.body);
  return std::unexpected{
      fetch_failure{std::move(why), false, set && set->is_set && !keys.has_public_keys()}};
}

} // namespace rollcall::gateway
