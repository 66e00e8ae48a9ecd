#include "base/user_file.hpp"

#include "base/descriptor.hpp"

#include <algorithm>
#include <cctype>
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

namespace {

constexpr std::string_view pem_begin = "-----BEGIN", pem_end = "-----END";

/// Removes the first line from `text`, and returns it without a byte order mark and outer spaces.
std::string_view take_pem_line(std::string_view& text) noexcept {
  auto line = text.substr(0, text.find('\n'));
  text.remove_prefix(std::min(line.size() + 1, text.size()));
  line = without_mark(line);
  line = line.substr(0, line.find_last_not_of(" \t\r") + 1);
  return line.substr(std::min(line.find_first_not_of(" \t"), line.size()));
}

/// Returns true for the content of a block: DER, UTF-16, or the first line of DER in base64.
bool is_pem_content(std::string_view line) noexcept {
  constexpr char der_object_id = 6;
  constexpr std::size_t base64_line = 64;
  const auto is_base64 = [](unsigned char c) { return std::isalnum(c) || c == '+' || c == '/'; };
  return line.find('\0') != line.npos || line.find(der_object_id) != line.npos
         || (line.starts_with('M') && line.size() >= base64_line
             && std::all_of(line.begin(), line.begin() + base64_line, is_base64));
}

/// Returns true for a line that only mentions the markers: it has both, or one amid other text,
/// and no word that is long enough to be the base64 of a block.
bool is_pem_prose(std::string_view line) noexcept {
  constexpr std::size_t longest_word = 40;
  const bool has_begin = line.find(pem_begin) != line.npos;
  const bool has_end = line.find(pem_end) != line.npos;
  if (!has_begin && !has_end) return false;
  if (has_begin != has_end && (line.starts_with('-') || line.ends_with('-'))) return false;
  std::size_t word = 0;
  return std::all_of(line.begin(), line.end(), [&](unsigned char c) {
    word = std::isalnum(c) || c == '+' || c == '/' ? word + 1 : 0;
    return word <= longest_word;
  });
}

std::string unescape_pem(std::string_view x) {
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

} // namespace

std::string pem_lines(std::string_view x) {
  if (x.find(pem_begin) == x.npos) return std::string{x}; // It may be binary.
  const auto text = unescape_pem(x);
  std::string result;
  for (std::string_view rest = text; !rest.empty();) result.append(take_pem_line(rest)) += '\n';
  std::replace(result.begin(), result.end(), '\r', '\n'); // as old programs end lines
  return result;
}

bool pem_is_cut(std::string_view x) noexcept {
  using namespace std::string_view_literals;
  if (x.find(pem_begin) == x.npos) return x.find(pem_end) != x.npos;
  x = x.substr(0, x.find_last_not_of("\0\n"sv) + 1); // Some programs write a C string's terminator.
  enum { outside, inside, commented_out } place = outside;
  while (!x.empty()) {
    const bool begins = x.starts_with("-----BEGIN "); // OpenSSL allows nothing before it.
    const auto line = take_pem_line(x);
    const auto has = [line](std::string_view part) { return line.find(part) != line.npos; };
    if (place == inside) {
      if (has(pem_begin)) return true;
      if (line.starts_with(pem_end)) place = outside;
    } else if (line.starts_with('#') || line.starts_with(';') || line.starts_with("//")) {
      if (has(pem_begin) && line.find(pem_begin) == line.find_first_not_of("#;/ \t"))
        place = commented_out;
      if (has(pem_end)) place = outside;
    } else if (!begins && is_pem_prose(line)) {
      continue;
    } else if (has(pem_begin)) {
      if (!begins || !line.ends_with("-----") || has(pem_end)) return true;
      place = inside;
    } else if (place == commented_out) {
      if (has(pem_end)) place = outside;
    } else if (has(pem_end) || is_pem_content(line)) {
      return true;
    }
  }
  return place == inside;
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
