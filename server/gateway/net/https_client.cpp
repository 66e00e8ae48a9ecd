#include "gateway/net/https_client.hpp"

#include "base/address.hpp"
#include "base/platform.hpp"
#include "base/user_file.hpp"
#include "gateway/net/loop_timer.hpp"

#include <boost/asio/ssl/context.hpp>
#include <boost/asio/ssl/stream.hpp>
#include <boost/asio/write.hpp>
#include <boost/beast/core/flat_buffer.hpp>
#include <boost/beast/http/parser.hpp>
#include <boost/beast/http/read.hpp>
#include <boost/beast/http/string_body.hpp>

#include <cerrno>
#include <chrono>
#include <future>
#include <new>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>
#include <optional>
#include <thread>
#include <utility>

namespace rollcall::gateway {

/// Looks up a host in a thread that nobody waits for, because getaddrinfo cannot be interrupted. A
/// lookup that outlasts its request serves the next one, so at most one runs.
class host_lookup {
public:
  using addresses = boost::asio::ip::tcp::resolver::results_type;

  /// Returns nothing while the lookup runs. Throws std::runtime_error if it has failed.
  std::optional<addresses> poll(const https_url& url) {
    if (!result_.valid()) {
      std::packaged_task<addresses()> task{[url] {
        boost::asio::io_context io{1};
        boost::asio::ip::tcp::resolver names{io};
        boost::system::error_code error;
        auto found = names.resolve(url.host, std::to_string(url.port),
                                   boost::asio::ip::resolver_base::numeric_service, error);
        if (error) throw std::runtime_error{error.message()};
        return found;
      }};
      auto result = task.get_future();
      std::thread{std::move(task)}.detach();
      result_ = std::move(result);
    }
    if (result_.wait_for(std::chrono::seconds{0}) != std::future_status::ready) return std::nullopt;
    return result_.get();
  }

private:
  std::future<addresses> result_;
};

namespace {

/// The start of a gateway waits for its first request.
constexpr std::chrono::seconds https_get_timeout{5};
/// An address that drops packets, as IPv6 does in some networks, must leave time for the next one.
constexpr std::chrono::milliseconds https_connect_timeout{1500};
/// Adds little to a request over TLS.
constexpr std::chrono::milliseconds lookup_poll_interval{5};
constexpr std::size_t max_ca_file_bytes = std::size_t{4} * 1024 * 1024; // Debian's has 0.2 MiB
constexpr std::uint32_t max_response_header_bytes = 64 * 1024;          // CDNs add many cookies

/// One request. Its pending operations own it.
class https_exchange : public std::enable_shared_from_this<https_exchange> {
public:
  https_exchange(boost::asio::io_context& io, https_url url,
                 std::shared_ptr<boost::asio::ssl::context> tls,
                 std::shared_ptr<host_lookup> lookup,
                 std::function<void(https_client::result)> done)
      : url_(std::move(url)),
        tls_(std::move(tls)),
        done_(std::move(done)),
        lookup_(std::move(lookup)),
        stream_(io, *tls_),
        deadline_(io),
        connect_deadline_(io) {}

  void start() {
    deadline_.expires_after(https_get_timeout);
    deadline_.async_wait([self = shared_from_this()](error_code error) {
      if (!error)
        self->fail(std::string{self->lookup_ ? "DNS" : "the provider"}
                       + " did not respond within five seconds",
                   true);
    });
    await_addresses();
  }

private:
  using error_code = boost::system::error_code;
  using response_parser = boost::beast::http::response_parser<boost::beast::http::string_body>;

  void await_addresses() {
    std::optional<host_lookup::addresses> found;
    try {
      found = lookup_->poll(url_);
    } catch (const std::runtime_error& error) {
      return fail(std::string{"cannot look up the host: "} + error.what(), true);
    }
    if (found) {
      lookup_.reset();
      next_address_ = found->begin();
      return connect({});
    }
    connect_deadline_.expires_after(lookup_poll_interval);
    connect_deadline_.async_wait([self = shared_from_this()](error_code) {
      if (self->done_) self->await_addresses();
    });
  }

  bool has_more_addresses() const { return next_address_ != host_lookup::addresses::iterator{}; }

  void connect(error_code error) {
    auto& socket = stream_.next_layer();
    while (done_ && has_more_addresses()) {
      const auto endpoint = (next_address_++)->endpoint();
      socket.close(error);
      // Asio's own sockets would be inherited by children of the process.
      auto opened = platform::open_socket(endpoint.protocol().family(), 0);
      if (opened)
        socket.assign(endpoint.protocol(), opened.get(), error);
      else
        error.assign(errno, boost::system::system_category());
      if (error) continue;
      opened.release();
      if (has_more_addresses()) limit_connect();
      return socket.async_connect(endpoint, [self = shared_from_this()](error_code failed) {
        self->connect_deadline_.expires_at(loop_timer::time_point::max());
        if (failed) return self->connect(failed);
        self->handshake();
      });
    }
    fail("cannot connect: " + error.message(), true);
  }

  void limit_connect() {
    connect_deadline_.expires_after(https_connect_timeout);
    connect_deadline_.async_wait([self = shared_from_this()](error_code error) {
      if (self->connect_deadline_.expiry() <= loop_timer::clock_type::now())
        self->stream_.next_layer().cancel(error);
    });
  }

  void handshake() {
    auto* ssl = stream_.native_handle();
    const auto* host = url_.host.c_str();
    SSL_set_hostflags(ssl, X509_CHECK_FLAG_NO_PARTIAL_WILDCARDS);
    const bool named =
        is_numeric(url_.host)
            ? X509_VERIFY_PARAM_set1_ip_asc(SSL_get0_param(ssl), host) == 1
            : SSL_set1_host(ssl, host) == 1 && SSL_set_tlsext_host_name(ssl, url_.host.data()) == 1;
    if (!named) return fail("TLS does not accept this host name: check the URL", false);
    stream_.async_handshake(
        boost::asio::ssl::stream_base::client,
        [self = shared_from_this()](error_code error) { self->on_handshake(error); });
  }

  void on_handshake(error_code error) {
    if (const auto verdict = SSL_get_verify_result(stream_.native_handle()); verdict != X509_V_OK)
      return fail(std::string{"the provider's certificate is not trusted ("}
                      + X509_verify_cert_error_string(verdict)
                      + "): check the host name, and install ca-certificates or give --jwt-ca-file",
                  false);
    if (error && error.category() == boost::asio::error::get_ssl_category())
      return fail("the TLS handshake failed (" + error.message() + "): check the host and port",
                  false);
    if (error) return fail("the TLS handshake was interrupted: " + error.message(), true);
    request_ = "GET " + url_.target + " HTTP/1.1\r\nHost: " + url_.authority
               + "\r\nAccept: application/json, application/jwk-set+json\r\n"
                 "Accept-Encoding: identity\r\nUser-Agent: rollcall\r\nConnection: close\r\n\r\n";
    boost::asio::async_write(
        stream_, boost::asio::buffer(request_),
        [self = shared_from_this()](error_code failed, std::size_t) { self->read(failed); });
  }

  /// Reads in steps, because Beast 1.81 misses `body_limit` when it parses header and body at once.
  void read(error_code error) {
    namespace http = boost::beast::http;
    if (error == http::error::body_limit || error == http::error::header_limit
        || error == http::error::buffer_overflow)
      return fail("the response is too large for a key set: check the URL", false);
    // A body without a length ends with the connection. If it is cut, its JSON is invalid.
    if (error == boost::asio::ssl::error::stream_truncated && parser_->is_header_done()
        && parser_->need_eof())
      parser_->put_eof(error);
    if (error) return fail("cannot read the response: " + error.message(), true);
    if (parser_->is_done()) {
      auto& message = parser_->get();
      const auto header = [&](http::field name) { return std::string{message[name]}; };
      if (message.result_int() >= 200)
        return finish(https_response{message.result_int(), header(http::field::location),
                                     std::move(message.body()), header(http::field::retry_after),
                                     header(http::field::date)});
      parser_ = std::make_unique<response_parser>(); // it was an interim response, such as 103
    }
    if (!parser_->got_some()) {
      parser_->header_limit(max_response_header_bytes);
      parser_->body_limit(max_key_set_bytes);
    }
    http::async_read_some(
        stream_, buffer_, *parser_,
        [self = shared_from_this()](error_code failed, std::size_t) { self->read(failed); });
  }

  void fail(std::string why, bool temporary) {
    finish(std::unexpected{fetch_failure{std::move(why), temporary}});
  }

  /// Only the first result counts: it cancels the other operations, which then fail.
  void finish(https_client::result result) {
    const auto done = std::exchange(done_, nullptr);
    if (!done) return;
    error_code ignored;
    deadline_.cancel();
    stream_.next_layer().close(ignored);
    ERR_clear_error();
    done(std::move(result));
  }

  https_url url_;
  std::shared_ptr<boost::asio::ssl::context> tls_;
  std::function<void(https_client::result)> done_;
  std::shared_ptr<host_lookup> lookup_;           ///< null once the addresses are known
  host_lookup::addresses::iterator next_address_; ///< it keeps the results alive
  boost::asio::ssl::stream<tcp_socket> stream_;
  loop_timer deadline_, connect_deadline_;
  std::string request_;
  /// Only this limits a trailer, and Beast throws at a field that has 64 KiB.
  boost::beast::flat_buffer buffer_{max_response_header_bytes};
  std::unique_ptr<response_parser> parser_ = std::make_unique<response_parser>();
};

/// Returns what is wrong with the file.
std::string trust_ca_file(boost::asio::ssl::context& tls, const std::string& path) {
  const auto file = read_user_file(path, max_ca_file_bytes);
  if (!file) return "cannot read it: " + file.error();
  const auto pem = checked_pem(*file);
  if (!pem) return "it " + pem.error();
  // Asio's own function stops at a damaged block without an error, and so loses the CAs after it.
  const std::unique_ptr<BIO, decltype(&BIO_free_all)> in{
      BIO_new_mem_buf(pem->data(), static_cast<int>(pem->size())), BIO_free_all};
  if (!in) throw std::bad_alloc{};
  const auto no_passphrase = [](char*, int, int, void*) { return -1; }; // else OpenSSL prompts
  bool has_any = false;
  while (auto* ca = PEM_read_bio_X509(in.get(), nullptr, no_passphrase, nullptr)) {
    has_any |= X509_STORE_add_cert(SSL_CTX_get_cert_store(tls.native_handle()), ca) == 1;
    X509_free(ca);
  }
  const auto error = ERR_peek_last_error(); // The end of the file is an error, too.
  ERR_clear_error();
  if (ERR_GET_LIB(error) != ERR_LIB_PEM || ERR_GET_REASON(error) != PEM_R_NO_START_LINE)
    return "it " + damaged_pem_block(*pem, BIO_ctrl_pending(in.get()));
  if (has_any) return {};
  return "it holds no certificate: give the CA's certificate in PEM form";
}

} // namespace

std::expected<https_client, std::string> https_client::make(https_url url,
                                                            const std::string& ca_file) {
  using ssl_context = boost::asio::ssl::context;
  https_client client;
  client.url_ = std::move(url);
  client.lookup_ = std::make_shared<host_lookup>();
  client.tls_ = std::make_shared<ssl_context>(ssl_context::tls_client);
  auto* native = client.tls_->native_handle();
  SSL_CTX_set_min_proto_version(native, TLS1_2_VERSION);
  SSL_CTX_set_verify(native, SSL_VERIFY_PEER, nullptr);
  // A CA that is trusted need not be a root.
  X509_VERIFY_PARAM_set_flags(SSL_CTX_get0_param(native), X509_V_FLAG_PARTIAL_CHAIN);
  if (ca_file.empty())
    SSL_CTX_set_default_verify_paths(native);
  else if (auto why = trust_ca_file(*client.tls_, ca_file); !why.empty())
    return std::unexpected{std::move(why)};
  return client;
}

void https_client::get(boost::asio::io_context& io, std::function<void(result)> done) const {
  std::make_shared<https_exchange>(io, url_, tls_, lookup_, std::move(done))->start();
}

https_client::result https_client::get_and_wait() const {
  result response;
  boost::asio::io_context io{1};
  get(io, [&](result x) { response = std::move(x); });
  io.run();
  return response;
}

} // namespace rollcall::gateway
