#include "base/user_file.hpp"

#include "base/descriptor.hpp"

#include <algorithm>
#include <cerrno>
#include <fcntl.h>
#include <system_error>

namespace rollcall {

user_file read_user_file(const std::string& path, std::size_t most) {
  const descriptor file{::open(path.c_str(), O_RDONLY | O_CLOEXEC)};
  if (!file) return {{}, std::generic_category().message(errno)};
  std::string bytes;
  std::string chunk(std::min<std::size_t>(most + 1, 64 * 1024), '\0');
  while (bytes.size() <= most) {
    const auto n = ::read(file.get(), chunk.data(), chunk.size());
    if (n == 0) break;
    if (n > 0)
      bytes.append(chunk, 0, static_cast<std::size_t>(n));
    else if (errno != EINTR)
      return {{}, std::generic_category().message(errno)};
  }
  if (bytes.size() > most)
    return {{}, "it has more than " + std::to_string(most) + " bytes: is it the right file?"};
  if (is_utf16(bytes)) return {{}, "it is UTF-16 text: save it as UTF-8"};
  return {std::move(bytes), {}};
}

std::string_view without_mark(std::string_view x) noexcept {
  constexpr std::string_view mark = "\xef\xbb\xbf";
  return x.starts_with(mark) ? x.substr(mark.size()) : x;
}

bool is_utf16(std::string_view x) noexcept {
  if (x.size() < 4) return false;
  return (x.starts_with("\xff\xfe") && x[3] == '\0') || (x.starts_with("\xfe\xff") && x[2] == '\0');
}

std::string pem_lines(std::string_view x) {
  if (x.find('\n') == x.npos && x.find('\r') != x.npos) { // as old programs end lines
    std::string result{x};
    std::replace(result.begin(), result.end(), '\r', '\n');
    return result;
  }
  if (x.find("-----\\n") == std::string_view::npos
      && x.find("-----\\r\\n") == std::string_view::npos)
    return std::string{x};
  std::string result;
  result.reserve(x.size());
  for (std::size_t i = 0; i < x.size(); ++i) {
    if (x[i] == '\\' && i + 1 < x.size() && (x[i + 1] == 'n' || x[i + 1] == 'r')) {
      if (x[++i] == 'n') result += '\n';
    } else {
      result += x[i] == '"' || x[i] == '\'' ? '\n' : x[i]; // a block begins and ends with its line
    }
  }
  return result;
}

bool pem_is_cut(std::string_view x) noexcept {
  const auto count = [x](std::string_view part) {
    std::size_t n = 0;
    for (auto i = x.find(part); i != x.npos; i = x.find(part, i + part.size())) ++n;
    return n;
  };
  return count("-----BEGIN") != count("-----END");
}

namespace {

/// Returns what follows the head of an ASN.1 sequence; empty if the text is no such sequence, or is
/// shorter than it says.
std::string_view in_sequence(std::string_view x) noexcept {
  if (x.size() < 2 || x[0] != '\x30') return {};
  const auto first = static_cast<unsigned char>(x[1]);
  std::size_t size = first;
  std::size_t head = 2;
  if (first == 0x80) return x.substr(head); // its end is marked
  if (first > 0x80) {
    head += first & 0x7f;
    if (head > 6 || head > x.size()) return {};
    size = 0;
    for (std::size_t i = 2; i < head; ++i) size = size << 8 | static_cast<unsigned char>(x[i]);
  }
  return size <= x.size() - head ? x.substr(head, size) : std::string_view{};
}

} // namespace

std::string way_to_pem(std::string_view x, std::string_view expected) {
  using namespace std::string_view_literals;
  constexpr auto signed_data = "\x06\x09\x2a\x86\x48\x86\xf7\x0d\x01\x07\x02"sv;
  std::string form = "DER", command{expected};
  if (x.find("-----BEGIN PKCS7-----") != x.npos) {
    form = "PKCS #7";
    command = "pkcs7 -print_certs";
  } else {
    const auto content = in_sequence(x);
    if (content.empty() || content.end() != x.end()) return {};
    if (content.starts_with("\x02\x01\x03"sv)) {
      form = "PKCS #12";
      command = "pkcs12 -nodes";
    } else if (content.starts_with(signed_data)) {
      form = "PKCS #7";
      command = "pkcs7 -print_certs -inform DER";
    } else {
      if (content.starts_with('\x02')) command = "pkey"; // the version of a private key
      if (in_sequence(content).starts_with('\xa0')) command = "x509"; // that of a certificate
      command += " -inform DER";
    }
  }
  return "it is in " + form + " form: convert it to PEM with openssl " + command
         + " -in FILE -out NEW_FILE";
}

} // namespace rollcall
