// Makes certificates for tests in a temporary directory: CAs, certificates signed by them, valid or
// expired, and lists of revoked ones.
#pragma once

#include "rollcall/config.hpp"
#include "test/support/make_certificates.hpp"

#include <filesystem>
#include <string>
#include <vector>

namespace rollcall::cluster::test {

using pki::certificate_wish;

class certs {
public:
  certs();
  ~certs();
  certs(const certs&) = delete;
  certs& operator=(const certs&) = delete;

  /// Makes the files for a node of that name. Its CA is made at first use.
  tls_options make(const std::string& name, const certificate_wish& = {});
  /// Makes a CA, signed by `ca`; a root if that is its own name. Returns its certificate.
  std::string make_ca(const std::string& name, const certificate_wish&);
  /// Returns a list of that CA, in PEM form, with the certificates of these names, and of `more`
  /// others that nobody has.
  std::string revoke(const std::string& ca, const std::vector<std::string>& names,
                     long more = 0) const;
  std::string path(const std::string& file) const { return (directory_ / file).string(); }
  /// Writes a file with that text. Returns its path.
  std::string write(const std::string& file, const std::string& text) const;
  std::string read(const std::string& file) const;

private:
  std::filesystem::path directory_;
};

} // namespace rollcall::cluster::test
