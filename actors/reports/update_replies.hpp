// The replies to updates that are committed, and that wait for those of the next updates.
//
// Waking a caller costs more than its update (cluster/runtime/wake_batch.hpp).
//
// Thread-safety: none.
#pragma once

#include "actors/reports/track_batch.hpp"

namespace rollcall::actors {

class update_replies {
public:
  using promise = caf::typed_response_promise<update_reply>;

  bool empty() const noexcept { return replies_.empty(); }

  /// Returns false if the replies must be released now. They do not wait once the clock has
  /// advanced, since the handler may be slow.
  bool add(promise to, const update_reply& reply, cluster::instant now) {
    replies_.emplace_back(std::move(to), reply);
    return std::exchange(last_added_, now) == now && replies_.size() < track_batch::max_size;
  }

  void release(caf::local_actor& shard) {
    if (empty()) return;
    const cluster::wake_batch together{shard};
    for (auto& [to, reply] : replies_) to.deliver(reply);
    replies_.clear();
  }

private:
  std::vector<std::pair<promise, update_reply>> replies_;
  cluster::instant last_added_{0};
};

} // namespace rollcall::actors
