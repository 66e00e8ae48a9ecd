// The presences of one shard, of all slices, with all indexes.
//
// One writer (the shard) and any number of readers on any threads, which never block each other.
// core.hpp describes the structure.
//
// Changes become visible to readers at `publish()`, those of one topic all at
// once. Only the writer uses handles. A handle is valid from `insert` until the
// second `publish` after `erase`, so that the leaves of a step can be reported
// after the `publish` that hides them from readers.
//
//     auto table = std::make_shared<presence_table>();
//     auto slice = table->open_slice(replica, true);
//     table->insert(slice, birth{1, "lobby", "ada", actor, meta}, true);
//     table->publish();
//     for (auto p : table->list("lobby")) ... // on any thread
//
// Complexity, with n presences in the topic: insert, erase, find, set_visible and
// get_by_key O(log n); list, count, count_keys and count_topics O(1); publish O(changes). A batch
// costs a fraction of the same changes one by one.
#pragma once

#include "crdt/delta.hpp"
#include "crdt/table/record.hpp" // handle, slice_no
#include "rollcall/options.hpp"
#include "rollcall/presence_list.hpp"

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <tuple>
#include <utility>
#include <vector>

namespace rollcall::crdt {

struct table_core;
struct topic_state;

/// The rank, the node and the actor of a claim. Of two claims, the greater one wins.
using standing = std::tuple<claim_rank, std::string_view, std::uint64_t>;

class presence_table {
public:
  presence_table();
  ~presence_table();
  presence_table(const presence_table&) = delete;
  presence_table& operator=(const presence_table&) = delete;

  // -- writer: slices
  /// `local`: its presences are indexed by actor as well.
  slice_no open_slice(const replica_id&, bool local);
  /// Ends insertion. Its number is reused when all its records have been freed.
  void close_slice(slice_no);

  // -- writer: presences
  /// `visible`: shown by list, get_by_key and count; otherwise by dirty_list only. Returns 0 and
  /// changes nothing if the identity is there with that visibility; it must not be there with the
  /// other one. Requires that nearly_full() was false when the step began.
  handle insert(slice_no, const birth&, bool visible);
  /// True when nearly 32 GiB, or half a million presences of more than 8 KiB, are held: begin
  /// no step that inserts. A step that has begun can finish: room for some frames is left.
  bool nearly_full() const noexcept;
  void erase(handle);
  void set_visible(handle, bool);
  handle find(slice_no, const identity&) const;
  /// The first presence of a local actor, and the next one: for untrack(actor).
  handle first_of_actor(std::uint64_t actor) const;
  handle next_of_actor(handle) const; ///< for tests
  std::size_t count_of_actor(std::uint64_t actor) const;

  // -- writer: many presences at once (tree.hpp)
  /// As above, but `carry_out` changes the trees, all at once; a look-up before
  /// that may see either state.
  handle insert_later(slice_no, const birth&, bool visible);
  void erase_later(handle);
  void set_visible_later(handle, bool);
  /// Insertions whose identity is already in the tree are skipped and appended to
  /// `left_out`; the caller inspects them and gives them to `discard`.
  void carry_out(std::vector<handle>& left_out);
  void discard(handle);
  /// As `find`, among the visible presences only, or among the hidden ones only.
  handle find_among(bool visible, slice_no, const identity&) const;
  /// Returns the first shown presence of that key in this slice or a higher one, or 0. O(log n).
  /// In this slice, it skips the actors below `from_actor`.
  handle first_shown(slice_no, std::string_view topic, std::string_view key,
                     std::uint64_t from_actor = 0) const;
  /// Returns the next shown presence of the same key, or 0.
  handle next_shown(handle) const;
  /// Calls `visit(handle)` for each presence of that key, visible or not. O(log n) for each.
  template <class Visit>
  void each_of_key(std::string_view topic, std::string_view key, Visit visit) const {
    visit_key(topic, key, std::ref(visit));
  }
  /// Marks a presence as hidden because another one took its place (view.hpp). The
  /// mark stays until `untake`.
  void take(handle); ///< hides it as well
  void mark_taken(handle) noexcept;
  void untake(handle) noexcept;
  bool taken(handle) const noexcept;
  /// Hides a visible presence from readers before its leave is reported. Only `erase` may follow.
  void unlist(handle);
  /// Returns true if it is visible or unlisted, so that observers still know it.
  bool reported(handle h) const { return visible(h) || unlisted_.contains(unlisted_entry(h)); }
  /// Returns the unlisted presences of the topics that begin with `prefix`, by topic, key and ref.
  std::vector<presence_view> unlisted(std::string_view prefix) const;
  /// Prefetches these presences, all at once so that the cache misses overlap.
  void fetch(const std::vector<std::pair<dot, handle>>&) const noexcept;

  presence_view view(handle) const;
  bool visible(handle) const noexcept;
  slice_no slice_of(handle) const noexcept;
  dot dot_of(handle) const noexcept;
  claim_rank rank_of(handle) const noexcept;
  static claim_rank rank_of(const presence_view& x) noexcept { return x.record_->rank(); }
  standing standing_of(handle) const;
  birth as_birth(handle) const;
  void describe(handle, birth& fresh) const; ///< as `as_birth`, written in place: for batches

  /// For tests of the audit: flips a bit of its meta, in memory. False if it has
  /// none.
  bool flip_a_bit(handle) noexcept;

  /// Makes all changes since the last call visible to readers, and frees a bounded
  /// amount of what no reader can see any more. Call it now and then even when
  /// nothing changed.
  void publish();
  /// Returns true if another `publish` would free more, for example after a large list was
  /// released. What lists still hold does not count.
  bool has_garbage() const noexcept;

  std::size_t size() const noexcept;                    ///< all slices, visible or not
  std::size_t topic_size(std::string_view topic) const; ///< visible, as the writer sees it
  /// Number of presences visible or unlisted under that key, as the writer sees it.
  std::size_t count_of_key(std::string_view topic, std::string_view key) const;
  /// Returns true only if the visible presence has been the only one of its key since it was shown.
  /// It may also return false then. O(1).
  bool was_always_alone(const presence_view& x) const noexcept {
    return (x.record_->state & record::had_twin) == 0 && unlisted_.empty();
  }
  std::size_t memory_bytes() const noexcept; ///< held by records and indexes
  /// Records, nodes, topics, snapshots and garbage lists in memory. Some `publish`
  /// calls after the last change these are what readers or held lists can see.
  std::size_t objects() const noexcept;
  std::size_t cost_of_slice(slice_no) const noexcept; ///< of its presences: record::cost
  std::size_t cost_of(handle) const noexcept;
  std::size_t slices_in_use() const noexcept; ///< open, or with records in memory
  bool sound() const;                         ///< every invariant of the indexes, for tests. O(n)

  // -- readers: any thread, at any time
  presence_list list(std::string_view topic) const;
  presence_list get_by_key(std::string_view topic, std::string_view key) const;
  std::size_t count(std::string_view topic) const;
  std::size_t count_keys(std::string_view topic) const; ///< how many different keys are shown
  presence_list dirty_list(std::string_view topic) const;
  // Of the topics that have visible presences:
  std::size_t count_topics() const;
  std::size_t count() const noexcept; ///< presences in all of them
  /// Their names in order, as the keys of presences that have no other data.
  presence_list topic_names() const;
  /// Calls f(topic, count) for each from `first` on, in order of name, until it returns false.
  template <class F>
  void each_topic(std::string_view first, F f) const;
  std::map<std::string, std::size_t> topics() const; ///< all of them

private:
  void visit_key(std::string_view topic, std::string_view key,
                 const std::function<void(handle)>&) const;
  handle topic_for(std::string_view name);
  handle make_topic(std::string_view name, std::uint32_t hash);
  topic_state* known_topic(std::string_view name) const;
  void erased(handle); ///< the record has left its tree, or will: counts, garbage
  void touch(topic_state&, handle);
  void publish_topic(handle);
  void count_shown(const topic_state&);
  void list_name(std::string_view topic, bool shown);
  presence_list pinned(std::string_view topic, bool with_hidden) const;
  presence_list pinned(const topic_state*, bool with_hidden) const;

  using unlisted_presence = std::tuple<std::string_view, std::string_view, handle>;
  unlisted_presence unlisted_entry(handle h) const { return {view(h).topic(), view(h).key(), h}; }

  struct staged; // for carry_out

  table_core* core_; // deleted by the last of the table and its lists
  std::unique_ptr<staged> staged_;
  std::set<unlisted_presence> unlisted_;
};

template <class F>
void presence_table::each_topic(std::string_view first, F f) const {
  const auto names = topic_names();
  for (auto i = names.lower_bound(first); i != names.end(); ++i) {
    const auto topic = (*i).key();
    if (const auto n = count(topic); n != 0 && !f(topic, n)) return;
  }
}

} // namespace rollcall::crdt
