// Certificates and keys in PEM files: read whole, or refused with the reason.
//
//     try {
//       const auto own = read_identity("a.pem", "a.key", passphrase);
//       use(context, own);
//     } catch (const tls_refusal& why) { ... }   // names the file, and says what to do
//
// Texts contain no content of a key file. Thread-safety: any thread.
#pragma once

#include <cstddef>
#include <memory>
#include <openssl/evp.h>
#include <openssl/ssl.h>
#include <openssl/x509.h>
#include <string>
#include <vector>

namespace rollcall::cluster {

template <auto Free>
struct freed {
  template <class T>
  void operator()(T* x) const {
    Free(x);
  }
};
using bio_ptr = std::unique_ptr<BIO, freed<BIO_free_all>>;
using x509_ptr = std::unique_ptr<X509, freed<X509_free>>;
using key_ptr = std::unique_ptr<EVP_PKEY, freed<EVP_PKEY_free>>;

/// Thrown by what follows. Must be caught before it reaches users.
struct tls_refusal {
  std::string text;
};
[[noreturn]] void refuse_tls(std::string text);

/// Returns `the CA file "ca.pem"`.
std::string named(const char* what, const std::string& path);
/// Returns the common name, or else the whole subject, for people.
std::string name_in(const X509_NAME*);

/// The text of a PEM file, as a BIO reads it. `what`: "certificate", "key", "CA" or "CRL".
class pem_file {
public:
  pem_file(const char* what, std::string path);
  /// Calls `take` for each block that `read` returns. A block that is cut off or damaged refuses
  /// the file: what it should have said would be missing without a word.
  template <class T, class Take>
  void each(T* (*read)(BIO*, T**, pem_password_cb*, void*), Take take) const {
    const auto bio = open();
    const auto no_passphrase = [](char*, int, int, void*) { return -1; }; // else OpenSSL prompts
    while (auto* x = read(bio.get(), nullptr, no_passphrase, nullptr)) take(x);
    check_end(*bio);
  }
  bio_ptr open() const;

private:
  void check_end(BIO&) const;
  const char* what_;
  std::string path_, text_;
};

/// Returns at least one.
std::vector<x509_ptr> read_certificates(const char* what, const std::string& path);
/// Never asks for a passphrase.
key_ptr read_key(const std::string& path, const std::string& passphrase);

struct tls_identity {
  std::vector<x509_ptr> chain; ///< the own certificate, then those of CAs, in the order of the file
  key_ptr key;
};
/// Refuses a key that belongs to no certificate of the file. Does not look at dates.
tls_identity read_identity(const std::string& certificate, const std::string& key,
                           const std::string& passphrase);
/// Makes the context show that certificate.
void use(SSL_CTX*, const tls_identity&);

} // namespace rollcall::cluster
