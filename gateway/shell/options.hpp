// The rules for the options of a gateway.
#pragma once

#include "rollcall/gateway_options.hpp"

namespace rollcall::gateway {

/// Returns the first rule that is broken: bad_option, bad_address, not_loopback.
problem validate(const gateway_options&);

/// The part of that which checks each rule, name and URL for access. Returns what is wrong.
std::string check_access_values(const gateway_options&);

} // namespace rollcall::gateway
