// The rules for the options of a gateway.
#pragma once

#include "rollcall/gateway_options.hpp"

#include <functional>
#include <string>

namespace rollcall::gateway {

/// The CLI's value of `gateway_options::unready`. Any other function there affects only /ready, but
/// this one also keeps a starting gateway from serving as the first of its cluster.
struct node_readiness {
  std::function<std::string()> unready;
  /// Says why the node may still have peers that it has not found. Called in any thread.
  std::function<std::string()> missing_peers;

  std::string operator()() const { return unready(); }
};

/// Returns the first rule that is broken: bad_option, bad_address, not_loopback.
problem validate(const gateway_options&);

/// The part of that which checks each rule, name and URL for access. Returns what is wrong.
std::string check_access_values(const gateway_options&);

} // namespace rollcall::gateway
