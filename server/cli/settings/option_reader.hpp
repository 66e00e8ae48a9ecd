// Reads options from a command line, the environment and a settings file into
// the values of option tables.
//
//     option_reader all;
//     all.add(tracker_option_table(), options);
//     auto why = all.read_arguments({"--pool-size", "4"});
//     if (why.empty()) why = all.read_environment({"ROLLCALL_POOL_SIZE=4"});
//     if (why.empty()) why = all.read_file("node.conf");   // pool-size = 4
//
// What a source has set stays: a later source adds only what is missing. Lists
// add up.
//
// Pure, except that it reads the file, and makes files in memory for secrets of
// the environment.
#pragma once

#include "base/option_table.hpp"
#include "cli/settings/settings_file.hpp"

#include <cstdint>
#include <expected>
#include <functional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

namespace boost::program_options {
class options_description;
} // namespace boost::program_options

namespace rollcall::tool {

class option_reader {
public:
  /// Adds the rows that have a flag. Their defaults are the present values of
  /// `to`, which must live as long as this object.
  template <class T>
  void add(std::span<const option_row<T>> rows, T& to) {
    for (const auto& row : rows)
      if (row.flag != nullptr)
        all_.push_back({row.flag, row.shown, row.help, default_of(row, to), row.at(to), row.form,
                        [&row, &to] { return check_row(row, to).message; }, row.least, row.most,
                        section_});
  }
  /// Accepts `retired_options` in every source, with any value. The help does not list them.
  void skip_retired_options();
  /// Lets a list take a line of the file, or a variable, as one value with spaces and commas.
  /// Values in quotes are still a list. Requires that the flag was added.
  void keep_lines_whole(std::string_view flag) { find(flag)->whole_lines = true; }
  /// Reads "a, b" in quotes as two values, as for every list of addresses. Requires that the flag
  /// was added, and that none of its valid values has a comma.
  void split_quoted(std::string_view flag) { find(flag)->splits_quoted = true; }
  /// Returns what to write if a comment looks like a part of the value; otherwise empty.
  using comment_check = std::string_view (*)(std::string_view before, std::string_view comment);
  /// What `mistake` returns is an error, and what `doubt` returns is a warning. Requires that the
  /// flag was added.
  void check_comments(std::string_view flag, comment_check mistake, comment_check doubt) {
    find(flag)->comment_mistake = mistake;
    find(flag)->comment_doubt = doubt;
  }
  /// Marks an option without which a check is off, so that an empty or misspelt variable is an
  /// error.
  /// Requires that the flag was added.
  void mark_as_guard(std::string_view flag) { find(flag)->is_guard = true; }
  /// Sets the heading under which `help` lists the rows that are added next.
  void begin_section(std::string heading) { section_ = std::move(heading); }

  /// All return what is wrong and what to do; empty without error.
  std::string read_arguments(const std::vector<std::string>&);
  std::string read_environment(const std::vector<std::string>& variables);
  std::string read_file(const std::string& path);
  /// Call it after all sources. It rejects a guard that has a variable, but no value from anywhere.
  std::string check_guards() const;

  /// Returns what to tell about variables that name no option, and about doubtful comments.
  const std::vector<std::string>& warnings() const noexcept { return warnings_; }

  /// Returns an error about an option, with the place where it was given.
  std::string wrong(std::string_view flag, std::string_view what) const;
  /// Returns the list of all options.
  std::string help() const;

private:
  /// Returns the default as text. A switch has one only if it is on.
  template <class T>
  static std::string default_of(const option_row<T>& row, T& defaults) {
    const auto value = row.at(defaults);
    const auto* on = std::get_if<bool*>(&value);
    return on != nullptr && **on ? "yes" : shown_default(row, defaults);
  }

  struct option {
    const char* flag;
    const char* shown;
    const char* help;  ///< null if the option is retired
    std::string usual; ///< the default, as text
    option_value to;
    option_form form;
    std::function<std::string()> check_bounds;
    std::int64_t least, most; ///< see option_row
    std::string section;
    std::string given{}; ///< where, and the last value; empty if it was not given
    bool whole_lines = false;
    bool splits_quoted = false;
    bool is_guard = false;
    std::string variable{}; ///< the one that names it, even without a value
    comment_check comment_mistake = nullptr, comment_doubt = nullptr;
  };

  static bool is_list(const option&);
  /// Returns true if the text of a line or variable may hold several values.
  static bool splits(const option&, std::string_view text);
  std::expected<setting_values, std::string> values_in_line(const option&, const std::string& place,
                                                            std::string_view text);
  /// Return the two columns of `help`: "--pool-size N", and the text with default and range.
  static std::string usage_of(const option&);
  static std::string description_of(const option&);
  /// Sets the value. `place`: where it was given.
  static std::string set(option&, const std::string& place, std::string text);
  option* find(std::string_view flag);
  /// Returns the option that a variable sets or whose file it holds; null if there is none.
  option* find_variable(std::string_view name);
  /// Returns the option with the most similar name; empty if none is similar.
  std::string_view nearest(std::string_view name) const;
  /// Handles a variable that sets no option. It is an error if a guard was probably meant.
  std::string read_unknown_variable(std::string_view name);
  /// Returns the options that an earlier source has set, and that a later one
  /// does not change.
  std::set<const option*> settled() const;
  std::string read_variable(std::string_view name, const std::string& value,
                            const std::set<const option*>& before);
  void describe(boost::program_options::options_description&) const;

  std::vector<option> all_;
  std::string section_ = "Options";
  std::vector<std::string> warnings_;
  std::string retired_value_;
};

} // namespace rollcall::tool
