#include "actors/state/tracker_registry.hpp"

#include "actors/state/tracker_state.hpp"

#include <map>
#include <mutex>
#include <optional>
#include <string>
#include <utility>

namespace rollcall::actors::registry {

namespace {

struct entry {
  std::weak_ptr<tracker_state> who;
  const tracker_state* key;
  std::optional<std::size_t> shard;
};
using place = std::pair<const caf::actor_system*, std::string>;

std::mutex mutex;

std::map<place, std::vector<entry>>& entries() {
  // Never destroyed: a program may stop its trackers in an atexit handler.
  static auto& all = *new std::map<place, std::vector<entry>>;
  return all;
}

place place_of(const tracker_state& x) { return {&x.system(), x.name()}; }

} // namespace

errc add(const std::shared_ptr<tracker_state>& x) {
  const auto shard = x->only_shard();
  const std::lock_guard guard{mutex};
  auto& all = entries()[place_of(*x)];
  for (const auto& e : all)
    if (!e.who.expired() && (!shard || !e.shard || *shard == *e.shard)) return errc::tracker_exists;
  all.push_back({x, x.get(), shard});
  return errc::none;
}

void remove(const tracker_state* x) {
  const std::lock_guard guard{mutex};
  const auto found = entries().find(place_of(*x));
  if (found == entries().end()) return;
  std::erase_if(found->second, [x](const entry& e) { return e.key == x; });
  if (found->second.empty()) entries().erase(found);
}

std::shared_ptr<tracker_state> find(const caf::actor_system& system, std::string_view name) {
  const std::lock_guard guard{mutex};
  const auto found = entries().find(place{&system, name});
  if (found == entries().end()) return nullptr;
  for (const auto& e : found->second)
    if (auto x = e.who.lock(); x && !e.shard) return x;
  return nullptr;
}

std::vector<std::shared_ptr<tracker_state>> all_of(const caf::actor_system& system) {
  std::vector<std::shared_ptr<tracker_state>> result;
  const std::lock_guard guard{mutex};
  for (auto i = entries().lower_bound(place{&system, {}});
       i != entries().end() && i->first.first == &system; ++i)
    for (const auto& e : i->second)
      if (auto x = e.who.lock()) result.push_back(std::move(x));
  return result;
}

} // namespace rollcall::actors::registry
