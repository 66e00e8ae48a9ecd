#include "base/user_file.hpp"

#include "test/catch.hpp"

#include <filesystem>
#include <fstream>
#include <unistd.h>

using namespace rollcall;

TEST_CASE("user_file: a file is read whole, or refused with the reason") {
  const auto path = (std::filesystem::temp_directory_path()
                     / ("rollcall-user-file-" + std::to_string(::getpid())))
                        .string();
  const auto read = [&](const std::string& text, std::size_t most) {
    std::ofstream{path, std::ios::binary} << text;
    return read_user_file(path, most);
  };
  const std::string large(200'000, 'x');
  CHECK(read(large, 200'000).bytes == large);
  CHECK(read(large, 199'999).why == "it has more than 199999 bytes: is it the right file?");
  CHECK(read("", 10).why == "");
  std::filesystem::remove(path);
  CHECK(read_user_file(path, 10).why == "No such file or directory");
  CHECK(read_user_file("/", 10).why == "Is a directory");
}

TEST_CASE("user_file: PEM may be indented, and may have comments and what tools print") {
  const std::string block = "-----BEGIN A-----\nAAAA\n-----END A-----\n";
  CHECK(checked_pem("\xef\xbb\xbf  -----BEGIN A-----\r\n\tAAAA \r\n  -----END A-----") == block);
  CHECK(checked_pem("# -----BEGIN A-----\n#" + std::string(64, 'A') + "\n" + block) == block);
  const std::string prose =
      GENERATE("Validity", "4096", "Bag Attributes", "subject=CN = a",
               "pin-sha256:47DEQpj8HBSa+/TImW+5JCeuQeRkm5NMpJWZG3hSuFU=",
               "URI:http://example.org/pki/Certificates/Production/ExampleRootAuthority2027.crl");
  CHECK(checked_pem(prose + "\n" + block + prose) == prose + "\n" + block + prose + "\n");
}

TEST_CASE("user_file: PEM is rejected if OpenSSL would skip data in it") {
  const std::string begin = "-----BEGIN A-----\n", end = "-----END A-----\n";
  const std::string data = "MIHBMGkCAQEwCgYIKoZIzj0EAwIwDjEMMAoGA1UEAwwDdHdvFw0yNzAxMDEwMTAw\n";
  const auto first = begin + data + end;
  REQUIRE(checked_pem(first + first));
  for (const std::string& second :
       {data, "  " + data, begin + data, data + end, begin + first, "#" + first, "> " + first,
        "\xef\xbb\xbf" + first, std::string{"-----BEGIN A----- AAAA -----END A-----"},
        std::string{R"("-----BEGIN A-----\nAAAA\n-----END A-----\n")"},
        std::string{"# old\r-----BEGIN A-----\rAAAA\r-----END A-----\r"},
        std::string{"\x30\x82\x01\x0a"}, R"({"crl":")" + data.substr(0, 64) + R"("})",
        R"(# ca\n-----BEGIN A-----\n)" + data.substr(0, 64) + R"(\n-----END A-----)"}) {
    INFO(second);
    CHECK_FALSE(checked_pem(first + second));
  }
}
