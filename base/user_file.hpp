// Small files that people write or copy: secrets, passphrases, certificates, keys.
//
//     const auto file = read_user_file("/etc/app/secret", 64 * 1024);
//     if (!file.why.empty()) ...;         // "No such file or directory"
//     const auto text = without_mark(file.bytes);
//
// All but `read_user_file` are pure.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

namespace rollcall {

struct user_file {
  std::string bytes;
  std::string why; ///< why it cannot be used; else empty
};
/// Reads a whole file. Refuses directories, and files of more than `most` bytes.
user_file read_user_file(const std::string& path, std::size_t most);

/// Removes the byte order mark, which Windows programs write before UTF-8.
std::string_view without_mark(std::string_view) noexcept;

/// Returns the text of a PEM file without indentation. Returns nothing if OpenSSL would skip a part
/// that may be data, such as a revocation list whose BEGIN line is damaged.
std::optional<std::string> checked_pem(std::string_view file);
/// The error for such a file, without its subject.
inline constexpr const char* not_pem = "is not valid PEM: it must be UTF-8 text with whole blocks, "
                                       "real line breaks, and # before each "
                                       "comment (convert other forms with openssl)";

} // namespace rollcall
