#include "gateway/peers/lease_duplicates.hpp"

#include "gateway/basics/timing.hpp"

#include <bit>
#include <utility>

namespace rollcall::gateway {

void lease_duplicates::watch(const std::string& name) {
  const auto& x = table_.at(name);
  if (!x.is_held() || x.generation == 0) return;
  watched_[name] = {x.topic, x.key, x.generation, x.expiry.due()};
  schedule_round();
}

std::size_t lease_duplicates::count_listed(const watched_lease& x) const {
  const auto all = context_.env.presences().list(x.topic);
  std::size_t count = 0;
  for (auto i = all.lower_bound(x.key); i != all.end() && (*i).key() == x.key; ++i)
    if (is_lease((*i).actor())) ++count;
  return count;
}

void lease_duplicates::schedule_round() {
  if (watched_.empty() || round_timer_.pending()) return;
  round_timer_.set(context_.env.now() + timing::lease_round, [this] { run_round(); });
}

void lease_duplicates::run_round() {
  schedule_round();
  std::map<std::pair<std::string, std::string>, std::size_t> counts; // Many leases may share a key.
  for (auto next = watched_.begin(); next != watched_.end();) {
    const auto at = next++;
    auto& [name, x] = *at;
    const auto* own = table_.find(name);
    if (own != nullptr ? !own->is_held() : context_.env.now() >= x.expires) {
      watched_.erase(at);
      continue;
    }
    if (own != nullptr) x.expires = own->expiry.due();
    const auto [count, is_new] = counts.try_emplace({x.topic, x.key});
    if (is_new) count->second = count_listed(x);
    const auto others = count->second - (own != nullptr && count->second != 0 ? 1 : 0);
    x.rounds = std::exchange(x.others, others) < others ? 1 : x.rounds + 1;
    // A claim may be lost, so it is repeated. The pauses double, since a key may well have two
    // leases.
    if (others != 0 && std::has_single_bit(x.rounds)) table_.claim(name, x.generation);
  }
}

} // namespace rollcall::gateway
