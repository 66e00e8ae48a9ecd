#include "actors/shard/link_waits.hpp"

#include <utility>

namespace rollcall::actors {

void link_waits::await_room(const std::string& node, std::vector<cluster::waiter> all) {
  if (all.empty() || waiters_ + all.size() > max_waiters) return;
  ask_endpoint(cluster::send_dispatch::wait::room, {{node, {}}}, std::move(all));
}

void link_waits::await_replies(cluster::waiter one) {
  ask_endpoint(cluster::send_dispatch::wait::replies, {}, {std::move(one)});
}

void link_waits::clear() {
  waiters_ = 0;
  const auto ended = std::exchange(open_, {});
}

void link_waits::ask_endpoint(cluster::send_dispatch::wait what,
                              std::vector<cluster::send_dispatch::route> routes,
                              std::vector<cluster::waiter> all) {
  if (!shard_.endpoint) return;
  waiters_ += all.size();
  open_.emplace(++requests_, std::move(all));
  shard_.requests.send<cluster::dispatched>(
      shard_.endpoint,
      cluster::send_dispatch{.tracker = {},
                             .max_backlog = shard_.tracker.options().limits.max_dispatch_backlog,
                             .routes = std::move(routes),
                             .awaits = what},
      0, [this, request = requests_](const expected<cluster::dispatched>& /*empty*/) {
        if (const auto ended = open_.extract(request)) waiters_ -= ended.mapped().size();
      });
}

} // namespace rollcall::actors
