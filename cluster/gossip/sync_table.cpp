#include "cluster/gossip/sync_table.hpp"

#include <algorithm>

namespace rollcall::cluster {

std::uint64_t sync_table::open(const std::vector<std::string>& peers, instant deadline) {
  const auto number = ++last_number_;
  open_.emplace(number, entry{deadline, peers.size(), {peers.begin(), peers.end()}, {}});
  by_deadline_.emplace(deadline, number);
  for (const auto& name : peers) by_peer_[name].insert(number);
  waits_ += peers.size();
  if (peers.empty()) close(number);
  return number;
}

std::vector<std::string> sync_table::awaited_peers() const {
  std::vector<std::string> names;
  names.reserve(by_peer_.size());
  for (const auto& [name, numbers] : by_peer_) names.push_back(name);
  return names;
}

std::optional<instant> sync_table::next_deadline() const {
  if (by_deadline_.empty()) return std::nullopt;
  return by_deadline_.begin()->first;
}

void sync_table::settle(const std::string& peer, std::uint64_t number, bool synced) {
  const auto found = by_peer_.find(peer);
  if (found == by_peer_.end()) return;
  auto& numbers = found->second;
  for (auto i = numbers.begin(); i != numbers.end() && *i <= number; i = numbers.erase(i)) {
    auto& sync = open_.at(*i);
    sync.awaited.erase(peer);
    if (synced) sync.synced.push_back(peer);
    if (sync.awaited.empty()) close(*i);
  }
  if (numbers.empty()) by_peer_.erase(found);
}

void sync_table::expire(instant now) {
  while (!by_deadline_.empty() && by_deadline_.begin()->first <= now)
    close(by_deadline_.begin()->second);
}

void sync_table::close(std::uint64_t number) {
  auto sync = std::move(open_.at(number));
  open_.erase(number);
  by_deadline_.erase({sync.deadline, number});
  waits_ -= sync.peers;
  for (const auto& name : sync.awaited) {
    auto& numbers = by_peer_.at(name);
    numbers.erase(number);
    if (numbers.empty()) by_peer_.erase(name);
  }
  std::sort(sync.synced.begin(), sync.synced.end());
  results_.push_back({number, std::move(sync.synced), {sync.awaited.begin(), sync.awaited.end()}});
}

} // namespace rollcall::cluster
