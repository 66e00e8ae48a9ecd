// The greeting of two nodes before CAF gets the connection: it shows that both are nodes of
// rollcall, and that their series of CAF are compatible.
//
//     12 bytes: "ROLLCALL", version, lowest version that can read it, length (LE)
//     then that many bytes of fields; readers skip unknown ones
//
// CAF interprets all bytes of a connection as its own protocol (BASP), whose version depends
// on the release of CAF. It identifies nodes by an id that two containers may share. The
// preamble detects both problems before CAF is involved, and reports them.
//
// Pure: no IO. Throws nothing for malformed bytes.
#pragma once

#include "rollcall/errc.hpp"
#include "rollcall/options.hpp"
#include "rollcall/presence.hpp"

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace rollcall::cluster {

struct preamble {
  std::string caf;      ///< release of CAF: "0.17"
  std::string caf_node; ///< the id that CAF uses for this process
  std::string node;     ///< the name of the node
  incarnation life;
  std::uint64_t basp = 0; ///< version of CAF's protocol, which must be equal
  std::string via{};      ///< the node that passes on this connection; empty: none does
  /// Without TLS: the user ID of the process. It only explains a refusal, and never admits anybody.
  std::optional<std::uint32_t> user{};
  bool own_user_only = false; ///< The node links only with processes of its own user.
  /// From a relay, instead of the far end's preamble: the two ends have different users.
  bool users_differ = false;

  friend bool operator==(const preamble&, const preamble&) = default;
};

inline constexpr std::size_t preamble_head_size = 12;
inline constexpr std::size_t max_preamble_body = 2048;

/// Texts longer than max_name_bytes are truncated.
std::string encode(const preamble&);

struct preamble_head {
  rollcall::problem problem; ///< bad_frame: not a node of rollcall; version_mismatch
  std::size_t body = 0;      ///< bytes that follow
  bool is_tls = false;
};
/// Reads the head. `bytes`: the first bytes of a connection, at least one. Problems are
/// detected as early as possible. Without a problem, `body` is valid if there are 12 bytes.
preamble_head read_preamble_head(std::string_view bytes);

struct decoded_preamble {
  errc code = errc::bad_frame; ///< none or bad_frame
  preamble value;
};
decoded_preamble decode_preamble(std::string_view body);

/// Returns the preamble at the start of `bytes`, if all of it is there.
std::optional<preamble> first_preamble(std::string_view bytes);

/// Checks whether CAF can use a connection between the two. Errors: version_mismatch, or
/// unreachable if their ids are equal. `self`: the peer is this node in this life.
struct preamble_check {
  rollcall::problem problem;
  bool self = false;
};
preamble_check compare(const preamble& ours, const preamble& theirs);

// -- tickets ------------------------------------------------------------------
//
// A go-between (caf/passages.hpp) joins two connections. Whoever comes for a passage greets it with
// 40 bytes before anything else: "ROLLPASS" and the ticket. All that follows is for the far end.

inline constexpr std::size_t ticket_size = 32;
inline constexpr std::size_t ticket_greeting_size = 8 + ticket_size;

/// Requires `ticket_size` bytes.
std::string greet_with(std::string_view ticket);

/// Tells from the first bytes of a connection whether a ticket comes: no, or not decided yet.
enum class ticket_sign : std::uint8_t { no, maybe, yes };
ticket_sign looks_like_ticket(std::string_view first) noexcept;

} // namespace rollcall::cluster
