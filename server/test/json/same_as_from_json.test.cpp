// The library parses JSON without Boost (meta::from_json). Both parsers must agree.
#include "json/read.hpp"
#include "json/to_meta.hpp"
#include "test/support/catch.hpp"

#include <iterator>
#include <optional>
#include <random>
#include <string>

namespace {

std::optional<rollcall::meta> meta_by_boost(const std::string& text) {
  const auto converted = rollcall::read_json(text, 32).and_then(rollcall::to_meta);
  return converted && converted->valid() ? std::optional{*converted} : std::nullopt;
}

} // namespace

TEST_CASE("meta::from_json accepts the same texts as read_json, with the same values") {
  // Its numbers are short, because Boost rejects exponents of more than nine digits.
  const std::string sample =
      R"({"a":[-1.5e+3,0,12.9175,true],"b":{"c":null,"é":"x\u00e9\ud83d\ude00\n"},"d":9})";
  const char* const pieces[] = {"{",  "}",  "[",    "]",    ",",    ":",       "\"",      "\\",
                                " ",  "\n", "-",    "+",    ".",    "e",       "0",       "7",
                                "[]", "{}", "null", "\xC3", "\xA9", "\\ud83d", "\\ude00", "\\u12"};
  std::mt19937_64 random{1};
  int accepted = 0;
  for (int i = 0; i < 50'000; ++i) {
    auto text = sample;
    for (auto edits = 1 + random() % 3; edits > 0; --edits) {
      const auto at = random() % text.size();
      const auto removed = random() % 3;
      text.replace(at, removed, random() % 4 == 0 ? "" : pieces[random() % std::size(pieces)]);
    }
    const auto ours = rollcall::meta::from_json(text);
    accepted += ours.valid() ? 1 : 0;
    if (meta_by_boost(text) != (ours.valid() ? std::optional{ours} : std::nullopt))
      FAIL(text << " gives " << ours.to_json() << ' ' << ours.why_text());
  }
  CHECK(accepted > 2'000);
}
