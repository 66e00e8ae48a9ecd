#include "base/user_file.hpp"

#include "base/descriptor.hpp"
#include "base/text.hpp"

#include <algorithm>
#include <cerrno>
#include <fcntl.h>
#include <system_error>
#include <utility>

namespace rollcall {

std::expected<std::string, std::string> read_user_file(const std::string& path, std::size_t most) {
  const descriptor file{::open(path.c_str(), O_RDONLY | O_CLOEXEC)};
  if (!file) return std::unexpected{std::generic_category().message(errno)};
  std::string bytes;
  std::string chunk(std::min<std::size_t>(most + 1, 64 * 1024), '\0');
  while (bytes.size() <= most) {
    const auto n = ::read(file.get(), chunk.data(), chunk.size());
    if (n == 0) break;
    if (n > 0)
      bytes.append(chunk, 0, static_cast<std::size_t>(n));
    else if (errno != EINTR)
      return std::unexpected{std::generic_category().message(errno)};
  }
  if (bytes.size() > most)
    return std::unexpected{"it has more than " + std::to_string(most)
                           + " bytes: is it the right file?"};
  return bytes;
}

std::string_view without_mark(std::string_view x) noexcept {
  constexpr std::string_view mark = "\xef\xbb\xbf";
  return x.starts_with(mark) ? x.substr(mark.size()) : x;
}

namespace {

/// Certificates and revocation lists begin with "MI" in base64, and take more than one line of PEM.
bool has_encoded_object(std::string_view line) {
  constexpr auto digits = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/-_";
  constexpr std::size_t pem_line = 64;
  for (auto at = line.find("MI"); at != line.npos; at = line.find("MI", at + 1))
    if (const auto run = line.substr(at, pem_line);
        run.size() == pem_line && run.find_first_not_of(digits) == run.npos)
      return true;
  return false;
}

/// curl's cacert.pem underlines names with "=", which is only padding in base64.
bool is_base64_line(std::string_view line) {
  constexpr auto base64 = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/=";
  // `openssl -text` prints shorter lines of these characters, such as "Validity".
  constexpr std::size_t min_size = 32;
  return line.size() >= min_size && line.find_first_not_of(base64) == line.npos
         && line.find_first_not_of('=') != line.npos;
}

bool has_marker(std::string_view line) {
  return line.contains("-----BEGIN") || line.contains("-----END");
}

/// Returns what is wrong with the characters of a line, or null.
const char* wrong_characters(std::string_view line) {
  if (line.contains('\0')) return "has a NUL byte: convert UTF-16 to UTF-8, and DER with openssl";
  if (line.contains('\r')) return "has a carriage return inside it: end each line with LF or CRLF";
  if (std::ranges::any_of(line, [](unsigned char c) { return c < ' ' && c != '\t'; }))
    return "has a control character: remove it, or convert a binary file with openssl";
  return nullptr;
}

/// Returns what is wrong with a line that mentions BEGIN or END, or null.
const char* wrong_marker(std::string_view line, bool in_block) {
  if (line != without_mark(line)) return "begins with a byte order mark: remove it";
  if (line.contains("\\n")) return "has \\n instead of line breaks: use real ones";
  if (in_block && line.starts_with("-----BEGIN "))
    return "begins a block inside another one: add the END line of that block";
  if (!in_block && line.starts_with("-----END "))
    return "ends a block that has not begun: add its BEGIN line, or put # before this line";
  const std::string_view marker = in_block ? "-----END " : "-----BEGIN ";
  if (!line.starts_with(marker) || line.find("-----", marker.size()) != line.size() - 5)
    return "must have nothing but -----BEGIN TYPE----- or -----END TYPE-----: remove quotes and "
           "other text, restore the line breaks, or put # before a comment";
  return nullptr;
}

/// Returns what is wrong with a line outside the blocks, or null.
const char* wrong_prose(std::string_view line) {
  // A comment may be a line of a block that is commented out, but not a whole block.
  if (line.starts_with('#'))
    return line.contains("-----BEGIN") && has_encoded_object(line)
               ? "has a whole block in a comment: restore its line breaks, or remove it"
               : nullptr;
  if (has_encoded_object(line) || is_base64_line(line))
    return "has base64 outside a block: add the BEGIN and END lines, or put # before each line";
  return nullptr;
}

std::string pem_error(std::size_t line, std::string_view what) {
  return "is not valid PEM: line " + std::to_string(line) + " " + std::string{what};
}

} // namespace

std::expected<std::string, std::string> checked_pem(std::string_view file) {
  using namespace std::string_view_literals;
  // Some programs write a C string's terminator.
  constexpr auto padding = " \t\r\0"sv;
  // The `copy` of Windows ends the files that it joins with Ctrl-Z.
  auto rest = without_mark(file);
  if (const auto last = rest.find_last_not_of(" \t\r\n\0"sv);
      last != rest.npos && rest[last] == '\x1a')
    rest = rest.substr(0, last);
  std::string text;
  std::size_t block_at = 0; // the number of the BEGIN line; 0 outside the blocks
  bool has_content = false;
  for (std::size_t number = 1; !rest.empty(); ++number) {
    auto line = rest.substr(0, rest.find('\n'));
    rest.remove_prefix(std::min(line.size() + 1, rest.size()));
    line = trim(line, padding);
    const bool in_block = block_at != 0;
    const bool is_comment = !in_block && line.starts_with('#');
    const bool is_marker = !is_comment && has_marker(line);
    const char* wrong = wrong_characters(line);
    if (wrong == nullptr && is_marker) wrong = wrong_marker(line, in_block);
    if (wrong == nullptr && !in_block) wrong = wrong_prose(line);
    if (wrong != nullptr) return std::unexpected{pem_error(number, wrong)};
    if (is_marker && in_block && !has_content)
      return std::unexpected{pem_error(block_at, "begins an empty block: fill it, or remove it")};
    if (is_marker) block_at = in_block ? 0 : number;
    has_content = !is_marker && (has_content || !line.empty());
    text.append(is_comment ? ""sv : line) += '\n';
  }
  if (block_at != 0)
    return std::unexpected{
        pem_error(block_at, "begins a block that has no END line: copy the whole block")};
  return text;
}

std::string damaged_pem_block(std::string_view text, std::size_t unread) {
  const auto read = text.substr(0, text.size() - std::min(unread, text.size()));
  const auto begin = read.rfind("-----BEGIN ");
  const auto lines_before =
      std::ranges::count(read.substr(0, begin == read.npos ? 0 : begin), '\n');
  return pem_error(static_cast<std::size_t>(lines_before) + 1,
                   "begins a block whose content is damaged: copy that block again");
}

} // namespace rollcall
