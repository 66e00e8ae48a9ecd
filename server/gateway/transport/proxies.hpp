// The proxies in front of a gateway, and the address of a client behind them. Pure.
#pragma once

#include <boost/asio/ip/address.hpp>
#include <boost/asio/ip/network_v4.hpp>
#include <boost/asio/ip/network_v6.hpp>

#include <string>
#include <string_view>
#include <variant>
#include <vector>

namespace rollcall::gateway {

class trusted_proxies {
public:
  /// `all`: addresses, or networks such as 10.0.0.0/8. Requires that `problem_of` accepts each.
  explicit trusted_proxies(const std::vector<std::string>& all);

  /// Returns what is wrong with an address or a network; empty if nothing is.
  static std::string problem_of(std::string_view);

  /// Returns the address of the client. `remote`: the other end of the connection. `forwarded`:
  /// X-Forwarded-For, to which each proxy appends the address that it saw. Only what a trusted
  /// proxy has appended is believed: everybody else may send any text.
  std::string client(const std::string& remote, std::string_view forwarded) const;
  /// Returns true if `remote` is the address of a trusted proxy.
  bool includes(const std::string& remote) const;

private:
  using network = std::variant<boost::asio::ip::network_v4, boost::asio::ip::network_v6>;
  bool trusts(const boost::asio::ip::address&) const;

  std::vector<network> networks_;
};

} // namespace rollcall::gateway
