#include "actors/shard/shard_sync.hpp"

#include <algorithm>
#include <string>

namespace rollcall::actors {

namespace {

std::vector<std::string> peers_without(const std::string& tracker, const cluster::peer_list& all) {
  std::vector<std::string> names;
  for (const auto& peer : all.contacts)
    if (peer.state == cluster::contact_state::linked
        && std::find(peer.trackers.begin(), peer.trackers.end(), tracker) == peer.trackers.end())
      names.push_back(peer.name);
  return names;
}

void reply_to_all(const std::vector<reply_to<sync_reply>>& callers,
                  const expected<sync_reply>& result) {
  for (const auto& reply : callers) reply(result);
}

} // namespace

void shard_sync::add(const sync_msg& call, const reply_to<sync_reply>& reply) {
  const millis timeout{std::min(call.timeout_ms, std::uint64_t{max_sync_timeout.count()})};
  waiting_[timeout].push_back(reply);
  if (asking_.empty()) ask_endpoint();
}

void shard_sync::ask_endpoint() {
  const auto request = ++requests_;
  if (waiting_.empty()) return;
  asking_ = std::exchange(waiting_, {});
  if (!shard_.endpoint) return endpoint_changed();
  shard_.requests.send<cluster::peer_list>(
      shard_.endpoint, cluster::get_peers{true}, 0,
      [this, request](const expected<cluster::peer_list>& peers) {
        if (request != requests_) return;
        if (!peers) return endpoint_changed();
        begin(*peers);
        ask_endpoint();
      });
}

// All links have ended with the endpoint, so there is no peer to wait for.
void shard_sync::endpoint_changed() {
  for (const auto& [timeout, group] : std::exchange(asking_, {})) reply_to_all(group, sync_reply{});
  ask_endpoint();
}

void shard_sync::begin(const cluster::peer_list& peers) {
  const auto strangers = peers_without(shard_.tracker.name(), peers);
  for (auto& [timeout, group] : std::exchange(asking_, {})) {
    beginning_ = std::move(group);
    run_(cluster::op_sync{timeout, strangers});
    if (beginning_.empty()) continue;
    reply_to_all(std::exchange(beginning_, {}),
                 make_error(errc::limit_reached,
                            "open syncs are waiting for " + std::to_string(cluster::max_sync_waits)
                                + " responses of peers: wait for replies before you send more"));
  }
}

void shard_sync::after_report(const cluster::actions& step) {
  if (step.sync != 0) open_.emplace(step.sync, std::exchange(beginning_, {}));
  for (const auto& result : step.synced)
    if (const auto group = open_.extract(result.number))
      reply_to_all(group.mapped(), sync_reply{result.synced, result.timed_out});
}

void shard_sync::fail_all(errc why) {
  const auto fail = [why](auto& groups) {
    for (const auto& [key, group] : std::exchange(groups, {})) reply_to_all(group, make_error(why));
  };
  fail(open_);
  fail(asking_);
  fail(waiting_);
}

} // namespace rollcall::actors
