#include "actors/shard/exit_hooks.hpp"

#include "actors/messages/call.hpp" // for the `inspect` of timer_msg
#include "cluster/runtime/library_turn.hpp"

#include <array>
#include <bit>
#include <list>
#include <mutex>
#include <new>
#include <utility>

namespace rollcall::actors {

namespace {

constexpr std::size_t exit_hook_bytes = sizeof(caf::attachable) + 16;

} // namespace

struct exit_hooks::block {
  using slot_mask = std::uint64_t;
  struct slot {
    alignas(std::uint64_t) std::byte bytes[exit_hook_bytes];
  };

  std::shared_ptr<store> home;
  std::list<block>::iterator self;
  slot_mask free_slots = ~slot_mask{0};
  std::array<slot, 64> slots;
};

struct exit_hooks::store {
  /// Selects the hooks of one store in `detach`.
  struct selector {
    static constexpr std::size_t token_type = 0x726f6c6c; // CAF's own types count from 0.
    const store* home;
  };

  void send_exited(std::uint64_t actor, bool has_failed = false) const {
    if (const auto to = caf::actor_cast<caf::strong_actor_ptr>(observer))
      to->get()->enqueue(compat::make_element(nullptr, caf::make_message_id(),
                                              timer_msg{actor_exited{actor, has_failed}}),
                         nullptr);
  }

  caf::actor_addr observer;
  std::mutex mutex;        ///< Guards the list, and the masks of its blocks.
  std::list<block> blocks; ///< Those with a free slot come first.
};

class exit_hooks::hook final : public caf::attachable {
public:
  static caf::attachable_ptr make(const std::shared_ptr<store>& home, std::uint64_t actor) {
    static_assert(sizeof(hook) <= exit_hook_bytes);
    const std::lock_guard guard{home->mutex};
    auto& blocks = home->blocks;
    if (blocks.empty() || blocks.front().free_slots == 0) {
      blocks.emplace_front().home = home;
      blocks.front().self = blocks.begin();
    }
    auto& first = blocks.front();
    auto& slot = first.slots[static_cast<std::size_t>(std::countr_zero(first.free_slots))];
    first.free_slots &= first.free_slots - 1;
    if (first.free_slots == 0) blocks.splice(blocks.end(), blocks, first.self);
    return caf::attachable_ptr{new (&slot) hook{first, actor}};
  }

  /// CAF deletes a hook in any thread. The destructor also deletes the hooks that follow it.
  // NOLINTNEXTLINE(misc-new-delete-overloads): `make` allocates
  void operator delete(hook* ended, std::destroying_delete_t) {
    auto& owner = ended->owner_;
    const auto index = reinterpret_cast<block::slot*>(ended) - owner.slots.data();
    ended->~hook();
    std::list<block> empty; // It may own the store, so it is destroyed without the lock.
    const std::lock_guard guard{owner.home->mutex};
    auto& blocks = owner.home->blocks;
    if (owner.free_slots == 0) blocks.splice(blocks.begin(), blocks, owner.self);
    owner.free_slots |= block::slot_mask{1} << index;
    if (owner.free_slots == ~block::slot_mask{0}) empty.splice(empty.end(), blocks, owner.self);
  }

  void actor_exited(const caf::error& reason, compat::executor*) override {
    const bool is_orderly = !reason || compat::is_caf_error(reason, caf::exit_reason::user_shutdown)
                            || compat::is_caf_error(reason, caf::exit_reason::unreachable);
    owner_.home->send_exited(actor_, !is_orderly);
  }
  bool matches(const token& what) override {
    return what.subtype == store::selector::token_type
           && static_cast<const store::selector*>(what.ptr)->home == owner_.home.get();
  }

private:
  hook(block& owner, std::uint64_t actor) noexcept : owner_(owner), actor_(actor) {}

  block& owner_;
  std::uint64_t actor_;
};

exit_hooks::exit_hooks(caf::actor_addr observer) : store_(std::make_shared<store>()) {
  store_->observer = std::move(observer);
}

// CAF runs the hook at once if the actor has exited but still exists.
void exit_hooks::attach(const caf::actor_addr& who) const {
  if (const auto strong = cluster::held_actor::of(who))
    strong->get()->attach(hook::make(store_, who.id()));
  else
    store_->send_exited(who.id());
}

void exit_hooks::detach(const caf::actor_addr& who) const {
  if (const auto strong = cluster::held_actor::of(who))
    strong->get()->detach(store::selector{store_.get()});
}

void exit_hooks::report_if_exiting(const caf::actor_addr& who) const {
  using flags = caf::abstract_actor;
  const auto strong = cluster::held_actor::of(who);
  if (!strong || !strong->get()->getf(flags::is_registered_flag | flags::is_hidden_flag))
    store_->send_exited(who.id());
}

std::size_t exit_hooks::memory_bytes() const noexcept {
  constexpr auto list_and_heap_overhead = 4 * sizeof(void*);
  const std::lock_guard guard{store_->mutex};
  return store_->blocks.size() * (sizeof(block) + list_and_heap_overhead);
}

} // namespace rollcall::actors
