// Copies many presences out of the table, with few allocations. Thread-safety: none.
#pragma once

#include "base/meta_access.hpp"
#include "rollcall/presence_list.hpp"

#include <vector>

namespace rollcall::crdt {

class presence_copier {
public:
  /// Reserve the vector first: its free capacity tells how many copies will follow.
  explicit presence_copier(std::vector<presence>& out) : out_(out) {}

  const presence& append(presence_view);

private:
  std::vector<presence>& out_;
  meta_blocks metas_;
};

} // namespace rollcall::crdt
