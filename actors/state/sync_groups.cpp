#include "actors/state/sync_groups.hpp"

#include <algorithm>
#include <iterator>
#include <string>
#include <utility>

namespace rollcall::actors {

void add_sync_reply(sync_reply& sum, const sync_reply& part) {
  std::erase_if(sum.synced, [&](const std::string& name) {
    return !std::binary_search(part.synced.begin(), part.synced.end(), name);
  });
  const auto before = std::exchange(sum.timed_out, {});
  std::set_union(before.begin(), before.end(), part.timed_out.begin(), part.timed_out.end(),
                 std::back_inserter(sum.timed_out));
}

std::shared_ptr<sync_groups::group>
sync_groups::join(const sync_msg& call, const reply_to<sync_reply>& reply, cluster::instant now) {
  std::unique_lock lock{mutex_};
  if (callers_ >= max_callers) {
    lock.unlock();
    reply(make_error(errc::limit_reached,
                     std::to_string(max_callers)
                         + " syncs are open: wait for replies before you send more"));
    return nullptr;
  }
  auto& joined = joinable_[call.timeout_ms];
  const bool is_new = !joined || now - joined->opened > max_age;
  if (is_new) joined = std::make_shared<group>(group{call.timeout_ms, now, callers_ == 0});
  joined->callers.push_back(reply);
  ++callers_;
  return is_new ? joined : nullptr;
}

reply_to<sync_reply> sync_groups::close(const std::shared_ptr<group>& closed) {
  const std::lock_guard guard{mutex_};
  if (const auto i = joinable_.find(closed->timeout_ms);
      i != joinable_.end() && i->second == closed)
    joinable_.erase(i);
  return [this, closed](const expected<sync_reply>& result) {
    std::unique_lock lock{mutex_};
    callers_ -= closed->callers.size();
    lock.unlock();
    for (const auto& reply : closed->callers) reply(result);
  };
}

} // namespace rollcall::actors
