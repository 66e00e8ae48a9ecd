#include "cli/commands/arguments.hpp"

#include "base/safe_text.hpp"
#include "common/duration.hpp"
#include "json/ignored_member.hpp"
#include "json/to_meta.hpp"

#include <algorithm>
#include <limits>

namespace rollcall::tool {

namespace json = boost::json;

std::string arguments::ignored() const { return ignored_member(cmd_.members, asked_); }

void arguments::reject_others() {
  for (const auto& x : cmd_.members)
    if (const std::string_view name{x.key()}; ok() && std::ranges::count(asked_, name) == 0)
      problem_ = refusal{"bad_command", "\"" + cmd_.op + "\" has no field \""
                                            + truncate_utf8(name, 64) + "\": correct or remove it"};
}

const json::value* arguments::find(std::string_view name) const {
  if (std::find(asked_.begin(), asked_.end(), name) == asked_.end()) asked_.push_back(name);
  return cmd_.members.if_contains({name.data(), name.size()});
}

void arguments::wrong(std::string_view name, std::string_view what) {
  if (problem_) return;
  std::string text = "\"" + cmd_.op + "\" needs \"";
  text.append(name).append("\": ").append(what);
  problem_ = refusal{"bad_command", std::move(text)};
}

std::string arguments::text(std::string_view name) {
  auto* x = find(name);
  if (x && x->is_string()) return {x->get_string().c_str(), x->get_string().size()};
  wrong(name, "a string");
  return {};
}

std::optional<std::string> arguments::maybe_text(std::string_view name) {
  if (!has(name)) return std::nullopt;
  return text(name);
}

std::optional<std::string> arguments::text_or_null(std::string_view name) {
  const auto* x = find(name);
  if (x == nullptr || x->is_null()) return std::nullopt;
  return text(name);
}

std::optional<std::int64_t> arguments::maybe_integer(std::string_view name) {
  auto* x = find(name);
  if (!x) return std::nullopt;
  if (auto* i = x->if_int64()) return *i;
  wrong(name, "an integer");
  return std::nullopt;
}

std::vector<std::string> arguments::texts(std::string_view name) {
  std::vector<std::string> result;
  auto* x = find(name);
  if (x && x->is_array()) {
    for (const auto& one : x->get_array())
      if (one.is_string()) result.emplace_back(one.get_string().c_str(), one.get_string().size());
    if (result.size() == x->get_array().size()) return result;
  }
  wrong(name, "an array of strings");
  return {};
}

std::optional<std::chrono::milliseconds> arguments::maybe_time(std::string_view name) {
  const auto given = maybe_text(name);
  if (!given) return std::nullopt;
  if (auto time = parse_duration(*given)) return time;
  wrong(name, "a duration such as 1500ms, 10s or 20min: a whole number of ms, s, min or h, up to 8784h");
  return std::nullopt;
}

rollcall::meta arguments::meta(std::string_view name) {
  auto* x = find(name);
  if (!x) return {};
  auto read = to_meta(*x);
  if (!read) {
    if (!problem_) problem_ = refusal{"bad_meta", std::move(read.error())};
    return {};
  }
  return std::move(*read);
}

std::pair<std::int64_t, std::int64_t> arguments::range(std::string_view name) {
  auto* x = find(name);
  if (x && x->is_array() && x->get_array().size() == 2) {
    auto* first = x->get_array()[0].if_int64();
    auto* count = x->get_array()[1].if_int64();
    constexpr auto most = std::numeric_limits<std::int64_t>::max();
    if (first && count && *first >= 0 && *count >= 0 && *first <= most - *count)
      return {*first, *count};
  }
  wrong(name, "[first, count], two non-negative integers");
  return {0, 0};
}

} // namespace rollcall::tool
