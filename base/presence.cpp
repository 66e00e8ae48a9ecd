// Presences: text forms of identities, for logs and JSON, and of presences, for people.
#include "rollcall/presence.hpp"

#include "base/text.hpp"
#include "rollcall/lease.hpp"

#include <charconv>
#include <charconv>
#include <cstdint>
#include <iterator>
#include <limits>

namespace rollcall {

std::string_view to_string(leave_reason x) noexcept {
  switch (x) {
  case leave_reason::untracked:
    return "untracked";
  case leave_reason::ended:
    return "ended";
  case leave_reason::updated:
    return "updated";
  case leave_reason::node_left:
    return "node_left";
  case leave_reason::moved:
    return "moved";
  case leave_reason::node_down:
    return "node_down";
  case leave_reason::superseded:
    return "superseded";
  }
  return "unknown";
}

namespace {

/// Appends at least 16 digits. A gateway writes several refs for each change, so this avoids printf.
void append_padded(std::string& out, std::uint64_t x, int base) {
  char digits[20];
  const auto size =
      static_cast<std::size_t>(std::to_chars(digits, std::end(digits), x, base).ptr - digits);
  out.append(size < 16 ? 16 - size : 0, '0').append(digits, size);
}

} // namespace

std::string to_string(const incarnation& x) {
  std::string out;
  out.reserve(64); // a ref appends its clock
  append_padded(out, x.start_us, 10);
  out += '-';
  append_padded(out, x.salt, 16);
  return out;
}

std::string to_string(const ref& x) { return to_string(x.inc) + '-' + std::to_string(x.clock); }

std::string to_string(const pid& x) { return x.replica.name + '#' + std::to_string(x.actor); }

std::string to_string(const replica_id& x) { return x.name + '@' + to_string(x.inc); }

namespace {

call_text text_of(std::string_view type, const presence& x) {
  call_text result{type};
  result.add(quoted{x.topic}).add(quoted{x.key}).add(to_string(x.who));
  result.add(to_string(x.meta)).add(to_string(x.ref));
  return result;
}

} // namespace

std::string to_string(const presence& x) { return text_of("presence", x).done(); }

std::string to_string(const join& x) {
  auto result = text_of("join", x);
  if (x.first) result.add("first");
  return result.done();
}

std::string to_string(const leave& x) {
  auto result = text_of("leave", x);
  result.add(to_string(x.reason));
  if (x.last) result.add("last");
  return result.done();
}

std::string to_string(const topic_diff& x) {
  return call_text{"topic_diff"}.add(quoted{x.topic}).add_all(x.joins).add_all(x.leaves).done();
}

// -- leases ---------------------------------------------------------------------------

namespace {

/// Reads a number up to the character `end`, and skips that. Returns false if malformed.
bool read_number(std::string_view& text, char end, int base, std::uint64_t most,
                 std::uint64_t& to) noexcept {
  const auto size = end == 0 ? text.size() : text.find(end);
  if (size == std::string_view::npos || size == 0) return false;
  const auto* last = text.data() + size;
  const auto [rest, error] = std::from_chars(text.data(), last, to, base);
  if (error != std::errc{} || rest != last || to > most) return false;
  text.remove_prefix(end == 0 ? size : size + 1);
  return true;
}

} // namespace

std::string to_string(const lease& x) {
  char token[16];
  const auto end = std::to_chars(token, token + sizeof token, x.token, 16).ptr;
  const std::string digits(token, end);
  return std::to_string(x.shard) + "-" + std::to_string(x.number - first_lease_number) + "-"
         + std::string(16 - digits.size(), '0') + digits;
}

std::optional<lease> parse_lease(std::string_view text) noexcept {
  lease x;
  std::uint64_t shard = 0;
  if (!read_number(text, '-', 10, std::numeric_limits<std::uint32_t>::max(), shard)
      || !read_number(text, '-', 10, first_lease_number - 1, x.number) || text.size() != 16
      || !read_number(text, 0, 16, std::numeric_limits<std::uint64_t>::max(), x.token))
    return std::nullopt;
  x.shard = static_cast<std::uint32_t>(shard);
  x.number += first_lease_number;
  return x;
}

} // namespace rollcall
