// The rights of a client, and the key that it may use.
//
// Pure. The claims of a JWT become a `grant`. Without tokens everything is allowed.
#pragma once

#include "rollcall/gateway_options.hpp"

#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <variant>

namespace rollcall::gateway {

bool matches(std::string_view pattern, std::string_view topic) noexcept;

/// The names of permissions in tokens, rules and messages.
inline constexpr std::pair<right, std::string_view> right_names[] = {
    {right::read, "read"},
    {right::track, "track"},
    {right::broadcast, "broadcast"},
    {right::disconnect, "disconnect"},
    {right::backend, "backend"}};
std::optional<right> right_named(std::string_view name) noexcept;
/// Returns a list such as "read, track".
std::string permission_names(unsigned bits);

/// Returns the bits in `grant::topics` for permissions that may be used only under a guest's key.
/// A token without a subject gets those from rules, beside the ones of its claim `topics`.
constexpr unsigned as_guest(unsigned bits) noexcept { return bits << 8U; }

/// A token may be valid, but the key that would verify it has not arrived. With another `why`,
/// something else keeps the gateway from deciding.
struct awaits_keys {
  static constexpr std::string_view text =
      "the token is signed by a key that the gateway does not know yet: try again in a few seconds, "
      "and check --jwt-key-url if this persists";
  std::string_view why = text;
};
/// The grant of a client, or why it is rejected, or that the gateway cannot tell yet.
using admission = std::variant<grant, std::string, awaits_keys>;

/// Returns the user whose bans and removals end the connections of this grant.
inline const std::optional<std::string>& user_of(const grant& x) noexcept {
  return x.subject ? x.subject : x.hidden.name;
}

/// Returns true if an HTTP request with this grant speaks as the application.
bool is_backend(const grant&) noexcept;
/// Returns true if two tokens differ only in times and IDs, as they do after a plain renewal.
bool have_same_claims(const grant&, const grant&);
/// Returns true if the options name a secret or public keys, so that tokens are verified.
bool verifies_tokens(const gateway_options&) noexcept;

/// What to do with a claim `topics` of another form. Where permissions can also come from elsewhere,
/// it is probably a provider's own claim.
enum class foreign_topics : bool { reject, ignore };
foreign_topics foreign_topics_of(const gateway_options&) noexcept;

/// Reads the claims `sub`, `exp`, `nbf` and `topics`, and keeps all for handlers. `claims`: the payload of the token, as JSON
/// text. Returns what is wrong if a claim is not as docs/web/authentication.md describes it.
std::variant<grant, std::string> read_claims(std::string_view claims,
                                             foreign_topics = foreign_topics::reject);

} // namespace rollcall::gateway
