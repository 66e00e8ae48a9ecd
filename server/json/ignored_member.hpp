// Tells users of members that nothing reads, which are misspelt in most cases.
#pragma once

#include <boost/json/object.hpp>

#include <span>
#include <string>
#include <string_view>

namespace rollcall {

/// Returns a warning about the first member whose name is not in `known`; empty if all are.
std::string ignored_member(const boost::json::object&, std::span<const std::string_view> known);

} // namespace rollcall
