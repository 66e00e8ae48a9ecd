#include "cli/output/log.hpp"

#include "base/text.hpp"
#include "base/log_throttle.hpp"
#include "json/writer.hpp"
#include "cli/output/line_output.hpp"
#include "cli/output/printable.hpp"
#include "cli/output/systemd.hpp"
#include "rollcall/story.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <chrono>
#include <climits>
#include <memory>
#include <mutex>
#include <poll.h>
#include <string>
#include <unistd.h>

namespace rollcall::tool {

namespace {

std::atomic<log_level> threshold{log_level::info};
std::atomic<log_format> format{log_format::text};
std::mutex writer_mutex;
std::shared_ptr<line_output> writer;
constexpr std::string_view level_names[] = {"error", "warning", "info", "debug"};

std::string timestamp() {
  using namespace std::chrono;
  return wall_text(duration_cast<milliseconds>(system_clock::now().time_since_epoch()).count());
}

void append_value(std::string& out, std::string_view value) {
  bool plain = !value.empty();
  for (const char c : value)
    plain = plain && c > ' ' && c != 0x7F && c != '"' && c != '\\' && c != '=';
  if (plain)
    out += value;
  else
    append_json_string(out, value);
}

std::string json_line(log_level level, std::string_view event, std::string_view message,
                      log_fields fields = {}) {
  json_writer out;
  out.open('{').member("time", timestamp()).member("level", to_string(level));
  out.member("event", event).member("message", message);
  for (const auto& [name, value] : fields) out.member(name, value);
  return out.close('}').take();
}

/// The journal takes the priority of a line from this prefix, and removes it.
std::string priority_prefix(log_level level) {
  static const bool to_journal = is_systemd_journal(STDERR_FILENO);
  constexpr const char* prefixes[] = {"<3>", "<4>", "<6>", "<7>"};
  return to_journal ? prefixes[static_cast<std::size_t>(level)] : "";
}

std::string line_of(log_level level, std::string_view event, log_fields fields) {
  std::string text{event};
  for (const auto& [name, value] : fields) {
    text.append(" ").append(name).append("=");
    append_value(text, value);
  }
  if (format == log_format::json) return priority_prefix(level) + json_line(level, event, text, fields);
  return fmt::format("{}{} {} {}", priority_prefix(level), timestamp(), to_string(level),
                     printable(text));
}

/// Stops after half a second.
void write_briefly(int fd, std::string_view text) {
  const auto end = std::chrono::steady_clock::now() + std::chrono::milliseconds{500};
  while (!text.empty() && std::chrono::steady_clock::now() < end) {
    pollfd ready{fd, POLLOUT, 0};
    if (::poll(&ready, 1, 50) <= 0) continue;
    const auto n = ::write(fd, text.data(), std::min<std::size_t>(text.size(), PIPE_BUF));
    if (n < 0 && errno != EINTR && errno != EAGAIN) return;
    if (n > 0) text.remove_prefix(static_cast<std::size_t>(n));
  }
}

} // namespace

std::optional<log_level> parse_log_level(std::string_view text) noexcept {
  for (std::size_t i = 0; i < std::size(level_names); ++i)
    if (level_names[i] == text) return static_cast<log_level>(i);
  return std::nullopt;
}

std::string_view to_string(log_level x) noexcept {
  return level_names[static_cast<std::size_t>(x)];
}

std::optional<log_format> parse_log_format(std::string_view text) noexcept {
  if (text == "text") return log_format::text;
  if (text == "json") return log_format::json;
  return std::nullopt;
}

void set_log_level(log_level x) noexcept { threshold = x; }
void set_log_format(log_format x) noexcept { format = x; }

bool logs(log_level x) noexcept { return x <= threshold.load(std::memory_order_relaxed); }

void log_line(log_level level, std::string_view event, log_fields fields) {
  if (logs(level)) log_always(level, event, fields);
}

void log_always(log_level level, std::string_view event, log_fields fields) {
  auto line = line_of(level, event, fields);
  std::shared_ptr<line_output> to;
  {
    const std::lock_guard guard{writer_mutex};
    to = writer;
  }
  if (to) {
    to->offer(std::move(line));
    return;
  }
  line += '\n';
  // If the log cannot be written, the node continues.
  pollfd ready{STDERR_FILENO, POLLOUT, 0};
  if (::poll(&ready, 1, 0) == 1) [[maybe_unused]]
    auto written =
        ::write(STDERR_FILENO, line.data(), std::min<std::size_t>(line.size(), PIPE_BUF));
}

log_writer::log_writer(int fd) {
  line_output_setup setup;
  setup.limit = 1024 * 1024;
  setup.patience = std::chrono::milliseconds{300};
  setup.lost = [](std::size_t n) {
    return line_of(log_level::warning, "log_lost",
                   {{"lines", std::to_string(n)},
                    {"why", "stderr was not read in time, or its disk was full"}});
  };
  auto made = std::make_shared<line_output>(fd, std::move(setup));
  const std::lock_guard guard{writer_mutex};
  writer = std::move(made);
}

log_writer::~log_writer() {
  std::shared_ptr<line_output> last;
  const std::lock_guard guard{writer_mutex};
  last.swap(writer);
}

void log_end(const std::string& why) {
  const bool json = format == log_format::json;
  write_briefly(STDERR_FILENO, priority_prefix(log_level::error)
                                   + (json ? json_line(log_level::error, "failed", why) : printable(why))
                                   + "\n");
}

void log_seldom(log_level level, std::string_view event, log_fields fields) {
  static std::mutex mutex;
  static cluster::log_throttle recent{std::chrono::minutes{1}, cluster::log_throttle::no_quota, 1024};
  if (!logs(level)) return;
  std::string key{event};
  for (const auto& [name, value] : fields) key.append(1, '\0').append(value);
  if (const std::lock_guard guard{mutex}; !recent.news(key, std::chrono::steady_clock::now())) return;
  log_line(level, event, fields);
}

} // namespace rollcall::tool
