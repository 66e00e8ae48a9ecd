// The subscribers of a shard: what each wants, and how far it may fall behind.
#pragma once

#include "actors/messages/message_size.hpp"
#include "actors/subscriptions/change_log.hpp"
#include "actors/subscriptions/subscription_ids.hpp"
#include "cluster/gossip/diff_builder.hpp"
#include "crdt/store.hpp"
#include "crdt/table/presence_table.hpp"
#include "rollcall/messages.hpp"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <set>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>
#include <vector>

namespace rollcall::actors {

// -- credit -------------------------------------------------------------------------
//
// Limits how far a subscriber may fall behind, and decides when it gets the state again.
//
// Messages to a subscriber that it has not answered are limited in number and in bytes
// (limits::subscriber_credit, subscriber_credit_bytes). Beyond the limit it misses diffs;
// when it has answered all messages, it gets the state in their place. While a large state
// is being copied, diffs wait behind it. If more wait than the state is large, they are
// discarded: the subscriber gets that state, and a newer one when it has answered.
//
// Pure: counts only. The feed sends, queues and copies (subscriber_feed.hpp).

class subscriber_credit {
public:
  struct bounds {
    std::size_t messages = 0;
    std::size_t bytes = 0;
  };
  enum class verdict : std::uint8_t {
    send,    ///< send it now, then call `sent`
    keep,    ///< keep it, behind the state that is being copied
    give_up, ///< discard it and all that were kept: the state will be copied again
    skip,    ///< discard it: the subscriber will get the state
  };

  /// Decides about a diff of so many bytes. If nothing is unanswered, a diff of any size is
  /// within the limit of bytes.
  verdict offer(std::size_t bytes, const bounds&) noexcept;

  /// A message was sent. States count 0 bytes: they are sent only if nothing is unanswered,
  /// and must not use up the limit for the diffs that follow.
  void sent(std::size_t bytes) noexcept;
  /// A message was answered. Returns true if the state must be sent now: nothing is
  /// unanswered, and diffs were missed.
  bool answered(std::size_t bytes) noexcept;

  /// The state will be sent; it contains what was missed.
  void caught_up() noexcept { behind_ = false; }
  /// A copy of the state begins; diffs up to `size` may wait behind it.
  void copying(const bounds& size) noexcept;
  /// The copy is complete. Returns false if more came than may wait.
  bool copied() noexcept;

  bool behind() const noexcept { return behind_; }
  std::size_t messages() const noexcept { return under_way_.messages; }
  std::size_t bytes() const noexcept { return under_way_.bytes; }

private:
  static bool fits(const bounds& used, std::size_t bytes, const bounds& most) noexcept;

  bounds under_way_;
  bounds kept_;
  bounds most_kept_;
  bool copying_ = false;
  bool behind_ = false;
};

// -- subscribers --------------------------------------------------------------------
//
// The subscribers of a shard, by topic, and their credit.
//
// Sends no messages: `route` calls back for each diff to deliver.

class follower_group;
struct first_diff;

struct subscriber {
  std::uint64_t id = 0; ///< the key of its claim
  caf::actor_addr who;
  selection what = selection::all;
  std::string text;
  bool first_and_last = false;
  subscriber_credit credit;
  std::vector<std::shared_ptr<const diff>> later; ///< diffs that wait behind a state being copied
  std::shared_ptr<const subscription_claim> claim{};
  /// Until the claim is confirmed: the numbered requests that are held back. A follower has none,
  /// but does not start while this is set.
  std::optional<std::vector<std::pair<std::uint64_t, caf::message>>> held{};
  /// Its next state also has these, because their leaves will follow that state.
  std::vector<presence> unlisted{};

  // Only a follower has these.
  follower_group* group = nullptr;     ///< Is set once it may have its first diff.
  std::shared_ptr<first_diff> first{}; ///< Is set from its admission until that diff is sent.
  /// Its position in the group's `change_log`. Until its admission, it is the earliest possible one.
  std::uint64_t cursor = 0;
  /// Stages from before its cursor, the next one last. They outlast a shard that runs out of memory.
  std::vector<staged_diff> unsent{};
  std::uint64_t missed_from = 0;       ///< Its position in `missed_changes`, while it is behind.
  std::shared_ptr<void> unread_copy{}; ///< See `shared_copies::hand_out`.

  /// It is a `diff` callback without a `state` callback: a follower that gets no first diff.
  bool is_diff_callback = false;

  bool is_follower() const noexcept { return is_diff_callback || (claim && claim->follower); }
  bool is_paced() const noexcept { return claim && claim->interval > millis{0}; }
  /// Returns the interval of its group, which is its own, rounded up to a coarse scale.
  millis interval() const noexcept;
};

class subscription_table {
public:
  bool empty() const noexcept { return by_id_.empty(); }
  std::size_t size() const noexcept { return by_id_.size(); }
  /// Returns false if the id is in use.
  bool add(subscriber);
  bool remove(std::uint64_t id);
  subscriber* find(std::uint64_t id);
  std::vector<std::uint64_t> ids() const;
  /// Returns the subscriptions of one actor, up to `limit` of them.
  std::vector<std::uint64_t> ids_of(std::uint64_t actor, std::size_t limit = SIZE_MAX) const;
  bool has_actor(std::uint64_t actor) const;
  /// Visits the groups that follow the topic, except for paced ones.
  void for_each_group_of(std::string_view topic, const std::function<void(follower_group&)>&);
  bool has_followers() const noexcept { return followers_ != 0; }
  /// The group of that follower's selector and interval, which the caller creates and destroys.
  std::shared_ptr<follower_group>& group_of(const subscriber& x) {
    if (x.is_diff_callback) return entry_of(x).diff_callbacks;
    return x.is_paced() ? entry_of(x).paced[x.interval()] : entry_of(x).followers;
  }

  bool wants_first_and_last() const noexcept { return counting_ != 0; }
  /// Returns true if a subscriber wants that topic.
  bool wanted(std::string_view topic) const;
  /// Calls `deliver(subscriber&, shared_diff)` for each subscriber that wants topics of the
  /// diff, with these topics only. Subscribers that want the same topics share one diff.
  /// Followers get it through `to_followers(follower_group&, shared_diff)` instead.
  using follower_sink = std::function<void(follower_group&, const shared_diff&)>;
  template <class F>
  void route(const shared_diff& all, F deliver, const follower_sink& to_followers = nullptr);

private:
  struct group {
    std::map<std::uint64_t, subscriber*> subscribers; // by id, without the followers
    std::shared_ptr<follower_group> followers;
    std::shared_ptr<follower_group> diff_callbacks;
    std::map<millis, std::shared_ptr<follower_group>> paced; ///< The key is the interval.
    std::size_t size = 0; ///< Counts all subscriptions of this selector.
  };
  using index = std::map<std::string, group, std::less<>>;

  group& entry_of(const subscriber&);
  /// Calls `f(prefix, group)` for each prefix of the topic, the longest first, until it
  /// returns false.
  template <class F>
  void each_prefix(std::string_view topic, F f) const;

  std::unordered_map<std::uint64_t, subscriber> by_id_;
  std::set<std::pair<std::uint64_t, std::uint64_t>> by_actor_; ///< actor, subscription
  std::size_t counting_ = 0; ///< number of subscribers that want first and last
  std::size_t followers_ = 0;
  group all_;
  index by_topic_;
  index by_prefix_;
};

template <class F>
void subscription_table::each_prefix(std::string_view topic, F f) const {
  for (;;) {
    auto at = by_prefix_.upper_bound(topic);
    if (at == by_prefix_.begin()) return;
    const auto& [nearest, some] = *--at;
    // All other prefixes of the topic begin the nearest entry, too.
    const auto end = std::mismatch(topic.begin(), topic.end(), nearest.begin(), nearest.end());
    auto common = static_cast<std::size_t>(end.first - topic.begin());
    if (common == nearest.size() && (!f(nearest, some) || common-- == 0)) return;
    topic = topic.substr(0, common);
  }
}

template <class F>
void subscription_table::route(const shared_diff& all, F deliver,
                               const follower_sink& to_followers) {
  const auto deliver_to = [&](const group& some, const shared_diff& what) {
    for (const auto& [id, to] : some.subscribers) deliver(*to, what);
    if (some.followers) to_followers(*some.followers, what);
    if (some.diff_callbacks) to_followers(*some.diff_callbacks, what);
    for (const auto& [interval, followers] : some.paced)
      if (followers) to_followers(*followers, what);
  };
  deliver_to(all_, all);
  const bool one = all->size() == 1;
  std::map<std::string_view, std::pair<const group*, diff>> parts; // by prefix
  for (const auto& x : *all)
    each_prefix(x.topic, [&](const std::string& prefix, const group& some) {
      auto& part = parts[prefix];
      part.first = &some;
      if (!one) part.second.push_back(x);
      return true;
    });
  for (auto& [prefix, part] : parts)
    deliver_to(*part.first, one ? all : std::make_shared<const diff>(std::move(part.second)));
  if (by_topic_.empty()) return;
  for (const auto& x : *all) {
    const auto found = by_topic_.find(x.topic);
    if (found == by_topic_.end()) continue;
    deliver_to(found->second, one ? all : std::make_shared<const diff>(diff{x}));
  }
}

// -- answers ------------------------------------------------------------------------
//
// Collects the answers of subscribers, so that a shard handles many with one message.
//
// A full room answers more messages than the shard could handle one by one while it serves
// others. Waking the shard costs more than sending a diff, so answers wait here until it needs them.
//
// Thread-safety: any thread.

class answer_box {
public:
  /// Returns true if the shard must be told. That happens once until the next `take`.
  bool add(std::uint64_t number) {
    const std::lock_guard guard{mutex_};
    numbers_.push_back(number);
    return is_awaited_ && !std::exchange(has_told_, true);
  }
  /// Returns true if the shard must be told of answers that have already arrived.
  bool set_awaited(bool is_awaited) {
    const std::lock_guard guard{mutex_};
    is_awaited_ = is_awaited;
    return is_awaited_ && !numbers_.empty() && !std::exchange(has_told_, true);
  }
  std::vector<std::uint64_t> take() {
    const std::lock_guard guard{mutex_};
    has_told_ = false;
    return std::exchange(numbers_, {});
  }

private:
  std::mutex mutex_;
  std::vector<std::uint64_t> numbers_;
  bool is_awaited_ = false;
  bool has_told_ = false;
};

} // namespace rollcall::actors
