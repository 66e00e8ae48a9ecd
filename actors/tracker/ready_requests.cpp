#include "actors/tracker/ready_requests.hpp"

#include "actors/messages/clock.hpp"
#include "actors/node/node_keeper.hpp"
#include "actors/tracker/shard_call.hpp"
#include "rollcall/ready.hpp"

#include <utility>

namespace rollcall::actors {

namespace {

/// The rules have timeouts of seconds, and a transfer takes milliseconds.
constexpr millis ready_check_interval{20};

/// Asks the shards from `number` on, one after the other.
void add_shards(const std::shared_ptr<tracker_state>& home, std::size_t number,
                const std::shared_ptr<cluster::node_snapshot>& snapshot,
                const reply_to<cluster::node_snapshot>& reply, work_kind kind) {
  for (; number < home->size() && !snapshot->peers.empty(); ++number) {
    const auto next = home->shards().handle(number);
    if (next)
      return run_in<shard>(
          *next,
          [=](shard& self) {
            snapshot->shards.push_back(self.replicas());
            if (self.stats().lives_refused > 0) snapshot->rejects_incarnations = true;
            add_shards(home, number + 1, snapshot, reply, kind);
          },
          kind);
    if (next.error() != errc::ignored) return reply(make_error(next.error()));
  }
  reply(std::move(*snapshot));
}

} // namespace

void collect_snapshot(const std::shared_ptr<tracker_state>& home, const node_state& node,
                      const reply_to<cluster::node_snapshot>& done, work_kind kind) {
  if (const auto why = node.refusal()) return done(make_error(why.code, why.message));
  const shared_reply reply{
      to_result{std::make_shared<call_result<cluster::node_snapshot>>(done), errc::shutting_down}};
  const auto take_peers = [home, reply, kind](expected<cluster::peer_list> peers) {
    if (!peers) return reply(peers.error());
    const auto snapshot = std::make_shared<cluster::node_snapshot>();
    snapshot->tracker = home->name();
    snapshot->peers = std::move(peers->contacts);
    add_shards(home, 0, snapshot, reply, kind);
  };
  run_in<node_keeper>(node.actor(), [take_peers](node_keeper& keeper) {
    keeper.ask_endpoint<cluster::peer_list>(cluster::get_peers{}, take_peers);
  });
}

cluster::readiness_verdict find_missing(cluster::readiness& rules, tracker_state& home,
                                        const expected<cluster::node_snapshot>& snapshot,
                                        const node_state& node) {
  if (!snapshot) return {render(snapshot.error())};
  auto verdict = rules.evaluate(*snapshot, running_now(home.system()));
  if (verdict.needs_warning && !home.readiness().has_warned_of_exclusion.test_and_set())
    node.warn(verdict.missing);
  for (const auto& peer : verdict.skipped)
    node.warn("this node is ready without the presences of " + peer.name + ": " + peer.reason);
  return verdict;
}

void ready_requests::add(const ready_msg& request, const reply_to<void>& reply) {
  const auto home = home_.lock();
  if (home->ended() != errc::none) return reply(make_error(home->ended()));
  if (!home->node() || home->readiness().is_ready(detail::default_alone_after)) return reply({});
  if (by_deadline_.size() >= max_waiting)
    return reply(
        make_error(errc::limit_reached,
                   std::to_string(max_waiting)
                       + " requests are waiting for readiness: let one actor ask for all"));
  if (!rules_) rules_.emplace(running_now(), std::max(alone_at_ - running_now(), millis{0}));
  const auto timeout = std::min(request.timeout_ms, std::uint64_t{millis::max().count()});
  by_deadline_.emplace(deadline_after(millis{static_cast<millis::rep>(timeout)}), reply);
  if (!timer_is_set_) check();
}

void ready_requests::answer_all(const expected<void>& result) {
  for (const auto& [deadline, reply] : std::exchange(by_deadline_, {})) reply(result);
}

void ready_requests::check() {
  timer_is_set_ = !by_deadline_.empty();
  if (!timer_is_set_) return;
  owner_.run_after(ready_check_interval, [this] {
    const auto now = cluster::steady_time();
    while (!by_deadline_.empty() && by_deadline_.begin()->first <= now)
      by_deadline_.extract(by_deadline_.begin()).mapped()(make_error(errc::timed_out, missing_));
    check();
  });
  if (std::exchange(snapshot_is_pending_, true)) return;
  const auto home = home_.lock();
  collect_snapshot(home, *home->node(), [this, actor = self_.address()](const auto& snapshot) {
    post(caf::actor_cast<caf::actor>(actor), [this, snapshot] { take_snapshot(snapshot); });
  });
}

void ready_requests::take_snapshot(const expected<cluster::node_snapshot>& snapshot) {
  snapshot_is_pending_ = false;
  const auto home = home_.lock();
  if (home->readiness().is_ready(detail::default_alone_after)) return answer_all({});
  const auto& node = *home->node();
  if (const auto why = node.refusal()) return answer_all(make_error(why.code, why.message));
  missing_ = find_missing(*rules_, *home, snapshot, node).missing;
  if (!missing_.empty()) return;
  home->readiness().set_ready(detail::default_alone_after);
  answer_all({});
}

} // namespace rollcall::actors
