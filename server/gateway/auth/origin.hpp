// Decides which pages may use the gateway, by the Origin header of the browser.
//
// Pure.
#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace rollcall::gateway {

/// Returns true if no origin was sent (not a browser), if it is in the list, or if it is that
/// of the gateway: equal to `host`, the Host header. The latter is accepted only for IP
/// addresses and localhost, because a name that an attacker points to us ("DNS rebinding")
/// would be equal on both sides, too.
bool origin_allowed(std::string_view origin, std::string_view host, bool encrypted,
                    const std::vector<std::string>& listed);

/// Returns true if a page of another site cannot have reached this host name by changing where its
/// own name points to (DNS rebinding): addresses, localhost, and hosts of listed origins.
bool host_allowed(std::string_view host, const std::vector<std::string>& listed);

/// Returns what is wrong with an origin of a list, which no browser would send; else empty.
std::string origin_problem(std::string_view);

} // namespace rollcall::gateway
