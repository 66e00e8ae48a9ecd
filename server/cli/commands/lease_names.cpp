#include "cli/commands/lease_names.hpp"

#include <algorithm>
#include <iterator>

namespace rollcall::tool {

namespace {

// A lease may end a little late, and later if its shard was blocked.
constexpr auto surely_ended = std::chrono::minutes{10};

} // namespace

void lease_names::add(const std::string& name, std::string topic, std::string key, entry x,
                      time_point now) {
  if (size_ >= forget_at_) {
    forget_ended(now);
    forget_at_ = std::max<std::size_t>(1024, 2 * size_);
  }
  if (names_[name].insert_or_assign({std::move(topic), std::move(key)}, x).second) ++size_;
}

const lease_names::entry* lease_names::find(std::string_view name, std::string_view topic,
                                            std::string_view key) const {
  const auto found = names_.find(name);
  if (found == names_.end()) return nullptr;
  const auto at = found->second.find({std::string{topic}, std::string{key}});
  return at == found->second.end() ? nullptr : &at->second;
}

std::vector<lease> lease_names::all_of(std::string_view name) const {
  std::vector<lease> result;
  if (const auto found = names_.find(name); found != names_.end())
    for (const auto& x : found->second) result.push_back(x.second.lease);
  return result;
}

std::size_t lease_names::renewed(const std::vector<std::string>& names,
                                 const std::set<lease>& missing, std::optional<duration> ttl,
                                 time_point now) {
  std::size_t result = 0;
  for (const auto& name : names) {
    const auto found = names_.find(name);
    if (found == names_.end()) continue;
    auto& all = found->second;
    size_ -= std::erase_if(all, [&](const auto& x) { return missing.contains(x.second.lease); });
    for (auto& [where, x] : all) {
      x.ttl = ttl.value_or(x.ttl);
      x.deadline = now + x.ttl;
    }
    if (all.empty())
      names_.erase(found);
    else
      ++result;
  }
  return result;
}

void lease_names::remove(std::string_view name, std::string_view topic, std::string_view key) {
  const auto found = names_.find(name);
  if (found == names_.end()) return;
  size_ -= found->second.erase({std::string{topic}, std::string{key}});
  if (found->second.empty()) names_.erase(found);
}

void lease_names::remove(std::string_view name) {
  const auto found = names_.find(name);
  if (found == names_.end()) return;
  size_ -= found->second.size();
  names_.erase(found);
}

void lease_names::forget_ended(time_point now) {
  for (auto at = names_.begin(); at != names_.end();) {
    size_ -= std::erase_if(at->second,
                           [&](const auto& x) { return x.second.deadline + surely_ended < now; });
    at = at->second.empty() ? names_.erase(at) : std::next(at);
  }
}

} // namespace rollcall::tool
