// The certificate and the key of HTTPS.
//
// Thread-safety: values.
#pragma once

#include "base/tls_lifetime.hpp"

#include <boost/asio/ssl/context.hpp>

#include <expected>
#include <memory>
#include <optional>
#include <string>

namespace rollcall::gateway {

struct https {
  std::shared_ptr<boost::asio::ssl::context> context; ///< null: plain HTTP
  std::optional<tls_lifetime> lifetime;               ///< of the certificate
};

/// Reads the files. An expired certificate can be used: a browser may accept it, and a gateway that
/// does not start serves nobody.
std::expected<https, std::string> load_https(const std::string& certificate, const std::string& key,
                                             const std::string& passphrase);

} // namespace rollcall::gateway
