// Gets one fixed URL over HTTPS. It verifies the server's certificate and name, and uses neither
// redirects nor proxies.
//
// Thread-safety: the thread of the event loop only.
#pragma once

#include "gateway/auth/key_url.hpp"

#include <boost/asio/io_context.hpp>

#include <expected>
#include <functional>
#include <memory>
#include <string>

namespace boost::asio::ssl {
class context;
} // namespace boost::asio::ssl

namespace rollcall::gateway {

class host_lookup;

class https_client {
public:
  using result = std::expected<https_response, fetch_failure>;

  /// `ca_file`: the CAs to trust, in PEM; empty: the system's. Returns what is wrong with the file.
  static std::expected<https_client, std::string> make(https_url, const std::string& ca_file);

  /// Calls `done` once, within five seconds, unless the event loop stops before.
  void get(boost::asio::io_context&, std::function<void(result)> done) const;
  /// The same on an event loop of its own.
  result get_and_wait() const;

private:
  https_url url_;
  std::shared_ptr<boost::asio::ssl::context> tls_;
  std::shared_ptr<host_lookup> lookup_;
};

} // namespace rollcall::gateway
