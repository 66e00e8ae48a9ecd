#include "test/actors/schedules/world.hpp"

#include "test/actors/schedules/histories.hpp"

#include <array>
#include <thread>

namespace schedules {

using namespace rollcall;
using namespace std::chrono_literals;

world::world(std::uint64_t seed) : random_(seed) {
  tracker_options options{.name = "lobby", .pool_size = 1 + draw(3), .broadcast_period = 200ms};
  options.down_period = 10min; // A busy machine hides nobody.
  options.link_grace = 50ms;   // A killed tracker's presences stay for this long.
  options.limits.max_subscriptions = 2 + draw(4);
  if (draw(2) == 0) options.limits.batch = options.limits.subscriber_credit = 2;
  if (draw(4) == 0) options.flush_interval = 30ms; // Above the default, changes always wait.
  const auto count = 2 + draw(2);
  note(fmt::format("{} nodes, {} shards, batch {}, max_subscriptions {}", count, options.pool_size,
                   options.limits.batch, options.limits.max_subscriptions));
  for (std::size_t i = 0; i < count; ++i)
    sites_.push_back(std::make_unique<site>(std::string(1, "abc"[i]), options));
  for (const auto& here : sites_) {
    for (const auto& other : sites_)
      if (other != here) here->seeds.push_back(other->relay->address());
    here->spawn_node();
    here->spawn_tracker();
  }
}

void world::run() {
  if (draw(2) == 0) settle();
  for (auto steps = 10 + draw(20); steps != 0; --steps) {
    if (const auto kind = draw(20); kind < 13)
      use(any_site());
    else if (kind < 17)
      disturb(any_site());
    else if (kind < 19)
      std::this_thread::sleep_for(std::chrono::microseconds{draw(3000)});
    else
      settle();
  }
  for (const auto& here : sites_) here->note_link_events();
  settle();
  if (draw(2) == 0) {
    check_histories(sites_, random_());
    settle();
  }
  check_dispatch_order();
  check_sync();
  end_systems();
}

// -- steps ----------------------------------------------------------------------------

void world::use(site& here) {
  const auto number = draw(here.clients.size());
  auto& actor = client::of(here.clients[number]);
  const auto kind = draw(14);
  if (kind < 5) return send_changes(actor);
  if (kind < 9) return subscribe(here, actor);
  if (kind == 9) {
    const auto id = 1 + draw(2);
    note(fmt::format("{} unsubscribes ID {}", actor.key, id));
    actor.post([id](client& self) { self.unsubscribe(id); });
  } else if (kind == 10) {
    note(actor.key + " sends queries");
    actor.post([way = static_cast<route>(draw(3))](client& self) { self.query(way); });
  } else if (kind == 11) {
    note(here.name + " subscribes callbacks");
    here.subscribe_callbacks();
  } else if (kind == 12) {
    note(here.name + " has slow handlers");
    compat::anon_send(here.lobby.actor, info_msg{});
  } else {
    note(actor.key + " is killed");
    here.replace_client(number);
  }
}

void world::send_changes(client& actor) {
  constexpr std::array operations{"track", "update", "untrack", "untrack all"};
  constexpr std::array routes{"tracker_actor", "tracker", "async"};
  for (auto count = 1 + draw(6); count != 0; --count) {
    const auto what = draw(2) == 0 ? 0 : draw(operations.size());
    const auto way = draw(routes.size());
    const auto& room = rooms[draw(rooms.size())];
    note(fmt::format("{}: {} in {} by {}", actor.key, operations[what], room, routes[way]));
    actor.post([=](client& self) {
      self.change(static_cast<operation>(what), room, static_cast<route>(way));
    });
  }
}

void world::subscribe(site& here, client& actor) {
  const auto& there = any_site();
  const auto record = std::make_shared<subscription_record>(subscription_record{
      there.lobby.record, draw(2) == 0 ? "" : rooms[draw(rooms.size())], draw(3)});
  const bool at_reader = draw(4) == 0 || &there != &here;
  auto source = caf::actor_cast<caf::actor>(here.lobby.actor);
  if (at_reader) {
    const auto node = find_node(here.node);
    require(static_cast<bool>(node), "a node starts");
    const auto reader = node->find_reader(there.name, "lobby");
    if (!reader) return; // There is no link at the moment.
    source = caf::actor_cast<caf::actor>(*reader);
  }
  note(fmt::format("{} subscribes to '{}' with ID {} at the {} of {}", actor.key, record->topic,
                   record->id, at_reader ? "reader" : "tracker", there.name));
  actor.post([source, record](client& self) { self.subscribe(source, record); });
}

void world::disturb(site& here) {
  constexpr std::array causes{"an exit message", "kill", "stop_msg", "a link"};
  constexpr std::array sides{"both sides", "the dialing side", "its own side"};
  const auto cause = draw(causes.size());
  if (const auto kind = draw(16); kind < 4) {
    note(fmt::format("the tracker of {} stops by {}", here.name, causes[cause]));
    here.restart_tracker(static_cast<stop_by>(cause));
  } else if (kind < 7) {
    note(fmt::format("the node {} stops by {}", here.name, causes[cause]));
    here.restart_node(static_cast<stop_by>(cause));
  } else if (kind < 10) {
    const auto shard = draw(here.lobby.value.pool_size());
    note(fmt::format("shard {} of {} is killed", shard, here.name));
    here.kill_shard(shard);
  } else if (kind < 14) {
    const auto side = draw(sides.size());
    note(fmt::format("connections to {} are reset on {}", here.name, sides[side]));
    here.relay->reset(static_cast<test::relay::side>(side));
  } else if (kind == 14) {
    note("the shards of " + here.name + " keep crashing");
    here.crash_shards_until_tracker_fails();
  } else {
    note("another node claims the name " + here.name);
    here.claim_name_elsewhere();
  }
}

// -- checks of the whole cluster ------------------------------------------------------

void world::settle() {
  note("settle");
  for (const auto& here : sites_) {
    here->check_requests();
    await("all shards run", [&] { return static_cast<bool>(here->lobby.value.stats()); });
    // Lists that agree prove a working link only if each node has news.
    require(static_cast<bool>(here->lobby.value.track_lease(rooms[0], fresh_key(), {}, 1h)),
            "a healthy tracker accepts a lease");
  }
  await("all lists agree, and show no actor that has exited", [this] { return lists_agree(); });
  for (const auto& here : sites_)
    await("the subscribers of " + here->name + " are up to date or were told, and no other is left",
          [&] { return subscriptions_agree(*here); });
}

bool world::lists_agree() const {
  const auto& first = sites_.front()->lobby.value;
  // It is read once, or two nodes that differ could each match it at a different moment.
  const auto refs = refs_of(first);
  std::set<std::string, std::less<>> live;
  for (const auto& here : sites_) {
    if (refs_of(here->lobby.value) != refs) return false;
    for (const auto& actor : here->clients) live.insert(client::of(actor).key);
  }
  for (const auto& room : rooms)
    for (const auto presence : first.list(room))
      if (!presence.key().starts_with("lease") && !live.contains(presence.key())) return false;
  return true;
}

bool world::subscriptions_agree(const site& source) const {
  const auto stats = source.lobby.value.stats();
  const auto lock = lock_records();
  auto records = source.callback_subscriptions;
  for (const auto& here : sites_)
    for (const auto& actor : here->clients)
      for (const auto& [from, record] : client::of(actor).subscriptions) records.push_back(record);
  std::size_t in_shards = 0;
  for (const auto& record : records) {
    if (record->now == subscription_record::phase::requested) return false;
    if (record->now != subscription_record::phase::active) continue;
    if (record->source->down) return false;
    if (record->source != source.lobby.record) continue;
    if (!record->agrees_with(source.lobby.value)) return false;
    in_shards += record->shard_count(source.lobby.value);
  }
  return stats && stats->subscriptions == in_shards;
}

void world::check_dispatch_order() {
  auto& sender = any_site();
  note(sender.name + " tracks and dispatches");
  for (const auto& here : sites_)
    require(static_cast<bool>(here->lobby.value.track(here->clients[0], "inbox", here->name)),
            "a healthy tracker accepts a track");
  await("all lists agree", [this] { return lists_agree(); });
  compat::anon_send(any_site().lobby.value.shard_for(rooms[draw(rooms.size())]), info_msg{});
  for (const auto& room : rooms)
    client::of(sender.clients[1]).post([room, key = fresh_key()](client& self) {
      self.track_and_dispatch(room, key);
    });
  for (const auto& here : sites_)
    await("each dispatch arrives",
          [&] { return client::of(here->clients[0]).dispatches == std::ssize(rooms); });
}

void world::check_sync() {
  const auto& caller = any_site();
  note(caller.name + " syncs");
  const auto key = fresh_key();
  const auto& room = rooms[draw(rooms.size())];
  for (const auto& here : sites_) {
    require(static_cast<bool>(here->lobby.value.track_lease(room, key + here->name, {}, 1h)),
            "a healthy tracker accepts a lease");
    if (draw(2) == 0) compat::anon_send(here->lobby.actor, info_msg{});
  }
  const auto reply = caller.lobby.value.sync(patience);
  require(reply && reply->synced.size() == sites_.size() - 1, "a sync reaches each linked peer");
  for (const auto& here : sites_)
    require(!here->lobby.value.get_by_key(room, key + caller.name).empty()
                && !caller.lobby.value.get_by_key(room, key + here->name).empty(),
            "after a sync, both sides list what the other had acknowledged");
}

void world::end_systems() {
  while (!sites_.empty()) {
    const auto name = sites_.back()->name;
    const auto tracker = sites_.back()->lobby.record;
    const auto network = sites_.back()->relay; // It outlives the node, as a real one does.
    note("the actor system of " + name + " ends");
    sites_.pop_back();
    require(tracker->down, "a tracker ends with its actor system");
    for (const auto& here : sites_)
      await("a tracker says goodbye when its actor system ends", [&] {
        // Without a goodbye, its presences would only be hidden.
        const auto listed = here->lobby.value.dirty_list(rooms[0]);
        return std::none_of(listed.begin(), listed.end(),
                            [&](const auto& presence) { return presence.replica().name == name; });
      });
  }
}

} // namespace schedules
