#include "gateway/load/load_control.hpp"

#include <utility>

namespace rollcall::gateway {

void load_control::after_turn(instant::duration read_wait, instant now) {
  added_before_turn_ = added_;
  reads_behind_ = read_wait >= max_read_wait + (shedding_ ? overload_read_wait : millis{0});
  if (now - last_congested_ >= calm_time) shedding_ = false;
  if (read_wait >= max_read_wait || backlog() >= limit()) {
    last_congested_ = now;
    if (!congested_since_) congested_since_ = now;
    shedding_ = shedding_ || now - *congested_since_ >= burst_time;
  } else if (read_wait < max_read_wait / 2 && backlog() < limit() / 4) {
    congested_since_.reset();
  }
  if (!deferred_.empty() && backlog() < limit() / 2) schedule_service();
}

bool load_control::admits_client_event(source from, sender_usage& usage, std::size_t cost) {
  if (!shedding_) return true;
  usage.add(cost, env_.now());
  const double rate = usage.bytes_per_second();
  // The mean is taken over events, so it is near the usage of those who send most of them.
  auto& mean = from == source::channel ? mean_channel_usage_ : mean_relayed_usage_;
  mean += (rate - mean) / 64;
  // Shedding does not save the time to read an event. So even a gateway that cannot read all of
  // them delivers some in each turn.
  const bool has_time = !reads_behind_ || added_ - added_before_turn_ < limits_.forced_service;
  return (has_time && backlog() < limit()) || rate <= static_cast<double>(limits_.negligible_usage)
         || (rate < mean / 4 && backlog() < 2 * limit());
}

// -- work that can wait ----------------------------------------------------------------

bool load_control::has_room() const noexcept {
  if (service_began_)
    return backlog() < limit() / 2 || added_ - *service_began_ < limits_.forced_service;
  return deferred_.empty() && backlog() < limit() / 2;
}

bool load_control::admits_backend_event(const std::string& topic, std::size_t bytes, bool urgent) {
  if (!urgent && !full_polls_.empty() && full_polls_.delays(topic, env_.now())) return false;
  if (!has_room() || backend_bytes_ >= limits_.backend_per_turn) return false;
  schedule_service();
  backend_bytes_ += bytes;
  return true;
}

void load_control::defer(step x) {
  schedule_service();
  deferred_.push_back(std::move(x));
}

void load_control::schedule_service() {
  if (service_posted_) return;
  env_.post([this] {
    service_posted_ = false;
    serve();
  });
  service_posted_ = true;
}

void load_control::serve() {
  backend_bytes_ = 0;
  if (deferred_.empty()) return;
  const auto now = env_.now();
  const bool forced = backlog() >= limit() / 2;
  if (forced && (now < next_forced_service_ || backlog() >= 5 * limit())) return retry_service(now);
  const auto began = added_;
  service_began_ = began;
  try {
    const bool progressed = run_steps();
    service_began_.reset();
    if (forced)
      next_forced_service_ =
          now + retry_interval * static_cast<int>((added_ - began) / limits_.forced_service);
    if (deferred_.empty()) return;
    if (progressed && backlog() < limit() / 2) return schedule_service();
  } catch (...) { // out of memory: the steps must still be finished
    service_began_.reset();
    retry_service(now);
    throw;
  }
  retry_service(now);
}

bool load_control::run_steps() {
  const auto began = added_;
  bool progressed = false;
  for (auto turns = deferred_.size(); turns != 0 && has_room(); --turns) {
    const auto next = deferred_.begin();
    deferred_.splice(deferred_.end(), deferred_, next);
    backend_bytes_ = 0;
    const bool finished = !(*next)();
    if (finished) deferred_.erase(next);
    progressed = progressed || finished || backend_bytes_ != 0;
  }
  return progressed || added_ != began;
}

void load_control::retry_service(instant now) {
  service_timer_.set(std::max<instant>(next_forced_service_, now + retry_interval),
                     [this] { serve(); });
}

} // namespace rollcall::gateway
