#include "base/user_file.hpp"

#include "test/support/catch.hpp"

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
  CHECK(read(large, 200'000).value() == large);
  CHECK(read(large, 199'999).error_or("")
        == "it has more than 199999 bytes: is it the right file?");
  CHECK(read("", 10).error_or("") == "");
  std::filesystem::remove(path);
  CHECK(read_user_file(path, 10).error_or("") == "No such file or directory");
  CHECK(read_user_file("/", 10).error_or("") == "Is a directory");
}

TEST_CASE("user_file: PEM may be indented, and may have comments and what tools print") {
  const std::string block = "-----BEGIN A-----\nAAAA\n-----END A-----\n";
  CHECK(checked_pem("\xef\xbb\xbf  -----BEGIN A-----\r\n\tAAAA \r\n  -----END A-----").value()
        == block);
  CHECK(checked_pem("# -----BEGIN A-----\n#" + std::string(64, 'A') + "\n" + block).value()
        == "\n\n" + block);
  for (const auto* end : {"\x1a", "\x1a\r\n"}) CHECK(checked_pem(block + end).value() == block);
  CHECK(checked_pem(block.substr(0, block.size() - 1) + "\x1a").value() == block);
  const std::string prose =
      GENERATE("Validity", "4096", "Bag Attributes", "subject=CN = a",
               "========================================",
               "pin-sha256:47DEQpj8HBSa+/TImW+5JCeuQeRkm5NMpJWZG3hSuFU=",
               "URI:http://example.org/pki/Certificates/Production/ExampleRootAuthority2027.crl");
  CHECK(checked_pem(prose + "\n" + block + prose).value() == prose + "\n" + block + prose + "\n");
}

TEST_CASE("user_file: PEM is rejected if OpenSSL would skip data in it") {
  const std::string begin = "-----BEGIN A-----\n", end = "-----END A-----\n";
  const std::string data = "MIHBMGkCAQEwCgYIKoZIzj0EAwIwDjEMMAoGA1UEAwwDdHdvFw0yNzAxMDEwMTAw\n";
  const auto first = begin + data + end;
  REQUIRE(checked_pem(first + first).error_or("") == "");
  const std::pair<std::string, const char*> forms[] = {
      {data, "line 4 has base64 outside a block"},
      {"# a comment\n\n  " + data, "line 6 has base64 outside a block"},
      {begin + data, "line 4 begins a block that has no END line"},
      {data + end, "line 4 has base64 outside a block"},
      {end, "line 4 ends a block that has not begun"},
      {begin + first, "line 5 begins a block inside another one"},
      {begin + end + first, "line 4 begins an empty block"},
      {"text\n" + begin + " \n" + end, "line 5 begins an empty block"},
      {"#" + first, "line 5 has base64 outside a block"},
      {"> " + first, "line 4 must have nothing but"},
      {"\xef\xbb\xbf" + first, "line 4 begins with a byte order mark"},
      {"-----BEGIN A----- AAAA -----END A-----", "line 4 must have nothing but"},
      {R"("-----BEGIN A-----\nAAAA\n-----END A-----\n")", "line 4 has \\n instead of line breaks"},
      {"# old\r-----BEGIN A-----\rAAAA\r-----END A-----\r", "line 4 has a carriage return"},
      {"\x30\x82\x01\x0a", "line 4 has a control character"},
      {"\x1a" + first, "line 4 has a control character"},
      {std::string{"\xff\xfe-\0-\0-\0", 8}, "line 4 has a NUL byte"},
      {R"({"crl":")" + data.substr(0, 64) + R"("})", "line 4 has base64 outside a block"},
      {R"(# ca\n-----BEGIN A-----\n)" + data.substr(0, 64) + R"(\n-----END A-----)",
       "line 4 has a whole block in a comment"},
  };
  for (const auto& [second, error] : forms) {
    INFO(second);
    const auto pem = checked_pem(first + second);
    CHECK(pem.error_or("").starts_with(std::string{"is not valid PEM: "} + error));
  }
}
