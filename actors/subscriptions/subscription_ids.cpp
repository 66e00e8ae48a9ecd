#include "actors/subscriptions/subscription_ids.hpp"

#include <limits>
#include <string>

namespace rollcall::actors {

namespace {

constexpr std::uint64_t first_subscription_key = std::uint64_t{1} << 48; // A double holds it.
constexpr auto highest_number = std::numeric_limits<std::uint64_t>::max();

/// It is shared by all trackers, since an actor may subscribe to several.
std::atomic<std::uint64_t> unused_subscription_key{first_subscription_key};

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
                                                              caf::actor_id subscriber,
                                                              std::uint64_t id,
                                                              std::optional<std::size_t> shard) {
  const auto key = next_subscription_key();
  if (id == 0) id = key;
  claim_ptr result{new subscription_claim{key, id, requester, subscriber, shard},
                   [self = shared_from_this()](subscription_claim* ended) {
                     self->cancel(*ended);
                     delete ended;
                   }};
  std::vector<claim_ptr> earlier; // It is destroyed without the lock.
  const std::lock_guard guard{mutex_};
  earlier = claims_of(by_subscriber_, {requester.process, subscriber}, id);
  for (const auto& other : earlier)
    if (!shard || !other->shard || shard == other->shard)
      return make_error(errc::bad_option, "this actor already has a subscription with the ID "
                                              + std::to_string(id)
                                              + ": choose another one, or pass 0 to get a new one");
  by_subscriber_.emplace(position{requester.process, id, subscriber, key}, result);
  if (requester.actor != 0 && requester.actor != subscriber)
    by_requester_.emplace(position{requester.process, id, requester.actor, key}, result);
  return result;
}

expected<std::vector<subscription_ids::claim_ptr>> subscription_ids::find(const caller& who,
                                                                          std::uint64_t id) const {
  const std::lock_guard guard{mutex_};
  for (const auto* where : {&by_subscriber_, &by_requester_})
    if (auto own = claims_of(*where, who, id); !own.empty()) return own;
  const bool was_handed_out = id >= first_subscription_key && id < unused_subscription_key;
  const auto first = by_subscriber_.lower_bound({who.process, id, 0, 0});
  const auto end = by_subscriber_.upper_bound({who.process, id, highest_number, highest_number});
  if (first == end || (who.actor != 0 && !was_handed_out)) return std::vector<claim_ptr>{};
  const auto subscriber = std::get<2>(first->first);
  if (subscriber != std::get<2>(std::prev(end)->first))
    return make_error(errc::bad_option, "several actors have a subscription with the ID "
                                            + std::to_string(id)
                                            + ": let the subscriber send the unsubscribe_msg");
  return claims_of(by_subscriber_, {who.process, subscriber}, id);
}

void subscription_ids::cancel(subscription_claim& claim) {
  const std::lock_guard guard{mutex_};
  claim.state = subscription_claim::status::cancelled;
  by_subscriber_.erase({claim.requester.process, claim.id, claim.subscriber, claim.key});
  by_requester_.erase({claim.requester.process, claim.id, claim.requester.actor, claim.key});
}

} // namespace rollcall::actors
