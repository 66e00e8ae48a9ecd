#include "cluster/runtime/system_end.hpp"

#include "cluster/runtime/caf_system.hpp"
#include "cluster/runtime/own_threads.hpp"

#include <atomic>
#include <condition_variable>
#include <map>
#include <mutex>
#include <utility>
#include <vector>

namespace rollcall::cluster {

namespace {

/// The monitors of the system's servers own it.
struct system_end {
  std::mutex mutex;
  std::condition_variable unblocked;
  std::size_t postponements = 0;
  bool has_begun = false;
  std::vector<std::weak_ptr<std::function<void()>>> listeners;

  void run(caf::actor_system& system) {
    std::unique_lock lock{mutex};
    unblocked.wait(lock, [this] { return postponements == 0; });
    has_begun = true;
    lock.unlock();
    for (const auto& listener : listeners)
      if (const auto stop = listener.lock()) (*stop)();
    own_threads::of(system)->wait_until_unused();
  }
};

// It takes both servers, because a stray message can end one of them.
std::shared_ptr<system_end> monitor_servers(caf::actor_system& system) {
  auto end = std::make_shared<system_end>();
  // This function holds one count, so that it never waits for the actor that has called it.
  const auto count = std::make_shared<std::atomic<int>>(1);
  for (const auto& server : compat::system_servers(system)) {
    if (!server) continue;
    ++*count;
    server->get()->attach_functor([&system, count, end] {
      if (--*count == 0) end->run(system);
    });
  }
  if (--*count == 0) end->has_begun = true;
  return end;
}

std::shared_ptr<system_end> end_of(caf::actor_system& system) {
  struct all_systems {
    std::mutex mutex;
    std::map<const caf::actor_system*, std::weak_ptr<system_end>> ends;
  };
  static auto& all = *new all_systems; // Never destroyed: an actor system may be static.
  const std::lock_guard guard{all.mutex};
  if (auto known = all.ends[&system].lock()) return known;
  std::erase_if(all.ends, [](const auto& entry) { return entry.second.expired(); });
  auto end = monitor_servers(system);
  all.ends[&system] = end;
  return end;
}

} // namespace

std::shared_ptr<void> postpone_system_end(caf::actor_system& system) {
  if (compat::is_deterministic(system)) return std::make_shared<char>(); // It ends in this thread.
  const auto end = end_of(system);
  const std::lock_guard guard{end->mutex};
  if (end->has_begun) return nullptr;
  ++end->postponements;
  return {end.get(), [end](void* /*unused*/) {
            const std::lock_guard release{end->mutex};
            if (--end->postponements == 0) end->unblocked.notify_all();
          }};
}

std::shared_ptr<void> at_system_end(caf::actor_system& system, std::function<void()> stop) {
  auto listener = std::make_shared<std::function<void()>>(std::move(stop));
  const auto end = end_of(system);
  const std::lock_guard guard{end->mutex};
  std::erase_if(end->listeners, [](const auto& other) { return other.expired(); });
  end->listeners.push_back(listener);
  return listener;
}

} // namespace rollcall::cluster
