// Implements certs.hpp. This file has no tests.
#include "test/cluster/caf/certs.hpp"

#include <atomic>
#include <fstream>
#include <iterator>
#include <memory>
#include <unistd.h>

namespace rollcall::cluster::test {

certs::certs() {
  static std::atomic<int> count{0};
  directory_ = std::filesystem::temp_directory_path()
               / ("rollcall-certs-" + std::to_string(::getpid()) + "-" + std::to_string(++count));
  std::filesystem::create_directories(directory_);
}

certs::~certs() {
  std::error_code ignored;
  std::filesystem::remove_all(directory_, ignored);
}

std::string certs::write(const std::string& name, const std::string& text) const {
  std::ofstream{path(name)} << text;
  return path(name);
}

std::string certs::read(const std::string& name) const {
  std::ifstream in{path(name)};
  return {std::istreambuf_iterator<char>{in}, {}};
}

std::string certs::make_ca(const std::string& name, const certificate_wish& w) {
  if (w.ca != name && !std::filesystem::exists(path(w.ca + ".pem"))) make_ca(w.ca, {.ca = w.ca});
  pki::issue(directory_, name, pki::role::ca, w);
  return read(name + ".pem");
}

std::string certs::revoke(const std::string& ca, const std::vector<std::string>& names,
                          long more) const {
  const std::unique_ptr<X509_CRL, void (*)(X509_CRL*)> list{X509_CRL_new(), X509_CRL_free};
  const std::unique_ptr<ASN1_TIME, void (*)(ASN1_TIME*)> today{X509_gmtime_adj(nullptr, 0),
                                                               ASN1_TIME_free};
  X509_CRL_set_version(list.get(), 1);
  X509_CRL_set_issuer_name(list.get(),
                           X509_get_subject_name(pki::load_certificate(path(ca + ".pem")).get()));
  X509_CRL_set1_lastUpdate(list.get(), today.get());
  const auto add = [&](const ASN1_INTEGER* serial) {
    auto* one = X509_REVOKED_new();
    X509_REVOKED_set_serialNumber(one, const_cast<ASN1_INTEGER*>(serial));
    X509_REVOKED_set_revocationDate(one, today.get());
    X509_CRL_add0_revoked(list.get(), one);
  };
  for (const auto& name : names)
    add(X509_get0_serialNumber(pki::load_certificate(path(name + ".pem")).get()));
  const std::unique_ptr<ASN1_INTEGER, void (*)(ASN1_INTEGER*)> serial{ASN1_INTEGER_new(),
                                                                      ASN1_INTEGER_free};
  for (long i = 0; i < more; ++i) {
    ASN1_INTEGER_set(serial.get(), 1'000'000 + i);
    add(serial.get());
  }
  X509_CRL_sort(list.get());
  X509_CRL_sign(list.get(), pki::load_key(path(ca + ".key")).get(), EVP_sha256());
  PEM_write_bio_X509_CRL(pki::open_file(path("scratch.crl"), "w").get(), list.get());
  return read("scratch.crl");
}

tls_options certs::make(const std::string& name, const certificate_wish& w) {
  const auto ca_file = path(w.ca + ".pem");
  if (!std::filesystem::exists(ca_file))
    make_ca(w.ca, {.ca = w.ca, .from_days = -2, .to_days = 60});
  pki::issue(directory_, name, pki::role::node, w);
  return {path(name + ".pem"), path(name + ".key"), ca_file, {}};
}

} // namespace rollcall::cluster::test
