// A `rollcall node` or `gateway` as a child process, driven by JSON Lines: for the demo, tools,
// tests and benchmarks.
//
//     driven_program a({"bin/rollcall", "node", "--name", "a"});
//     const auto id = a.ask(R"({"op":"topics"})");
//     driven_program::object x; // events, and the answer with that id
//     while (a.read(x, 10s) == driven_program::read_result::line) ...
//
// Thread-safety: see child_process.
#pragma once

#include "cli/process/child_process.hpp"

#include <boost/json/object.hpp>

#include <chrono>
#include <cstdint>
#include <string_view>

namespace rollcall::tool {

class driven_program : public child_process {
public:
  using object = boost::json::object;
  using child_process::child_process;

  /// Sends a command, an object without "id". Returns the id that its answer will have; 0 if the
  /// program does not listen any more.
  std::uint64_t ask(std::string_view command);
  /// Reads the next answer or event; waits at most that long (0: does not wait). A line that is no
  /// JSON object becomes the error `bad_json` with that line as its message.
  read_result read(object& to, std::chrono::milliseconds timeout);

private:
  std::uint64_t next_ = 1;
};

} // namespace rollcall::tool
