#include "gateway/shell/presence_feed.hpp"

#include "gateway/follow/followers.hpp"
#include "gateway/follow/topic_filter.hpp"

#include <boost/asio/post.hpp>

#include <atomic>
#include <cstddef>
#include <new>
#include <utility>
#include <vector>

namespace rollcall::gateway {

/// Carries events from the callbacks of the subscription to the gateway's thread.
struct presence_feed::channel : std::enable_shared_from_this<channel> {
  channel(std::shared_ptr<doorbell> to, const follow_limits& bounds, receivers targets,
          bool backend, std::set<std::string> without)
      : bell(std::move(to)),
        limits(bounds),
        receive(std::move(targets)),
        excluded(std::move(without)),
        all_waiting_bytes(backend ? backend_bytes : user_bytes) {}
  ~channel() { all_waiting_bytes -= waiting_bytes; }
  channel(const channel&) = delete;
  channel& operator=(const channel&) = delete;

  static event_time wall_time() {
    return std::chrono::floor<event_time>(std::chrono::system_clock::now().time_since_epoch());
  }

  /// Runs `f` in the gateway's thread, unless the feed has been destroyed by then.
  template <class F>
  void deliver(F f) {
    bell->post([self = shared_from_this(), f = std::move(f)]() mutable {
      if (self->open) f(*self);
    });
  }

  void send_state(std::uint32_t shard, const std::vector<presence>& all) {
    if (access != nullptr)
      return send_filtered(state_events_by_topic(all, wall_time(), excluded),
                           [this, shard](event_text x) {
                             if (open) receive.state(shard, std::move(x));
                           });
    deliver([shard, events = state_events(all, wall_time(), excluded)](channel& self) mutable {
      self.receive.state(shard, std::move(events));
    });
  }

  void send_changes(const diff& changes) {
    if (waiting_bytes > limits.max_change_bytes || all_waiting_bytes > limits.max_total_bytes)
      return send_gap();
    if (access != nullptr) return send_filtered_changes(changes);
    auto events = change_events(changes, wall_time(), excluded);
    waiting_bytes += events.bytes;
    all_waiting_bytes += events.bytes;
    deliver([events = std::move(events)](channel& self) mutable {
      self.waiting_bytes -= events.bytes;
      self.all_waiting_bytes -= events.bytes;
      self.receive.changes(std::move(events));
    });
  }

  void send_filtered_changes(const diff& changes) {
    auto all = change_events_by_topic(changes, wall_time(), excluded);
    std::size_t bytes = 0;
    for (const auto& x : all) bytes += x.text.bytes;
    waiting_bytes += bytes;
    all_waiting_bytes += bytes;
    send_filtered(std::move(all), [this, bytes](event_text x) {
      waiting_bytes -= bytes;
      all_waiting_bytes -= bytes;
      if (open) receive.changes(std::move(x));
    });
  }

  void send_filtered(std::vector<topic_events> all, topic_filter::receiver to) {
    deliver([all = std::move(all), time = wall_time(), to = std::move(to)](channel& self) mutable {
      if (self.filter.add(std::move(all), time, std::move(to))) return self.ask_and_release();
      self.receive.failed("limit_reached", "the prefix has too many topics: follow a longer one");
    });
  }

  /// Runs in the gateway's thread.
  void ask_and_release() {
    filter.release();
    if (!open || !asked.empty()) return;
    asked = filter.take_questions();
    if (asked.empty()) return;
    const auto decided = [weak = weak_from_this()](const http_access::verdicts& x) {
      const auto self = weak.lock();
      if (!self || !self->open) return;
      if (x.failure)
        return self->receive.failed("unavailable",
                                    "the application could not decide: connect again");
      for (const auto& topic : std::exchange(self->asked, {}))
        self->filter.decide(topic, !x.refused.contains(topic));
      self->ask_and_release();
    };
    access->check_topics(reader, asked, {}, decided, [weak = weak_from_this()] {
      const auto self = weak.lock();
      return self && self->open;
    });
  }

  void send_gap() {
    has_gap = true;
    deliver([](channel& self) { self.receive.gap(); });
  }

  /// After an exception, the stream would lack changes without knowing it.
  template <class F>
  void run_callback(F send) {
    if (!open || has_gap) return;
    try {
      send();
    } catch (const std::bad_alloc&) {
      send_gap();
    }
  }

  const std::shared_ptr<doorbell> bell;
  const follow_limits limits;
  const receivers receive;
  const std::set<std::string> excluded;
  http_access* access = nullptr; ///< null: the reader gets all topics
  grant reader;
  topic_filter filter;
  std::vector<std::string> asked; ///< the topics on which the application is deciding
  std::atomic<bool> open{true};
  std::atomic<std::size_t> waiting_bytes{0};
  static inline std::atomic<std::size_t> backend_bytes{0},
      user_bytes{0};                           ///< of all feeds of the process
  std::atomic<std::size_t>& all_waiting_bytes; ///< one of those
  bool has_gap = false;                        ///< used by the callbacks, which run one at a time
};

static std::set<std::string> omitted_topics(const followed_topics& x) {
  auto all = x.excluded;
  all.insert(x.banned.begin(), x.banned.end());
  return all;
}

presence_feed::presence_feed(core& c, const followed_topics& topics, bool backend,
                             const grant* reader, receivers receive)
    : core_(c),
      channel_(std::make_shared<channel>(c.bell, c.streams->limits(), std::move(receive), backend,
                                         omitted_topics(topics))),
      subscription_(std::make_shared<scoped_subscription>()) {
  if (reader != nullptr) {
    channel_->access = &c.access;
    channel_->reader = *reader;
  }
  selector wanted{topics.is_prefix ? selection::prefix : selection::topic, topics.text, true};
  boost::asio::post(c.blocking, [source = c.tracker, wanted = std::move(wanted), to = channel_,
                                 subscription = subscription_] {
    if (!to->open) return;
    subscription_callbacks callbacks;
    callbacks.state = [to](std::uint32_t shard, const std::vector<presence>& all) {
      to->run_callback([&] { to->send_state(shard, all); });
    };
    callbacks.diff = [to](std::uint32_t, const diff& changes) {
      to->run_callback([&] { to->send_changes(changes); });
    };
    if (auto started = source.subscribe(wanted, std::move(callbacks)))
      *subscription = scoped_subscription{std::move(*started)};
    else
      to->deliver([why = code_of(started.error())](channel& self) { self.receive.refused(why); });
  });
}

// Cancelling waits for a running callback. If the thread has stopped, its destructor cancels.
// NOLINTNEXTLINE(bugprone-exception-escape): std::bad_alloc only
presence_feed::~presence_feed() {
  channel_->open = false;
  boost::asio::post(core_.blocking, [subscription = std::move(subscription_)] {
    subscription->release().cancel();
  });
}

} // namespace rollcall::gateway
