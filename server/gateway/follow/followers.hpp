// The clients that follow joins and leaves as server-sent events. This class decides when each of
// them subscribes, what it is sent, when it gets the state again, and when its stream ends.
//
// A follower is in one of these phases:
//
//     queued  --its turn-->  subscribed  --any time-->  ending
//        ^                       |
//        +----it fell behind-----+
//
// A subscription copies a state of any size, so followers take turns. One that fell behind has no
// subscription and no backlog until it reads again. The backend never waits for a turn behind
// users, and one user cannot take the turns of the others.
//
// Pure: time is an argument, and all effects go through a `stream_port`.
// Thread-safety: the gateway's thread only.
#pragma once

#include "gateway/auth/token_expiry.hpp"
#include "gateway/basics/counters.hpp"
#include "gateway/basics/http_reply.hpp"
#include "gateway/basics/instant.hpp"
#include "gateway/follow/backlog.hpp"
#include "gateway/follow/request.hpp"

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace rollcall::gateway {

/// The connection of a follower, and its subscription. No function calls `followers` before it
/// returns.
class stream_port {
public:
  stream_port() = default;
  stream_port(const stream_port&) = delete;
  stream_port& operator=(const stream_port&) = delete;
  virtual ~stream_port() = default;

  /// Returns the number of shards that will report a state.
  virtual std::size_t subscribe(const followed_topics&) = 0;
  /// Nothing of the subscription is reported after this.
  virtual void unsubscribe() = 0;
  /// Sends the text, then calls `on_written`. `last`: it closes the connection instead.
  virtual void write(std::string text, bool last) = 0;
  /// Closes the connection at once.
  virtual void cut() = 0;
};

/// The streams of the backend and those of the users each have these limits for themselves.
struct follow_limits {
  /// Each stream has its own subscription, so a shard sends each diff up to this many times.
  std::size_t max_streams = 1024;
  /// One user must not be able to lock out the others.
  std::size_t max_streams_per_user = 128;
  /// The changes that may wait for one reader. A node that dies causes a burst in each shard, which
  /// a reader should get as leaves and not as a state. This is room for about 130,000 of them.
  std::size_t max_change_bytes = std::size_t{32} << 20;
  /// For all readers together, once for their changes and once for their states.
  std::size_t max_total_bytes = std::size_t{256} << 20;
  /// The size of a state is not known before it has been copied, so only a few are copied at once.
  std::size_t max_loading = 4;
  std::chrono::milliseconds send_timeout{30'000};
  /// Proxies close a silent connection, most of them after 60 s and some after 30 s.
  std::chrono::milliseconds keepalive{15'000};

  /// Returns the limits that follow from the options.
  static follow_limits of(const gateway_options&);
};

class followers {
public:
  using id = std::uint64_t;

  /// `on_departure` gets the subject of each stream that has ended.
  followers(const follow_limits& limits, counters& count,
            std::function<void(const std::string&)> on_departure = {})
      : limits_(limits), count_(count), on_departure_(std::move(on_departure)) {}

  const follow_limits& limits() const noexcept { return limits_; }
  bool empty() const noexcept { return all_.empty(); }

  /// Returns true if a stream has waited for its turn for longer than a few states take.
  bool is_congested(instant now) const noexcept;
  /// Returns the response that rejects the request, and counts it, if there is no room for it.
  std::optional<http_reply> check_room(const follow_request&);
  /// Starts a stream. `wall_time`: since 1970. Requires that `check_room` has returned nothing,
  /// that `stop` has not been called, and that the port lives until `on_closed`.
  /// `frozen_time` is what the steady clock is ahead of `now`.
  id open(follow_request, stream_port&, instant now, std::chrono::milliseconds wall_time,
          instant::duration frozen_time = {});

  // -- From the port. Calls for a follower that has been closed or cut are ignored.
  void on_state(id, std::uint32_t shard, event_text, instant now);
  void on_changes(id, event_text, instant now);
  /// The subscription has skipped changes.
  void on_gap(id, instant now);
  void on_refused(id, errc, instant now);
  void on_failure(id, std::string_view error, std::string_view message, instant now);
  void on_written(id, instant now);
  /// The connection is gone, and so is its subscription.
  void on_closed(id, instant now);

  // -- From the gateway.
  /// Checks the timeouts. Call it once a second. Complexity: linear in the number of followers.
  void tick(instant now, std::chrono::milliseconds wall_time, instant::duration frozen_time = {});
  /// Ends the streams whose token has this subject, unless they began after `before`.
  void disconnect(const std::string& subject, instant now, instant before = instant::max());
  /// Ends that user's streams of the topic. A stream of a prefix gets its state again, without the
  /// topic. Those of the backend stay, because a moderator of one topic may name any key.
  void remove(const std::string& topic, const std::string& subject, instant now,
              instant before = instant::max());
  /// Lets `update` set the banned topics of each stream, and ends the stream if it returns the end
  /// of a ban.
  /// A stream whose topics have changed gets its state again.
  void apply_bans(const std::function<std::optional<millis>(follow_request&)>& update, instant now);
  /// Applies one new ban to that user's streams. An empty topic stands for all. `end` returns when
  /// the bans end that close a stream. The cost does not depend on her other bans.
  void ban(const std::string& topic, const std::string& subject,
           const std::function<std::optional<millis>(const followed_topics&)>& end, instant now);
  /// Returns true if a stream of a user has this subject.
  bool has_user(const std::string& subject) const;
  /// Appends the subject of each stream.
  void collect_users(std::vector<std::string>& keys) const;
  /// Ends all streams.
  void stop(instant now);

private:
  /// A sum over streams and their backlogs.
  struct usage {
    std::size_t streams = 0, loading = 0, state_bytes = 0, change_bytes = 0;
  };
  struct follower;
  /// The streams of the backend, or those of the users.
  struct group {
    usage used;
    std::map<std::string, usage> users;
    std::deque<follower*> queued; ///< those that can take a state now, the oldest first
  };
  struct follower {
    id number = 0;
    follow_request request;
    stream_port* port = nullptr;
    usage* of_user = nullptr;
    std::unique_ptr<event_backlog> backlog{}; ///< exists while it is subscribed
    std::string farewell{};                   ///< the event `end`; not empty while it is ending
    std::string_view reset_reason = "start";  ///< for its next state
    bool owes_id = true;                      ///< the reader lacks `followed_topics::event_id`
    bool writing = false;
    instant wrote_at{};
    instant opened_at{}, queued_at{}, subscribed_at{};
    instant rests_until{}; ///< It does not ask for a turn before this time.
    token_expiry expiry{};
  };

  event_time wall_time_at(instant x) const {
    return std::chrono::floor<event_time>(x - wall_epoch_);
  }
  token_expiry::clocks clocks_at(instant x) const { return {x + frozen_time_, wall_time_at(x)}; }
  group& group_of(const follower& x) noexcept { return x.request.backend ? backend_ : users_; }
  bool is_within_share(const follower&) const noexcept;
  follower* find(id);
  /// Calls `change`, which may modify, create or drop the backlog, and keeps `used_` current.
  template <class F>
  void change_backlog(follower&, F change);
  void drop_subscription(follower&);
  void restart_after_ban(follower&, instant now);
  void start_over(follower&, instant now);
  void end_stream(follower&, std::string_view error, std::string_view message, instant now,
                  std::optional<millis> ban_end = {});
  void forget(follower&);
  void write(follower&, std::string text, instant now);
  void send_next(follower&, instant now);
  void shed_changes(group&, instant now);
  void give_turns(instant now);
  void give_turns(group&, instant now);

  const follow_limits limits_;
  counters& count_;
  const std::function<void(const std::string&)> on_departure_;
  std::map<id, follower> all_;
  group backend_, users_;
  instant wall_epoch_{}; ///< the start of 1970, by the last reading of the wall clock
  instant::duration frozen_time_{};
  id last_id_ = 0;
};

} // namespace rollcall::gateway
