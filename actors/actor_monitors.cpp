#include "actors/actor_monitors.hpp"

#include "actors/call.hpp" // for the `inspect` of timer_msg
#include "base/hash.hpp"
#include "rollcall/detail/caf_system.hpp"

#include <memory>
#include <utility>

namespace rollcall::actors {

namespace {

std::uint32_t hash_of_actor(std::uint64_t actor) noexcept {
  return static_cast<std::uint32_t>(hash_number(actor) >> 32);
}

void send_exited(const caf::actor_addr& observer, std::uint64_t actor) {
  if (const auto to = caf::actor_cast<caf::strong_actor_ptr>(observer))
    to->get()->enqueue(
        compat::make_element(nullptr, caf::make_message_id(), timer_msg{actor_exited{actor}}),
        nullptr);
}

/// The part of a monitor that the monitored actor owns.
class exit_hook final : public caf::attachable {
public:
  /// Selects the hooks of one observer in `detach`.
  struct selector {
    static constexpr std::size_t token_type = 0x726f6c6c; // CAF's own types count from 0.
    const caf::actor_addr& observer;
  };

  exit_hook(caf::actor_addr observer, std::uint64_t actor)
      : observer_(std::move(observer)), actor_(actor) {}

  void actor_exited(const caf::error&, compat::executor*) override {
    send_exited(observer_, actor_);
  }
  bool matches(const token& what) override {
    return what.subtype == selector::token_type
           && static_cast<const selector*>(what.ptr)->observer == observer_;
  }

private:
  caf::actor_addr observer_;
  std::uint64_t actor_;
};

} // namespace

actor_monitors::~actor_monitors() {
  index_.for_each([this](crdt::handle slot) { std::destroy_at(&address_in(slot)); });
}

void actor_monitors::set_observer(caf::actor_addr observer) {
  index_.for_each([this](crdt::handle slot) { detach(address_in(slot)); });
  observer_ = std::move(observer);
  index_.for_each([this](crdt::handle slot) { attach(address_in(slot)); });
}

void actor_monitors::add(const caf::actor_addr& who) {
  if (slot_of(who.id()) != 0) return;
  const auto slot = slots_.allocate(sizeof(caf::actor_addr));
  std::construct_at(slots_.at<caf::actor_addr>(slot), who);
  index_.insert(hash_of_actor(who.id()), slot);
  attach(who);
}

bool actor_monitors::remove(std::uint64_t actor) {
  const auto slot = slot_of(actor);
  if (slot == 0) return false;
  detach(address_in(slot));
  index_.erase(hash_of_actor(actor), slot);
  std::destroy_at(&address_in(slot));
  slots_.free(slot, sizeof(caf::actor_addr), 0);
  if (size() == 0) slots_.settle();
  return true;
}

void actor_monitors::clear() {
  for (const auto actor : ids()) remove(actor);
  observer_ = nullptr;
}

caf::strong_actor_ptr actor_monitors::find(std::uint64_t actor) const {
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
  constexpr auto allocator_overhead = 2 * sizeof(void*);
  return slots_.bytes_held() + index_.bytes_held()
         + size() * (sizeof(exit_hook) + allocator_overhead);
}

crdt::handle actor_monitors::slot_of(std::uint64_t actor) const {
  return index_.find(hash_of_actor(actor),
                     [&](crdt::handle slot) { return address_in(slot).id() == actor; });
}

// CAF runs the hook at once if the actor has exited but still exists.
void actor_monitors::attach(const caf::actor_addr& who) const {
  if (const auto strong = caf::actor_cast<caf::strong_actor_ptr>(who))
    strong->get()->attach(std::make_unique<exit_hook>(observer_, who.id()));
  else
    send_exited(observer_, who.id());
}

void actor_monitors::detach(const caf::actor_addr& who) const {
  if (const auto strong = caf::actor_cast<caf::strong_actor_ptr>(who))
    strong->get()->detach(exit_hook::selector{observer_});
}

} // namespace rollcall::actors
