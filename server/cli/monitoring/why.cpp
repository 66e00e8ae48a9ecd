#include "cli/monitoring/why.hpp"

#include "base/enum_names.hpp"
#include "base/user_file.hpp"
#include "json/read.hpp"
#include "cli/monitoring/ask.hpp"
#include "cli/commands/json_lines.hpp"
#include "cli/output/printable.hpp"
#include "cli/settings/options.hpp"

#include <boost/json/array.hpp>
#include <boost/json/object.hpp>
#include <fmt/format.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <optional>
#include <system_error>
#include <unistd.h>
#include <utility>

namespace rollcall::tool {

namespace {

namespace json = boost::json;

constexpr const char* usage =
    "Usage: rollcall why [--health HOST:PORT] TOPIC KEY\n"
    "       rollcall why --journal FILE TOPIC KEY\n"
    "Prints the history of a key in a topic: when it joined, left, was hidden or became visible\n"
    "again, and why. Times are UTC.\n"
    "\n"
    "  --health HOST:PORT  query a node on this host, which keeps its most recent changes in "
    "memory\n"
    "                      (default: $ROLLCALL_HEALTH, or 127.0.0.1:9100)\n"
    "  --journal FILE      read FILE.1 and FILE, as written by `rollcall node --journal FILE`; "
    "they\n"
    "                      reach further back\n";

std::string_view text_in(const json::object& x, std::string_view name) {
  const auto* value = x.if_contains({name.data(), name.size()});
  if (!value || !value->is_string()) return {};
  return {value->get_string().data(), value->get_string().size()};
}

std::uint64_t number_of(const json::value& x) {
  if (const auto* u = x.if_uint64()) return *u;
  // Tools that know doubles only write 1795867381120.0.
  if (const auto* d = x.if_double(); d && *d >= 0 && *d < 0x1p64)
    return static_cast<std::uint64_t>(*d);
  const auto* i = x.if_int64();
  return i && *i >= 0 ? static_cast<std::uint64_t>(*i) : 0;
}

std::uint64_t number_in(const json::object& x, std::string_view name) {
  const auto* value = x.if_contains({name.data(), name.size()});
  return value ? number_of(*value) : 0;
}

incarnation incarnation_in(const json::object& x, std::string_view name) {
  const auto* value = x.if_contains({name.data(), name.size()});
  if (!value || !value->is_array() || value->get_array().size() != 2) return {};
  return {number_of(value->get_array()[0]), number_of(value->get_array()[1])};
}

/// Reads the value of that name. Returns false if there is none.
template <class Enum>
bool read_enum(const json::object& x, std::string_view name, Enum& to) {
  const auto found = value_named<Enum>(text_in(x, name));
  if (found) to = *found;
  return found.has_value();
}

std::optional<story_entry> entry_of(const json::object& x) {
  story_entry e;
  if (!read_enum(x, "what", e.what) || !read_enum(x, "reason", e.reason)
      || !read_enum(x, "cause", e.cause))
    return std::nullopt;
  e.wall_ms = static_cast<std::int64_t>(number_in(x, "wall"));
  e.steady_ms = static_cast<std::int64_t>(number_in(x, "steady"));
  e.who = {{std::string{text_in(x, "replica")}, incarnation_in(x, "incarnation")},
           number_in(x, "actor")};
  e.ref = {incarnation_in(x, "ref_incarnation"), number_in(x, "ref_clock")};
  e.from = text_in(x, "from");
  e.heard_ms = static_cast<std::int64_t>(number_in(x, "heard"));
  e.link_lost = x.contains("link_lost");
  return e;
}

} // namespace

void read_journal(std::string_view line, std::string_view topic, std::string_view key,
                  found_story& found) {
  ++found.lines;
  if (is_blank(line)) return;
  const auto refuse = [&](const std::string& why) {
    if (++found.unreadable == 1) found.why = printable(why);
  };
  const auto parsed = read_json(without_mark(line), max_json_depth, found.lines);
  if (!parsed) return refuse(parsed.error());
  const auto at = [&] { return "line " + std::to_string(found.lines) + ": "; };
  const auto* x = parsed->if_object();
  if (x == nullptr || !(x->contains("lost") || x->contains("what")))
    return refuse(at() + "this is not a journal entry");
  const auto at_ms = static_cast<std::int64_t>(number_in(*x, "wall"));
  if (x->contains("lost")) {
    found.gaps.push_back({found.last_ms, 0, number_in(*x, "lost")});
    ++found.readable;
    return;
  }
  if (!found.gaps.empty() && found.gaps.back().before_ms == 0) found.gaps.back().before_ms = at_ms;
  found.last_ms = at_ms;
  if (text_in(*x, "topic") == topic && text_in(*x, "key") == key) {
    auto e = entry_of(*x);
    if (!e) return refuse(at() + "this release does not know that kind of change");
    if (e->wall_ms == 0) return refuse(at() + "the time is missing: \"wall\" must be a number");
    found.entries.push_back(std::move(*e));
  }
  ++found.readable;
}

std::string read_journal_file(const std::string& path, std::string_view topic, std::string_view key,
                              found_story& found) {
  const auto problem = [] { return std::generic_category().message(errno); };
  std::FILE* file = std::fopen(path.c_str(), "re");
  if (file == nullptr) return problem();
  found.lines = 0;
  line_splitter lines;
  const auto take = [&](std::string_view line, bool too_long) {
    read_journal(too_long ? "{" : line, topic, key, found);
  };
  std::string chunk(65536, '\0');
  while (const auto n = std::fread(chunk.data(), 1, chunk.size(), file))
    lines.feed({chunk.data(), n}, take);
  const auto why = std::ferror(file) != 0 ? problem() : std::string{};
  std::fclose(file);
  lines.finish(take);
  return why;
}

int run_why(const std::vector<std::string>& args) {
  std::string file;
  std::vector<std::string> rest;
  for (std::size_t i = 0; i < args.size(); ++i) {
    if (args[i] == "--help" || (args[i] == "-h" && args.size() == 1)) { // "-h" may be a key
      std::fputs(usage, stdout);
      return exit_ok;
    }
    constexpr std::string_view option = "--journal=";
    if (args[i] == "--journal" && i + 1 < args.size())
      file = args[++i];
    else if (args[i].rfind(option, 0) == 0)
      file = args[i].substr(option.size());
    else
      rest.push_back(args[i]);
  }
  const auto refuse = [](std::string_view why) {
    std::fprintf(stderr, "%s\n", bad_arguments("rollcall why", why).text.c_str());
    return exit_bad_arguments;
  };
  const auto address = take_health_address(rest);
  if (rest.size() != 2) return refuse("expected two arguments, a topic and a key");
  if (file.empty()) return ask_why(address, rest[0], rest[1]);
  found_story found;
  // FILE.1 exists after the first rotation only.
  const auto before = file + ".1";
  if (::access(before.c_str(), F_OK) == 0)
    if (const auto why = read_journal_file(before, rest[0], rest[1], found); !why.empty())
      return refuse(fmt::format("--journal \"{}\": {}", before, why));
  if (const auto why = read_journal_file(file, rest[0], rest[1], found);
      !why.empty() && (found.readable == 0 || ::access(file.c_str(), F_OK) == 0))
    return refuse(fmt::format("--journal \"{}\": {}", file, why));
  if (found.readable == 0 && found.unreadable != 0)
    return refuse(fmt::format("--journal \"{}\": no line of it can be read: it must be "
                              "uncompressed UTF-8 text, as `rollcall node --journal` writes it",
                              file));
  // Files that were joined may be in any order.
  std::stable_sort(found.entries.begin(), found.entries.end(),
                   [](const auto& a, const auto& b) { return a.wall_ms < b.wall_ms; });
  for (const auto& x : found.entries)
    fmt::print("{} {}\n", wall_text(x.wall_ms).substr(0, 10), printable(to_text(x)));
  if (found.entries.empty())
    fmt::print("nothing is known of \"{}\" in \"{}\": the key was never seen, or its history is "
               "older than this journal\n",
               printable(rest[1]), printable(rest[0]));
  const auto time = [](std::int64_t ms, const char* otherwise) {
    return ms == 0 ? std::string{otherwise} : wall_text(ms).substr(0, 19);
  };
  for (const auto& x : found.gaps)
    fmt::print(
        stderr,
        "the journal has a gap from {} to {}: {} changes (to any key) could not be written\n",
        time(x.after_ms, "its start"), time(x.before_ms, "its end"), x.changes);
  if (found.unreadable != 0)
    fmt::print(stderr, "{} lines of the file cannot be read and were skipped; the first: {}\n",
               found.unreadable, found.why);
  return exit_ok;
}

} // namespace rollcall::tool
