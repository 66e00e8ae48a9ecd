// What frames, envelopes, hellos and greetings are made of: numbers, strings and fields, and the head
// in front.
//
// A field is (varint tag, varint length, that many bytes). A reader skips fields that it
// does not know, so later versions can add fields. Every length is checked against the
// rest of the input before it is used.
#pragma once

#include "base/encoding.hpp"
#include "rollcall/errc.hpp"
#include "rollcall/presence.hpp"

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

namespace rollcall::cluster {

inline constexpr std::size_t max_incarnation_bytes = crdt::max_varint_bytes + 8;

/// Writes an incarnation: varint start time, 8 bytes of salt. All frames, hellos, packets,
/// preambles and packed messages use this encoding. Requires `max_incarnation_bytes` at `p`.
/// Returns the end.
inline char* put_incarnation(char* p, const incarnation& x) noexcept {
  return crdt::store_le64(crdt::put_varint(p, x.start_us), x.salt);
}

inline std::size_t incarnation_size(const incarnation& x) noexcept {
  return crdt::varint_size(x.start_us) + 8;
}

/// Reads untrusted bytes. The first malformed value makes the reader fail: it is then at its
/// end and returns zeros and empty strings, so one check of `ok()` after the last read is
/// sufficient.
class reader {
public:
  reader() = default;
  explicit reader(std::string_view bytes) noexcept
      : p_(bytes.data()), end_(bytes.data() + bytes.size()) {}

  bool ok() const noexcept { return ok_; }
  bool at_end() const noexcept { return p_ == end_; }
  /// Returns true if all bytes were read without failure.
  bool done() const noexcept { return ok_ && p_ == end_; }
  std::size_t left() const noexcept { return static_cast<std::size_t>(end_ - p_); }
  void fail() noexcept {
    ok_ = false;
    p_ = end_;
  }

  std::uint8_t byte() noexcept {
    if (p_ == end_) return fail(), std::uint8_t{0};
    return static_cast<std::uint8_t>(*p_++);
  }
  std::uint64_t varint() noexcept {
    std::uint64_t x = 0;
    auto q = crdt::get_varint(p_, end_, x);
    if (q == nullptr) return fail(), std::uint64_t{0};
    p_ = q;
    return x;
  }
  /// Reads a varint <= max.
  std::uint64_t varint(std::uint64_t max) noexcept {
    auto x = varint();
    if (x > max) return fail(), std::uint64_t{0};
    return x;
  }
  std::uint64_t fixed64() noexcept {
    if (left() < 8) return fail(), std::uint64_t{0};
    p_ += 8;
    return crdt::load_le64(p_ - 8);
  }
  /// Reads what `put_incarnation` writes.
  rollcall::incarnation incarnation() noexcept {
    rollcall::incarnation x;
    x.start_us = varint();
    x.salt = fixed64();
    return x;
  }
  std::string_view bytes(std::uint64_t n) noexcept {
    if (n > left()) return fail(), std::string_view{};
    p_ += n;
    return {p_ - n, static_cast<std::size_t>(n)};
  }
  /// Reads a varint length and that many bytes.
  std::string_view blob() noexcept { return bytes(varint()); }
  /// Reads a blob of `min` to `max` bytes.
  std::string_view blob(std::size_t min, std::size_t max) noexcept {
    auto x = blob();
    if (x.size() < min || x.size() > max) return fail(), std::string_view{};
    return x;
  }
  /// Reads the next field. Returns false at the end and after a failure.
  bool field(std::uint64_t& tag, reader& body) noexcept {
    if (p_ == end_) return false;
    tag = varint();
    body = reader{blob()};
    return ok_;
  }

  /// For code that reads the bytes by itself and then sets the new position (nullptr:
  /// failure).
  const char* position() const noexcept { return p_; }
  const char* end() const noexcept { return end_; }
  void move_to(const char* p) noexcept {
    if (p == nullptr) return fail();
    p_ = p;
  }

private:
  const char* p_ = nullptr;
  const char* end_ = nullptr;
  bool ok_ = true;
};

/// Appends to a string. For small or rare values; frames have their own encoder.
class writer {
public:
  explicit writer(std::string& out) noexcept : out_(out) {}

  void byte(std::uint8_t x) { out_.push_back(static_cast<char>(x)); }
  void varint(std::uint64_t x) { crdt::append_varint(out_, x); }
  void fixed64(std::uint64_t x);
  void incarnation(const rollcall::incarnation&);
  void blob(std::string_view x);
  void field(std::uint64_t tag, std::string_view bytes);
  void field(std::uint64_t tag, std::uint64_t number);

private:
  std::string& out_;
};

inline void writer::fixed64(std::uint64_t x) {
  char buf[8];
  crdt::store_le64(buf, x);
  out_.append(buf, sizeof buf);
}

inline void writer::incarnation(const rollcall::incarnation& x) {
  char buf[max_incarnation_bytes];
  out_.append(buf, put_incarnation(buf, x));
}

inline void writer::blob(std::string_view x) {
  varint(x.size());
  out_.append(x);
}

inline void writer::field(std::uint64_t tag, std::string_view bytes) {
  varint(tag);
  blob(bytes);
}

inline void writer::field(std::uint64_t tag, std::uint64_t number) {
  varint(tag);
  varint(crdt::varint_size(number));
  varint(number);
}

// -- the head ---------------------------------------------------------------------------
//
// The nine bytes at the begin of every frame, envelope and hello:
//
//     'R'  type  version  min reader  kind  checksum (4 bytes, little-endian)
//
// `type` distinguishes frames, envelopes and hellos; `min reader` is the lowest version that
// can read the body. The head and the checksum are the same in all versions, so that every
// version can distinguish damaged data from a later version. The checksum covers the head,
// except itself, and the body.
//
// The checksum detects errors of memory, disks and proxies. It does not protect against attackers:
// TLS does.

enum class wire_type : char { frame = 'F', envelope = 'E', hello = 'H' };

inline constexpr std::size_t head_size = 9;
inline constexpr std::size_t kind_at = 4;
inline constexpr std::size_t checksum_at = 5;

/// Returns the low 32 bits of XXH3-64 over `bytes`, with this seed.
std::uint32_t checksum(std::string_view bytes, std::uint64_t seed) noexcept;

/// Writes a head without its checksum to p (head_size bytes).
void put_head(char* p, wire_type, std::uint8_t version, std::uint8_t min_reader,
              std::uint8_t kind) noexcept;
/// Sets the checksum. `bytes`: a head and all that follows it. `uncovered`: a part of it that
/// has a checksum of its own and is not covered.
void seal(char* bytes, std::size_t size, std::string_view uncovered = {}) noexcept;

struct opened {
  errc code = errc::bad_frame; ///< none, bad_frame, or unknown_version if it is undamaged
  std::uint8_t version = 0;
  std::uint8_t min_reader = 0;
  std::uint8_t kind = 0;
  std::string_view body;
};
/// Checks the head and the checksum. `reader`: the version of this reader. `uncovered`: as in
/// `seal`.
opened open(std::string_view bytes, wire_type, std::uint8_t reader,
            std::string_view uncovered = {}) noexcept;

} // namespace rollcall::cluster
