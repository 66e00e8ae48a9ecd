#include "gateway/rooms/event_fanout.hpp"

#include "gateway/channels/realtime.hpp"

#include <utility>

namespace rollcall::gateway {

namespace {

/// A notice costs as much as an event, so one notice reports all losses of this time.
constexpr millis lost_event_delay{200};

} // namespace

void event_fanout::send_event(const shared_text& frame, std::uint64_t order,
                              const recipient* except) {
  const outgoing event{{}, frame, false, opcode::text, this};
  if (std::exchange(owes_notices_, false))
    for (auto& x : listeners_) report_missed_events(x);
  const auto& table = listeners_;
  const auto& sessions = table.sessions();
  for (std::size_t i = 0; i < sessions.size(); ++i) {
    table.prefetch_after(i);
    auto* const who = sessions[i];
    if (who == except) continue;
    if (who->takes_event()) {
      who->note_event(order);
      who->send(event);
      continue;
    }
    ++context_.count.broadcasts_dropped;
    owes_notices_ = true;
    if (listeners_[i].missed.count++ == 0) who->left_behind(topic_);
  }
}

void event_fanout::send_held_events(recipient& who, const held_events::entry& owed) {
  auto& x = *listeners_.find(who);
  x.since = owed.since;
  for (const auto& [frame, order] : owed.events) {
    // A backend's events keep their order across channels, so those that were overtaken are missed.
    if (who.is_past(order) || !who.takes_event()) {
      ++x.missed.count;
      ++context_.count.broadcasts_dropped;
      continue;
    }
    report_missed_events(x);
    who.note_event(order);
    who.send({{}, frame, false, opcode::text, this});
  }
  x.missed.gap = owed.gap;
  x.missed.count += owed.missed;
  context_.count.broadcasts_dropped += owed.missed;
  report_missed_events(x);
}

void event_fanout::report_lost_event() {
  ++lost_events_;
  if (lost_timer_.pending()) return;
  lost_timer_.set(context_.env.now() + lost_event_delay, [this] {
    for (auto& x : listeners_) {
      x.missed.count += lost_events_;
      report_missed_events(x);
    }
    lost_events_ = 0;
  });
}

void event_fanout::report_gap(instant until) {
  for (auto& x : listeners_) {
    x.missed.gap = x.missed.gap || x.since <= until;
    report_missed_events(x);
  }
}

void event_fanout::report_missed_events(room_listener& x) {
  if (x.missed.count == 0 && !x.missed.gap) return;
  if (!x.who->takes_event()) {
    owes_notices_ = true;
    return x.who->left_behind(topic_);
  }
  ++context_.count.missed_notices;
  const auto count = x.missed.gap ? std::nullopt : std::optional{x.missed.count};
  x.missed = {};
  x.who->send(
      {x.head + missed_events_tail(topic_, count, x.realtime), nullptr, false, opcode::text, this});
}

} // namespace rollcall::gateway
