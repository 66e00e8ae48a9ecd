#include "cluster/caf/peer_user.hpp"

#include "base/address.hpp"
#include "base/platform.hpp"
#include "cluster/caf/connection.hpp"

#include <cerrno>
#include <string>
#include <sys/socket.h>

namespace rollcall::cluster {

namespace {

/// Returns nothing if the connection was reset.
std::optional<std::string> ip_of_peer(int fd) {
  sockaddr_storage x{};
  socklen_t size = sizeof x;
  if (::getpeername(fd, reinterpret_cast<sockaddr*>(&x), &size) != 0) return std::nullopt;
  return numeric(reinterpret_cast<const sockaddr*>(&x), size).ip;
}

problem unknown_owner(int error) {
  if (error == EMFILE || error == ENFILE)
    return {errc::unreachable,
            "this node cannot look up the peer's user: give this process more file descriptors"};
  if (error == EOVERFLOW)
    return user_refusal("the peer's user is unknown, because this node's user ID also stands for "
                        "all users outside its user namespace");
  return user_refusal("the peer's user is unknown, because neither AF_NETLINK nor /proc shows its "
                      "socket ("
                      + text_of(error) + ")");
}

} // namespace

bool has_loopback_peer(int fd) { return ip_of_peer(fd).transform(is_loopback).value_or(false); }

peer_user check_peer_user(int fd, std::optional<std::uint32_t> named) {
  if (const auto ip = ip_of_peer(fd); ip && !is_loopback(*ip))
    return {.problem = user_refusal("the peer is not on a loopback address")};
  const auto owner = platform::owner_of_peer(fd);
  if (owner == platform::socket_owner::own_user) return {.is_own = true};
  if (owner == platform::socket_owner::unknown) return {.problem = unknown_owner(errno)};
  // A peer that rejects us closes its socket, and we must still report the reason.
  if (owner == platform::socket_owner::nobody && (!named || named == platform::comparable_user()))
    return {};
  return {.problem = user_refusal("the peer runs as another user")};
}

problem user_refusal(std::string_view fact) {
  return {errc::not_loopback,
          std::string{fact}
              + ", and without TLS a node links only with processes of its own user: give both "
                "nodes a TLS certificate, key and CA, or set insecure (insecure_plain_tcp) on both "
                "if every user of the host is trusted"};
}

} // namespace rollcall::cluster
