// What the endpoint does only for peers that run release 0.1.
//
// Such a peer has one CAF route for both its links and its application's connections, and that
// route changes with each new connection. So its packets may arrive outside the broker of our
// links.
#include "cluster/caf/endpoint.hpp"

#include <utility>

namespace rollcall::cluster {

/// Returns the handle by which our links know the sender, or null if the sender must be ignored.
/// With TLS, only packets that arrive over a link's own connection count.
caf::strong_actor_ptr endpoint::known_sender(const caf::strong_actor_ptr& from) const {
  if (!from || channels_.count(from.get()) != 0) return from;
  auto result = over_links(setup_.broker, from);
  return result.get() == from.get() || setup_.tls == nullptr ? result : nullptr;
}

/// Handles a packet that arrived over a connection of the application. If that connection was there
/// first, the peer closes the one that it dials for a link, but it accepts one that we dial. So its
/// hello becomes a hint to dial it.
void endpoint::on_stray(const caf::strong_actor_ptr& from, std::string_view bytes) {
  ++stats_.dropped_unknown;
  const auto packet = open_packet(bytes);
  if (packet.kind != packet_kind::hello) return;
  if (meter_.take(to_string(from->node()), packet.kind, now()) != mesh::packet_meter::verdict::ok)
    return;
  auto decoded = decode_hello(packet.body);
  if (decoded.code == errc::none && decoded.hello.cluster == setup_.mesh.cluster)
    step(mesh::heard_of{std::move(decoded.hello.node), std::move(decoded.hello.address)});
}

} // namespace rollcall::cluster
