#include "rollcall/errc.hpp"

namespace rollcall {

namespace {

struct entry {
  std::string_view name;
  std::string_view what;
};

// No default in the switch, so that the compiler warns if a code is missing.
constexpr entry look_up(errc x) noexcept {
  switch (x) {
  case errc::none:
    return {"none", "there is no error: nothing needs to be done"};
  case errc::already_tracked:
    return {"already_tracked",
            "this actor is already tracked in that topic under that key: use update to change "
            "its metadata"};
  case errc::nopresence:
    return {"nopresence", "there is no such presence: track it first"};
  case errc::not_local:
    return {"not_local", "the actor runs on another node: use the tracker of that node"};
  case errc::not_owner:
    return {"not_owner",
            "the presence belongs to another incarnation of the shard: change it on the node "
            "that tracks it"};
  case errc::updater_failed:
    return {"updater_failed", "the update function threw an exception, so nothing was changed: "
                              "make the function return a meta instead of throwing"};
  case errc::bad_topic:
    return {"bad_topic",
            "the topic is empty or longer than limits.max_topic_bytes: use a non-empty string "
            "within that limit"};
  case errc::bad_key:
    return {"bad_key",
            "the key is empty or longer than limits.max_key_bytes: use a non-empty string "
            "within that limit"};
  case errc::bad_meta:
    return {"bad_meta",
            "the metadata is not a map, is nested deeper than limits.max_meta_depth, or "
            "contains NaN or an integer outside the int64 range: correct that value"};
  case errc::too_large:
    return {"too_large",
            "the metadata or the message exceeds its size limit: store large data elsewhere and "
            "send a reference to it"};
  case errc::limit_reached:
    return {"limit_reached",
            "a limit has been reached: raise the limit that the message names, or reduce the "
            "load"};
  case errc::bad_option:
    return {"bad_option",
            "an option has an invalid value: the message says which option it is and how to set "
            "it"};
  case errc::ignored:
    return {"ignored",
            "the handler's init returned ignore, so nothing was started: continue without this "
            "tracker"};
  case errc::init_failed:
    return {"init_failed",
            "the handler's init returned stop or threw an exception: fix the cause that the "
            "message gives, and start again"};
  case errc::would_deadlock:
    return {"would_deadlock",
            "a blocking call inside a handler would deadlock: use async or send a message "
            "instead"};
  case errc::shutting_down:
    return {"shutting_down", "the tracker is stopping or has stopped: start a new one"};
  case errc::too_many_restarts:
    return {"too_many_restarts",
            "a shard crashed too often, so the tracker has stopped: find the cause in the log, "
            "then start the tracker again"};
  case errc::tracker_exists:
    return {"tracker_exists",
            "a tracker with that name is already running in this actor system: use it, or "
            "choose another name"};
  case errc::no_such_tracker:
    return {"no_such_tracker",
            "no tracker with that name is running: start it first, or correct the name"};
  case errc::timed_out:
    return {"timed_out",
            "no response arrived in time, but the operation may still take effect: check the "
            "state before you retry"};
  case errc::name_in_use:
    return {"name_in_use",
            "another running node has this name: start this node under a different name"};
  case errc::name_conflict:
    return {"name_conflict",
            "two running nodes keep taking this name from each other: rename one of them"};
  case errc::cluster_mismatch:
    return {"cluster_mismatch",
            "the peer has a different cluster name: give both nodes the same cluster name, or "
            "correct the seed"};
  case errc::version_mismatch:
    return {"version_mismatch",
            "the peer's protocol version is too new or too old: upgrade the older node"};
  case errc::pool_mismatch:
    return {"pool_mismatch",
            "the peer runs this tracker with a different pool size: use the same pool_size on "
            "all nodes"};
  case errc::not_loopback:
    return {"not_loopback",
            "plain TCP is only allowed on loopback: set a certificate, a key and a CA for TLS, "
            "or allow insecure plain TCP"};
  case errc::cannot_listen:
    return {"cannot_listen",
            "the address is in use or belongs to another host: choose another address or port"};
  case errc::unreachable:
    return {"unreachable",
            "no node responds at that address, and this node keeps trying: check the address, "
            "and that the other node is running"};
  case errc::bad_address:
    return {"bad_address", "the address is invalid: write HOST:PORT, such as 127.0.0.1:4711"};
  case errc::bad_tls:
    return {"bad_tls",
            "the certificate, key or CA is missing, is unreadable, or does not match the "
            "others: check the three files"};
  case errc::bad_frame:
    return {"bad_frame",
            "the received bytes are not a rollcall frame and were rejected: check which program "
            "sends to this port"};
  case errc::unknown_version:
    return {"unknown_version",
            "the frame was rejected because this release cannot read its version: upgrade this "
            "node"};
  case errc::draining:
    return {"draining",
            "the node is shutting down and accepts no new presences: track on another node"};
  case errc::bad_lease:
    return {"bad_lease",
            "the duration is out of range: use 100 ms to 31 days for a lease, and at most "
            "permdown_period for a drain"};
  case errc::no_such_lease:
    return {"no_such_lease",
            "the lease has expired, was removed, or belongs to another node: track the presence "
            "again"};
  case errc::cannot_travel:
    return {"cannot_travel",
            "the message cannot be sent to another process because it contains a function, an "
            "actor handle, or a type that CAF cannot serialize: register the type and give it "
            "an inspect function, send a pid instead of a handle, or use dispatch_local"};
  case errc::null_actor:
    return {"null_actor", "the actor handle is empty: pass the handle of a running actor"};
  case errc::other_system:
    return {"other_system",
            "the actor or node belongs to another actor system in this process: use that "
            "system's tracker and node"};
  case errc::cluster_exists:
    return {"cluster_exists",
            "a node is already running in this actor system: use it, or stop it before you "
            "start another one"};
  case errc::endpoint_failed:
    return {"endpoint_failed",
            "the network endpoint of this node failed and could not be restarted: fix the cause "
            "that the message gives, then start the node again"};
  case errc::not_delivered:
    return {"not_delivered", "no actor has received the request: it is safe to retry"};
  case errc::outcome_unknown:
    return {"outcome_unknown",
            "an actor may have handled the request: retry only if it is safe to repeat it"};
  case errc::link_full:
    return {"link_full",
            "the message was not sent, because the link's write queue is full: wait for responses "
            "before you send more, or raise max_write_queue"};
  }
  return {"unknown", "this release does not know the error code: upgrade rollcall"};
}

static_assert(look_up(static_cast<errc>(errc_count)).name == "unknown",
              "errc_count in errc.hpp must be derived from the last code");

} // namespace

std::string to_string(errc x) { return std::string{look_up(x).name}; }

std::string_view describe(errc x) noexcept { return look_up(x).what; }

} // namespace rollcall
