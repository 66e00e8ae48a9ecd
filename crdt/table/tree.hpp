// The nodes of the trees of a topic, and the search within a node.
//
// A tree is a B+ tree (Bayer and McCreight, 1972; Comer, "The ubiquitous
// B-tree", 1979) in order of key, slice, actor. An entry is 8 bytes: four bytes of
// the key as a number that compares as the bytes do, and the handle of the record.
// The keys of neighbours begin alike ("customer-000017..."), so a node has `skip`, the
// number of leading bytes that all keys of its entries share, and its entries hold
// the four bytes after those. The node itself holds the shared bytes, up to twelve.
// So nearly every comparison is decided inside the node; it looks into a record only
// where the four bytes tie, or for shared bytes past the twelfth.
//
// `skip` may be less than what is shared: it grows when the entries no longer differ
// in their first byte (tree_editor::lengthen_skip).
//
// A leaf's entries are presences. An inner node has an entry for each child.
// Invariant: it names the child's first record, so that it never names a freed
// record. Beside it stands the number of presences below each child, so that a
// position is found by rank as well as by key, and a run is counted without a
// walk.
//
// Trees are persistent (Driscoll et al., "Making data structures persistent",
// 1989): a node that readers may see is never changed; see `tree_editor`. So
// nodes have no links to their neighbours.
//
// A node is as large as what it holds, in a few steps: the tree of a topic of
// one presence takes 32 bytes.
#pragma once

#include "crdt/table/record.hpp"

#include <algorithm>
#include <array>
#include <bit>
#include <cstddef>
#include <cstdint>
#include <limits>
#include <string_view>
#include <vector>

namespace rollcall::crdt {

// -- nodes --------------------------------------------------------------------

/// The first 16 bytes of a key (zeros past its end) in an order of numbers.
struct key_head {
  std::uint64_t hi = 0;
  std::uint64_t lo = 0;

  static constexpr std::size_t bytes = 16;

  bool operator==(const key_head&) const = default;

  constexpr key_head(std::uint64_t h, std::uint64_t l) noexcept : hi(h), lo(l) {}
  explicit key_head(std::string_view key) noexcept {
    const auto* p = key.data();
    const auto n = key.size();
    if (n > 8) { // the two loads of a short key overlap
      hi = load<std::uint64_t>(p);
      lo = n >= bytes ? load<std::uint64_t>(p + 8)
                      : load<std::uint64_t>(p + n - 8) << (8 * (bytes - n));
    } else if (n >= 4) {
      hi = std::uint64_t{load<std::uint32_t>(p)} << 32
           | std::uint64_t{load<std::uint32_t>(p + n - 4)} << (8 * (8 - n));
    } else {
      for (std::size_t i = 0; i < n; ++i)
        hi |= std::uint64_t{static_cast<unsigned char>(p[i])} << (56 - 8 * i);
    }
  }

  /// Four bytes from `skip` on. Requires skip <= 12.
  std::uint32_t window(std::size_t skip) const noexcept {
    const auto from = skip >= 8   ? lo << (8 * (skip - 8))
                      : skip == 0 ? hi
                                  : hi << (8 * skip) | lo >> (64 - 8 * skip);
    return static_cast<std::uint32_t>(from >> 32);
  }
  /// The first n bytes, zeros behind them.
  key_head first(std::size_t n) const noexcept {
    if (n >= bytes) return *this;
    const auto cut = [](std::uint64_t x, std::size_t k) {
      return k == 0 ? 0 : x & ~std::uint64_t{0} << (64 - 8 * k);
    };
    return n < 8 ? key_head{cut(hi, n), 0} : key_head{hi, cut(lo, n - 8)};
  }

private:
  template <class T>
  static T load(const char* p) noexcept {
    T x;
    std::memcpy(&x, p, sizeof x);
    if constexpr (std::endian::native == std::endian::big) return x;
    return std::byteswap(x);
  }
};

/// Four bytes of a key from `skip` on, zeros past its end.
inline std::uint32_t window_of(std::string_view key, std::size_t skip) noexcept {
  return key_head{key.substr(std::min(skip, key.size()))}.window(0);
}

struct tree_entry {
  std::uint32_t window; ///< four bytes of the key, after those that the node skips
  handle what;          ///< the record
};

struct tree_child {
  handle node;
  std::uint32_t members; ///< presences below
};

struct alignas(8) tree_node {
  std::uint64_t born;      ///< the version of the table that it was made for
  std::uint64_t shared_hi; ///< the bytes that all keys share: the first twelve, zeros behind them
  std::uint32_t shared_lo;
  std::uint8_t level; ///< 0: leaf
  std::uint8_t skip;  ///< how many leading bytes all keys of the entries share
  std::uint8_t count;
  std::uint8_t room;

  // How many entries at most. Their sizes balance the cost of a search (depth)
  // and that of a change (one node of each level is copied).
  static constexpr std::uint32_t max_leaf = 53;
  static constexpr std::uint32_t max_inner = 38;
  /// How many of the shared bytes stand in the node.
  static constexpr std::size_t max_told = 12;

  bool tells_all() const noexcept { return skip <= max_told; }
  key_head shared() const noexcept { return {shared_hi, std::uint64_t{shared_lo} << 32}; }
  void set_skip(std::size_t n, const key_head& of_any) noexcept {
    const auto told = of_any.first(std::min(n, max_told));
    skip = static_cast<std::uint8_t>(n);
    shared_hi = told.hi;
    shared_lo = static_cast<std::uint32_t>(told.lo >> 32);
  }
  /// Compares a key with the shared bytes that stand here: < 0 if it is before them.
  int side(const key_head& key) const noexcept {
    const auto k = key.first(std::min<std::size_t>(skip, max_told));
    if (k.hi != shared_hi) return k.hi < shared_hi ? -1 : 1;
    const auto lo = static_cast<std::uint32_t>(k.lo >> 32);
    return lo == shared_lo ? 0 : lo < shared_lo ? -1 : 1;
  }

  tree_entry* entries() noexcept { return reinterpret_cast<tree_entry*>(this + 1); }
  const tree_entry* entries() const noexcept {
    return reinterpret_cast<const tree_entry*>(this + 1);
  }
  tree_child* children() noexcept { return reinterpret_cast<tree_child*>(entries() + room); }
  const tree_child* children() const noexcept {
    return reinterpret_cast<const tree_child*>(entries() + room);
  }
  std::size_t bytes() const noexcept; ///< that it takes in the arena
  std::uint32_t max() const noexcept { return level ? max_inner : max_leaf; }
};
static_assert(sizeof(tree_node) == 24 && sizeof(tree_entry) == 8 && sizeof(tree_child) == 8);

/// The key of a search: an identity within a topic, or an end of the run of a key.
struct search_key {
  std::string_view key;
  slice_no slice = 0;
  std::uint64_t actor = 0;
  key_head head;

  search_key(std::string_view k, slice_no s, std::uint64_t a) noexcept
      : key(k), slice(s), actor(a), head(k) {}
  explicit search_key(const record& r) noexcept : search_key(r.key(), r.slice(), r.actor()) {}

  static search_key before(std::string_view key) noexcept { return {key, 0, 0}; }
  static search_key after(std::string_view key) noexcept {
    return {key, std::numeric_limits<slice_no>::max(), std::numeric_limits<std::uint64_t>::max()};
  }

  /// What the window of an entry would be in a node with that skip.
  std::uint32_t window(std::size_t skip) const noexcept {
    return skip <= tree_node::max_told ? head.window(skip) : window_of(key, skip);
  }

  /// < 0: the search key is before r.
  int compare(const record& r) const noexcept {
    if (auto c = key.compare(r.key()); c != 0) return c;
    if (auto s = r.slice(); slice != s) return slice < s ? -1 : 1;
    auto a = r.actor();
    return actor == a ? 0 : actor < a ? -1 : 1;
  }
};

/// Length of the common prefix of two keys.
inline std::size_t shared_bytes(std::string_view a, std::string_view b) noexcept {
  auto n = std::min(a.size(), b.size());
  return static_cast<std::size_t>(
      std::mismatch(a.begin(), a.begin() + static_cast<std::ptrdiff_t>(n), b.begin()).first
      - a.begin());
}

/// Counts the entries whose window is less. Two rounds of independent steps: no
/// branch depends on the data, and the cache lines of a node that is not cached
/// are fetched in parallel.
inline std::uint32_t windows_before(const tree_entry* e, std::uint32_t n,
                                    std::uint32_t w) noexcept {
  constexpr std::uint32_t block = 8;
  std::uint32_t first = 0;
  for (auto i = block - 1; i < n; i += block) first += e[i].window < w ? block : 0;
  auto before = first;
  for (auto i = first, last = std::min(n, first + block); i < last; ++i) before += e[i].window < w;
  return before;
}

/// Counts the entries of a node before the search key (`or_equal`: or equal to it).
inline std::uint32_t count_before(const arena& mem, const tree_node& n, const search_key& s,
                                  bool or_equal) noexcept {
  auto* e = n.entries();
  auto side = n.side(s.head);
  if (side == 0 && !n.tells_all()) {
    constexpr auto told = tree_node::max_told;
    const auto rest = [&](std::string_view key) {
      return key.substr(std::min(told, key.size()), n.skip - told);
    };
    side = rest(s.key).compare(rest(mem.at<record>(e[0].what)->key()));
  }
  if (side != 0) return side < 0 ? 0 : n.count;
  const auto w = s.window(n.skip);
  auto i = windows_before(e, n.count, w);
  // Entries that tie (mostly none or one) are compared by their records.
  std::uint32_t end = i;
  if (i < n.count && e[i].window == w)
    end = i + 1u == n.count || e[i + 1].window != w ? i + 1 : n.count;
  while (i < end) {
    auto mid = i + (end - i) / 2;
    auto c = e[mid].window == w ? s.compare(*mem.at<record>(e[mid].what)) : -1;
    if (c > 0 || (c == 0 && or_equal))
      i = mid + 1;
    else
      end = mid;
  }
  return i;
}

/// Index of the child that contains the search key, or would contain it.
inline std::uint32_t child_for(const arena& mem, const tree_node& n, const search_key& s) noexcept {
  auto before = count_before(mem, n, s, true);
  return before ? before - 1 : 0;
}

// -- look-ups -----------------------------------------------------------------
//
// A root of 0 is the empty tree.
//
// Thread-safety: any thread, while the tree cannot be freed (see core.hpp).

/// A position. `index` may be one past the last entry of the leaf: then the next entry is the first
/// one of the next leaf, if there is one.
struct tree_place {
  const tree_node* leaf = nullptr;
  std::uint32_t index = 0;
  std::uint32_t rank = 0; ///< how many entries of the tree stand before it
};

handle tree_find(const arena&, handle root, const search_key&) noexcept;
/// Position of the first entry that is not before the search key.
tree_place tree_lower(const arena&, handle root, const search_key&) noexcept;
/// Position of the entry of that rank. Requires rank < tree_size.
tree_place tree_at(const arena&, handle root, std::uint32_t rank) noexcept;
std::uint32_t tree_size(const arena&, handle root) noexcept;
/// Returns the number of entries that follow one of the same key. For tests. O(n), since every leaf
/// is read.
std::uint32_t tree_twins(const arena&, handle root) noexcept;
/// Checks every invariant of the nodes. For tests. O(n).
bool tree_sound(const arena&, handle root) noexcept;

// -- changes ------------------------------------------------------------------
//
// Changes a tree without changing what readers see.
//
// A node of the version under construction has not been published: it is changed
// in place. An older node is copied, with its ancestors up to a new root. So a
// change copies one node of each level, and further changes of the same batch
// find shared nodes copied already. A replaced node goes to the garbage list of
// the topic, because older snapshots still show it, or is freed at once if it was
// never published.
//
// For many changes at once see `tree_batch`.
//
// Thread-safety: writer only.

class tree_editor {
public:
  /// `garbage`: a list (core.hpp).
  tree_editor(arena& mem, std::uint64_t version, handle& garbage) noexcept
      : mem_(mem), version_(version), garbage_(garbage) {}

  /// Both return the new root. `insert` requires that no equal record is in the
  /// tree, unless `found` is given (and 0): then, if one exists, the tree is left
  /// unchanged and `*found` is its handle. `erase` requires that the record is in
  /// the tree.
  handle insert(handle root, handle what, handle* found = nullptr);
  handle erase(handle root, handle what);

  /// Returns by how much the number of entries that follow one of the same key has grown since this
  /// editor was made. Unsigned: add it with wrap-around.
  std::uint32_t twins() const noexcept { return twins_; }

protected:
  struct halves {
    handle left = 0;
    handle right = 0; ///< 0: it was not split
  };

  tree_node& at(handle h) const noexcept { return *mem_.at<tree_node>(h); }
  bool ours(const tree_node& n) const noexcept { return n.born == version_; }
  std::string_view key_of(handle what) const noexcept { return mem_.at<record>(what)->key(); }

  handle make(std::uint32_t level, std::uint32_t room);
  handle copy(const tree_node& from, std::uint32_t first, std::uint32_t last, std::uint32_t spare);
  void release(handle);
  handle writable(handle, std::uint32_t room);

  void lengthen_skip(tree_node&);
  void shorten_skip(tree_node&, std::size_t skip);
  std::size_t shared_with(const tree_node&, std::string_view key, const key_head&) const noexcept;
  std::size_t shared_with_first(const tree_node&, const tree_node& child) const noexcept;
  tree_entry entry_of(const tree_node&, std::uint32_t i, std::size_t skip) const noexcept;
  void open_gap(tree_node&, std::uint32_t i);
  void close_gap(tree_node&, std::uint32_t i);
  void put_child(tree_node&, std::uint32_t i, handle child);
  halves split(handle, std::uint32_t at);
  void join(tree_node& parent, std::uint32_t i);
  std::uint32_t members(handle) const noexcept;

  /// The neighbours of a subtree: the subtree of its level before it, and the record of the first
  /// entry after it; 0 if there is none.
  struct surroundings {
    handle before = 0;
    handle next = 0;
  };
  surroundings around(const tree_node&, std::uint32_t child, surroundings) const noexcept;
  handle last_of(handle subtree) const noexcept; ///< its last record
  bool same_key(handle a, handle b) const noexcept {
    return a != 0 && b != 0 && key_of(a) == key_of(b);
  }
  /// Updates the count of twins for a record between these neighbours; 0: none.
  void count_twins(handle before, handle what, handle behind, bool comes) noexcept;

  halves insert_below(handle, const search_key&, handle what, bool last, handle* found,
                      handle next);
  halves add_child(handle, std::uint32_t i, halves child, bool last);
  handle erase_below(handle, const search_key&, surroundings);

  arena& mem_;
  std::uint64_t version_;
  handle& garbage_;
  std::uint32_t twins_ = 0;
};

// -- many changes at once -----------------------------------------------------
//
// tree_editor walks down and copies one node of each level for one presence. A
// delta brings a hundred changes, a piece of long work thousands. Here they are
// sorted, and the tree is changed in two passes over its levels:
//
//   down   from the root, level by level, each node's changes are parted among
//          its children. The nodes of a level that have any are fetched into
//          the cache many at a time before they are used, so that cache misses,
//          which are most of the cost in a large tree, overlap;
//   up     from the leaves, each node that has changes is rebuilt once,
//          however many it has, from its old entries and what became of its
//          children.
//
// The rules of filling are the same: a full node is cut into even parts, thin neighbours are joined.
//
// Thread-safety: writer only.

/// One change. The edits of a tree are ordered by the window of the key, and by the records where
/// the windows are equal.
struct tree_edit {
  key_head whole;
  handle what;
  handle topic;
  bool hidden; ///< which of the trees of the topic
  bool gone;   ///< to be erased; else inserted
};

/// Sorts by tree, key, slice and actor, erasures before insertions. `spare` is a
/// work buffer.
void sort_edits(const arena&, std::vector<tree_edit>&, std::vector<tree_edit>& spare);

/// State of the two passes; kept between calls to reuse its memory.
struct batch_memory {
  /// A node that has changes: those in [first, end).
  struct touched {
    handle node;
    std::uint32_t first, end;
    std::uint32_t child;          ///< of its parent
    std::uint32_t kids, kids_end; ///< its own children that have changes
    std::uint32_t made, made_end; ///< the nodes that replace it
    bool last;                    ///< of its level
    handle before, next;          ///< tree_editor::surroundings
  };
  static constexpr std::size_t max_levels = 16;
  std::array<std::vector<touched>, max_levels> levels;
  std::vector<handle> made, below; ///< nodes built of this level, of the one below
  std::vector<tree_entry> entries; ///< of the node being built
  std::vector<tree_child> children;
  key_head shared{0, 0};         ///< tree_node::shared of the node that was there
  std::vector<std::size_t> thin; ///< which of these should join a neighbour
};

class tree_batch : private tree_editor {
public:
  tree_batch(arena& mem, std::uint64_t version, handle& garbage, batch_memory& memory) noexcept
      : tree_editor(mem, version, garbage), m_(memory) {}

  /// Requires a non-empty, sorted range of edits of one tree; every erased record
  /// must exist. Insertions that duplicate a record of the tree or an earlier edit
  /// are skipped and appended to `left_out`. Returns the new root.
  handle apply(handle root, const tree_edit* edits, std::size_t count,
               std::vector<handle>& left_out);
  using tree_editor::twins;

private:
  using touched = batch_memory::touched;

  std::uint32_t place(const tree_node&, const tree_edit&, bool or_equal) const noexcept;
  template <class F>
  void fetched(std::vector<touched>& level, F&& f) const;
  bool is_behind(const tree_node&, std::uint32_t child, const tree_edit&) const noexcept;
  void part(touched&, std::vector<touched>& below);
  handle record_before(const touched&) const noexcept;
  bool change_one(touched&);
  void rebuild_leaf(touched&, std::vector<handle>& left_out);
  bool replace_children(touched&, const std::vector<touched>& below);
  void rebuild_inner(touched&, const std::vector<touched>& below);
  void take_old(const tree_node&, std::uint32_t from, std::uint32_t to, std::size_t skip);
  void take_child(handle child, std::size_t skip);
  void join_thin();
  handle joined(handle, handle);
  void finish(std::uint32_t level, std::size_t skip, bool pack);

  batch_memory& m_;
  const tree_edit* edits_ = nullptr;
  // The leaf that was changed last, before its change; and the last record up to there, after it.
  handle changed_leaf_ = 0, changed_last_ = 0;
};

} // namespace rollcall::crdt
