#include "gateway/engine/engine.hpp"

#include "gateway/basics/timing.hpp"
#include "gateway/events/backend_queue.hpp"
#include "gateway/follow/followers.hpp"
#include "gateway/peers/lease_desk.hpp"
#include "gateway/peers/relay.hpp"
#include "gateway/rooms/rooms.hpp"
#include "gateway/sessions/session_table.hpp"
#include "gateway/transport/long_poll.hpp"

#include <utility>

namespace rollcall::gateway {

engine::engine(gateway_options o, environment& outside, std::string gateway_name, instant now,
               const load_limits& sizes)
    : context(std::move(o), outside, std::move(gateway_name), now, sizes),
      removals(*this, [this](const auto& topic, const auto& key,
                             instant before) { return expel(topic, key, before); }),
      slow(capacity, options.max_waiting_bytes),
      load(
          capacity, [this] { return sessions->updates().size(); }, env, timers),
      topics(std::make_unique<rooms>(*this, load)),
      others(std::make_unique<relay>(*this, targets_of_relay())),
      events(std::make_unique<broadcaster>(count, *topics, *others)),
      application_events(std::make_unique<backend_queue>(*this, load, *events)),
      http_events(std::make_unique<backend_queue>(*this, load, *events)),
      user_events(std::make_unique<backend_queue>(*this, load, *events)),
      leases(std::make_unique<lease_desk>(*this, *others, removals, successors)),
      sessions(std::make_unique<session_table>(*this, load, slow, *topics, *events, handlers,
                                               removals, successors)),
      polls(std::make_unique<long_polls>(*this, *sessions, slow, load.full_polls(), *others)),
      streams(
          std::make_unique<followers>(follow_limits::of(options), count,
                                      [this](const auto& key) { removals.on_departure(key); })) {}

engine::~engine() = default;

relay_targets engine::targets_of_relay() {
  return {
      *topics,
      load,
      [this](const auto& topic, const auto& key, const auto& id) {
        topic.empty() ? disconnect_here(key, id) : remove_here(topic, key, id);
      },
      [this](std::string_view description) { leases->adopt(description); },
      [this] {
        for (auto* x : backend_queues()) x->resume();
      },
      [this](const std::string& gateway) { removals.on_new_gateway(gateway); },
      [this](const std::string& gateway, bool said_bye) {
        removals.on_gateway_gone(gateway, said_bye);
      },
      [this] { banning.review(); },
      [this](const std::string& gateway, const ban_record& x) { banning.take_new(gateway, x); }};
}

void engine::on_start_progress(start_stage stage, bool has_keys, std::vector<std::string> nodes) {
  // The tracker's own notification may still be on its way.
  if (stage >= start_stage::synced && !caught_up) others->on_peers_changed();
  others->on_start_progress(stage, std::move(nodes));
  const bool awaits_bans = stage >= start_stage::linked && !caught_up && banning.awaits_peers();
  if (stage == start_stage::complete && !awaits_bans && !std::exchange(caught_up, true)) {
    topics->flush_all();
    leases->retry_all();
  }
  // Users cannot wait for the last stage, because it may wait for them to take over a drain.
  const bool has_bans =
      (stage >= start_stage::synced && !awaits_bans) || banning.has_bans_of_ready_peer();
  gate.on_progress(stage,
                   caught_up  ? ban_stage::complete
                   : has_bans ? ban_stage::sufficient
                              : ban_stage::missing,
                   has_keys);
  if (gate.is_cut_off()) sessions->close_all("the gateway cannot reach its peers");
}

void engine::check_tracker() {
  if (stopping || env.presences().is_running()) return;
  warn("the tracker has exited, so the gateway serves no more clients: stop the gateway, and start "
       "a new one with a running tracker");
  retire(false);
}

void engine::on_diff(const diff& changes) {
  topics->on_diff(changes);
  polls->joined(changes);
  sessions->on_diff(changes);
}

void engine::on_message(peer_message x) {
  const auto from = x.from;
  auto m = msg::decode(std::move(x));
  if (!m || others->on_message(from, *m) || leases->on_message(from, *m) || removals.on_message(*m)
      || successors.on_message(from, *m) || banning.on_message(from, *m))
    return;
  polls->forwarder().on_message(from, *std::move(m));
}

void engine::on_link_lost(const std::string& node) {
  polls->forwarder().link_lost(node);
  others->on_link_lost(node);
}

void engine::on_link_restored(const std::string& node) {
  polls->forwarder().link_back(node);
  others->resend_to(node);
}

void engine::disconnect_here(const std::string& key, const std::string& id) {
  removals.add({}, key, id);
}

void engine::remove_here(const std::string& topic, const std::string& key, const std::string& id) {
  removals.add(topic, key, id);
}

bool engine::expel(const std::string& topic, const std::string& key, instant before) {
  topic.empty() ? streams->disconnect(key, env.now(), before)
                : streams->remove(topic, key, env.now(), before);
  const bool had_session =
      topic.empty() ? sessions->disconnect(key, before) : sessions->remove(topic, key, before);
  access.expel(topic, key, before);
  leases->end_leases_of(key, topic, before);
  return had_session;
}

bool engine::apply_removals(follow_request& x) const {
  if (!x.subject || x.backend) return true;
  for (const auto& topic : removals.topics_of(*x.subject))
    if (topic.empty() || !x.topics.exclude(topic)) return false;
  return true;
}

void engine::enforce_ban(const std::string& topic, const std::string& key) {
  const auto end = [&](const followed_topics& x) {
    return ban_end(x.is_prefix ? "" : x.text, key);
  };
  if (streams->has_user(key)) streams->ban(topic, key, end, env.now());
  sessions->ban(topic, key);
  leases->ban(topic, key);
}

std::optional<millis> engine::apply_bans(follow_request& x) const {
  const auto now = env.wall_time();
  if (!x.obeys_bans() || x.topics.set_banned(bans.topics_of(*x.subject, now))) return std::nullopt;
  return bans.end_of(x.topics.is_prefix ? "" : x.topics.text, *x.subject, now);
}

void engine::apply_bans_to_streams() {
  streams->apply_bans([this](follow_request& x) { return apply_bans(x); }, env.now());
}

relay::confirmation_handlers engine::finishing_removal(const std::string& topic,
                                                       const std::string& key,
                                                       relay::confirmation done) {
  auto reply = [this, topic, done = std::move(done)](const std::vector<std::string>& nodes) {
    const char* what = topic.empty() ? "disconnect" : "removal";
    if (!nodes.empty()) ++count.disconnects_unconfirmed;
    for (const auto& node : nodes)
      warn("the gateway of node " + node + " has not confirmed a " + what
           + ": if that node is still running, repeat the " + what + " when its link is back");
    if (done) done(nodes);
  };
  // An early reply must not shorten the time in which the removal holds for a user who moves.
  auto conclude = [this, topic, key](const std::vector<std::string>& nodes) {
    removals.conclude(topic, key, nodes.empty());
  };
  return {std::move(reply), std::move(conclude)};
}

void engine::disconnect_key(const std::string& key, relay::confirmation done) {
  removals.begin({}, key, others->next_entry_id());
  others->send_disconnect(key, finishing_removal({}, key, std::move(done)));
}

void engine::remove_key(const std::string& topic, const std::string& key,
                        relay::confirmation done) {
  removals.begin(topic, key, others->next_entry_id());
  others->send_removal(topic, key, finishing_removal(topic, key, std::move(done)));
}

void engine::retire(bool draining) {
  if (std::exchange(stopping, true)) return;
  std::vector<std::string> users;
  sessions->collect_users(users);
  streams->collect_users(users);
  leases->collect_users(users);
  removals.announce_stop(users);
  gate.review();
  banning.review();
  for (auto* x : backend_queues()) x->flush();
  polls->stop();
  streams->stop(env.now());
  sessions->close_all("the gateway is stopping");
  leases->hand_over(draining);
  handlers.abandon_overdue();
  // A peer that has not heard of the drain would not pass its presences on to a node that starts.
  if (draining) others->confirm_links();
}

bool engine::waits_for_peers() const {
  return others->has_unconfirmed() || leases->is_handing_over() || banning.has_unacknowledged()
         || banning.store().is_saving();
}

millis engine::max_stop_time() const {
  return leases->awaits_successors() ? timing::stop_wait_for_successors : timing::stop_wait;
}

void engine::say_bye() {
  handlers.abandon();
  access.abandon();
  leases->abandon();
  banning.store().abandon();
  others->say_bye();
}

void engine::watch_streams() {
  if (streams->empty() || stream_timer_.pending()) return;
  stream_timer_.set(real_now() + std::chrono::seconds{1}, [this] {
    watch_streams();            // first, in case `tick` runs out of memory
    const auto now = env.now(); // This notices a freeze.
    streams->tick(now, env.wall_time(), env.frozen_time());
    if (bans.revision() != 0) apply_bans_to_streams(); // Some may have ended.
    if (streams->is_congested(env.now()))
      report_overload("streams wait for their state, because other streams have not read theirs: "
                      "follow fewer topics, or add gateways");
  });
}

} // namespace rollcall::gateway
