// Resolves the handles of actors that other nodes track, and responds to such requests of peers.
//
// The request goes over the link to the node that tracks the actor, and the response has a handle
// of that node, so no third node is involved. The messages consist of types that CAF itself
// registers. Each handle has a message of its own, so that cluster/wire/basp_check.hpp can verify
// that the handle belongs to the peer.
//
// Thread-safety: only the actor that owns the resolver may use it.
#pragma once

#include "cluster/caf/messages.hpp"
#include "cluster/mesh/resolve_table.hpp"

namespace rollcall::cluster {

class actor_resolver {
public:
  actor_resolver(caf::event_based_actor& owner, std::size_t max_open_per_shard)
      : self_(&owner), max_open_per_shard_(max_open_per_shard) {}

  /// The request ends with the last response, with the link, or after a timeout.
  caf::result<resolved> ask_peer(std::uint64_t channel, const caf::actor& peer,
                                 const resolve_remote&);
  void on_channel_lost(std::uint64_t channel);

  bool has_room(const std::vector<caf::actor>& shards) const;
  /// Responds with null if no shard tracks the actor, and with `unreachable` if one of them cannot
  /// tell, because it has exited or not started. Requires at least one shard.
  caf::result<caf::strong_actor_ptr> ask_shards(const std::vector<caf::actor>& shards,
                                                const actor_number&);

  /// Releases all promises, which refer to the owner.
  void clear();

private:
  template <class Response>
  using table = resolve_table<held_actor, caf::typed_response_promise<Response>>;

  void fail(std::uint64_t id, errc);

  caf::event_based_actor* self_;
  std::size_t max_open_per_shard_;
  table<resolved> to_peers_;
  table<caf::strong_actor_ptr> to_shards_;
};

} // namespace rollcall::cluster
