// Small files that people write or copy: secrets, passphrases, certificates, keys.
//
//     const auto file = read_user_file("/etc/app/secret", 64 * 1024);
//     if (!file.why.empty()) ...;         // "No such file or directory"
//     const auto text = without_mark(file.bytes);
//
// All but `read_user_file` are pure.
#pragma once

#include <cstddef>
#include <expected>
#include <string>
#include <string_view>

namespace rollcall {

/// Returns a whole file, or why it cannot be used. Rejects directories, and files of more than
/// `most` bytes.
std::expected<std::string, std::string> read_user_file(const std::string& path, std::size_t most);

/// Removes the byte order mark, which Windows programs write before UTF-8.
std::string_view without_mark(std::string_view) noexcept;

/// Returns the text of a PEM file without indentation and comments, in as many lines. Rejects the
/// file if OpenSSL would skip a part that may be data, such as a revocation list whose BEGIN line
/// is damaged. The error has no subject: "is not valid PEM: line 3 ...".
std::expected<std::string, std::string> checked_pem(std::string_view file);
/// Returns such an error for the block of `text` at which OpenSSL has failed, with `unread` bytes
/// left.
std::string damaged_pem_block(std::string_view text, std::size_t unread);

} // namespace rollcall
