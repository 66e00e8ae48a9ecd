#include "rollcall/error.hpp"

#include "cluster/runtime/inspect_guard.hpp"

#include <caf/pec.hpp>
#include <caf/settings.hpp>

#include <algorithm>

namespace rollcall {

namespace {

std::string context_of(const caf::error& x) {
  if (!x || !x.context().match_elements<std::string>()) return {};
  return x.context().get_as<std::string>(0);
}

/// Says where CAF stopped to read a config file, and why: "line 1, column 11: trailing character".
/// Empty for other errors.
std::string place_in_config(const caf::error& x) {
  const caf::error one = caf::make_error(caf::pec::unexpected_character);
  if (!x || x.category() != one.category() || !x.context().match_elements<caf::settings>())
    return {};
  const auto& where = x.context().get_as<caf::settings>(0);
  const auto line = where.find("line"), column = where.find("column");
  if (line == where.end() || column == where.end()) return {};
  auto cause = to_string(static_cast<caf::pec>(x.code()));
  std::replace(cause.begin(), cause.end(), '_', ' ');
  if (x.code() == one.code()) cause += " (a string needs quotes)";
  return "line " + to_string(line->second) + ", column " + to_string(column->second) + ": " + cause;
}

/// Returns true if the texts of these errors always name one cause and its remedy. `describe` lists
/// all causes, also those that are not it.
bool explains_itself(errc x) {
  return x == errc::bad_option || x == errc::bad_tls || x == errc::bad_address
         || x == errc::not_loopback || x == errc::cannot_listen || x == errc::limit_reached
         || x == errc::bad_lease || x == errc::name_in_use || x == errc::timed_out
         || x == errc::shutting_down || x == errc::endpoint_failed || x == errc::unreachable
         || x == errc::bad_meta;
}

/// CAF's error does not say whether the receiver was a tracker, or an actor of the application.
std::string_view describe_error(const caf::error& x) {
  if (!compat::is_receiver_down(x)) return describe(code_of(x));
  return "the actor that was asked has exited, or has dropped the request: find its successor, or "
         "start a new one";
}

} // namespace

caf::error make_error(errc x) { return compat::make_error(x, {}); }

caf::error make_error(errc x, std::string text) {
  // CAF 1.x keeps the text in a message, and a program may make an error before its config.
  [[maybe_unused]] static const bool registered = (compat::init_core_types<>(), true);
  return compat::make_error(x, std::move(text));
}

errc code_of(const caf::error& x) noexcept {
  if (!x) return errc::none;
  if (compat::is_of<errc>(x)) return static_cast<errc>(x.code());
  if (compat::is_caf_error(x, caf::sec::request_timeout)) return errc::timed_out;
  if (compat::is_receiver_down(x)) return errc::shutting_down;
  return errc::none;
}

std::string text_of(const caf::error& x) {
  if (auto text = context_of(x); !text.empty()) return text;
  if (auto text = place_in_config(x); !text.empty()) return text;
  const auto code = code_of(x);
  return code == errc::none ? cluster::print_error(x) : std::string{describe_error(x)};
}

std::string render(const caf::error& x) {
  const auto code = code_of(x);
  if (const auto place = place_in_config(x); !place.empty())
    return "the config file cannot be read, " + place
           + "; if that line looks right, save the file as UTF-8 without a byte-order mark, and with "
             "Unix line endings";
  if (code == errc::none) return cluster::print_error(x);
  auto result = to_string(code) + ": ";
  const auto text = context_of(x);
  if (!text.empty() && compat::is_of<errc>(x)) {
    if (explains_itself(code)) return result + text;
    result += text + "; ";
  }
  return result += describe_error(x);
}

bool from_string(std::string_view text, errc& x) noexcept {
  for (std::size_t i = 0; i < errc_count; ++i)
    if (to_string(static_cast<errc>(i)) == text) {
      x = static_cast<errc>(i);
      return true;
    }
  return false;
}

bool from_integer(std::uint8_t value, errc& x) noexcept {
  if (value >= errc_count) return false;
  x = static_cast<errc>(value);
  return true;
}

} // namespace rollcall
