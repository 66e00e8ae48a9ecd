#include "actors/subscriptions/subscriber_feed.hpp"

#include "actors/subscriptions/selected_state.hpp"
#include "base/free_memory.hpp"
#include "cluster/runtime/library_turn.hpp"

#include <algorithm>
#include <utility>

namespace rollcall::actors {

subscriber_feed::subscriber_feed(caf::local_actor& self, std::uint32_t shard, const limits& limits,
                                 subscription_table& subscriptions, long_copies& copies,
                                 std::function<void()> on_acks)
    : sender_(self),
      shard_(shard),
      limits_(limits),
      subscriptions_(subscriptions),
      copies_(copies),
      on_acks_(std::move(on_acks)) {}

void subscriber_feed::open(const crdt::presence_table& table) {
  table_ = &table;
  for (const auto id : subscriptions_.ids()) {
    auto& to = *subscriptions_.find(id);
    if (to.is_follower()) {
      to.held.reset(); // The calls before it have ended with the previous incarnation.
      continue;
    }
    to.credit = {};
    to.later.clear();
    if (to.held) to.held->clear();
    send_state(to);
  }
}

bool subscriber_feed::add(subscriber fresh) {
  if (fresh.is_follower()) return subscriptions_.add(std::move(fresh));
  const auto id = fresh.id;
  fresh.held.emplace();
  if (!subscriptions_.add(std::move(fresh))) return false;
  send_state(*subscriptions_.find(id));
  return true;
}

bool subscriber_feed::settle(std::uint64_t subscription) {
  auto* to = subscriptions_.find(subscription);
  if (to == nullptr) return true;
  std::unique_lock lock{to->claim->confirming};
  const auto state = to->claim->state.load();
  lock.unlock();
  if (state == subscription_claim::status::confirmed && to->held && !to->is_follower()) {
    if (const auto receiver = cluster::held_actor::of(to->who))
      for (auto& [number, message] : *to->held) sender_.send(receiver, number, std::move(message));
    to->held.reset();
  }
  return state != subscription_claim::status::cancelled;
}

void subscriber_feed::remove(std::uint64_t subscription) {
  // The copy for a group of followers has the key of its first member, and outlasts that one.
  const auto* who = subscriptions_.find(subscription);
  if (who != nullptr && !who->is_follower()) copies_.abandon(subscription);
  subscriptions_.remove(subscription);
}

// -- diffs ----------------------------------------------------------------------------

bool subscriber_feed::wants(const crdt::changes& changes) const {
  if (table_ == nullptr || subscriptions_.empty()) return false;
  return std::any_of(changes.begin(), changes.end(), [this](const crdt::change& change) {
    return subscriptions_.wanted(table_->view(change.what).topic());
  });
}

void subscriber_feed::send_diff(const shared_diff& all, millis now,
                                const subscription_table::follower_sink& to_followers) {
  begin_sending(now);
  // Many subscribers in a row usually get the same part, which is measured once.
  shared_diff measured;
  std::size_t bytes = 0;
  const auto deliver = [&](subscriber& to, const shared_diff& part) {
    if (part != measured) {
      measured = part;
      bytes = memory_of(*part);
    }
    offer(to, part, bytes);
  };
  subscriptions_.route(all, deliver, to_followers);
}

void subscriber_feed::begin_sending(millis now) {
  now_ = now;
  return_credit(now);
}

bool subscriber_feed::offer(subscriber& to, const shared_diff& changes, std::size_t bytes) {
  if (to.credit.messages() != 0) await_acks();
  switch (to.credit.offer(bytes, {limits_.subscriber_credit, limits_.subscriber_credit_bytes})) {
  case subscriber_credit::verdict::send:
    backlog_.diffs = std::max(backlog_.diffs, to.credit.messages());
    send_anyway(to, changes, bytes);
    return true;
  case subscriber_credit::verdict::keep:
    to.later.push_back(changes);
    break;
  case subscriber_credit::verdict::give_up:
    free_elements(to.later);
    break;
  case subscriber_credit::verdict::skip:
    break;
  }
  return false;
}

void subscriber_feed::send_anyway(subscriber& to, const shared_diff& changes, std::size_t bytes) {
  send(to, bytes, diff_msg{to.claim->id, shard_, changes});
}

void subscriber_feed::send_rest(subscriber& to, const shared_diff& changes) {
  send(to, std::nullopt, diff_msg{to.claim->id, shard_, changes});
}

// -- states ---------------------------------------------------------------------------

void subscriber_feed::resync(std::uint64_t subscription) {
  auto* to = subscriptions_.find(subscription);
  if (to == nullptr) return;
  ++resyncs_;
  send_state(*to);
}

void subscriber_feed::send_state(subscriber& to) {
  if (!cluster::held_actor::of(to.who)) return; // The shard will hear of its exit.
  const auto lists = lists_for(to.what, to.text, *table_);
  if (size_of(lists) > limits_.batch) {
    // A first state shows the moment of subscribing. A subscriber that is behind misses diffs
    // anyway, so its snapshot is taken when the copy has its turn.
    long_copies::source source = [this, &to] { return begin_copy(to); };
    if (!to.credit.behind()) source = [snapshot = source()] { return snapshot; };
    return copies_.add(std::move(source), to.id,
                       [this, id = to.id](expected<std::vector<presence>> copy) {
                         if (copy) finish_state(id, std::move(*copy));
                       });
  }
  to.credit.caught_up();
  if (!to.held) to.claim->resyncs.add(shard_);
  to.unlisted = unlisted_for(to.what, to.text, *table_);
  send_presences(to, copy_of(lists));
}

void subscriber_feed::send_presences(subscriber& to, std::vector<presence> listed) {
  auto state = with_unlisted(std::move(listed), std::exchange(to.unlisted, {}));
  send(to, 0, state_msg{to.claim->id, shard_, std::move(state)});
}

std::vector<presence_list> subscriber_feed::begin_copy(subscriber& to) {
  auto lists = lists_for(to.what, to.text, *table_);
  to.unlisted = unlisted_for(to.what, to.text, *table_);
  const auto total = size_of(lists);
  to.credit.caught_up();
  if (!to.held) to.claim->resyncs.add(shard_);
  to.credit.copying({std::max(total, limits_.subscriber_credit),
                     std::max(total * sizeof(presence), limits_.subscriber_credit_bytes)});
  return lists;
}

// The copy shows the moment at which it was started, and the diffs since then follow it. If these
// have outgrown the state, they were discarded, and the acknowledgement causes a resync.
void subscriber_feed::finish_state(std::uint64_t subscription, std::vector<presence> presences) {
  auto* to = subscriptions_.find(subscription);
  if (to == nullptr) return;
  const auto later = std::exchange(to->later, {});
  to->credit.copied();
  send_presences(*to, std::move(presences));
  for (const auto& changes : later) offer(*to, changes, memory_of(*changes));
}

// -- credit ---------------------------------------------------------------------------

template <class Message>
void subscriber_feed::send(subscriber& to, std::optional<std::size_t> bytes, Message message) {
  const auto receiver = cluster::held_actor::of(to.who);
  if (!receiver) return; // The shard will hear of its exit.
  // On CAF 0.17, an actor that exits may leave requests without a response forever.
  if (in_flight_.size() >= prune_at_) {
    std::erase_if(in_flight_, [this](const auto& entry) {
      return subscriptions_.find(entry.second.subscription) == nullptr;
    });
    prune_at_ = 2 * in_flight_.size() + 1024;
  }
  if (bytes == 0U) await_acks(); // No diff may ever come to take them.
  if (bytes) to.credit.sent(*bytes);
  in_flight_.emplace(++sent_, in_flight{to.id, bytes, now_});
  if (to.held) {
    to.held->emplace_back(sent_, caf::make_message(std::move(message)));
  } else if (order_ != nullptr && order_->must_wait(to.who.id()) && !to.is_paced()) {
    auto later = [this, receiver, number = sent_, x = std::move(message)]() mutable {
      sender_.send(receiver, number, std::move(x));
    };
    order_->hold_diff(to.who.id(), std::move(later), bytes.value_or(0));
  } else {
    sender_.send(receiver, sent_, std::move(message));
  }
}

void subscriber_feed::await_acks() {
  if (!std::exchange(awaits_acks_, true) && acks_.set_awaited(true)) on_acks_();
}

const subscriber* subscriber_feed::receiver_of(std::uint64_t number) {
  const auto message = in_flight_.find(number);
  return message == in_flight_.end() ? nullptr : subscriptions_.find(message->second.subscription);
}

std::vector<std::uint64_t> subscriber_feed::take_acks(millis now) {
  return_credit(now);
  return std::exchange(caught_up_, {});
}

void subscriber_feed::return_credit(millis now) {
  for (const auto number : acks_.take()) {
    const auto message = in_flight_.extract(number);
    if (!message) continue;
    const auto& [subscription, bytes, sent] = message.mapped();
    if (!bytes) continue;
    auto* from = subscriptions_.find(subscription);
    if (from == nullptr) continue;
    from->unread_copy = nullptr; // A copy is sent only when nothing else is in flight.
    if (from->credit.answered(*bytes)) caught_up_.push_back(from->id);
    if (*bytes != 0 && from->credit.messages() != 0)
      backlog_.wait = std::max(backlog_.wait, now - sent);
  }
  if (in_flight_.empty() && std::exchange(awaits_acks_, false)) acks_.set_awaited(false);
}

} // namespace rollcall::actors
