#include "actors/subscriptions/subscription_table.hpp"

#include <algorithm>

namespace rollcall::actors {

// -- credit -------------------------------------------------------------------------

bool subscriber_credit::fits(const bounds& used, std::size_t bytes, const bounds& most) noexcept {
  if (used.messages >= most.messages) return false;
  return used.bytes == 0 || (used.bytes <= most.bytes && bytes <= most.bytes - used.bytes);
}

subscriber_credit::verdict subscriber_credit::offer(std::size_t bytes,
                                                    const bounds& most) noexcept {
  if (behind_) return verdict::skip;
  auto& used = copying_ ? kept_ : under_way_;
  if (fits(used, bytes, copying_ ? most_kept_ : most)) {
    if (!copying_) return verdict::send;
    ++used.messages;
    used.bytes += bytes;
    return verdict::keep;
  }
  behind_ = true;
  return copying_ ? verdict::give_up : verdict::skip;
}

void subscriber_credit::sent(std::size_t bytes) noexcept {
  ++under_way_.messages;
  under_way_.bytes += bytes;
}

bool subscriber_credit::answered(std::size_t bytes) noexcept {
  if (under_way_.messages == 0) return false;
  --under_way_.messages;
  under_way_.bytes -= std::min(bytes, under_way_.bytes);
  return behind_ && !copying_ && under_way_.messages == 0;
}

void subscriber_credit::copying(const bounds& size) noexcept {
  copying_ = true;
  kept_ = {};
  most_kept_ = size;
}

bool subscriber_credit::copied() noexcept {
  copying_ = false;
  return !behind_;
}

// -- subscribers --------------------------------------------------------------------

// Each group collects all changes for itself, so there must be few. The scale has the usual values,
// and no step of more than a third.
millis subscriber::interval() const noexcept {
  const auto wanted = claim->interval;
  if (wanted <= millis{10}) return wanted;
  for (millis unit{1};; unit *= 10)
    for (const auto step : {10, 12, 15, 20, 25, 30, 40, 50, 60, 80})
      if (step * unit >= wanted) return std::min<millis>(step * unit, std::chrono::days{1});
}

subscription_table::group& subscription_table::entry_of(const subscriber& x) {
  if (x.what == selection::all) return all_;
  return (x.what == selection::topic ? by_topic_ : by_prefix_)[x.text];
}

bool subscription_table::add(subscriber x) {
  const auto [at, fresh] = by_id_.try_emplace(x.id);
  if (!fresh) return false;
  auto& mine = at->second = std::move(x);
  auto& entry = entry_of(mine);
  ++entry.size;
  if (mine.is_follower())
    ++followers_;
  else
    entry.subscribers.emplace(mine.id, &mine);
  by_actor_.emplace(mine.who.id(), mine.id);
  counting_ += mine.first_and_last ? 1 : 0;
  return true;
}

bool subscription_table::remove(std::uint64_t id) {
  const auto found = by_id_.find(id);
  if (found == by_id_.end()) return false;
  const auto& gone = found->second;
  auto& entry = entry_of(gone);
  entry.subscribers.erase(id);
  if (gone.is_follower()) --followers_;
  if (gone.is_paced() && !group_of(gone)) entry.paced.erase(gone.interval());
  if (--entry.size == 0 && gone.what != selection::all)
    (gone.what == selection::topic ? by_topic_ : by_prefix_).erase(gone.text);
  by_actor_.erase({gone.who.id(), id});
  counting_ -= gone.first_and_last ? 1 : 0;
  by_id_.erase(found);
  return true;
}

subscriber* subscription_table::find(std::uint64_t id) {
  const auto found = by_id_.find(id);
  return found == by_id_.end() ? nullptr : &found->second;
}

std::vector<std::uint64_t> subscription_table::ids() const {
  std::vector<std::uint64_t> result;
  result.reserve(by_id_.size());
  for (const auto& [id, x] : by_id_) result.push_back(id);
  std::sort(result.begin(), result.end());
  return result;
}

std::vector<std::uint64_t> subscription_table::ids_of(std::uint64_t actor,
                                                      std::size_t limit) const {
  std::vector<std::uint64_t> result;
  for (auto at = by_actor_.lower_bound({actor, 0}); at != by_actor_.end(); ++at) {
    if (at->first != actor || result.size() == limit) break;
    result.push_back(at->second);
  }
  return result;
}

bool subscription_table::has_actor(std::uint64_t actor) const {
  const auto at = by_actor_.lower_bound({actor, 0});
  return at != by_actor_.end() && at->first == actor;
}

void subscription_table::for_each_group_of(std::string_view topic,
                                           const std::function<void(follower_group&)>& visit) {
  const auto visit_followers = [&visit](const std::string& /*text*/, const group& some) {
    if (some.followers) visit(*some.followers);
    return true;
  };
  visit_followers({}, all_);
  each_prefix(topic, visit_followers);
  if (const auto exact = by_topic_.find(topic); exact != by_topic_.end())
    visit_followers(exact->first, exact->second);
}

bool subscription_table::wanted(std::string_view topic) const {
  if (all_.size != 0 || by_topic_.find(topic) != by_topic_.end()) return true;
  bool found = false;
  each_prefix(topic, [&found](const std::string&, const group&) {
    found = true;
    return false;
  });
  return found;
}

} // namespace rollcall::actors
