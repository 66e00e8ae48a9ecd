// Notices to operators (rollcall/notices.hpp).
#pragma once

#include "base/log_throttle.hpp"
#include "cluster/runtime/caf_actors.hpp"
#include "rollcall/notices.hpp"

#include <functional>
#include <string>

namespace rollcall::actors {

/// Does not block. If CAF's log is the sink, call it inside an actor. A program that chose no sink
/// writes only notices that need an action of people.
void notify(notice, bool needs_action = true);

/// Logs a mistake of the program that would stay silent. The text must name the cure.
void notify_misuse(std::string node, std::string tracker, std::string text);

/// Calls a callback of the application. If it throws, this logs the exception and returns false.
bool call_or_log(const std::string& node, const std::string& tracker, const char* callback_name,
                 const std::function<void()>&);

/// Decides what a program that chose no sink writes to stderr. Pure.
class default_log {
public:
  /// Returns the line to write, which may be empty.
  std::string line_for(const notice&, cluster::instant now);

private:
  /// An endless series of different notices must not fill a disk quickly.
  static constexpr std::size_t max_per_minute = 100;

  cluster::log_throttle quota_{std::chrono::minutes{1}, max_per_minute};
  bool is_dropping_ = false;
};

} // namespace rollcall::actors
