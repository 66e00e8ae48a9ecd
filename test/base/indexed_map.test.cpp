#include "base/indexed_map.hpp"

#include "test/support/catch.hpp"

#include <map>
#include <random>
#include <string>

using rollcall::crdt::indexed_map;

TEST_CASE("an indexed map equals a map after random operations") {
  indexed_map<std::string, int> some;
  std::map<std::string, int> all;
  std::mt19937 r{1};
  CHECK(some.find("k1") == some.end());
  for (int i = 0; i < 20'000; ++i) {
    // It grows to some hundred entries, and shrinks again.
    const auto key = "k" + std::to_string(r() % 700);
    const bool grows = i / 2000 % 2 == 0;
    if (r() % 4 == 0 ? !grows : grows) {
      const auto [at, fresh] = some.try_emplace(key, i);
      CHECK(fresh == all.try_emplace(key, i).second);
      CHECK(at->first == key);
    } else if (const auto at = some.find(key); at != some.end()) {
      if (i % 2 == 0)
        some.erase(at);
      else
        CHECK(some.extract(key).mapped() == all.at(key));
      all.erase(key);
    }
    const auto other = "k" + std::to_string(r() % 700);
    const auto found = some.find(std::string_view{other});
    CHECK((found == some.end()) == (all.count(other) == 0));
    if (found != some.end()) CHECK(found->second == all.at(other));
  }
  CHECK(std::equal(some.begin(), some.end(), all.begin(), all.end()));
  for (const auto& [key, value] : all) CHECK(some.find(key)->second == value);
  CHECK(some.extract("absent").empty());
}
