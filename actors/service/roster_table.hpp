// The presences that a roster has reported, by topic and key.
//
// Complexity: a join or a leave costs O(log n), however many presences its key has.
// Thread-safety: one writer. Other threads may read a topic while it changes another one.
#pragma once

#include "rollcall/presence.hpp"
#include "rollcall/roster.hpp"

#include <cstddef>
#include <functional>
#include <map>
#include <mutex>
#include <optional>
#include <string>
#include <unordered_map>
#include <vector>

namespace rollcall::actors {

inline roster_meta roster_meta_of(const presence& p) { return {p.meta, p.ref, p.prev_ref, p.who}; }

class roster_table {
public:
  /// Keys with up to this many presences are searched linearly and keep their order. Larger ones
  /// get an index, and a leave moves their last presence into the gap.
  static constexpr std::size_t max_ordered = 256;

  /// Applies the leaves, then the joins. Ignores known joins and unknown leaves.
  void apply(const topic_diff&);
  /// The result is valid until the next `apply` to that topic.
  const roster_metas& presences_of(const std::string& topic) const;
  /// Returns the diff from the table to `state`. `covers` selects the topics that the state is
  /// about.
  diff diff_to(const std::vector<presence>& state,
               const std::function<bool(const std::string& topic)>& covers) const;
  std::vector<std::string> topics() const;
  void erase(const std::string& topic);

private:
  using key_presences = std::vector<roster_meta>;
  std::optional<std::size_t> position_of(const key_presences&, const ref&) const;
  bool contains(const presence&) const;
  void add(key_presences&, const presence&);
  void remove(key_presences&, const ref&);

  mutable std::mutex mutex_; ///< It guards the keys of `topics_`.
  std::map<std::string, roster_metas> topics_;
  std::unordered_map<const key_presences*, std::map<ref, std::size_t>> indexes_; // of large keys
};

} // namespace rollcall::actors
