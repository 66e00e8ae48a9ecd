// Logs of the program: one structured line on stderr for each event.
//
//     log_line(log_level::info, "peer_up", {{"name", "b"}, {"address", "127.0.0.1:4000"}});
//     // 2025-11-23T08:30:01.123Z info peer_up name=b address=127.0.0.1:4000
//
// Values with blanks or quotes are quoted as JSON strings. With log_format::json the line is
//
//     {"time":"2025-11-23T08:30:01.123Z","level":"info","event":"peer_up",
//      "message":"peer_up name=b address=127.0.0.1:4000","name":"b","address":"127.0.0.1:4000"}
//
// Metas must not be logged, since they are data of users.
//
// Thread-safety: any thread. Lines never mix, and no thread waits for the reader: with a
// `log_writer` lines go through its bounded queue; without one, a line that does not fit is
// dropped.
#pragma once

#include <initializer_list>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

namespace rollcall::tool {

enum class log_level { error, warning, info, debug };
enum class log_format { text, json };

std::optional<log_level> parse_log_level(std::string_view) noexcept;
std::optional<log_format> parse_log_format(std::string_view) noexcept;
std::string_view to_string(log_level) noexcept;

/// Writes the log in a separate thread, while the object exists. At most one may exist.
class log_writer {
public:
  /// The caller owns `fd`.
  explicit log_writer(int fd);
  ~log_writer();
  log_writer(const log_writer&) = delete;
  log_writer& operator=(const log_writer&) = delete;
};

/// Writes why the program ends, before the log is open or after its end. Stops after half a second.
void log_end(const std::string& why);

/// Lines below this level are not written. Default: info.
void set_log_level(log_level) noexcept;
bool logs(log_level) noexcept;
/// Default: text.
void set_log_format(log_format) noexcept;

using log_fields = std::initializer_list<std::pair<std::string_view, std::string_view>>;
void log_line(log_level, std::string_view event, log_fields fields = {});
/// Ignores the log level, for mistakes that may widen access.
void log_always(log_level, std::string_view event, log_fields fields = {});
/// Writes an equal line at most once a minute, for failures that repeat for ever.
void log_seldom(log_level, std::string_view event, log_fields fields = {});

} // namespace rollcall::tool
