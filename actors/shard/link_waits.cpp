#include "actors/shard/link_waits.hpp"

#include "cluster/mesh/dispatch_link.hpp"

#include <utility>

namespace rollcall::actors {

void link_waits::await_room(const std::string& node, std::vector<cluster::waiter> all) {
  if (all.empty() || waiters_ + all.size() > max_waiters) return;
  ask_endpoint(cluster::send_dispatch::wait::room, {{node, {}}}, std::move(all));
}

bool link_waits::count_deliveries(const std::string& node, std::size_t receivers) {
  using action = cluster::delivery_windows::action;
  const auto todo = windows_.on_sent(node, receivers);
  if (todo == action::send_probe)
    probe_(node, cluster::dispatch_link::longest_wait_for_room, [this, node] {
      windows_.on_probe_ended(node);
      if (const auto ended = for_probe_.extract(node)) waiters_ -= ended.mapped().size();
    });
  return todo == action::wait && waiters_ < max_waiters;
}

void link_waits::await_deliveries(const std::string& node, cluster::waiter one) {
  ++waiters_;
  for_probe_[node].push_back(std::move(one));
}

void link_waits::before_step(const cluster::event& event) {
  if (const auto* up = std::get_if<cluster::link_up>(&event))
    windows_.on_link(std::string{up->node}, up->lacks_tracker);
  if (const auto* update = std::get_if<cluster::link_update>(&event))
    windows_.on_link(std::string{update->node}, update->lacks_tracker);
  if (const auto* lost = std::get_if<cluster::link_down>(&event))
    windows_.on_link_lost(std::string{lost->node});
}

void link_waits::await_replies(cluster::waiter one) {
  ask_endpoint(cluster::send_dispatch::wait::replies, {}, {std::move(one)});
}

void link_waits::clear() {
  for (const auto& [request, all] : std::exchange(open_, {})) waiters_ -= all.size();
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
