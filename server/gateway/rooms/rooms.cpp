#include "gateway/rooms/rooms.hpp"

#include "gateway/rooms/room.hpp"

#include <new>
#include <utility>

namespace rollcall::gateway {

room* rooms::find(const std::string& topic) const {
  const auto found = rooms_.find(topic);
  return found == rooms_.end() ? nullptr : found->second.get();
}

room& rooms::open(const std::string& topic) {
  if (auto* x = find(topic)) return *x;
  auto& x = *rooms_.emplace(topic, std::make_shared<room>(context_, load_, topic)).first->second;
  context_.count.rooms = rooms_.size();
  x.subscribe();
  return x;
}

void rooms::close_if_unused(const std::string& topic) {
  const auto found = rooms_.find(topic);
  if (found == rooms_.end() || found->second->listeners() != 0 || holds_.contains(topic)) return;
  found->second->unsubscribe();
  rooms_.erase(found);
  context_.count.rooms = rooms_.size();
}

void rooms::listen(recipient& who, const start_listening& how, bool repeat_state) {
  auto& x = open(how.topic);
  x.add_listener(who, how, repeat_state);
  if (const auto owed = held_.end(how.topic, who.id())) x.events().send_held_events(who, *owed);
}

bool rooms::unlisten(const recipient& who, const std::string& topic) {
  auto* x = find(topic);
  const bool got_diff = x != nullptr && x->remove_listener(who);
  close_if_unused(topic);
  return got_diff;
}

void rooms::show_presences(const recipient& who, const std::string& topic) {
  if (auto* x = find(topic)) x->show_presences(who);
}

void rooms::on_drained(const recipient& who, const std::string& topic, bool has_turn) {
  if (auto* x = find(topic)) x->on_drained(who, has_turn);
}

void rooms::read_list(const recipient& who, const std::string& topic, list_reader read) {
  if (auto* x = find(topic))
    x->read_list(who, std::move(read));
  else
    read(nullptr);
}

void rooms::keep_events(transport& to, const std::string& topic) {
  if (auto* x = find(topic)) to.keep_events(&x->events());
}

void rooms::retain(const std::string& topic) {
  open(topic);
  ++holds_[topic];
}

void rooms::release(const std::string& topic) {
  if (const auto found = holds_.find(topic); found != holds_.end() && --found->second == 0)
    holds_.erase(found);
  close_if_unused(topic);
}

std::size_t rooms::listeners(const std::string& topic) const {
  const auto* x = find(topic);
  return x == nullptr ? 0 : x->listeners();
}

bool rooms::admits(load_control::source from, sender_usage& usage, std::size_t cost) {
  if (load_.admits_client_event(from, usage, cost)) return true;
  ++context_.count.events_shed;
  context_.report_overload("clients send more events than it can deliver, so events from the "
                           "busiest senders are dropped: add gateways, or lower --update-rate");
  return false;
}

bool rooms::admits_event(const std::string& topic, std::size_t bytes, sender_usage& usage) {
  return !load_.is_shedding()
         || admits(load_control::source::channel, usage, bytes * listeners(topic));
}

void rooms::send_relayed_event(const std::string& topic, std::string_view tail) {
  auto* x = find(topic);
  if (x == nullptr
      || admits(load_control::source::other_gateway, x->events().relayed_usage(),
                tail.size() * x->listeners()))
    send_event(topic, tail);
  else
    report_lost_event(topic);
}

void rooms::deliver(const std::string& topic, std::string_view tail, std::uint64_t order,
                    const recipient* except) {
  auto* x = find(topic);
  if (x == nullptr && !held_.wants(topic)) return;
  constexpr std::string_view head = "[null,null,";
  try {
    auto frame = std::make_shared<std::string>();
    frame->reserve(head.size() + tail.size());
    frame->append(head).append(tail);
    held_.add(topic, frame, order);
    if (x != nullptr) x->events().send_event(std::move(frame), order, except);
  } catch (const std::bad_alloc&) { // Some listeners may have the event, so it cannot be repeated.
    ++context_.count.broadcasts_dropped;
    report_lost_event(topic);
  }
}

void rooms::report_lost_event(const std::string& topic) {
  held_.add(topic, nullptr);
  if (auto* x = find(topic)) x->events().report_lost_event();
}

void rooms::report_gap(instant until) {
  held_.report_gap(until);
  for (const auto& [topic, x] : rooms_) x->events().report_gap(until);
}

void rooms::on_state(const std::string& topic, std::uint64_t subscription,
                     std::vector<presence> all) {
  if (auto* x = find(topic); x != nullptr && x->has_subscription(subscription))
    x->on_state(std::move(all));
}

void rooms::on_diff(const diff& changes) {
  for (const auto& one : changes)
    if (auto* x = find(one.topic)) x->on_diff(one);
}

void rooms::on_refused(const std::string& topic, std::uint64_t subscription,
                       const tracker_answer& why) {
  const auto* x = find(topic);
  if (x == nullptr || !x->has_subscription(subscription)) return;
  const std::string message =
      why.code == errc::limit_reached
          ? "the tracker has too many subscriptions: raise max_subscriptions, or add gateways"
          : "the tracker cannot deliver the presences of this topic now: join again";
  context_.report_refusal("subscription", message);
  for (auto* who : x->sessions()) {
    ++context_.count.refused_subscriptions;
    who->fail_channel(topic, why.error, message);
  }
  if (auto* held = find(topic)) held->unsubscribe();
  rooms_.erase(topic); // even if presences linger in it: the next listener must subscribe anew
  context_.count.rooms = rooms_.size();
}

void rooms::flush_all() {
  for (const auto& [topic, x] : rooms_) x->schedule();
}

} // namespace rollcall::gateway
