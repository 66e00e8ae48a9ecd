#include "gateway/basics/ban_file.hpp"

#include "base/hash.hpp"
#include "base/text.hpp"
#include "base/user_file.hpp"
#include "json/names.hpp"

#include <boost/json/parse.hpp>
#include <fmt/format.h>

#include <algorithm>
#include <istream>
#include <limits>
#include <utility>

namespace rollcall::gateway::ban_file {

namespace {

constexpr std::size_t max_readable_bytes = 100; // Some file systems allow only 143 in a name.
constexpr std::string_view name_prefix = "bans-";
constexpr auto suffix_bytes = std::string_view{"-01234567.jsonl"}.size();
constexpr std::string_view blank_space = " \t\r";

std::string readable_name(std::string text) {
  const auto is_special = [](char c) {
    return (c < 'a' || c > 'z') && (c < 'A' || c > 'Z') && (c < '0' || c > '9') && c != '.';
  };
  std::ranges::replace_if(text, is_special, '-');
  return text;
}

/// Returns the text with each of its hyphens as itself, and as an underscore.
std::vector<std::string> with_underscores(const std::string& text) {
  constexpr std::size_t max_spellings = 4096; // That suffices for twelve hyphens.
  std::vector all{text};
  for (auto i = text.find('-'); i != std::string::npos && all.size() < max_spellings;
       i = text.find('-', i + 1))
    for (std::size_t k = 0, known = all.size(); k < known; ++k)
      all.emplace_back(std::string{all[k]})[i] = '_';
  return all;
}

/// Returns the addresses that `readable_name` may have turned into this text.
std::vector<std::string> addresses_named(std::string text) {
  const auto port = text.rfind('-');
  if (port == std::string::npos) return {std::move(text)};
  text[port] = ':';
  if (port < 2 || text.front() != '-' || text[port - 1] != '-') return with_underscores(text);
  std::vector all{text};
  std::ranges::replace(text, '-', ':'); // IPv6
  text.front() = '[';
  text[port - 1] = ']';
  all.push_back(text);
  if (const auto zone = text.rfind(':', port - 1); zone != std::string::npos) {
    text[zone] = '%';
    all.push_back(text);
  }
  return all;
}

boost::json::value parse_ban_line(std::string_view line) {
  boost::system::error_code error;
  return boost::json::parse(line, error);
}

bool is_ban_header(std::string_view line) {
  const auto value = parse_ban_line(line);
  const auto* format =
      value.is_object() ? value.get_object().if_contains("rollcall_bans") : nullptr;
  return format != nullptr && *format == 1;
}

std::optional<ban_record> read_record(const boost::json::object& fields) {
  const auto read_name = [&fields](const char* name, std::string& to) {
    const auto* x = fields.if_contains(name);
    if (x != nullptr && x->is_string()) to = x->get_string().subview();
    return x != nullptr && (x->is_string() || x->is_null());
  };
  const auto read_time = [&fields](const char* name, millis& to) {
    constexpr std::int64_t max_time = std::int64_t{1} << 60; // Sums of times must not overflow.
    const auto* x = fields.if_contains(name);
    if (x == nullptr || !x->is_int64()) return false;
    to = millis{std::clamp<std::int64_t>(x->get_int64(), 0, max_time)};
    return true;
  };
  ban_record x;
  if (read_name("key", x.key) && !x.key.empty() && read_name("topic", x.topic)
      && read_time("version", x.version) && read_time("until", x.until)
      && read_time("kept_until", x.kept_until))
    return x;
  return std::nullopt;
}

bool is_of_other_tracker(const boost::json::object& fields, std::string_view tracker) {
  const auto* x = fields.if_contains("tracker");
  return x != nullptr && x->is_string() && x->get_string().subview() != spell_name(tracker);
}

void note_damage(contents& to, std::size_t number, std::string_view line, bool is_object) {
  constexpr std::size_t max_named_lines = 10;         // The warning must stay readable.
  constexpr std::size_t max_kept_bytes = 1024 * 1024; // room for thousands of records
  const bool is_torn = !line.contains('}');
  const std::string_view fault =
      is_torn                ? "is incomplete, as after a crash during a write"
      : !is_valid_utf8(line) ? "is not UTF-8"
      : !is_object           ? "is not a JSON object"
                             : "needs the strings key and topic, and the integers version, until "
                               "and kept_until";
  if (++to.damaged_lines <= max_named_lines) to.first_damage.push_back({number, fault});
  if (!is_torn && to.mistakes.size() + line.size() < max_kept_bytes)
    to.mistakes.append(line).append("\n");
}

} // namespace

std::string name_of(const owner& x) {
  // Port 0 does not tell the gateways of two trackers apart.
  const auto address = x.address.ends_with(":0") ? x.address + " " + x.tracker : x.address;
  const auto readable = readable_name(x.cluster + "-" + address).substr(0, max_readable_bytes);
  const auto hash = static_cast<std::uint32_t>(stable_hash(address, stable_hash(x.cluster, 0)));
  return fmt::format("{}{}-{:08x}.jsonl", name_prefix, readable, hash);
}

// The name of the cluster "chat" also begins that of "chat-eu", so only the hash can tell.
bool is_of_cluster(std::string_view name, const owner& own) {
  const auto prefix = std::string{name_prefix} + readable_name(own.cluster) + "-";
  if (!name.starts_with(prefix) || name.size() < prefix.size() + suffix_bytes) return false;
  const auto text = name.substr(prefix.size(), name.size() - prefix.size() - suffix_bytes);
  auto candidates = addresses_named(std::string{text});
  if (const auto tracker = "-" + readable_name(own.tracker); text.ends_with("-0" + tracker))
    for (auto& x : addresses_named(std::string{text.substr(0, text.size() - tracker.size())}))
      candidates.push_back(std::move(x));
  return std::ranges::any_of(candidates, [&](const std::string& address) {
    return name_of({own.cluster, own.tracker, address}) == name;
  });
}

bool may_be_of_cluster(std::string_view name, const owner& own) {
  const auto cluster = readable_name(own.cluster + "-").substr(0, max_readable_bytes);
  return name.size() == name_prefix.size() + max_readable_bytes + suffix_bytes
         && name.starts_with(std::string{name_prefix} + cluster) && name.ends_with(".jsonl");
}

std::string lines_of(const std::vector<ban_record>& all) {
  std::string lines;
  for (const auto& x : all) {
    json_writer out;
    out.open('{').member("key", x.key).member("topic", x.topic);
    out.member("version", x.version.count()).member("until", x.until.count());
    lines.append(out.member("kept_until", x.kept_until.count()).close('}').text()).append("\n");
  }
  return lines;
}

std::string with_tracker(std::string_view lines, std::string_view tracker) {
  constexpr std::string_view line_end = "}\n";
  std::string field = R"(,"tracker":)", result;
  append_json_name(field, tracker);
  for (auto end = lines.find(line_end); end != lines.npos; end = lines.find(line_end)) {
    result.append(lines.substr(0, end)).append(field).append(line_end);
    lines.remove_prefix(end + line_end.size());
  }
  return result;
}

std::optional<contents> read(std::istream& file, const std::function<void(ban_record)>& take,
                             std::string_view only_tracker) {
  contents result;
  bool has_header = false;
  std::string bytes;
  for (std::size_t number = 1; std::getline(file, bytes); ++number) {
    if (number == 1) result.is_edited = trim(bytes) != trim(header);
    const auto line = trim(number == 1 ? without_mark(bytes) : bytes, blank_space);
    if (line.empty()) continue;
    if (!std::exchange(has_header, true)) {
      if (!is_ban_header(line)) return std::nullopt;
      continue;
    }
    const auto value = parse_ban_line(line);
    const auto* fields = value.if_object();
    auto x = fields == nullptr ? std::nullopt : read_record(*fields);
    if (!x) {
      note_damage(result, number, line, fields != nullptr);
    } else if (only_tracker.empty() || !is_of_other_tracker(*fields, only_tracker)) {
      result.is_edited = result.is_edited || fields->at("topic").is_null();
      result.memory += x->memory();
      take(*std::move(x));
    } else {
      result.skipped.emplace_back(x->kept_until, line);
    }
  }
  return file.eof() ? std::optional{std::move(result)} : std::nullopt;
}

std::string describe_damage(const contents& x, std::string_view path) {
  if (x.damaged_lines == 0) return {};
  auto text = fmt::format("{} has {} damaged line{}, which the gateway skips", path,
                          x.damaged_lines, x.damaged_lines == 1 ? "" : "s");
  for (const auto& line : x.first_damage)
    text += fmt::format("; line {} {}", line.number, line.fault);
  return text + ": correct the file and restart, or repeat that ban or lift and delete the line";
}

std::optional<remainder> compact(std::istream& file, std::size_t max_bytes,
                                 const forgotten_bans& forgotten, std::string_view tracker) {
  ban_list all{max_bytes};
  const auto merge = [&](ban_record x) {
    if (!forgotten.contains(x) || all.has_record(x.topic, x.key))
      all.merge(std::move(x), forgotten.until);
  };
  auto found = read(file, merge, tracker);
  if (!found) return std::nullopt;
  const auto kept = all.changes_after(0, std::numeric_limits<std::size_t>::max(),
                                      ban_list::selection::with_expired);
  remainder result{lines_of(kept.records), std::move(found->mistakes)};
  for (const auto& [kept_until, line] : found->skipped)
    if (kept_until > forgotten.until) result.of_other_trackers.append(line).append("\n");
  return result;
}

} // namespace rollcall::gateway::ban_file
