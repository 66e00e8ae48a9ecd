// Tells a shard when its tracker is ready. It asks the tracker only if the shard needs to know.
//
// Thread-safety: none.
#pragma once

#include "actors/shard/shard_services.hpp"

#include <functional>
#include <string>
#include <utility>

namespace rollcall::actors {

class readiness_watch {
public:
  readiness_watch(shard_services context, std::function<void()> on_ready)
      : shard_(context), on_ready_(std::move(on_ready)) {}

  /// If it returns false, `on_ready` is called when that has changed.
  bool check();
  /// Asks again if the tracker has rejected the question. Call it now and then.
  void retry();
  const std::string& missing() const noexcept { return missing_; }

private:
  enum class status : std::uint8_t { unknown, asking, rejected, ready };

  void ask();

  shard_services shard_;
  std::function<void()> on_ready_;
  status status_ = status::unknown;
  std::string missing_ = "it is waiting for the presences of its peers";
};

} // namespace rollcall::actors
