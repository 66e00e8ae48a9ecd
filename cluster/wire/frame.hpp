// The frames that shards exchange, and their encoding.
//
// Four kinds, as in Phoenix.Tracker: heartbeat, pull, state, bye. A frame is one byte
// string: magic, version, the lowest version that can read it, kind, checksum, then fields
// (tag, length, bytes). Readers skip unknown fields, and ignore and count frames of unknown
// kind. All lengths are checked before memory is taken. A damaged frame is refused as a
// whole.
//
// Pure: no IO, no clock.
#pragma once

#include "base/instant.hpp"
#include "crdt/delta.hpp"
#include "rollcall/errc.hpp"
#include "rollcall/options.hpp"
#include "rollcall/stats.hpp"

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace rollcall::cluster {

#ifdef ROLLCALL_WIRE_NEXT // server/test/with_library/upgrade builds a node of the next version
inline constexpr std::uint8_t wire_version = 2;
#else
inline constexpr std::uint8_t wire_version = 1;
#endif
inline constexpr std::uint8_t wire_version_min = 1;

using rollcall::frame_kind;
using rollcall::frame_kind_count;

/// Clocks by replica, in any order; each replica once.
using clock_list = std::vector<std::pair<replica_id, crdt::clock_value>>;

/// The position of a `state` in its answer, or the piece that a `pull` asks for.
struct answer_position {
  crdt::answer_id answer;
  std::uint32_t k = 0; ///< counted from 0
  bool last = false;   ///< in a state: no piece follows
};

/// One half of the round trip of a sync.
struct sync_mark {
  std::uint64_t number = 0;    ///< The requester chooses it, and the response repeats it.
  crdt::clock_value clock = 0; ///< The sender's clock, which the receiver must reach.

  friend bool operator==(const sync_mark&, const sync_mark&) = default;
};

/// Asks a peer for a piece of its copy of a drained slice.
struct drained_request {
  std::uint64_t number = 0; ///< The response repeats it.
  replica_id slice;
  crdt::clock_value from = 0; ///< The piece begins after this dot.
  crdt::clock_value end = 0;  ///< The `end` of the first response; 0 in the first request.
  clock_list merged{};        ///< The peer must have merged the changes up to these clocks.

  friend bool operator==(const drained_request&, const drained_request&) = default;
};

/// The piece itself is the frame's delta. Without a delta, the request must be repeated.
struct drained_response {
  std::uint64_t number = 0;
  instant left{0};                ///< The rest of the drain; 0 if the sender has no such slice.
  crdt::clock_value end = 0;      ///< The last piece ends at this dot.
  clock_list merged{};            ///< `moved` is the result of the joins up to these clocks.
  std::vector<crdt::dot> moved{}; ///< The presences of the piece that were taken over, ascending.

  friend bool operator==(const drained_response&, const drained_response&) = default;
};

struct frame {
  frame_kind kind = frame_kind::heartbeat;
  replica_id from;
  clock_list clocks;
  std::vector<crdt::delta> deltas;
  std::optional<answer_position> at; ///< in every state
  /// The sender drains: its presences are shown for this time.
  std::optional<instant> drain{};
  /// Heartbeat: the sender knows that the receiver drains, in the life that `clocks` names.
  bool drain_heard = false;
  /// An unpredictable number in a state. A pull repeats the number of the last state that
  /// came from the receiver, which proves that it was read. 0: none.
  std::uint64_t read_proof = 0;
  /// Heartbeat: the receiver's incarnation is more than a day ahead of the sender's clock;
  /// the sender refuses its frames.
  bool clock_ahead = false;
  /// Heartbeat with deltas: the sender's wall clock, in ms since 1970, when the oldest change
  /// in it was made. In a drain, one without deltas has the time of sending. 0: unknown.
  std::uint64_t oldest_change_ms = 0;
  /// The memory that decoded views refer to, besides the input: metas whose keys the frame
  /// contains only once. Shared by copies of the frame.
  std::shared_ptr<const void> storage = nullptr;
  /// Heartbeat: the audit's sum of the sender's own slice, at its clock in `clocks`.
  std::optional<std::uint64_t> sum = std::nullopt;
  bool wants_ack = false; ///< Heartbeat with deltas: the receiver must acknowledge it at once.
  std::optional<sync_mark> sync_request{};
  std::optional<sync_mark> sync_response{};
  /// With `sync_response`: the leaving slices of which the sender shows presences, and their prefixes.
  clock_list leaving{};
  /// The drained slices that the receiver may request, and their prefixes.
  clock_list drained_offers{};
  std::optional<cluster::drained_request> drained_request{};
  std::optional<cluster::drained_response> drained_response{};
  /// Heartbeat: the sender waits until the receiver shows these slices up to these clocks.
  clock_list shown_request{};
  clock_list shown_response{}; ///< How far the sender shows the slices of a `shown_request`.
};

/// Encodes a frame. The views of the deltas need not outlive the call.
std::string encode(const frame&);

/// Returns an upper bound of the bytes that `encode` needs for this delta, close to the
/// actual size. For tests: frames are cut by crdt::birth::estimated_bytes.
std::size_t encoded_size_bound(const crdt::birth&);

/// Why a frame was rejected.
enum class frame_fault : std::uint8_t { none, damaged, too_many_presences, newer_version, forged };

struct decoded {
  errc code = errc::none;    ///< none, bad_frame, unknown_version
  bool unknown_kind = false; ///< a kind of a later version: ignore the frame
  cluster::frame frame;      ///< views of the input and of its storage
  frame_fault fault = frame_fault::none;
};

/// Decodes and checks everything: topics, keys and metas are within `format_limits` and
/// canonical, births ascend within their delta. Throws nothing. Memory is taken for values
/// that were read, not for claimed lengths: three times the size of a normal frame, about a
/// hundred times that of a malicious one.
decoded decode(std::string_view bytes, const limits&);

/// Returns the kind that the head of a frame names, if this version knows it. Checks nothing else.
std::optional<frame_kind> peek_kind(std::string_view bytes) noexcept;
/// Returns true if the frame has a delta, without decoding it.
bool peek_deltas(std::string_view bytes) noexcept;

// -- the layout of the body, version 1 --------------------------------------------------
//
//     frame  = field*                       field = varint tag, varint length, bytes
//     from   = name inc                     always the first field; entry 0 of the replicas
//     clocks = count (replica clock)*
//     at     = replica number k last
//     drain  = milliseconds
//     sum    = 8 bytes, little-endian
//     oldest change = wall time in ms
//     sync request, sync response = number clock
//     leaving = (name inc clock)*           it does not use the table of replicas
//     drained offers = (name inc clock)*
//     drained request = number name inc from end (name inc clock)*
//     drained response = number left end count (difference to the dot before)* (name inc clock)*
//     shown request, shown response = (name inc clock)*
//     range  = replica subfield*            bounds = a (b - a)        as_of = (as_of - end)
//     part   = replica subfield*            bounds = x (y - x) a
//     births = count birth*
//     dead   = count (difference to the one before)*
//     reasons = (4 * length + reason)*   runs along the dead; past them: untracked
//     known  = see dots.hpp
//
// Repeated values are written once. Replicas, incarnations, topics and shapes
// (base/encoding.hpp) each have a table for the frame, which grows while the frame is
// read: an index equal to the size of the table is followed by a new entry, a smaller index
// refers to an entry. An unknown field must not define entries that known fields use.
//
// A birth is a byte of flags, followed by the parts that the flags announce, in this order:
//
//     step     dot minus the previous dot (in the first birth: minus the lower bound); else 1
//     topic    index [length bytes]; else that of the previous birth
//     actor    zigzag of the difference to the previous one (at first: to 0); else the same
//     key      a text (cluster/wire/packing.hpp), relative to the previous key; always present
//     ref      of the birth, unless it is (incarnation of the slice, dot)
//     prev     ref of the join that this one updated
//     shape    index [count keys]; else that of the previous birth
//     values   of the meta's members, as many as the shape has keys; in a state each whole,
//              or by one of the codes of cluster/wire/packing.hpp, relative to those of births
//              of the same shape before
//     raw      in place of shape and values: length, the whole meta
//     ext      length, then a claim's `ext_rank` and rank (8 bytes); other bytes are skipped
//
// "Previous" and "before" are within the delta, so that a delta can be skipped. A ref is a varint:
// n > 0 is clock `dot - n` of the slice's own incarnation; 0 is followed by an incarnation and a
// clock.

namespace format {

/// The tags 3, 7, 14 and 22 are reserved. Readers skip them.
enum frame_tag : std::uint64_t {
  tag_from = 1,
  tag_clocks = 2,
  tag_at = 4,
  tag_range = 5, ///< may repeat
  tag_part = 6,  ///< may repeat
  tag_sum = 8,
  tag_drain = 9,
  tag_read_proof = 10,  ///< a number
  tag_clock_ahead = 11, ///< a flag: the field is empty
  tag_drain_heard = 12, ///< a flag: the field is empty
  tag_oldest_change = 13,
  tag_wants_ack = 15, ///< a flag: the field is empty
  tag_sync_request = 16,
  tag_sync_response = 17,
  tag_leaving = 18,
  tag_drained_offers = 19,
  tag_drained_request = 20,
  tag_drained_response = 21,
  tag_shown_request = 23,
  tag_shown_response = 24,
  frame_tag_end, ///< This tag and higher ones belong to later versions.
};

enum delta_tag : std::uint64_t {
  tag_bounds = 1, ///< the first field
  tag_births = 2,
  tag_dead = 3,    ///< in a range
  tag_answer = 4,  ///< in a part: replica number
  tag_known = 5,   ///< in a part
  tag_reasons = 6, ///< in a range, after `dead`
  tag_as_of = 7,   ///< unless it is the end of the delta
};

enum birth_flag : std::uint8_t {
  has_step = 1,
  has_topic = 2,
  has_actor = 4,
  has_ref = 8,
  has_prev = 16,
  has_shape = 32,
  has_raw = 64,
  has_ext = 128,
};

inline constexpr std::uint8_t ext_rank = 1;
inline constexpr std::size_t ext_rank_bytes = 1 + sizeof(crdt::claim_rank);

/// Longer shapes are not shared: a thousand references to a shape of 60 kB would make the
/// reader build 60 MB from a few kB.
inline constexpr std::size_t max_shape_bytes = 128;

/// Limit of the births in one frame, or twice limits::max_frame_presences if that is more.
inline constexpr std::size_t max_births = 65'536;

/// Size of the smallest birth: flags, length of the key, one byte of key.
inline constexpr std::size_t min_birth_bytes = 3;

/// Larger frames are refused without being decoded. Much larger than
/// limits::max_frame_bytes, since the limit of the sender may be larger than ours.
inline constexpr std::size_t max_frame_bytes = 32u * 1024 * 1024;

/// Limit of the unpacked size of all keys and metas of a frame. A byte may expand to 80
/// (cluster/wire/packing.hpp). Senders cut frames by the unpacked size, so a correct frame is
/// far below this limit.
inline constexpr std::size_t max_built_bytes = max_frame_bytes;

/// Limit of `frame::leaving` and `frame::drained_offers`: more nodes than a deploy stops at once.
inline constexpr std::size_t max_leaving = 256;

/// Limit of the clocks in a drained request or response: more nodes than a cluster has.
inline constexpr std::size_t max_merged_clocks = 16'384;

/// Limit of the deltas in a frame. A delta of seven bytes takes half a kilobyte in memory, and
/// a correct frame has only a few.
inline constexpr std::size_t max_deltas = 4096;

/// Limit of the dead dots in all deltas of a frame, or twice what
/// limits::max_frame_presences allows to send if that is more.
inline constexpr std::size_t max_dead = std::size_t{1} << 18;

/// Limit of the intervals of dots named by number, in all deltas of a frame, or twice what
/// limits::max_frame_presences allows to send if that is more.
inline constexpr std::size_t max_intervals = std::size_t{1} << 20;

} // namespace format

} // namespace rollcall::cluster
