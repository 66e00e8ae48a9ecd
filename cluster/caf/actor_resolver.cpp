#include "cluster/caf/actor_resolver.hpp"

#include <memory>

namespace rollcall::cluster {

namespace {

constexpr std::chrono::seconds resolve_timeout{10};

std::vector<std::uint64_t> actor_ids(const std::vector<caf::actor>& actors) {
  std::vector<std::uint64_t> ids;
  ids.reserve(actors.size());
  for (const auto& actor : actors) ids.push_back(actor.id());
  return ids;
}

} // namespace

caf::result<resolved> actor_resolver::ask_peer(std::uint64_t channel, const caf::actor& peer,
                                               const resolve_remote& wanted) {
  if (wanted.who.empty()) return resolved{};
  auto promise = compat::make_promise<resolved>(self_);
  const auto id = to_peers_.open(promise, std::vector<std::uint64_t>(wanted.who.size(), channel));
  const auto on_error = [this, id](const caf::error& why) {
    fail(id, code_of(why) == errc::limit_reached ? errc::limit_reached : errc::unreachable);
  };
  for (std::size_t i = 0; i < wanted.who.size(); ++i) {
    const auto on_handle = [this, id, i](const caf::strong_actor_ptr& handle) {
      if (auto done = to_peers_.on_response(id, i, handle))
        done->caller.deliver(resolved{std::move(done->handles)});
    };
    const auto& who = wanted.who[i];
    auto query = caf::make_message(wanted.tracker, who.actor, who.life.start_us, who.life.salt);
    compat::request(self_, peer, resolve_timeout, std::move(query)).then(on_handle, on_error);
  }
  return promise;
}

void actor_resolver::fail(std::uint64_t id, errc code) {
  if (auto caller = to_peers_.fail(id)) caller->deliver(make_error(code));
}

void actor_resolver::on_channel_lost(std::uint64_t channel) {
  for (const auto id : to_peers_.awaiting(channel)) fail(id, errc::unreachable);
}

bool actor_resolver::has_room(const std::vector<caf::actor>& shards) const {
  return to_shards_.has_room(actor_ids(shards), max_open_per_shard_);
}

caf::result<caf::strong_actor_ptr> actor_resolver::ask_shards(const std::vector<caf::actor>& shards,
                                                              const actor_number& who) {
  auto promise = compat::make_promise<caf::strong_actor_ptr>(self_);
  const auto id = to_shards_.open(promise, actor_ids(shards));
  const auto is_uncertain = std::make_shared<bool>(false); // A shard is restarting.
  for (std::size_t i = 0; i < shards.size(); ++i) {
    const auto add = [this, id, i, is_uncertain](const resolved& found) {
      if (found.handles.empty()) *is_uncertain = true;
      auto done =
          to_shards_.on_response(id, i, found.handles.empty() ? held_actor{} : found.handles[0]);
      if (!done) return;
      caf::strong_actor_ptr tracked;
      for (const auto& handle : done->handles)
        if (handle) tracked = handle.get();
      if (!tracked && *is_uncertain)
        done->caller.deliver(make_error(errc::unreachable));
      else
        done->caller.deliver(std::move(tracked));
    };
    // The peer has the timeout. One here would end the request while it is still in the mailbox.
    compat::request(self_, shards[i], caf::infinite, find_actors{{who}})
        .then(add, [add](const caf::error&) { add({}); });
  }
  return promise;
}

void actor_resolver::clear() {
  to_peers_ = {};
  to_shards_ = {};
}

} // namespace rollcall::cluster
