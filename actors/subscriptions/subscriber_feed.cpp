#include "actors/subscriptions/subscriber_feed.hpp"

#include "base/free_memory.hpp"
#include "cluster/runtime/wake_batch.hpp"

#include <algorithm>
#include <string_view>
#include <utility>

namespace rollcall::actors {

namespace {

std::size_t memory_of(const diff& changes) {
  std::size_t bytes = 0;
  const auto add = [&bytes](const auto& presences) {
    for (const auto& x : presences)
      bytes += sizeof x + x.topic.size() + x.key.size() + x.meta.bytes().size();
  };
  for (const auto& topic : changes) {
    bytes += sizeof topic + topic.topic.size();
    add(topic.joins);
    add(topic.leaves);
  }
  return bytes;
}

/// Returns a snapshot of each topic that the subscriber wants.
std::vector<presence_list> lists_for(const subscriber& who, const crdt::presence_table& table) {
  if (who.what == selection::topic) return {table.list(who.text)};
  std::vector<presence_list> lists;
  const auto prefix = who.what == selection::prefix ? std::string_view{who.text} : "";
  table.each_topic(prefix, [&](std::string_view topic, std::size_t) {
    if (!topic.starts_with(prefix)) return false;
    lists.push_back(table.list(topic));
    return true;
  });
  return lists;
}

void note_unlisted(subscriber& who, const crdt::presence_table& table) {
  who.unlisted.clear();
  for (const auto x : table.unlisted(who.what == selection::all ? "" : who.text))
    if (who.what != selection::topic || x.topic() == who.text)
      who.unlisted.push_back(x.to_presence());
}

std::vector<presence> with_unlisted(std::vector<presence> state, subscriber& who) {
  const auto order = [](const presence& x) { return std::tie(x.topic(), x.key(), x.ref); };
  const auto rest = state.insert(state.end(), who.unlisted.begin(), who.unlisted.end());
  free_elements(who.unlisted);
  std::ranges::inplace_merge(state, rest, {}, order);
  return state;
}

std::size_t size_of(const std::vector<presence_list>& lists) {
  std::size_t total = 0;
  for (const auto& list : lists) total += list.size();
  return total;
}

void keep_if_follower(subscriber& who, const diff& missed) {
  if (!who.is_follower()) return;
  if (!who.missed) who.missed = std::make_unique<combined_diff>();
  who.missed->add(missed);
}

} // namespace

subscriber_feed::subscriber_feed(caf::local_actor& self, std::uint32_t shard, const limits& limits,
                                 subscription_table& subscriptions, long_copies& copies,
                                 std::function<void()> on_acks)
    : self_(&self),
      shard_(shard),
      limits_(limits),
      subscriptions_(subscriptions),
      copies_(copies),
      on_acks_(std::move(on_acks)) {}

void subscriber_feed::open(const crdt::presence_table& table, diff since_restart) {
  table_ = &table;
  for (const auto id : subscriptions_.ids()) {
    auto& to = *subscriptions_.find(id);
    to.credit = {};
    to.later.clear();
    if (to.held) to.held->clear();
    if (!to.is_follower()) {
      send_state(to);
    } else if (to.follower != subscriber::first_diff::sent) {
      to.follower = subscriber::first_diff::waiting;
      to.missed = nullptr;
    } else if (to.missed) {
      send_missed(to);
    }
  }
  if (since_restart.empty()) return;
  subscriptions_.route(std::make_shared<const diff>(std::move(since_restart)),
                       [this](subscriber& to, const shared_diff& part) {
                         if (to.follower == subscriber::first_diff::sent)
                           send(to, 0, diff_msg{to.claim->id, shard_, part});
                       });
}

bool subscriber_feed::add(subscriber fresh) {
  if (fresh.claim->follower) {
    fresh.follower = subscriber::first_diff::waiting;
    return subscriptions_.add(std::move(fresh));
  }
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
  if (state == subscription_claim::status::confirmed && to->held) {
    if (const auto receiver = caf::actor_cast<caf::strong_actor_ptr>(to->who))
      for (auto& [number, message] : *to->held)
        compat::numbered_request(self_, receiver, number, std::move(message));
    to->held.reset();
  }
  if (may_start(*to)) start_follower(*to);
  return state != subscription_claim::status::cancelled;
}

void subscriber_feed::remove(std::uint64_t subscription) {
  copies_.abandon(subscription);
  subscriptions_.remove(subscription);
}

// -- diffs ----------------------------------------------------------------------------

bool subscriber_feed::wants(const crdt::changes& changes) const {
  if (table_ == nullptr || subscriptions_.empty()) return false;
  return std::any_of(changes.begin(), changes.end(), [this](const crdt::change& change) {
    return subscriptions_.wanted(table_->view(change.what).topic());
  });
}

void subscriber_feed::send_diff(const shared_diff& all, millis now) {
  const cluster::wake_batch together{*self_};
  now_ = now;
  return_credit(now);
  // Many subscribers in a row usually get the same part, which is measured once.
  shared_diff measured;
  std::size_t bytes = 0;
  subscriptions_.route(all, [&](subscriber& to, const shared_diff& part) {
    if (part != measured) {
      measured = part;
      bytes = memory_of(*part);
    }
    offer(to, part, bytes);
  });
}

void subscriber_feed::offer(subscriber& to, const shared_diff& changes, std::size_t bytes) {
  if (to.follower == subscriber::first_diff::waiting) return;
  if (to.credit.messages() != 0) await_acks();
  switch (to.credit.offer(bytes, {limits_.subscriber_credit, limits_.subscriber_credit_bytes})) {
  case subscriber_credit::verdict::send:
    backlog_.diffs = std::max(backlog_.diffs, to.credit.messages());
    return send(to, bytes, diff_msg{to.claim->id, shard_, changes});
  case subscriber_credit::verdict::keep:
    return to.later.push_back(changes);
  case subscriber_credit::verdict::give_up:
    for (const auto& earlier : to.later) keep_if_follower(to, *earlier);
    free_elements(to.later);
    [[fallthrough]];
  case subscriber_credit::verdict::skip:
    return keep_if_follower(to, *changes);
  }
}

// -- followers ------------------------------------------------------------------------

void subscriber_feed::set_ready() {
  if (std::exchange(is_ready_, true)) return;
  std::map<std::pair<selection, std::string_view>, shared_diff> by_selector;
  for (const auto id : subscriptions_.ids()) {
    auto& to = *subscriptions_.find(id);
    if (!may_start(to)) continue;
    if (auto& shared = by_selector[{to.what, to.text}])
      send_first_diff(to, shared);
    else
      shared = start_follower(to);
  }
}

bool subscriber_feed::may_start(const subscriber& who) const {
  return is_ready_ && who.follower == subscriber::first_diff::waiting
         && who.claim->state == subscription_claim::status::confirmed;
}

/// Returns the first diff if it could be made directly from the table.
shared_diff subscriber_feed::start_follower(subscriber& to) {
  to.follower = subscriber::first_diff::copying;
  const auto lists = lists_for(to, *table_);
  note_unlisted(to, *table_);
  if (size_of(lists) > limits_.batch || !to.unlisted.empty()) {
    send_state(to);
    return nullptr;
  }
  auto joins = std::make_shared<diff>();
  for (const auto& list : lists)
    for (const auto one : list) append_join(*joins, one.to_presence(), list.size());
  send_first_diff(to, joins);
  return joins;
}

void subscriber_feed::send_first_diff(subscriber& to, shared_diff joins) {
  to.follower = subscriber::first_diff::sent;
  send(to, 0, diff_msg{to.claim->id, shard_, std::move(joins)});
}

void subscriber_feed::send_missed(subscriber& to) {
  to.credit.caught_up();
  auto changes = std::make_shared<const diff>(std::exchange(to.missed, nullptr)->take());
  if (!changes->empty()) send(to, 0, diff_msg{to.claim->id, shard_, std::move(changes)});
}

// -- states ---------------------------------------------------------------------------

void subscriber_feed::resync(std::uint64_t subscription) {
  auto* to = subscriptions_.find(subscription);
  if (to == nullptr) return;
  ++resyncs_;
  to->is_follower() ? send_missed(*to) : send_state(*to);
}

void subscriber_feed::send_state(subscriber& to) {
  if (!caf::actor_cast<caf::strong_actor_ptr>(to.who)) return; // The shard will hear of its exit.
  const auto lists = lists_for(to, *table_);
  const auto total = size_of(lists);
  if (total > limits_.batch) {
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
  std::vector<presence> presences;
  presences.reserve(total);
  for (const auto& list : lists)
    for (const auto x : list) presences.push_back(x.to_presence());
  note_unlisted(to, *table_);
  send_presences(to, std::move(presences));
}

void subscriber_feed::send_presences(subscriber& to, std::vector<presence> listed) {
  auto state = with_unlisted(std::move(listed), to);
  if (!to.is_follower()) return send(to, 0, state_msg{to.claim->id, shard_, std::move(state)});
  auto joins = std::make_shared<diff>();
  const auto topic_size = to.what == selection::topic ? state.size() : 0;
  for (auto& one : state) append_join(*joins, std::move(one), topic_size);
  send_first_diff(to, std::move(joins));
}

std::vector<presence_list> subscriber_feed::begin_copy(subscriber& to) {
  auto lists = lists_for(to, *table_);
  note_unlisted(to, *table_);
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
void subscriber_feed::send(subscriber& to, std::size_t bytes, Message message) {
  const auto receiver = caf::actor_cast<caf::strong_actor_ptr>(to.who);
  if (!receiver) return; // The shard will hear of its exit.
  // On CAF 0.17, an actor that exits may leave requests without a response forever.
  if (in_flight_.size() >= prune_at_) {
    std::erase_if(in_flight_, [this](const auto& entry) {
      return subscriptions_.find(entry.second.subscription) == nullptr;
    });
    prune_at_ = 2 * in_flight_.size() + 1024;
  }
  if (bytes == 0) await_acks(); // No diff may ever come to take them.
  to.credit.sent(bytes);
  in_flight_.emplace(++sent_, in_flight{to.id, bytes, now_});
  if (to.held)
    to.held->emplace_back(sent_, caf::make_message(std::move(message)));
  else
    compat::numbered_request(self_, receiver, sent_, std::move(message));
}

void subscriber_feed::await_acks() {
  if (!std::exchange(awaits_acks_, true) && acks_.set_awaited(true)) on_acks_();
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
    auto* from = subscriptions_.find(subscription);
    if (from == nullptr) continue;
    if (from->credit.answered(bytes)) caught_up_.push_back(from->id);
    if (bytes != 0 && from->credit.messages() != 0)
      backlog_.wait = std::max(backlog_.wait, now - sent);
  }
  if (in_flight_.empty() && std::exchange(awaits_acks_, false)) acks_.set_awaited(false);
}

} // namespace rollcall::actors
