#include "actors/tracker/shard_call.hpp"

namespace rollcall::actors {

void call_shard(const inner_shard& receiver, shard_call operation) {
  if (operation.try_answer && receiver) {
    auto& self = dynamic_cast<shard&>(*caf::actor_cast<caf::abstract_actor*>(receiver));
    if (operation.try_answer(self.while_idle())) return;
  }
  run_in<shard>(
      receiver, [run = std::move(operation.run)](shard& self) { run(&self); }, operation.kind);
}

void call_shard(const tracker_state& shards, std::size_t number, shard_call operation) {
  shards.shards().with_shard(
      number, [held = std::move(operation)](const expected<inner_shard>& to) mutable {
        if (!to) return held.run(to.error());
        call_shard(*to, std::move(held));
      });
}

} // namespace rollcall::actors
