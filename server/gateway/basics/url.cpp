#include "gateway/basics/url.hpp"

#include <charconv>

namespace rollcall::gateway {

namespace {

template <class F>
bool split(std::string_view text, char separator, F each) {
  while (true) {
    const auto end = text.find(separator);
    if (!each(text.substr(0, end))) return false;
    if (end == std::string_view::npos) return true;
    text.remove_prefix(end + 1);
  }
}

} // namespace

std::optional<std::string> unescape(std::string_view text, bool plus_is_space) {
  std::string out;
  out.reserve(text.size());
  for (std::size_t i = 0; i < text.size(); ++i) {
    if (text[i] == '+' && plus_is_space) {
      out += ' ';
    } else if (text[i] != '%') {
      out += text[i];
    } else {
      if (i + 2 >= text.size()) return std::nullopt;
      unsigned char byte = 0;
      const auto* digits = text.data() + i + 1;
      if (std::from_chars(digits, digits + 2, byte, 16).ptr != digits + 2) return std::nullopt;
      out += static_cast<char>(byte);
      i += 2;
    }
  }
  return out;
}

std::string url::parameter(std::string_view name) const {
  for (const auto& [key, value] : query)
    if (key == name) return value;
  return {};
}

std::string url::last_parameter(std::string_view name) const {
  for (auto it = query.rbegin(); it != query.rend(); ++it)
    if (it->first == name) return it->second;
  return {};
}

std::optional<url> parse_url(std::string_view target) {
  if (target.empty() || target.front() != '/') return std::nullopt;
  url result;
  const auto mark = target.find('?');
  const bool good_path = split(target.substr(1, mark == std::string_view::npos ? mark : mark - 1),
                               '/', [&](std::string_view part) {
                                 auto text = unescape(part, false);
                                 if (!text) return false;
                                 result.path.push_back(*std::move(text));
                                 return true;
                               });
  if (!good_path) return std::nullopt;
  while (!result.path.empty() && result.path.back().empty()) result.path.pop_back();
  if (mark == std::string_view::npos) return result;
  const bool good_query = split(target.substr(mark + 1), '&', [&](std::string_view part) {
    if (part.empty()) return true;
    if (result.query.size() == max_parameters) return false;
    const auto equals = part.find('=');
    auto name = unescape(part.substr(0, equals), true);
    auto value = unescape(equals == std::string_view::npos ? "" : part.substr(equals + 1), true);
    if (!name || !value) return false;
    result.query.emplace_back(*std::move(name), *std::move(value));
    return true;
  });
  if (!good_query) return std::nullopt;
  return result;
}

} // namespace rollcall::gateway
