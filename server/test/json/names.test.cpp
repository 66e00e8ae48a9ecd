#include "json/names.hpp"

#include "test/support/catch.hpp"

#include <set>

namespace {

const std::string name_mark = "\xEF\xBF\xBD";

} // namespace

TEST_CASE("names: valid text stays as it is, and each other byte gets an escape") {
  for (const auto& x : {std::string{"zo\xC3\xAB"}, std::string{"a\0b", 3}, name_mark + "e9"})
    CHECK(rollcall::spell_name(x) == x);
  CHECK(rollcall::spell_name("m\xFCller") == "m" + name_mark + "fcller");
  CHECK(rollcall::spell_name("\xE2\x82") == name_mark + "e2" + name_mark + "82");
  std::string json;
  rollcall::append_json_name(json, "\"\xFF");
  CHECK(json == "\"\\\"" + name_mark + "ff\"");
}

TEST_CASE("names: a spelling stands for its own text, and for the bytes that it spells") {
  using all = std::vector<std::string>;
  CHECK(rollcall::names_spelled_as("ada") == all{"ada"});
  CHECK(rollcall::names_spelled_as(name_mark + "e9") == all{name_mark + "e9", "\xE9"});
  // Nothing is spelled like these, which would otherwise stand for "a" and for valid UTF-8.
  const auto whole_character = name_mark + "c3" + name_mark + "ab";
  for (const auto& x : {name_mark + "61", whole_character})
    CHECK(rollcall::names_spelled_as(x) == all{x});
}

TEST_CASE("names: the exact spelling of any bytes is valid, and can be read back") {
  const std::string pieces[] = {"", "e", "9", "\xE9", "\xEF", "\xBF", "\xBD", name_mark};
  std::set<std::string> names{""};
  for (int length = 0; length < 4; ++length)
    for (const auto& start : std::set{names})
      for (const auto& x : pieces) names.insert(start + x);
  for (const auto& x : names) {
    const auto text = rollcall::spell_exactly(x);
    REQUIRE(rollcall::is_valid_utf8(text));
    REQUIRE(rollcall::read_spelling(text) == x);
  }
}
