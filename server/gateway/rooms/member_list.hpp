// The presences of a topic as its listeners have them.
//
// The tracker's table is ahead of the diffs that are still on their way to the gateway. A state or
// a page that is read from the table therefore does not fit the diffs that follow it. This list is
// built from the same diffs, so whatever is made of it fits.
//
// Pure.
#pragma once

#include "gateway/rooms/gatherer.hpp"

#include <functional>
#include <iterator>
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
  std::size_t keys() const noexcept { return keys_; }
  /// Returns the first entry of a later key.
  entry_map::const_iterator after(const std::string& key) const {
    return entries_.lower_bound({key + '\0', ref{}});
  }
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

  void clear() noexcept {
    entries_.clear();
    keys_ = 0;
  }
  /// Requires distinct refs.
  void assign(std::vector<presence> all) {
    clear();
    for (auto& x : all) {
      const auto at =
          entries_.emplace_hint(entries_.end(), entry_map::key_type{std::move(x.key), x.ref},
                                details{std::move(x.meta), x.prev_ref});
      if (is_alone(at)) ++keys_;
    }
  }
  void apply(const gatherer::changes& changes) {
    for (const auto& x : changes.leaves) {
      const auto at = entries_.find({x.key, x.ref});
      if (at == entries_.end()) continue;
      if (is_alone(at)) --keys_;
      entries_.erase(at);
    }
    for (const auto& x : changes.joins) {
      const auto [at, is_new] =
          entries_.insert_or_assign({x.key, x.ref}, details{x.meta, x.prev_ref});
      if (is_new && is_alone(at)) ++keys_;
    }
  }

private:
  /// Returns true if no other entry has its key.
  bool is_alone(entry_map::const_iterator at) const {
    const auto& key = at->first.first;
    const auto next = std::next(at);
    return (at == entries_.begin() || std::prev(at)->first.first != key)
           && (next == entries_.end() || next->first.first != key);
  }

  entry_map entries_;
  std::size_t keys_ = 0;
};

/// Gets null if its client does not listen to the topic any more.
using list_reader = std::function<void(const member_list*)>;

} // namespace rollcall::gateway
