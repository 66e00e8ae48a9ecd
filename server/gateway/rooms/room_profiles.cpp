#include "gateway/rooms/room_profiles.hpp"

#include "gateway/rooms/fetch.hpp"

#include <utility>

namespace rollcall::gateway {

namespace {

/// The pause before an application that has not answered is asked again.
constexpr millis profile_retry_delay{10'000};
/// A client that leaves and joins at once causes only an update. Updates may be frequent, so they
/// do not wait for profiles, and those of this time share one request.
constexpr millis profile_refresh_delay{1000};

} // namespace

// -- asking

void room_profiles::reset(const std::vector<presence>& all) {
  last_request_before_reset_ = last_request_;
  unasked_.clear();
  is_shown_ = false;
  for (const auto& x : all) unasked_.insert(x.key);
  const auto has_left = [this](const auto& x) { return !unasked_.contains(x.first); };
  std::erase_if(known_, has_left);
  std::erase_if(answered_by_, has_left);
  std::erase_if(changed_, has_left);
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
  if (std::exchange(mine->second, profile) != profile) changed_[key] |= !is_new;
}

// -- showing

void room_profiles::show_member(const entry_key& id) {
  if (!known_.contains(id.first))
    outdated_[id] = 0;
  else if (const auto found = outdated_.find(id); found != outdated_.end())
    found->second = ++revision_;
}

void room_profiles::show(const gatherer::changes& changes) {
  const auto& members = members_.entries();
  constexpr std::size_t spare_entries = 64;
  if (outdated_.size() > 2 * members.size() + spare_entries)
    std::erase_if(outdated_, [&](const auto& x) { return !members.contains(x.first); });
  if (!std::exchange(is_shown_, true))
    for (const auto& x : members) show_member(x.first);
  for (const auto& x : changes.joins) show_member({x.key, x.ref});
  for (const auto& [key, had_profile] : std::exchange(changed_, {}))
    for (const auto& x : members_.of_key(key))
      if (had_profile || outdated_.contains({key, x.ref})) outdated_[{key, x.ref}] = ++revision_;
}

std::array<gatherer::changes, 2> room_profiles::detour_since(std::uint64_t known_revision) const {
  std::array<gatherer::changes, 2> diffs;
  for (const auto& [id, outdated_by] : outdated_) {
    if (outdated_by <= known_revision) continue;
    const auto member = members_.entries().find(id);
    if (member == members_.entries().end()) continue;
    presence x{{}, id.first, {}, member->second.meta, id.second, member->second.prev_ref};
    for (auto& update : diffs) {
      update.leaves.push_back({x});
      x.prev_ref = x.ref;
      x.ref.clock ^= temporary_bit;
      update.joins.push_back({x});
    }
  }
  return diffs;
}

void room_profiles::on_delivered(std::uint64_t known_revision) {
  std::erase_if(outdated_,
                [=](const auto& x) { return x.second != 0 && x.second <= known_revision; });
}

void room_profiles::forget_leaves(const gatherer::changes& changes) {
  for (const auto& x : changes.leaves) {
    if (members_.has_key(x.key)) continue;
    known_.erase(x.key);
    answered_by_.erase(x.key);
  }
}

} // namespace rollcall::gateway
