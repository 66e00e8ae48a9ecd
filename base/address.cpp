#include "base/address.hpp"

#include <algorithm>
#include <array>
#include <charconv>
#include <optional>

namespace rollcall {

namespace {

constexpr std::size_t max_host_bytes = 255;

template <class Number>
std::optional<Number> parse_decimal(std::string_view text, std::size_t max_digits) noexcept {
  Number value = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), value);
  if (text.size() > max_digits || error != std::errc{} || end != text.data() + text.size())
    return {};
  return value;
}

auto parse_port(std::string_view text) noexcept { return parse_decimal<std::uint16_t>(text, 5); }

problem refuse(std::string_view text, std::string_view why) {
  std::string shown{text.substr(0, 64)};
  std::replace_if(
      shown.begin(), shown.end(), [](unsigned char c) { return c < 0x20 || c > 0x7e; }, '?');
  // The examples keep the user's port, if the text is one or ends with one.
  const auto colon = text.rfind(':');
  const auto given = parse_port(colon == std::string_view::npos ? text : text.substr(colon + 1));
  const bool is_part_of_ipv6 = text.find(':') != colon;
  const auto port = given && *given != 0 && !is_part_of_ipv6 ? std::to_string(*given) : "4369";
  return {errc::bad_address, "\"" + shown + "\" is not an address: " + std::string{why}
                                 + "; write HOST:PORT, as in 127.0.0.1:" + port
                                 + " or [::1]:" + port};
}

char lower(char c) noexcept {
  return c >= 'A' && c <= 'Z' ? static_cast<char>(c + ('a' - 'A')) : c;
}

bool host_char(char c) noexcept {
  return (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9') || c == '.' || c == '-' || c == '_';
}

bool ipv6_char(char c) noexcept {
  // '%' begins the zone, as in fe80::1%eth0
  return host_char(lower(c)) || c == ':' || c == '%';
}

/// Reads exactly four numbers separated by dots. Unlike `inet_pton`, it accepts leading zeros.
std::optional<std::array<std::uint8_t, 4>> parse_ipv4(std::string_view text) noexcept {
  if (std::count(text.begin(), text.end(), '.') != 3) return {};
  std::array<std::uint8_t, 4> result{};
  for (auto& byte : result) {
    const auto end = text.find('.');
    const auto number = parse_decimal<std::uint8_t>(text.substr(0, end), 3);
    if (!number) return {};
    byte = *number;
    if (end != std::string_view::npos) text.remove_prefix(end + 1);
  }
  return result;
}

bool only(std::string_view text, std::string_view allowed) noexcept {
  return text.find_first_not_of(allowed) == std::string_view::npos;
}

} // namespace

std::string to_string(const address& x) {
  if (x.empty()) return {};
  const bool v6 = x.host.find(':') != std::string::npos;
  return (v6 ? "[" + x.host + "]" : x.host) + ":" + std::to_string(x.port);
}

std::expected<address, problem> parse_address(std::string_view text, port_zero zero) {
  auto fail = [&](std::string_view why) { return std::unexpected{refuse(text, why)}; };
  if (text.find_first_of(", ") != std::string_view::npos) return fail("name one address only");
  if (text.empty()) return fail("it is empty");
  if (only(text, "0123456789")) return fail("the host is missing");
  if (text.find("://") != std::string_view::npos) return fail("it must not have a scheme");
  std::string_view host;
  std::string_view port;
  const bool brackets = !text.empty() && text.front() == '[';
  if (brackets) {
    const auto end = text.find(']');
    if (end == std::string_view::npos) return fail("the bracket is not closed");
    host = text.substr(1, end - 1);
    port = text.substr(end + 1);
    if (port.empty() || port.front() != ':') return fail("the port is missing");
    port.remove_prefix(1);
    if (host.find(':') == std::string_view::npos && !parse_ipv4(host))
      return fail("brackets are for IP addresses only");
  } else {
    const auto colon = text.find(':');
    if (colon == std::string_view::npos) return fail("the port is missing");
    if (text.find(':', colon + 1) != std::string_view::npos)
      return fail("an IPv6 address needs brackets");
    host = text.substr(0, colon);
    port = text.substr(colon + 1);
  }
  if (host.empty()) return fail("the host is missing");
  if (port.empty()) return fail("the port is missing");
  if (host.size() > max_host_bytes) return fail("the host is longer than 255 bytes");
  address result{std::string{host}};
  // A zone is the name of an interface, in which case matters.
  for (std::size_t i = 0; i < host.size() && host[i] != '%'; ++i) result.host[i] = lower(host[i]);
  if (!std::all_of(result.host.begin(), result.host.end(), brackets ? ipv6_char : host_char))
    return fail("the host contains characters that are not allowed in host names");
  const auto number = parse_port(port);
  if (!number || (*number == 0 && zero == port_zero::refused))
    return fail("the port must be a number from 1 to 65535");
  result.port = *number;
  return result;
}

bool is_loopback(std::string_view host) noexcept {
  if (host == "localhost" || host == "::1" || host == "0:0:0:0:0:0:0:1") return true;
  constexpr std::string_view mapped = "::ffff:";
  if (host.substr(0, mapped.size()) == mapped) host.remove_prefix(mapped.size());
  const auto v4 = parse_ipv4(host);
  return v4 && (*v4)[0] == 127;
}

bool is_numeric(std::string_view host) noexcept {
  return host.find(':') != std::string_view::npos || parse_ipv4(host).has_value();
}

bool is_any(std::string_view host) noexcept {
  if (const auto v4 = parse_ipv4(host)) return *v4 == std::array<std::uint8_t, 4>{};
  return host.find(':') != std::string_view::npos && only(host, "0:");
}

} // namespace rollcall
