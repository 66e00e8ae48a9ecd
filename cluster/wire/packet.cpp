#include "cluster/wire/packet.hpp"

#include "cluster/wire/bytes.hpp"
#include "cluster/wire/frame.hpp"
#include "cluster/wire/preamble.hpp"
#include "rollcall/options.hpp"

#include <algorithm>
#include <array>
#include <cassert>
#include <utility>

namespace rollcall::cluster {

namespace {

enum : std::uint64_t {
  tag_code = 1,
  tag_message = 2,
  tag_incumbent = 3,
  tag_self = 4,
  tag_has_links = 5,
};

// These numbers are the same in all versions. Those of errc may change.
constexpr std::array<std::pair<std::uint64_t, errc>, 6> wire_codes{{
    {1, errc::name_in_use},
    {2, errc::cluster_mismatch},
    {3, errc::version_mismatch},
    {4, errc::pool_mismatch},
    {5, errc::limit_reached},
    {6, errc::bad_frame},
}};

std::uint64_t to_wire(errc x) noexcept {
  for (const auto& [number, code] : wire_codes)
    if (code == x) return number;
  return 0;
}

errc from_wire(std::uint64_t x) noexcept {
  for (const auto& [number, code] : wire_codes)
    if (number == x) return code;
  return errc::unreachable;
}

} // namespace

opened_packet open_packet(std::string_view bytes) noexcept {
  if (bytes.empty()) return {};
  const auto kind = static_cast<packet_kind>(bytes.front());
  switch (kind) { // without `default`, so that the compiler finds a missing kind
  case packet_kind::unknown:
    break;
  case packet_kind::hello:
  case packet_kind::welcome:
  case packet_kind::update:
  case packet_kind::refusal:
  case packet_kind::alive:
  case packet_kind::ping:
  case packet_kind::pong:
  case packet_kind::frame:
  case packet_kind::bye:
  case packet_kind::dispatch:
  case packet_kind::dispatch_batch:
  case packet_kind::dispatch_done:
  case packet_kind::ask_life:
  case packet_kind::vouch:
  case packet_kind::testify:
  case packet_kind::complaint:
  case packet_kind::ask_passage:
  case packet_kind::passage:
  case packet_kind::come:
    return {kind, bytes.substr(1)};
  }
  return {};
}

std::string pack(packet_kind kind, std::string_view body) {
  std::string result;
  result.reserve(body.size() + 1);
  result.push_back(static_cast<char>(kind));
  result += body;
  return result;
}

std::string pack_refusal(const refusal& x) {
  auto result = pack(packet_kind::refusal);
  writer w{result};
  w.field(tag_code, to_wire(x.code));
  w.field(tag_message, printable(x.message));
  std::string life;
  writer{life}.incarnation(x.incumbent);
  w.field(tag_incumbent, life);
  if (x.self) w.field(tag_self, std::uint64_t{1});
  if (x.has_links) w.field(tag_has_links, std::uint64_t{1});
  return result;
}

std::optional<refusal> read_refusal(std::string_view body) {
  refusal result;
  bool has_code = false;
  reader r{body};
  std::uint64_t tag = 0;
  for (reader field; r.field(tag, field);) {
    switch (tag) {
    case tag_code:
      result.code = from_wire(field.varint());
      has_code = field.ok();
      break;
    case tag_message:
      result.message = printable(field.bytes(field.left()));
      break;
    case tag_incumbent:
      result.incumbent = field.incarnation();
      break;
    case tag_self:
      result.self = field.varint() == 1;
      break;
    case tag_has_links:
      result.has_links = field.varint() == 1;
      break;
    default:
      break; // of a later version
    }
    if (!field.ok()) return {};
  }
  if (!r.done() || !has_code) return {};
  return result;
}

std::string pack_number(packet_kind kind, std::uint64_t number) {
  auto result = pack(kind);
  writer{result}.fixed64(number);
  return result;
}

std::optional<std::uint64_t> read_number(std::string_view body) noexcept {
  reader r{body};
  const auto result = r.fixed64();
  if (!r.ok()) return {};
  return result;
}

std::string pack_alive(std::uint64_t next_ms) {
  auto result = pack(packet_kind::alive);
  if (next_ms != 0) writer{result}.varint(next_ms);
  return result;
}

std::optional<std::uint64_t> read_alive(std::string_view body) noexcept {
  if (body.empty()) return 0;
  reader r{body};
  const auto result = r.varint();
  if (!r.ok()) return {};
  return result;
}

std::string pack_life(packet_kind kind, const named_life& x) {
  auto result = pack(kind);
  writer w{result};
  w.incarnation(x.inc);
  return result += x.name;
}

std::optional<named_life> read_life(std::string_view body) {
  named_life result;
  reader r{body};
  result.inc = r.incarnation();
  if (!r.ok() || r.left() == 0 || r.left() > max_name_bytes) return {};
  result.name = r.bytes(r.left());
  return result;
}

namespace {

enum : std::uint64_t {
  passage_number = 1,
  passage_node = 2,
  passage_ticket = 3,
  passage_code = 4,
  passage_message = 5,
  passage_again = 6,
};

} // namespace

std::string pack_passage(packet_kind kind, const passage_note& x) {
  assert(!x.node.empty() && x.node.size() <= max_name_bytes);
  auto result = pack(kind);
  writer w{result};
  w.field(passage_number, x.number);
  w.field(passage_node, x.node);
  if (!x.ticket.empty()) w.field(passage_ticket, x.ticket);
  if (x.code == errc::none) return result;
  w.field(passage_code, to_wire(x.code));
  w.field(passage_message, printable(x.message));
  if (x.again_ms != 0) w.field(passage_again, x.again_ms);
  return result;
}

std::optional<passage_note> read_passage(std::string_view body) {
  passage_note result;
  reader r{body};
  std::uint64_t tag = 0;
  for (reader field; r.field(tag, field);) {
    if (tag == passage_number) result.number = field.varint();
    if (tag == passage_node) result.node = field.bytes(field.left());
    if (tag == passage_ticket) result.ticket = field.bytes(field.left());
    if (tag == passage_code) result.code = from_wire(field.varint());
    if (tag == passage_again) result.again_ms = field.varint();
    if (tag == passage_message) result.message = printable(field.bytes(field.left()));
    if (!field.ok()) return {};
  }
  const bool whole = result.ticket.empty() || result.ticket.size() == ticket_size;
  if (!r.done() || !whole || result.node.empty() || result.node.size() > max_name_bytes) return {};
  return result;
}

// These two strings are part of the protocol: peers tell the kinds of complaints apart by them.
/// Part of the complaint that takes back the one before.
constexpr std::string_view found_again = " finds this node again at ";
/// The end of the complaint by which a node takes the blame for a lost link.
constexpr std::string_view paused_marker = " lost its previous link because its process was paused";

std::string pack_retraction(std::string_view sender, std::string_view found_at) {
  return pack(packet_kind::complaint, printable(sender, 64).append(found_again).append(found_at));
}

std::string pack_pause(std::string_view sender) {
  return pack(packet_kind::complaint, printable(sender, 64).append(paused_marker));
}

std::pair<complaint_kind, std::string> read_complaint(std::string_view body) {
  const auto text = printable(body);
  if (text.ends_with(paused_marker)) return {complaint_kind::pause, text};
  if (text.find(found_again) != std::string::npos) return {complaint_kind::retraction, text};
  return {complaint_kind::fault, text};
}

std::string printable(std::string_view text, std::size_t most) {
  std::string result{text.substr(0, most)};
  std::replace_if(
      result.begin(), result.end(), [](unsigned char c) { return c < 0x20 || c > 0x7e; }, '?');
  return result;
}

// -- envelopes ----------------------------------------------------------------

namespace {

enum : std::uint64_t {
  part_tracker = 1,
  part_shard = 2,
  part_payload = 3,
  part_stamp = 4,
  part_defers_ack = 5
};

constexpr std::uint64_t max_shard = 4095;

} // namespace

std::string encode(const envelope& x) {
  assert(!x.tracker.empty() && x.tracker.size() <= max_name_bytes && x.shard <= max_shard);
  std::string out;
  out.reserve(head_size + 32 + x.tracker.size() + x.stamp.size() + x.payload.size());
  out.resize(head_size);
  put_head(out.data(), wire_type::envelope, wire_version, wire_version_min, 0);
  writer w{out};
  w.field(part_tracker, x.tracker);
  w.field(part_shard, x.shard);
  if (!x.stamp.empty()) w.field(part_stamp, x.stamp);
  if (x.defers_ack) w.field(part_defers_ack, std::string_view{});
  w.field(part_payload, x.payload);
  const std::string_view all = out;
  seal(out.data(), out.size(), all.substr(all.size() - x.payload.size()));
  return out;
}

decoded_envelope decode_envelope(std::string_view bytes, std::size_t max_payload) noexcept {
  decoded_envelope result;
  if (bytes.size() < head_size) return result;
  // The fields are read first, to find the part that the checksum does not cover.
  envelope x;
  unsigned seen = 0;
  auto ok = true;
  std::uint64_t tag = 0;
  reader body, all{bytes.substr(head_size)};
  while (ok && all.field(tag, body)) {
    if (tag == part_defers_ack) x.defers_ack = true;
    if (tag < part_tracker || tag > part_stamp) continue; // a field of a later version
    ok = (seen & (1u << tag)) == 0;
    seen |= 1u << tag;
    if (tag == part_tracker) {
      x.tracker = body.bytes(body.left());
      ok = ok && !x.tracker.empty() && x.tracker.size() <= max_name_bytes;
    } else if (tag == part_shard) {
      x.shard = static_cast<std::uint32_t>(body.varint(max_shard));
      ok = ok && body.done();
    } else if (tag == part_stamp) {
      x.stamp = body.bytes(body.left());
    } else {
      x.payload = body.bytes(body.left());
      ok = ok && x.payload.size() <= max_payload;
    }
  }
  const auto head = open(bytes, wire_type::envelope, wire_version, x.payload);
  constexpr auto needed = 1u << part_tracker | 1u << part_shard | 1u << part_payload;
  const bool whole = ok && all.done() && (seen & needed) == needed;
  result.code = head.code != errc::none || whole ? head.code : errc::bad_frame;
  if (result.code == errc::none) result.envelope = x;
  return result;
}

} // namespace rollcall::cluster
