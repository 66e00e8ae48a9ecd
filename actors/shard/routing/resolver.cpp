#include "actors/shard/routing/resolver.hpp"

#include "cluster/runtime/library_turn.hpp"

#include <map>
#include <memory>
#include <string>
#include <utility>

namespace rollcall::actors {

namespace {

/// The pids that one shard or node is asked for.
struct resolve_part {
  std::size_t bytes() const noexcept {
    return who.size()
           * (sizeof(cluster::actor_number) + sizeof(std::size_t) + sizeof(resolved_actor));
  }

  std::vector<cluster::actor_number> who;
  std::vector<std::size_t> positions; ///< The position of each pid in the caller's list.
};

/// Collects the results of all parts, and replies after the last one.
struct resolution {
  void add(const std::vector<std::size_t>& positions, const expected<cluster::resolved>& result) {
    for (std::size_t i = 0; i < positions.size(); ++i) {
      auto& actor = actors[positions[i]];
      if (!result) {
        const auto code = code_of(result.error());
        actor.code = code == errc::none ? errc::unreachable : code;
      } else if (i < result->handles.size() && result->handles[i]) {
        actor = {held.emplace_back(result->handles[i]).get(), errc::none};
      }
    }
    finish_part();
  }
  void finish_part() {
    if (--open_parts != 0) return;
    reply(resolve_reply{std::exchange(actors, {})});
  }

  std::vector<cluster::held_actor> held; ///< They outlive the handles in `actors`.
  reply_to<resolve_reply> reply;
  std::vector<resolved_actor> actors;
  std::size_t open_parts = 0;
};

} // namespace

void resolver::resolve(const resolve_msg& call, const reply_to<resolve_reply>& reply) const {
  if (call.who.size() > cluster::max_resolved)
    return reply(make_error(errc::limit_reached, "one call can resolve at most "
                                                     + std::to_string(cluster::max_resolved)
                                                     + " actors: split the list"));
  if (shard_.requests.is_full()) return reply(open_requests::refusal());
  std::map<std::size_t, resolve_part> by_shard;
  std::map<std::string, resolve_part> by_node;
  for (std::size_t i = 0; i < call.who.size(); ++i) {
    const auto& who = call.who[i];
    resolve_part* part = nullptr;
    if (who.replica.name != shard_.tracker.node_name())
      part = &by_node[who.replica.name];
    else if (const auto number = shard_.tracker.shards().shard_of_life(who.replica);
             number < shard_.tracker.size())
      part = &by_shard[number];
    if (part == nullptr) continue;
    part->who.push_back({who.actor, who.replica.inc});
    part->positions.push_back(i);
  }

  const auto all = std::make_shared<resolution>();
  all->reply = reply;
  all->actors.assign(call.who.size(), {nullptr, errc::nopresence});
  all->open_parts = by_shard.size() + by_node.size() + 1; // The last line finishes the extra one.
  const auto add_later = [&all](const resolve_part& part) {
    return [all, positions = part.positions](const expected<cluster::resolved>& result) {
      all->add(positions, result);
    };
  };
  for (const auto& [number, part] : by_shard) {
    if (number == shard_.number)
      all->add(part.positions, find_actors(part.who));
    else if (const auto other = shard_.tracker.shards().handle(number))
      shard_.requests.send<cluster::resolved>(*other, cluster::find_actors{part.who}, part.bytes(),
                                              add_later(part));
    else
      all->finish_part();
  }
  for (const auto& [node, part] : by_node)
    if (shard_.endpoint)
      shard_.requests.send<cluster::resolved>(
          shard_.endpoint, cluster::resolve_remote{shard_.tracker.name(), node, part.who},
          part.bytes(), add_later(part));
    else
      all->add(part.positions, make_error(errc::unreachable));
  all->finish_part();
}

cluster::resolved resolver::find_actors(const std::vector<cluster::actor_number>& who) const {
  cluster::resolved result{std::vector<cluster::held_actor>(who.size())};
  for (std::size_t i = 0; i < who.size(); ++i)
    if (who[i].actor == reader_number.actor && who[i].life == reader_number.life)
      result.handles[i] = caf::actor_cast<caf::strong_actor_ptr>(shard_.tracker.reader());
    else if (who[i].life == state_.self().inc && state_.table().count_of_actor(who[i].actor) != 0)
      result.handles[i] = shard_.memory.monitors.find(who[i].actor);
  return result;
}

} // namespace rollcall::actors
