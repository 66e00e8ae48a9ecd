// The jobs of a shard besides tracking. They exist from its start to its exit.
//
// Thread-safety: none.
#pragma once

#include "actors/shard/link_waits.hpp"
#include "actors/shard/readiness_watch.hpp"
#include "actors/shard/routing/dispatcher.hpp"
#include "actors/shard/routing/key_messenger.hpp"
#include "actors/shard/routing/resolver.hpp"
#include "actors/shard/routing/topic_asker.hpp"
#include "actors/shard/shard_sync.hpp"

#include <functional>
#include <utility>

namespace rollcall::actors {

/// A part uses only those above it.
struct shard_parts {
  /// `run` passes an event to the state machine, and commits the step.
  shard_parts(const shard_services& context, std::function<void()> on_ready,
              std::function<void(const cluster::event&)> run)
      : machine(context.memory.driver.machine()),
        links(context, std::bind_front(&key_messenger::probe, &keys)),
        dispatches(context, links),
        keys(context, context.self, machine, dispatches),
        readiness(context, std::move(on_ready)),
        topic_asks(context, machine, dispatches, keys),
        resolves(context, machine.state()),
        syncs(context, std::move(run)) {}
  shard_parts(const shard_parts&) = delete;
  shard_parts& operator=(const shard_parts&) = delete;

  const cluster::gossip& machine;
  link_waits links;
  dispatcher dispatches;
  key_messenger keys;
  readiness_watch readiness;
  topic_asker topic_asks;
  resolver resolves;
  shard_sync syncs;
};

} // namespace rollcall::actors
