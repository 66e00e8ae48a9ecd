#include "actors/shard/actor_monitors.hpp"

#include "base/hash.hpp"

#include <memory>
#include <utility>

namespace rollcall::actors {

namespace {

std::uint32_t hash_of_actor(std::uint64_t actor) noexcept {
  return static_cast<std::uint32_t>(hash_number(actor) >> 32);
}

} // namespace

actor_monitors::~actor_monitors() {
  index_.for_each([this](crdt::handle slot) { std::destroy_at(&address_in(slot)); });
}

void actor_monitors::set_observer(caf::actor_addr observer) {
  index_.for_each([this](crdt::handle slot) { hooks_.detach(address_in(slot)); });
  hooks_ = exit_hooks{std::move(observer)};
  index_.for_each([this](crdt::handle slot) { hooks_.attach(address_in(slot)); });
}

void actor_monitors::add(const caf::actor_addr& who) {
  if (slot_of(who.id()) != 0) return;
  const auto slot = slots_.allocate(sizeof(caf::actor_addr));
  std::construct_at(slots_.at<caf::actor_addr>(slot), who);
  index_.insert(hash_of_actor(who.id()), slot);
  hooks_.attach(who);
}

bool actor_monitors::remove(std::uint64_t actor) {
  const auto slot = slot_of(actor);
  if (slot == 0) return false;
  hooks_.detach(address_in(slot));
  index_.erase(hash_of_actor(actor), slot);
  std::destroy_at(&address_in(slot));
  slots_.free(slot, sizeof(caf::actor_addr), 0);
  if (size() == 0) slots_.settle();
  return true;
}

void actor_monitors::clear() {
  for (const auto actor : ids()) remove(actor);
  hooks_ = exit_hooks{nullptr};
}

void actor_monitors::report_exiting() const {
  index_.for_each([this](crdt::handle slot) { hooks_.report_if_exiting(address_in(slot)); });
}

cluster::held_actor actor_monitors::find(std::uint64_t actor) const {
  const auto slot = slot_of(actor);
  return slot == 0 ? nullptr : caf::actor_cast<caf::strong_actor_ptr>(address_in(slot));
}

std::vector<std::uint64_t> actor_monitors::ids() const {
  std::vector<std::uint64_t> result;
  result.reserve(size());
  index_.for_each([&](crdt::handle slot) { result.push_back(address_in(slot).id()); });
  return result;
}

std::size_t actor_monitors::memory_bytes() const noexcept {
  return slots_.bytes_held() + index_.bytes_held() + hooks_.memory_bytes();
}

crdt::handle actor_monitors::slot_of(std::uint64_t actor) const {
  return index_.find(hash_of_actor(actor),
                     [&](crdt::handle slot) { return address_in(slot).id() == actor; });
}

} // namespace rollcall::actors
