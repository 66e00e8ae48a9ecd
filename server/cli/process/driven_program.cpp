#include "cli/process/driven_program.hpp"

#include <boost/json/parse.hpp>

#include <string>
#include <utility>

namespace rollcall::tool {

namespace json = boost::json;

std::uint64_t driven_program::ask(std::string_view command) {
  const auto id = next_++;
  std::string line{command};
  line.insert(1, "\"id\":" + std::to_string(id) + ",");
  return write_line(line) ? id : 0;
}

child_process::read_result driven_program::read(object& to, std::chrono::milliseconds timeout) {
  std::string line;
  const auto result = read_line(line, timeout);
  if (result != read_result::line) return result;
  boost::system::error_code error;
  auto value = json::parse(line, error);
  if (!error && value.is_object())
    to = std::move(value.get_object());
  else
    to = {{"error", "bad_json"}, {"message", line}};
  return result;
}

} // namespace rollcall::tool
