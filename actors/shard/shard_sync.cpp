// The calls that wait for a round trip to every peer. cluster/gossip/sync.cpp has the protocol.
#include "actors/shard/shard_sync.hpp"

#include "actors/shard/shard.hpp"

#include <algorithm>
#include <iterator>
#include <utility>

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

} // namespace

void shard::handle(const sync_msg& call, const reply_to<sync_reply>& reply) {
  if (const auto e = why_closed(); e != errc::none) return reply(make_error(e));
  if (!endpoint_) return reply(sync_reply{});
  if (requests_.is_full())
    return reply(make_error(errc::limit_reached,
                            "too many calls are waiting for this node's links: "
                            "wait for replies before you send more"));
  const millis timeout{std::min(call.timeout_ms, std::uint64_t{max_sync_timeout.count()})};
  // Only the endpoint knows which peers run this tracker. Its reply also arrives after its reports
  // of all links that are up, which a shard that has just started may not have yet.
  requests_.send<cluster::peer_list>(
      endpoint_, cluster::get_peers{true}, 0,
      [this, reply, timeout](const expected<cluster::peer_list>& peers) {
        if (!peers) return reply(sync_reply{}); // The endpoint has exited, and all links with it.
        const auto strangers = peers_without(pool_->name(), *peers);
        begin_sync({timeout, strangers}, reply);
      });
}

void shard::begin_sync(const cluster::op_sync& sync, const reply_to<sync_reply>& reply) {
  catch_up();
  auto actions = step(sync);
  if (actions.code == errc::none)
    sync_replies_.emplace(actions.sync, reply);
  else
    reply(make_error(actions.code,
                     "open syncs are waiting for " + std::to_string(cluster::max_sync_waits)
                         + " responses of peers: wait for replies before you send more"));
  commit(std::move(actions));
}

void add_sync_reply(sync_reply& sum, const sync_reply& part) {
  const auto unite = [](std::vector<std::string>& names, const std::vector<std::string>& more) {
    const auto old = std::exchange(names, {});
    std::set_union(old.begin(), old.end(), more.begin(), more.end(), std::back_inserter(names));
  };
  unite(sum.synced, part.synced);
  unite(sum.timed_out, part.timed_out);
  std::erase_if(sum.synced, [&](const std::string& name) {
    return std::binary_search(sum.timed_out.begin(), sum.timed_out.end(), name);
  });
}

expected<std::string> shard::handle(const await_drained_msg&) {
  if (const auto e = why_closed(); e != errc::none) return make_error(e);
  run(cluster::op_await_drained{});
  return machine_->missing_drained();
}

expected<std::size_t> shard::handle(const count_leaving_msg&) {
  return machine_ ? machine_->state().count_leaving() : std::size_t{0};
}

std::string missing_drained(const tracker& here) {
  std::string result;
  // Every shard is asked, so that their checks run at the same time.
  for (std::size_t number = 0; number < here.pool_size(); ++number) {
    auto missing = missing_drained(here, number);
    if (!missing && code_of(missing.error()) != errc::ignored) return render(missing.error());
    if (missing && result.empty()) result = std::move(*missing);
  }
  return result;
}

} // namespace rollcall::actors
