// Makes certificates with script/certs, in a temporary directory. A failure fails the test.
#pragma once

#include "test/support/catch.hpp"

#include <cstdlib>
#include <filesystem>
#include <string>
#include <unistd.h>
#include <vector>

namespace rollcall::test {

class certificates {
public:
  explicit certificates(const std::string& names) {
    REQUIRE(::mkdtemp(directory_.data()) != nullptr);
    make(names);
  }
  ~certificates() {
    std::error_code ignored;
    std::filesystem::remove_all(directory_, ignored);
  }
  certificates(const certificates&) = delete;
  certificates& operator=(const certificates&) = delete;

  /// Makes a certificate; a repeated call makes a new one.
  void make(const std::string& names) const { run(names); }
  /// Revokes the certificate and writes crl.pem. Without a name, writes an empty list.
  void revoke(const std::string& name) const { run("--revoke " + name); }

  const std::string& directory() const noexcept { return directory_; }
  std::string path(const std::string& file) const { return directory_ + "/" + file; }
  std::vector<std::string> options(const std::string& name) const {
    return {"--tls-cert",        path(name + ".pem"), "--tls-key",
            path(name + ".key"), "--tls-ca",          path("ca.pem")};
  }

private:
  void run(const std::string& rest) const {
    const auto command =
        "'" ROLLCALL_SOURCE_DIR "/script/certs' '" + directory_ + "' " + rest + " >/dev/null";
    INFO(command);
    REQUIRE(std::system(command.c_str()) == 0);
  }

  std::string directory_ = std::filesystem::temp_directory_path() / "rollcall-certs-XXXXXX";
};

} // namespace rollcall::test
