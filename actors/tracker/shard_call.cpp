#include "actors/tracker/shard_call.hpp"

namespace rollcall::actors {

namespace {

/// A call that goes to one actor of a shard after another, until one of them begins it.
struct lasting_call {
  std::shared_ptr<tracker_state> home;
  std::size_t number;
  shard_call operation;
  caf::actor_addr receiver{};

  void operator()(const expected<inner_shard>& to) {
    if (!to) return operation.run(to.error());
    receiver = to->address();
    const auto kind = operation.kind;
    call_shard(*to, {shared_reply{std::move(*this)}, kind});
  }
  void deliver(const expected<shard*>& inside) const { operation.run(inside); }
  void fail() {
    const auto tracker = home; // The call may end before this function returns.
    const auto former = receiver;
    tracker->shards().with_successor(number, former, std::move(*this));
  }
};

} // namespace

call_origin origin_of_call(const tracker_state& home, std::uint64_t sender) {
  // Only a starting shard holds calls. After the tracker's end, the system may be gone.
  const bool needs_author =
      sender == 0 && known_stage(home) == held_calls::stage::starting && home.ended() == errc::none;
  return {sender, needs_author ? home.system().logger().thread_local_aid() : 0};
}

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

void call_shard_or_successor(const std::shared_ptr<tracker_state>& home, std::size_t number,
                             shard_call operation) {
  home->shards().with_shard(number, lasting_call{home, number, std::move(operation)});
}

void send_after_start(tracker_state& where, std::size_t number, shard_call&& operation) {
  const auto send = [number](const tracker_state& to, shard_call&& x) {
    call_shard(to, number < to.size() ? number : to.shards().first_running(), std::move(x));
  };
  if (where.start()->is_open()) return send(where, std::move(operation));
  where.start()->hold([to = where.shared_from_this(), held = std::move(operation),
                       send](const caf::error& failure) mutable {
    if (failure) return held.run(failure);
    send(*to, std::move(held));
  });
}

} // namespace rollcall::actors
