#include "gateway/auth/pasted_pem.hpp"

#include "base/user_file.hpp"
#include "gateway/auth/json_web_key.hpp"

#include <algorithm>
#include <cctype>
#include <openssl/err.h>
#include <openssl/x509.h>

namespace rollcall::gateway {

namespace {

constexpr std::string_view pem_dashes = "-----";

/// Returns the label of the PEM block that would hold these bytes; empty if none does.
std::string pem_label_of(const std::string& der) {
  const auto parses = [&](auto parse, auto release) {
    const auto* from = reinterpret_cast<const unsigned char*>(der.data());
    auto* parsed = parse(nullptr, &from, static_cast<long>(der.size()));
    const auto* end = reinterpret_cast<const char*>(from);
    const bool whole = parsed != nullptr && end == der.data() + der.size();
    release(parsed);
    ERR_clear_error();
    return whole;
  };
  if (parses(d2i_PUBKEY, EVP_PKEY_free)) return "PUBLIC KEY";
  if (parses(d2i_X509, X509_free)) return "CERTIFICATE";
  return parses(d2i_AutoPrivateKey, EVP_PKEY_free) ? "PRIVATE KEY" : "";
}

/// Appends a line without its indentation, with each BEGIN and END on a line of its own.
void append_pem_line(std::string& to, std::string_view line) {
  line.remove_prefix(std::min(line.find_first_not_of(" \t\"'"), line.size()));
  const bool begins_block = line.starts_with("-----BEGIN ");
  while (begins_block && line.starts_with(pem_dashes)) {
    const auto close = line.find(pem_dashes, pem_dashes.size());
    if (close == line.npos) break;
    const auto end = close + pem_dashes.size();
    const auto next = std::min(line.find(pem_dashes, end), line.size());
    std::string body{line.substr(end, next - end)};
    std::erase_if(body, [](unsigned char c) { return std::isspace(c) != 0; });
    if (next != line.size() && !decode_base64(body)) { // a comment follows
      line = line.substr(0, end);
      break;
    }
    to.append(line.substr(0, end)).append("\n").append(body).append(body.empty() ? "" : "\n");
    line.remove_prefix(next);
    if (line.empty()) return;
  }
  to.append(line).append("\n");
}

} // namespace

std::string restore_pem(std::string_view given) {
  auto text = pem_lines(given);
  if (text.find(pem_dashes) == text.npos) {
    auto body = text;
    std::erase_if(body, [](unsigned char c) { return std::isspace(c) != 0 || c == '"'; });
    const auto label = pem_label_of(decode_base64(body).value_or(""));
    if (label.empty()) return text;
    return "-----BEGIN " + label + "-----\n" + body + "\n-----END " + label + "-----\n";
  }
  std::string result;
  for (std::string_view rest = text; !rest.empty();) {
    const auto line = rest.substr(0, rest.find('\n'));
    append_pem_line(result, line);
    rest.remove_prefix(std::min(line.size() + 1, rest.size()));
  }
  return result;
}

} // namespace rollcall::gateway
