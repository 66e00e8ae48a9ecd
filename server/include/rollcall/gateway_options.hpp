// The options of a gateway, its limits, and the handlers by which an application decides.
//
//     rollcall::gateway::gateway_options o;
//     o.http = "127.0.0.1:8080";
//     o.joins = [](const request& who, const answer& to) {
//       if (who.topic == "staff" && who.claims.view()["role"].as_string() != "staff")
//         return to.refuse("unauthorized", "this room is for the staff");
//       to.pass(); // the rights of the token decide
//     };
//
// All handlers run in the gateway's thread, so they must not block. They may answer later, from any
// thread. If a handler throws, its request fails and `warned` is told.
//
// The standard library only.
#pragma once

#include "rollcall/meta.hpp"
#include "rollcall/options.hpp"

#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

namespace rollcall::detail {

/// The subject of a client's token, if its grant has none. Only the gateway sets it.
struct hidden_user {
  std::optional<std::string> name;
};

} // namespace rollcall::detail

namespace rollcall::gateway {

// -- rights ----------------------------------------------------------------------

/// `disconnect` allows removing keys from a topic, and with the pattern "*" ending connections.
/// `backend`, with the pattern "*", lets an HTTP request speak as the application.
enum class right : unsigned char {
  read = 1,
  track = 2,
  broadcast = 4,
  disconnect = 8,
  backend = 16
};

/// Combines rights for `grant::topics`: `{"room:*", right::read | right::track}`.
constexpr unsigned operator|(unsigned x, right y) noexcept { return x | static_cast<unsigned>(y); }
constexpr unsigned operator|(right x, unsigned y) noexcept { return y | x; }
constexpr unsigned operator|(right x, right y) noexcept { return static_cast<unsigned>(x) | y; }

/// What a client may do.
struct grant {
  /// The only key that the client may be tracked under; empty: any.
  std::optional<std::string> subject;
  /// Patterns of topics with a bit for each right. `room:*` matches all topics that begin with
  /// "room:"; a star is allowed at the end only.
  std::vector<std::pair<std::string, unsigned>> topics;
  bool everything = false;            ///< all topics, all rights
  std::vector<std::string> audiences; ///< whom the token is for: its claim `aud`
  /// End of the grant, in seconds since 1970.
  std::optional<std::chrono::seconds> expires;
  /// Begin of the grant.
  std::optional<std::chrono::seconds> not_before;
  rollcall::meta claims; ///< of the token, for handlers
  /// Like `topics`, but each name is one topic, even if it ends in a star.
  std::vector<std::pair<std::string, unsigned>> literal_topics{};
  /// The client has no identity. It gets a random key, and can only read by HTTP.
  bool guest = false;
  rollcall::detail::hidden_user hidden{};

  bool allows(std::string_view topic, right what) const noexcept;

  static grant all() {
    grant x;
    x.everything = true;
    return x;
  }
};

/// The credentials of a client that connects.
struct credentials {
  std::string token;  ///< authToken of phoenix.js, or the parameter `token`; may be empty
  std::string origin; ///< empty if none was sent
  std::string remote; ///< address of the client
  std::map<std::string, std::string> parameters; ///< of the URL
  rollcall::meta claims;                         ///< of the token, if there are files to check it
};
/// The rights of the client, or why it is refused.
using decision = std::variant<grant, std::string>;

// -- what clients ask for ----------------------------------------------------------

/// A client wants to join a topic, or sends an event in it. An HTTP request that reads, tracks or
/// sends counts as a join with an empty payload, unless it comes from the backend.
struct request {
  std::string topic;
  std::string event;      ///< empty for a join
  rollcall::meta payload; ///< of the join or the event
  std::string key;        ///< that the client is tracked under, or wants to be; empty: not tracked
  rollcall::meta claims;  ///< of its token; the empty map without one
};

/// Answers one request, at once or later. Clients get the answers to their events in order. The
/// first answer counts; without any, the request fails after `answer_timeout`, or when the
/// last copy of this object is destroyed. Thread-safety: any thread.
class answer {
public:
  struct outcome {
    /// `dropped`: the last copy was destroyed without an answer.
    enum class kind : unsigned char { ok, refused, passed, failed, dropped } what = kind::passed;
    rollcall::meta response{};       ///< ok
    std::string reason{}, message{}; ///< refused
    unsigned added_rights = 0;       ///< ok: those that `admit` has named
  };

  using sender = std::function<void(std::string event, rollcall::meta payload)>;

  /// `rights` has a bit for each right that `allows` reports. `subject` is for `user`, and
  /// `renewal` for `is_renewal`.
  answer(std::function<void(outcome)> to, sender tell, unsigned rights, bool http,
         std::string subject, bool renewal)
      : state_(std::make_shared<state>(std::move(to))),
        tell_(std::move(tell)),
        rights_(rights),
        by_http_(http) {
    state_->user = std::move(subject);
    state_->is_renewal = renewal;
  }

  /// Returns true if the client has that right in the topic of the request, so that `pass` would
  /// allow its use. For an event on a socket, this includes the rights from `admit`.
  bool allows(right what) const noexcept { return (rights_ & static_cast<unsigned>(what)) != 0; }
  /// Returns true for a request of the HTTP API, and false for WebSockets and long polls.
  bool by_http() const noexcept { return by_http_; }
  /// Returns the verified subject of the client, even if it only listens; empty if it has none.
  /// Base a ban on this, and not on `request::key`.
  const std::string& user() const noexcept { return state_->user; }
  /// Returns true if `joins` is asked about a channel that this `user` has joined, or a lease that
  /// she has created. Skip seats and tickets then, but not bans or roles. False without a user.
  bool is_renewal() const noexcept { return state_->is_renewal; }

  /// A join: the client is let in if its own rights allow that. An event: it was carried out, and
  /// goes to nobody else. The client gets the response, except by HTTP.
  void ok(rollcall::meta response = {}) const { admit(0U, std::move(response)); }
  /// Like `ok`, but adds rights to a channel, such as `right::read | right::track`. They last until
  /// `joins` decides on that channel again. Only `read`, `track` and `broadcast` can be added, and
  /// never to an HTTP request or by `events`. The client's key and its bans stay as they are.
  void admit(unsigned rights, rollcall::meta response = {}) const {
    state_->give({outcome::kind::ok, std::move(response), {}, {}, rights});
  }
  void admit(right one, rollcall::meta response = {}) const {
    admit(0U | one, std::move(response));
  }
  /// The client gets `{"reason","message"}`.
  void refuse(std::string reason, std::string message = {}) const {
    state_->give({outcome::kind::refused, {}, std::move(reason), std::move(message)});
  }
  /// The handler cannot decide now, for example because its database is down. This grants nothing,
  /// and the client gets the reason "unavailable". HTTP responds with 503, and a join is repeated.
  void fail() const { state_->give({outcome::kind::failed, {}, {}, {}}); }
  /// Sends an event to all in the topic of the request, on all gateways, as `server::broadcast`
  /// does. Any number of times, before and after the answer. A gateway that stops waits only for
  /// the answer, so broadcast first. In `events`, it sends nothing for a client without the right
  /// `broadcast`, and that client gets an error.
  void broadcast(std::string event, rollcall::meta payload) const {
    tell_(std::move(event), std::move(payload));
  }
  /// As without a handler: the rights of the client decide. An event goes to the others.
  void pass() const { state_->give({outcome::kind::passed, {}, {}, {}}); }

private:
  struct state {
    explicit state(std::function<void(outcome)> x) : to(std::move(x)) {}
    ~state() { give({outcome::kind::dropped, {}, {}, {}}); }
    state(const state&) = delete;
    state& operator=(const state&) = delete;

    void give(outcome x) {
      if (!given.exchange(true)) to(std::move(x));
    }
    std::function<void(outcome)> to;
    std::atomic<bool> given{false};
    bool is_renewal = false;
    std::string user;
  };
  std::shared_ptr<state> state_;
  sender tell_;
  unsigned rights_;
  bool by_http_;
};

/// What browsers get of a key beside its own metas, such as a name and an avatar.
using profiles = std::map<std::string, rollcall::meta, std::less<>>;

// -- options -----------------------------------------------------------------------

struct client_limits {
  std::size_t max_channels = 100; ///< per connection; also the leases of a user
  double join_rate = 100;         ///< joins per second
  /// Updates per second and client; excess updates are coalesced. Also the limit on events and
  /// pages per second in each channel.
  double update_rate = 50;
  bool echo_events = false; ///< events of clients go to their sender, too
};

/// How long changes are collected before they are sent.
struct window_limits {
  std::chrono::milliseconds least{25};
  std::chrono::milliseconds most{1000};
  /// After a quiet time, a leave, and a join of a key that is there already, wait for this time:
  /// they may be the halves of a move, which is then one change. Any other join is sent at once.
  std::chrono::milliseconds settle{10};
};

struct gateway_options {
  std::string http = "127.0.0.1:0"; ///< HOST:PORT; port 0: any
  std::string http_cert, http_key;  ///< PEM files; both or none
  std::string http_passphrase;      ///< of an encrypted key
  bool insecure_http = false;       ///< allow plain HTTP on a non-loopback address
  std::string jwt_secret_file;      ///< at least 32 bytes, for HS256, HS384, HS512
  std::string jwt_key_file;         ///< public keys or certificates (PEM), or JSON Web Keys
  /// A token must be for one of them (`aud`). If this is empty, a token of the secret may be for
  /// anybody, but one of a public key must name no audience.
  std::vector<std::string> jwt_audiences;
  std::vector<std::string> origins;         ///< `https://example.org`, beside the own one
  std::vector<std::string> trusted_proxies; ///< addresses, networks; their X-Forwarded-For counts

  client_limits client;
  std::size_t max_connections = 16384;
  std::size_t max_message_bytes = 128 * 1024;
  std::size_t max_body_bytes = 1024 * 1024;    ///< of an HTTP request
  std::size_t max_header_bytes = 48 * 1024;    ///< supabase-js may send its token twice
  std::size_t max_waiting_bytes = 1024 * 1024; ///< waiting to be sent to one client
  std::size_t max_listed = 10'000;             ///< members up to which a topic is sent in full
  double message_rate = 500;        ///< messages per second and client; further ones are read later
  millis handshake_timeout{10'000}; ///< for a request's header, and for an upgrade
  millis idle_timeout{75'000};      ///< without any traffic of the client
  millis send_timeout{30'000};      ///< a client that reads nothing for this time is closed
  millis leave_grace{0};            ///< time between the end of a connection and its leaves
  millis poll_window{10'000};       ///< longest time that a long poll waits for messages
  window_limits window;

  /// Gets texts for operators: a certificate that expires, a client that was refused. Runs in the
  /// gateway's thread, and in `start`. Without it, they become notices (rollcall/notices.hpp).
  std::function<void(const std::string&)> warned;
  /// Decides who may connect. With files for tokens, it gets only clients whose token is right,
  /// with its claims. The returned grant inherits the token's subject, claims and expiry, unless it
  /// has its own. `grant::all()` and a guest's grant inherit no subject, so any ban of the token's
  /// subject refuses such a client.
  std::function<decision(const credentials&)> authorize;
  /// Says why this node should get no new clients, for /ready; empty if it should. Must not block.
  /// Without it, the gateway looks itself whether the other nodes' presences have arrived.
  std::function<std::string()> unready{};
  /// Returns further metrics for /metrics, in the text format of Prometheus. May block.
  std::function<std::string()> more_metrics{};

  using handler = std::function<void(const request&, const answer&)>;
  handler joins;  ///< decides who may join what; it is asked again if the claims change
  handler events; ///< gets the events of clients; they go to the others only by `answer::pass`
  millis answer_timeout{10'000}; ///< after that the request fails

  /// Gets keys that browsers are about to see, many at once, and calls `done` with what to add to
  /// each of their metas. Browsers wait for it, at most for `fetch_timeout`, and get a later
  /// result as an update. It also gets the keys of updates, and those for which it has not
  /// answered. A key that the result omits keeps its profile, and an empty meta clears it.
  std::function<void(const std::vector<std::string>& keys, std::function<void(profiles)> done)>
      fetch;
  millis fetch_timeout{1000};

  /// Is told why presences of a client are about to leave, such as "the client left the channel".
  /// `actor` is their `pid::actor`.
  std::function<void(std::uint64_t actor, std::string_view reason)> departed{};

  // docs/web/authentication.md describes the following options.
  std::string jwt_key_url{};              ///< https, of a key set; needs an issuer or audience
  std::string jwt_ca_file{};              ///< the CAs (PEM) for that URL; empty: the system's
  std::vector<std::string> jwt_issuers{}; ///< a token's `iss` must be one of them; empty: any
  /// Rules that give permissions, such as "read, track on room:*, user:{sub}".
  std::vector<std::string> allow{};
  /// Adds the field `phx_sender` to the payload of each event.
  bool event_sender = false;
  /// Names of events that only the backend may send. A star at the end matches any suffix.
  std::vector<std::string> backend_events{};
  /// Claims that are copied into each meta, as "CLAIM" or "FIELD=CLAIM".
  std::vector<std::string> meta_claims{};

  /// How long a starting gateway waits for a seed, before it serves as the first of its cluster.
  millis alone_after = rollcall::detail::default_alone_after;
  /// The directory of the file that stores the bans. Empty means `$STATE_DIRECTORY`, and otherwise
  /// `rollcall` in the XDG state directory.
  std::string state_directory{};
  /// Gives all permissions to every client, even of another host or behind a proxy. Without it, a
  /// non-loopback `http`, `trusted_proxies` and `insecure_http` need tokens or `authorize`.
  bool no_tokens = false;
  /// Names of events that a channel without the right `broadcast` may send to the handler `events`.
  /// They never reach other clients. A star at the end matches any suffix.
  std::vector<std::string> reader_events{};
};

} // namespace rollcall::gateway
