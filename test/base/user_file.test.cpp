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
  CHECK(read(std::string("\xff\xfe", 2) + std::string("a\0b\0", 4), 100).why.find("UTF-16")
        != std::string::npos);
  std::filesystem::remove(path);
  CHECK(read_user_file(path, 10).why == "No such file or directory");
  CHECK(read_user_file("/", 10).why == "Is a directory");
}

TEST_CASE("user_file: other forms of certificates and keys are told with the way to PEM") {
  const auto way = [](std::string_view content) {
    std::string file = "\x30\x82";
    file += static_cast<char>(content.size() >> 8);
    file += static_cast<char>(content.size() & 0xff);
    return way_to_pem(file.append(content), "crl");
  };
  const std::string rest(300, 'x');
  CHECK(way(std::string("\x02\x01\0", 3) + rest)
        == "it is in DER form: convert it to PEM with openssl pkey -inform DER "
           "-in FILE -out NEW_FILE");
  CHECK(way("\x30\x05\xa0" + rest).find("openssl x509 -inform DER ") != std::string::npos);
  CHECK(way("\x30\x05\x02" + rest).find("openssl crl -inform DER ") != std::string::npos);
  CHECK(way("\x02\x01\x03" + rest).find("PKCS #12") != std::string::npos);
  CHECK(
      way("\x06\x09\x2a\x86\x48\x86\xf7\x0d\x01\x07\x02" + rest).find("pkcs7 -print_certs -inform")
      != std::string::npos);
  CHECK(way_to_pem("-----BEGIN PKCS7-----\n", "x509").find("pkcs7 -print_certs -in ")
        != std::string::npos);
  for (const std::string_view text : {"", "0", "0123456789", "\x30\x84", "\x30\xff", "hello"})
    CHECK(way_to_pem(text, "x509").empty());
}

TEST_CASE("user_file: PEM in one line, and blocks that are cut off") {
  CHECK(pem_lines("\"-----BEGIN A-----\\nAAAA\\n-----END A-----\\n\"")
        == "\n-----BEGIN A-----\nAAAA\n-----END A-----\n\n");
  CHECK(pem_lines("-----BEGIN A-----\nA\\nA\n") == "-----BEGIN A-----\nA\\nA\n");
  CHECK(pem_lines("-----BEGIN A-----\rAAAA\r") == "-----BEGIN A-----\nAAAA\n");
  CHECK_FALSE(unread_pem_line("-----BEGIN A-----\n-----END A-----\n"));
  CHECK(unread_pem_line("-----BEGIN A-----\n-----END A-----\n-----BEGIN A-----\n") == 3U);
}

TEST_CASE("user_file: encoded data outside a block is found, whatever surrounds it") {
  const std::string first = "-----BEGIN A-----\nAAAA\n-----END A-----\n";
  const std::string data = "MIHBMGkCAQEwCgYIKoZIzj0EAwIwDjEMMAoGA1UEAwwDdHdvFw0yNzAxMDEwMTAw";
  const std::string edge = GENERATE("\"", "\xc2\xa0", " | ", "`", "<br>", "echo ");
  const auto line = [&](const std::string& text) { return edge + text + edge + "\n"; };
  const auto begin = line("-----BEGIN A-----"), end = line("-----END A-----");
  CHECK(unread_pem_line(first + begin + line(data) + end) == 5U);
  CHECK(unread_pem_line(first + begin + line(data.substr(0, 32)) + end) == 5U);
  CHECK(unread_pem_line(first + line(data.substr(8))) == 4U);
  CHECK(unread_pem_line(first + "# -----BEGIN starts a block\n" + begin + line(data)) == 6U);
  for (const std::string start : {"MFkwEwYH", "MC4CAQAw", "MIIBIjAN", "MIMBAAAw"})
    CHECK(unread_pem_line(first + "key: " + line(start + data)) == 4U);
  CHECK(unread_pem_line(first + "list: " + line(data)) == 4U);
  CHECK(unread_pem_line(first + "# -----BEGIN A----- starts a block\n" + line(data)) == 5U);
  CHECK_FALSE(unread_pem_line(first + "#" + begin + "#" + line(data) + "#" + end));
  CHECK_FALSE(unread_pem_line(first + "# -----BEGIN A----- (old)\n" + data + "\n#" + end));
  CHECK_FALSE(unread_pem_line(first + "#-----BEGIN A-----\n" + data + "\n-----END A-----\n"));
}

TEST_CASE("user_file: what tools print between PEM blocks is prose") {
  const std::string prose = GENERATE(
      "pin-sha256:47DEQpj8HBSa+/TImW+5JCeuQeRkm5NMpJWZG3hSuFU=",
      "kid: MjhDRjk3RkM5NEQxNTRGNkFEQjc4QkVCNUQ3MEI3OUM5QzFBRDY4Mg",
      "kid=MDhDRjk3RkM5NEQxNTRGNkFEQjc4QkVCNUQ3MEI3OUM5QzFBRDY4Mg",
      "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIOLBgp1GsljhM2TJ+sbHjaiH9txEUvgdDTAzHv2P24do ada",
      "sha256//47DEQpj8HBSa+/TImW+5JCeuQeRkm5NMpJWZG3hSuFU=",
      "SHA-384 OLBgp1GsljhM2TJ+sbHjaiH9txEUvgdDTAzHv2P24donTt6/529l+9Ua0vFImLlb",
      "URI:http://example.org/CertEnroll/CORPSRVPKI01/CorpIssuingCAG2TLSRSA4096.crt",
      "SHA256 E3B0C44298FC1C149AFBF4C8996FB92427AE41E4649B934CA495991B7852B855",
      "URI:http://example.org/pki/Certificates/Production/ExampleRootAuthority2027.crl");
  CHECK_FALSE(unread_pem_line(prose + "\n-----BEGIN A-----\nAAAA\n-----END A-----\n" + prose));
}
