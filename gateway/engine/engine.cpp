#include "gateway/engine/engine.hpp"

#include "gateway/events/backend_queue.hpp"
#include "gateway/follow/followers.hpp"
#include "gateway/peers/lease_desk.hpp"
#include "gateway/peers/relay.hpp"
#include "gateway/rooms/rooms.hpp"
#include "gateway/sessions/session.hpp"
#include "gateway/transport/long_poll.hpp"

#include <utility>
#include <vector>

namespace rollcall::gateway {

engine::engine(gateway_options o, environment& outside, std::string gateway_name, instant now,
               const load_limits& sizes)
    : options(std::move(o)),
      capacity(sizes),
      env(outside),
      name(std::move(gateway_name)),
      started(now),
      timers([this](instant when) { env.wake_at(when); }),
      slow(capacity, options.max_waiting_bytes),
      updates(capacity.updates_in_flight),
      load(capacity, updates, env, timers),
      topics(std::make_unique<rooms>(*this)),
      others(std::make_unique<relay>(*this)),
      application_events(std::make_unique<backend_queue>(*this)),
      http_events(std::make_unique<backend_queue>(*this)),
      user_events(std::make_unique<backend_queue>(*this)),
      leases(std::make_unique<lease_desk>(*this)),
      polls(std::make_unique<long_polls>(*this)),
      streams(std::make_unique<followers>(follow_limits::of(options), count)) {}

engine::~engine() = default;

void engine::on_caught_up() {
  caught_up = true;
  topics->flush_all();
  leases->retry_all();
  streams->on_caught_up(env.now());
}

void engine::on_diff(const diff& changes) {
  topics->on_diff(changes);
  polls->joined(changes);
  if (lingering.empty()) return;
  // A reloaded page may have landed on another gateway. A join on this node has replaced its
  // predecessor already.
  for (const auto& one : changes)
    for (const auto& x : one.joins) {
      if (x.prev_ref || x.who.replica.name == env.presences().node_name()) continue;
      if (const auto former = lingering.replace({one.topic, x.key}))
        env.presences().untrack(former, one.topic, x.key);
    }
}

void engine::on_message(peer_message x) {
  if (others->on_message(x) || leases->on_message(x)) return;
  polls->forwarder().heard(std::move(x));
}

void engine::on_link_lost(const std::string& node) { polls->forwarder().link_lost(node); }

void engine::on_link_restored(const std::string& node) {
  polls->forwarder().link_back(node);
  others->resend_to(node);
}

void engine::retire(bool draining) {
  if (std::exchange(stopping, true)) return;
  for (auto* x : backend_queues()) x->flush();
  polls->stop();
  streams->stop(env.now());
  std::vector<std::shared_ptr<session>> all;
  all.reserve(sessions.size());
  for (const auto& [id, x] : sessions) all.push_back(x->shared_from_this());
  for (const auto& x : all) x->close(1012, "the gateway is stopping");
  while (!grace_timers_.empty()) end_lingering(grace_timers_.begin()->first);
  leases->hand_over(draining);
}

void engine::report_refusal(std::string_view code, const std::string& why) {
  constexpr std::size_t max_texts = 8;
  const auto now = env.now();
  if (now >= refusals_expire_) {
    refusals_.clear();
    refusals_expire_ = now + std::chrono::hours{24};
  }
  auto& logged = refusals_[std::string{code}];
  if (logged.size() < max_texts && logged.insert(why).second) warn("a client was refused: " + why);
}

void engine::report_overload(const char* what) {
  const auto now = env.now();
  const auto [last, first] = overloads_.try_emplace(what, now);
  if (now - std::exchange(last->second, now) > std::chrono::minutes{1} || first)
    warn(std::string{"the gateway is overloaded: "} + what);
}

void engine::warn(const std::string& text) const {
  // If this handler throws, there is nobody left to tell.
  if (options.warned) env.call_application([&] { options.warned(text); });
}

bool engine::call_handler(const char* handler, const std::function<void()>& call) {
  constexpr std::size_t max_texts = 64; // clients can provoke exceptions
  const auto thrown = env.call_application(call);
  if (!thrown) return true;
  const auto text =
      std::string{"`"} + handler + "` of the application threw an exception: " + *thrown;
  if (logged_exceptions_.size() < max_texts && logged_exceptions_.insert(text).second) warn(text);
  return false;
}

void engine::report_departure(member_id who, std::string_view reason) {
  if (options.departed && who != 0)
    call_handler("departed", [&] { options.departed(who, reason); });
}

void engine::linger(member_id who, const std::vector<lingering_members::place>& places) {
  lingering.add(who, places);
  grace_timers_.try_emplace(who, timers)
      .first->second.set(env.now() + options.leave_grace, [this, who] { end_lingering(who); });
}

bool engine::admits_backend_event(const std::string& topic, std::size_t bytes, bool urgent) {
  if (auto& full = polls->backpressure(); !urgent && !full.empty() && full.delays(topic, env.now()))
    return false;
  return load.admits_backend_event(bytes);
}

void engine::start_waiting_updates() {
  if (later_updates_.is_pending() || updates.size() == 0) return;
  if (!load.is_shedding() || load.has_room()) return start_next_updates();
  // Their diffs would only be merged with later ones. Replacing a waiting update costs far less.
  later_updates_.request();
}

void engine::start_next_updates() {
  while (auto next = updates.start_next())
    next->from->owner()->start_update(std::move(next->update));
}

void engine::watch_streams() {
  if (streams->empty() || stream_timer_.pending()) return;
  stream_timer_.set(env.now() + std::chrono::seconds{1}, [this] {
    watch_streams(); // first, in case `tick` runs out of memory
    streams->tick(env.now());
  });
}

void engine::end_lingering(member_id who) {
  grace_timers_.erase(who);
  for (const auto& [topic, key] : lingering.remove(who)) topics->release(topic);
  env.presences().end_member(who);
}

} // namespace rollcall::gateway
