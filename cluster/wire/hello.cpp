#include "cluster/wire/hello.hpp"

#include "base/hash.hpp"
#include "cluster/wire/bytes.hpp"

#include <algorithm>
#include <array>
#include <bit>
#include <cassert>
#include <charconv>
#include <limits>

namespace rollcall::cluster {

// -- digests of members -------------------------------------------------------

std::uint64_t member_hash(std::string_view name, std::string_view address) noexcept {
  return stable_hash(name, stable_hash(address, 0));
}

std::size_t bucket_of(std::uint64_t hash, std::size_t buckets) noexcept {
  return static_cast<std::size_t>(hash) & (buckets - 1);
}

void hello_knowledge::add(std::uint64_t hash) noexcept {
  ++count;
  root += hash;
  if (buckets.empty()) return;
  auto& x = buckets[bucket_of(hash, buckets.size())];
  x = static_cast<std::uint16_t>(x + (hash >> 48));
}

std::size_t buckets_for(std::size_t members) noexcept {
  return std::clamp(std::bit_ceil(members) / 2, std::size_t{1}, max_hello_buckets);
}

std::vector<std::uint16_t> differing(const std::vector<std::uint16_t>& a,
                                     const std::vector<std::uint16_t>& b) {
  assert(a.size() == b.size() && a.size() <= max_hello_buckets);
  std::vector<std::uint16_t> result;
  for (std::size_t i = 0; i < a.size(); ++i)
    if (a[i] != b[i]) result.push_back(static_cast<std::uint16_t>(i));
  return result;
}

// -- hellos -------------------------------------------------------------------

namespace {

/// The tags 14 and 17 are reserved. Readers skip them.
enum : std::uint64_t {
  says_versions = 1,
  says_cluster = 2,
  says_node = 3,
  says_incarnation = 4,
  says_address = 5,
  says_caf = 6,
  says_tracker = 7, // one field for each
  says_member = 8,  // one field for each
  says_links = 9,
  says_known = 10, // root, count, buckets
  says_asks = 11,  // number of buckets, those that are asked for
  says_release = 12,
  says_passages = 13,
  says_discovery_left = 15,
  says_departed = 16, // one field for each
};
constexpr unsigned required =
    1u << says_versions | 1u << says_cluster | 1u << says_node | 1u << says_incarnation;
constexpr unsigned repeatable = 1u << says_tracker | 1u << says_member | 1u << says_departed;

constexpr std::uint64_t max_period_ms = std::uint64_t{1} << 53;

std::uint64_t ms(millis x) noexcept {
  return x.count() > 0 ? std::min(static_cast<std::uint64_t>(x.count()), max_period_ms) : 0;
}

millis read_ms(reader& r) noexcept {
  return millis{static_cast<millis::rep>(r.varint(max_period_ms))};
}

// A later version may have appended to a field, so its rest is ignored: the functions below
// check `r.ok()` and not `r.done()`.

bool read_tracker(reader& r, hello::tracker& x) {
  x.name = r.blob(1, max_hello_text);
  x.pool_size = static_cast<std::uint32_t>(r.varint(4096));
  x.broadcast_period = read_ms(r);
  x.down_period = read_ms(r);
  x.permdown_period = read_ms(r);
  return r.ok() && x.pool_size > 0;
}

bool read_buckets(reader& r, std::vector<std::uint16_t>& out, std::size_t n) {
  const auto bytes = r.bytes(2 * n);
  if (!r.ok()) return false;
  out.reserve(n);
  for (std::size_t i = 0; i < n; ++i)
    out.push_back(static_cast<std::uint16_t>(static_cast<unsigned char>(bytes[2 * i])
                                             | static_cast<unsigned char>(bytes[2 * i + 1]) << 8));
  return true;
}

void write_buckets(writer& w, const std::vector<std::uint16_t>& all) {
  for (const auto x : all) {
    w.byte(static_cast<std::uint8_t>(x & 0xFF));
    w.byte(static_cast<std::uint8_t>(x >> 8));
  }
}

bool read_known(reader& r, hello::knowledge& x) {
  x.root = r.fixed64();
  x.count = static_cast<std::uint32_t>(r.varint(std::numeric_limits<std::uint32_t>::max()));
  const auto n = r.varint(max_hello_buckets);
  return r.ok() && (n == 0 || std::has_single_bit(n)) && read_buckets(r, x.buckets, n);
}

bool read_asks(reader& r, hello::question& x) {
  x.of = static_cast<std::uint32_t>(r.varint(max_hello_buckets));
  const auto n = r.varint(max_hello_buckets);
  if (!r.ok() || !std::has_single_bit(x.of) || n > x.of || !read_buckets(r, x.buckets, n))
    return false;
  return std::all_of(x.buckets.begin(), x.buckets.end(), [&](auto i) { return i < x.of; });
}

bool read_field(std::uint64_t tag, reader& r, hello& x) {
  auto text = [&r](std::string& out, std::size_t min) {
    auto view = r.bytes(r.left());
    if (view.size() < min || view.size() > max_hello_text) return false;
    out = view;
    return true;
  };
  switch (tag) {
  case says_versions:
    x.version = r.byte();
    x.version_min = r.byte();
    return r.ok() && x.version_min <= x.version;
  case says_cluster:
    return text(x.cluster, 0);
  case says_node:
    return text(x.node, 1);
  case says_incarnation:
    x.inc = r.incarnation();
    return r.ok();
  case says_address:
    return text(x.address, 0);
  case says_caf:
    return text(x.caf, 0);
  case says_tracker:
    return x.trackers.size() < max_hello_trackers && read_tracker(r, x.trackers.emplace_back());
  case says_links:
    x.links = static_cast<std::uint32_t>(r.varint(std::numeric_limits<std::uint32_t>::max()));
    return r.ok();
  case says_known:
    return read_known(r, x.known.emplace());
  case says_asks:
    return read_asks(r, x.asks.emplace());
  case says_release:
    return text(x.release, 0);
  case says_passages:
    x.passages = true;
    return true;
  case says_discovery_left:
    x.discovery_left = read_ms(r);
    return r.ok();
  case says_member:
  case says_departed: {
    auto& all = tag == says_member ? x.members : x.departed;
    if (all.size() == max_hello_members) return false;
    auto& m = all.emplace_back();
    m.name = r.blob(1, max_hello_text);
    m.address = r.blob(1, max_hello_text);
    return r.ok();
  }
  default: // a reserved tag
    return true;
  }
}

/// Returns the numbers of "MAJOR.MINOR.PATCH". A number that cannot be read is 0.
std::array<unsigned, 3> release_numbers(std::string_view text) noexcept {
  std::array<unsigned, 3> numbers{};
  for (auto& number : numbers) {
    std::from_chars(text.data(), text.data() + text.size(), number);
    const auto end = text.find('.');
    if (end == std::string_view::npos) break;
    text.remove_prefix(end + 1);
  }
  return numbers;
}

} // namespace

std::string encode(const hello& x) {
  assert(!x.node.empty() && x.node.size() <= max_hello_text && x.cluster.size() <= max_hello_text);
  assert(x.trackers.size() <= max_hello_trackers);
  std::string out(head_size, '\0');
  // Every version can read a hello: min reader is the first version, for ever.
  put_head(out.data(), wire_type::hello, wire_version, 1, 0);
  writer w{out};
  std::string body;
  writer b{body};
  auto flush = [&](std::uint64_t tag) {
    w.field(tag, body);
    body.clear();
  };
  b.byte(x.version);
  b.byte(x.version_min);
  flush(says_versions);
  w.field(says_cluster, x.cluster);
  w.field(says_node, x.node);
  b.incarnation(x.inc);
  flush(says_incarnation);
  w.field(says_address, x.address);
  w.field(says_caf, x.caf);
  if (!x.release.empty()) w.field(says_release, x.release);
  for (std::size_t i = 0; i < std::min(x.trackers.size(), max_hello_trackers); ++i) {
    auto& t = x.trackers[i];
    b.blob(t.name);
    b.varint(t.pool_size);
    b.varint(ms(t.broadcast_period));
    b.varint(ms(t.down_period));
    b.varint(ms(t.permdown_period));
    flush(says_tracker);
  }
  if (x.links != 0) {
    b.varint(x.links);
    flush(says_links);
  }
  if (x.known) {
    assert(x.known->buckets.size() <= max_hello_buckets);
    b.fixed64(x.known->root);
    b.varint(x.known->count);
    b.varint(x.known->buckets.size());
    write_buckets(b, x.known->buckets);
    flush(says_known);
  }
  if (x.asks) {
    assert(x.asks->of <= max_hello_buckets && x.asks->buckets.size() <= x.asks->of);
    b.varint(x.asks->of);
    b.varint(x.asks->buckets.size());
    write_buckets(b, x.asks->buckets);
    flush(says_asks);
  }
  if (x.passages) w.field(says_passages, std::string_view{});
  if (x.discovery_left) {
    b.varint(ms(*x.discovery_left));
    flush(says_discovery_left);
  }
  for (const auto tag : {says_member, says_departed}) {
    std::size_t members = 0;
    for (auto& m : tag == says_member ? x.members : x.departed) {
      if (members == max_hello_members) break;
      if (m.name.empty() || m.name.size() > max_hello_text || m.address.empty()
          || m.address.size() > max_hello_text)
        continue; // useless to the receiver
      b.blob(m.name);
      b.blob(m.address);
      flush(tag);
      ++members;
    }
  }
  seal(out.data(), out.size());
  return out;
}

decoded_hello decode_hello(std::string_view bytes) {
  decoded_hello result;
  auto head = open(bytes, wire_type::hello, wire_version);
  if (head.code != errc::none) return result;
  result.hello.release.clear();
  unsigned seen = 0;
  auto ok = true;
  std::uint64_t tag = 0;
  reader body, all{head.body};
  while (ok && all.field(tag, body)) {
    if (tag < says_versions || tag > says_departed) continue; // not read by this version
    auto bit = 1u << tag;
    ok = (seen & bit & ~repeatable) == 0 && read_field(tag, body, result.hello);
    seen |= bit;
  }
  if (ok && all.done() && (seen & required) == required)
    result.code = errc::none;
  else
    result.hello = {};
  return result;
}

std::uint8_t common_version(const hello& theirs, std::uint8_t ours,
                            std::uint8_t ours_min) noexcept {
  auto version = std::min(theirs.version, ours);
  return version >= std::max(theirs.version_min, ours_min) ? version : std::uint8_t{0};
}

bool has_supported_release(const hello& x) noexcept {
  return release_numbers(x.release) >= release_numbers(oldest_peer_release);
}

} // namespace rollcall::cluster
