// The rows of the benchmark. bench/README.md says what each one measures.
#pragma once

#include "bench/gateway/crowd.hpp"
#include "bench/gateway/servers.hpp"

#include <functional>
#include <string>
#include <vector>

namespace fanout {

struct settings {
  server_options server;
  bool with_floor = true;
  double seconds = 3;
  double hz = 20;
  std::size_t rooms = 0;     ///< If not 0, replaces the number of rooms of each row.
  std::size_t room_size = 0; ///< If not 0, replaces the room size of each row.
  double overload_seconds = 60;
  double overload_factor = 10;
  double best_rate = 0; ///< If not 0, the overload rows do not measure it.
  int overload_receive_buffer = 64 * 1024;

  /// Returns the plan of a row with the changes from the command line.
  crowd_plan adjusted(crowd_plan plan) const {
    if (rooms != 0) plan.rooms = rooms;
    if (room_size != 0) plan.room_size = room_size;
    return plan;
  }
};

struct row {
  std::string name;
  std::size_t gateways = 1;
  std::function<std::string(const settings&)> measure; ///< Returns the text to print.
};

void add_cursor_rows(std::vector<row>& rows);
void add_scaling_rows(std::vector<row>& rows);
void add_overload_rows(std::vector<row>& rows);

inline const char* name_of(carrier by) { return by == carrier::events ? "events" : "updates"; }
inline std::int64_t to_us(double seconds) { return static_cast<std::int64_t>(seconds * 1e6); }
inline double seconds_since(std::int64_t us) { return static_cast<double>(now_us() - us) / 1e6; }

template <class A, class B>
double ratio(A a, B b) {
  return static_cast<double>(a) / static_cast<double>(b);
}

} // namespace fanout
