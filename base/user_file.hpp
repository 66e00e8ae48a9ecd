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
/// Reads a whole file. Refuses directories, files of more than `most` bytes, and UTF-16 text, for
/// which all readers of secrets and certificates see nothing but garbage.
user_file read_user_file(const std::string& path, std::size_t most);

/// Removes the byte order mark, which Windows programs write before UTF-8.
std::string_view without_mark(std::string_view) noexcept;
/// Returns true for text that begins with the mark of UTF-16 and a character of Latin script.
bool is_utf16(std::string_view) noexcept;

/// Returns PEM text with one line per line: variables of an environment and JSON files hold it in
/// one line, with `\n` for its ends, often in quotes. Removes indentation and byte order marks.
std::string pem_lines(std::string_view);
/// Returns the number of the first line with encoded data that OpenSSL would skip, or with a marker
/// that lacks its counterpart. Prose and blocks that are commented out do not count.
std::optional<std::size_t> unread_pem_line(std::string_view) noexcept;
/// Returns the error message, without its subject.
std::string damaged_pem_message(std::size_t line);

/// Returns the form of a file in DER, PKCS #7 or PKCS #12 form, and the command that makes PEM of
/// it; empty if it is none of them. `expected`: what openssl reads if the bytes do not tell, such
/// as "crl". Pure.
std::string way_to_pem(std::string_view bytes, std::string_view expected);

} // namespace rollcall
