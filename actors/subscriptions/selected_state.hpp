// A snapshot of the presences that a selector names. Taking it copies no listed presence.
//
// Thread-safety: none.
#pragma once

#include "crdt/table/presence_table.hpp"
#include "rollcall/messages.hpp"

#include <cstddef>
#include <map>
#include <string>
#include <string_view>
#include <vector>

namespace rollcall::actors {

/// Returns a snapshot of each selected topic, in order.
std::vector<presence_list> lists_for(selection, std::string_view text, const crdt::presence_table&);
std::size_t size_of(const std::vector<presence_list>&);
std::vector<presence> copy_of(const std::vector<presence_list>&);
/// A state also has these presences, because their leaves will follow it.
std::vector<presence> unlisted_for(selection, std::string_view text, const crdt::presence_table&);
std::vector<presence> with_unlisted(std::vector<presence> listed,
                                    const std::vector<presence>& unlisted);

/// The snapshot for a first diff, which can move on to a later moment.
class selected_state {
public:
  selected_state(selection, std::string_view text, const crdt::presence_table&);

  /// The number of listed presences, also after `take_lists`.
  std::size_t size() const noexcept { return size_; }
  /// Takes the topics of that diff anew. Call it for each diff since the snapshot.
  void refresh(const diff&, const crdt::presence_table&);
  /// Returns the lists, of which it keeps none.
  std::vector<presence_list> take_lists();
  /// Returns the first diff, given the copy of those lists.
  diff as_joins(std::vector<presence> listed) const;

private:
  selection what_;
  std::map<std::string, presence_list> lists_;
  std::vector<presence> unlisted_;
  std::size_t size_ = 0;
};

} // namespace rollcall::actors
