// Presences that an open connection keeps for `leave_grace`, because the application could not
// decide on their channels. The client is about to join those again.
//
// Thread-safety: the gateway's thread only.
#pragma once

#include "gateway/basics/context.hpp"
#include "gateway/sessions/lingering.hpp"

#include <functional>
#include <map>
#include <vector>

namespace rollcall::gateway {

class rejoin_grace {
public:
  using place = lingering_members::place;

  explicit rejoin_grace(context& c) : context_(c) {}

  /// Returns false if there is no grace, or no room. Otherwise it calls `expired` after the grace,
  /// unless the presence has been taken by then.
  [[nodiscard]] bool keep(const place& x, std::function<void()> expired) {
    const auto& o = context_.options;
    if (o.leave_grace.count() == 0 || ends_.size() >= o.client.max_channels) return false;
    ends_.try_emplace(x, context_.timers)
        .first->second.set(context_.env.now() + o.leave_grace, std::move(expired));
    return true;
  }
  /// Forgets the presence. Returns false if it was not kept.
  bool take(const place& x) { return ends_.erase(x) != 0; }
  void clear() noexcept { ends_.clear(); }

  std::vector<place> places() const {
    std::vector<place> all;
    all.reserve(ends_.size());
    for (const auto& [x, end] : ends_) all.push_back(x);
    return all;
  }

private:
  context& context_;
  std::map<place, timer> ends_;
};

} // namespace rollcall::gateway
