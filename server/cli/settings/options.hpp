// The options of `rollcall node`, and of the programs that are a node with an additional part.
//
// Pure, except that files are read that the options name.
#pragma once

#include "base/option_table.hpp"
#include "cli/output/log.hpp"
#include "cli/settings/option_reader.hpp"

#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

namespace rollcall::tool {

struct node_options : node_settings { ///< default of the node name: "<host>-<process id>"
  node_options() { tracker.name = "lobby"; }

  tracker_options tracker;
  std::optional<millis> drain_on_terminate; ///< on SIGTERM: drain with this lease, then say bye
  std::string health;                       ///< HOST:PORT; empty: not served
  millis alone_after = rollcall::detail::default_alone_after; ///< see ready_check
  bool wait_for_dns = false;
  std::optional<millis> stop_delay;         ///< at SIGTERM: served, but not ready
  std::string log_level = "info";           ///< a text that `parse_log_level` knows
  std::string log_format = "text";          ///< likewise, `parse_log_format`
  bool no_input = false;                    ///< read no commands
  bool test_ops = false;                    ///< allow ops that damage this node
  std::string config_file;
  bool help = false;
  std::vector<std::string> warnings; ///< about the environment, for the log
};

/// The program ends with `code`; `text` goes to stdout if it is 0, else to stderr.
struct early_end {
  int code = 0;
  std::string text;
};

inline constexpr int exit_ok = 0, exit_does_not_hold = 1, exit_bad_arguments = 2;

/// A program that is a node with an additional part, and its options.
struct more_options {
  std::string program = "rollcall node"; ///< its name in messages
  std::string intro;                     ///< its description in `--help`; empty: that of a node
  std::function<void(option_reader&)> add{}; ///< adds a table
  /// Checks all values. Returns what is wrong and what to do; empty without error.
  std::function<std::string(const node_options&)> check{};
};

/// `args`: the arguments after `rollcall node`. `variables`: settings of the environment, as
/// NAME=VALUE. An error is one line that says what to do.
std::variant<node_options, early_end>
parse_node_options(const std::vector<std::string>& args, const more_options& more = {},
                   const std::vector<std::string>& variables = {});

/// Makes one line for stderr, and exit code 2.
early_end bad_arguments(std::string_view program, std::string_view why);

} // namespace rollcall::tool
