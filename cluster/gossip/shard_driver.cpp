#include "cluster/gossip/shard_driver.hpp"

#include "cluster/gossip/diff_builder.hpp"

namespace rollcall::cluster {

void shard_driver::set_machine(gossip fresh) {
  machine_ = std::make_unique<gossip>(std::move(fresh));
  is_mid_step_ = false;
  progress_.restart();
  progress_.update(*machine_, {});
}

void shard_driver::start(shard_host& host) {
  host_ = &host;
  timers_ = {};
  will_proceed_ = false;
  is_running_ = true;
}

void shard_driver::shut_down(bool bye) {
  receive_all();
  bye ? run(say_bye{}) : run(op_flush{.is_last = true});
  stop();
}

actions shard_driver::step(const event& input) {
  host_->before_step(input);
  const auto at = host_->now();
  machine_->set_frozen_time(host_->frozen_time(), host_->grace_after_freeze());
  machine_->set_waiting_input(pacer_.waits_since());
  is_mid_step_ = true;
  auto did = machine_->step_unpublished(input, at);
  is_mid_step_ = false;
  host_->after_step(input, did, at);
  return did;
}

void shard_driver::run(const event& input) {
  if (is_running_) commit(step(input));
}

void shard_driver::commit(actions&& did, const meta* known) {
  unpublished_step only{std::move(did), known};
  commit({&only, 1});
}

void shard_driver::commit(std::span<unpublished_step> steps) {
  for (auto& [did, known] : steps) did.reports = actors::reports_by_node(std::move(did.reports));
  publish(steps);
}

/// Every change takes this path, in the order that the API promises: readers see it, the handler
/// gets it, the subscribers get it, and only then does the caller get its reply. No other step
/// takes place in between, since a handler can only send messages. So the reports stay valid.
void shard_driver::publish(std::span<unpublished_step> steps) {
  is_mid_step_ = true;
  machine_->publish();
  is_mid_step_ = false;
  progress_.update(*machine_, {}); // A dispatch of the handler must wait for these changes.
  host_->report(steps);
  for (auto& [did, known] : steps) {
    schedule(did);
    host_->carry_out(did);
    if (!did.visible.empty())
      for (const auto waiter : progress_.update(*machine_, did.visible))
        host_->wake(waiter, {wake_up::kind::receive});
    machine_->take_back(std::move(did));
  }
}

void shard_driver::schedule(const actions& did) {
  if (!did.wake_at)
    timers_.cancel(wake_up::kind::flush);
  else if (timers_.set(wake_up::kind::flush, *did.wake_at))
    host_->wake(number_, {wake_up::kind::flush, did.wake_at});
  if (did.more && !std::exchange(will_proceed_, true))
    host_->wake(number_, {wake_up::kind::proceed});
}

void shard_driver::on(wake_up due) {
  if (due.at && !timers_.accept(due.what, *due.at)) return;
  switch (due.what) {
  case wake_up::kind::proceed:
    will_proceed_ = false;
    return run(proceed{});
  case wake_up::kind::flush:
    return run(timer_due{});
  case wake_up::kind::receive:
    return receive();
  case wake_up::kind::push:
    return run(op_push{progress_.take_push_requests()});
  }
}

void shard_driver::heartbeat() {
  inbox_.hurry();
  receive(); // A peer whose frames wait is not silent.
  run(tick{host_->wall_us()});
}

void shard_driver::receive_all() {
  inbox_.hurry();
  if (is_running_) serve(pacer_.admit_all(host_->take_arrivals()));
}

void shard_driver::receive() {
  if (!is_running_) return;
  auto arrivals = host_->take_arrivals();
  if (!pacer_.empty() || host_->local_actors() > arrival_pacer::few_receivers)
    arrivals = pacer_.admit(
        std::move(arrivals), [this](auto topic) { return host_->local_receivers(topic); },
        inbox_.is_delivering());
  serve(std::move(arrivals));
}

void shard_driver::serve(std::list<arrival> arrivals) {
  inbox_.add(std::move(arrivals));
  const auto next = inbox_.serve(*this);
  if (next && timers_.set_no_later_than(wake_up::kind::receive, *next))
    host_->wake(number_, {wake_up::kind::receive, next});
  if (!pacer_.empty() && !inbox_.is_delivering()) host_->wake(number_, {wake_up::kind::receive});
  host_->on_inbox_served();
}

actions shard_driver::step_input(event input) {
  if (auto* next = std::get_if<frame_in>(&input)) {
    next->wall_us = host_->wall_us();
    host_->before_frame(*next);
  }
  auto did = step(input);
  did.reports = actors::reports_by_node(std::move(did.reports));
  return did;
}

/// A batch of frames may have several reports of one node, which must stay apart.
void shard_driver::commit_input(actions did) {
  unpublished_step only{std::move(did)};
  publish({&only, 1});
  host_->on_input_reported();
}

std::string shard_driver::stamp_for(std::span<const std::string> nodes) {
  auto departure = inbox_.order().depart(nodes);
  for (const auto shard : departure.must_push)
    shard == number_ ? on({wake_up::kind::push}) : host_->wake(shard, {wake_up::kind::push});
  return std::move(departure.stamp);
}

} // namespace rollcall::cluster
