// Reads and writes the messages of a shard of Phoenix.Tracker. Pure.
//
// A state or delta of Phoenix may contain presences of many replicas. Only those of the sender are
// read: the nodes form a full mesh, so each replica sends its own, and errors of a merge in a
// relay have no effect here.
#pragma once

#include "phoenix/term.hpp"

#include <compare>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace rollcall::phoenix {

/// A Phoenix replica: the name of the node, and its life. Later lives are greater.
struct replica {
  std::string name;
  std::int64_t vsn = 0;

  friend auto operator<=>(const replica&, const replica&) = default;
};

/// A presence in a state, with the clock of its join.
struct tracked {
  std::uint64_t clock = 0;
  term pid, topic, key;
  term meta; ///< perhaps `packed`

  friend bool operator==(const tracked&, const tracked&) = default;
};

/// The part of a message about the sender's own slice.
struct own_part {
  enum class form : std::uint8_t {
    none,  ///< nothing
    delta, ///< all changes in (from, to], with the clocks of joins that ended
    full,  ///< all presences at clock `to`
  };
  form what = form::none;
  std::uint64_t from = 0, to = 0;
  std::vector<std::uint64_t> cloud; ///< in a delta: its clocks, and those of ended joins
  std::vector<tracked> values;
  /// The rest of a large part that was received: see `read_more`.
  pair_reader unread_cloud{}, unread_values{};

  friend bool operator==(const own_part&, const own_part&) = default;
};

/// What limits the messages of a kind that wait for a slow Erlang node.
enum class traffic : std::uint8_t {
  control, ///< They are small. Too many of them close the link.
  delta,   ///< Too many of them are dropped. Phoenix notices the gap, and requests the state.
  state,   ///< The bridge sends one at a time to each shard.
};

struct message {
  enum class kind : std::uint8_t { heartbeat, transfer_req, transfer_ack, permdown };
  kind what = kind::heartbeat;
  replica from;
  own_part part;                      ///< heartbeat, transfer_ack
  std::optional<std::uint64_t> clock; ///< heartbeat: of the sender, if present
  term clocks; ///< heartbeat: of all replicas that the sender knows, see `clock_of`
  term ref;    ///< transfer_req, transfer_ack
  std::size_t malformed = 0; ///< entries of the first piece that were skipped

  friend bool operator==(const message&, const message&) = default;
};

/// Moves the needed parts out of `x`. Returns nothing for other messages. Of a large part, only the
/// first piece is read.
std::optional<message> read_message(term&& x);
/// Replaces `cloud` and `values` by what follows them: first all clocks, then the presences. Reads
/// at most `budget` entries, and subtracts them from it. Returns the number of malformed ones.
std::size_t read_more(own_part&, const replica& of, std::size_t& budget);

/// Returns the clock that the sender of a heartbeat has of that replica; nothing if unknown.
std::optional<std::uint64_t> clock_of(const message&, const replica&);

term write_heartbeat(const replica& from, const own_part& part, std::uint64_t clock);
term write_transfer_ack(const replica& from, const term& ref, const own_part& part);
/// Requests the full own slice of `of`. The request has a clock beyond all others, so that Phoenix
/// does not answer with a generation of deltas.
term write_transfer_req(const replica& from, const term& ref, const replica& of);
term write_permdown(const replica& from);

/// A heartbeat without clocks, which causes no request for the sender's state.
term write_bare_heartbeat(const replica& from);

struct echo {
  /// What a response confirms.
  enum class kind : std::uint8_t { delta, state, shard_exists };
  std::size_t shard = 0;
  std::uint64_t number = 0; ///< The clock of a delta, or the serial number of a state.
  kind what = kind::delta;
};
/// Asks a shard of Phoenix for an answer when it has handled all messages before this one. Any
/// process of OTP answers `{Tag, _}` to this system message; it changes nothing. `to`: gets the
/// answer.
term write_echo(const erlang_pid& to, const echo&);
/// Reads the tag of the answer.
std::optional<echo> read_echo(const term& tag);

/// `{forward_to_local, Topic, Message, Dispatcher}`, as the adapter sends it.
term write_forward(std::string_view topic, term message);

/// Returns true if the encoded message is a broadcast to a topic that no tracker uses. Only its
/// first bytes are read.
bool is_application_broadcast(std::string_view bytes);

/// Returns the name under which the shard is registered, such as "Elixir.TR_shard0".
std::string shard_name(std::string_view tracker, std::size_t shard);
/// "phx_presence:Elixir.TR_shard0"
std::string shard_topic(std::string_view tracker, std::size_t shard);
/// Returns the shard of such a topic.
std::optional<std::size_t> shard_of_topic(std::string_view tracker, std::string_view topic);
/// Returns the atom that Elixir prints so: "PS" is "Elixir.PS", ":ps" is "ps".
std::string atom_of(std::string_view name);
/// The reverse of `atom_of`.
std::string name_of_atom(std::string_view atom);
/// Returns the name of the tracker in the topic of one of its shards.
std::optional<std::string> tracker_of_topic(std::string_view topic);

} // namespace rollcall::phoenix
