#include "phoenix/term.hpp"

#include "phoenix/meta_terms.hpp"
#include "test/support/catch.hpp"

using namespace rollcall;
using namespace rollcall::phoenix;

namespace {

std::optional<term> again(const term& x) { return decode_message(encode_message(x)); }

} // namespace

TEST_CASE("terms are the same after a round trip", "[phoenix]") {
  for (const std::int64_t n :
       {std::int64_t{0}, std::int64_t{255}, std::int64_t{256}, std::int64_t{-1},
        std::int64_t{1} << 31, -(std::int64_t{1} << 40), INT64_MAX, -INT64_MAX})
    CHECK(again(integer(n)) == integer(n));
  CHECK(again(real(-1.25)) == real(-1.25));
  CHECK(again(atom("é")) == atom("é"));
  CHECK(again(list({integer(1), integer(300)})) == list({integer(1), integer(300)}));
  CHECK(again(list({integer(1), integer(2)})) == list({integer(1), integer(2)}));
  const auto p = phoenix::pid({"a@b", 7, 8, 9});
  CHECK(again(map({atom("k"), tuple({p, binary("x")})}))
        == map({atom("k"), tuple({p, binary("x")})}));
  CHECK(to_text(p) == "<a@b.7.8>");
}

TEST_CASE("terms with false lengths are refused", "[phoenix]") {
  using namespace std::string_literals;
  for (const auto& bytes : {"\x83"s, "\x83m\xff\xff\xff\xff"s, "\x83l\xff\xff\xff\xff"s,
                            "\x83i\x7f\xff\xff\xff"s, "\x83t\x40\0\0\0"s, "\x83k\xff\xff"s,
                            "\x83w\xff"s, "\x83o\xff\xff\xff\xff\0"s, "\x83p\0\0\0\1"s,
                            "\x83"
                            "a\1\1"s,
                            "\x83"
                            "F\x7f\xf8\0\0\0\0\0\0"s,
                            "\x82"
                            "a\1"s})
    CHECK(!decode_message(bytes));
  std::string deep = "\x83";
  for (int i = 0; i < 100'000; ++i) deep += "h\1"s;
  CHECK(!decode_message(deep));
  CHECK(!decode_message(encode_message(list(std::vector<term>(100))), {64, 50}));
}

TEST_CASE("a map with more pairs than fit in memory as terms is read pair by pair", "[phoenix]") {
  constexpr std::int64_t n = 300'000;
  map_builder all(n);
  for (std::int64_t i = 0; i < n; ++i) all.add(integer(i), tuple({binary("x"), integer(i)}));
  const auto whole = std::move(all).take();
  auto x = decode_message(encode_message(tuple({whole, atom("end")})), {64, 1000});
  REQUIRE(x);
  CHECK(x->items[1].is_atom("end"));
  CHECK(x->items[0] == whole);
  std::int64_t next = 0;
  pair_reader pairs(x->items[0]);
  for (; !pairs.at_end(); ++next) {
    const auto [key, value] = pairs.next();
    if (key.number != next || value != tuple({binary("x"), integer(next)})) break;
  }
  CHECK(next == n);
  // The same of a short one.
  const auto few = map({atom("a"), integer(1), atom("b"), integer(2)});
  const auto bytes = packed(few);
  CHECK(bytes.is_map());
  CHECK(unpacked(bytes) == few);
  for (const auto& one : {few, bytes}) {
    pair_reader some(one);
    CHECK(some.next() == std::pair{atom("a"), integer(1)});
    CHECK(some.next() == std::pair{atom("b"), integer(2)});
    CHECK(some.at_end());
  }
  CHECK(pair_reader{}.at_end());
  // Its content is checked all the same.
  auto wrong = encode_message(whole);
  wrong[wrong.size() - 5] = '\xff';
  CHECK(!decode_message(wrong));
}

TEST_CASE("metas are the same after a round trip, and unknown kinds of terms become text",
          "[phoenix]") {
  const meta m{{"name", "ada"},
               {"n", 1},
               {"f", 1.0},
               {"ok", true},
               {"none", nullptr},
               {"l", meta_value::array{1, "x"}},
               {"m", meta_value::map{{"status", "on"}}}};
  std::uint64_t printed = 0;
  const auto x = write_meta(m.view(), {"status"}, printed);
  CHECK(x.find("name") == nullptr); // a binary
  const meta back{meta_value{read_meta(x, printed)}};
  CHECK(back == m);
  CHECK(printed == 0);
  const auto odd = map({atom("pid"), phoenix::pid({"a@b", 7, 8, 9}), atom("tup"),
                        tuple({integer(1), integer(2)}), integer(5), atom("on")});
  const meta text{meta_value{read_meta(odd, printed)}};
  CHECK(printed == 3);
  CHECK(text.view()["pid"].as_string() == "<a@b.7.8>");
  CHECK(text.view()["tup"].as_string() == "{1,2}");
  CHECK(text.view()["5"].as_string() == "on");
  const meta status{{"status", "on"}};
  CHECK(write_meta(status.view(), {"status"}, printed).find("status")->text == "on");
}
