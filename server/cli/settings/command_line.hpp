// Functions of all programs for their command line.
#pragma once

#include <boost/program_options.hpp>

#include <stdexcept>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace rollcall::tool {

/// Thrown by readers of options. The text says what to give instead.
struct bad_argument : std::runtime_error {
  using std::runtime_error::runtime_error;
};

/// Boost replaces marks in its messages by the given value until no mark is left: a value that
/// contains a mark would cause an endless loop. So such values are refused before Boost sees them.
/// Throws like Boost.
inline void refuse_marks(std::string_view text) {
  for (const std::string_view mark : {"%canonical_option%", "%option%", "%value%", "%prefix%",
                                      "%original_token%", "%invalid_line%"})
    if (text.find(mark) != text.npos)
      throw boost::program_options::error{
          "a value must not contain a word between two percent signs: remove it"};
}
inline void refuse_marks(const std::vector<std::string>& args) {
  for (const auto& x : args) refuse_marks(std::string_view{x});
}
inline void refuse_marks(int argc, const char* const* argv) {
  for (int i = 1; i < argc; ++i) refuse_marks(std::string_view{argv[i]});
}

/// Reads arguments that are long options in full or -h, and nothing else: a typo must not turn into
/// another option. Throws like Boost.
inline boost::program_options::parsed_options
parse_long_options(const std::vector<std::string>& args,
                   const boost::program_options::options_description& known) {
  namespace po = boost::program_options;
  constexpr int style = po::command_line_style::unix_style & ~po::command_line_style::allow_guessing
                        & ~po::command_line_style::allow_short;
  refuse_marks(args);
  const auto short_help = [](const std::string& x) {
    return std::pair<std::string, std::string>{x == "-h" ? "help" : "", ""};
  };
  auto parsed =
      po::command_line_parser(args).options(known).style(style).extra_parser(short_help).run();
  for (const auto& x : parsed.options)
    if (x.position_key >= 0)
      throw po::error{"unexpected argument \"" + x.value.front()
                      + "\": write options as --NAME VALUE"};
  return parsed;
}
/// Returns what is wrong with the arguments, in the words of our other messages.
inline std::string explain(const boost::program_options::error& error) {
  namespace po = boost::program_options;
  if (const auto* x = dynamic_cast<const po::unknown_option*>(&error))
    return "unknown option " + x->get_option_name();
  if (const auto* x = dynamic_cast<const po::invalid_syntax*>(&error))
    return x->get_option_name()
           + (x->kind() == po::invalid_syntax::extra_parameter ? " takes no value"
                                                               : " needs a value");
  return error.what();
}
inline void store_long_options(const std::vector<std::string>& args,
                               const boost::program_options::options_description& known,
                               boost::program_options::variables_map& to) {
  boost::program_options::store(parse_long_options(args, known), to);
}

} // namespace rollcall::tool
