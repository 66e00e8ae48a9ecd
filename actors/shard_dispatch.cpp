// How to reach tracked actors: messages to all of a topic, and handles.
#include "actors/notices.hpp"
#include "actors/shard.hpp"
#include "base/presence_rules.hpp"

#include <map>
#include <memory>
#include <set>
#include <string>
#include <unordered_map>
#include <unordered_set>
#include <utility>

namespace rollcall::actors {

// -- messages to a topic ------------------------------------------------------------
//
// The shard of the topic knows its actors. It sends the message to its own actors; the
// endpoint sends it to the same shard on each other node with actors in the topic, which
// sends it to these. There is one path from the caller to each actor, so messages of one
// caller arrive in order.

namespace {

/// The actors in a topic, by replica, without leases and browsers.
using crowd = std::unordered_map<const replica_id*, std::unordered_set<std::uint64_t>>;

crowd crowd_of(const presence_list& all) {
  crowd result;
  for (const auto x : all)
    if (takes_messages(x.actor())) result[&x.replica()].insert(x.actor());
  return result;
}

} // namespace

std::size_t shard::hand_out(const std::unordered_set<std::uint64_t>& actors,
                            const caf::message& content) {
  std::size_t count = 0;
  for (const auto id : actors) {
    const auto found = memory_->tracked.find(id);
    if (found == memory_->tracked.end()) continue;
    if (const auto to = caf::actor_cast<caf::strong_actor_ptr>(found->second)) {
      // Without a sender, so that results of the handler are discarded.
      compat::anon_send(caf::actor_cast<caf::actor>(to), content);
      ++count;
    }
  }
  return count;
}

void shard::handle(const dispatch_msg& what, const reply_to<dispatch_reply>& answer) {
  const auto& [topic, content, local] = what;
  const auto& limits = pool_->options().limits;
  if (const auto e = closed(); e != errc::none) return answer(make_error(e));
  if (topic.empty() || topic.size() > limits.max_topic_bytes)
    return answer(make_error(errc::bad_topic));
  std::optional<std::string> bytes;
  if (!local) {
    bytes = compat::message_bytes(pool_->system(), content);
    if (!bytes || (endpoint_ && compat::has_actor_handle(pool_->system(), *bytes)))
      return answer(make_error(errc::cannot_travel));
    if (bytes->size() > limits.max_dispatch_bytes)
      return answer(make_error(errc::too_large, "max_dispatch_bytes"));
  }
  const auto& self = machine_->self();
  dispatch_reply sum;
  std::map<std::string, std::size_t> others; // actors, by node
  const auto list = table()->list(topic);
  for (const auto& [replica, actors] : crowd_of(list)) {
    if (*replica != self) {
      if (replica->name != self.name) others[replica->name] += actors.size();
      continue;
    }
    sum.actors = hand_out(actors, content);
    if (sum.actors != 0) sum.nodes = 1;
  }
  if (local || others.empty() || !endpoint_) return answer(sum);
  cluster::send_dispatch out;
  std::vector<std::size_t> counts;
  for (const auto& [node, count] : others) {
    out.nodes.push_back(node);
    counts.push_back(count);
  }
  out.tracker = pool_->name();
  out.shard = number_;
  out.topic = topic;
  out.content = std::move(*bytes);
  out.max_backlog = limits.max_dispatch_backlog;
  compat::request(this, endpoint_, caf::infinite, std::move(out))
      .then(
          [answer, sum, counts](const cluster::dispatched& x) mutable {
            for (std::size_t i = 0; i < std::min(counts.size(), x.sent.size()); ++i) {
              if (!x.sent[i]) continue;
              ++sum.nodes;
              sum.actors += counts[i];
            }
            answer(sum);
          },
          [answer, sum](const caf::error&) {
            answer(sum);
          }); // the endpoint has ended: there are no links
}

/// A dispatch of another node.
void shard::hand_out(const cluster::message_for_topic& x) {
  if (!machine_ || stopped_) return;
  const message_scope now{*this};
  const auto list = table()->list(x.topic);
  for (const auto& [replica, actors] : crowd_of(list)) {
    if (*replica != machine_->self()) continue;
    if (const auto content = compat::message_of_bytes(pool_->system(), x.content))
      hand_out(actors, *content);
    else // without the topic, so that it is one notice for all
      notify({notice_level::warning, "message_lost", errc::none, pool_->node_name(), pool_->name(),
              "another node has dispatched a message of a type that this program does not know: "
              "register the type with CAF here, too, in the same form",
              false});
  }
}

// -- handles of tracked actors ------------------------------------------------------
//
// Resolves pids to handles of tracked actors, on this node and others.
//
// Every node counts its actors from 1, so a number alone identifies nothing. The key is
// (node, life of a shard, number), and only a shard of that life responds.

namespace {

/// The pids that one shard or node is asked for, and their places in the request.
struct part {
  std::vector<cluster::actor_number> who;
  std::vector<std::size_t> places;
};

} // namespace

void shard::handle(const resolve_msg& question, const reply_to<resolve_reply>& answer) {
  const std::vector<pid>& who = question.who;
  if (const auto e = closed(); e != errc::none) return answer(make_error(e));
  if (who.size() > cluster::max_resolved)
    return answer(make_error(errc::limit_reached, "too many actors at once: ask for at most 4096"));
  const auto all = std::make_shared<gathering<resolve_reply>>([answer](expected<resolve_reply> x) {
    if (x && !x->actors.empty()) x->handle = x->actors.front().handle;
    answer(std::move(x));
  });
  all->sum.actors.assign(who.size(), {nullptr, errc::nopresence});
  std::map<std::size_t, part> here;  // by shard
  std::map<std::string, part> there; // by node
  for (std::size_t i = 0; i < who.size(); ++i) {
    const auto& x = who[i];
    part* of = nullptr;
    if (x.replica.name != pool_->node_name())
      of = &there[x.replica.name];
    else if (const auto number = pool_->shard_of_life(x.replica); number < pool_->size())
      of = &here[number];
    if (of == nullptr) continue;
    of->who.push_back({x.actor, x.replica.inc});
    of->places.push_back(i);
  }
  const auto found = [all](const part& of, const std::vector<caf::strong_actor_ptr>& handles) {
    for (std::size_t i = 0; i < std::min(of.places.size(), handles.size()); ++i)
      if (handles[i]) all->sum.actors[of.places[i]] = {handles[i], errc::none};
  };
  const auto failed = [all](const part& of, errc code) {
    for (const auto place : of.places) all->sum.actors[place].code = code;
  };
  const auto ask = [&](const auto& to, auto message, const part& of) {
    all->ask<cluster::resolved>(
        this, to, caf::infinite, std::move(message),
        [found, of](const cluster::resolved& x) { found(of, x.handles); },
        [failed, of](const caf::error& e) {
          const auto code = code_of(e);
          failed(of, code == errc::none ? errc::unreachable : code);
        });
  };
  for (const auto& [number, of] : here) {
    auto why = errc::none;
    if (number == number_)
      found(of, find(of.who));
    else if (const auto to = pool_->handle(number, why))
      ask(to, cluster::find_actors{of.who}, of);
  }
  for (const auto& [node, of] : there)
    if (endpoint_)
      ask(endpoint_, cluster::resolve_remote{pool_->name(), node, of.who}, of);
    else
      failed(of, errc::unreachable);
  all->asked();
}

std::vector<caf::strong_actor_ptr>
shard::find(const std::vector<cluster::actor_number>& who) const {
  std::vector<caf::strong_actor_ptr> result(who.size());
  for (std::size_t i = 0; machine_ && i < who.size(); ++i) {
    if (who[i].actor == reader_number.actor && who[i].life == reader_number.life)
      result[i] = caf::actor_cast<caf::strong_actor_ptr>(pool_->reader());
    if (who[i].life != machine_->self().inc) continue;
    const auto found = memory_->tracked.find(who[i].actor);
    if (found != memory_->tracked.end())
      result[i] = caf::actor_cast<caf::strong_actor_ptr>(found->second);
  }
  return result;
}

} // namespace rollcall::actors
