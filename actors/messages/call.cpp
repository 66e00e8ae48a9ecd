#include "actors/messages/call.hpp"

#include "cluster/runtime/own_threads.hpp"

namespace rollcall::actors {

bool call_progress::begins() {
  const std::lock_guard guard{mutex_};
  running_ = !given_up_;
  return running_;
}

void call_progress::ends() {
  const std::lock_guard guard{mutex_};
  running_ = false;
}

bool call_progress::has_result() {
  const std::lock_guard guard{mutex_};
  return is_set_;
}

errc call_progress::wait(std::chrono::steady_clock::time_point deadline,
                         const std::function<errc()>& ended) {
  using namespace std::chrono_literals;
  cluster::own_threads::may_block(); // An `inspect` or a destructor may wait in one of our threads.
  if (auto* const simulation = cluster::simulator::current()) {
    auto why = errc::none;
    const auto is_over = [&] {
      if (!is_set_ && ended) why = ended();
      return is_set_ || why != errc::none;
    };
    given_up_ = !simulation->wait_until(is_over, deadline);
    return given_up_ ? errc::timed_out : why;
  }
  std::unique_lock lock{mutex_};
  for (;;) {
    const auto now = std::chrono::steady_clock::now();
    const auto last = running_ ? deadline + 1s : deadline;
    if (ready_.wait_until(lock, std::min(last, now + 20ms), [this] { return is_set_; }))
      return errc::none;
    if (const auto why = ended ? ended() : errc::none; why != errc::none) return why;
    if (now < last) continue;
    given_up_ = true;
    return errc::timed_out;
  }
}

void post(const caf::actor& receiver, std::function<void()> run, work_kind kind) {
  if (receiver) cluster::library_turn::note_call(caf::actor_cast<caf::abstract_actor*>(receiver));
  compat::anon_send(receiver, call_msg{std::move(run), kind});
}

expected<void> wait_for_start(start_gate& start, std::chrono::steady_clock::time_point deadline) {
  const auto result = std::make_shared<call_result<void>>();
  start.wait([result](const caf::error& failure) {
    result->set(failure ? expected<void>{failure} : expected<void>{});
  });
  return result->wait_until(deadline);
}

} // namespace rollcall::actors
