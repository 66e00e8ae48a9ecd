// Types of the application as metas: meta::from and meta_view::as.
#include "rollcall/messages.hpp"
#include "test/support/catch.hpp"

#include <array>
#include <chrono>
#include <cmath>
#include <map>
#include <optional>
#include <random>
#include <set>
#include <string>
#include <tuple>
#include <variant>
#include <vector>

namespace meta_types {

using namespace std::string_view_literals;
using rollcall::meta;
using rollcall::compat::field;
using rollcall::compat::fields;

struct player {
  std::string name;
  int rating = 0;
  std::optional<std::string> clan;
  bool operator==(const player&) const = default;
};
template <class Inspector>
auto inspect(Inspector& f, player& x) {
  return fields(f, "player", x, field("name", x.name), field("rating", x.rating),
                field("clan", x.clan));
}

struct table {
  std::vector<player> players;
  bool operator==(const table&) const = default;
};
template <class Inspector>
auto inspect(Inspector& f, table& x) {
  return fields(f, "table", x, field("players", x.players));
}

template <class T>
struct holder {
  T value{};
};
template <class Inspector, class T>
auto inspect(Inspector& f, holder<T>& x) {
  return fields(f, "holder", x, field("value", x.value));
}

/// Returns the name of a field, which is its position on CAF 0.17.
std::string named(const char* name, int position) {
  return ROLLCALL_CAF_0 ? std::to_string(position) : name;
}

template <class T>
std::string problem_of(rollcall::meta_view x) {
  const auto result = x.as<T>();
  REQUIRE_FALSE(result);
  CHECK(rollcall::code_of(result.error()) == rollcall::errc::bad_meta);
  CHECK(rollcall::render(result.error()) == "bad_meta: " + rollcall::text_of(result.error()));
  return rollcall::text_of(result.error());
}

/// Converts a field of that type both ways, and returns it as JSON.
template <class T>
std::string round_trip(const T& value) {
  const auto x = meta::from(holder<T>{value});
  REQUIRE(x.why_text().empty());
  const auto back = x.view().template as<holder<T>>();
  REQUIRE((back ? "" : rollcall::text_of(back.error())).empty());
  CHECK((back->value == value));
  return x.view().at(0).to_json();
}

TEST_CASE("a struct with inspect goes into a meta and comes out") {
  const table both{{{"ada", 1500, "blue"}, {"bob", -3, {}}}};
  const auto x = meta::from(both);
  CHECK(x.to_json()
        == (ROLLCALL_CAF_0
                ? R"({"0":[{"0":"ada","1":1500,"2":"blue"},{"0":"bob","1":-3,"2":null}]})"
                : R"({"players":[{"clan":"blue","name":"ada","rating":1500},)"
                  R"({"name":"bob","rating":-3}]})"));
  CHECK((*x.view().as<table>() == both));
  CHECK((*x.view().at(0).at(1).as<player>() == both.players[1]));
}

TEST_CASE("each kind of field keeps its value in a meta") {
  using namespace std::chrono_literals;
  CHECK(round_trip(true) == "true");
  CHECK(round_trip(std::int8_t{-128}) == "-128");
  CHECK(round_trip(std::uint64_t{1} << 62) == "4611686018427387904");
  CHECK(round_trip(~std::uint64_t{0}) == R"("18446744073709551615")");
  CHECK(round_trip(0.1) == "0.1");
  CHECK(round_trip(0.5F) == "0.5");
  CHECK(round_trip(3661s) == "3661");
  CHECK(round_trip(caf::timestamp{1'700'000'000'123'456'789ns}) == "1700000000123456789");
  CHECK(round_trip(std::vector{true, false}) == "[true,false]");
  CHECK(round_trip(std::set<std::string>{"a", "b"}) == R"(["a","b"])");
  CHECK(round_trip(std::vector<std::optional<int>>{1, {}, 3}) == "[1,null,3]");
  CHECK(round_trip(std::vector<std::vector<int>>{{1}, {}}) == "[[1],[]]");
  CHECK(round_trip(std::tuple<int, std::string>{1, "a"}) == R"([1,"a"])");
  CHECK(round_trip(std::array{1, 2}) == "[1,2]");
  CHECK(round_trip(std::map<std::string, int>{{"a", 1}}) == R"({"a":1})");
  CHECK(round_trip(std::map<int, std::string>{{-7, "a"}, {10, "b"}}) == R"({"-7":"a","10":"b"})");
  CHECK(round_trip(meta{{"k", {1, 2}}}) == R"({"k":[1,2]})");
  CHECK(round_trip(std::optional{meta{{"k", 1}}}) == R"({"k":1})");
  CHECK(round_trip(std::vector{meta{}, meta{{"k", 1}}}) == R"([{},{"k":1}])");
  round_trip(rollcall::pid{{"a", {1, ~std::uint64_t{0}}}, 17});
  round_trip(rollcall::errc::too_large);
}

TEST_CASE("reading a struct is tolerant of numbers and of unknown fields") {
  const meta x{{named("name", 0), "ada"}, {named("rating", 1), 1500.0}, {"phx_ref", "x"}};
  CHECK((*x.view().as<player>() == player{"ada", 1500, {}}));
  const meta appended{{named("value", 0), 7}, {named("later", 1), "north"}};
  CHECK(appended.view().as<holder<int>>().value().value == 7);
  CHECK(*meta{{"n", 1500}}.view()["n"].as<double>() == 1500.0);
  CHECK_FALSE(*x.view()["missing"].as<std::optional<int>>());
}

TEST_CASE("the error of reading a struct names the field") {
  const auto name = named("name", 0), rating = named("rating", 1), players = named("players", 0);
  const auto second = [&](const meta& x) {
    return problem_of<table>(meta{{players, {meta::from(player{}), x}}}.view());
  };
  const auto field = "the field \"" + players + "[1].";
  CHECK(second({{name, "a"}}) == field + rating + "\" must be an integer, but is missing");
  CHECK(second({{name, 7}}) == field + name + "\" must be a string, but is 7");
  CHECK(second({{name, "a"}, {rating, "7"}})
        == field + rating + "\" must be an integer, but is a string");
  CHECK(second({{name, "a"}, {rating, 1.5}})
        == field + rating + "\" must be an integer, but is 1.5");
  CHECK(second({{name, "a"}, {rating, 1LL << 31}})
        == field + rating
               + "\" must be an integer from -2147483648 to 2147483647, but is 2147483648");

  const meta x{{"list", {1, 2, 3}}, {"huge", 1e300}, {"negative", -1}};
  CHECK(problem_of<std::pair<int, int>>(x.view()["list"])
        == "the value must have 2 elements, but has 3");
  CHECK(problem_of<player>(x.view()["list"]) == "the value must be a map, but is an array");
  CHECK(problem_of<float>(x.view()["huge"]).contains("range of a float"));
  CHECK(problem_of<std::int64_t>(x.view()["huge"]).ends_with("but is 1e+300"));
  CHECK(problem_of<std::uint64_t>(x.view()["negative"]).ends_with("but is -1"));
  CHECK(
      problem_of<std::map<int, int>>(x.view()).starts_with(R"(the field "huge" must have a name)"));
}

/// A value by itself is converted without the index of fields, so it is the model for a field.
template <class T, class... Others>
void check_field_as(const meta& x) {
  (check_field_as<Others>(x), ...);
  const auto name = named("value", 0);
  const auto field = x.view().as<holder<T>>();
  const auto value = x.view()[name].as<T>();
  REQUIRE(static_cast<bool>(field) == static_cast<bool>(value));
  if (value)
    CHECK((field->value == *value));
  else
    CHECK(rollcall::text_of(field.error())
          == "the field \"" + name + '"'
                 + rollcall::text_of(value.error()).substr("the value"sv.size()));
}

TEST_CASE("a field is read like a value by itself, whatever other fields its map has") {
  rollcall::meta_value::array values{nullptr,
                                     true,
                                     false,
                                     "",
                                     "7",
                                     std::string(200, 'x'),
                                     "18446744073709551615",
                                     0.5,
                                     1e300,
                                     -1.0,
                                     256.0,
                                     INT64_MIN,
                                     INT64_MAX,
                                     std::vector{1, 2},
                                     meta{{named("value", 0), 3}}};
  for (const int bits : {0, 1, 7, 8, 31, 32})
    for (const auto n : {1LL << bits, -(1LL << bits)}) values.insert(values.end(), {n - 1, n});
  std::mt19937 random{1};
  for (std::size_t round = 0; round < 20 * values.size(); ++round) {
    rollcall::meta_value::map all;
    for (auto others = round / values.size(); others > 0; --others) {
      const auto* const stem = std::array{"", "0", "valu", "value", "z"}[random() % 5];
      all.emplace_back(stem + std::to_string(others), values[random() % values.size()]);
    }
    if (random() % 8 != 0) all.emplace_back(named("value", 0), values[round % values.size()]);
    const meta x{rollcall::meta_value{std::move(all)}};
    INFO(x.to_json());
    check_field_as<bool, std::int8_t, std::uint8_t, int, unsigned, std::int64_t, std::uint64_t,
                   float, double, std::string, std::optional<int>>(x);
  }
}

TEST_CASE("the error of writing a struct names the field") {
  const auto field = "the field \"" + named("value", 0);
  const auto problem = []<class T>(T value) {
    return meta::from(holder<T>{std::move(value)}).why_text();
  };
  CHECK(problem(std::vector{1.0, std::nan("")}).starts_with(field + "[1]\" is NaN"));
  CHECK(problem(std::string(70'000, 'x')).starts_with(field + "\" makes the meta larger"));
  CHECK(problem(std::vector<int>(200'000)).starts_with(field + "[65536]\" makes the meta larger"));
  CHECK(problem(std::multimap<std::string, int>{{"k", 1}, {"k", 2}})
            .starts_with(field + ".k\" occurs more than once"));
  CHECK(problem(std::map<double, int>{{0.5, 1}}).starts_with(field + "\" is a map whose keys"));
  CHECK(problem(meta::from_json("{")).starts_with(field + "\" is an invalid meta: line 1"));
  CHECK(meta::from(7).why_text().starts_with("a meta must be a map"));
}

#if ROLLCALL_CAF_0

struct checked {
  int seats[2] = {0, 0};
  caf::optional<int> spare;
};
template <class Inspector>
typename Inspector::result_type inspect(Inspector& f, checked& x) {
  const auto check = [&x]() -> caf::error {
    return x.seats[0] < 0 ? rollcall::make_error(rollcall::errc::bad_key, "no seats") : caf::none;
  };
  return f(caf::meta::type_name("checked"), x.seats, caf::meta::omittable(), x.spare,
           caf::meta::load_callback(check));
}

TEST_CASE("the annotations of an inspect function apply to a meta") {
  const auto x = meta::from(checked{{1, 2}, 3});
  CHECK(x.to_json() == R"({"0":[1,2],"1":3})");
  CHECK(*x.view().as<checked>()->spare == 3);
  CHECK(problem_of<checked>(meta::from(checked{{-1, 2}, {}}).view())
        == "the value was rejected by its inspect function: no seats");
}

#else

struct checked {
  int seats = 0;
  rollcall::errc state = rollcall::errc::none;
  std::variant<std::int32_t, std::string> id;
};
template <class Inspector>
bool inspect(Inspector& f, checked& x) {
  return f.object(x).fields(
      f.field("seats", x.seats).fallback(4).invariant([](int n) { return n > 0; }),
      f.field("state", x.state).fallback(rollcall::errc::none), f.field("id", x.id));
}

TEST_CASE("the annotations of an inspect function apply to a meta") {
  caf::core::init_global_meta_objects();
  const auto x = meta::from(checked{4, rollcall::errc::draining, "t1"});
  CHECK(x.to_json() == R"({"@id-type":"std::string","id":"t1","state":"draining"})");
  const auto back = x.view().as<checked>();
  CHECK(back->seats == 4);
  CHECK(back->state == rollcall::errc::draining);
  CHECK(std::get<std::string>(back->id) == "t1");
  CHECK(problem_of<checked>(meta{{"seats", 0}}.view())
        == R"(the field "seats" violates the invariant of its field)");
  CHECK(problem_of<checked>(meta{{"state", "asleep"}}.view())
        == R"(the field "state" has a value that its type does not accept)");
  CHECK(problem_of<checked>(meta{{"id", 1}}.view())
        == R"(the field "id" is a variant, so "@id-type" must be one of: int32_t, std::string)");
  CHECK(round_trip(std::vector{std::byte{1}, std::byte{255}}) == "[1,255]");
  CHECK(round_trip(std::u16string{u"é"}) == "[233]");
}

#endif

template <class Handle>
void check_handle_is_rejected() {
  const auto problem =
      "the field \"" + named("value", 0) + "\" " + rollcall::detail::actor_handle_problem;
  const auto written = meta::from(holder<Handle>{});
  CHECK(!written.valid());
  CHECK(written.why_text() == problem);
  CHECK(problem_of<holder<Handle>>(meta::from(holder<int>{}).view()) == problem);
}

TEST_CASE("an actor handle in a meta is an error that names the field") {
  check_handle_is_rejected<caf::actor>();
  check_handle_is_rejected<caf::actor_addr>();
  check_handle_is_rejected<caf::strong_actor_ptr>();
  check_handle_is_rejected<rollcall::node_actor>();
  CHECK(!meta::from(holder<std::vector<caf::actor>>{{caf::actor{}}}).valid());
}

} // namespace meta_types
