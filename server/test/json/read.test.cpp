#include "json/read.hpp"

#include "json/ignored_member.hpp"
#include "json/to_meta.hpp"
#include "test/support/catch.hpp"

#include <charconv>
#include <cmath>
#include <cstring>
#include <random>

using namespace rollcall;
namespace json = boost::json;

namespace {

json::value good(std::string_view text) {
  auto x = read_json(text, 16);
  if (!x) FAIL(x.error());
  return std::move(*x);
}

std::string bad(std::string_view text) {
  const auto x = read_json(text, 16);
  REQUIRE_FALSE(x);
  return x.error();
}

bool mentions(const std::string& text, std::string_view part) {
  INFO(text);
  return text.contains(part);
}

} // namespace

TEST_CASE("json: a double keeps its last digit", "[json]") {
  CHECK(good("12.917521550408111") == 12.917521550408111);
  CHECK(good("1.8446744073709558e+36") == 1.8446744073709558e+36);
  std::mt19937_64 random(1);
  for (int i = 0; i < 20'000; ++i) {
    const auto bits = random();
    double x = 0;
    std::memcpy(&x, &bits, sizeof x);
    if (!std::isfinite(x)) continue;
    char text[64];
    const auto* end = std::to_chars(text, text + sizeof text, x, std::chars_format::scientific).ptr;
    const std::string_view written{text, static_cast<std::size_t>(end - text)};
    INFO(written);
    REQUIRE(good(written) == x);
  }
}

TEST_CASE("json: an integer that no type holds becomes no other number", "[json]") {
  CHECK(good("18446744073709551615") == 18446744073709551615u);
  for (auto text : {"18446744073709551616", "-9223372036854775809"})
    CHECK(std::isnan(good(text).as_double()));
  CHECK(std::isinf(good("1e999").as_double()));
  CHECK(good("1e-999") == 0.0);
}

TEST_CASE("json: half of an emoji is read as U+FFFD", "[json]") {
  CHECK(good(R"("\ud83d")") == "\uFFFD");
  CHECK(good(R"("a\uDE00b\uD83D\ud83d\ude00")") == "a\uFFFDb\uFFFD\U0001F600");
  CHECK(good(R"("\\ud83d")") == "\\ud83d");
}

TEST_CASE("json: the error says where the text is wrong", "[json]") {
  CHECK(bad("{'op':1}") == "line 1, column 2: the text must be one valid JSON value in UTF-8");
  CHECK(mentions(bad(R"({"a":1,})"), "line 1, column 8: "));
  CHECK(mentions(bad(R"({"a":1}{"a":2})"), "line 1, column 8: "));
  for (const auto* text : {R"({"a":NaN})", R"({"a":1 // one)", R"({"a":1)", "\"caf\xe9\""})
    CHECK(mentions(bad(text), "valid JSON"));
  CHECK(mentions(bad("{\n  \"name\": \"J\u00f6rg\"\n  \"x\": 1 }"), "line 3, column 3: "));
  CHECK(mentions(read_json("{\"\u00f6\":x}", 16, 7).error_or(""), "line 7, column 6: "));
  CHECK(mentions(bad(std::string(17, '[') + std::string(17, ']')), "too deep"));
}

TEST_CASE("json: a meta with an integer beyond int64 is refused with the way out", "[json]") {
  for (auto text : {R"({"x":9223372036854775808})", R"({"x":[18446744073709551616]})"}) {
    const auto x = to_meta(good(text));
    REQUIRE_FALSE(x);
    CHECK(mentions(x.error(), "send it as a string"));
  }
  CHECK_FALSE(to_meta(good("[]")));
  const auto x = to_meta(good(R"({"x":9223372036854775807,"y":0.1,"z":1e999})"));
  CHECK(x->view().to_json() == R"({"x":9223372036854775807,"y":0.1,"z":1e999})");
}

TEST_CASE("json: a member that nothing reads is named with the nearest name", "[json]") {
  static constexpr std::string_view known[] = {"op", "topic", "key", "meta"};
  const auto warning = [](std::string_view text) {
    return ignored_member(good(text).as_object(), known);
  };
  CHECK(warning(R"({"op":1,"topic":2})").empty());
  CHECK(warning(R"({"metadata":{}})") == R"("metadata" was ignored: did you mean "meta"?)");
  CHECK(mentions(warning(R"({"metta":{}})"), R"("meta")"));
  CHECK(mentions(warning(R"({"topci":1})"), R"("topic")"));
  CHECK(mentions(warning(R"({"ttl":"10s"})"), "lease"));
  CHECK(mentions(warning(R"({"colour":1})"), "does not use it"));
}
