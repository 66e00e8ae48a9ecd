#include "json/ignored_member.hpp"

#include "base/text.hpp"

#include <algorithm>

namespace rollcall {

std::string ignored_member(const boost::json::object& x, std::span<const std::string_view> known) {
  constexpr std::size_t most_shown = 64;
  for (const auto& item : x) {
    const std::string_view name{item.key().data(), item.key().size()};
    if (std::find(known.begin(), known.end(), name) != known.end()) continue;
    std::string text = "\"" + std::string{name.substr(0, most_shown)} + "\" was ignored: ";
    if (name == "ttl") return text + "it belongs to a lease";
    const auto meant = nearest_name(name, known);
    if (meant.empty() || x.contains({meant.data(), meant.size()}))
      return text + "this command does not use it";
    return text.append("did you mean \"").append(meant).append("\"?");
  }
  return {};
}

} // namespace rollcall
