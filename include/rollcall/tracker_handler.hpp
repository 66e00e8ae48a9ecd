// The handler of a shard, which the application derives from: it gets joins and leaves.
//
//     class lobby : public rollcall::tracker_handler {
//       void handle_diff(const rollcall::diff& d) override {
//         for (auto& t : d) {
//           for (auto& p : t.leaves) announce(t.topic, p.key, "left");
//           for (auto& p : t.joins) announce(t.topic, p.key, "joined");
//         }
//       }
//     };
//     auto t = rollcall::start_tracker(system, rollcall::make_handler<lobby>(), options);
//
// Corresponds to `use Phoenix.Tracker`: `init/1`, `handle_diff/2`, `handle_info/2`, with
// the object as the state.
//
// Threads: all functions of a handler run in its shard, one at a time, but not always on
// the same thread. They may read the tracker, and then see the diff that they are called
// with; they may send messages. Blocking calls of rollcall return `would_deadlock` inside
// them. They should not block in any other way: their shard waits for them, and so may one
// worker of CAF's scheduler.
//
// Errors: an exception is caught and reported as `handler_failed` (tracker_event). No
// presence is lost, and later calls come as usual.
#pragma once

#include "rollcall/error.hpp"
#include "rollcall/options.hpp"
#include "rollcall/presence.hpp"
#include "rollcall/stats.hpp"

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>

namespace rollcall {

class tracker;
namespace actors {
class handler_host;
} // namespace actors
namespace sim {
class handlers;
} // namespace sim
namespace detail {
struct handler_check;
} // namespace detail

/// The result of `init`, in the forms that Phoenix.Tracker allows.
class init_result {
public:
  enum class kind { ok, ignore, stop };

  /// {:ok, state}
  static init_result ok() { return init_result{kind::ok}; }
  /// {:ok, state, timeout}: handle_info is called once with a timeout if no operation,
  /// query or message comes within that time.
  static init_result ok_with_timeout(millis timeout) {
    auto x = ok();
    x.timeout_ = timeout;
    return x;
  }
  /// {:ok, state, {:continue, term}}: `next` runs in the shard before any message. An
  /// exception is reported as `handler_failed`.
  static init_result ok_then(std::function<void()> next) {
    auto x = ok();
    x.next_ = std::move(next);
    return x;
  }
  /// :ignore. This shard is not started, and operations on its topics return `ignored`;
  /// the other shards run. If all shards of the pool are ignored, start_tracker returns
  /// `ignored`. spawn_shard returns it, too.
  static init_result ignore() { return init_result{kind::ignore}; }
  /// {:stop, reason}: nothing is started, and the start returns this error.
  static init_result stop(caf::error why) {
    init_result x{kind::stop};
    x.why_ = std::move(why);
    return x;
  }

  kind what() const noexcept { return what_; }
  const std::optional<millis>& timeout() const noexcept { return timeout_; }
  const std::function<void()>& next() const noexcept { return next_; }
  const caf::error& why() const noexcept { return why_; }

private:
  explicit init_result(kind x) : what_(x) {}

  kind what_;
  std::optional<millis> timeout_;
  std::function<void()> next_;
  caf::error why_;
};

/// The argument of handle_info: a message outside the interface of the shard, the content
/// of an `info_msg`, or the timeout that `init` asked for.
class info {
public:
  /// The timeout.
  info() = default;
  explicit info(caf::message content) : content_(std::move(content)) {}

  bool is_timeout() const noexcept { return !content_.has_value(); }
  /// Empty for a timeout.
  const caf::message& message() const;
  /// Returns the value if the message is exactly one T, else null.
  template <class T>
  const T* get_if() const {
    if (!content_ || !content_->match_elements<T>()) return nullptr;
    return &content_->get_as<T>(0);
  }

private:
  std::optional<caf::message> content_;
};

/// The shard that a handler belongs to.
struct handler_context {
  const rollcall::tracker* tracker = nullptr; ///< for reads, and for messages to its shards
  std::size_t shard = 0;
  std::string shard_name; ///< "lobby_shard0"
  std::string node_name;
  caf::actor_system* system = nullptr;
  caf::actor_addr self; ///< the shard: messages to it reach handle_info
};

class tracker_handler {
public:
  tracker_handler() = default;
  virtual ~tracker_handler();
  tracker_handler(const tracker_handler&) = delete;
  tracker_handler& operator=(const tracker_handler&) = delete;

  /// Called once, before the shard takes its first message; after a restart, on a new
  /// object. If it throws, the start fails with `init_failed`.
  virtual init_result init();
  /// Gets the joins and leaves of one operation, or of one or more frames of a node (of two
  /// incarnations, if one follows the other). Readers see them already.
  virtual void handle_diff(const diff&);
  virtual void handle_info(const info&);
  /// Return false if the handler needs neither `join::first` nor `leave::last`. That saves a
  /// search in the topic for each update and leave. Called once, after `init`.
  virtual bool wants_first_and_last() const;
  /// Gets the events of this shard, including `handler_failed` for exceptions of this handler,
  /// except those that it threw here while it handled such an event. `tracker::observe` gets the
  /// events of all shards. With four shards, a node that goes away causes four `replica_down`.
  virtual void handle_event(const tracker_event&);

  /// Set before `init`. Valid as long as the handler.
  const handler_context& context() const noexcept { return context_; }

private:
  friend class actors::handler_host;
  friend class sim::handlers;
  friend struct detail::handler_check;
  void bind(handler_context x) { context_ = std::move(x); }

  handler_context context_;
  mutable unsigned mistyped_callbacks_ = 0; ///< See `handler_check`.
};

/// Finds functions that have the name of a callback, but not its signature. C++ can tell that only
/// for one that is public and not overloaded. It is logged when the default runs in its place.
struct detail::handler_check {
  enum callback : std::uint8_t { on_init, on_diff, on_info, on_wants, on_event };

  template <class Signature, class Class>
  static void is_a(Signature Class::*);

  // A helper may have the name of a callback, so most must also take the callback's arguments.
  // clang-format off
  template <class H>
  static void mark(const tracker_handler& handler) {
    const auto mark_if = [&handler](callback which, bool is_wrong) {
      if (is_wrong) handler.mistyped_callbacks_ |= 1U << which;
    };
    mark_if(on_init, requires(H& h) { &H::init; h.init(); }
                     && !requires { is_a<init_result()>(&H::init); });
    mark_if(on_diff, requires { &H::handle_diff; }
                     && !requires { is_a<void(const diff&)>(&H::handle_diff); });
    mark_if(on_info, (requires(H& h, info& x) { &H::handle_info; h.handle_info(x); }
                      || requires(H& h, caf::message& x) { &H::handle_info; h.handle_info(x); })
                     && !requires { is_a<void(const info&)>(&H::handle_info); });
    mark_if(on_wants, requires { &H::wants_first_and_last; }
                      && !requires { is_a<bool() const>(&H::wants_first_and_last); });
    mark_if(on_event, requires(H& h, tracker_event& x) { &H::handle_event; h.handle_event(x); }
                      && !requires { is_a<void(const tracker_event&)>(&H::handle_event); });
  }
  // clang-format on

  static void log_if_marked(const tracker_handler&, callback, const char* signature);
};

/// Makes the handler of a shard, at its start and after each restart. Runs in the shard.
/// An empty factory, or one that returns null, gives a shard without a handler, which
/// then makes no diffs for it. If it throws, the start fails with `init_failed`.
using handler_factory = std::function<std::unique_ptr<tracker_handler>(std::size_t shard)>;

/// Returns a factory that makes a Handler from copies of these arguments for each shard.
template <class Handler, class... Args>
handler_factory make_handler(Args... args) {
  return [args...](std::size_t) -> std::unique_ptr<tracker_handler> {
    auto handler = std::make_unique<Handler>(args...);
    detail::handler_check::mark<Handler>(*handler);
    return handler;
  };
}

} // namespace rollcall
