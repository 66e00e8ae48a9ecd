// Reads JSON text of users into values of Boost.JSON.
//
//     auto x = read_json(R"({"n":12.917521550408111})", 64);
//     if (!x) log(x.error());   // "line 1, column 7: ..."
//
// Beyond Boost.JSON 1.81:
//   - Doubles are read exactly. Boost rounds 13 % of those with 17 digits wrongly.
//   - An integer that fits neither int64 nor uint64 becomes NaN, which JSON text cannot hold
//     otherwise. Boost reads it as a double, which looks intended.
//   - Half of a surrogate pair ("\ud83d", from a text that was cut in the middle of an emoji)
//     becomes U+FFFD.
//
// Pure.
#pragma once

#include "base/json_syntax.hpp"

#include <boost/json/value.hpp>

#include <cstddef>
#include <expected>
#include <string>
#include <string_view>

namespace rollcall {

/// Returns the value, or where the text is wrong, and why. `first_line`: the number of its first
/// line, if it is a part of a file. Complexity: linear.
std::expected<boost::json::value, std::string>
read_json(std::string_view text, std::size_t max_depth, std::size_t first_line = 1);

/// Returns true if the text is one JSON value. It builds no value, and so takes a fraction of the
/// time of `read_json`. Half of a surrogate pair is an error here.
bool is_json(std::string_view text, std::size_t max_depth);

/// Replaces each half of a surrogate pair without the other by U+FFFD, an escape of the same
/// length. Returns `text` itself if there is none; otherwise `space` holds the result.
std::string_view without_half_pairs(std::string_view text, std::string& space);

/// Returns false if the value contains a number that JSON text cannot hold. Depending on its
/// version, Boost serializes such a number as invalid JSON or as another value.
bool is_finite(const boost::json::value&);

} // namespace rollcall
