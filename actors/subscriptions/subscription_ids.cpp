#include "actors/subscriptions/subscription_ids.hpp"

#include "actors/callbacks/notices.hpp"

#include <algorithm>
#include <limits>
#include <string>

namespace rollcall::actors {

namespace {

constexpr std::uint64_t first_subscription_key = std::uint64_t{1} << 48; // A double holds it.
constexpr auto highest_number = std::numeric_limits<std::uint64_t>::max();

/// It is shared by all trackers, since an actor may subscribe to several.
std::atomic<std::uint64_t> unused_subscription_key{first_subscription_key};

bool is_same_actor(const caller& a, const caller& b) {
  return a.actor == b.actor && a.process == b.process;
}

} // namespace

std::uint64_t next_subscription_key() noexcept { return unused_subscription_key++; }

std::vector<subscription_ids::claim_ptr>
subscription_ids::claims_of(const index& where, const caller& who, std::uint64_t id) {
  std::vector<claim_ptr> result;
  const auto end = where.upper_bound({who.process, id, who.actor, highest_number});
  for (auto at = where.lower_bound({who.process, id, who.actor, 0}); at != end; ++at)
    if (auto claim = at->second.lock()) result.push_back(std::move(claim));
  return result;
}

expected<subscription_ids::claim_ptr> subscription_ids::claim(const caller& requester,
                                                              const caller& subscriber,
                                                              std::uint64_t id,
                                                              std::optional<std::size_t> shard) {
  const auto key = next_subscription_key();
  if (id == 0) id = next_subscription_key(); // A reader uses the key as its own ID.
  claim_ptr result{new subscription_claim{key, id, requester, subscriber, shard},
                   [self = shared_from_this()](subscription_claim* ended) {
                     self->forget(*ended);
                     delete ended;
                   }};
  std::vector<claim_ptr> earlier; // It is destroyed without the lock.
  const std::lock_guard guard{mutex_};
  earlier = claims_of(by_subscriber_, subscriber, id);
  for (const auto& other : earlier)
    if (!shard || !other->shard || shard == other->shard)
      return make_error(errc::bad_option, "this actor already has a subscription with the ID "
                                              + std::to_string(id)
                                              + ": choose another one, or pass 0 to get a new one");
  const auto& [process, actor] = subscriber;
  const auto end = ending_.upper_bound({process, id, actor, highest_number});
  for (auto at = ending_.lower_bound({process, id, actor, 0}); at != end; ++at) {
    auto& where = result->predecessors.emplace_back(at->second, std::nullopt).second;
    if (const auto number = std::get<3>(at->first); number != highest_number) where = number;
  }
  by_subscriber_.emplace(position{process, id, actor, key}, result);
  if (!is_same_actor(requester, subscriber))
    by_requester_.emplace(position{requester.process, id, requester.actor, key}, result);
  return result;
}

expected<std::vector<subscription_ids::claim_ptr>> subscription_ids::find(const caller& who,
                                                                          std::uint64_t id) {
  std::vector<claim_ptr> others; // It is destroyed without the lock.
  std::unique_lock lock{mutex_};
  if (who.actor != 0)
    for (const auto* where : {&by_subscriber_, &by_requester_})
      if (auto own = claims_of(*where, who, id); !own.empty()) return own;
  const auto is_ambiguous = [&others] {
    return !others.empty() && !is_same_actor(others.front()->subscriber, others.back()->subscriber);
  };
  for (const auto* where : {&by_subscriber_, &by_requester_}) {
    const auto end = where->upper_bound({who.process, id, highest_number, highest_number});
    for (auto at = where->lower_bound({who.process, id, 0, 0}); at != end && !is_ambiguous(); ++at)
      if (auto claim = at->second.lock()) others.push_back(std::move(claim));
  }
  lock.unlock();
  const bool was_handed_out = id >= first_subscription_key && id < unused_subscription_key;
  if (who.actor != 0 && !was_handed_out && !others.empty()) {
    report_foreign_id(id);
    others.clear();
  }
  if (is_ambiguous())
    return make_error(errc::bad_option, "several actors have a subscription with the ID "
                                            + std::to_string(id)
                                            + ": let the subscriber send the unsubscribe_msg");
  std::sort(others.begin(), others.end());
  others.erase(std::unique(others.begin(), others.end()), others.end());
  return others;
}

void subscription_ids::report_foreign_id(std::uint64_t id) {
  if (has_reported_.exchange(true)) return;
  notify(
      {notice_level::warning, "unsubscribe_ignored", errc::none, node_, tracker_,
       "an unsubscribe_msg had no effect, because only another actor has the ID "
           + std::to_string(id)
           + ": let the subscriber send it, or subscribe with the ID 0 and use that of the reply"});
}

void subscription_ids::cancel(subscription_claim& claim) {
  const std::lock_guard guard{mutex_};
  claim.state = subscription_claim::status::cancelled;
  erase(claim);
  auto& last = ending_[ending_position(claim)];
  last = std::max(last, claim.key);
}

void subscription_ids::forget(const subscription_claim& claim) {
  const std::lock_guard guard{mutex_};
  erase(claim);
  const auto found = ending_.find(ending_position(claim));
  if (found != ending_.end() && found->second == claim.key) ending_.erase(found);
}

void subscription_ids::erase(const subscription_claim& claim) {
  by_subscriber_.erase({claim.subscriber.process, claim.id, claim.subscriber.actor, claim.key});
  by_requester_.erase({claim.requester.process, claim.id, claim.requester.actor, claim.key});
}

subscription_ids::position subscription_ids::ending_position(const subscription_claim& claim) {
  return {claim.subscriber.process, claim.id, claim.subscriber.actor,
          claim.shard ? *claim.shard : highest_number};
}

} // namespace rollcall::actors
