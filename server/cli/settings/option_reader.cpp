#include "cli/settings/option_reader.hpp"

#include "base/address.hpp"
#include "base/text.hpp"
#include "base/user_file.hpp"
#include "cli/settings/command_line.hpp"
#include "cli/settings/environment.hpp"
#include "cli/settings/settings_file.hpp"
#include "common/duration.hpp"

#include <boost/program_options.hpp>
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <charconv>
#include <cmath>
#include <map>
#include <optional>
#include <set>
#include <sstream>
#include <utility>
#include <variant>

namespace rollcall::tool {

namespace po = boost::program_options;

namespace {

/// Returns "10.0.0.1:80" for "[10.0.0.1]:80". A template such as [$(POD_IP)]:80 has to work for
/// both kinds of address.
std::string without_ipv4_brackets(const std::string& text) {
  if (!text.starts_with('[')) return text;
  const auto close = text.find_first_not_of("0123456789.", 1);
  if (close == text.npos || text[close] != ']') return text;
  return text.substr(1, close - 1) + text.substr(close + 1);
}

/// A block in YAML, and the output of a command, end with a line break.
std::string_view without_line_end(std::string_view text) {
  return text.substr(0, text.find_last_not_of("\r\n") + 1);
}

/// A value that has nothing but separators stays, so that its option rejects it. A space alone does
/// not separate, since the quotes of "admin news" say that one value is meant.
std::vector<std::string> split_at_commas(const std::vector<std::string>& values) {
  constexpr auto separators = ", \t";
  std::vector<std::string> words;
  for (const auto& value : values) {
    auto start = value.find_first_not_of(separators);
    if (start == value.npos) words.push_back(value);
    while (start != value.npos) {
      const auto end = value.find(',', start);
      words.push_back(value.substr(start, value.find_last_not_of(separators, end) + 1 - start));
      start = value.find_first_not_of(separators, end);
    }
  }
  return words;
}

/// Sets a value from its text. Returns what is wrong; empty without error.
struct setter {
  option_form form;
  const std::string& text;

  std::string operator()(std::string* to) const {
    *to = text;
    return check();
  }
  std::string operator()(std::vector<std::string>* to) const {
    to->push_back(text);
    return check();
  }
  std::string operator()(std::size_t* to) const {
    return number(*to) ? "" : "must be a whole number";
  }
  std::string operator()(double* to) const {
    return number(*to) && std::isfinite(*to) ? "" : "must be a number";
  }
  std::string operator()(bool* to) const {
    auto word = text;
    for (auto& c : word)
      if (c >= 'A' && c <= 'Z') c = static_cast<char>(c + 32);
    const auto is = [&](auto... words) { return ((word == words) || ...); };
    *to = is("yes", "on", "true", "1");
    return *to || is("no", "off", "false", "0") ? "" : "must be yes or no";
  }
  std::string operator()(millis* to) const {
    const auto x = parse_duration(text);
    if (!x) return "must be a duration such as 1500ms, 10s or 20min";
    *to = *x;
    return {};
  }
  std::string operator()(std::optional<millis>* to) const { return (*this)(&to->emplace()); }

private:
  template <class Number>
  bool number(Number& to) const {
    const auto* end = text.data() + text.size();
    const auto [rest, error] = std::from_chars(text.data(), end, to);
    return error == std::errc{} && rest == end;
  }
  std::string check() const {
    if (form == option_form::any) return {};
    if (form == option_form::not_empty) return text.empty() ? "must not be empty" : "";
    if (text.contains("://")) return "must be HOST:PORT, without a scheme";
    const auto zero = form == option_form::listen_address ? port_zero::allowed : port_zero::refused;
    return parse_address(text, zero).error_or(problem{}).message;
  }
};

std::string did_you_mean(std::string_view name) {
  return name.empty() ? std::string{} : fmt::format(": did you mean \"{}\"?", name);
}

/// Returns the lines of one option in `--help`, with the words of `right` wrapped.
std::string two_columns(std::string_view left, const std::string& right) {
  constexpr std::size_t indent = 34, width = 100;
  std::string text, line = fmt::format("  {} ", left);
  const auto end_line = [&] {
    text += line.erase(line.find_last_not_of(' ') + 1) + '\n';
    line.clear();
  };
  if (line.size() >= indent) end_line();
  std::istringstream words{right};
  for (std::string word; words >> word;) {
    if (line.size() > indent && line.size() + word.size() > width) end_line();
    line.resize(std::max(line.size(), indent), ' ');
    line += word + ' ';
  }
  end_line();
  return text;
}

/// Returns "pool-size" for "ROLLCALL_POOL_SIZE".
std::string flag_of(std::string_view variable) {
  std::string flag{variable.substr(std::min(variable_prefix.size(), variable.size()))};
  for (auto& c : flag) c = c == '_' ? '-' : c >= 'A' && c <= 'Z' ? static_cast<char>(c + 32) : c;
  return flag;
}
std::string variable_of(std::string_view flag) {
  std::string name{variable_prefix};
  for (const char c : flag)
    name += c == '-' ? '_' : c >= 'a' && c <= 'z' ? static_cast<char>(c - 32) : c;
  return name;
}

} // namespace

void option_reader::skip_retired_options() {
  for (const auto flag : retired_options)
    all_.push_back({flag.data(), "", nullptr, "", &retired_value_, option_form::any,
                    [] { return std::string{}; }, 0, 0, section_});
}

bool option_reader::is_list(const option& x) {
  return std::holds_alternative<std::vector<std::string>*>(x.to);
}

bool option_reader::splits(const option& x, std::string_view text) {
  return is_list(x)
         && (!x.whole_lines || text.find_first_of("\"'[") == text.find_first_not_of(" \t"));
}

std::expected<setting_values, std::string>
option_reader::values_in_line(const option& x, const std::string& place, std::string_view text) {
  auto values = values_of(text, splits(x, text), x.whole_lines);
  if (!values) return values;
  if (is_list(x) && (x.splits_quoted || x.form == option_form::address))
    values->all = split_at_commas(values->all);
  if (x.comment_mistake == nullptr || values->comment.empty()) return values;
  const auto fact = fmt::format("\"{}\" is read as a comment", values->comment);
  if (const auto why = x.comment_mistake(values->before_comment, values->comment); !why.empty())
    return std::unexpected{fmt::format("{}: {}", fact, why)};
  if (const auto doubt = x.comment_doubt(values->before_comment, values->comment); !doubt.empty())
    warnings_.push_back(
        fmt::format("{}: {}: {}; if it is meant as a comment, move it to a line of its own", place,
                    fact, doubt));
  return values;
}

option_reader::option* option_reader::find(std::string_view flag) {
  const auto found =
      std::find_if(all_.begin(), all_.end(), [&](auto& x) { return x.flag == flag; });
  return found == all_.end() ? nullptr : &*found;
}

option_reader::option* option_reader::find_variable(std::string_view name) {
  const auto flag = flag_of(name);
  if (flag == "help" || variable_of(flag) != name) return nullptr;
  auto* found = find(flag);
  return found != nullptr ? found : find(flag + "-file");
}

std::string_view option_reader::nearest(std::string_view name) const {
  std::vector<std::string_view> names;
  names.reserve(all_.size());
  for (const auto& x : all_)
    if (x.help != nullptr) names.emplace_back(x.flag);
  return nearest_name(name, names);
}

std::set<const option_reader::option*> option_reader::settled() const {
  std::set<const option*> result;
  for (const auto& x : all_)
    if (!x.given.empty() && !is_list(x)) result.insert(&x);
  return result;
}

std::string option_reader::set(option& x, const std::string& place, std::string text) {
  text.resize(without_line_end(text).size());
  x.given = text.empty() ? place : fmt::format("{} \"{}\"", place, text);
  const bool is_address = x.form == option_form::address || x.form == option_form::listen_address;
  const auto value = is_address ? without_ipv4_brackets(text) : text;
  auto why = std::visit(setter{x.form, value}, x.to);
  if (why.empty()) why = x.check_bounds();
  return why.empty() ? why : fmt::format("{}: {}", x.given, why);
}

std::string option_reader::wrong(std::string_view flag, std::string_view what) const {
  for (const auto& x : all_)
    if (x.flag == flag && !x.given.empty()) return fmt::format("{}: {}", x.given, what);
  return fmt::format("--{}: {}", flag, what);
}

std::string option_reader::read_arguments(const std::vector<std::string>& args) try {
  po::options_description known;
  describe(known);
  const auto given = parse_long_options(args, known).options;
  for (const auto& x : given)
    if (x.string_key == "help") return set(*find("help"), "--help", "yes");
  for (const auto& x : given) {
    auto& to = *find(x.string_key);
    const auto place = "--" + x.string_key;
    if (!to.given.empty() && !is_list(to))
      return fmt::format("{} is given more than once: remove one", place);
    if (auto why = set(to, place, x.value.empty() ? "yes" : x.value.front()); !why.empty())
      return why;
  }
  return {};
} catch (const po::unknown_option& error) {
  return explain(error) + did_you_mean(nearest(error.get_option_name()));
} catch (const po::error& error) {
  return explain(error);
}

std::string option_reader::read_environment(const std::vector<std::string>& variables) {
  const auto before = settled();
  std::vector<std::string_view> links;
  for (const std::string_view x : variables) {
    const auto name = x.substr(0, x.find('='));
    const auto value = x.substr(std::min(name.size() + 1, x.size()));
    if (auto* to = find_variable(name)) to->variable = name;
    if (value.empty()) continue; // a template did not fill it
    if (is_service_link(name, value))
      links.push_back(name);
    else if (auto why = read_variable(name, std::string{value}, before); !why.empty())
      return why;
  }
  if (!links.empty())
    warnings_.push_back(fmt::format("ignored {}{}, which Kubernetes sets for a service named "
                                    "rollcall: set enableServiceLinks: false in the pod spec",
                                    links.front(),
                                    links.size() > 1 ? fmt::format(" and {} more", links.size() - 1)
                                                     : std::string{}));
  return {};
}

std::string option_reader::read_unknown_variable(std::string_view name) {
  // A word such as URL or KEY is a part of a guard's name, but probably belongs to the application.
  constexpr std::size_t longest_common_word = 4;
  constexpr std::string_view file_suffix = "-file";
  std::vector<std::string_view> names;
  for (const auto& x : all_) {
    if (x.help == nullptr) continue;
    const std::string_view flag = names.emplace_back(x.flag);
    if (flag.ends_with(file_suffix)) // ROLLCALL_JWT_SECRET holds the content of the file.
      names.push_back(flag.substr(0, flag.size() - file_suffix.size()));
  }
  const auto flag = flag_of(name);
  // ROLLCALL_TLS_CA_FILE means --tls-ca, although --jwt-ca-file is spelled more like it.
  const auto stem = std::string_view{flag}.substr(0, flag.rfind(file_suffix));
  const auto written = std::ranges::contains(names, stem) ? stem : std::string_view{flag};
  // Most providers call their keys JWKS, which is not spelled like any option.
  const auto usual = flag.contains("jwks") ? std::string_view{"jwt-key-url"} : written;
  const auto meant = flag == "help" ? std::string_view{} : nearest_name(usual, names);
  const auto variable = meant.empty() ? std::string{} : variable_of(meant);
  const auto* to = find_variable(variable);
  // No guard takes such a value, so ROLLCALL_BACKEND_TOKEN is not meant as --backend-event.
  const bool is_other_kind =
      (flag.ends_with("-token") || flag.ends_with("-dir") || flag.ends_with("-hash"))
      && !usual.starts_with("jwt-") && !usual.starts_with("tls-");
  if (to != nullptr && to->is_guard && flag.size() > longest_common_word && !is_other_kind)
    return fmt::format("{} does not match any option, which could leave a check off: rename it to "
                       "{}, or remove it",
                       name, variable);
  warnings_.push_back(fmt::format("{} does not match any option{}", name, did_you_mean(variable)));
  return {};
}

std::string option_reader::read_variable(std::string_view name, const std::string& value,
                                         const std::set<const option*>& before) {
  const auto flag = flag_of(name);
  if (flag == "options" || flag == "command") return {}; // of the systemd unit
  auto* to = find_variable(name);
  if (to == nullptr) return read_unknown_variable(name);
  if (before.contains(to)) return {};
  if (!to->given.empty() && !is_list(*to))
    return fmt::format("{}: conflicts with {}: remove one of them", name, to->given);
  const std::string place{name};
  // JWT_SECRET holds what --jwt-secret-file names; TLS_KEY may hold the key itself, too, which must
  // not be taken for a path: errors show paths.
  if (to->flag != flag || value.contains("-----BEGIN ")) {
    const auto path = file_in_memory(value);
    auto why =
        path.empty() ? place + ": out of memory while storing the value" : set(*to, place, path);
    to->given = place;
    return why;
  }
  if (is_list(*to) && without_line_end(value).empty()) // an empty list could turn a guard off
    return place + ": it has only a line break: give it a value, or remove it";
  auto rest = without_line_end(value);
  do { // a list may have several lines, as in a file
    const auto line = rest.substr(0, is_list(*to) ? rest.find('\n') : rest.npos);
    rest.remove_prefix(std::min(line.size() + 1, rest.size()));
    const auto values = values_in_line(*to, place, without_line_end(line));
    if (!values) return fmt::format("{}: {}", place, values.error());
    if (is_list(*to) && !values->comment.empty() && values->before_comment.empty()) continue;
    for (const auto& one : values->all)
      if (auto why = set(*to, place, one); !why.empty()) return why;
  } while (!rest.empty());
  return {};
}

std::string option_reader::read_file(const std::string& path) {
  constexpr std::size_t most_bytes = 1024 * 1024;
  const auto file = read_user_file(path, most_bytes);
  if (!file) return wrong("config", file.error());
  const auto before = settled();
  std::map<const option*, std::size_t> lines;
  const auto read = read_settings(*file);
  for (const auto& x : read.all) {
    const auto place = fmt::format("{}, line {}: {}", path, x.line, x.name);
    const auto wrong = [&](std::string_view why) { return fmt::format("{}: {}", place, why); };
    auto flag = x.name;
    std::replace(flag.begin(), flag.end(), '_', '-');
    auto* to = find(flag);
    if (to == nullptr) return wrong("unknown option" + did_you_mean(nearest(x.name)));
    if (flag == "config" || flag == "help")
      return wrong("this option is only valid on the command line");
    const auto [first, fresh] = lines.emplace(to, x.line);
    if (!fresh && !is_list(*to))
      return wrong(fmt::format("already set in line {}: remove one", first->second));
    auto values = values_in_line(*to, place, x.text);
    if (!values) return wrong(values.error());
    if (before.contains(to)) continue;
    if (values->all.empty())
      values->all.emplace_back(); // an empty list is refused as an empty text
    for (const auto& value : values->all)
      if (auto why = set(*to, place, value); !why.empty()) return why;
  }
  return read.why.empty() ? read.why : fmt::format("{}, line {}: {}", path, read.line, read.why);
}

std::string option_reader::check_guards() const {
  for (const auto& x : all_)
    if (x.is_guard && !x.variable.empty() && x.given.empty())
      return x.variable + " is empty, which would turn a check off: give it a value, or remove it";
  return {};
}

void option_reader::describe(po::options_description& to) const {
  for (const auto& x : all_) {
    const po::value_semantic* how = nullptr;
    if (!std::holds_alternative<bool*>(x.to))
      how = po::value<std::vector<std::string>>();
    else if (x.shown == nullptr)
      how = po::bool_switch();
    else
      how = po::value<bool>()->implicit_value(true);
    to.add_options()(x.flag, how);
  }
}

std::string option_reader::usage_of(const option& x) {
  if (!std::holds_alternative<bool*>(x.to)) return fmt::format("--{} {}", x.flag, x.shown);
  return fmt::format("--{}{}", x.flag, x.usual.empty() ? "" : "[=yes|no]");
}

std::string option_reader::description_of(const option& x) {
  std::vector<std::string> notes;
  if (!x.usual.empty()) notes.push_back("default: " + x.usual);
  if (x.most != 0) {
    const auto bound = [&](std::int64_t n) {
      return std::holds_alternative<std::size_t*>(x.to) ? std::to_string(n)
                                                        : format_duration(millis{n});
    };
    notes.push_back("range: " + bound(x.least) + " to " + bound(x.most));
  }
  if (is_list(x)) notes.emplace_back("may be repeated");
  return notes.empty() ? x.help : fmt::format("{} ({})", x.help, fmt::join(notes, "; "));
}

std::string option_reader::help() const {
  std::string text;
  std::string_view section;
  for (const auto& x : all_) {
    if (x.help == nullptr) continue;
    if (std::exchange(section, x.section) != x.section) text += "\n" + x.section + ":\n";
    text += two_columns(usage_of(x), description_of(x));
  }
  return text;
}

} // namespace rollcall::tool
