// Makes certificates for the fault harness and for tests. Unlike those of script/certs, they can be
// backdated, expired or chained. A failure throws std::runtime_error.
#pragma once

#include <atomic>
#include <filesystem>
#include <memory>
#include <openssl/ec.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>
#include <stdexcept>
#include <string>

namespace rollcall::pki {

struct certificate_wish {
  std::string ca = "ca"; ///< the signing CA; a root names itself
  long from_days = -1;   ///< from today
  long to_days = 30;
  std::string key_passphrase{}; ///< encrypts the key file
  const char* usage = "serverAuth,clientAuth";
};

enum class role : bool { node, ca };

/// Takes ownership of the result of an OpenSSL function.
template <class T>
std::shared_ptr<T> own(T* object, void (*release)(T*), const std::string& action) {
  if (object == nullptr) throw std::runtime_error("cannot " + action);
  return {object, release};
}

inline std::shared_ptr<BIO> open_file(const std::string& path, const char* mode) {
  return own(BIO_new_file(path.c_str(), mode), BIO_free_all, "open " + path);
}

inline std::shared_ptr<X509> load_certificate(const std::string& path) {
  return own(PEM_read_bio_X509(open_file(path, "r").get(), nullptr, nullptr, nullptr), X509_free,
             "read " + path);
}

inline std::shared_ptr<EVP_PKEY> load_key(const std::string& path) {
  return own(PEM_read_bio_PrivateKey(open_file(path, "r").get(), nullptr, nullptr, nullptr),
             EVP_PKEY_free, "read " + path);
}

/// Writes NAME.pem and NAME.key into `dir`, which must hold the files of the signing CA.
inline void issue(const std::filesystem::path& dir, const std::string& name, role kind,
                  const certificate_wish& wish) {
  static std::atomic<long> serial{1};
  const bool is_ca = kind == role::ca;
  const bool is_root = is_ca && wish.ca == name;
  const auto key = own(EVP_EC_gen("P-256"), EVP_PKEY_free, "make a key");
  const auto x = own(X509_new(), X509_free, "make a certificate");
  const auto issuer = is_root ? x : load_certificate(dir / (wish.ca + ".pem"));
  const auto issuer_key = is_root ? key : load_key(dir / (wish.ca + ".key"));
  const auto bytes = [](const std::string& text) {
    return reinterpret_cast<const unsigned char*>(text.c_str());
  };
  const auto extend = [&](int id, const char* value) {
    const auto extension = own(X509V3_EXT_conf_nid(nullptr, nullptr, id, value),
                               X509_EXTENSION_free, "make a certificate extension");
    X509_add_ext(x.get(), extension.get(), -1);
  };
  X509_set_version(x.get(), 2);
  ASN1_INTEGER_set(X509_get_serialNumber(x.get()), serial++);
  X509_gmtime_adj(X509_getm_notBefore(x.get()), wish.from_days * 86'400);
  X509_gmtime_adj(X509_getm_notAfter(x.get()), wish.to_days * 86'400);
  X509_set_pubkey(x.get(), key.get());
  X509_NAME_add_entry_by_txt(X509_get_subject_name(x.get()), "CN", MBSTRING_ASC,
                             bytes(is_ca ? "CA " + name : name), -1, -1, 0);
  X509_set_issuer_name(x.get(), X509_get_subject_name(issuer.get()));
  extend(NID_basic_constraints, is_ca ? "critical,CA:TRUE" : "critical,CA:FALSE");
  if (!is_ca) extend(NID_ext_key_usage, wish.usage);
  const auto& secret = wish.key_passphrase;
  if (X509_sign(x.get(), issuer_key.get(), EVP_sha256()) == 0
      || PEM_write_bio_X509(open_file(dir / (name + ".pem"), "w").get(), x.get()) == 0
      || PEM_write_bio_PrivateKey(open_file(dir / (name + ".key"), "w").get(), key.get(),
                                  secret.empty() ? nullptr : EVP_aes_256_cbc(), bytes(secret),
                                  static_cast<int>(secret.size()), nullptr, nullptr)
             == 0)
    throw std::runtime_error("cannot make a certificate in " + dir.string());
}

} // namespace rollcall::pki
