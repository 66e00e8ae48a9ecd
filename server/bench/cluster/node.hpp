// A real `rollcall node` process, driven by JSON Lines.
//
// Thread-safety: none; only the thread that started it.
#pragma once

#include "cli/process/driven_program.hpp"

#include <chrono>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace rollcall::bench {

using steady = std::chrono::steady_clock;
inline constexpr std::chrono::seconds patience{120};

double ms_since(steady::time_point);

/// The resources that a process has used.
struct usage {
  double cpu_ms = 0;    ///< of all its threads
  double rss_bytes = 0; ///< resident now
};
usage usage_of(pid_t);

class node {
public:
  enum class start { and_wait, only };
  /// `seed`: an address, or empty. After `start::only`, call `await_ready`.
  node(const std::string& name, const std::string& seed, std::vector<std::string> options = {},
       start = start::and_wait);
  void await_ready();

  const std::string& name() const noexcept { return name_; }
  const std::string& address() const noexcept { return address_; }
  pid_t pid() const noexcept { return process_.pid(); }

  /// Called with each event that is read, even if no call waits for it.
  void on_event(std::function<void(const boost::json::object&)> f) { on_event_ = std::move(f); }
  void kill() { process_.end(); }
  /// Passes all waiting events to `on_event`. Does not block.
  void read_events();
  int output_fd() const noexcept { return process_.output_fd(); }

  void send(const std::string& line);
  /// Returns the next line that is this event; for "", the next answer.
  boost::json::object await(std::string_view event);
  /// Returns the answer to that line. Throws if it is an error.
  boost::json::object ask(const std::string& line);

  std::int64_t count(const char* topic);
  /// Actor `as` tracks the keys k<first>, k<first + 1> ... ; returns the ms it took there.
  double track_many(const std::string& as, const char* topic, std::int64_t first,
                    std::int64_t count);

private:
  std::string name_, address_;
  tool::driven_program process_;
  std::function<void(const boost::json::object&)> on_event_;
};

/// Reads events of all nodes until `so` is true. Returns false after a timeout.
bool until_told(const std::vector<node*>& all, const std::function<bool()>& so,
                std::chrono::milliseconds within);

/// Repeats the request until the count is right. Throws after a timeout.
void until_counted(node&, const char* topic, std::int64_t wanted);

/// Returns the bytes that the links of all nodes have sent, as frames.
double bytes_on_the_wire(const std::vector<node*>& all);

} // namespace rollcall::bench
