// Reads a recorded run: each line is a JSON object, and an operation. The replayer executes it.
#pragma once

#include "test/compat/replay/value.hpp"

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace rollcall::replay {

enum class op_kind : std::uint8_t {
  start_life, ///< "new"
  join,
  update,
  leave,
  leave_all,
  take_delta,
  merge,
  extract, ///< "extract_full" and "gen_extract": both answer a pull
  replica_up,
  replica_down,
  permdown,
  query,
  merge_deltas,
  final,
  nothing, ///< internal to the recorded library, or a mark
};

/// The recorded state of the acting replica after the operation.
struct recorded_state {
  vector_clock context;
  std::optional<value_set> online; ///< only in some lines
};

struct operation {
  std::size_t line = 0; ///< in the file, counted from 1
  std::string name;     ///< as written
  op_kind kind = op_kind::nothing;
  std::string actor; ///< the acting replica's name: "r1"
  std::string ref;   ///< another replica: "r2#1", or "r2"
  std::string topic, key, pid;
  std::string meta; ///< canonical bytes
  std::uint64_t msg = 0;
  std::optional<std::uint64_t> first, second; ///< merge_deltas: the messages to join
  value_set joins, leaves;
  std::optional<recorded_state> after;
  bool raises = false; ///< the recorded library crashed here
};

struct trace {
  std::string mode;
  std::vector<operation> operations;
  bool converged = false; ///< the recorded library converged
};

struct parsed_trace {
  std::string problem; ///< an error text; empty if the trace is complete
  replay::trace trace;
};

parsed_trace parse_trace(std::string_view text);

} // namespace rollcall::replay
