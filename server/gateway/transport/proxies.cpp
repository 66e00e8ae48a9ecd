#include "gateway/transport/proxies.hpp"

#include "base/text.hpp"

#include <boost/asio/ip/address.hpp>

#include <algorithm>
#include <optional>

namespace rollcall::gateway {

namespace ip = boost::asio::ip;

namespace {

/// A socket for both versions of IP shows IPv4 addresses as ::ffff:10.0.0.1.
ip::address plain(const ip::address& x) {
  if (x.is_v6() && x.to_v6().is_v4_mapped()) return ip::make_address_v4(ip::v4_mapped, x.to_v6());
  return x;
}

/// Reads ADDRESS, ADDRESS:PORT or [ADDRESS]:PORT.
std::optional<ip::address> read_address(std::string_view x) {
  x = trim(x, " \t");
  if (x.empty()) return std::nullopt;
  if (x.front() == '[')
    x = x.substr(1, x.find(']') - 1);
  else if (std::count(x.begin(), x.end(), ':') == 1)
    x = x.substr(0, x.find(':'));
  boost::system::error_code error;
  const auto result = ip::make_address(std::string{x}, error);
  return error ? std::nullopt : std::optional{plain(result)};
}

template <class Network>
bool contains(const Network& all, const Network& one) {
  return one == all.canonical() || one.is_subnet_of(all);
}

std::optional<std::variant<ip::network_v4, ip::network_v6>> read_network(std::string_view text) {
  std::string x{text};
  if (!x.contains('/')) x += !x.contains(':') ? "/32" : "/128";
  boost::system::error_code error;
  if (!x.contains(':')) {
    auto result = ip::make_network_v4(x, error);
    if (!error) return result;
  } else {
    auto result = ip::make_network_v6(x, error);
    if (!error) return result;
  }
  return std::nullopt;
}

} // namespace

trusted_proxies::trusted_proxies(const std::vector<std::string>& all) {
  for (const auto& x : all)
    if (auto one = read_network(x)) networks_.push_back(*one);
}

std::string trusted_proxies::problem_of(std::string_view x) {
  return read_network(x) ? "" : "give the address of a proxy, or a network such as 10.0.0.0/8";
}

bool trusted_proxies::trusts(const ip::address& x) const {
  return std::any_of(networks_.begin(), networks_.end(), [&](const network& n) {
    if (const auto* v4 = std::get_if<ip::network_v4>(&n))
      return x.is_v4() && contains(*v4, ip::network_v4{x.to_v4(), 32});
    return x.is_v6() && contains(std::get<ip::network_v6>(n), ip::network_v6{x.to_v6(), 128});
  });
}

bool trusted_proxies::includes(const std::string& remote) const {
  const auto address = read_address(remote);
  return address && trusts(*address);
}

std::string trusted_proxies::client(const std::string& remote, std::string_view forwarded) const {
  auto seen = read_address(remote);
  if (!seen) return remote;
  while (!forwarded.empty() && trusts(*seen)) {
    const auto comma = forwarded.rfind(',');
    const auto next = read_address(forwarded.substr(comma == forwarded.npos ? 0 : comma + 1));
    if (!next) break;
    seen = next;
    forwarded = forwarded.substr(0, comma == forwarded.npos ? 0 : comma);
  }
  return seen->to_string();
}

} // namespace rollcall::gateway
