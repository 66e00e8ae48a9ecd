#include "actors/state/shard_directory.hpp"

#include <utility>

namespace rollcall::actors {

shard_directory::shard_directory(std::size_t size, const std::atomic<errc>& ended)
    : ended_(ended), incarnations_(size), linked_(size), slots_(size) {
  for (auto& one : slots_) one.start.finish({}); // The tracker's own gate holds requests at first.
}

void shard_directory::publish(std::size_t shard, published_shard x) {
  auto next = std::make_unique<const published_shard>(std::move(x));
  crdt::read_mostly<published_shard>::values former; // freed without the lock
  std::unique_lock lock{publishing_};
  former = slots_[shard].face.replace(gate_, std::move(next));
  lock.unlock();
  slots_[shard].start.finish({});
}

void shard_directory::hold_requests(std::size_t shard, const caf::actor_addr& who) {
  const std::lock_guard guard{publishing_}; // A successor is published before or after all this.
  const auto is_current = [&](const published_shard* x) { return x && x->handle == who; };
  if (ended_.load() == errc::none && read(shard, is_current)) slots_[shard].start.restart();
}

void shard_directory::with_successor(
    std::size_t shard, const caf::actor_addr& former,
    std::move_only_function<void(const expected<inner_shard>&)> send) {
  hold_requests(shard, former); // An actor drops messages even before its `on_exit`.
  if (const auto why = ended_.load(); why != errc::none) return send(make_error(why));
  slots_[shard].start.hold_again(
      [this, shard, held = std::move(send)](const caf::error& /*none*/) mutable {
        held(find_shard(shard));
      });
}

expected<inner_shard> shard_directory::find_shard(std::size_t shard) const {
  auto found = handle(shard);
  if (!found) return make_error(found.error());
  return std::move(*found);
}

std::expected<inner_shard, errc> shard_directory::handle(std::size_t shard) const {
  return read(shard, [&](const published_shard* x) -> std::expected<inner_shard, errc> {
    if (x != nullptr && x->handle) return x->handle;
    if (const auto all = ended_.load(); all != errc::none) return std::unexpected{all};
    return std::unexpected{x != nullptr ? x->why : errc::shutting_down};
  });
}

std::size_t shard_directory::first_running() const {
  for (std::size_t i = 0; i < slots_.size(); ++i)
    if (handle(i)) return i;
  return 0;
}

void shard_directory::set_life(std::size_t shard, const replica_id& x) {
  const std::lock_guard guard{lives_};
  slots_[shard].life = x;
}

std::size_t shard_directory::shard_of_life(const replica_id& x) const {
  const std::lock_guard guard{lives_};
  for (std::size_t i = 0; i < slots_.size(); ++i)
    if (slots_[i].life == x) return i;
  return slots_.size();
}

} // namespace rollcall::actors
