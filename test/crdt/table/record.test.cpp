// The layout of a presence in memory.
#include "crdt/table/record.hpp"

#include "test/support/catch.hpp"

#include <string>

using namespace rollcall;
using namespace rollcall::crdt;

namespace {

struct made {
  arena mem;
  record& of(slice_no slice, bool local, const birth& b) {
    return *mem.at<record>(make_record(mem, slice, local, 77, b));
  }
};

} // namespace

TEST_CASE("a record keeps each number whole, whether or not the header has space for it") {
  constexpr std::uint64_t one = 1;
  const std::string text(70'000, 'x');
  const std::string_view bytes{text};
  made m;
  for (const dot d : {one, (one << 40) - 1, one << 40, ~std::uint64_t{0}})
    for (const std::uint64_t actor : {one, (one << 32) - 1, one << 32, ~std::uint64_t{0}})
      for (const std::size_t key : {1u, 255u, 256u, 65'535u})
        for (const std::size_t meta : {0u, 255u, 256u, 70'000u}) {
          const birth b{d, {}, bytes.substr(0, key), actor, bytes.substr(0, meta)};
          auto& r = m.of(1, false, b);
          REQUIRE(r.dot() == d);
          REQUIRE(r.actor() == actor);
          REQUIRE(r.key() == b.key);
          REQUIRE(r.meta() == b.meta);
        }
}

TEST_CASE("a record keeps the number of a slice past the sixteenth bit") {
  made m;
  for (const slice_no slice : {65'535u, 65'536u, 300'000u})
    CHECK(m.of(slice, false, {1, {}, "k", 1, {}}).slice() == slice);
}

TEST_CASE("a record keeps its optional parts beside an extended header") {
  made m;
  const ref own{{500, 9}, 44}, before{{400, 8}, 33};
  for (const std::uint64_t actor : {std::uint64_t{5}, std::uint64_t{5} << 40})
    for (const bool local : {false, true})
      for (const int refs : {0, 1, 2, 3}) {
        birth b{3, {}, "ada", actor, "meta"};
        if (refs & 1) b.ref = own;
        if (refs & 2) b.prev_ref = before;
        auto& r = m.of(1, local, b);
        if (local) {
          r.set_links({12, 13});
          CHECK(r.links().prev == 12);
          CHECK(r.links().next == 13);
        }
        birth seen;
        r.describe(seen);
        CHECK(seen == b);
        CHECK(r.topic == 77);
      }
}

TEST_CASE("a header with short numbers takes 27 bytes for a local presence, and 19 for others") {
  CHECK(record::key_offset(record::has_links) == 27);
  CHECK(record::key_offset(0) == 19);
}
