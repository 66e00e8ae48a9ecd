#include "cluster/caf/tls.hpp"

#include "cluster/caf/openssl_use.hpp"
#include "cluster/caf/tls_identity.hpp"
#include "cluster/wire/packet.hpp"

#include <algorithm>
#include <cerrno>
#include <climits>
#include <cstdint>
#include <ctime>
#include <new>
#include <openssl/bio.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/ssl.h>
#include <openssl/x509.h>
#include <openssl/x509_vfy.h>
#include <openssl/x509v3.h>
#include <span>
#include <sys/socket.h>
#include <utility>
#include <vector>

namespace rollcall::cluster {

// -- dates of certificates ----------------------------------------------------

namespace {

tls_lifetime::time time_of(const ASN1_TIME* x) {
  std::tm parts{};
  if (ASN1_TIME_to_tm(x, &parts) != 1) return {};
  return tls_lifetime::time{std::chrono::seconds{::timegm(&parts)}};
}

} // namespace

tls_lifetime lifetime_of(std::string what, const X509* x) {
  return {std::move(what), time_of(X509_get0_notBefore(x)), time_of(X509_get0_notAfter(x))};
}

namespace {

// -- a BIO over a socket -------------------------------------------------------------
// OpenSSL's own BIO uses write(2), which raises SIGPIPE if the peer has closed.

int fd_of(BIO* bio) { return static_cast<int>(reinterpret_cast<std::intptr_t>(BIO_get_data(bio))); }

bool again(int error) { return error == EAGAIN || error == EWOULDBLOCK || error == EINTR; }

int bio_write(BIO* bio, const char* from, int size) {
  BIO_clear_retry_flags(bio);
  const auto n = ::send(fd_of(bio), from, static_cast<std::size_t>(size), MSG_NOSIGNAL);
  if (n < 0 && again(errno)) BIO_set_retry_write(bio);
  return static_cast<int>(n);
}

int bio_read(BIO* bio, char* to, int most) {
  BIO_clear_retry_flags(bio);
  const auto n = ::recv(fd_of(bio), to, static_cast<std::size_t>(most), 0);
  if (n < 0 && again(errno)) BIO_set_retry_read(bio);
  if (n == 0) BIO_set_flags(bio, BIO_FLAGS_IN_EOF);
  return static_cast<int>(n);
}

long bio_control(BIO* bio, int command, long, void*) {
  if (command == BIO_CTRL_FLUSH) return 1;
  if (command == BIO_CTRL_EOF) return BIO_test_flags(bio, BIO_FLAGS_IN_EOF) != 0 ? 1 : 0;
  return 0;
}

BIO_METHOD* socket_bio() {
  static BIO_METHOD* const method = [] {
    auto* x = BIO_meth_new(BIO_get_new_index() | BIO_TYPE_SOURCE_SINK, "rollcall socket");
    BIO_meth_set_write(x, bio_write);
    BIO_meth_set_read(x, bio_read);
    BIO_meth_set_ctrl(x, bio_control);
    BIO_meth_set_create(x, [](BIO* bio) {
      BIO_set_init(bio, 1);
      return 1;
    });
    return x;
  }();
  return method;
}

// -- texts of errors ---------------------------------------------------------

constexpr const char* no_openssl =
    "OpenSSL is not available: the process is exiting, or OpenSSL failed to initialize";

/// Translates the TLS alert of the peer to a text about our certificate.
std::string refused_ours(const char* text, const char* advice) {
  return std::string{"the peer rejected the certificate of this node ("} + text + "): " + advice;
}

std::string describe(unsigned long code) {
  const auto* text = ERR_reason_error_string(code);
  if (text == nullptr) text = "unknown error";
  if (ERR_GET_LIB(code) != ERR_LIB_SSL) return printable(text, 128);
  switch (ERR_GET_REASON(code)) {
  case SSL_R_PEER_DID_NOT_RETURN_A_CERTIFICATE:
    return "the peer has no certificate: give it one that is signed by the cluster's CA";
  case SSL_R_WRONG_VERSION_NUMBER:
  case SSL_R_UNKNOWN_PROTOCOL:
  case SSL_R_HTTP_REQUEST:
  case SSL_R_HTTPS_PROXY_REQUEST:
  case SSL_R_PACKET_LENGTH_TOO_LONG:
  case SSL_R_BAD_PROTOCOL_VERSION_NUMBER:
    return "the peer does not speak TLS: give all nodes the same TLS options";
  case SSL_R_UNEXPECTED_EOF_WHILE_READING:
    return "the peer closed the connection";
  case SSL_R_SSLV3_ALERT_CERTIFICATE_EXPIRED:
    return refused_ours(text, "renew it; if it is still valid, the peer's log says what has expired");
  case SSL_R_SSLV3_ALERT_CERTIFICATE_REVOKED:
    return refused_ours(text, "issue a new certificate");
  case SSL_R_TLSV1_ALERT_UNKNOWN_CA:
  case SSL_R_SSLV3_ALERT_CERTIFICATE_UNKNOWN:
  case SSL_R_SSLV3_ALERT_UNSUPPORTED_CERTIFICATE:
  case SSL_R_SSLV3_ALERT_BAD_CERTIFICATE:
  case SSL_R_TLSV13_ALERT_CERTIFICATE_REQUIRED:
    return refused_ours(text,
                        "check that both nodes trust the same CA and that their clocks are correct");
  default:
    return printable(text, 128);
  }
}

} // namespace

// -- names in certificates
// --------------------------------------------------------------------------

namespace {

constexpr std::size_t max_names = 256;
constexpr std::string_view uri_scheme = "rollcall:";

std::string_view text_in(const ASN1_STRING* x) {
  return {reinterpret_cast<const char*>(ASN1_STRING_get0_data(x)),
          static_cast<std::size_t>(ASN1_STRING_length(x))};
}

/// Returns the common names, DNS names and "rollcall:" URIs.
std::vector<std::string> names_in(X509* x) {
  std::vector<std::string> result;
  const auto add = [&](std::string_view name) {
    if (!name.empty() && result.size() < max_names) result.emplace_back(name);
  };
  auto* subject = X509_get_subject_name(x);
  for (int i = -1; (i = X509_NAME_get_index_by_NID(subject, NID_commonName, i)) >= 0;)
    add(text_in(X509_NAME_ENTRY_get_data(X509_NAME_get_entry(subject, i))));
  auto* others =
      static_cast<GENERAL_NAMES*>(X509_get_ext_d2i(x, NID_subject_alt_name, nullptr, nullptr));
  for (int i = 0; i < sk_GENERAL_NAME_num(others); ++i) {
    const auto* one = sk_GENERAL_NAME_value(others, i);
    if (one->type == GEN_DNS) add(text_in(one->d.dNSName));
    if (one->type != GEN_URI) continue;
    const auto uri = text_in(one->d.uniformResourceIdentifier);
    if (uri.substr(0, uri_scheme.size()) == uri_scheme) add(uri.substr(uri_scheme.size()));
  }
  GENERAL_NAMES_free(others);
  ERR_clear_error();
  return result;
}

} // namespace

tls_peer::tls_peer(std::vector<X509*> chain) : chain_(std::move(chain)) {
  if (chain_.empty()) return;
  names_ = names_in(chain_.front());
  unsigned char digest[EVP_MAX_MD_SIZE];
  unsigned size = 0;
  if (X509_digest(chain_.front(), EVP_sha256(), digest, &size) == 1)
    fingerprint_.assign(reinterpret_cast<const char*>(digest), size);
}

tls_peer::~tls_peer() {
  if (const openssl_use in_use{})
    for (auto* x : chain_) X509_free(x);
}

bool tls_peer::has_name(std::string_view node) const {
  return std::find(names_.begin(), names_.end(), node) != names_.end();
}

bool tls_context::revokes(const tls_peer& peer) const {
  const openssl_use in_use;
  if (!in_use) return false; // No session reads or writes any more.
  const auto is_listed = [this](X509* x) {
    return std::any_of(crls_.begin(), crls_.end(), [x](const auto& crl) {
      X509_REVOKED* found = nullptr;
      return X509_CRL_get0_by_cert(crl.get(), &found, x) == 1; // compares issuer and serial number
    });
  };
  if (std::any_of(peer.chain_.begin(), peer.chain_.end(), is_listed)) return true;
  // The chain ends at the first CA that we trust. Those above it may be revoked, too.
  auto* x = peer.chain_.empty() ? nullptr : peer.chain_.back();
  for (std::size_t step = 0; x != nullptr && step < authorities_.size(); ++step) {
    if ((X509_get_extension_flags(x) & EXFLAG_SI) != 0) break; // a root
    const auto above = std::find_if(authorities_.begin(), authorities_.end(), [x](const auto& ca) {
      return X509_check_issued(ca.get(), x) == X509_V_OK;
    });
    if (above == authorities_.end()) break;
    x = above->get();
    if (is_listed(x)) return true;
  }
  return false;
}

std::vector<std::string> tls_context::warnings(tls_lifetime::time now) const {
  std::vector<std::string> all;
  for (const auto& x : lifetimes_)
    if (auto text = x.warning(now); !text.empty()) all.push_back(std::move(text));
  return all;
}

namespace {

tls_lifetime::time earliest_end(std::span<const tls_lifetime> all) {
  auto result = tls_lifetime::time::max();
  for (const auto& x : all) result = std::min(result, x.ends);
  return result;
}

} // namespace

tls_lifetime::time tls_context::certificate_expiry() const {
  return earliest_end(std::span{lifetimes_}.first(lifetimes_.size() - authorities_.size()));
}

tls_lifetime::time tls_context::ca_expiry() const {
  return earliest_end(std::span{lifetimes_}.last(authorities_.size()));
}

std::set<std::string> tls_context::ca_fingerprints() const {
  std::set<std::string> all;
  const openssl_use in_use;
  if (!in_use) return all;
  for (const auto& ca : authorities_) {
    unsigned char digest[EVP_MAX_MD_SIZE];
    unsigned size = 0;
    if (X509_digest(ca.get(), EVP_sha256(), digest, &size) != 1) continue;
    const auto release = [](char* x) { OPENSSL_free(x); };
    const std::unique_ptr<char, decltype(release)> text{OPENSSL_buf2hexstr(digest, size), release};
    if (text) all.emplace(text.get());
  }
  return all;
}

namespace {

/// Returns a new reference to each certificate.
std::vector<X509*> share_chain(STACK_OF(X509) * all) {
  std::vector<X509*> chain;
  for (int i = 0; i < sk_X509_num(all); ++i) {
    auto* x = sk_X509_value(all, i);
    if (X509_up_ref(x) == 1) chain.push_back(x);
  }
  return chain;
}

/// Checks for revocation within the handshake, so that the peer gets an alert. It could not tell a
/// connection that is just closed from a failure of the network.
int verify_peer_chain(X509_STORE_CTX* store, void* context) noexcept {
  if (X509_verify_cert(store) != 1) return 0;
  try {
    const tls_peer peer{share_chain(X509_STORE_CTX_get0_chain(store))};
    if (!static_cast<const tls_context*>(context)->revokes(peer)) return 1;
    X509_STORE_CTX_set_error(store, X509_V_ERR_CERT_REVOKED);
  } catch (const std::bad_alloc&) {
    X509_STORE_CTX_set_error(store, X509_V_ERR_OUT_OF_MEM);
  }
  return 0;
}

} // namespace

tls_context::~tls_context() {
  if (const openssl_use in_use{}) SSL_CTX_free(ctx_);
}

std::shared_ptr<const tls_peer> tls_session::peer() const {
  const openssl_use in_use;
  if (!in_use || ssl_ == nullptr) return nullptr;
  auto chain = share_chain(SSL_get0_verified_chain(ssl_));
  if (chain.empty()) return nullptr;
  return std::make_shared<const tls_peer>(std::move(chain));
}

tls_session::tls_session(const tls_context& context, int fd, tls_role role) : ssl_(nullptr) {
  const openssl_use in_use;
  if (!in_use) return;
  ssl_ = SSL_new(context.ctx_);
  auto* bio = ssl_ != nullptr ? BIO_new(socket_bio()) : nullptr;
  if (bio == nullptr) {
    why_ = "out of memory while starting a TLS session";
    SSL_free(ssl_);
    ssl_ = nullptr;
    ERR_clear_error();
    return;
  }
  // NOLINTNEXTLINE(performance-no-int-to-ptr): OpenSSL keeps a pointer for us, and nothing else
  BIO_set_data(bio, reinterpret_cast<void*>(static_cast<std::intptr_t>(fd)));
  SSL_set_bio(ssl_, bio, bio);
  if (role == tls_role::server)
    SSL_set_accept_state(ssl_);
  else
    SSL_set_connect_state(ssl_);
}

tls_session::~tls_session() {
  if (const openssl_use in_use{}) SSL_free(ssl_);
}

tls_session::result tls_session::fail_without_openssl() {
  why_ = no_openssl;
  disconnected_ = true;
  return result::failed;
}

tls_session::result tls_session::outcome(int returned) {
  switch (SSL_get_error(ssl_, returned)) {
  case SSL_ERROR_NONE:
    return result::done;
  case SSL_ERROR_WANT_READ:
    return result::want_read;
  case SSL_ERROR_WANT_WRITE:
    return result::want_write;
  default:
    break;
  }
  const auto verified = SSL_get_verify_result(ssl_);
  const auto code = ERR_peek_error();
  disconnected_ = verified == X509_V_OK
                  && (code == 0 || ERR_GET_LIB(code) == ERR_LIB_SYS
                      || ERR_GET_REASON(code) == SSL_R_UNEXPECTED_EOF_WHILE_READING);
  // OpenSSL closes in silence if the first bytes are not TLS, as a proxy without a backend does.
  // The alert "protocol_version" tells a node without TLS that it is being rejected.
  if (ERR_GET_LIB(code) == ERR_LIB_SSL && ERR_GET_REASON(code) == SSL_R_WRONG_VERSION_NUMBER
      && BIO_number_written(SSL_get_wbio(ssl_)) == 0) {
    constexpr unsigned char alert[] = {21, 3, 3, 0, 2, 2, 70};
    BIO_write(SSL_get_wbio(ssl_), alert, sizeof alert);
  }
  if (verified == X509_V_ERR_CERT_REVOKED)
    why_ = "its certificate is revoked: issue a new certificate";
  else if (verified != X509_V_OK)
    why_ = std::string{"the peer's certificate was rejected ("}
           + X509_verify_cert_error_string(verified)
           + "): give it a valid certificate that is signed by the cluster's CA";
  else
    why_ = code != 0 ? describe(code) : "the peer closed the connection";
  ERR_clear_error();
  return result::failed;
}

tls_session::result tls_session::handshake() {
  const openssl_use in_use;
  if (!in_use) return fail_without_openssl();
  if (ssl_ == nullptr) return result::failed;
  ERR_clear_error();
  return outcome(SSL_do_handshake(ssl_));
}

tls_session::result tls_session::read(void* to, std::size_t most, std::size_t& moved) {
  moved = 0;
  const openssl_use in_use;
  if (!in_use) return fail_without_openssl();
  if (ssl_ == nullptr) return result::failed;
  ERR_clear_error();
  const auto n = SSL_read(ssl_, to, static_cast<int>(std::min<std::size_t>(most, INT_MAX)));
  if (n > 0) moved = static_cast<std::size_t>(n);
  return n > 0 ? result::done : outcome(n);
}

tls_session::result tls_session::write(const void* from, std::size_t size, std::size_t& moved) {
  moved = 0;
  const openssl_use in_use;
  if (!in_use) return fail_without_openssl();
  if (ssl_ == nullptr) return result::failed;
  ERR_clear_error();
  const auto n = SSL_write(ssl_, from, static_cast<int>(std::min<std::size_t>(size, INT_MAX)));
  if (n > 0) moved = static_cast<std::size_t>(n);
  return n > 0 ? result::done : outcome(n);
}

std::size_t tls_session::pending() const noexcept {
  const openssl_use in_use;
  return !in_use || ssl_ == nullptr ? 0 : static_cast<std::size_t>(SSL_pending(ssl_));
}

// -- files --------------------------------------------------------------------
//
// Reads and checks certificate, key, CAs and revocation lists of a node.

namespace {

using ctx_ptr = std::unique_ptr<SSL_CTX, freed<SSL_CTX_free>>;
using store_ptr = std::unique_ptr<X509_STORE, freed<X509_STORE_free>>;
using store_ctx_ptr = std::unique_ptr<X509_STORE_CTX, freed<X509_STORE_CTX_free>>;
struct stack_free {
  void operator()(STACK_OF(X509) * x) const { sk_X509_free(x); }
};
using certificates = std::vector<x509_ptr>;
using shared_certificates = std::vector<std::shared_ptr<X509>>;

/// Deletes an object that a context holds, and that may therefore outlive OpenSSL.
template <auto Free>
constexpr auto free_while_usable = [](auto* object) {
  if (const openssl_use in_use{}) Free(object);
};

std::string subject_of(const X509* x) { return name_in(X509_get_subject_name(x)); }

/// Refuses what is out of date, and returns the lifetimes of all. While the CA is changed the file
/// has the old one beside the new one, so a CA out of date refuses it only if there is no other.
std::vector<tls_lifetime> check_dates(const tls_options& tls, const certificates& chain,
                                      const shared_certificates& authorities) {
  const auto now = tls_lifetime::now();
  std::vector<tls_lifetime> all;
  all.push_back(lifetime_of(named("certificate", tls.certificate), chain.front().get()));
  if (now < all.front().begins)
    refuse_tls(all.front().what + " is not valid yet: wait, or correct the clock of this host");
  if (const auto why = all.front().invalid(now); !why.empty())
    refuse_tls(all.front().what + " " + why + ": issue a new certificate");
  const auto add = [&](const auto& x, const std::string& path) {
    all.push_back(lifetime_of("the CA \"" + subject_of(x.get()) + "\" in \"" + path + "\"", x.get()));
    return all.back().invalid(now);
  };
  for (std::size_t i = 1; i < chain.size(); ++i) add(chain[i], tls.certificate);
  std::size_t valid = 0;
  std::string why;
  for (const auto& x : authorities) {
    why = add(x, tls.ca);
    if (why.empty()) ++valid;
  }
  if (valid == 0) refuse_tls(all.back().what + " " + why + ": issue a new certificate");
  return all;
}

/// Says why OpenSSL refused a certificate. Usually a CA between ours and the node is missing.
std::string why_unsigned(X509_STORE_CTX* ctx) {
  const auto error = X509_STORE_CTX_get_error(ctx);
  const auto* at = X509_STORE_CTX_get_current_cert(ctx);
  if (at == nullptr) return X509_verify_cert_error_string(error);
  const auto subject = "\"" + subject_of(at) + "\"";
  switch (error) {
  case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT:
  case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY:
  case X509_V_ERR_UNABLE_TO_VERIFY_LEAF_SIGNATURE:
    return subject + " was signed by \"" + name_in(X509_get_issuer_name(at))
           + "\", whose certificate is missing: if that is an intermediate CA, add it to the "
             "certificate file";
  default:
    return subject + ": " + X509_verify_cert_error_string(error);
  }
}

/// Checks our certificate as peers will. Returns the chain from it to a CA that we trust.
certificates check_signed(const tls_options& tls, const certificates& chain, X509_STORE* trusted) {
  certificates verified;
  for (const auto* purpose : {"ssl_server", "ssl_client"}) {
    const std::unique_ptr<STACK_OF(X509), stack_free> others{sk_X509_new_null()};
    for (std::size_t i = 1; others && i < chain.size(); ++i)
      sk_X509_push(others.get(), chain[i].get());
    const store_ctx_ptr ctx{X509_STORE_CTX_new()};
    if (!ctx || !others
        || X509_STORE_CTX_init(ctx.get(), trusted, chain.front().get(), others.get()) != 1
        || X509_STORE_CTX_set_default(ctx.get(), purpose) != 1)
      refuse_tls("out of memory while checking the certificate");
    if (X509_verify_cert(ctx.get()) == 1) {
      verified.clear();
      const std::unique_ptr<STACK_OF(X509), stack_free> found{X509_STORE_CTX_get1_chain(ctx.get())};
      for (int i = 0; i < sk_X509_num(found.get()); ++i)
        verified.emplace_back(sk_X509_value(found.get(), i));
      continue;
    }
    if (X509_STORE_CTX_get_error(ctx.get()) == X509_V_ERR_INVALID_PURPOSE)
      refuse_tls(named("certificate", tls.certificate)
                 + " must be valid for both TLS servers and TLS clients (extendedKeyUsage = "
                   "serverAuth,clientAuth), because a node is both");
    refuse_tls(named("certificate", tls.certificate) + " is not signed by the CA in \"" + tls.ca
               + "\" (" + why_unsigned(ctx.get()) + ")");
  }
  return verified;
}

/// Refuses a list that cannot be checked: without it revoked nodes would join.
void check_signer(X509_CRL* crl, const tls_options& tls, const certificates& chain,
                  const shared_certificates& authorities) {
  const auto* name = X509_CRL_get_issuer(crl);
  bool is_known = false;
  const auto made_it = [&](const auto& x) {
    if (X509_NAME_cmp(X509_get_subject_name(x.get()), name) != 0) return false;
    is_known = true;
    return X509_CRL_verify(crl, X509_get0_pubkey(x.get())) == 1;
  };
  if (std::any_of(authorities.begin(), authorities.end(), made_it)
      || std::any_of(chain.begin(), chain.end(), made_it))
    return;
  const auto list = named("CRL", tls.crl) + " contains a list issued by \"" + name_in(name) + "\"";
  if (is_known)
    refuse_tls(list + ", but the CA of that name in \"" + tls.ca
               + "\" has not signed the list: sign it with that CA, or remove the list");
  // Not to the CA file: that would let all nodes of that CA in.
  refuse_tls(list + ", which is not signed by the CA in \"" + tls.ca
             + "\" and cannot be checked: add the certificate of \"" + name_in(name) + "\" to \""
             + tls.certificate + "\", after this node's certificate, or remove the list");
}

std::vector<std::shared_ptr<X509_CRL>> read_crls(const tls_options& tls, const certificates& chain,
                                                 const shared_certificates& authorities) {
  std::vector<std::shared_ptr<X509_CRL>> all;
  if (tls.crl.empty()) return all;
  pem_file{"CRL", tls.crl}.each(PEM_read_bio_X509_CRL, [&](X509_CRL* x) {
    all.emplace_back(x, free_while_usable<X509_CRL_free>);
    check_signer(x, tls, chain, authorities);
  });
  ERR_clear_error();
  if (all.empty())
    refuse_tls(named("CRL", tls.crl) + " contains no certificate revocation list in PEM form");
  return all;
}

/// Adds the lists in the files of certificates, unless the CRL file has a list of the same CA. They
/// need no check of their signer: whoever writes these files decides whom this node trusts.
void add_bundled_crls(const tls_options& tls, std::vector<std::shared_ptr<X509_CRL>>& all) {
  const auto of_crl_file = all;
  const auto add = [&](X509_CRL* found) {
    std::shared_ptr<X509_CRL> list{found, free_while_usable<X509_CRL_free>};
    const auto same_issuer = [&](const auto& x) { return X509_CRL_cmp(x.get(), found) == 0; };
    if (std::ranges::none_of(of_crl_file, same_issuer)) all.push_back(std::move(list));
  };
  pem_file{"CA", tls.ca}.each(PEM_read_bio_X509_CRL, add);
  pem_file{"certificate", tls.certificate}.each(PEM_read_bio_X509_CRL, add);
}

ctx_ptr make_context(const tls_identity& own, const shared_certificates& authorities,
                     X509_STORE* trusted) {
  ctx_ptr ctx{SSL_CTX_new(TLS_method())};
  if (!ctx) refuse_tls("out of memory while setting up TLS");
  SSL_CTX_set_min_proto_version(ctx.get(), TLS1_2_VERSION);
  SSL_CTX_set_options(ctx.get(),
                      SSL_OP_NO_RENEGOTIATION | SSL_OP_NO_COMPRESSION | SSL_OP_NO_TICKET);
  // Links are long-lived, so sessions are not resumed.
  SSL_CTX_set_session_cache_mode(ctx.get(), SSL_SESS_CACHE_OFF);
  SSL_CTX_set_num_tickets(ctx.get(), 0);
  // CAF may retry a write with a moved and longer buffer.
  SSL_CTX_set_mode(ctx.get(), SSL_MODE_ENABLE_PARTIAL_WRITE | SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER);
  SSL_CTX_set_verify(ctx.get(), SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT, nullptr);
  SSL_CTX_set1_cert_store(ctx.get(), trusted);
  use(ctx.get(), own);
  for (const auto& x : authorities) SSL_CTX_add_client_CA(ctx.get(), x.get());
  return ctx;
}

} // namespace

tls_context::loaded tls_context::load(const tls_options& tls) {
  const openssl_use in_use;
  if (!in_use) return {nullptr, {errc::bad_tls, no_openssl}};
  loaded result;
  try {
    auto own = read_identity(tls.certificate, tls.key, tls.passphrase);
    shared_certificates authorities;
    for (auto& x : read_certificates("CA", tls.ca))
      authorities.emplace_back(x.release(), free_while_usable<X509_free>);
    auto lifetimes = check_dates(tls, own.chain, authorities);
    const store_ptr trusted{X509_STORE_new()};
    if (!trusted) refuse_tls("out of memory while loading the CA");
    for (const auto& x : authorities)
      if (X509_STORE_add_cert(trusted.get(), x.get()) != 1)
        refuse_tls("out of memory while loading the CA");
    // The CA of a cluster may be one of many under the root of a company, which is not trusted.
    X509_STORE_set_flags(trusted.get(), X509_V_FLAG_PARTIAL_CHAIN);
    auto verified = check_signed(tls, own.chain, trusted.get());
    auto crls = read_crls(tls, own.chain, authorities);
    add_bundled_crls(tls, crls);
    // Peers may not have the CAs between ours and the node.
    for (const auto& x : verified) {
      const auto is_same = [&](const x509_ptr& y) { return X509_cmp(x.get(), y.get()) == 0; };
      if (std::none_of(own.chain.begin(), own.chain.end(), is_same) && X509_up_ref(x.get()) == 1)
        own.chain.emplace_back(x.get());
    }
    auto ctx = make_context(own, authorities, trusted.get());
    std::vector<X509*> chain;
    for (auto& x : verified) chain.push_back(x.release());
    const std::shared_ptr<tls_context> made{
        new tls_context{ctx.release(), std::move(crls), std::move(authorities), std::move(chain),
                        std::move(lifetimes), tls.any_name}};
    SSL_CTX_set_cert_verify_callback(made->ctx_, verify_peer_chain, made.get());
    result.context = made;
    if (result.context->revokes(result.context->own())) {
      result.context = nullptr;
      refuse_tls(named("certificate", tls.certificate) + " is revoked by a CRL in "
                 + (tls.crl.empty() ? "" : "\"" + tls.crl + "\", in ")
                 + "that file or in the CA file: issue a new certificate");
    }
  } catch (const tls_refusal& why) {
    // Once OpenSSL has begun its cleanup, all checks fail, and the files are not to blame.
    const bool is_exiting = OPENSSL_init_crypto(0, nullptr) != 1;
    result.problem = {errc::bad_tls, is_exiting ? no_openssl : why.text};
  }
  ERR_clear_error();
  return result;
}

// -- the files in use ---------------------------------------------------------

tls_source::tls_source(tls_options options, std::string node)
    : options_(std::move(options)),
      node_(std::move(node)),
      files_({options_.certificate, options_.key, options_.ca, options_.crl}) {
  auto loaded = load();
  problem_ = std::move(loaded.problem);
  if (!problem_) current_ = std::move(loaded.context);
}

std::shared_ptr<const tls_context> tls_source::current() const {
  const std::lock_guard lock{mutex_};
  return current_;
}

tls_context::loaded tls_source::load() const {
  auto loaded = tls_context::load(options_);
  if (!loaded.problem && !options_.any_name && !loaded.context->own().has_name(node_))
    loaded.problem = {errc::bad_tls,
                      named("certificate", options_.certificate)
                          + " does not contain the name of this node, \"" + node_
                          + "\": issue a certificate with that name (as CN, DNS name or URI "
                            "rollcall:NAME), or set tls-any-name on all nodes"};
  return loaded;
}

void tls_source::install(std::shared_ptr<const tls_context> context) {
  files_.accept();
  reload_failed_ = false;
  {
    const std::lock_guard lock{mutex_};
    current_ = std::move(context);
  }
  if (changed_) changed_();
}

rollcall::problem tls_source::reload() {
  const std::lock_guard reading{reading_};
  files_.refresh(); // before the load, so that a concurrent change leads to another one
  auto loaded = load();
  if (loaded.problem)
    files_.reject();
  else
    install(std::move(loaded.context));
  reload_failed_ = files_.is_rejected();
  return std::move(loaded.problem);
}

rollcall::problem tls_source::reload_if_changed() {
  const std::lock_guard reading{reading_};
  const bool has_changed = files_.poll();
  reload_failed_ = files_.is_rejected();
  if (!has_changed) return {};
  auto loaded = load();
  if (files_.refresh()) return {}; // the load may have seen files of two versions
  if (!loaded.problem) {
    install(std::move(loaded.context));
    ++renewals_;
    return {};
  }
  reload_failed_ = true;
  if (!files_.reject()) return {};
  return {errc::bad_tls, loaded.problem.message + ". The previous TLS files stay in use"};
}

std::vector<std::string> tls_source::warnings(tls_lifetime::time now) {
  auto all = current()->warnings(now);
  std::erase_if(all, [&](const auto& text) { return !warned_.news(text, now); });
  return all;
}

} // namespace rollcall::cluster
