// Real `rollcall node` processes for tests.
//
//     node a({.name = "a"}), b({.name = "b", .seeds = {a.address()}});
//     a.track("ada", "lobby", "ada");
//     CHECK(eventually([&] { return b.list("lobby") == keys{"ada"}; }));
//
// All processes end with the test. Functions wait by polling, with a generous time limit.
#pragma once

#include "cli/process/driven_program.hpp"

#include <boost/json/value.hpp>

#include <chrono>
#include <deque>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace rollcall::test {

using std::chrono::milliseconds;
using object = boost::json::object;
using keys = std::vector<std::string>;

inline constexpr milliseconds patience{40'000};

/// Polls until the condition holds. Returns false after the time limit.
bool eventually(const std::function<bool()>& holds, milliseconds limit = patience);
/// Returns true if the condition holds during the whole time.
bool always(const std::function<bool()>& holds, milliseconds time);

/// Short periods, so that tests need not wait long.
std::vector<std::string> fast_periods();

struct node_settings {
  std::string name = "a";
  std::vector<std::string> seeds = {};
  std::string listen = "127.0.0.1:0";
  std::vector<std::string> periods = fast_periods(); ///< options
  std::vector<std::string> more = {};                ///< additional options
  std::string program = ROLLCALL_PROGRAM;            ///< may be another version
};

class node {
public:
  /// Starts the node and waits for `ready`; else fails the test.
  explicit node(node_settings);
  ~node();
  node(const node&) = delete;
  node& operator=(const node&) = delete;

  const std::string& name() const noexcept { return settings_.name; }
  const std::string& address() const noexcept { return address_; }
  const object& ready() const noexcept { return ready_; }

  /// Sends a command without "id" and waits for its answer; else fails the test. Stores events that
  /// are received before it: see `events`.
  object ask(std::string_view command);
  /// Sends a line, and does not wait.
  void send(std::string_view line);
  /// Waits for the next line that is not an event; else fails the test.
  object next_answer();
  /// Returns the events since the last call.
  std::vector<object> events();
  /// The same, but waits until they are `enough`; else fails the test. An event may come later than
  /// an answer that shows its change.
  std::vector<object> events_until(const std::function<bool(const std::vector<object>&)>& enough);

  // Short forms of `ask`. Require that the answer is ok.
  std::string track(std::string_view as, std::string_view topic, std::string_view key,
                    std::string_view meta = "{}");
  keys list(std::string_view topic, std::string_view op = "list"); ///< returns the keys
  std::vector<object> presences(std::string_view topic, std::string_view op = "list");
  std::size_t count(std::string_view topic);
  /// Returns "up", "down", or "" if unknown.
  std::string replica(std::string_view name);

  // -- faults
  void kill();    ///< SIGKILL, and waits for the end
  void suspend(); ///< SIGSTOP
  void resume();  ///< SIGCONT
  /// Effective at its next start.
  void use_program(std::string path) { settings_.program = std::move(path); }
  /// After `kill` or an end, starts a new process with the same name and port.
  void restart();
  /// Closes its input and waits. Returns the exit code.
  std::optional<int> end_input();
  std::optional<int> wait(milliseconds limit = patience) { return process_.wait(limit); }
  tool::driven_program& process() noexcept { return process_; }
  /// Returns its output to stderr so far.
  std::string log() const;

private:
  void start();
  /// Reads a line. Returns false on timeout or end.
  bool read(object& line, milliseconds limit);

  node_settings settings_;
  std::string address_, log_file_;
  object ready_;
  tool::driven_program process_;
  std::deque<object> events_;
};

/// Returns a member as text, or "".
std::string text(const object&, std::string_view member);
/// Returns the keys of an array of presences, in its order.
keys keys_of(const boost::json::value& presences);
/// Returns true if the text contains this part.
bool mentions(const std::string& text, std::string_view part);
/// Returns true if one of the events is `what`, about `name`.
bool told(const std::vector<object>& events, std::string_view what, std::string_view name);

/// Runs `rollcall` to its end. Returns the exit code (-1: it did not end) and all output.
struct finished {
  int code = -1;
  std::string out, err;
};
finished run(std::vector<std::string> args, milliseconds limit = patience);

/// A process that does nothing until it is killed.
tool::child_process sleeper();

} // namespace rollcall::test
