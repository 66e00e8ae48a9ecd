// Describes what a caller may do, and why, for `rollcall token --explain`.
//
// Pure.
#pragma once

#include "gateway/auth/rules.hpp"

#include <string>
#include <vector>

namespace rollcall::gateway {

/// Returns lines of text. `effects` are those of `access_rules::apply` on this grant, which must
/// still have its claims.
std::string explain_grant(const gateway_options&, const grant&,
                          const std::vector<rule_effect>& effects);

} // namespace rollcall::gateway
