// Encodes frames (see cluster/wire/frame.hpp).
//
// Uses one buffer whose size is an upper bound, and one pass through a bare pointer: a birth
// costs only a few short copies.
#include "base/encoding.hpp"
#include "cluster/wire/bytes.hpp"
#include "cluster/wire/dots.hpp"
#include "cluster/wire/frame.hpp"
#include "cluster/wire/packing.hpp"
#include "crdt/delta.hpp"

#include <algorithm>
#include <array>
#include <bit>
#include <cassert>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <memory>
#include <string_view>
#include <utility>
#include <vector>

namespace rollcall::cluster {

namespace {

using namespace format;
using crdt::varint_size;

// -- bytes --------------------------------------------------------------------
//
// Writes through a bare pointer. Requires that the caller has reserved enough space.

class raw_writer {
protected:
  static constexpr std::size_t length_bytes = 5; ///< space for a length that is not known yet

  void number(std::uint64_t x) { p_ = crdt::put_varint(p_, x); }
  void bytes(std::string_view x) {
    if (x.empty()) return; // memcpy does not accept null
    std::memcpy(p_, x.data(), x.size());
    p_ += x.size();
  }
  void write_life(const incarnation& x) { p_ = put_incarnation(p_, x); }

  /// Begins a field whose length is not known yet: reserves space for the length.
  char* open_field(std::uint64_t tag) {
    number(tag);
    p_ += length_bytes;
    return p_;
  }
  void close_field(char* start) {
    auto n = static_cast<std::size_t>(p_ - start);
    auto q = start - length_bytes;
    if (n < 0x80) { // one byte of length: move the field to close the gap
      std::memmove(q + 1, start, n);
      p_ -= length_bytes - 1;
    } else {
      for (std::size_t i = 0; i + 1 < length_bytes; ++i, n >>= 7)
        *q++ = static_cast<char>(n | 0x80);
      assert(n < 0x80);
    }
    *q = static_cast<char>(n);
  }

  char* p_ = nullptr;
};

// -- tables -------------------------------------------------------------------

/// Numbers strings in the order of their first use. Stores views, which must stay valid.
class string_table {
public:
  /// Returns the number of the string; for a new one, the `size()` before the call.
  std::size_t number(std::string_view x) {
    if (slots_.empty()) {
      for (std::size_t i = 0; i < entries_.size(); ++i)
        if (entries_[i] == x) return i;
      entries_.push_back(x);
      if (entries_.size() > 8) rehash();
      return entries_.size() - 1;
    }
    auto slot = find(x);
    if (slots_[slot] != 0) return slots_[slot] - 1;
    entries_.push_back(x);
    slots_[slot] = static_cast<std::uint32_t>(entries_.size());
    if (entries_.size() * 2 > slots_.size()) rehash();
    return entries_.size() - 1;
  }
  std::size_t size() const noexcept { return entries_.size(); }

private:
  /// Returns the slot of the string, or the free slot for it. Linear probing, load at most 1/2.
  std::size_t find(std::string_view x) const noexcept {
    auto mask = slots_.size() - 1;
    auto slot = checksum(x, 0) & mask;
    while (slots_[slot] != 0 && entries_[slots_[slot] - 1] != x) slot = (slot + 1) & mask;
    return slot;
  }
  void rehash() {
    slots_.assign(slots_.empty() ? 64 : slots_.size() * 4, 0);
    for (std::size_t i = 0; i < entries_.size(); ++i)
      slots_[find(entries_[i])] = static_cast<std::uint32_t>(i + 1);
  }

  std::vector<std::string_view> entries_;
  std::vector<std::uint32_t> slots_; // number + 1; power of two
};

// -- births -------------------------------------------------------------------

inline constexpr std::size_t max_index_bytes = 5; ///< 2^35 entries, more than a frame can have
/// Longest encoding of a ref.
inline constexpr std::size_t max_ref_bytes =
    1 + max_index_bytes + max_incarnation_bytes + crdt::max_varint_bytes;

/// One object for each frame: its tables grow from delta to delta.
class birth_writer : raw_writer {
public:
  /// Deltas of heartbeats must be fast; answers to pulls may be large, and are packed.
  explicit birth_writer(bool packs) noexcept : packs_(packs) {}

  /// Writes all births of one delta at p, and returns the end. Requires dots above `last`,
  /// and space of `room` for each birth and for their count.
  char* write(char* p, const std::vector<crdt::birth>& adds, crdt::dot last,
              const incarnation& slice);
  /// The same as encoded_size_bound, less exact and faster.
  static std::size_t room(const crdt::birth& b) noexcept {
    return 64 + b.topic.size() + b.key.size() + b.meta.size()
           + (b.ref || b.prev_ref ? 2 * max_ref_bytes : 0) + (b.rank != 0 ? 1 + ext_rank_bytes : 0);
  }

private:
  /// The values that earlier births of this delta with one shape had.
  struct shape_columns {
    std::size_t delta = 0;             ///< the number of the delta that this is about
    std::string_view first;            ///< all values of the first birth, until the second
    std::vector<write_column> columns; ///< from the second birth on
  };

  unsigned meta(std::string_view x);
  void ref(const rollcall::ref&, crdt::dot, const incarnation& slice);
  void plain(std::string_view);
  /// Returns false, and writes nothing, if this would not save bytes.
  bool packed(std::string_view x, const number_tail& n, std::string_view before,
              const number_tail& m);
  void key(std::string_view);
  void values(std::string_view all);
  bool is_key_number(std::string_view x, write_column&) const;
  void value(std::string_view x, write_column&);

  string_table topics_, shapes_;
  std::vector<incarnation> incs_;
  std::string_view shape_;      ///< of the previous birth
  std::size_t shape_index_ = 0; ///< its number
  // For packing.
  const bool packs_;
  std::string_view key_; ///< of the previous birth
  number_tail key_number_;
  std::vector<shape_columns> columns_; ///< by number of the shape
  std::size_t delta_ = 0;              ///< deltas are numbered from 1
};

std::size_t common(std::string_view a, std::string_view b) {
  const auto n = std::min(a.size(), b.size());
  std::size_t i = 0;
  for (; i + 8 <= n; i += 8)
    if (const auto differ = crdt::load_le64(a.data() + i) ^ crdt::load_le64(b.data() + i))
      return i + static_cast<std::size_t>(std::countr_zero(differ)) / 8;
  while (i < n && a[i] == b[i]) ++i;
  return i;
}

char* birth_writer::write(char* p, const std::vector<crdt::birth>& adds, crdt::dot last,
                          const incarnation& slice) {
  p_ = p;
  number(adds.size());
  std::string_view topic; // of the previous birth; never empty
  std::uint64_t actor = 0;
  key_ = {};
  key_number_ = {};
  shape_ = {};
  ++delta_;
  for (auto& b : adds) {
    assert(b.dot > last && !b.topic.empty() && !b.key.empty());
    auto& flags = *p_++;
    unsigned set = 0;
    if (b.dot - last != 1) {
      set |= has_step;
      number(b.dot - last);
    }
    last = b.dot;
    // Usually the same address, since the table stores each topic once.
    if (b.topic.size() != topic.size() || (b.topic.data() != topic.data() && b.topic != topic)) {
      set |= has_topic;
      topic = b.topic;
      auto size = topics_.size();
      auto n = topics_.number(topic);
      number(n);
      if (n == size) number(topic.size()), bytes(topic);
    }
    if (b.actor != actor) {
      set |= has_actor;
      number(crdt::zigzag(static_cast<std::int64_t>(b.actor - actor)));
      actor = b.actor;
    }
    key(b.key);
    if (b.ref) {
      set |= has_ref;
      ref(*b.ref, b.dot, slice);
    }
    if (b.prev_ref) {
      set |= has_prev;
      ref(*b.prev_ref, b.dot, slice);
    }
    set |= meta(b.meta.empty() ? crdt::empty_map : b.meta);
    if (b.rank != 0) {
      set |= has_ext;
      number(ext_rank_bytes);
      number(ext_rank);
      p_ = crdt::store_le64(p_, b.rank);
    }
    flags = static_cast<char>(set);
  }
  return p_;
}

inline unsigned birth_writer::meta(std::string_view x) {
  assert(x[0] == static_cast<char>(crdt::meta_tag::map));
  auto body = x.substr(1);
  // A shape encodes its own end, so a meta that begins with it has this shape.
  if (!shape_.empty() && body.substr(0, shape_.size()) == shape_)
    return values(body.substr(shape_.size())), 0;
  std::uint64_t n = 0;
  auto end = crdt::skip_shape(body.data(), body.data() + body.size(), n);
  assert(end != nullptr);
  auto size = static_cast<std::size_t>(end - body.data());
  if (end == nullptr || size > max_shape_bytes) {
    number(x.size());
    bytes(x);
    return has_raw;
  }
  shape_ = body.substr(0, size);
  auto before = shapes_.size();
  shape_index_ = shapes_.number(shape_);
  number(shape_index_);
  if (shape_index_ == before) bytes(shape_);
  values(body.substr(size));
  return has_shape;
}

// Relative to the births before (cluster/wire/packing.hpp).

inline void birth_writer::plain(std::string_view x) {
  if (x.size() >= 16) *p_++ = static_cast<char>(text_plain);
  number(x.size());
  bytes(x);
}

inline bool birth_writer::packed(std::string_view x, const number_tail& n, std::string_view before,
                                 const number_tail& m) {
  const auto shared = std::min(common(x, before), max_shared);
  const auto rest = x.size() - shared;
  const auto others = shared >= 4 ? rest : x.size(); // bytes of the other forms, without their head
  if (x.size() == before.size() && x.size() <= max_shared && n.head == m.head && shared >= n.head) {
    const auto step = crdt::zigzag(static_cast<std::int64_t>(n.value - m.value));
    if (crdt::varint_size(step) < others || rest == 0) {
      *p_++ = static_cast<char>(text_number);
      number(step);
      return true;
    }
  }
  if (others > uuid_bytes && put_uuid(p_ + 1, x)) {
    *p_ = static_cast<char>(text_uuid);
    p_ += 1 + uuid_bytes;
    return true;
  }
  if (shared < 4) return false;
  if (shared < 15 && rest < 16) {
    *p_++ = static_cast<char>(shared << 4 | rest);
  } else {
    *p_++ = static_cast<char>(text_long);
    number(shared);
    number(rest);
  }
  bytes(x.substr(shared));
  return true;
}

inline void birth_writer::key(std::string_view x) {
  if (!packs_) return plain(x);
  const number_tail n{x};
  if (!packed(x, n, key_, key_number_)) plain(x);
  key_ = x;
  key_number_ = n;
}

inline void birth_writer::values(std::string_view all) {
  if (!packs_ || shape_index_ >= max_packed_shapes) return bytes(all);
  if (columns_.size() <= shape_index_) columns_.resize(shape_index_ + 1);
  auto& of = columns_[shape_index_];
  if (of.delta != delta_) { // the first birth with this shape
    of.delta = delta_;
    of.first = all;
    of.columns.clear();
    return bytes(all);
  }
  const auto each = [](std::string_view x, auto take) {
    for (const auto *p = x.data(), *end = p + x.size(); p != end;) {
      const auto* next = crdt::skip_value(p, end);
      assert(next != nullptr);
      if (next == nullptr) next = end;
      take(std::string_view{p, static_cast<std::size_t>(next - p)});
      p = next;
    }
  };
  if (!of.first.empty()) // not before the second birth: columns take memory
    each(std::exchange(of.first, {}),
         [&](std::string_view x) { of.columns.emplace_back().add(x); });
  auto column = of.columns.begin();
  each(all, [&](std::string_view x) { value(x, *column++); });
}

// True if the value is the head of the last one and the number of the key; it is the last one now.
inline bool birth_writer::is_key_number(std::string_view x, write_column& column) const {
  if (x.back() != key_.back() || key_number_.digits == 0 || column.text.data() == nullptr
      || !write_column::is_string(x))
    return false;
  const auto text = write_column::text_of(x);
  const number_tail n{text};
  if (n.digits < 2 || n.value != key_number_.value || !n.plain(text) || n.head != column.number.head
      || n.head > max_shared || text.substr(0, n.head) != column.text.substr(0, n.head))
    return false;
  column.text = text;
  column.number = n;
  return true;
}

inline void birth_writer::value(std::string_view x, write_column& column) {
  if (is_key_number(x, column)) {
    *p_++ = static_cast<char>(value_key_number);
    return;
  }
  if (const auto n = column.find_or_add(x); n != write_column::none) {
    *p_++ = static_cast<char>(value_recent + n);
    return;
  }
  const auto text = column.text;
  const auto tail = column.number;
  const auto was_integer = column.is_integer;
  const auto integer = column.integer;
  column.set_last(x);
  if (was_integer && column.is_integer) {
    const auto step = crdt::zigzag(static_cast<std::int64_t>(column.integer - integer));
    if (1 + crdt::varint_size(step) < x.size()) {
      *p_++ = static_cast<char>(value_step);
      return number(step);
    }
  } else if (text.data() != nullptr && column.text.data() != nullptr) {
    *p_++ = static_cast<char>(value_text);
    if (packed(column.text, column.number, text, tail)) return;
    --p_;
  }
  bytes(x);
}

inline void birth_writer::ref(const rollcall::ref& x, crdt::dot own, const incarnation& slice) {
  if (x.inc == slice && x.clock < own) return number(own - x.clock);
  number(0);
  auto i = std::find(incs_.begin(), incs_.end(), x.inc);
  number(static_cast<std::size_t>(i - incs_.begin()));
  if (i == incs_.end()) {
    write_life(x.inc);
    incs_.push_back(x.inc);
  }
  number(x.clock);
}

// -- frames -------------------------------------------------------------------

constexpr std::size_t v = crdt::max_varint_bytes;
constexpr std::size_t index_bytes = max_index_bytes;

std::size_t bound(const replica_id& x) {
  return index_bytes + 2 + x.name.size() + max_incarnation_bytes;
}

class encoder : raw_writer {
public:
  explicit encoder(const frame& f) : frame_(f), births_(f.kind == frame_kind::state) {}

  std::string run() {
    const auto size = capacity();
    std::array<char, 512> small; // enough for a heartbeat
    std::unique_ptr<char[]> large;
    if (size > small.size()) large = std::make_unique_for_overwrite<char[]>(size);
    char* const buffer = large ? large.get() : small.data();
    p_ = buffer;
    put_head(p_, wire_type::frame, wire_version, wire_version_min,
             static_cast<std::uint8_t>(frame_.kind));
    p_ += head_size;
    write();
    auto n = static_cast<std::size_t>(p_ - buffer);
    assert(n <= size);
    seal(buffer, n);
    return {buffer, n}; // frames wait in queues, so the copy has the exact size
  }

private:
  /// The bound is valid even if dots do not ascend (which is asserted): readers refuse such a
  /// frame, but nothing is written out of bounds.
  std::size_t capacity() {
    auto n = head_size + 96 + 2 + v + 2 * bound(frame_.from) + 3 * v;
    for (auto& [replica, clock] : frame_.clocks) n += bound(replica) + v;
    n += 8 * v; // the fields of syncs
    n += clocks_bound(frame_.leaving) + clocks_bound(frame_.drained_offers);
    for (const auto* shown : {&frame_.shown_request, &frame_.shown_response})
      if (!shown->empty()) n += clocks_bound(*shown);
    if (const auto& x = frame_.drained_request) n += bound(x->slice) + 3 * v + clocks_bound(x->merged);
    if (const auto& x = frame_.drained_response)
      n += (4 + x->moved.size()) * v + clocks_bound(x->merged);
    if (frame_.at) n += bound(frame_.at->answer.from) + 3 * v;
    for (auto& d : frame_.deltas) {
      n += 64 + bound(d.slice) + 5 * v;
      if (auto r = std::get_if<crdt::range>(&d.what)) {
        crdt::dot last = 0;
        for (auto x : r->dead) n += varint_size(x - std::exchange(last, x));
        n += v + r->reasons.size() * v;
        for (auto& b : r->adds) n += birth_writer::room(b);
      } else {
        auto& part = std::get<crdt::part>(d.what);
        auto& packed = known_.emplace_back();
        if (auto hi = std::min(part.y, part.a); hi > part.x)
          pack_dots(part.known, part.x, hi, packed);
        n += packed.size() + bound(part.answer.from) + v;
        for (auto& b : part.adds) n += birth_writer::room(b);
      }
    }
    return n;
  }

  static std::size_t clocks_bound(const clock_list& all) {
    auto n = 2 * v;
    for (const auto& [who, clock] : all) n += bound(who) + v;
    return n;
  }

  void named(const replica_id& x) {
    number(x.name.size());
    bytes(x.name);
    write_life(x.inc);
  }
  void define(const replica_id& x) {
    named(x);
    replicas_.push_back(&x);
  }
  void replica(const replica_id& x) {
    if (x == frame_.from) return number(0);
    // Search backwards: the deltas of a frame usually belong to one slice.
    for (auto i = replicas_.size(); i-- > 1;)
      if (*replicas_[i] == x) return number(i);
    number(replicas_.size());
    define(x);
  }

  void write() {
    number(tag_from);
    number(varint_size(frame_.from.name.size()) + frame_.from.name.size()
           + incarnation_size(frame_.from.inc));
    define(frame_.from);
    if (!frame_.clocks.empty()) clocks();
    word(tag_sum, frame_.sum);
    if (auto& at = frame_.at) {
      auto field = open_field(tag_at);
      replica(at->answer.from);
      number(at->answer.number);
      number(at->k);
      number(at->last ? 1 : 0);
      close_field(field);
    }
    if (frame_.drain) {
      auto field = open_field(tag_drain);
      number(static_cast<std::uint64_t>(std::max<instant::rep>(0, frame_.drain->count())));
      close_field(field);
    }
    if (frame_.read_proof != 0) {
      number(tag_read_proof);
      number(varint_size(frame_.read_proof));
      number(frame_.read_proof);
    }
    if (frame_.clock_ahead) number(tag_clock_ahead), number(0);
    if (frame_.drain_heard) number(tag_drain_heard), number(0);
    if (frame_.oldest_change_ms != 0) {
      number(tag_oldest_change);
      number(varint_size(frame_.oldest_change_ms));
      number(frame_.oldest_change_ms);
    }
    sync_fields();
    drained_fields();
    slices(tag_shown_request, frame_.shown_request);
    slices(tag_shown_response, frame_.shown_response);
    std::size_t parts = 0;
    for (auto& d : frame_.deltas) {
      if (auto r = std::get_if<crdt::range>(&d.what))
        range(d, *r);
      else
        part(d, std::get<crdt::part>(d.what), known_[parts++]);
    }
  }

  void sync_fields() {
    if (frame_.wants_ack) number(tag_wants_ack), number(0);
    mark(tag_sync_request, frame_.sync_request);
    mark(tag_sync_response, frame_.sync_response);
    slices(tag_leaving, frame_.leaving);
  }

  void drained_fields() {
    slices(tag_drained_offers, frame_.drained_offers);
    if (const auto& x = frame_.drained_request) {
      auto field = open_field(tag_drained_request);
      number(x->number);
      named(x->slice);
      number(x->from);
      number(x->end);
      named_clocks(x->merged);
      close_field(field);
    }
    if (const auto& x = frame_.drained_response) {
      auto field = open_field(tag_drained_response);
      number(x->number);
      number(static_cast<std::uint64_t>(x->left.count()));
      number(x->end);
      number(x->moved.size());
      crdt::dot last = 0;
      for (const auto moved : x->moved) number(moved - std::exchange(last, moved));
      named_clocks(x->merged);
      close_field(field);
    }
  }

  void slices(frame_tag tag, const clock_list& all) {
    if (all.empty()) return;
    auto field = open_field(tag);
    named_clocks(all);
    close_field(field);
  }

  void named_clocks(const clock_list& all) {
    for (const auto& [who, clock] : all) {
      named(who);
      number(clock);
    }
  }

  void mark(frame_tag tag, const std::optional<sync_mark>& x) {
    if (!x) return;
    auto field = open_field(tag);
    number(x->number);
    number(x->clock);
    close_field(field);
  }

  void word(frame_tag tag, const std::optional<std::uint64_t>& x) {
    if (!x) return;
    number(tag);
    number(sizeof *x);
    p_ = crdt::store_le64(p_, *x);
  }

  void clocks() {
    auto field = open_field(tag_clocks);
    number(frame_.clocks.size());
    for (auto& [id, clock] : frame_.clocks) {
      // Each replica occurs once, and only the sender is in the table before: so there is
      // no search, since there may be a thousand.
      if (id == frame_.from) {
        number(0);
      } else {
        number(replicas_.size());
        define(id);
      }
      number(clock);
    }
    close_field(field);
  }

  void as_of(crdt::clock_value at, crdt::clock_value end) {
    if (at <= end) return;
    auto field = open_field(tag_as_of);
    number(at - end);
    close_field(field);
  }

  void range(const crdt::delta& d, const crdt::range& r) {
    assert(r.a <= r.b);
    auto field = open_field(tag_range);
    replica(d.slice);
    auto bounds = open_field(tag_bounds);
    number(r.a);
    number(r.b - r.a);
    close_field(bounds);
    as_of(d.as_of, r.b);
    if (!r.adds.empty()) births(r.adds, r.a, d.slice.inc);
    if (!r.dead.empty()) {
      auto dead = open_field(tag_dead);
      number(r.dead.size());
      crdt::dot last = 0;
      auto p = p_;
      for (auto x : r.dead) {
        assert(x > last && x <= r.a);
        p = crdt::put_varint(p, x - last);
        last = x;
      }
      p_ = p;
      close_field(dead);
    }
    if (!r.reasons.empty()) {
      auto reasons = open_field(tag_reasons);
      for (auto& x : r.reasons) number(4 * x.count + static_cast<std::uint64_t>(x.why));
      close_field(reasons);
    }
    close_field(field);
  }

  void part(const crdt::delta& d, const crdt::part& x, std::string_view known) {
    assert(x.x <= x.y);
    auto field = open_field(tag_part);
    replica(d.slice);
    auto bounds = open_field(tag_bounds);
    number(x.x);
    number(x.y - x.x);
    number(x.a);
    close_field(bounds);
    as_of(d.as_of, x.y);
    auto answer = open_field(tag_answer);
    replica(x.answer.from);
    number(x.answer.number);
    close_field(answer);
    if (!x.adds.empty()) births(x.adds, std::max(x.x, x.a), d.slice.inc);
    if (!known.empty()) {
      auto f = open_field(tag_known);
      bytes(known);
      close_field(f);
    }
    close_field(field);
  }

  void births(const std::vector<crdt::birth>& adds, crdt::dot last, const incarnation& slice) {
    auto field = open_field(tag_births);
    p_ = births_.write(p_, adds, last, slice);
    close_field(field);
  }

  const frame& frame_;
  birth_writer births_;
  std::vector<std::string> known_; // packed, one string for each part
  std::vector<const replica_id*> replicas_;
};

} // namespace

std::string encode(const frame& f) { return encoder{f}.run(); }

std::size_t encoded_size_bound(const crdt::birth& b) {
  auto text = [](std::string_view x) { return crdt::varint_size(x.size()) + x.size(); };
  // Flags, step, topic, actor, key, and the meta with the index of its shape, or with its
  // length if it is raw.
  auto n = 1 + crdt::varint_size(b.dot) + max_index_bytes + text(b.topic) + crdt::max_varint_bytes
           + text(b.key) + max_index_bytes + std::max(b.meta.size(), crdt::empty_map.size());
  if (b.ref) n += max_ref_bytes;
  if (b.prev_ref) n += max_ref_bytes;
  if (b.rank != 0) n += 1 + ext_rank_bytes;
  return n;
}

} // namespace rollcall::cluster
