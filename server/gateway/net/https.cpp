#include "gateway/net/https.hpp"

#include "host/host.hpp"

#include <openssl/err.h>

namespace rollcall::gateway {

namespace ssl = boost::asio::ssl;

std::expected<https, std::string> load_https(const std::string& certificate, const std::string& key,
                                             const std::string& passphrase) {
  std::expected<https, std::string> x;
  try {
    x->context = std::make_shared<ssl::context>(ssl::context::tls_server);
    x->context->set_options(ssl::context::default_workarounds | ssl::context::no_tlsv1
                            | ssl::context::no_tlsv1_1);
    SSL_CTX_set_options(x->context->native_handle(), SSL_OP_NO_RENEGOTIATION); // see tls_writer
    if (auto used =
            hosting::use_certificate(x->context->native_handle(), certificate, key, passphrase)) {
      used->what = "--http-cert \"" + certificate + "\"";
      x->lifetime = std::move(*used);
    } else {
      x = std::unexpected{"--http-cert, --http-key: " + used.error()};
    }
  } catch (const boost::system::system_error& why) {
    x = std::unexpected{std::string{"no TLS for --http: "} + why.what()};
  }
  ERR_clear_error();
  return x;
}

} // namespace rollcall::gateway
