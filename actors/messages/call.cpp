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
  if (given_up_) ready_.notify_one();
}

bool call_progress::has_result() {
  const std::lock_guard guard{mutex_};
  return is_set_;
}

bool call_progress::wait(std::chrono::steady_clock::time_point deadline) {
  cluster::own_threads::may_block(); // An `inspect` or a destructor may wait in one of our threads.
  const auto is_set = [this] { return is_set_; };
  if (auto* const simulation = cluster::simulator::current()) {
    given_up_ = !simulation->wait_until(is_set, deadline);
    return !given_up_;
  }
  std::unique_lock lock{mutex_};
  if (ready_.wait_until(lock, deadline, is_set)) return true;
  given_up_ = true;
  ready_.wait_for(lock, std::chrono::seconds{1}, [this] { return is_set_ || !running_; });
  return is_set_;
}

void post(const caf::actor& receiver, std::function<void()> run, work_kind kind) {
  if (receiver) cluster::library_turn::note_call(caf::actor_cast<caf::abstract_actor*>(receiver));
  compat::anon_send(receiver, call_msg{std::move(run), kind});
}

expected<void> wait_for_gate(start_gate& gate, std::chrono::steady_clock::time_point deadline) {
  const auto result = std::make_shared<call_result<void>>();
  gate.wait([result](const caf::error& failure) {
    result->set(failure ? expected<void>{failure} : expected<void>{});
  });
  return result->wait_until(deadline);
}

} // namespace rollcall::actors
