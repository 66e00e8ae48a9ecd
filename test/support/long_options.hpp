// Reads the command lines of the test programs: `--name`, `--name VALUE`, `--name=VALUE` and `-h`.
// Abbreviations are rejected, so that a typo never turns into another option.
#pragma once

#include "rollcall/version.hpp"

#include <algorithm>
#include <charconv>
#include <concepts>
#include <format>
#include <iostream>
#include <limits>
#include <map>
#include <span>
#include <stdexcept>
#include <string>
#include <string_view>
#include <type_traits>
#include <vector>

namespace rollcall::test {

/// Its message says what to give instead.
struct bad_argument : std::runtime_error {
  using std::runtime_error::runtime_error;
};

struct long_option {
  std::string_view name;
  std::string_view value; ///< The name of its value in the help. It is empty for a flag.
  std::string_view help;
  bool repeats = false;
};

struct program_usage {
  std::string_view name;
  std::string_view summary; ///< The help prints it before the options.
  std::span<const long_option> options;
  std::string epilogue;     ///< The help prints it after the options.
  bool takes_files = false; ///< Arguments that are not options are accepted.
};

class long_options {
public:
  /// Throws bad_argument.
  long_options(const program_usage& usage, std::span<const char* const> words) {
    for (auto next = words.begin(); next != words.end();) {
      const std::string_view word = *next++;
      if (word == "-h" || word == "--help") {
        values_["help"].emplace_back();
        continue;
      }
      if (!word.starts_with('-')) {
        if (!usage.takes_files)
          throw bad_argument{
              std::format("unexpected argument \"{}\": write options as --NAME VALUE", word)};
        files_.emplace_back(word);
        continue;
      }
      const auto equals = word.find('=');
      const auto name = word.substr(0, equals);
      const auto known = std::ranges::find(
          usage.options, name.starts_with("--") ? name.substr(2) : "", &long_option::name);
      if (known == usage.options.end())
        throw bad_argument{std::format("unknown option {}: --help lists all options", name)};
      if (has(known->name) && !known->repeats)
        throw bad_argument{std::format("{} is given more than once: remove one", name)};
      auto& value = values_[known->name].emplace_back();
      if (known->value.empty()) {
        if (name != word) throw bad_argument{std::format("{} takes no value", name)};
      } else if (name != word) {
        value = word.substr(equals + 1);
      } else if (next != words.end() && !std::string_view{*next}.starts_with("--")) {
        value = *next++;
      } else {
        throw bad_argument{std::format("{0} needs a value: write {0} {1}", name, known->value)};
      }
    }
  }

  bool has(std::string_view name) const { return values_.contains(name); }
  /// Requires `has(name)`.
  const std::string& text(std::string_view name) const { return values_.at(name).front(); }
  std::vector<std::string> all(std::string_view name) const {
    return has(name) ? values_.at(name) : std::vector<std::string>{};
  }
  const std::vector<std::string>& files() const { return files_; }

  /// Returns `text`, a value of that option, as a number. Throws bad_argument.
  template <class T>
  static T to_number(std::string_view name, const std::string& text, T least = 0,
                     T most = std::numeric_limits<T>::max()) {
    T number = 0;
    const auto* end = text.data() + text.size();
    const auto [rest, error] = std::from_chars(text.data(), end, number);
    if (error != std::errc{} || rest != end || number < least || number > most)
      throw bad_argument{
          std::format("--{} must be a number from {} to {}, not '{}'", name, least, most, text)};
    return number;
  }
  /// Leaves `to` as it is if the option is absent. Throws bad_argument.
  template <std::integral T>
  void read(std::string_view name, T& to, std::type_identity_t<T> least = 0,
            std::type_identity_t<T> most = std::numeric_limits<T>::max()) const {
    if (has(name)) to = to_number(name, text(name), least, most);
  }
  void read(std::string_view name, std::string& to) const {
    if (has(name)) to = text(name);
  }

private:
  std::map<std::string_view, std::vector<std::string>> values_;
  std::vector<std::string> files_;
};

/// Prints the help or the version, or else calls `run` with the options. Returns the exit code,
/// which is 2 after a bad_argument.
template <class Run>
int run_program(const program_usage& usage, int argc, const char* const* argv, Run run) try {
  if (argc == 2 && argv[1] == std::string_view{"--version"}) {
    std::cout << usage.name << " " ROLLCALL_VERSION_STRING "\n";
    return 0;
  }
  const long_options given{usage, {argv + 1, argv + argc}};
  if (!given.has("help")) return run(given);
  const auto print = [](std::string_view option, std::string_view help) {
    std::cout << std::format("  {:23} {}\n", option, help);
  };
  std::cout << usage.summary << "\nOptions:\n";
  for (const auto& x : usage.options) print(std::format("--{} {}", x.name, x.value), x.help);
  print("-h, --help", "this text");
  std::cout << '\n' << usage.epilogue;
  return 0;
} catch (const bad_argument& error) {
  std::cerr << usage.name << ": " << error.what() << '\n';
  return 2;
}

} // namespace rollcall::test
