// The layout of one presence in memory: a header, optional parts, then the bytes
// of key and meta.
//
// Members that readers use are written once, before the record is published. Members that change
// later (visibility, the chain of its actor) are used by the writer only, and have words of their
// own.
#pragma once

#include "crdt/delta.hpp"
#include "crdt/table/arena.hpp"
#include "rollcall/presence.hpp"

#include <cassert>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <limits>
#include <optional>
#include <string_view>
#include <type_traits>

namespace rollcall::crdt {

/// Number of a slice within the table. 0 names none.
using slice_no = std::uint32_t;

/// Doubly linked list of the presences of one local actor. `prev` of the first
/// element counts the elements.
struct actor_links {
  handle prev;
  handle next;
};

/// The upper parts of numbers that do not fit the header.
struct record_extension {
  std::uint32_t dot;
  std::uint32_t actor;
  std::uint32_t meta_bytes;
  std::uint16_t slice;
  std::uint16_t key_bytes;
};

struct record {
  // The lower parts of the numbers. Nearly always these are all of them; otherwise a
  // record_extension follows the header.
  std::uint32_t dot_low;
  std::uint32_t actor_low;
  handle topic;
  std::uint16_t slice_low;
  std::uint8_t dot_middle;
  std::uint8_t key_low;
  std::uint8_t meta_low;
  std::uint8_t layout; // which optional parts there are
  std::uint8_t state;  // writer only

  // layout
  static constexpr std::uint8_t has_links = 1; // of a local slice: actor_links
  static constexpr std::uint8_t has_ref = 2;   // not (incarnation of the slice, dot)
  static constexpr std::uint8_t has_prev = 4;
  static constexpr std::uint8_t is_extended = 8;
  static constexpr std::uint8_t has_rank = 16; // It follows the meta, so it moves no offset.
  // state
  static constexpr std::uint8_t is_visible = 1;
  static constexpr std::uint8_t is_first_of_actor = 2;
  static constexpr std::uint8_t is_taken =
      4; // taken over by another (view.hpp): hidden, though its slice is not
  /// It has been in one tree with another presence of its key. The mark is never cleared.
  static constexpr std::uint8_t had_twin = 8;

  /// Without the padding at the end: what follows is read and written bytewise.
  static constexpr std::size_t header_bytes = 19;

  static constexpr std::size_t key_offset(std::uint8_t layout) noexcept {
    return header_bytes + ((layout & is_extended) ? sizeof(record_extension) : 0)
           + ((layout & has_links) ? sizeof(actor_links) : 0)
           + ((layout & has_ref) ? sizeof(rollcall::ref) : 0)
           + ((layout & has_prev) ? sizeof(rollcall::ref) : 0);
  }
  static constexpr std::size_t bytes(std::uint8_t layout, std::size_t key, std::size_t meta) {
    return key_offset(layout) + key + meta + ((layout & has_rank) ? sizeof(claim_rank) : 0);
  }

  /// Returns the size of a presence for limits::max_bytes_per_replica: the same at its owner and
  /// everywhere else.
  static constexpr std::size_t cost(std::size_t key, std::size_t meta) { return 64 + key + meta; }
  std::size_t cost() const noexcept { return cost(key_bytes(), meta_bytes()); }

  const char* raw() const noexcept { return reinterpret_cast<const char*>(this); }
  char* raw() noexcept { return reinterpret_cast<char*>(this); }

  crdt::dot dot() const noexcept {
    const auto low = std::uint64_t{dot_middle} << 32 | dot_low;
    return extended() ? std::uint64_t{extension().dot} << 40 | low : low;
  }
  std::uint64_t actor() const noexcept {
    return extended() ? std::uint64_t{extension().actor} << 32 | actor_low : actor_low;
  }
  slice_no slice() const noexcept {
    return extended() ? slice_no{extension().slice} << 16 | slice_low : slice_low;
  }
  std::size_t key_bytes() const noexcept {
    return extended() ? std::size_t{extension().key_bytes} << 8 | key_low : key_low;
  }
  std::size_t meta_bytes() const noexcept {
    return extended() ? std::size_t{extension().meta_bytes} << 8 | meta_low : meta_low;
  }
  std::string_view key() const noexcept { return {raw() + key_offset(layout), key_bytes()}; }
  std::string_view meta() const noexcept {
    return {raw() + key_offset(layout) + key_bytes(), meta_bytes()};
  }
  actor_links links() const noexcept {
    assert(layout & has_links);
    return load<actor_links>(links_offset());
  }
  void set_links(const actor_links& x) noexcept {
    assert(layout & has_links);
    std::memcpy(raw() + links_offset(), &x, sizeof x);
  }
  std::optional<rollcall::ref> own_ref() const noexcept {
    if (!(layout & has_ref)) return std::nullopt;
    return load<rollcall::ref>(key_offset(layout & (is_extended | has_links)));
  }
  std::optional<rollcall::ref> prev_ref() const noexcept {
    if (!(layout & has_prev)) return std::nullopt;
    return load<rollcall::ref>(key_offset(layout & (is_extended | has_links | has_ref)));
  }
  claim_rank rank() const noexcept {
    if (!(layout & has_rank)) return 0;
    return load<claim_rank>(key_offset(layout) + key_bytes() + meta_bytes());
  }

  /// Describes the presence in a fresh birth, all but its topic.
  void describe(birth& b) const noexcept {
    b.dot = dot();
    b.key = key();
    b.actor = actor();
    b.meta = meta();
    if (layout & has_ref) b.ref = own_ref();
    if (layout & has_prev) b.prev_ref = prev_ref();
    if (layout & has_rank) b.rank = rank();
  }

  bool visible() const noexcept { return state & is_visible; }
  bool taken() const noexcept { return state & is_taken; }

private:
  bool extended() const noexcept { return (layout & is_extended) != 0; }
  record_extension extension() const noexcept { return load<record_extension>(header_bytes); }
  std::size_t links_offset() const noexcept { return key_offset(layout & is_extended); }

  template <class T>
  T load(std::size_t offset) const noexcept {
    T x;
    std::memcpy(&x, raw() + offset, sizeof x);
    return x;
  }
};

static_assert(offsetof(record, state) + 1 == record::header_bytes);
static_assert(std::is_trivially_copyable_v<record> && std::is_trivially_copyable_v<rollcall::ref>);

/// Allocates the record of a presence and writes it.
inline handle make_record(arena& mem, slice_no slice, bool local, handle topic, const birth& b) {
  assert(b.key.size() <= std::numeric_limits<std::uint16_t>::max());
  assert(b.meta.size() <= std::numeric_limits<std::uint32_t>::max());
  const record_extension upper{
      static_cast<std::uint32_t>(b.dot >> 40), static_cast<std::uint32_t>(b.actor >> 32),
      static_cast<std::uint32_t>(b.meta.size() >> 8), static_cast<std::uint16_t>(slice >> 16),
      static_cast<std::uint16_t>(b.key.size() >> 8)};
  unsigned layout = local ? record::has_links : 0u;
  if (upper.dot | upper.actor | upper.meta_bytes | upper.slice | upper.key_bytes)
    layout |= record::is_extended;
  if (b.ref) layout |= record::has_ref;
  if (b.prev_ref) layout |= record::has_prev;
  if (b.rank != 0) layout |= record::has_rank;
  auto flags = static_cast<std::uint8_t>(layout);
  auto h = mem.allocate(record::bytes(flags, b.key.size(), b.meta.size()), slice);
  auto* r = mem.at<record>(h);
  r->dot_low = static_cast<std::uint32_t>(b.dot);
  r->actor_low = static_cast<std::uint32_t>(b.actor);
  r->topic = topic;
  r->slice_low = static_cast<std::uint16_t>(slice);
  r->dot_middle = static_cast<std::uint8_t>(b.dot >> 32);
  r->key_low = static_cast<std::uint8_t>(b.key.size());
  r->meta_low = static_cast<std::uint8_t>(b.meta.size());
  r->layout = flags;
  r->state = 0;
  if (flags & record::is_extended)
    std::memcpy(r->raw() + record::header_bytes, &upper, sizeof upper);
  auto* p = r->raw() + record::key_offset(flags);
  b.key.copy(p, b.key.size());
  b.meta.copy(p + b.key.size(), b.meta.size());
  if (b.rank != 0) std::memcpy(p + b.key.size() + b.meta.size(), &b.rank, sizeof b.rank);
  if (b.prev_ref) std::memcpy(p -= sizeof(ref), &*b.prev_ref, sizeof(ref));
  if (b.ref) std::memcpy(p - sizeof(ref), &*b.ref, sizeof(ref));
  return h;
}

} // namespace rollcall::crdt
