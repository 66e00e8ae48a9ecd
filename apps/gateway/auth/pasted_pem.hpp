// Repairs the PEM text of a key or certificate that has been through YAML, a form or a web page.
//
// Pure. Complexity: linear.
#pragma once

#include <string>
#include <string_view>

namespace rollcall::gateway {

/// Returns the text as OpenSSL reads it, if it was indented, joined into one line, or is bare
/// base64. A block that is commented out stays so.
std::string restore_pem(std::string_view text);

} // namespace rollcall::gateway
