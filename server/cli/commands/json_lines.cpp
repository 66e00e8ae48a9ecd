#include "cli/commands/json_lines.hpp"

#include "base/user_file.hpp"
#include "json/read.hpp"
#include "json/writer.hpp"

#include <boost/json/serialize.hpp>

#include <algorithm>

namespace rollcall::tool {

namespace json = boost::json;

namespace {

bad_line no_json(const std::string& why) {
  return {{},
          {"bad_json", "not a JSON object (" + why
                           + R"(): send one object per line, for example {"op":"topics"})"}};
}

} // namespace

void line_splitter::keep(std::string_view tail) {
  if (too_long_) return;
  if (partial_.size() + tail.size() > limit_) {
    too_long_ = true;
    std::string{}.swap(partial_); // free the memory, too
  } else {
    partial_ += tail;
  }
}

bool is_blank(std::string_view line) noexcept {
  return without_mark(line).find_first_not_of(" \t\r") == line.npos;
}

std::variant<command, bad_line> parse_command(std::string_view line, std::size_t number) {
  auto read = read_json(without_mark(line), max_json_depth, number);
  if (!read) return no_json(read.error());
  auto* object = read->if_object();
  if (!object)
    return no_json("line " + std::to_string(number) + ": the value is valid JSON, but not an object");
  command result;
  if (auto* id = object->if_contains("id")) {
    result.id = json::serialize(*id);
    if (!is_finite(*id))
      return bad_line{{},
                      {"bad_command", R"("id" contains a number that is too large: use a string)"}};
  }
  auto* op = object->if_contains("op");
  if (!op || !op->is_string())
    return bad_line{
        std::move(result.id),
        {"bad_command", R"("op" is missing: name an operation, for example "track" or "list")"}};
  result.op = op->get_string();
  result.members = std::move(*object);
  return result;
}

std::string error_answer(std::string_view id, const refusal& why) {
  json_writer out;
  out.open('{');
  if (!id.empty()) out.raw_member("id", id);
  out.member("error", why.code).member("message", why.message).close('}');
  return out.take();
}

} // namespace rollcall::tool
