// The rules of `gateway_options::allow`, which give permissions without the claim `topics`:
//
//     read, track, broadcast on room:*
//     read on user:{sub}, org:{org_id}:*
//     broadcast, backend on * if role=service_role
//     read on lobby for guests
//
// Rules only add permissions, so their order does not matter.
//
// Pure. Thread-safety: immutable; any thread.
#pragma once

#include "rollcall/gateway_options.hpp"

#include <cstddef>
#include <expected>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace rollcall::gateway {

/// Each join and event searches the patterns of its client. A token of 16 KiB has room for about
/// 300 UUIDs, and several rules may use them.
inline constexpr std::size_t max_rule_patterns = 1024;

struct access_rule {
  /// Text and claims alternate: `org:{id}:*` has the texts "org:" and ":*", and the claim "id".
  struct pattern {
    std::vector<std::string> texts{""}, claims{};
    /// The paths within which this pattern and the conditions read several claims, outermost first.
    std::vector<std::string> shared_paths{};
  };
  struct condition {
    std::string claim;
    std::optional<std::string> value; ///< empty: any value that does not mean "no"
  };

  unsigned rights = 0;
  std::vector<pattern> patterns;
  std::vector<condition> conditions; ///< all of them must hold
  bool for_guests = false;
};

/// Returns the rule, or what is wrong with it and what to write.
std::expected<access_rule, std::string> parse_rule(std::string_view text);

/// Returns a warning if a valid rule gives `disconnect` or `backend` to all users; otherwise empty.
std::string rule_warning(const std::string& text);

/// What one rule gives to one token.
struct rule_effect {
  struct topic {
    std::string name;
    bool is_prefix = false; ///< the star at the end of the name is a wildcard
  };
  unsigned rights = 0;
  std::vector<topic> topics{};
  std::string why_not{}; ///< if some or all topics are missing
  std::string warning{}; ///< if a value of a claim was left out for its separator
};

class access_rules {
public:
  /// Returns the rules, or what is wrong with the first bad one.
  static std::expected<access_rules, std::string> parse(const std::vector<std::string>& texts);

  /// Adds what the rules give to the grant of a verified token. Returns why the token must be
  /// rejected; empty if it need not. `effects`, if given, gets one entry for each rule.
  /// `warn`, if given, gets their warnings, which contain no values of claims.
  /// Complexity: about the rules plus the values of their claims, not their product.
  std::string apply(grant&, std::vector<rule_effect>* effects = nullptr,
                    const std::function<void(const std::string&)>& warn = nullptr) const;

  /// Returns the grant of a client without a token; nothing if no rule admits guests.
  const std::optional<grant>& guest() const noexcept { return guest_; }
  /// Returns true if guests have any permission in the topic.
  bool is_public(std::string_view topic) const noexcept;

private:
  std::vector<access_rule> rules_;
  std::optional<grant> guest_;
};

/// Returns why a topic cannot be private, as realtime-js may ask; empty if only clients that were
/// given a permission for it can reach it.
std::string_view why_not_private(const gateway_options&, const access_rules&,
                                 std::string_view topic);

} // namespace rollcall::gateway
