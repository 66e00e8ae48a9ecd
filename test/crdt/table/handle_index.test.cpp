// Tests of the extendible hash table from hashes to handles, and of the index of actors.
#include "crdt/table/handle_index.hpp"

#include "crdt/table/core.hpp"
#include "test/support/catch.hpp"

#include <map>
#include <random>
#include <set>

using namespace rollcall::crdt;

namespace {

bool holds(const handle_index& index, std::uint32_t hash, handle h) {
  return index.find(hash, [h](handle x) { return x == h; }) == h;
}

// Compares the index with a map after random inserts and erases, with hashes from `hash_of`.
template <class HashOf>
void against_a_map(unsigned seed, int steps, std::size_t most, HashOf hash_of) {
  handle_index index;
  std::map<handle, std::uint32_t> model;
  std::mt19937 random{seed};
  handle next = 1;
  auto growing = true;
  for (int i = 0; i < steps; ++i) {
    if (model.size() >= most) growing = false;
    if (model.empty()) growing = true;
    if (random() % 10 < (growing ? 7u : 3u) || model.empty()) {
      auto hash = hash_of(random);
      index.insert(hash, next);
      model[next++] = hash;
    } else {
      auto it = model.lower_bound(static_cast<handle>(random() % next));
      if (it == model.end()) it = model.begin();
      index.erase(it->second, it->first);
      REQUIRE_FALSE(holds(index, it->second, it->first));
      model.erase(it);
    }
    REQUIRE(index.size() == model.size());
  }
  for (auto& [h, hash] : model) REQUIRE(holds(index, hash, h));
  std::set<handle> seen;
  index.for_each([&](handle h) { seen.insert(h); });
  REQUIRE(seen.size() == model.size());
  for (auto& [h, hash] : model) index.erase(hash, h);
  CHECK(index.size() == 0);
  CHECK(index.bytes_held() == 0);
}

} // namespace

TEST_CASE("an index of handles agrees with a map") {
  against_a_map(1, 200'000, 20'000, [](auto& r) { return static_cast<std::uint32_t>(r()); });
}

TEST_CASE("an index of handles works with hashes that have equal upper bits") {
  against_a_map(2, 60'000, 12'000,
                [](auto& r) { return static_cast<std::uint32_t>(r() & 0xFFFF); });
}

TEST_CASE("an index of handles works with hashes that have equal lower bits") {
  against_a_map(3, 30'000, 3'000, [](auto& r) { return static_cast<std::uint32_t>(r() << 20); });
}

TEST_CASE("an index of handles works with hashes that are all equal") {
  against_a_map(4, 12'000, 5'000, [](auto&) { return 0xDEADBEEFu; });
}

// A split left no segment for the new hash, and a null pointer was used.
TEST_CASE("an index of handles works when a split leaves one side empty") {
  handle_index index;
  handle next = 1;
  for (int i = 0; i < 4000; ++i) index.insert(0xDEADBEEF, next++);
  for (std::uint32_t i = 0; i < 4000; ++i) {
    index.insert(0x10000000 + i, next);
    REQUIRE(holds(index, 0x10000000 + i, next++));
  }
  CHECK(index.size() == 8000);
  CHECK(holds(index, 0xDEADBEEF, 1));
}

TEST_CASE("a large index of handles takes less than 20 bytes per handle") {
  handle_index index;
  std::mt19937 random{5};
  for (handle h = 1; h <= 300'000; ++h) index.insert(static_cast<std::uint32_t>(random()), h);
  CHECK(index.bytes_held() < 300'000 * 20);
}

namespace {

struct actors {
  arena mem;
  actor_index index{mem};

  handle add(std::uint64_t actor) {
    auto h = make_record(mem, 1, true, 1, {1, {}, "k", actor, {}});
    index.add(h);
    return h;
  }
  std::multiset<handle> of(std::uint64_t actor) {
    std::multiset<handle> out;
    for (auto h = index.first(actor); h; h = index.next(h)) out.insert(h);
    return out;
  }
};

} // namespace

TEST_CASE("the presences of an actor are chained, counted and unchained in any order") {
  actors a;
  std::map<std::uint64_t, std::multiset<handle>> model;
  std::mt19937 random{6};
  for (int i = 0; i < 20'000; ++i) {
    std::uint64_t actor = random() % 50;
    auto& its = model[actor];
    if (random() % 2 || its.empty()) {
      its.insert(a.add(actor));
    } else {
      auto it = its.begin();
      std::advance(it, static_cast<std::ptrdiff_t>(random() % its.size()));
      a.index.remove(*it);
      its.erase(it);
    }
    REQUIRE(a.index.count(actor) == its.size());
    if (i % 100 == 0) REQUIRE(a.of(actor) == its);
  }
  for (auto& [actor, its] : model) REQUIRE(a.of(actor) == its);
}

TEST_CASE("presences of an actor with very many are removed in less than quadratic time") {
  actors a;
  std::vector<handle> all;
  for (int i = 0; i < 200'000; ++i) all.push_back(a.add(1));
  // Quadratic time would exceed the timeout of the test.
  std::shuffle(all.begin(), all.end(), std::mt19937{8});
  for (auto h : all) a.index.remove(h);
  CHECK(a.index.count(1) == 0);
  CHECK(a.index.first(1) == 0);
}
