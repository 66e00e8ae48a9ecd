// One `rollcall node` process of the cluster under test. Commands do not wait for answers. The
// process can be killed and started again.
#pragma once

#include "cli/process/driven_program.hpp"

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <vector>

namespace rollcall::faults {

class member {
public:
  using object = boost::json::object;
  using on_answer = std::function<void(const object&, bool ok)>;
  using on_event = std::function<void(const object&)>;
  enum class state { off, starting, up };

  /// `command`: the whole command line; `log`: the file for its stderr.
  void start(const std::vector<std::string>& command, const std::string& log);
  /// Sends SIGKILL and waits for the end. Unread answers are lost.
  void kill();
  /// Closes its input. Returns true if it ends in order within that time.
  bool quit(std::chrono::milliseconds limit);
  void signal(int x) { process_.send_signal(x); }

  /// Sends a command, an object without "id", if the node is up.
  void ask(std::string_view command, on_answer);
  std::size_t waiting() const noexcept { return pending_.size(); }

  /// Wait for a reply or an event, and discard all other output. Throw std::runtime_error if the
  /// node exits, or is silent for that long.
  object call(std::string_view command, std::chrono::milliseconds limit);
  object await_event(const char* name, std::chrono::milliseconds limit);

  /// Reads its output. Returns false if it has ended by itself.
  bool take(const on_event&);
  /// Returns its exit code. Requires that `take` returned false.
  int exit_code();

  state now() const noexcept { return state_; }
  int output_fd() const noexcept { return process_.output_fd(); }
  pid_t pid() const noexcept { return process_.pid(); }

private:
  object await_field(const char* name, const boost::json::value&, std::chrono::milliseconds limit);

  tool::driven_program process_;
  state state_ = state::off;
  std::map<std::uint64_t, on_answer> pending_;
};

/// Returns the number of open file descriptors of a process.
std::size_t open_files(pid_t);
/// The same without event descriptors, of which a node creates one for its first relayed link.
std::size_t open_streams(pid_t);
/// Sets the soft limit of its open files; 0: the hard limit.
void limit_files(pid_t, std::size_t);

} // namespace rollcall::faults
