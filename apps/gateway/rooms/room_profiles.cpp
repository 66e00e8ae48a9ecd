#include "gateway/rooms/room_profiles.hpp"

#include "base/hash.hpp"
#include "gateway/rooms/fetch.hpp"

#include <algorithm>
#include <utility>

namespace rollcall::gateway {

namespace {

/// The pause before an application that has not answered is asked again.
constexpr millis profile_retry_delay{10'000};
/// A client that leaves and joins at once causes only an update. Updates may be frequent, so they
/// do not wait for profiles, and those of this time share one request.
constexpr millis profile_refresh_delay{1000};

constexpr std::uint64_t plain_variant = 0, variant_without_profile = 1;
constexpr std::uint64_t first_hashed_variant = 2, hashed_variants = 32'000;

ref with_variant(ref x, std::uint64_t variant) {
  constexpr auto shift = room_profiles::variant_shift;
  x.clock = x.clock % (std::uint64_t{1} << shift) + (variant << shift);
  return x;
}

} // namespace

// -- asking

void room_profiles::reset(std::vector<presence>& all) {
  last_request_before_reset_ = last_request_;
  unasked_.clear();
  is_shown_ = false;
  const auto former = std::exchange(variants_, {});
  for (auto& x : all) {
    unasked_.insert(x.key);
    if (const auto found = former.find(x.ref); found != former.end())
      x.ref = set_variant(x.ref, found->second);
    else if (!known_.contains(x.key))
      x.ref = set_variant(x.ref, variant_without_profile);
  }
  const auto has_left = [this](const auto& x) { return !unasked_.contains(x.first); };
  std::erase_if(known_, has_left);
  std::erase_if(answered_by_, has_left);
}

room_profiles::key_set room_profiles::keys_for(const gatherer::changes& changes) {
  auto keys = std::exchange(unasked_, {});
  for (const auto& x : changes.joins) {
    if (x.prev_ref && members_.has_key(x.key))
      defer(updated_, x.key, profile_refresh_delay);
    else
      keys.insert(x.key);
  }
  return keys;
}

void room_profiles::defer(deferred_keys& to, const std::string& key, millis delay) {
  to.keys.insert(key);
  if (to.due.pending()) return;
  to.due.set(context_.env.now() + delay, [this, &to] {
    std::erase_if(to.keys, [this](const std::string& x) { return !members_.has_key(x); });
    if (!to.keys.empty()) request(std::exchange(to.keys, {}), nullptr);
  });
}

void room_profiles::request(const key_set& wanted, const std::function<void()>& done) {
  const auto keys = std::make_shared<const std::vector<std::string>>(wanted.begin(), wanted.end());
  const auto take = [weak = weak_from_this(), keys, number = ++last_request_](
                        const profiles* found, const std::function<void()>& then) {
    const auto self = weak.lock();
    if (!self) return;
    const bool are_joining = then && number > self->last_request_before_reset_;
    for (const auto& key : *keys) {
      if (!are_joining && !self->members_.has_key(key)) continue;
      if (found != nullptr)
        self->learn(key, *found, number);
      else
        self->defer(self->unanswered_, key, profile_retry_delay);
    }
    if (then) then();
    if (!self->changed_.empty()) self->on_news_();
  };
  fetch(
      context_, *keys, [take, done](const profiles* found) { take(found, done); },
      [take](const profiles& found) { take(&found, nullptr); });
}

void room_profiles::learn(const std::string& key, const profiles& found,
                          std::uint64_t request_number) {
  auto& newest = answered_by_[key];
  if (request_number < newest) return;
  newest = request_number;
  unanswered_.keys.erase(key);
  const auto [mine, is_new] = known_.try_emplace(key);
  const auto theirs = found.find(key);
  auto profile = mine->second;
  if (theirs != found.end() && theirs->second.valid()) profile = theirs->second;
  if (std::exchange(mine->second, profile) != profile || is_new) changed_.insert(key);
}

// -- showing

ref room_profiles::shown(const ref& x) const {
  const auto found = variants_.find(x);
  return found == variants_.end() ? x : with_variant(x, found->second);
}

ref room_profiles::set_variant(const ref& x, std::uint64_t variant) {
  const auto plain = with_variant(x, plain_variant);
  if (variant == plain_variant)
    variants_.erase(plain);
  else
    variants_[plain] = variant;
  return with_variant(x, variant);
}

std::uint64_t room_profiles::next_variant(const std::string& key, std::uint64_t current) const {
  if (current == variant_without_profile) return plain_variant;
  const auto next =
      first_hashed_variant + stable_hash(known_.at(key).to_json(), 0) % hashed_variants;
  return next == current ? next + 1 : next;
}

void room_profiles::show(gatherer::changes& changes, std::uint64_t flush) {
  for (auto& x : changes.joins) {
    if (x.prev_ref) x.prev_ref = shown(*x.prev_ref);
    if (!known_.contains(x.key)) x.ref = set_variant(x.ref, variant_without_profile);
  }
  const auto changed = std::exchange(changed_, {});
  auto keys = std::exchange(returning_, {});
  keys.insert(changed.begin(), changed.end());
  std::set<ref> leaving;
  for (auto& x : changes.leaves) {
    variants_.erase(std::exchange(x.ref, shown(x.ref)));
    if (keys.contains(x.key)) leaving.insert(x.ref);
  }
  const auto joins = changes.joins.size();
  for (const auto& key : keys)
    for (auto& x : members_.of_key(key)) {
      if (leaving.contains(x.ref) || !known_.contains(key)) continue;
      const auto current = x.ref.clock >> variant_shift;
      const auto next = changed.contains(key) ? next_variant(key, current) : plain_variant;
      if (next == current) continue;
      if (next != plain_variant) detours_[key] = flush;
      changes.leaves.push_back(x);
      if (is_shown_) x.prev_ref = x.ref;
      x.ref = set_variant(x.ref, next);
      changes.joins.push_back(std::move(x));
    }
  is_shown_ = true;
  if (changes.joins.size() == joins) return;
  for (auto* all : {&changes.joins, &changes.leaves})
    std::stable_sort(all->begin(), all->end(),
                     [](const presence& a, const presence& b) { return a.key < b.key; });
}

void room_profiles::on_delivered(std::uint64_t flush) {
  for (const auto& [key, began] : detours_)
    if (began <= flush) returning_.insert(key);
  for (const auto& key : returning_) detours_.erase(key);
  if (!returning_.empty()) on_news_();
}

void room_profiles::forget_leaves(const gatherer::changes& changes) {
  for (const auto& x : changes.leaves) {
    if (members_.has_key(x.key)) continue;
    known_.erase(x.key);
    answered_by_.erase(x.key);
  }
}

} // namespace rollcall::gateway
