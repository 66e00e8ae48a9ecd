// Responds to each pull with one frame of a state transfer.
#pragma once

#include "cluster/gossip/shard_context.hpp"

namespace rollcall::cluster {

class responder {
public:
  explicit responder(shard_context& ctx) : ctx_(ctx) {}

  void on_pull(peer&, const frame&);
  void give_up_answers();

private:
  shard_context& ctx_;
};

} // namespace rollcall::cluster
