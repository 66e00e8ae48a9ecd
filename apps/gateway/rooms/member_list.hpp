// The presences of a topic as its listeners have them.
//
// The tracker's table is ahead of the diffs that are still on their way to the gateway. A state
// that is read from the table therefore does not fit the diffs that follow it. This list is built
// from the same diffs, so a state made of it always fits.
//
// Pure.
#pragma once

#include "gateway/rooms/gatherer.hpp"

#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

namespace rollcall::gateway {

class member_list {
public:
  struct details {
    rollcall::meta meta;
    std::optional<ref> prev_ref;
  };
  using entry_map = std::map<std::pair<std::string, ref>, details>; ///< by key, then ref

  const entry_map& entries() const noexcept { return entries_; }
  bool has_key(const std::string& key) const {
    const auto found = entries_.lower_bound({key, ref{}});
    return found != entries_.end() && found->first.first == key;
  }
  /// Returns the presences of a key, without their topic and owner.
  std::vector<presence> of_key(const std::string& key) const {
    std::vector<presence> all;
    for (auto i = entries_.lower_bound({key, ref{}}); i != entries_.end() && i->first.first == key;
         ++i)
      all.push_back({{}, key, {}, i->second.meta, i->first.second, i->second.prev_ref});
    return all;
  }

  void clear() noexcept { entries_.clear(); }
  void assign(std::vector<presence> all) {
    entries_.clear();
    for (auto& x : all)
      entries_.emplace_hint(entries_.end(), entry_map::key_type{std::move(x.key), x.ref},
                            details{std::move(x.meta), x.prev_ref});
  }
  void apply(const gatherer::changes& changes) {
    for (const auto& x : changes.leaves) entries_.erase({x.key, x.ref});
    for (const auto& x : changes.joins) entries_[{x.key, x.ref}] = {x.meta, x.prev_ref};
  }

private:
  entry_map entries_;
};

} // namespace rollcall::gateway
