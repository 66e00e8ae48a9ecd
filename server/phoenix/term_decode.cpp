#include "phoenix/term.hpp"

#include "base/float_bits.hpp"

#include <bit>
#include <charconv>

namespace rollcall::phoenix {

namespace {

constexpr unsigned char version = 131;

enum class tables : std::uint8_t { stay_packed, are_decoded };

/// Reads a term. If `bad` is set, the result is invalid.
class reader {
public:
  explicit reader(std::string_view bytes, const term_limits& limits = {},
                  tables mode = tables::stay_packed)
      : rest_(bytes), limits_(limits), tables_(mode) {}

  bool bad() const noexcept { return bad_; }
  std::string_view rest() const noexcept { return rest_; }

  term read(std::size_t depth) {
    if (depth > limits_.depth || ++terms_ > limits_.terms) return fail();
    const auto start = rest_;
    const auto tag = byte();
    switch (tag) {
    case 'a':
      return integer(byte());
    case 'b':
      return integer(static_cast<std::int32_t>(u32()));
    case 'n':
      return large(start, byte());
    case 'o':
      return large(start, u32());
    case 'c':
      return old_float();
    case 'F':
      return new_float();
    case 'd':
      return latin1_atom(u16());
    case 's':
      return latin1_atom(byte());
    case 'v':
      return utf8_atom(u16());
    case 'w':
      return utf8_atom(byte());
    case 'm':
      return text(term::kind::binary, take(u32()));
    case 'M': // a bit string: length, number of bits in the last byte
      skip_bits();
      return other(start);
    case 'h':
      return tuple(items(byte(), depth));
    case 'i':
      return tuple(items(u32(), depth));
    case 'j':
      return list({});
    case 'k':
      return bytes_list(u16());
    case 'l':
      return a_list(depth);
    case 't':
      return a_map(start, depth);
    case 'g':
    case 'X':
      return a_pid(tag == 'X', depth);
    case 'Z': // references, ports and functions
    case 'r':
    case 'f':
    case 'Y':
    case 'x':
    case 'p':
      take(payload_size(tag));
      return other(start);
    case 'q':
      for (int i = 0; i < 3 && !bad_; ++i) read(depth + 1);
      return other(start);
    default:
      return fail();
    }
  }

  term read_packed() {
    const auto start = rest_;
    skip(1);
    return other(start);
  }
  /// Reads the head of a tuple. Returns 0 for any other term.
  std::size_t arity() {
    const auto tag = byte();
    return tag == 'h' ? byte() : tag == 'i' ? u32() : 0;
  }

private:
  /// Skips terms of any depth, without recursion or allocation.
  void skip(std::uint64_t pending) {
    for (; pending != 0 && !bad_; --pending) {
      if (pending > rest_.size()) fail();
      pending += skip_head();
    }
  }
  /// Skips a term except for its elements, and returns their number.
  std::uint64_t skip_head() {
    switch (const auto tag = byte()) {
    case 'h':
      return byte();
    case 'i':
      return u32();
    case 'l':
      return std::uint64_t{u32()} + 1;
    case 't':
      return std::uint64_t{u32()} * 2;
    case 'q':
      return 3;
    default:
      take(payload_size(tag));
      return 0;
    }
  }
  /// Reads the length and the node name of a term without elements, if it has them. Returns the
  /// number of bytes that follow.
  std::size_t payload_size(std::uint8_t tag) {
    switch (tag) {
    case 'j':
      return 0;
    case 'a':
      return 1;
    case 'b':
      return 4;
    case 'F':
      return 8;
    case 'c':
      return 31;
    case 's':
    case 'w':
      return byte();
    case 'd':
    case 'v':
    case 'k':
      return u16();
    case 'm':
      return u32();
    case 'n':
      return std::size_t{byte()} + 1;
    case 'o':
    case 'M':
      return std::size_t{u32()} + 1;
    case 'p': // The size includes itself. A smaller one wraps around, and `take` rejects it.
      return std::size_t{u32()} - 4;
    case 'f':
      return after_node(5);
    case 'Y':
      return after_node(8);
    case 'g':
      return after_node(9);
    case 'X':
    case 'x':
      return after_node(12);
    case 'Z':
    case 'r':
      return after_node(std::size_t{u16()} * 4 + (tag == 'Z' ? 4 : 1));
    default:
      fail();
      return 0;
    }
  }
  /// Skips a node name, and returns `size`.
  std::size_t after_node(std::size_t size) {
    const auto tag = byte();
    if (tag == 's' || tag == 'w' || tag == 'd' || tag == 'v')
      take(payload_size(tag));
    else
      fail();
    return size;
  }
  term fail() {
    bad_ = true;
    rest_ = {};
    return {};
  }
  std::string_view take(std::size_t n) {
    if (n > rest_.size()) {
      fail();
      return {};
    }
    const auto x = rest_.substr(0, n);
    rest_.remove_prefix(n);
    return x;
  }
  std::uint64_t number(std::size_t n) {
    std::uint64_t x = 0;
    for (char c : take(n)) x = x << 8 | static_cast<unsigned char>(c);
    return x;
  }
  std::uint8_t byte() { return static_cast<std::uint8_t>(number(1)); }
  std::uint16_t u16() { return static_cast<std::uint16_t>(number(2)); }
  std::uint32_t u32() { return static_cast<std::uint32_t>(number(4)); }

  static term text(term::kind k, std::string_view bytes) {
    term x;
    x.type = k;
    x.text = bytes;
    return x;
  }
  term other(std::string_view start) const {
    return text(term::kind::other, bad_ ? "" : start.substr(0, start.size() - rest_.size()));
  }
  /// Reads a sign and little-endian bytes: a number if it fits an int64.
  term large(std::string_view start, std::uint32_t size) {
    const bool negative = byte() != 0;
    const auto digits = take(size);
    if (bad_) return {};
    std::uint64_t x = 0;
    for (std::size_t i = digits.size(); i-- > 0;) {
      if (x >> 56 != 0) return other(start);
      x = x << 8 | static_cast<unsigned char>(digits[i]);
    }
    constexpr auto most = static_cast<std::uint64_t>(INT64_MAX);
    if (x > (negative ? most + 1 : most)) return other(start);
    return integer(static_cast<std::int64_t>(negative ? 0 - x : x));
  }
  term finite(double x) { return float_bits::of(x).is_finite() ? real(x) : fail(); }
  term new_float() { return finite(std::bit_cast<double>(number(8))); }
  term old_float() {
    const auto text = take(31);
    double x = 0;
    std::from_chars(text.data(), text.data() + text.size(), x);
    return finite(x);
  }
  /// Erlang's limit is 255 characters.
  term utf8_atom(std::size_t size) {
    if (size > 255 * 4) return fail();
    return text(term::kind::atom, take(size));
  }
  term latin1_atom(std::size_t size) {
    if (size > 255) return fail();
    std::string utf8;
    for (char c : take(size)) {
      const auto u = static_cast<unsigned char>(c);
      if (u < 0x80) {
        utf8 += c;
      } else {
        utf8 += static_cast<char>(0xC0 | u >> 6);
        utf8 += static_cast<char>(0x80 | (u & 0x3F));
      }
    }
    return text(term::kind::atom, utf8);
  }
  void skip_bits() {
    const auto size = u32();
    const auto last = byte();
    if (last < 1 || last > 8) fail();
    take(size);
  }
  /// Each term takes at least a byte, so a count beyond the remaining bytes is invalid.
  std::vector<term> items(std::size_t n, std::size_t depth) {
    std::vector<term> all;
    if (n > rest_.size() || n > limits_.terms - terms_) {
      fail();
      return all;
    }
    all.reserve(n);
    for (std::size_t i = 0; i < n && !bad_; ++i) all.push_back(read(depth + 1));
    return all;
  }
  term bytes_list(std::size_t n) {
    if (n > limits_.terms - terms_) return fail();
    terms_ += n;
    const auto bytes = take(n);
    std::vector<term> all;
    all.reserve(bytes.size());
    for (char c : bytes) all.push_back(integer(static_cast<unsigned char>(c)));
    return list(std::move(all));
  }
  term a_list(std::size_t depth) {
    auto all = items(u32(), depth);
    auto tail = bad_ ? term{} : read(depth + 1);
    if (tail.is(term::kind::list) && tail.items.empty()) return list(std::move(all));
    all.push_back(std::move(tail));
    auto x = list(std::move(all));
    x.type = term::kind::improper;
    return x;
  }
  term a_map(std::string_view start, std::size_t depth) {
    const std::size_t pairs = u32();
    if (pairs > rest_.size() / 2) return fail();
    const bool is_table = pairs > long_map || (pairs != 0 && tag_follows());
    if (!is_table || tables_ == tables::are_decoded) return map(items(pairs * 2, depth));
    skip(pairs * 2);
    return other(start);
  }
  bool tag_follows() const {
    reader key(rest_);
    const auto outer = key.arity();
    return outer == 2 && key.arity() == 2;
  }
  term node_of(std::size_t depth) {
    auto node = read(depth + 1);
    return bad_ || node.is(term::kind::atom) ? node : fail();
  }
  term a_pid(bool wide, std::size_t depth) {
    erlang_pid p;
    p.node = node_of(depth).text;
    p.id = u32();
    p.serial = u32();
    p.creation = wide ? u32() : byte();
    return pid(p);
  }

  std::string_view rest_;
  term_limits limits_;
  tables tables_;
  std::size_t terms_ = 0;
  bool bad_ = false;
};

constexpr std::size_t map_head = 5; ///< tag and number of pairs

} // namespace

term unpacked(const term& x) {
  if (!x.is(term::kind::other)) return x;
  reader in(x.text, {}, tables::are_decoded);
  auto result = in.read(1);
  if (in.bad()) return x;
  return result;
}

std::vector<term> packed_elements(const term& x) {
  std::vector<term> all;
  if (!x.is(term::kind::other)) return all;
  reader in(x.text);
  const auto n = in.arity();
  if (n > term_limits{}.terms) return all;
  while (all.size() < n && !in.bad()) all.push_back(in.read_packed());
  if (in.bad()) all.clear();
  return all;
}

pair_reader::pair_reader(term map)
    : map_(map.is(term::kind::other) ? std::move(map) : packed(map)), at_(map_head) {}

bool pair_reader::at_end() const noexcept { return at_ >= map_.text.size(); }

std::pair<term, term> pair_reader::next_packed() {
  reader in(std::string_view{map_.text}.substr(at_));
  auto key = unpacked(in.read_packed());
  auto value = in.read_packed();
  at_ = map_.text.size() - in.rest().size();
  return {std::move(key), std::move(value)};
}

std::pair<term, term> pair_reader::next() {
  auto pair = next_packed();
  pair.second = unpacked(pair.second);
  return pair;
}

std::optional<term> decode(std::string_view& bytes, const term_limits& limits) {
  reader in(bytes, limits);
  auto x = in.read(1);
  if (in.bad()) return {};
  bytes = in.rest();
  return x;
}

std::optional<term> decode_message(std::string_view bytes, const term_limits& limits) {
  if (bytes.empty() || static_cast<unsigned char>(bytes.front()) != version) return {};
  bytes.remove_prefix(1);
  auto x = decode(bytes, limits);
  if (!bytes.empty()) return {};
  return x;
}

} // namespace rollcall::phoenix
