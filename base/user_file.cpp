#include "base/user_file.hpp"

#include "base/descriptor.hpp"
#include "base/text.hpp"

#include <algorithm>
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
  return {std::move(bytes), {}};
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

} // namespace

std::optional<std::string> checked_pem(std::string_view file) {
  using namespace std::string_view_literals;
  constexpr auto base64 = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/=";
  // `openssl -text` prints shorter lines of these characters, such as "Validity".
  constexpr std::size_t min_base64_line = 32;
  std::string text;
  bool in_block = false;
  for (auto rest = without_mark(file); !rest.empty();) {
    auto line = rest.substr(0, rest.find('\n'));
    rest.remove_prefix(std::min(line.size() + 1, rest.size()));
    line = trim(line, " \t\r\0"sv); // Some programs write a C string's terminator.
    if (std::ranges::any_of(line, [](unsigned char c) { return c < ' ' && c != '\t'; })) return {};
    const bool is_comment = !in_block && line.starts_with('#');
    // A comment may be a line of a block that is commented out, but not a whole block.
    if (is_comment && !line.contains("-----BEGIN")) continue;
    if (!in_block && has_encoded_object(line)) return {};
    if (is_comment) continue;
    if (line.contains("-----BEGIN") || line.contains("-----END")) {
      const std::string_view marker = in_block ? "-----END " : "-----BEGIN ";
      if (!line.starts_with(marker) || line.find("-----", marker.size()) != line.size() - 5)
        return {};
      in_block = !in_block;
    } else if (!in_block && line.size() >= min_base64_line
               && line.find_first_not_of(base64) == line.npos) {
      return {};
    }
    text.append(line) += '\n';
  }
  if (in_block) return {};
  return text;
}

} // namespace rollcall
