// The parts of a table of presences. The core lives until the table and all
// lists of it are destroyed.
//
// An index maps the name of a topic to its `topic_state`, whose `published`
// member is the snapshot that readers use. A snapshot names the roots of two
// trees, whose leaves name the records, one for each presence. All of it lies in
// one arena and is named by 32-bit handles, except the index and the names of
// replicas.
//
//   name ──▶ topic_index ──▶ topic_state ──▶ snapshot ──▶ tree ──▶ record
//                              (writer's     (pinned by    (shared by    │
//                               roots)        lists)        snapshots)   ▼
//                                                                  slice_table
//
// The tree is the only index by topic and by key, and gives the order in which
// presences are listed. Local presences are also chained by actor.
//
// The names of the topics that show presences are in a tree, too, so that they can be read in
// order, from any one on: they are the keys of a topic without a name, which is not in the index.
#pragma once

#include "base/hash.hpp"
#include "crdt/table/arena.hpp"
#include "crdt/table/handle_index.hpp"
#include "crdt/table/reader_gate.hpp"
#include "crdt/table/record.hpp"

#include <array>
#include <atomic>
#include <bit>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <string_view>
#include <vector>

namespace rollcall::crdt {

// -- slices -------------------------------------------------------------------
//
// Maps the slice number of a record to its replica.
//
// A number is reused only when its slice is closed and no record of it is left in
// memory, including records that only an old snapshot shows. So a thousand
// replicas that came and went leave nothing behind.
//
// Thread-safety: one writer; any thread may ask for the replica of a record that
// it may read. Entries never move: they lie in blocks of 16, 32, 64 …

class slice_table {
public:
  slice_no open(const replica_id&, bool local);
  void close(slice_no);

  const replica_id& replica(slice_no n) const noexcept { return at(n).replica; } ///< any thread
  bool local(slice_no n) const noexcept { return at(n).local; }
  /// Counts a record that was made; one that was freed.
  void add_record(slice_no n) noexcept { ++at(n).records; }
  void drop_record(slice_no n) noexcept;

  /// Returns the sum of record::cost of all presences inserted and not erased. Erased records that
  /// an old snapshot keeps in memory do not count.
  std::size_t cost(slice_no n) const noexcept { return at(n).cost; }
  void add_cost(slice_no n, std::size_t bytes) noexcept { at(n).cost += bytes; }
  void drop_cost(slice_no n, std::size_t bytes) noexcept { at(n).cost -= bytes; }

  std::size_t in_use() const noexcept { return next_ - 1 - free_.size(); }
  std::size_t bytes_held() const noexcept;

private:
  struct entry {
    replica_id replica;
    std::uint64_t records = 0;
    std::size_t cost = 0;
    bool local = false;
    bool closed = false;
  };
  static constexpr std::size_t first_block = 16;

  static std::size_t block_of(slice_no n) noexcept {
    return static_cast<std::size_t>(std::bit_width(n + (first_block - 1))) - 5;
  }
  entry& at(slice_no n) const noexcept {
    auto b = block_of(n);
    return blocks_[b][n + (first_block - 1) - (first_block << b)];
  }
  void free(slice_no) noexcept;

  std::array<std::unique_ptr<entry[]>, 28> blocks_;
  std::vector<slice_no> free_;
  slice_no next_ = 1;
};

// -- actors -------------------------------------------------------------------
//
// Maps a local actor to its presences, for `untrack(actor)`.
//
// Actor -> the first record of a chain through the records themselves
// (actor_links), doubly linked, so that an actor with a million presences loses
// one as quickly as an actor with two.
//
// Thread-safety: writer only.

class actor_index {
public:
  explicit actor_index(arena& mem) noexcept : mem_(mem) {}

  void add(handle);
  void remove(handle);
  handle first(std::uint64_t actor) const {
    return heads_.find(hash(actor), [&](handle h) { return at(h).actor() == actor; });
  }
  handle next(handle h) const { return at(h).links().next; }
  std::size_t count(std::uint64_t actor) const {
    auto h = first(actor);
    return h ? at(h).links().prev : 0;
  }
  std::size_t bytes_held() const noexcept { return heads_.bytes_held(); }

private:
  record& at(handle h) const noexcept { return *mem_.at<record>(h); }
  static std::uint32_t hash(std::uint64_t actor) noexcept {
    return static_cast<std::uint32_t>(hash_number(actor) >> 32);
  }

  arena& mem_;
  handle_index heads_;
};

inline void actor_index::add(handle h) {
  auto& r = at(h);
  const auto actor = r.actor();
  const auto old = first(actor);
  r.state |= record::is_first_of_actor;
  if (!old) {
    r.set_links({1, 0});
    heads_.insert(hash(actor), h);
    return;
  }
  auto& second = at(old);
  const auto links = second.links();
  r.set_links({links.prev + 1, old});
  second.set_links({h, links.next});
  second.state &= static_cast<std::uint8_t>(~record::is_first_of_actor);
  heads_.replace(hash(actor), old, h);
}

inline void actor_index::remove(handle h) {
  auto& r = at(h);
  const auto [prev, next] = r.links();
  if (!(r.state & record::is_first_of_actor)) {
    auto& head = at(first(r.actor()));
    head.set_links({head.links().prev - 1, head.links().next}); // the count
    auto& before = at(prev);
    before.set_links({before.links().prev, next});
    if (next) at(next).set_links({prev, at(next).links().next});
    return;
  }
  r.state &= static_cast<std::uint8_t>(~record::is_first_of_actor);
  if (!next) {
    heads_.erase(hash(r.actor()), h);
    return;
  }
  auto& second = at(next);
  second.set_links({prev - 1, second.links().next});
  second.state |= record::is_first_of_actor;
  heads_.replace(hash(r.actor()), h, next);
}

// -- topics and snapshots -----------------------------------------------------
//
// A topic has two trees, one of the presences that are shown and one of those
// that are hidden (of replicas held down). The writer works on roots of its own;
// `publish` makes a snapshot of them and replaces the one pointer that readers
// load. A snapshot never changes. A holder (a `presence_list`) counts in `pins`.
//
// The snapshots of a topic in memory form a chain, youngest first. A node or record that the writer
// removes from the trees is still shown by the last published snapshot, and perhaps by older ones:
// it is garbage of that snapshot.

struct table_core;

struct snapshot {
  /// Number of holders; plus the bit `retired` once it is not the published one
  /// and no reader can be about to pin it. The holder that leaves only that bit
  /// tells the writer.
  std::atomic<std::uint32_t> pins{0};
  handle self = 0;
  std::uint64_t version = 0; ///< of the table; nodes born later are not in it
  table_core* core = nullptr;
  handle topic = 0;
  handle shown = 0;  ///< root
  handle hidden = 0; ///< root
  std::uint32_t shown_count = 0;
  std::uint32_t shown_twins = 0; ///< of those, how many follow one of the same key
  // Writer only.
  handle newer = 0;
  handle older = 0;
  handle garbage_nodes = 0; ///< lists, see below
  handle garbage_records = 0;
  handle next_unpinned = 0; ///< link of the stack of unpinned snapshots

  static constexpr std::uint32_t retired = std::uint32_t{1} << 31;

  void pin() noexcept { pins.fetch_add(1, std::memory_order_relaxed); }
  void unpin() noexcept;
};
static_assert(sizeof(snapshot) <= 64);

struct topic_state {
  std::atomic<snapshot*> published{nullptr};
  // Writer only.
  handle shown = 0; ///< roots under construction
  handle hidden = 0;
  std::uint32_t shown_count = 0;
  std::uint32_t hidden_count = 0;
  std::uint32_t shown_twins = 0; ///< as in the snapshot
  handle newest = 0;             ///< the chain of snapshots
  handle garbage_nodes = 0;      ///< of what is under construction: goes to `newest`
  handle garbage_records = 0;
  handle next_changed = 0;
  std::uint32_t hash = 0;
  std::uint16_t name_bytes = 0;
  bool changed = false; ///< since the last publish
  bool dead = false;    ///< empty and no longer in the index

  /// The name follows in memory.
  std::string_view name() const noexcept {
    return {reinterpret_cast<const char*>(this + 1), name_bytes};
  }
};

// -- lists of garbage ---------------------------------------------------------
//
// A list of handles to free once no reader can see them, in chunks.
//
// The list is not chained through the objects: readers on other cores still use
// them, and writing to them would move their cache lines. Following a chain also
// costs one miss after another, while the objects of a chunk are prefetched
// together.
//
// A list is the handle of its first chunk; 0 is the empty list.
//
// Thread-safety: writer only.

struct garbage_chunk {
  handle next;
  std::uint32_t count;
  std::array<handle, 14> items;
};
static_assert(sizeof(garbage_chunk) == 64);

inline void add_garbage(arena& mem, handle& list, handle what) {
  auto* c = list ? mem.at<garbage_chunk>(list) : nullptr;
  if (!c || c->count == c->items.size()) {
    const auto fresh = mem.allocate(sizeof(garbage_chunk));
    c = mem.at<garbage_chunk>(fresh);
    c->next = list;
    c->count = 0;
    list = fresh;
  }
  c->items[c->count++] = what;
}

/// Removes the first chunk of `list` and calls f(handle) for each entry. Entries
/// for which f returns false are moved to `rest`. Requires a non-empty list.
/// Returns the number of entries. Does not allocate.
template <class F>
std::size_t sort_garbage(arena& mem, handle& list, handle& rest, F&& f) {
  const auto self = list;
  auto& c = *mem.at<garbage_chunk>(self);
  list = c.next;
  if (list) mem.touch(list);
  for (std::uint32_t i = 0; i < c.count; ++i) mem.touch(c.items[i]);
  const auto n = c.count;
  c.count = 0;
  for (std::uint32_t i = 0; i < n; ++i)
    if (!f(c.items[i])) c.items[c.count++] = c.items[i];
  auto* other = rest ? mem.at<garbage_chunk>(rest) : nullptr;
  if (other && other->count + c.count <= other->items.size()) {
    for (std::uint32_t i = 0; i < c.count; ++i) other->items[other->count++] = c.items[i];
    c.count = 0;
  }
  if (c.count == 0) {
    mem.free(self, sizeof(garbage_chunk), 0);
  } else {
    c.next = rest;
    rest = self;
  }
  return n;
}

// -- freeing ------------------------------------------------------------------
//
// Frees what no reader can see any more, in small pieces.
//
// A node or record that is removed from a topic's trees was in the snapshot that
// was current at that time, and in a run of older ones. It becomes garbage of
// that snapshot. When a snapshot is freed, its garbage is examined: what the next
// older snapshot in memory shows as well becomes garbage of that one, the rest is
// freed (as the dead lists of ZFS). For a node its version of birth tells whether
// an older snapshot has it; a record is looked up there. So a list that is held
// for an hour keeps alive what it shows and nothing else, and while nobody holds
// an old list, nothing is looked up.
//
// A snapshot is freed in two steps. When it is replaced, a reader inside the gate
// may still be about to pin it, so it waits for the epoch to end. Then it is
// marked retired. If it has no pins, it is freed at once; else the reader that
// removes the last pin pushes it on a stack, from which the writer takes it at
// the next `collect`. Readers never free, and nothing is searched for.
//
// `close` ends the table while lists may still be held: what they show stays
// alive, and the last of them frees the core.
//
// Thread-safety: writer only, except `unpinned`.

// Members that readers write have a cache line of their own.
class reclaimer { // NOLINT(clang-analyzer-optin.performance.Padding)
public:
  reclaimer(arena& mem, reader_gate& gate, slice_table& slices) noexcept
      : mem_(mem), gate_(gate), slices_(slices) {}
  ~reclaimer();
  reclaimer(const reclaimer&) = delete;
  reclaimer& operator=(const reclaimer&) = delete;

  // Objects that readers can no longer reach from now on.
  void retire_snapshot(handle h) { filling_.push_back({what::snapshot, h, nullptr}); }
  void retire_record(handle h) { filling_.push_back({what::record, h, nullptr}); }
  void retire_topic(handle h) { filling_.push_back({what::topic, h, nullptr}); }
  void retire_block(void* p) { filling_.push_back({what::block, 0, p}); } ///< of handle_index

  /// Frees at most `budget` objects, none of which was retired since the last
  /// call.
  void collect(std::size_t budget);
  /// Returns true if `collect` has objects to free right now.
  bool has_backlog() const noexcept {
    return releasing_ != 0 || unpinned_list_ != 0 || !ripe_.empty()
           || unpinned_.load(std::memory_order_relaxed) != 0;
  }
  std::size_t held() const noexcept { return held_; } ///< retired snapshots that lists hold
  /// The snapshot of which some objects have been freed, or 0.
  handle releasing() const noexcept { return releasing_; }
  std::size_t bytes_held() const noexcept;

  /// Any thread: a retired snapshot lost its last pin. Returns true if the table
  /// has ended and this was the last held snapshot: the caller destroys the core.
  bool unpinned(snapshot&) noexcept;
  /// Ends the table. `current` is given a function to call for each published
  /// snapshot. Returns true if no list is held: the caller destroys the core.
  template <class ForEachPublished>
  bool close(ForEachPublished&& for_each) {
    for_each([this](snapshot& s) { held_ += retire_now(s) ? 0u : 1u; });
    return close();
  }

private:
  enum class what : std::uint8_t { snapshot, record, topic, block };
  struct retired {
    what kind;
    handle object;
    void* block;
  };
  static constexpr handle closed = ~handle{0}; // in place of the head of the stack

  static bool retire_now(snapshot& s) noexcept {
    return s.pins.fetch_or(snapshot::retired, std::memory_order_acq_rel) == 0;
  }
  bool close() noexcept;
  void pass_epoch();
  void take_unpinned() noexcept;
  void free_ripe(const retired&) noexcept;
  std::size_t release_some(std::size_t budget) noexcept;
  void end_release(snapshot&) noexcept;
  void free_record(handle) noexcept;
  bool shows(const snapshot&, handle record) const noexcept;

  arena& mem_;
  reader_gate& gate_;
  slice_table& slices_;
  std::vector<retired> filling_; // since the present epoch began
  std::vector<retired> waiting_; // in the one before: readers of it are still inside
  std::deque<retired> ripe_;     // out of reach
  handle unpinned_list_ = 0;     // taken off the stack
  handle releasing_ = 0;         // the snapshot whose garbage is being looked at
  std::size_t held_ = 0;
  alignas(64) std::atomic<handle> unpinned_{0}; // a stack through next_unpinned
  std::atomic<std::int64_t> orphans_{0};        // once closed: how many are held
};

// -- the table ----------------------------------------------------------------

struct table_core { // NOLINT(clang-analyzer-optin.performance.Padding): cache lines of readers
  arena memory;
  reader_gate gate;
  slice_table slices;
  reclaimer garbage{memory, gate, slices};
  handle_index topics{
      {[](void* self, void* block) { static_cast<table_core*>(self)->garbage.retire_block(block); },
       this}};
  actor_index actors{memory};
  std::atomic<handle> names{0};      ///< the topic whose keys are the names of topics; or 0
  std::atomic<std::size_t> shown{0}; ///< presences in all published snapshots
  // Writer only.
  std::uint64_t version = 1; ///< under construction
  std::size_t records = 0;   ///< inserted and not erased
  std::size_t changes = 0;   ///< since the last publish
  handle changed_topics = 0; ///< list through next_changed
  handle last_topic = 0;     ///< last one looked up: often the next one as well

  static std::uint32_t hash_topic(std::string_view name) noexcept {
    return static_cast<std::uint32_t>(hash_bytes(name) >> 32);
  }
  /// Returns null if there is no such topic. Any thread; readers inside the gate.
  topic_state* find_topic(std::string_view name) const {
    auto h = find_topic(name, hash_topic(name));
    return h ? memory.at<topic_state>(h) : nullptr;
  }
  handle find_topic(std::string_view name, std::uint32_t hash) const {
    return topics.find(hash, [&](handle h) { return memory.at<topic_state>(h)->name() == name; });
  }
};

inline record& at(const table_core& core, handle h) noexcept { return *core.memory.at<record>(h); }
inline topic_state& topic_at(const table_core& core, handle h) noexcept {
  return *core.memory.at<topic_state>(h);
}

inline void snapshot::unpin() noexcept {
  if (pins.fetch_sub(1, std::memory_order_acq_rel) == (retired | 1)
      && core->garbage.unpinned(*this))
    delete core;
}

} // namespace rollcall::crdt
