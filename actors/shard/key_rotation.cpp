#include "actors/shard/key_rotation.hpp"

#include "base/presence_rules.hpp"

#include <iterator>

namespace rollcall::actors {

std::optional<std::string> key_rotation::next(const crdt::store& state, const std::string& topic,
                                              const key_set& tried) {
  const auto all = state.table().list(topic);
  if (all.empty()) return std::nullopt;
  if (last_key_.size() >= prune_at_) {
    std::erase_if(last_key_, [&](const auto& one) { return state.table().count(one.first) == 0; });
    prune_at_ = 2 * last_key_.size() + 1;
  }
  // Each kind has its own turns: a key that always fails would otherwise favor its successor.
  for (const bool is_draining : {false, true}) {
    auto& last = last_key_[topic][is_draining ? 1 : 0];
    const auto start = static_cast<std::ptrdiff_t>(offset_ % all.size());
    auto at = last.empty() ? std::next(all.begin(), start) : all.upper_bound(last);
    for (auto left = all.size(); left != 0; --left, ++at) {
      if (at == all.end()) at = all.begin();
      const auto one = *at;
      if (takes_messages(one.actor()) && state.leaving(one.replica()) == is_draining
          && !tried.contains(one.key()))
        return last = one.key();
    }
  }
  return std::nullopt;
}

} // namespace rollcall::actors
