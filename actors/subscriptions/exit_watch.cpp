#include "actors/subscriptions/exit_watch.hpp"

#include <cstdint>
#include <map>
#include <mutex>
#include <utility>

namespace rollcall::actors {

namespace {

struct exit_watches {
  using of_actor = std::map<std::uint64_t, exit_callback>; ///< The key is the watch's number.

  std::mutex mutex;
  std::uint64_t last_number = 0;
  std::map<const caf::abstract_actor*, of_actor> by_actor;

  static exit_watches& get() {
    static auto& all = *new exit_watches; // Never destroyed: an actor system may be static.
    return all;
  }
};

/// Owns the entry of one actor in `exit_watches`.
class shared_monitor final : public caf::attachable {
public:
  explicit shared_monitor(const caf::abstract_actor* actor) : actor_(actor) {}
  ~shared_monitor() override { take_watches(); } // A proxy may be destroyed without an exit.

  void actor_exited(const caf::error& reason, compat::executor* /*context*/) override {
    for (const auto& [watch, notify_exit] : take_watches()) notify_exit(reason);
  }

private:
  exit_watches::of_actor take_watches() {
    auto& all = exit_watches::get();
    const std::lock_guard guard{all.mutex};
    auto entry = all.by_actor.extract(std::exchange(actor_, nullptr));
    return entry ? std::move(entry.mapped()) : exit_watches::of_actor{};
  }

  const caf::abstract_actor* actor_;
};

struct single_watch {
  const caf::abstract_actor* actor = nullptr;
  std::uint64_t number = 0;

  ~single_watch() {
    auto& all = exit_watches::get();
    exit_watches::of_actor::node_type removed; // It is destroyed without the lock.
    const std::lock_guard guard{all.mutex};
    if (const auto found = all.by_actor.find(actor); found != all.by_actor.end())
      removed = found->second.extract(number);
  }
};

} // namespace

std::shared_ptr<void> watch_exit(const caf::strong_actor_ptr& who, exit_callback notify_exit) {
  auto watch = std::make_shared<single_watch>();
  watch->actor = who->get();
  auto& all = exit_watches::get();
  std::unique_lock lock{all.mutex};
  const auto [entry, is_first] = all.by_actor.try_emplace(watch->actor);
  watch->number = ++all.last_number;
  entry->second.emplace(watch->number, std::move(notify_exit));
  lock.unlock();
  if (is_first) who->get()->attach(std::make_unique<shared_monitor>(watch->actor));
  return watch;
}

} // namespace rollcall::actors
