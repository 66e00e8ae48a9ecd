// JSON -> metas.
//
// Pure.
#pragma once

#include "rollcall/meta.hpp"

#include <boost/json/value.hpp>

#include <expected>
#include <string>

namespace rollcall {

/// Returns the value of `read_json` as a meta value, or what is wrong and what to do. A number
/// without fraction and exponent is an integer and must fit int64; other numbers are doubles.
std::expected<meta_value, std::string> to_meta_value(const boost::json::value&);

/// The same for a whole meta, which is a map. It can still break another rule: `valid()`.
std::expected<meta, std::string> to_meta(const boost::json::value&);

} // namespace rollcall
