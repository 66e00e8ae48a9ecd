// The calls that reach tracked actors: `dispatch` sends them a message, `resolve` returns handles.
#include "actors/monitoring/notices.hpp"
#include "actors/shard/clock.hpp"
#include "actors/shard/shard.hpp"

#include <algorithm>
#include <map>
#include <memory>
#include <string>
#include <utility>

namespace rollcall::actors {

namespace {

caf::error too_many_open_requests() {
  return make_error(errc::limit_reached,
                    std::to_string(open_requests::max_bytes >> 20)
                        + " MiB of dispatch and resolve calls are waiting for other nodes or for "
                          "this node's links: wait for replies before you send more");
}

/// A link leaves room for the stamp of a few hundred shards. A larger one counts as content.
caf::error check_stamped_size(const cluster::send_dispatch& message, const limits& limit) {
  constexpr std::size_t free_stamp_bytes = 4096;
  const auto size = message.content.size() + message.stamp.size();
  if (size <= free_stamp_bytes || size - free_stamp_bytes <= limit.max_dispatch_bytes) return {};
  return make_error(errc::too_large,
                    "the message has " + std::to_string(size)
                        + " bytes with the clocks of all shards, which exceeds max_dispatch_bytes: "
                          "send a smaller message, or raise the limit");
}

} // namespace

// -- dispatch -------------------------------------------------------------------------
//
// The shard of the topic sends the message to its local actors. The endpoint forwards it to the
// same shard on each other node that has actors in the topic. There is one path from the caller
// to each actor, so the messages of one caller arrive in order.

void shard::handle(const dispatch_msg& call, const reply_to<dispatch_reply>& reply) {
  const auto& limits = options().limits;
  if (const auto e = why_closed(); e != errc::none) return reply(make_error(e));
  if (call.topic.empty() || call.topic.size() > limits.max_topic_bytes)
    return reply(make_error(errc::bad_topic));
  std::optional<std::string> bytes;
  if (!call.local) {
    bytes = compat::message_bytes(pool_->system(), call.content);
    if (!bytes || (endpoint_ && compat::has_actor_handle(pool_->system(), *bytes)))
      return reply(make_error(errc::cannot_travel));
    if (bytes->size() > limits.max_dispatch_bytes)
      return reply(
          make_error(errc::too_large, "the message has " + std::to_string(bytes->size())
                                          + " bytes, and max_dispatch_bytes is "
                                          + std::to_string(limits.max_dispatch_bytes)
                                          + ": send a smaller message, or raise the limit"));
  }

  const auto receivers = receivers_.find(machine_->state(), call.topic);
  const bool travels = bytes && !receivers.remote.empty() && endpoint_;
  if (travels && requests_.is_full()) {
    // The sender of a message that is not a request gets no reply.
    const auto refusal = too_many_open_requests();
    notify({notice_level::warning, "message_lost", errc::limit_reached, pool_->node_name(),
            pool_->name(), "a dispatch was refused: " + text_of(refusal)});
    return reply(refusal);
  }
  cluster::send_dispatch request;
  std::vector<std::size_t> actors_by_node;
  if (travels) {
    request = {{},         pool_->name(),     number_,
               call.topic, std::move(*bytes), limits.max_dispatch_backlog};
    for (const auto& [node, actors] : receivers.remote) {
      request.nodes.push_back(node);
      actors_by_node.push_back(actors);
    }
    request.stamp = stamp_for(request.nodes);
    if (auto refusal = check_stamped_size(request, limits)) return reply(std::move(refusal));
  }
  dispatch_reply reached;
  reached.actors = deliver(receivers.local, call.content);
  reached.nodes = reached.actors != 0 ? 1 : 0;
  if (!travels) return reply(reached);

  const auto size = call.topic.size() + request.content.size() + request.stamp.size()
                    + request.nodes.size() * sizeof(std::string);
  requests_.send<cluster::dispatched>(
      endpoint_, std::move(request), size,
      [reply, reached, actors_by_node](const expected<cluster::dispatched>& outcome) mutable {
        // After an error the endpoint has exited, so no other node was reached.
        const auto nodes = outcome ? std::min(actors_by_node.size(), outcome->sent.size()) : 0;
        for (std::size_t i = 0; i < nodes; ++i) {
          if (!outcome->sent[i]) continue;
          ++reached.nodes;
          reached.actors += actors_by_node[i];
        }
        reply(reached);
      });
}

/// Returns the stamp for a message to these nodes, and has the changes that it names sent to them.
std::string shard::stamp_for(std::span<const std::string> nodes) {
  auto departure = order_.depart(nodes);
  for (const auto other : departure.must_push)
    if (other == number_)
      push_changes();
    else
      post_to(other, task::push);
  return std::move(departure.stamp);
}

void shard::push_changes() {
  const auto nodes = memory_->progress.take_push_requests();
  run(cluster::op_push{nodes});
}

void shard::post_to(std::uint32_t other, task which) const {
  auto why = errc::none;
  if (const auto to = pool_->handle(other, why)) compat::anon_send(to, timer_msg{which});
}

void shard::on_dispatch(cluster::message_for_topic message) {
  if (phase_ != phase::running) return;
  catch_up();
  order_.hold(message.from,
              {std::move(message.topic), std::move(message.content), std::move(message.stamp)},
              steady_now());
  release_dispatches();
}

void shard::share_progress(const cluster::actions& actions) {
  for (const auto waiter : memory_->progress.update(*machine_, actions.visible))
    post_to(waiter, task::release);
}

void shard::release_dispatches() {
  const auto released = order_.release(steady_now());
  for (const auto& node : released.overdue)
    notify({notice_level::warning, "message_early", errc::timed_out, pool_->node_name(),
            pool_->name(),
            "messages that " + node + " has dispatched are delivered before its presences, which "
                + "have not arrived in time: check the link to that node, whether the tracker has "
                  "reached a limit, and whether a handler blocks"});
  for (const auto& message : released.messages) deliver(message);
  if (released.wake_at) timers_.set_no_later_than(timer::release, *released.wake_at);
}

/// Delivers a message that another node has dispatched.
void shard::deliver(const cluster::stamped_message& message) {
  inbound_.release(message);
  const auto receivers = receivers_.find(machine_->state(), message.topic);
  if (receivers.local.empty()) return;
  if (const auto content = compat::message_of_bytes(pool_->system(), message.content))
    deliver(receivers.local, *content);
  else // The text names no topic, so that all such messages share one log line.
    notify({notice_level::warning, "message_lost", errc::none, pool_->node_name(), pool_->name(),
            "a message that another node has dispatched was dropped, because this program does "
            "not know its type: register the same type with CAF in all programs",
            false});
}

/// Returns the number of actors that were sent the message.
std::size_t shard::deliver(const std::vector<std::uint64_t>& actors,
                           const caf::message& content) const {
  std::size_t count = 0;
  for (const auto actor : actors)
    if (const auto to = memory_->monitors.find(actor)) {
      // Without a sender, the result of the receiver's handler is discarded.
      compat::anon_send(caf::actor_cast<caf::actor>(to), content);
      ++count;
    }
  return count;
}

// -- resolve --------------------------------------------------------------------------
//
// Every node counts its actors from 1, so an ID alone identifies nothing. A pid also names the
// node and the incarnation of a shard, and only that incarnation responds.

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
        actor = {result->handles[i], errc::none};
      }
    }
    finish_part();
  }
  void finish_part() {
    if (--open_parts != 0) return;
    auto first = actors.empty() ? nullptr : actors.front().handle;
    reply(resolve_reply{std::exchange(actors, {}), std::move(first)});
  }

  reply_to<resolve_reply> reply;
  std::vector<resolved_actor> actors;
  std::size_t open_parts = 0;
};

} // namespace

void shard::handle(const resolve_msg& call, const reply_to<resolve_reply>& reply) {
  if (const auto e = why_closed(); e != errc::none) return reply(make_error(e));
  if (call.who.size() > cluster::max_resolved)
    return reply(make_error(errc::limit_reached, "one call can resolve at most "
                                                     + std::to_string(cluster::max_resolved)
                                                     + " actors: split the list"));
  if (requests_.is_full()) return reply(too_many_open_requests());
  std::map<std::size_t, resolve_part> by_shard;
  std::map<std::string, resolve_part> by_node;
  for (std::size_t i = 0; i < call.who.size(); ++i) {
    const auto& who = call.who[i];
    resolve_part* part = nullptr;
    if (who.replica.name != pool_->node_name())
      part = &by_node[who.replica.name];
    else if (const auto number = pool_->shard_of_life(who.replica); number < pool_->size())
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
    auto why = errc::none;
    if (number == number_)
      all->add(part.positions, find_actors(part.who));
    else if (const auto other = pool_->handle(number, why))
      requests_.send<cluster::resolved>(other, cluster::find_actors{part.who}, part.bytes(),
                                        add_later(part));
    else
      all->finish_part();
  }
  for (const auto& [node, part] : by_node)
    if (endpoint_)
      requests_.send<cluster::resolved>(endpoint_,
                                        cluster::resolve_remote{pool_->name(), node, part.who},
                                        part.bytes(), add_later(part));
    else
      all->add(part.positions, make_error(errc::unreachable));
  all->finish_part();
}

/// Returns the handle of each actor that this incarnation tracks, and null for all others.
/// `reader_number` stands for the tracker's reader.
cluster::resolved shard::find_actors(const std::vector<cluster::actor_number>& who) const {
  cluster::resolved result{std::vector<caf::strong_actor_ptr>(who.size())};
  for (std::size_t i = 0; machine_ && i < who.size(); ++i)
    if (who[i].actor == reader_number.actor && who[i].life == reader_number.life)
      result.handles[i] = caf::actor_cast<caf::strong_actor_ptr>(pool_->reader());
    else if (who[i].life == machine_->self().inc && table().count_of_actor(who[i].actor) != 0)
      result.handles[i] = memory_->monitors.find(who[i].actor);
  return result;
}

} // namespace rollcall::actors
