// TLS over one socket.
//
// Mutual authentication: each side must present a certificate of the cluster's own CA;
// otherwise the handshake fails before any of our bytes is read. TLS 1.2 or later. Host
// names are not checked, since nodes are known by name: the certificate must contain the
// name of the node (`tls_peer::has_name`), unless `any_name` is set.
//
// A context is immutable. Reloading the files makes a new context for later connections;
// its list of revoked certificates (CRL) applies to existing connections, too.
//
// Uses OpenSSL only, no CAF: the gate (cluster/caf/gate.hpp) performs the handshake, and
// CAF's network then reads and writes through the session.
//
// Thread-safety: a context, any thread; a session, none.
#pragma once

#include "base/file_watch.hpp"
#include "base/log_throttle.hpp"
#include "base/tls_lifetime.hpp"
#include "rollcall/cluster_limits.hpp"

#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <set>
#include <string>
#include <string_view>
#include <vector>

struct ssl_st;
struct ssl_ctx_st;
struct x509_st;
struct X509_crl_st;

namespace rollcall::cluster {

/// Reads the dates of a certificate.
tls_lifetime lifetime_of(std::string what, const x509_st*);

// -- certificates, contexts, sessions -----------------------------------------

/// The certificate chain of a peer: its own certificate, then those up to the CA.
class tls_peer {
public:
  /// Takes over one reference to each certificate.
  explicit tls_peer(std::vector<x509_st*> chain);
  ~tls_peer();
  tls_peer(const tls_peer&) = delete;
  tls_peer& operator=(const tls_peer&) = delete;

  /// Returns true if the common name, a DNS name or a URI "rollcall:NAME" is that name.
  bool has_name(std::string_view node) const;
  const std::vector<std::string>& names() const noexcept { return names_; }
  /// Returns the SHA-256 of the certificate.
  const std::string& fingerprint() const noexcept { return fingerprint_; }

private:
  friend class tls_context;
  std::vector<x509_st*> chain_;
  std::vector<std::string> names_;
  std::string fingerprint_;
};

class tls_context {
public:
  ~tls_context();
  tls_context(const tls_context&) = delete;
  tls_context& operator=(const tls_context&) = delete;

  struct loaded;
  /// Reads and checks the files: present, readable, valid now, matching, signed by the CA.
  /// Errors: bad_tls with a message that names the file and says what to do. The message
  /// never contains content of a file.
  static loaded load(const tls_options&);

  /// Returns true if a list contains one of these certificates, or a CA above them. An expired
  /// list still applies.
  bool revokes(const tls_peer&) const;
  bool any_name() const noexcept { return any_name_; }
  const tls_peer& own() const noexcept { return own_; }
  /// Returns the certificates that have ended or end soon, each as a text for operators.
  std::vector<std::string> warnings(tls_lifetime::time now) const;
  /// Return the earliest expiry in the certificate file, and in the CA file.
  tls_lifetime::time certificate_expiry() const;
  tls_lifetime::time ca_expiry() const;
  /// Returns the SHA-256 fingerprints of the trusted CAs, as `openssl x509` prints them.
  std::set<std::string> ca_fingerprints() const;

private:
  friend class tls_session;
  tls_context(ssl_ctx_st* ctx, std::vector<std::shared_ptr<X509_crl_st>> crls,
              std::vector<std::shared_ptr<x509_st>> authorities, std::vector<x509_st*> own,
              std::vector<tls_lifetime> lifetimes, bool any_name)
      : ctx_(ctx),
        crls_(std::move(crls)),
        authorities_(std::move(authorities)),
        own_(std::move(own)),
        lifetimes_(std::move(lifetimes)),
        any_name_(any_name) {}
  ssl_ctx_st* ctx_;
  std::vector<std::shared_ptr<X509_crl_st>> crls_;
  std::vector<std::shared_ptr<x509_st>> authorities_; ///< the CAs that we trust
  tls_peer own_;
  std::vector<tls_lifetime> lifetimes_; ///< the certificate file, then one for each authority
  bool any_name_;
};

struct tls_context::loaded {
  std::shared_ptr<const tls_context> context;
  rollcall::problem problem;
};

enum class tls_role : std::uint8_t { client, server };

class tls_session {
public:
  /// Requires a non-blocking socket. The caller keeps its ownership. The context must outlive the
  /// handshake.
  tls_session(const tls_context&, int fd, tls_role);
  ~tls_session();
  tls_session(const tls_session&) = delete;
  tls_session& operator=(const tls_session&) = delete;

  enum class result : std::uint8_t { done, want_read, want_write, failed };
  /// After want_read or want_write, call it again when the socket is ready for that.
  result handshake();
  /// If `done`, `moved` bytes were read or written.
  result read(void* to, std::size_t most, std::size_t& moved);
  result write(const void* from, std::size_t size, std::size_t& moved);
  /// Returns the number of bytes that are decrypted and not read yet.
  std::size_t pending() const noexcept;
  /// Returns the certificates of the peer; null before the handshake is done.
  std::shared_ptr<const tls_peer> peer() const;
  /// Returns why it failed, for people.
  const std::string& why() const noexcept { return why_; }
  /// Returns true if it failed because the connection ended, and not because of TLS.
  bool is_disconnected() const noexcept { return disconnected_; }

private:
  result outcome(int returned);
  result fail_without_openssl();

  ssl_st* ssl_;
  std::string why_;
  bool disconnected_ = false;
};

// -- the files in use ---------------------------------------------------------
//
// The TLS files in use. They can be read again while the node runs.
//
//     tls_source source{options, "a"};
//     if (source.problem()) …;                  // bad_tls, says what to do
//     auto context = source.current();          // for the next connection
//     if (auto wrong = source.reload()) …;      // the old ones stay in use
//
// Thread-safety: any thread.

class tls_source {
public:
  /// Reads the files. `node`: the name that our own certificate must contain.
  tls_source(tls_options, std::string node);

  const rollcall::problem& problem() const noexcept { return problem_; } ///< of the first read
  std::shared_ptr<const tls_context> current() const;
  /// Returns how often `reload_if_changed` has put new files into use.
  std::uint64_t renewals() const noexcept { return renewals_; }
  /// Returns true while the files cannot be used, so that the node could not start again.
  bool reload_failed() const noexcept { return reload_failed_; }

  /// Reads all files again. If they cannot be used, returns why and changes nothing.
  rollcall::problem reload();
  /// Does the same if a file has changed, and has been stable since the previous call. Files that
  /// cannot be used are reported once and retried. Call it every `poll_interval`.
  rollcall::problem reload_if_changed();
  static constexpr std::chrono::milliseconds poll_interval{2000};
  /// Returns what operators should know of certificates that end, each text once a day. Must be
  /// called by one thread only.
  std::vector<std::string> warnings(tls_lifetime::time now);
  /// Sets a function that is called after each change, in the thread that made it. Must be
  /// set before the first reload.
  void on_change(std::function<void()> f) { changed_ = std::move(f); }

private:
  tls_context::loaded load() const;
  /// Puts a context into use. Requires `reading_`.
  void install(std::shared_ptr<const tls_context>);

  const tls_options options_;
  const std::string node_;
  rollcall::problem problem_;
  std::function<void()> changed_;
  log_throttle warned_{std::chrono::hours{24}, log_throttle::no_quota, 4096}; ///< fits any CA bundle
  std::atomic<std::uint64_t> renewals_{0};
  std::atomic<bool> reload_failed_{false};
  std::mutex reading_;       ///< guards `files_`; never taken after `mutex_`
  file_watch files_;
  mutable std::mutex mutex_; ///< guards what follows
  std::shared_ptr<const tls_context> current_;
};

} // namespace rollcall::cluster
