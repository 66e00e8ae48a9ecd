#include "gateway/basics/ban_file.hpp"

#include "base/hash.hpp"
#include "base/text.hpp"

#include <boost/json/parse.hpp>
#include <fmt/format.h>

#include <algorithm>
#include <istream>
#include <limits>

namespace rollcall::gateway::ban_file {

namespace {

std::optional<ban_record> read_record(const std::string& line) {
  boost::system::error_code error;
  const auto value = boost::json::parse(line, error);
  const auto* fields = value.if_object();
  if (fields == nullptr) return std::nullopt;
  const auto read_name = [fields](const char* name, std::string& to) {
    const auto* x = fields->if_contains(name);
    if (x == nullptr || !x->is_string()) return false;
    to = x->get_string().subview();
    return true;
  };
  const auto read_time = [fields](const char* name, millis& to) {
    constexpr std::int64_t max_time = std::int64_t{1} << 60; // Sums of times must not overflow.
    const auto* x = fields->if_contains(name);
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

} // namespace

std::string name_of(std::string_view cluster, std::string_view address) {
  constexpr std::size_t max_readable_bytes = 100; // Some file systems allow only 143 in a name.
  auto readable = fmt::format("{}-{}", cluster, address).substr(0, max_readable_bytes);
  const auto is_special = [](char c) {
    return (c < 'a' || c > 'z') && (c < 'A' || c > 'Z') && (c < '0' || c > '9') && c != '.';
  };
  std::ranges::replace_if(readable, is_special, '-');
  const auto hash = static_cast<std::uint32_t>(stable_hash(address, stable_hash(cluster, 0)));
  return fmt::format("bans-{}-{:08x}.jsonl", readable, hash);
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

std::optional<contents> read(std::istream& file, ban_list& to, millis now) {
  std::string line;
  if (std::getline(file, line) && trim(line) != trim(header)) return std::nullopt;
  contents result;
  while (std::getline(file, line)) {
    if (auto x = read_record(line)) {
      result.memory += x->memory();
      to.merge(*std::move(x), now);
    } else {
      ++result.damaged_lines;
    }
  }
  return file.eof() ? std::optional{result} : std::nullopt;
}

std::optional<std::string> compact(std::istream& file, std::size_t max_bytes, millis now) {
  ban_list all{max_bytes};
  if (!read(file, all, now)) return std::nullopt;
  return lines_of(all.changes_after(0, std::numeric_limits<std::size_t>::max()).records);
}

} // namespace rollcall::gateway::ban_file
