#include "actors/shard/shard_subscribers.hpp"

#include "actors/callbacks/notices.hpp"
#include "actors/messages/clock.hpp"
#include "actors/subscriptions/diff_callback.hpp"

#include <utility>

namespace rollcall::actors {

shard_subscribers::shard_subscribers(caf::local_actor& self, const tracker_state& home,
                                     std::uint32_t number, subscription_table& subscriptions,
                                     long_copies& copies, std::function<void()> on_acks,
                                     std::function<void(millis)> serve_paced_by)
    : tracker_(home),
      table_(subscriptions),
      feed_(self, number, home.options().limits, subscriptions, copies, std::move(on_acks)),
      followers_(
          feed_, home.options().limits, subscriptions, copies,
          [this](auto count) {
            combined_diffs_ += count;
            log_slow_subscriber();
          },
          std::move(serve_paced_by)),
      followers_batch_(home.options().limits, feed_, followers_) {}

void shard_subscribers::open(const crdt::presence_table& presences, diff since_restart) {
  feed_.open(presences);
  followers_.open(presences, std::move(since_restart));
}

void shard_subscribers::add(const add_subscription& call, const caf::actor_addr& who) {
  const auto& [held, request, claim] = call;
  if (const auto requester = claim->requester.actor; !claim->follower && requester != 0)
    followers_batch_.end_for(requester); // The router sends its reply.
  subscriber one{claim->key, who, request.what, request.text, request.first_and_last,
                 {},         {},  claim};
  one.is_diff_callback = takes_only_diffs(request.who);
  feed_.add(std::move(one));
}

bool shard_subscribers::activate(std::uint64_t subscription) {
  if (const auto* const who = table_.find(subscription); who != nullptr && who->held)
    followers_batch_.end_for(who->who.id()); // `settle` sends its state directly.
  if (!feed_.settle(subscription)) return false;
  feed_.begin_sending(tell_time()); // Earlier newcomers may get their first diff now.
  if (auto* const who = table_.find(subscription)) followers_.start(*who);
  return true;
}

void shard_subscribers::remove(std::uint64_t subscription) {
  followers_.remove(*table_.find(subscription));
  feed_.remove(subscription);
}

/// The changes of peers do not wait for the followers' batch. The inbox has batched them already,
/// and a peer's sync or a message in another shard may follow at once.
void shard_subscribers::send_diff(const shared_diff& changes, bool is_from_peer) {
  feed_.send_diff(changes, tell_time(),
                  [this](auto& group, const auto& part) { followers_.add(group, part); });
  is_from_peer ? followers_batch_.end() : followers_batch_.end_if_full();
}

void shard_subscribers::stop() {
  feed_.begin_sending(tell_time());
  followers_batch_.end();
  followers_.stop();
}

void shard_subscribers::serve_paced() {
  feed_.begin_sending(tell_time());
  followers_.serve_paced(steady_now());
}

bool shard_subscribers::catch_up(std::uint64_t subscription) {
  auto* const who = table_.find(subscription);
  if (who == nullptr || !who->is_follower()) return false;
  followers_.catch_up(*who);
  return true;
}

void shard_subscribers::resync(std::uint64_t subscription) {
  feed_.resync(subscription);
  log_slow_subscriber();
}

cluster::instant shard_subscribers::tell_time() {
  const auto now = running_now();
  followers_batch_.set_time(now);
  return now;
}

void shard_subscribers::log_slow_subscriber() const {
  notify({notice_level::warning, "slow_subscriber", errc::limit_reached, tracker_.node_name(),
          tracker_.name(),
          "a subscriber fell behind, and gets the state or one combined diff instead of the "
          "diffs that it missed: make it faster, or raise subscriber_credit and "
          "subscriber_credit_bytes for bursts"});
}

} // namespace rollcall::actors
