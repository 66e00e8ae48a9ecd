// Decodes frames (see cluster/wire/frame.hpp). The input is untrusted: everything is
// checked, and memory is taken only for values that have been read.
#include "base/encoding.hpp"
#include "base/presence_rules.hpp"
#include "cluster/wire/bytes.hpp"
#include "cluster/wire/dots.hpp"
#include "cluster/wire/frame.hpp"
#include "cluster/wire/packing.hpp"
#include "crdt/delta.hpp"
#include "rollcall/options.hpp"

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstring>
#include <memory>
#include <string_view>
#include <tuple>
#include <vector>

namespace rollcall::cluster {

namespace {

using namespace format;

// -- memory -------------------------------------------------------------------

/// Memory for the metas that the reader of a frame assembles: chunks that do not move, freed
/// together.
class meta_arena {
public:
  /// `more`: an estimate of the further allocations.
  char* take(std::size_t n, std::size_t more) {
    if (n > left_) {
      left_ = std::max(n, more);
      chunks_.push_back(std::make_unique_for_overwrite<char[]>(left_));
      next_ = chunks_.back().get();
    }
    left_ -= n;
    auto p = next_;
    next_ += n;
    return p;
  }

private:
  std::vector<std::unique_ptr<char[]>> chunks_;
  char* next_ = nullptr;
  std::size_t left_ = 0;
};

/// Assembles a text from pieces of a few bytes, for which appending to a std::vector or std::string
/// would cost more than the copy.
class text_builder {
public:
  std::size_t size() const noexcept { return size_; }
  std::string_view text() const noexcept { return {data_.get(), size_}; }
  void clear() noexcept { size_ = 0; }

  [[gnu::always_inline]] void add(std::string_view x) {
    if (x.size() > capacity_ - size_) grow(x.size());
    copy(data_.get() + size_, x);
    size_ += x.size();
  }
  /// Inserts before the byte at that position.
  void insert(std::size_t place, std::string_view x) {
    if (x.size() > capacity_ - size_) grow(x.size());
    auto* p = data_.get() + place;
    std::memmove(p + x.size(), p, size_ - place);
    copy(p, x);
    size_ += x.size();
  }

private:
  static void copy(char* to, std::string_view x) noexcept {
    if (!x.empty()) std::memcpy(to, x.data(), x.size()); // memcpy does not accept null
  }
  void grow(std::size_t more) {
    const auto capacity = std::max<std::size_t>(2 * capacity_, capacity_ + more + 256);
    auto data = std::make_unique_for_overwrite<char[]>(capacity);
    if (size_) std::memcpy(data.get(), data_.get(), size_);
    data_ = std::move(data);
    capacity_ = capacity;
  }

  std::unique_ptr<char[]> data_;
  std::size_t size_ = 0;
  std::size_t capacity_ = 0;
};

// -- births -------------------------------------------------------------------

/// One object for each frame: its tables grow from delta to delta.
class birth_reader {
public:
  /// `packed`: of a frame whose values may refer to those of births before.
  birth_reader(std::size_t most, bool packed) noexcept : most_(most), packed_(packed) {}

  /// The range (lo, hi] that the dots of a delta must be in, and their incarnation.
  struct bounds {
    crdt::dot lo = 0, hi = 0;
    incarnation slice;
  };
  /// Reads all births of one delta. Returns false if one is malformed.
  bool read(reader r, const bounds& within, std::vector<crdt::birth>& out);

  /// The memory that metas refer to, besides the frame's bytes; null if there is none.
  std::shared_ptr<const void> storage() const noexcept { return arena_; }
  bool has_too_many() const noexcept { return births_ > most_; }

private:
  struct shape {
    std::string_view bytes; ///< count and keys
    std::uint64_t members = 0;
    bool packed = false;
    std::size_t delta = 0;            ///< the number of the delta that the rest is about
    std::string_view first;           ///< all values of its first birth, until the second
    std::vector<read_column> columns; ///< from the second birth on
  };
  /// The previous birth, which the next one refers to.
  struct state {
    crdt::dot dot = 0;
    std::string_view topic;
    std::uint64_t actor = 0;
    shape* keys = nullptr;
    std::string_view key;
  };

  void read_topic(reader&, state&);
  void read_shape(reader&, state&);
  rollcall::ref read_ref(reader&, crdt::dot, const incarnation& slice);
  std::string_view read_raw(reader&);
  std::string_view read_values(reader&, const state&);
  std::string_view read_whole_values(reader&, shape&);
  std::string_view read_packed_values(reader&, shape&, std::string_view key);
  std::string_view read_key(reader&, const state&);
  /// Reads a text and appends it to the scratch buffer. Returns false if it is malformed.
  bool read_text(reader&, std::string_view before, std::size_t max);
  /// Reads a value whose code is the next byte, and appends it to the scratch buffer. Returns
  /// false if it is malformed.
  bool read_value(reader&, std::uint8_t code, const read_column&, std::string_view key);
  bool read_string(reader&, std::uint8_t code, std::string_view last, std::string_view key);
  /// Allocates from the arena. Returns nullptr beyond the limit of a frame.
  char* room(std::size_t);
  /// Copies the scratch buffer to the arena. Returns an empty view if the buffer is empty, or
  /// beyond the limit.
  std::string_view keep_scratch();

  const std::size_t most_; ///< The limit of `births_`.
  std::vector<std::string_view> topics_;
  std::vector<std::unique_ptr<shape>> shapes_; // states have pointers to them
  std::vector<incarnation> incs_;
  std::shared_ptr<meta_arena> arena_;
  std::size_t births_ = 0; ///< number in all deltas so far
  std::size_t built_left_ = format::max_built_bytes;
  std::size_t more_ = 0; ///< estimate of further allocations
  text_builder scratch_; ///< the text or meta being assembled
  /// A value in the scratch buffer that becomes the last one of its column.
  struct new_value {
    std::size_t member, from, to;
    bool is_recent; ///< and an entry of its ring
  };
  std::vector<new_value> new_values_;
  const bool packed_;
  std::size_t delta_ = 0; ///< deltas are numbered from 1
};

bool birth_reader::read(reader r, const bounds& within, std::vector<crdt::birth>& out) {
  auto count = r.varint(r.left() / min_birth_bytes);
  // A birth takes 136 bytes in memory but as few as 3 on the wire, so the count needs a
  // limit of its own.
  births_ += count;
  if (has_too_many()) return false;
  more_ = std::min<std::size_t>(count * 64, 4 * r.left() + 4096);
  ++delta_;
  // A birth takes more memory than bytes of the frame. For births that are not read yet,
  // reserve only what a normal frame needs.
  out.reserve(std::min<std::size_t>(count, r.left() / 8 + 1));
  state last;
  last.dot = within.lo;
  for (auto left = count; left > 0 && r.ok(); --left) {
    auto flags = r.byte();
    auto step = (flags & has_step) != 0 ? r.varint() : 1;
    if (step == 0 || step > within.hi - last.dot) return false;
    last.dot += step;
    if ((flags & has_topic) != 0) read_topic(r, last);
    if ((flags & has_actor) != 0)
      last.actor += static_cast<std::uint64_t>(crdt::unzigzag(r.varint()));
    auto& b = out.emplace_back();
    b.dot = last.dot;
    b.topic = last.topic;
    b.actor = last.actor;
    b.key = last.key = read_key(r, last);
    if (b.key.empty()) return false;
    if ((flags & has_ref) != 0) b.ref = read_ref(r, b.dot, within.slice);
    if ((flags & has_prev) != 0) b.prev_ref = read_ref(r, b.dot, within.slice);
    if ((flags & has_raw) != 0) {
      if ((flags & has_shape) != 0) return false;
      b.meta = read_raw(r);
    } else {
      if ((flags & has_shape) != 0) read_shape(r, last);
      if (last.keys == nullptr) return false;
      b.meta = read_values(r, last);
    }
    if ((flags & has_ext) != 0)
      if (reader ext{r.blob()}; ext.byte() == ext_rank)
        b.rank = std::min(ext.fixed64(), crdt::max_rank);
    if (b.topic.empty()) return false; // the first birth must have a topic
  }
  return r.done();
}

void birth_reader::read_topic(reader& r, state& s) {
  auto i = r.varint(topics_.size());
  if (i == topics_.size()) {
    auto topic = r.blob(1, format_limits.max_topic_bytes);
    if (!r.ok()) return;
    topics_.push_back(topic);
  }
  s.topic = topics_[i];
}

void birth_reader::read_shape(reader& r, state& s) {
  auto i = r.varint(shapes_.size());
  if (i == shapes_.size()) {
    auto start = r.position();
    shape x;
    r.move_to(crdt::check_shape(start, r.end(), x.members));
    if (!r.ok()) return;
    x.bytes = {start, static_cast<std::size_t>(r.position() - start)};
    if (x.bytes.size() > max_shape_bytes) return r.fail();
    x.packed = packed_ && i < max_packed_shapes;
    shapes_.push_back(std::make_unique<shape>(x));
  }
  s.keys = shapes_[i].get();
}

rollcall::ref birth_reader::read_ref(reader& r, crdt::dot dot, const incarnation& slice) {
  auto back = r.varint(dot);
  if (back != 0) return {slice, dot - back};
  auto i = r.varint(incs_.size());
  if (i == incs_.size()) {
    const auto inc = r.incarnation();
    if (!r.ok()) return {};
    incs_.push_back(inc);
  }
  rollcall::ref x;
  x.inc = incs_[i];
  x.clock = r.varint();
  return x;
}

std::string_view birth_reader::read_raw(reader& r) {
  auto x = r.blob(1, format_limits.max_meta_bytes);
  if (r.ok() && !crdt::check_map(x, format_limits.max_meta_depth)) r.fail();
  return x;
}

char* birth_reader::room(std::size_t n) {
  if (n > built_left_) return nullptr;
  built_left_ -= n;
  if (arena_ == nullptr) arena_ = std::make_shared<meta_arena>();
  return arena_->take(n, more_);
}

std::string_view birth_reader::keep_scratch() {
  const auto n = scratch_.size();
  const auto p = n == 0 ? nullptr : room(n);
  if (p == nullptr) return {};
  std::memcpy(p, scratch_.text().data(), n);
  return {p, n};
}

bool birth_reader::read_text(reader& r, std::string_view before, std::size_t max) {
  const auto head = r.byte();
  if (head == text_number) {
    const number_tail number{before};
    const auto n = number.value + static_cast<std::uint64_t>(crdt::unzigzag(r.varint()));
    std::uint64_t end = 1;
    for (std::size_t i = 0; i < number.digits; ++i) end *= 10;
    if (!r.ok() || n >= end || before.size() > max_shared)
      return false; // end is 1 if there are no digits
    char digits[20];
    scratch_.add(before.substr(0, number.head));
    if (number.digits) scratch_.add({digits, put_number(digits, n, number.digits)});
    return true;
  }
  if (head == text_uuid) {
    const auto uuid = r.bytes(uuid_bytes);
    if (!r.ok() || uuid_text_bytes > max) return false;
    std::array<char, uuid_text_bytes> text;
    put_uuid_text(text.data(), uuid.data());
    scratch_.add({text.data(), text.size()});
    return true;
  }
  std::uint64_t shared = head >> 4, rest = head & 15;
  if (head == text_long) {
    shared = r.varint(max_shared);
    rest = r.varint(max);
  } else if (head == text_plain) {
    shared = 0;
    rest = r.varint(max);
  } else if (head > text_plain) {
    return false;
  }
  const auto own = r.bytes(rest);
  if (!r.ok() || shared > before.size() || shared + rest > max) return false;
  scratch_.add(before.substr(0, shared));
  scratch_.add(own);
  return true;
}

// Usually the whole meta is in the frame, and is not copied.
std::string_view birth_reader::read_key(reader& r, const state& last) {
  const auto start = r.position();
  if (start == r.end()) return r.fail(), std::string_view{};
  if (const auto head = static_cast<std::uint8_t>(*start); head < 16 || head == text_plain) {
    r.byte();
    if (head < 16) return r.bytes(head);
    return r.blob(1, format_limits.max_key_bytes);
  }
  scratch_.clear();
  if (!read_text(r, last.key, format_limits.max_key_bytes)) return r.fail(), std::string_view{};
  return keep_scratch();
}

bool birth_reader::read_value(reader& r, std::uint8_t code, const read_column& column,
                              std::string_view key) {
  const auto* start = r.position();
  if (code < value_text) {
    const auto end = crdt::check_value(start, r.end(), format_limits.max_meta_depth - 1);
    r.move_to(end);
    if (end == nullptr) return false;
    scratch_.add({start, end});
    return true;
  }
  r.byte();
  if (code >= value_recent) {
    const auto n = static_cast<std::size_t>(code - value_recent);
    if (n >= column.recent.size()) return false;
    scratch_.add(column.recent[n]);
    return true;
  }
  const auto* last = column.last.data();
  std::uint64_t n = 0;
  const auto* body = crdt::get_varint(last + 1, last + column.last.size(), n);
  if (code == value_step) {
    if (*last != static_cast<char>(crdt::meta_tag::integer)) return false;
    const auto step = static_cast<std::uint64_t>(crdt::unzigzag(r.varint()));
    const auto now = static_cast<std::uint64_t>(crdt::unzigzag(n)) + step;
    char bytes[1 + crdt::max_varint_bytes];
    bytes[0] = *last;
    scratch_.add(
        {bytes, crdt::put_varint(bytes + 1, crdt::zigzag(static_cast<std::int64_t>(now)))});
    return r.ok();
  }
  if (*last != static_cast<char>(crdt::meta_tag::string)) return false;
  return read_string(r, code, {body, static_cast<std::size_t>(n)}, key);
}

bool birth_reader::read_string(reader& r, std::uint8_t code, std::string_view last,
                               std::string_view key) {
  // The length comes first, but is known last.
  const auto tag = scratch_.size();
  if (code == value_text) {
    if (!read_text(r, last, format_limits.max_meta_bytes)) return false;
  } else if (code == value_key_number) {
    const number_tail number{last}, key_number{key};
    if (key_number.digits == 0 || number.head > max_shared) return false;
    char digits[20];
    const auto end = put_number(digits, key_number.value, 1);
    scratch_.add(last.substr(0, number.head));
    scratch_.add({digits, end});
  } else {
    return false;
  }
  char head[1 + crdt::max_varint_bytes];
  head[0] = static_cast<char>(crdt::meta_tag::string);
  const auto end = crdt::put_varint(head + 1, scratch_.size() - tag);
  scratch_.insert(tag, {head, end});
  return true;
}

std::string_view birth_reader::read_whole_values(reader& r, shape& keys) {
  const auto* start = r.position();
  const auto* end =
      crdt::check_values(start, r.end(), keys.members, format_limits.max_meta_depth - 1);
  r.move_to(end);
  if (end == nullptr) return {};
  const std::string_view values{start, static_cast<std::size_t>(end - start)};
  const auto size = 1 + keys.bytes.size() + values.size();
  if (size > format_limits.max_meta_bytes) return {};
  const auto p = room(size);
  if (p == nullptr) return {};
  p[0] = static_cast<char>(crdt::meta_tag::map);
  std::memcpy(p + 1, keys.bytes.data(), keys.bytes.size());
  std::memcpy(p + 1 + keys.bytes.size(), values.data(), values.size());
  keys.first = {p + 1 + keys.bytes.size(), values.size()};
  return {p, size};
}

std::string_view birth_reader::read_packed_values(reader& r, shape& keys, std::string_view key) {
  while (!keys.first.empty()) { // of the first birth with this shape: each is in its column now
    const auto* p = keys.first.data();
    const auto* end = crdt::skip_value(p, p + keys.first.size());
    if (end == nullptr) return {}; // cannot happen: they were checked
    const auto n = static_cast<std::size_t>(end - p);
    keys.columns.emplace_back().add({p, n});
    keys.first.remove_prefix(n);
  }
  scratch_.clear();
  scratch_.add(crdt::empty_map.substr(0, 1)); // the tag of a map
  scratch_.add(keys.bytes);
  new_values_.clear();
  for (std::size_t i = 0; i < keys.members; ++i) {
    if (r.left() == 0) return {};
    const auto code = static_cast<std::uint8_t>(*r.position());
    const auto from = scratch_.size();
    if (!read_value(r, code, keys.columns[i], key)
        || scratch_.size() > format_limits.max_meta_bytes)
      return {};
    if (code < value_recent)
      new_values_.push_back({i, from, scratch_.size(), code != value_key_number});
  }
  const auto all = keep_scratch();
  if (all.empty()) return {};
  for (const auto& x : new_values_) {
    auto& column = keys.columns[x.member];
    const auto value = all.substr(x.from, x.to - x.from);
    x.is_recent ? column.add(value) : column.set_last(value);
  }
  return all;
}

std::string_view birth_reader::read_values(reader& r, const state& s) {
  auto& keys = *s.keys;
  if (keys.members == 0) return crdt::empty_map;
  const auto whole = !keys.packed || keys.delta != delta_;
  if (whole) {
    keys.delta = delta_;
    keys.columns.clear();
  }
  const auto all = whole ? read_whole_values(r, keys) : read_packed_values(r, keys, s.key);
  if (all.empty()) r.fail();
  return all;
}

// -- frames -------------------------------------------------------------------

class decoder {
public:
  decoder(const limits& x, frame& out) noexcept
      : births_(std::max(max_births, 2 * x.max_frame_presences), out.kind == frame_kind::state),
        out_(out),
        max_frame_presences_(x.max_frame_presences),
        intervals_left_(std::max(max_intervals, 32 * x.max_frame_presences)),
        dead_left_(std::max(max_dead, 2 * x.max_frame_presences)) {}

  bool run(std::string_view body) {
    deltas_left_ = std::max(max_deltas, std::min(max_frame_presences_, body.size() / 64));
    reader r{body}, field;
    std::uint64_t tag = 0;
    unsigned seen = 0;
    while (r.field(tag, field)) {
      if ((seen == 0) != (tag == tag_from)) return false;   // the first field, and only once
      auto bit = tag < frame_tag_end ? 1u << tag : 0u;      // 0: a field of a later version
      if ((seen & bit) != 0 && tag != tag_range && tag != tag_part) return false;
      seen |= bit;
      if (!read_field(tag, field)) return false;
    }
    out_.storage = births_.storage();
    return r.ok() && seen != 0 && (out_.kind != frame_kind::state || out_.at);
  }

  /// Returns true if `run` has failed at a limit that grows with `max_frame_presences`.
  bool has_too_many() const noexcept { return has_too_many_ || births_.has_too_many(); }

private:
  bool read_field(std::uint64_t tag, reader r) {
    switch (tag) {
    case tag_from:
      define(r);
      return r.done() && (out_.from = replicas_[0], true);
    case tag_clocks:
      return clocks(r);
    case tag_sum:
      out_.sum = r.fixed64();
      return r.done();
    case tag_at:
      return position(r);
    case tag_read_proof:
      out_.read_proof = r.varint();
      return r.done();
    case tag_clock_ahead:
      return out_.clock_ahead = true;
    case tag_drain_heard:
      return out_.drain_heard = true;
    case tag_oldest_change:
      out_.oldest_change_ms = r.varint();
      return r.done();
    case tag_wants_ack:
      return out_.wants_ack = true;
    case tag_sync_request:
      return mark(r, out_.sync_request.emplace());
    case tag_sync_response:
      return mark(r, out_.sync_response.emplace());
    case tag_leaving:
      return named_clocks(r, max_leaving, out_.leaving);
    case tag_drained_offers:
      return named_clocks(r, max_leaving, out_.drained_offers);
    case tag_drained_request:
      return drained(r, out_.drained_request.emplace());
    case tag_drained_response:
      return drained(r, out_.drained_response.emplace());
    case tag_shown_request:
      return named_clocks(r, max_merged_clocks, out_.shown_request);
    case tag_shown_response:
      return named_clocks(r, max_merged_clocks, out_.shown_response);
    case tag_range:
      return range(r);
    case tag_part:
      return part(r);
    case tag_drain:
      out_.drain = duration(r);
      return r.done();
    default:
      return true;
    }
  }

  static bool mark(reader r, sync_mark& out) {
    out.number = r.varint();
    out.clock = r.varint();
    return r.done();
  }

  static instant duration(reader& r) {
    constexpr auto year = std::uint64_t{366} * 24 * 3600 * 1000; // so that no sum overflows
    return instant{static_cast<instant::rep>(r.varint(year))};
  }

  static replica_id named(reader& r) {
    replica_id x;
    x.name = r.blob(1, max_name_bytes);
    x.inc = r.incarnation();
    return x;
  }

  static bool named_clocks(reader r, std::size_t max, clock_list& out) {
    while (r.ok() && r.left() != 0 && out.size() < max) {
      auto who = named(r);
      out.emplace_back(std::move(who), r.varint());
    }
    return r.done();
  }

  static bool drained(reader r, drained_request& out) {
    out.number = r.varint();
    out.slice = named(r);
    out.from = r.varint();
    out.end = r.varint();
    return named_clocks(r, max_merged_clocks, out.merged);
  }

  static bool drained(reader r, drained_response& out) {
    out.number = r.varint();
    out.left = duration(r);
    out.end = r.varint();
    crdt::dot last = 0;
    for (auto n = r.varint(max_births); n > 0 && r.ok(); --n)
      out.moved.push_back(last += r.varint(out.end - last));
    return named_clocks(r, max_merged_clocks, out.merged);
  }

  void define(reader& r) {
    auto x = named(r);
    if (r.ok()) replicas_.push_back(std::move(x));
  }
  /// Reads a replica of the table; nullptr after a failure. Valid until the next call.
  const replica_id* replica(reader& r) {
    auto i = r.varint(replicas_.size());
    if (i == replicas_.size()) define(r);
    return r.ok() ? &replicas_[i] : nullptr;
  }

  bool clocks(reader r) {
    // Each replica occurs once, so all but those in the table have a definition of at least
    // 11 bytes.
    auto n = r.varint(replicas_.size() + r.left() / 11);
    out_.clocks.reserve(n);
    for (; n > 0 && r.ok(); --n)
      if (auto x = replica(r)) out_.clocks.emplace_back(*x, r.varint());
    if (!r.done()) return false;
    return distinct();
  }

  bool distinct() const {
    // Senders usually write their own clock and then the others in order; then one comparison
    // for each is sufficient.
    auto& clocks = out_.clocks;
    auto before = [](auto& a, auto& b) { return a.first < b.first; };
    auto unordered = [](auto& a, auto& b) { return a.first >= b.first; };
    const bool own = !clocks.empty() && clocks.front().first == out_.from;
    const auto others = clocks.begin() + (own ? 1 : 0);
    if (std::adjacent_find(others, clocks.end(), unordered) == clocks.end())
      return !own || !std::binary_search(others, clocks.end(), clocks.front(), before);
    std::vector<const replica_id*> sorted;
    sorted.reserve(clocks.size());
    for (auto& c : clocks) sorted.push_back(&c.first);
    std::sort(sorted.begin(), sorted.end(),
              [](auto a, auto b) { // numbers before text, which is faster
                return std::tie(a->inc, a->name) < std::tie(b->inc, b->name);
              });
    return std::adjacent_find(sorted.begin(), sorted.end(), [](auto a, auto b) { return *a == *b; })
           == sorted.end();
  }

  bool position(reader r) {
    auto& at = out_.at.emplace();
    if (auto x = replica(r)) at.answer.from = *x;
    at.answer.number = r.varint();
    at.k = static_cast<std::uint32_t>(r.varint(UINT32_MAX));
    at.last = r.varint(1) == 1;
    return r.done();
  }

  /// Reads the fields of a delta: bounds first, each at most once.
  template <class Read>
  bool fields(reader& r, Read read) {
    has_too_many_ = deltas_left_-- == 0;
    if (has_too_many_) return false;
    std::uint64_t tag = 0;
    unsigned seen = 0;
    reader field;
    while (r.field(tag, field)) {
      if ((seen == 0) != (tag == tag_bounds)) return false;
      auto bit = tag <= tag_as_of ? 1u << tag : 0u;
      if ((seen & bit) != 0) return false;
      seen |= bit;
      if (!read(tag, field)) return false;
    }
    return r.ok() && seen != 0;
  }

  bool range(reader r) {
    auto slice = replica(r);
    if (slice == nullptr) return false;
    crdt::delta d{*slice, crdt::range{}};
    auto& x = std::get<crdt::range>(d.what);
    auto ok = fields(r, [&](std::uint64_t tag, reader f) {
      switch (tag) {
      case tag_bounds:
        x.a = f.varint();
        x.b = x.a + f.varint();
        return f.done() && x.b >= x.a;
      case tag_births:
        return births_.read(f, {x.a, x.b, d.slice.inc}, x.adds);
      case tag_as_of:
        return as_of(f, x.b, d.as_of);
      case tag_dead:
        return dead(f, x.a, x.dead);
      case tag_reasons:
        return reasons(f, x.dead.size(), x.reasons);
      default:
        return true;
      }
    });
    if (ok) out_.deltas.push_back(std::move(d));
    return ok;
  }

  static bool as_of(reader r, crdt::clock_value end, crdt::clock_value& out) {
    out = end + r.varint(UINT64_MAX - end);
    return r.done();
  }

  bool dead(reader r, crdt::clock_value a, std::vector<crdt::dot>& out) {
    auto n = r.varint(r.left());
    has_too_many_ = n > dead_left_;
    if (!r.ok() || has_too_many_) return false;
    dead_left_ -= n;
    out.reserve(n); // each takes at least one byte
    crdt::dot last = 0;
    for (; n > 0; --n) {
      auto step = r.varint();
      if (step == 0 || step > a - last) return false;
      out.push_back(last += step);
    }
    return r.done();
  }

  static bool reasons(reader r, std::size_t dead, std::vector<crdt::reason_run>& out) {
    while (r.ok() && r.left() > 0) {
      const auto x = r.varint();
      const auto n = x / 4;
      if (n == 0 || n > dead) return false;
      dead -= n;
      out.push_back({static_cast<leave_reason>(x % 4), n});
    }
    return r.done();
  }

  bool part(reader r) {
    auto slice = replica(r);
    if (slice == nullptr) return false;
    crdt::delta d{*slice, crdt::part{}};
    auto& x = std::get<crdt::part>(d.what);
    auto answered = false;
    auto ok = fields(r, [&](std::uint64_t tag, reader f) {
      switch (tag) {
      case tag_bounds:
        x.x = f.varint();
        x.y = x.x + f.varint();
        x.a = f.varint();
        return f.done() && x.y >= x.x;
      case tag_answer:
        if (auto from = replica(f)) x.answer.from = *from;
        x.answer.number = f.varint();
        return answered = f.done();
      case tag_as_of:
        return as_of(f, x.y, d.as_of);
      case tag_births:
        return x.a < x.y && births_.read(f, {std::max(x.x, x.a), x.y, d.slice.inc}, x.adds);
      case tag_known: {
        auto bytes = f.bytes(f.left());
        if (!unpack_dots(bytes, x.x, std::max(x.x, std::min(x.y, x.a)), x.known, intervals_left_)) {
          has_too_many_ = x.known.intervals() >= intervals_left_;
          return false;
        }
        intervals_left_ -= x.known.intervals();
        return true;
      }
      default:
        return true;
      }
    });
    if (ok && answered) out_.deltas.push_back(std::move(d));
    return ok && answered;
  }

  birth_reader births_;
  frame& out_;
  std::size_t deltas_left_ = 0;
  std::size_t max_frame_presences_;
  std::size_t intervals_left_;
  std::size_t dead_left_;
  bool has_too_many_ = false;
  std::vector<replica_id> replicas_;
};

} // namespace

std::optional<frame_kind> peek_kind(std::string_view bytes) noexcept {
  if (bytes.size() < head_size) return std::nullopt;
  const auto kind = static_cast<std::uint8_t>(bytes[kind_at]);
  if (kind < 1 || kind >= frame_kind_count) return std::nullopt;
  return static_cast<frame_kind>(kind);
}

bool peek_deltas(std::string_view bytes) noexcept {
  reader fields{bytes.substr(std::min(bytes.size(), head_size))};
  reader body;
  for (std::uint64_t tag = 0; fields.field(tag, body);)
    if (tag == tag_range || tag == tag_part) return true;
  return false;
}

decoded decode(std::string_view bytes, const limits& x) {
  decoded result;
  if (bytes.size() > max_frame_bytes) {
    result.code = errc::bad_frame;
    result.fault = frame_fault::damaged;
    return result;
  }
  auto head = open(bytes, wire_type::frame, wire_version);
  result.code = head.code;
  if (result.code != errc::none) {
    result.fault =
        head.code == errc::unknown_version ? frame_fault::newer_version : frame_fault::damaged;
    return result;
  }
  if (head.kind < 1 || head.kind >= frame_kind_count) {
    result.unknown_kind = true;
    return result;
  }
  result.frame.kind = static_cast<frame_kind>(head.kind);
  if (decoder body{x, result.frame}; !body.run(head.body)) {
    result.fault = body.has_too_many() ? frame_fault::too_many_presences : frame_fault::damaged;
    result.frame = {};
    result.code = errc::bad_frame;
  }
  return result;
}

} // namespace rollcall::cluster
