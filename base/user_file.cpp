#include "base/user_file.hpp"

#include "base/descriptor.hpp"

#include <algorithm>
#include <cctype>
#include <cerrno>
#include <fcntl.h>
#include <system_error>
#include <utility>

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

/// Returns true if the base64 begins as a key, a certificate or a list does: with a sequence whose
/// first element is a sequence, an integer or an object identifier.
bool begins_as_der(std::string_view base64) noexcept {
  constexpr std::string_view digits =
      "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
  std::uint64_t bits = 0;
  for (const char c : base64.substr(0, 8)) bits = bits << 6 | (digits.find(c) & 63);
  const auto byte = [bits](std::uint64_t i) { return bits >> (40 - 8 * i) & 0xff; };
  if (byte(0) != 0x30 || byte(1) > 0x83) return false;
  const auto first = byte(byte(1) < 0x80 ? 2 : 2 + byte(1) - 0x80);
  return first == 0x30 || first == 2 || first == 6;
}

/// Returns true if the line has binary data, such as DER or UTF-16, or that much base64 in a row.
/// Paths and hexadecimal fingerprints lack base64's mix of capital and small letters. In a line
/// with a label, a URL, an SSH key or the name of a digest, the base64 must begin as that of DER
/// does.
bool has_encoded_data(std::string_view line, std::size_t min_length) noexcept {
  const auto labels = {":", "sha", "SHA", "ssh-", "kid ", "kid="};
  const bool is_labelled =
      std::ranges::any_of(labels, [line](const char* x) { return line.find(x) != line.npos; });
  auto rest = line;
  bool counts = false;
  constexpr char der_object_id = 6;
  std::size_t length = 0, capitals = 0, small = 0;
  return std::ranges::any_of(line, [&](unsigned char c) {
    if (length++ == 0) counts = !is_labelled || begins_as_der(rest);
    rest.remove_prefix(1);
    if (std::isupper(c)) ++capitals;
    if (std::islower(c)) ++small;
    if (!std::isalnum(c) && c != '+' && c != '/') length = capitals = small = 0;
    return c == '\0' || c == der_object_id
           || (counts && length >= min_length && capitals >= length / 4 && small >= length / 8);
  });
}

bool is_pem_comment(std::string_view line) noexcept {
  return line.starts_with('#') || line.starts_with(';') || line.starts_with("//");
}

/// Returns true if the next marker is the end of a block, and is commented out.
bool has_commented_end(std::string_view text) noexcept {
  for (text = text.substr(0, text.find(pem_begin)); !text.empty();)
    if (const auto line = take_pem_line(text); line.find(pem_end) != line.npos)
      return is_pem_comment(line);
  return false;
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

std::optional<std::size_t> unread_pem_line(std::string_view x) noexcept {
  using namespace std::string_view_literals;
  // Tools print a SHA-256 digest in 44 characters. Beside a marker, less suggests a narrow block.
  constexpr std::size_t min_base64 = 48, min_base64_at_marker = 24;
  if (x.find(pem_begin) == x.npos && x.find(pem_end) == x.npos) return {};
  x = x.substr(0, x.find_last_not_of("\0\n"sv) + 1); // Some programs write a C string's terminator.
  std::optional<std::size_t> open_block;
  bool is_commented_out = false, follows_marker = false;
  for (std::size_t number = 1; !x.empty(); ++number) {
    const bool begins = x.starts_with("-----BEGIN "); // OpenSSL allows nothing before it.
    const auto line = take_pem_line(x);
    const bool has_begin = line.find(pem_begin) != line.npos;
    const bool has_end = line.find(pem_end) != line.npos;
    const bool is_at_marker = std::exchange(follows_marker, has_begin) || has_begin;
    if (has_begin) is_commented_out = false;
    if (open_block) {
      if (has_begin) break;
      if (line.starts_with(pem_end)) open_block.reset();
    } else if (is_pem_comment(line)) {
      if (has_begin)
        is_commented_out = (line.ends_with("-----") || has_commented_end(x))
                           && line.find(pem_begin) == line.find_first_not_of("#;/ \t");
    } else if (begins) {
      if (!line.ends_with("-----") || has_end) return number;
      open_block = number;
    } else if (!is_commented_out) {
      // Prose mentions both markers, or one amid other text.
      if (has_begin != has_end && (line.starts_with('-') || line.ends_with('-'))) return number;
      if (has_encoded_data(line, is_at_marker ? min_base64_at_marker : min_base64)) return number;
    }
    if (has_end) is_commented_out = false;
  }
  return open_block;
}

std::string damaged_pem_message(std::size_t line) {
  return "has a block that is cut off or damaged, at line " + std::to_string(line)
         + ": copy it again, with nothing around its lines, or put # before a line of prose";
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
