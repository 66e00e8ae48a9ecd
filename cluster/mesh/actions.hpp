// The input and the output of the membership state machine.
#pragma once

#include "base/address.hpp"
#include "base/instant.hpp"
#include "cluster/mesh/peers.hpp"
#include "cluster/wire/hello.hpp"
#include "cluster/wire/packet.hpp"
#include "rollcall/errc.hpp"

#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

namespace rollcall::cluster::mesh {

// -- events ----------------------------------------------------------------------
struct tick {};
/// This process has been frozen. `now` leaves that time out, but the peers have counted it.
struct resumed {
  millis frozen_for;
};
struct dial_done {
  std::uint64_t dial;
  channel_id channel;
};
struct dial_failed {
  std::uint64_t dial;
  std::string reason;
  errc code = errc::unreachable;
  bool may_be_race = false;   ///< It may just have lost against another connection to that peer.
  bool has_responded = false; ///< A node runs at that address. A race implies this.
  bool is_port_closed = false;
  bool has_timed_out = false; ///< The connection was accepted, but its handshake took too long.
};
/// That address is our own.
struct dial_self {
  std::uint64_t dial;
};
/// The addresses of a name: numeric, with the port of the name. If empty, `reason` says why.
struct looked_up {
  std::uint64_t look_up;
  std::vector<rollcall::address> addresses;
  std::string reason;
  bool no_such_name = false; ///< The name server has responded that the name has no address.
  bool is_own_fault = false; ///< This process lacks a descriptor or a thread.
};
/// The node at an address that was to be verified. If `node` is empty, `reason` says why.
struct verified {
  std::uint64_t verify;
  std::string node;
  std::string reason;
  bool is_own_fault = false; ///< This process lacks a descriptor or a thread.
};
struct received {
  channel_id channel; ///< may be new
  packet_kind kind;   ///< any but `frame`
  std::string_view body;
  std::string via{}; ///< of a hello or welcome: the go-between that passes on the channel; empty:
                     ///< it is direct
};
struct channel_lost {
  channel_id channel;
  std::string reason;
  bool has_direct_connection = false; ///< A direct connection to the same process is open.
};
struct trackers_changed {
  std::vector<hello::tracker> trackers;
};
struct leave {}; ///< the node ends in order

using event = std::variant<tick, dial_done, dial_failed, dial_self, looked_up, verified, received,
                           channel_lost, trackers_changed, leave, resumed>;

// -- actions ---------------------------------------------------------------------
/// Requests a connection to a numeric address. The shell answers with dial_done, dial_failed
/// or dial_self.
struct dial {
  std::uint64_t id;
  rollcall::address where;
  /// If set, `where` is a go-between, which joins the connection with one to the peer. The shell
  /// first greets it with this ticket; all that follows is said to the peer. If the peer has a
  /// connection that the peer or we have given up, it is closed before.
  std::string ticket{};
  std::string via{}; ///< name of the go-between
  /// If the node there has a link already, the shell drops the new connection, and answers with the
  /// channel of that link.
  bool explores = false;
};
/// Requests the addresses of a name. The shell answers with looked_up.
struct look_up {
  std::uint64_t id;
  rollcall::address name;
};
/// Requests the name of the node at that address, without a link. The shell answers with
/// verified.
struct verify {
  std::uint64_t id;
  rollcall::address where;
};
struct send {
  channel_id to;
  std::string bytes;
};
/// The machine sends nothing more over this channel, and ignores what comes from there, except
/// a hello.
struct forget {
  channel_id channel;
};
struct up {
  std::string node;
  std::string address;
  channel_id channel;
  std::string release{}; ///< of rollcall; empty if the node does not tell it
  std::string via{};     ///< the go-between that passes on the link; empty: it is direct
};
/// We are the go-between of two peers. The shell answers the question of `asker` with a `passage`:
/// the same number, the name of `node`, and a new ticket; if it has no room, a refusal. When
/// `asker` connects to us with the ticket, the shell connects to `node` at `where`. If that is
/// empty, it sends `node` a `come` with a second ticket and the name of `asker`, and waits for it.
/// Then it passes on the bytes, until one side closes or one of our links with the two ends
/// (`down`). A ticket is used once, within 5 s.
struct open_passage {
  std::uint64_t number; ///< of the question
  channel_id to_asker;
  std::string asker;
  std::string node;
  rollcall::address where;
};
/// A peer reaches us through the go-between at `where`, which cannot connect to us. The shell
/// connects to it, greets it with the ticket, and then handles the connection as an accepted one.
struct fetch_passage {
  rollcall::address where;
  std::string ticket;
};
enum class link_end : std::uint8_t {
  peer_left,  ///< The peer has shut down gracefully.
  node_left,  ///< This node is shutting down.
  silent,     ///< Nothing has arrived within the timeout.
  closed,     ///< The connection has ended, or the peer has made a new one.
  rejected,   ///< One side has rejected the other.
  superseded, ///< Another incarnation, or another name, has taken the link's place.
};
constexpr bool is_graceful(link_end x) noexcept {
  return x == link_end::peer_left || x == link_end::node_left;
}
struct down {
  std::string node;
  std::string address;
  channel_id channel;
  std::string reason; ///< for people
  link_end cause;
  /// The link has stalled soon after it connected. The driver must close its connection, so that
  /// the peer notices at once, even if the peer's kernel still acknowledges small packets.
  bool stalled = false;
  millis timeout{0}; ///< The silence that has ended the link, or would have.
};
/// There is no link, for this reason. The machine keeps trying.
struct refused {
  std::string node; ///< if known
  std::string address;
  errc code;
  std::string message;
};
struct warning {
  std::string message;
};
/// The addresses of a seed's name have changed.
struct resolved {
  std::string name;
  std::string message;
};
/// Another life has our name: this node ends, or waits for the name (`wait_for_name`).
struct name_lost {
  std::string message;
};
/// This node cannot be part of the cluster: the machine has ended.
struct fatal {
  errc code;
  std::string message;
};

using action = std::variant<dial, look_up, verify, send, forget, up, down, open_passage,
                            fetch_passage, refused, warning, resolved, name_lost, fatal>;
using actions = std::vector<action>;

/// Collects the actions of one step, and suppresses reports that repeat a recent one.
class action_list {
public:
  explicit action_list(millis repeat_after) : recent_(repeat_after) {}

  void emit(action x) { actions_.push_back(std::move(x)); }
  actions take() noexcept { return std::exchange(actions_, {}); }

  /// Emits the report, unless the same message about the same subject was reported recently.
  void report(const std::string& subject, action x, instant now, const std::string& message = {}) {
    if (recent_.news(subject, message, now)) emit(std::move(x));
  }
  /// `about` may be null. If it is set, a peer with two addresses is reported once.
  void report_refusal(const peer* about, const refused& x, instant now, bool once) {
    const auto subject =
        about != nullptr ? "#" + std::to_string(about->key) : x.node + " " + x.address;
    if (!once) reported_once_.forget(subject + '\n');
    if (!recent_.news(subject, x.message, now)) return;
    if (!once || reported_once_.news(subject + '\n' + x.message, {}, now)) emit(x);
  }
  void forget_refusals() { reported_once_.forget(); }

private:
  log_throttle recent_;
  log_throttle reported_once_{instant::max()};
  actions actions_;
};

} // namespace rollcall::cluster::mesh
