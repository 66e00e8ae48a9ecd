// Without TLS, a node links only with processes of its own user, unless it allows insecure plain
// TCP. The kernel says who has the other end of a connection.
//
// Thread-safety: any thread.
#pragma once

#include "cluster/wire/preamble.hpp"
#include "rollcall/errc.hpp"

#include <cstdint>
#include <optional>
#include <string_view>

namespace rollcall::cluster {

struct peer_user {
  bool is_own = false;
  /// Why it is not. This is empty if the peer has hung up, and did not name another user.
  rollcall::problem problem{};
};

/// Returns true if the other end of the connection has a loopback address.
bool has_loopback_peer(int fd);

/// Checks that a process of this user has the other end, and that it is on loopback. `named` is the
/// user in the peer's preamble. Requires that the peer has sent something: until it has accepted
/// the connection, its socket has no owner.
peer_user check_peer_user(int fd, std::optional<std::uint32_t> named);

/// Returns the refusal for this rule: `fact`, and then the two ways out.
problem user_refusal(std::string_view fact);

} // namespace rollcall::cluster
