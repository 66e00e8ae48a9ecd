// The packets that endpoints exchange: a letter for the kind, then the body.
//
//     auto bytes = pack_refusal({errc::pool_mismatch, "…", our_incarnation});
//     …
//     auto x = open_packet(bytes);   // x.kind, x.body
//
// Hellos and envelopes have a version of their own. A refusal consists of fields; readers skip
// unknown ones. Packets of unknown kind, which a later version may send, are counted and
// dropped.
//
// Pure: no IO. Throws nothing for malformed bytes.
#pragma once

#include "rollcall/errc.hpp"
#include "rollcall/presence.hpp"

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace rollcall::cluster {

enum class packet_kind : char {
  unknown = 0,
  hello = 'h',   ///< a hello; the answer is welcome or refusal
  welcome = 'w', ///< a hello as the answer to one: the link is up
  update = 'u',  ///< a hello over a link: trackers or members have changed
  refusal = 'r', ///< the sender refuses the link, or ends it
  alive = 'l',   ///< the sender has the link; number: within how many ms the next one comes
  ping = 'p',    ///< the answer is a pong with the same number
  pong = 'q',
  frame = 'f',         ///< an envelope
  bye = 'b',           ///< the endpoint ends in order
  dispatch = 'd',      ///< an envelope: a message for the actors in a topic
  dispatch_batch = 'm', ///< an envelope: several of them
  dispatch_done = 'k', ///< number of bytes of dispatches that were delivered
  ask_life = 'a',      ///< asks whether the receiver has a link with this life of that name
  vouch = 'v',         ///< the answer if it has; else there is none
  testify = 'y',       ///< a vouch from a node that had that life before its replacement started
  complaint = 'c',     ///< text: a problem with the configuration of the receiver
  ask_passage = 'n',   ///< asks for a passage to a node that the receiver has a link with
  passage = 't',       ///< the answer: a ticket, or why there is none
  come = 'e',          ///< a peer wants a passage to the receiver: a ticket to fetch it with
};

struct opened_packet {
  packet_kind kind = packet_kind::unknown;
  std::string_view body; ///< a view of the input
};
opened_packet open_packet(std::string_view bytes) noexcept;

/// Returns the letter and the body.
std::string pack(packet_kind, std::string_view body = {});

/// The reason why there is no link.
struct refusal {
  errc code = errc::none;
  std::string message;     ///< what is wrong and what to do; at most 512 bytes, printable
  incarnation incumbent{}; ///< of name_in_use: the life that has the name
  bool self = false;       ///< the node has connected to itself
  bool has_links = false;  ///< of name_in_use: the life that has the name has links
};
std::string pack_refusal(const refusal&);
/// Returns nullopt for malformed bytes. A reason of a later version becomes errc::unreachable,
/// with its message.
std::optional<refusal> read_refusal(std::string_view body);

std::string pack_number(packet_kind, std::uint64_t number); ///< ping, pong
std::optional<std::uint64_t> read_number(std::string_view body) noexcept;

/// A sign of life, with the milliseconds until the next one (a varint); 0: as usual, no body.
std::string pack_alive(std::uint64_t next_ms);
std::optional<std::uint64_t> read_alive(std::string_view body) noexcept;

/// One life of one name: ask_life, vouch, testify.
struct named_life {
  std::string name; ///< 1 to 256 bytes
  incarnation inc;
  friend bool operator==(const named_life&, const named_life&) = default;
};
std::string pack_life(packet_kind, const named_life&);
std::optional<named_life> read_life(std::string_view body);

/// What nodes say about a passage (cluster/mesh/relays.hpp).
struct passage_note {
  std::uint64_t number = 0; ///< ask_passage, passage: of the question
  std::string node;         ///< 1 to 256 bytes: the far end, as seen by the receiver of a ticket
  std::string ticket;       ///< passage, come: `ticket_size` bytes; empty: refused
  errc code = errc::none;   ///< of a refusal
  std::string message;      ///< of a refusal; at most 512 bytes, printable
  std::uint64_t again_ms = 0; ///< of a refusal: ask again after this time; 0: the answer will not change
};
std::string pack_passage(packet_kind, const passage_note&);
std::optional<passage_note> read_passage(std::string_view body);

/// On the wire, only the English text of a complaint tells these kinds apart.
enum class complaint_kind : std::uint8_t { fault, retraction, pause };
std::string pack_retraction(std::string_view sender, std::string_view found_at);
std::string pack_pause(std::string_view sender);
std::pair<complaint_kind, std::string> read_complaint(std::string_view body); ///< printable text

/// Makes text of peers safe for logs: printable ASCII, at most `most` bytes.
std::string printable(std::string_view text, std::size_t most = 512);

// -- envelopes ----------------------------------------------------------------
//
// An envelope addresses a frame to a shard on another node: {tracker, shard, payload}.
//
// The endpoint of a node gets envelopes from the links and delivers each payload to the
// named shard. The encoding is that of frames: head, then fields. The payload has a checksum
// of its own, so the checksum of the envelope does not cover it.

struct envelope {
  std::string_view tracker; ///< 1 to max_name_bytes bytes
  std::uint32_t shard = 0;  ///< below 4096
  std::string_view payload; ///< a frame, see cluster/wire/frame.hpp; not checked here
  std::string_view stamp{}; ///< of a dispatch, see cluster/wire/stamp.hpp; not checked here
  bool defers_ack = false;  ///< The acknowledgement of a later dispatch will include this one.
};

std::string encode(const envelope&);

struct decoded_envelope {
  errc code = errc::bad_frame; ///< none, bad_frame, unknown_version
  cluster::envelope envelope;  ///< views of the input
};

/// Throws nothing, allocates nothing. A payload longer than `max_payload` is bad_frame.
decoded_envelope decode_envelope(std::string_view bytes,
                                 std::size_t max_payload = 64u * 1024 * 1024) noexcept;

} // namespace rollcall::cluster
