// The ways into a meta: nested braces, containers, other metas, and JSON text.
#include "rollcall/meta.hpp"
#include "rollcall/presence.hpp"
#include "test/support/catch.hpp"

#include <array>
#include <cmath>
#include <limits>
#include <list>
#include <map>
#include <set>
#include <string>
#include <unordered_set>

using rollcall::errc;
using rollcall::meta;
using rollcall::meta_value;

namespace {

std::string json_problem(std::string_view text) {
  const auto x = meta::from_json(text);
  CHECK_FALSE(x.valid());
  CHECK(x.to_json() == "{}");
  return x.why_text();
}

std::string nested_json(std::size_t arrays) {
  return R"({"a":)" + std::string(arrays, '[') + std::string(arrays, ']') + "}";
}

} // namespace

TEST_CASE("nested braces in a meta are arrays and maps") {
  CHECK(meta{{"tags", {"a", "b"}}}.to_json() == R"({"tags":["a","b"]})");
  CHECK(meta{{"pos", {{"x", 1}, {"y", 2.5}}}}.to_json() == R"({"pos":{"x":1,"y":2.5}})");
  CHECK(meta{{"pos", {{"x", 1}}}}.to_json() == R"({"pos":{"x":1}})");
  CHECK(meta{{"user", {{"name", std::string{"ada"}}}}}.to_json() == R"({"user":{"name":"ada"}})");
  CHECK(meta{{"grid", {{1, 2}, {3, 4}}}}.to_json() == R"({"grid":[[1,2],[3,4]]})");
  CHECK(meta{{"mixed", {1, "a", nullptr, true, {"k", 1}}}}.to_json()
        == R"({"mixed":[1,"a",null,true,["k",1]]})");
  CHECK(meta{{"all", {{{"id", 1}}, {{"id", 2}}}}}.to_json() == R"({"all":[{"id":1},{"id":2}]})");
}

TEST_CASE("one value in braces is an array, as two values are") {
  CHECK(meta{{"tags", {"admin"}}}.to_json() == R"({"tags":["admin"]})");
  CHECK(meta{{"ids", {7}}, {"n", 7}}.to_json() == R"({"ids":[7],"n":7})");
  CHECK(meta{{"user", {{"tags", {"admin"}}}}}.to_json() == R"({"user":{"tags":["admin"]}})");
  CHECK(meta{{"rows", {{"x", "y", "z"}}}}.to_json() == R"({"rows":[["x","y","z"]]})");
  CHECK(meta{{"all", {{{"x", 1}, {"y", 2}}}}}.to_json() == R"({"all":[{"x":1,"y":2}]})");
}

TEST_CASE("braces that a meta accepted before nested lists keep their meaning") {
  CHECK(meta{{"a", {}}}.to_json() == R"({"a":null})");
  CHECK(meta{{{"a", 1}, {"b", 2}}}.to_json() == R"({"a":1,"b":2})");
  CHECK(meta{{"a", meta_value{42}}}.to_json() == R"({"a":42})");
  const meta_value::member one{"a", 1};
  const std::initializer_list<meta_value::member> both{one, {"b", 2}};
  CHECK(meta{one, {"b", 2}} == meta{both});
  CHECK(meta{one}.to_json() == R"({"a":1})");
  CHECK(meta{std::pair{"a", 1}}.to_json() == R"({"a":1})");
}

TEST_CASE("containers, optionals and metas are values of a meta") {
  const auto json = [](const auto& x) { return meta{{"v", x}}.view()["v"].to_json(); };
  CHECK(json(std::vector<std::string>{"a", "b"}) == R"(["a","b"])");
  CHECK(json(std::vector<bool>{true, false}) == "[true,false]");
  CHECK(json(std::vector<int>{}) == "[]");
  CHECK(json(std::set{3, 1}) == "[1,3]");
  CHECK(json(std::array{1.5, 2.0}) == "[1.5,2.0]");
  CHECK(json(std::list<std::vector<std::optional<int>>>{{1, {}}, {}}) == "[[1,null],[]]");
  CHECK(json(std::map<std::string, std::vector<int>>{{"k", {1}}}) == R"({"k":[1]})");
  CHECK(json(std::optional<std::string>{"x"}) == R"("x")");
  CHECK(json(std::optional<std::string>{}) == "null");
  CHECK(json(std::nullopt) == "null");
  const meta inner{{"k", {1, 2}}};
  CHECK(json(inner) == R"({"k":[1,2]})");
  CHECK(json(inner.view()["k"]) == "[1,2]");
  CHECK(json(std::vector{inner, meta{}}) == R"([{"k":[1,2]},{}])");
  CHECK(meta{std::map<std::string, int>{{"k", 1}}} == meta{{"k", 1}});
  CHECK(meta{{std::string_view{"k"}, 1}} == meta{{"k", 1}});
}

TEST_CASE("a view of a map converts to a meta") {
  const meta outer{{"inner", {{"k", 1}}}, {"n", 1}};
  const meta copy = outer.view()["inner"];
  CHECK(copy == meta{{"k", 1}});
  CHECK(meta{outer.view()["n"]}.why() == errc::bad_meta);
  CHECK(meta{outer.view()["missing"]}.why() == errc::bad_meta);
}

TEST_CASE("an invalid meta names the field that is wrong") {
  CHECK(meta{{"a", 1}}.why_text().empty());
  const meta nan{{"players", {1, {{"rating", std::nan("")}}}}};
  CHECK(nan.why_text().starts_with(R"(the field "players[1].rating" is NaN)"));
  CHECK(nan.view().size() == 0);
  CHECK(meta{{"inner", nan}}.why() == errc::bad_meta);
  const meta large{{"a", 1}, {"photo\n", std::string(70'000, 'x')}};
  CHECK(large.why() == errc::too_large);
  CHECK(large.why_text().starts_with(R"(the field "photo\n" makes the meta larger than 65536)"));
  CHECK(meta{meta_value{1}}.why_text().starts_with("a meta must be a map"));
  CHECK_FALSE(meta::from_bytes("x").why_text().empty());
}

TEST_CASE("as_number reads integers and doubles") {
  const meta x{{"i", 1500}, {"d", 0.5}, {"s", "1"}, {"b", true}};
  CHECK(x.view()["i"].as_number() == 1500.0);
  CHECK(x.view()["d"].as_number() == 0.5);
  for (const auto* other : {"s", "b", "missing"}) CHECK_FALSE(x.view()[other].as_number());
}

TEST_CASE("pids and refs are keys of hash tables") {
  std::unordered_set<std::size_t> hashes;
  for (std::uint64_t i = 0; i < 1000; ++i) {
    hashes.insert(std::hash<rollcall::pid>{}({{"a", {1, 2}}, i}));
    hashes.insert(std::hash<rollcall::pid>{}({{"b", {1, 2}}, i}));
    hashes.insert(std::hash<rollcall::ref>{}({{1, 2}, i}));
  }
  CHECK(hashes.size() == 3000);
  const rollcall::pid one{{"a", {1, 2}}, 3};
  CHECK(std::unordered_set{one, one}.size() == 1);
}

TEST_CASE("a meta is parsed from JSON text") {
  CHECK(
      meta::from_json(" {\r\n\t\"b\" : [ 1 , -2.50, {} , [] ],\"a\":null,\"c\":true} \n").to_json()
      == R"({"a":null,"b":[1,-2.5,{},[]],"c":true})");
  CHECK(meta::from_json("{}") == meta{});
  CHECK(meta::from_json(R"({"a":1,"a":false})") == meta{{"a", false}});
  CHECK(meta::from_json(R"({"s":"\"\\\/\b\f\n\r\t\u0041\u00e9\u20AC\ud83d\ude00é"})")
        == meta{{"s", "\"\\/\b\f\n\r\tAé€😀é"}});
  CHECK(meta::from_json(R"({"s":"\u0000"})") == meta{{"s", std::string(1, '\0')}});
  CHECK(meta::from_json(R"({"s":"\ud83d\u0041\ude00"})") == meta{{"s", "\uFFFDA\uFFFD"}});
}

TEST_CASE("numbers in JSON text are read exactly") {
  using limits = std::numeric_limits<double>;
  const meta all{
      {"ints",
       {std::numeric_limits<std::int64_t>::min(), 0, std::numeric_limits<std::int64_t>::max()}},
      {"doubles",
       {12.917521550408111, 1.0, -1e-7, limits::max(), limits::denorm_min(), limits::infinity(),
        -limits::infinity()}}};
  CHECK(meta::from_json(all.to_json()) == all);
  CHECK(meta::from_json(R"({"a":1E+2,"b":-0.0,"c":1e-99999999999999999999999,"d":-0})")
        == meta{{"a", 100.0}, {"b", 0.0}, {"c", 0.0}, {"d", 0}});
  CHECK(json_problem(R"({"a":9223372036854775808})")
        == "line 1, column 6: an integer in a meta must fit in a signed 64-bit integer: send it as "
           "a string");
}

TEST_CASE("wrong JSON text gives an invalid meta that says where") {
  const std::pair<std::string_view, std::string_view> cases[] = {
      {"", "line 1, column 1: the text must be one valid JSON value in UTF-8"},
      {"{\n \"é\": 1,\n}", "line 3, column 1: the text must be"},
      {"{'a':1}", "line 1, column 2: the text must be"},
      {"{a:1}", "line 1, column 2: the text must be"},
      {R"({"a":True})", "line 1, column 6: the text must be"},
      {R"({"a":NaN})", "line 1, column 6: the text must be"},
      {R"({"a":01})", "line 1, column 7: the text must be"},
      {R"({"a":1.})", "line 1, column 8: the text must be"},
      {R"({"a":1e})", "line 1, column 8: the text must be"},
      {R"({"a":"C:\dir"})", "line 1, column 9: this is not a JSON escape"},
      {"{\"a\":\"\n\"}", "line 1, column 7: the text must be"},
      {"{\"a\":\"caf\xE9\"}", "line 1, column 10: the text must be"},
      {"{} {}", "line 1, column 4: the text must be"},
      {"[1]", "a meta must be a map"},
  };
  for (const auto& [text, message] : cases)
    CHECK(json_problem(text).substr(0, message.size()) == message);
  const std::string_view whole = R"({"a":[-1.5e+3,"\u00e9\n",true,null,{"b":false}]})";
  for (std::size_t size = 0; size < whole.size(); ++size)
    CHECK(json_problem(std::string{whole.substr(0, size)}).starts_with("line 1, column "));
}

TEST_CASE("the JSON parser stops at the limits of a meta") {
  CHECK(meta::from_json(nested_json(31)).valid());
  CHECK(json_problem(nested_json(32)).contains("more than 32 levels deep"));
  CHECK(json_problem(nested_json(1'000'000)).starts_with("line 1, column 38:"));

  CHECK(meta::from_json(R"({"a":")" + std::string(65'000, 'x') + "\"}").valid());
  CHECK(meta::from_json("{" + std::string(1'000'000, ' ') + "}").valid());
  std::string many = R"({"a":[)";
  for (int i = 0; i < 1'000'000; ++i) many += "0,";
  CHECK(meta::from_json(many).why() == errc::too_large); // before the syntax error at its end
  CHECK(meta::from_json(R"({"a":")" + std::string(1'000'000, 'x')).why() == errc::too_large);
}
