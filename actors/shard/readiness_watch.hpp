// Tells a shard when its tracker is ready. It asks the tracker only if the shard needs to know.
//
// Thread-safety: none.
#pragma once

#include "actors/shard/held_calls.hpp"
#include "actors/shard/shard_services.hpp"

#include <functional>
#include <string>
#include <utility>

namespace rollcall::actors {

/// Returns what the checks have found so far, without a lock. Any thread may call it.
held_calls::stage known_stage(const tracker_state&) noexcept;

class readiness_watch {
public:
  readiness_watch(shard_services context, std::function<void()> on_ready)
      : shard_(context), on_ready_(std::move(on_ready)) {}

  /// It does not ask, since the question settles that a node without peers is ready.
  held_calls::stage stage() const noexcept { return known_stage(shard_.tracker); }
  /// If it returns false, `on_ready` is called when that has changed.
  bool check();
  /// Asks again if the tracker has rejected the question. Call it now and then.
  void retry();
  const std::string& missing() const noexcept { return missing_; }

private:
  enum class status : std::uint8_t { idle, asking, rejected };

  void ask();

  shard_services shard_;
  std::function<void()> on_ready_;
  status status_ = status::idle;
  std::string missing_ = "it is waiting for the presences of its peers";
};

} // namespace rollcall::actors
