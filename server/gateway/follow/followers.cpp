#include "gateway/follow/followers.hpp"

#include "gateway/basics/ban_list.hpp"

#include <algorithm>
#include <utility>

namespace rollcall::gateway {

namespace {

/// A shard that does not report must not hold a turn forever. Millions of presences take seconds.
constexpr std::chrono::seconds max_loading_time{60};

/// The unread states of one user take no more than this part of the memory for states.
constexpr std::size_t state_shares = 16;
/// Long enough for the states of a thousand streams that reconnect together.
constexpr std::chrono::seconds long_wait_for_turn{10};

/// A subscription copies all banned topics and a state, so a burst of bans shares one.
constexpr std::chrono::seconds rest_between_bans{1};

constexpr std::string_view disconnected_error = "disconnected";

std::string follower_user(const follow_request& x) {
  return x.subject ? "user " + *x.subject : "address " + x.address;
}

void add_id_to_first_event(std::string& events, std::string_view id) {
  events.insert(events.find("\n\n"), std::string{"\nid: "}.append(id));
}

} // namespace

follow_limits follow_limits::of(const gateway_options& options) {
  constexpr std::size_t times_a_client = 32; // gives the default of `max_change_bytes`
  follow_limits result;
  result.max_change_bytes =
      std::min(options.max_waiting_bytes, result.max_total_bytes / times_a_client) * times_a_client;
  result.send_timeout = options.send_timeout;
  return result;
}

// -- followers come and go ---------------------------------------------------------------

std::optional<http_reply> followers::check_room(const follow_request& request) {
  const auto& peers = request.backend ? backend_ : users_;
  if (const auto user = peers.users.find(follower_user(request));
      user != peers.users.end() && user->second.streams >= limits_.max_streams_per_user) {
    ++count_.refused_requests;
    return error_reply(429, "limit_reached",
                       "a user may have at most " + std::to_string(limits_.max_streams_per_user)
                           + " streams on a gateway: follow a prefix instead of many topics");
  }
  if (peers.used.streams >= limits_.max_streams) {
    ++count_.refused_requests;
    return error_reply(503, "limit_reached",
                       "a gateway serves at most " + std::to_string(limits_.max_streams)
                           + " streams: follow a prefix instead of many topics, or add gateways");
  }
  return std::nullopt;
}

followers::id followers::open(follow_request request, stream_port& port, instant now,
                              std::chrono::milliseconds wall_time, instant::duration frozen_time) {
  frozen_time_ = frozen_time;
  wall_epoch_ = now - wall_time;
  const auto number = ++last_id_;
  auto& peers = request.backend ? backend_ : users_;
  auto& user = peers.users[follower_user(request)];
  auto& x = all_.emplace(number, follower{number, std::move(request), &port, &user}).first->second;
  x.opened_at = now;
  x.expiry = {x.request.expires, clocks_at(now)};
  ++user.streams;
  ++peers.used.streams;
  count_.streams = all_.size();
  write(x, std::string{retry_field}, now);
  return number;
}

void followers::on_closed(id number, instant now) {
  if (auto* x = find(number)) forget(*x);
  give_turns(now);
}

void followers::disconnect(const std::string& subject, instant now, instant before) {
  for (auto& [number, x] : all_) {
    if (x.request.subject != subject || x.opened_at > before || !x.farewell.empty()) continue;
    ++count_.disconnected;
    end_stream(x, disconnected_error, "the backend has disconnected this user", now);
  }
  give_turns(now);
}

void followers::remove(const std::string& topic, const std::string& subject, instant now,
                       instant before) {
  for (auto& [number, x] : all_) {
    if (x.request.subject != subject || x.opened_at > before || x.request.backend
        || !x.request.topics.includes(topic) || !x.farewell.empty())
      continue;
    if (!x.request.topics.exclude(topic)) {
      end_stream(x, disconnected_error, "the backend has removed this user from " + topic, now);
      continue;
    }
    x.reset_reason = "removed";
    x.owes_id = true;
    drop_subscription(x);
    send_next(x, now);
  }
  give_turns(now);
}

void followers::apply_bans(const std::function<std::optional<millis>(follow_request&)>& update,
                           instant now) {
  for (auto& [number, x] : all_) {
    const auto before = x.request.topics.banned;
    if (const auto end = update(x.request))
      end_stream(x, ban_list::reason, ban_list::message, now, end);
    if (!x.farewell.empty() || x.request.topics.banned == before) continue;
    restart_after_ban(x, now);
  }
  give_turns(now);
}

void followers::ban(const std::string& topic, const std::string& subject,
                    const std::function<std::optional<millis>(const followed_topics&)>& end,
                    instant now) {
  for (auto& [number, x] : all_) {
    if (x.request.subject != subject || !x.request.obeys_bans() || !x.farewell.empty()) continue;
    auto& topics = x.request.topics;
    if (topics.is_ended_by_ban(topic))
      end_stream(x, ban_list::reason, ban_list::message, now, end(topics));
    else if (topics.includes(topic) && topics.banned.insert(topic).second)
      restart_after_ban(x, now);
  }
  give_turns(now);
}

void followers::restart_after_ban(follower& x, instant now) {
  if (std::exchange(x.reset_reason, ban_list::reason) == ban_list::reason)
    x.rests_until = x.subscribed_at + rest_between_bans;
  drop_subscription(x);
  send_next(x, now);
}

bool followers::has_user(const std::string& subject) const {
  const auto user = follower_user({.topics = {}, .subject = subject});
  return users_.users.contains(user) || backend_.users.contains(user);
}

void followers::collect_users(std::vector<std::string>& keys) const {
  for (const auto& [number, x] : all_)
    if (x.request.subject) keys.push_back(*x.request.subject);
}

void followers::stop(instant now) {
  for (auto& [number, x] : all_)
    end_stream(x, "shutting_down", "the gateway is stopping: connect again", now);
}

followers::follower* followers::find(id number) {
  const auto found = all_.find(number);
  return found == all_.end() ? nullptr : &found->second;
}

void followers::end_stream(follower& x, std::string_view error, std::string_view message,
                           instant now, std::optional<millis> ban_end) {
  if (!x.farewell.empty()) return;
  x.farewell = end_event(error, message, wall_time_at(now), ban_end);
  if (error == disconnected_error && !x.request.backend)
    add_id_to_first_event(x.farewell, removed_event_id);
  drop_subscription(x);
  if (!x.writing) write(x, x.farewell, now);
}

void followers::forget(follower& x) {
  if (on_departure_ && x.request.subject) on_departure_(*x.request.subject);
  change_backlog(x, [&] { x.backlog.reset(); });
  auto& peers = group_of(x);
  std::erase(peers.queued, &x);
  --peers.used.streams;
  if (--x.of_user->streams == 0) peers.users.erase(follower_user(x.request));
  const auto number = x.number;
  all_.erase(number);
  count_.streams = all_.size();
}

// -- subscriptions -----------------------------------------------------------------------

template <class F>
void followers::change_backlog(follower& x, F change) {
  const auto usage_now = [&x] {
    if (!x.backlog) return usage{};
    return usage{1, x.backlog->loading() ? 1U : 0U, x.backlog->state_bytes(),
                 x.backlog->change_bytes()};
  };
  const auto before = usage_now();
  change();
  const auto after = usage_now();
  for (auto* sum : {&group_of(x).used, x.of_user}) {
    sum->loading = sum->loading - before.loading + after.loading;
    sum->state_bytes = sum->state_bytes - before.state_bytes + after.state_bytes;
    sum->change_bytes = sum->change_bytes - before.change_bytes + after.change_bytes;
  }
}

bool followers::is_within_share(const follower& x) const noexcept {
  return x.request.backend
         || (x.of_user->loading == 0
             && x.of_user->state_bytes < limits_.max_total_bytes / state_shares);
}

bool followers::is_congested(instant now) const noexcept {
  const auto waits = [&](const follower* x) { return now - x->queued_at > long_wait_for_turn; };
  return std::ranges::any_of(backend_.queued, waits) || std::ranges::any_of(users_.queued, waits);
}

void followers::give_turns(instant now) {
  give_turns(backend_, now);
  give_turns(users_, now);
}

void followers::give_turns(group& to, instant now) {
  while (to.used.loading < limits_.max_loading && to.used.state_bytes < limits_.max_total_bytes) {
    const auto next = std::find_if(to.queued.begin(), to.queued.end(),
                                   [this](const follower* x) { return is_within_share(*x); });
    if (next == to.queued.end()) return;
    auto& x = **next;
    to.queued.erase(next);
    x.subscribed_at = now;
    const auto shards = x.port->subscribe(x.request.topics);
    change_backlog(x, [&] { x.backlog = std::make_unique<event_backlog>(shards, x.reset_reason); });
  }
}

void followers::drop_subscription(follower& x) {
  std::erase(group_of(x).queued, &x);
  if (!x.backlog) return;
  x.port->unsubscribe();
  change_backlog(x, [&] { x.backlog.reset(); });
}

void followers::start_over(follower& x, instant now) {
  ++count_.stream_resets;
  x.reset_reason = "behind";
  drop_subscription(x);
  send_next(x, now);
}

void followers::on_state(id number, std::uint32_t shard, event_text state, instant now) {
  auto* x = find(number);
  if (x == nullptr || !x->backlog) return;
  bool fits = false;
  change_backlog(*x, [&] { fits = x->backlog->add_state(shard, std::move(state)); });
  if (fits)
    send_next(*x, now);
  else
    start_over(*x, now);
  give_turns(now);
}

void followers::on_changes(id number, event_text changes, instant now) {
  auto* x = find(number);
  if (x == nullptr || !x->backlog) return;
  // The check comes first, so that one large diff does not count against a reader that keeps up.
  if (x->backlog->overflows(limits_.max_change_bytes)) return on_gap(number, now);
  change_backlog(*x, [&] { x->backlog->add_changes(std::move(changes)); });
  send_next(*x, now);
  shed_changes(group_of(*x), now);
  give_turns(now);
}

/// Of the user who holds the most, the reader that is farthest behind gives way.
void followers::shed_changes(group& of, instant now) {
  const auto waiting = [&](const follower& x) -> std::pair<std::size_t, std::size_t> {
    if (!x.backlog || &group_of(x) != &of) return {};
    return {x.of_user->change_bytes, x.backlog->change_bytes()};
  };
  while (of.used.change_bytes > limits_.max_total_bytes) {
    const auto slowest =
        std::max_element(all_.begin(), all_.end(), [&](const auto& a, const auto& b) {
          return waiting(a.second) < waiting(b.second);
        });
    start_over(slowest->second, now);
  }
}

void followers::on_gap(id number, instant now) {
  if (auto* x = find(number); x != nullptr && x->backlog) start_over(*x, now);
  give_turns(now);
}

void followers::on_refused(id number, errc why, instant now) {
  auto* x = find(number);
  if (x == nullptr || !x->backlog) return;
  if (why == errc::limit_reached)
    end_stream(*x, "limit_reached",
               "the tracker has too many subscriptions: raise max_subscriptions, or add gateways",
               now);
  else if (why == errc::bad_topic)
    end_stream(*x, "bad_topic", "the topic is longer than max_topic_bytes: use a shorter one", now);
  else
    end_stream(*x, "unavailable", "the tracker does not respond: connect again", now);
  give_turns(now);
}

void followers::on_failure(id number, std::string_view error, std::string_view message,
                           instant now) {
  if (auto* x = find(number)) end_stream(*x, error, message, now);
  give_turns(now);
}

// -- writing -----------------------------------------------------------------------------

void followers::write(follower& x, std::string text, instant now) {
  x.writing = true;
  x.wrote_at = now;
  x.port->write(std::move(text), !x.farewell.empty());
}

void followers::send_next(follower& x, instant now) {
  if (x.expiry.has_passed(clocks_at(now)) && x.farewell.empty()) {
    ++count_.closed_expired;
    end_stream(x, "unauthorized", "the token has expired: connect again with a new one", now);
  }
  if (x.writing) return;
  if (!x.farewell.empty()) return write(x, x.farewell, now);
  std::string events;
  if (x.backlog) {
    change_backlog(x, [&] { events = x.backlog->take(); });
    if (!events.empty() && std::exchange(x.owes_id, false) && !x.request.topics.excluded.empty())
      add_id_to_first_event(events, x.request.topics.event_id());
  } else if (auto& queued = group_of(x).queued;
             now >= x.rests_until && !std::ranges::contains(queued, &x)) {
    queued.push_back(&x);
    x.queued_at = now;
  }
  if (!events.empty())
    write(x, std::move(events), now);
  else if (now - x.wrote_at >= limits_.keepalive)
    write(x, keepalive_event(wall_time_at(now)), now);
}

void followers::on_written(id number, instant now) {
  auto* x = find(number);
  if (x == nullptr) return;
  x->writing = false;
  send_next(*x, now);
  give_turns(now);
}

void followers::tick(instant now, std::chrono::milliseconds wall_time,
                     instant::duration frozen_time) {
  frozen_time_ = frozen_time;
  const auto frozen = wall_epoch_ - (now - wall_time);
  wall_epoch_ -= frozen;
  const auto lacks_memory = [this](const group& x) {
    return !x.queued.empty() && x.used.state_bytes >= limits_.max_total_bytes;
  };
  const bool backend_waits = lacks_memory(backend_), users_wait = lacks_memory(users_);
  for (auto next = all_.begin(); next != all_.end();) {
    auto& x = (next++)->second;
    // The reader awaits its keepalive by real time.
    if (!x.writing && frozen > instant::duration{0}) x.wrote_at -= frozen;
    if (x.writing && now - x.wrote_at > limits_.send_timeout) {
      ++count_.closed_slow;
      drop_subscription(x);
      x.port->cut();
      forget(x);
      continue;
    }
    const bool others_wait = x.request.backend ? backend_waits : users_wait;
    const auto age = now - x.subscribed_at;
    if (x.backlog && x.backlog->loading() && age > max_loading_time) {
      end_stream(x, "unavailable", "the tracker does not respond: connect again", now);
    } else if (others_wait && x.backlog && x.backlog->state_bytes() != 0
               && age > limits_.send_timeout) {
      ++count_.closed_slow;
      end_stream(x, "too_slow",
                 "the state was not read within --send-timeout, and other streams need the memory "
                 "that it occupies: read faster, or follow fewer topics",
                 now);
    }
    send_next(x, now);
  }
  give_turns(now);
}

} // namespace rollcall::gateway
