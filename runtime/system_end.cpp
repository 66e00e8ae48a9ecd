#include "runtime/system_end.hpp"

#include "rollcall/detail/caf_system.hpp"
#include "runtime/own_threads.hpp"

#include <atomic>
#include <map>
#include <mutex>
#include <utility>
#include <vector>

namespace rollcall::cluster {

namespace {

struct end_listeners {
  std::mutex mutex;
  std::map<const caf::actor_system*, std::vector<std::weak_ptr<std::function<void()>>>> by_system;

  static end_listeners& get() {
    static auto& all = *new end_listeners; // Never destroyed: an actor system may be static.
    return all;
  }
};

void stop_listeners(const caf::actor_system& system) {
  auto& all = end_listeners::get();
  std::unique_lock lock{all.mutex};
  const auto entry = all.by_system.extract(&system);
  lock.unlock();
  for (const auto& listener : entry.mapped())
    if (const auto stop = listener.lock()) (*stop)();
}

// It takes both servers, because a stray message can end one of them.
void monitor_servers(caf::actor_system& system) {
  // This function holds one count, so that it never waits for the actor that has called it.
  const auto count = std::make_shared<std::atomic<int>>(1);
  for (const auto& server : compat::system_servers(system)) {
    if (!server) continue;
    ++*count;
    server->get()->attach_functor([&system, count] {
      if (--*count != 0) return;
      stop_listeners(system);
      own_threads::of(system)->wait_until_unused();
    });
  }
  if (--*count == 0) stop_listeners(system);
}

} // namespace

std::shared_ptr<void> at_system_end(caf::actor_system& system, std::function<void()> stop) {
  auto listener = std::make_shared<std::function<void()>>(std::move(stop));
  auto& all = end_listeners::get();
  std::unique_lock lock{all.mutex};
  const auto [entry, is_first] = all.by_system.try_emplace(&system);
  std::erase_if(entry->second, [](const auto& other) { return other.expired(); });
  entry->second.push_back(listener);
  lock.unlock();
  if (is_first) monitor_servers(system);
  return listener;
}

} // namespace rollcall::cluster
