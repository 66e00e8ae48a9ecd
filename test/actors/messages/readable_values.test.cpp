// Values under CAF's inspectors: the binary form is frozen, and the JSON form is readable.
#include "rollcall/type_ids.hpp"
#include "test/support/catch.hpp"

#include <fmt/format.h>

#if !ROLLCALL_CAF_0
#  include <caf/config_value.hpp>
#  include <caf/json_reader.hpp>
#  include <caf/json_writer.hpp>
#endif

#include <cmath>
#include <limits>
#include <string>
#include <vector>

namespace readable_values {

using rollcall::meta;

rollcall::presence sample(meta data = {{"status", "here"}}) {
  return {"room", "ada", {{"a", {1, 2}}, 17}, std::move(data), {{1, 2}, 42}, {}};
}

template <class T>
std::string binary_of(T x) {
#if ROLLCALL_CAF_0
  std::vector<char> bytes;
  caf::binary_serializer out{nullptr, bytes};
  REQUIRE_FALSE(out(x));
#else
  caf::byte_buffer bytes;
  caf::binary_serializer out{bytes};
  REQUIRE(out.apply(x));
#endif
  std::string hex;
  for (const auto byte : bytes) hex += fmt::format("{:02x}", static_cast<unsigned char>(byte));
  return hex;
}

TEST_CASE("the binary form of values is that of release 0.8.0") {
  CHECK(binary_of(sample().meta) == "0f080106737461747573060468657265");
  CHECK(binary_of(rollcall::update_lease_msg{{1, 2, 3}, sample().meta})
        == "00000001000000000000000200000000000000030f080106737461747573060468657265");
  CHECK(binary_of(
            rollcall::topic_diff{"room", {rollcall::join{sample()}}, {rollcall::leave{sample({})}}})
        == "5d04726f6f6d0104726f6f6d036164610161010200000000000000110f0801067374617475730604"
           "686572650102000000000000002a00000104726f6f6d036164610161010200000000000000110208"
           "000102000000000000002a000000");
}

#if !ROLLCALL_CAF_0

template <class T>
std::string json_of(const T& x) {
  caf::json_writer out;
  out.skip_object_type_annotation(true);
  REQUIRE(out.apply(x));
  const auto strict = meta::from_json(fmt::format(R"({{"all":{}}})", out.str()));
  CHECK(strict.why_text().empty());
  return std::string{out.str()};
}

template <class T>
caf::expected<T> parsed(const std::string& json) {
  caf::json_reader in;
  T x{};
  if (!in.load(json) || !in.apply(x)) return caf::expected<T>{in.get_error()};
  return x;
}

template <class T>
T after_json(const T& x) {
  const auto json = json_of(x);
  INFO(json);
  auto back = parsed<T>(json);
  if (!back) FAIL(rollcall::text_of(back.error()));
  return std::move(*back);
}

struct with_metas {
  meta always;
  std::optional<meta> sometimes;
  std::vector<meta> many;
  bool operator==(const with_metas&) const = default;
};
template <class Inspector>
bool inspect(Inspector& f, with_metas& x) {
  return f.object(x).fields(f.field("always", x.always), f.field("sometimes", x.sometimes),
                            f.field("many", x.many));
}

TEST_CASE("json_writer shows a presence with named fields") {
  CHECK(
      json_of(sample())
      == R"({"topic": "room", "key": "ada", )"
         R"("who": {"replica": {"name": "a", "inc": {"start_us": 1, "salt": 2}}, "actor": 17}, )"
         R"("meta": {"status": "here"}, "ref": {"inc": {"start_us": 1, "salt": 2}, "clock": 42}})");
  CHECK(json_of(with_metas{{{"a", {{"b", true}}}}, {}, {meta{{"n", 1}}}})
        == R"({"always": {"a": {"b": true}}, "many": [{"value": {"n": 1}}]})");
  CHECK(json_of(meta{{"tags", {"a", 0.5}}})
            .starts_with(R"({"value": {"tags": ["a", 0.5]}, "@value-bytes": "0801)"));
}

TEST_CASE("json_reader returns exactly what json_writer wrote") {
  const meta all[] = {
      {},
      {{"a", 1}, {"b", "1"}, {"c", false}, {"d", {{"e", meta{}}, {"f", "\"\\\n\x01é"}}}},
      {{"min", std::numeric_limits<std::int64_t>::min()}},
      {{"whole", 1.0}, {"small", 1e-9}, {"large", 1e300}, {"infinite", HUGE_VAL}},
      {{"null", nullptr}},
      {{"list", {1, nullptr, {{"k", {1, 2}}}, rollcall::meta_value::array{}}}},
      {{"caf\xE9", "\xFF\v"}},
  };
  for (const auto& x : all) {
    CHECK(after_json(x) == x);
    CHECK(after_json(sample(x)) == sample(x));
    CHECK((after_json(with_metas{x, x, {x, x}}) == with_metas{x, x, {x, x}}));
    CHECK((after_json(with_metas{x, {}, {}}) == with_metas{x, {}, {}}));
  }

  auto odd = sample();
  odd.key = "\xFF\v";
  odd.prev_ref = odd.ref;
  CHECK(after_json(odd) == odd);
  rollcall::diff changes{
      {"r\xFF", {{odd, true}}, {{sample(), rollcall::leave_reason::moved, true}}},
      {"empty", {}, {}}};
  CHECK(json_of(changes).contains(R"("reason": "moved", "last": true)"));
  CHECK(binary_of(after_json(changes)) == binary_of(changes));

  rollcall::tracker_stats stats;
  stats.joins = 2;
  stats.frames_in[1] = 3;
  CHECK(json_of(stats) == R"({"joins": 2, "frames_in": [0, 3, 0, 0, 0]})");
  CHECK(binary_of(after_json(stats)) == binary_of(stats));
  const rollcall::replica_state replica{odd.who.replica, 3, false, 9};
  CHECK(binary_of(after_json(replica)) == binary_of(replica));
}

TEST_CASE("json_reader rejects a meta that it cannot read, and names the field") {
  CHECK(*parsed<meta>(R"({"value": {"n": 0.5}})") == meta{{"n", 0.5}});
  const auto problem = [](const char* json) {
    const auto x = parsed<with_metas>(json);
    REQUIRE_FALSE(x);
    return rollcall::text_of(x.error());
  };
  CHECK(problem(R"({"always": 1})").starts_with("the field always must be a map"));
  CHECK(problem(R"({"always": {"a": [1]}})").ends_with("meta::from_json"));
  CHECK(problem(R"({"@always-bytes": "0g"})") == "the field @always-bytes must be hexadecimal");
  CHECK(problem(R"({"@always-bytes": "08"})").starts_with("the field always is not a valid meta"));
  CHECK_FALSE(caf::json_writer{}.apply(meta::from_json("{")));
}

TEST_CASE("a presence passes through a config_value") {
  const auto x = sample({{"n", "1"}, {"list", {1, 2}}});
  caf::config_value stored;
  REQUIRE_FALSE(stored.assign(x));
  CHECK(caf::get_as<rollcall::presence>(stored) == x);
}

#endif

} // namespace readable_values
