// The table of the names that a driver gives its leases.
#include "cli/commands/lease_names.hpp"

#include "test/support/catch.hpp"

#include <algorithm>
#include <chrono>
#include <ctime>
#include <string>

using rollcall::tool::lease_names;

namespace {

/// Returns the CPU time for adding, finding and removing that many keys under one name.
double cpu_for_keys_of_one_name(int keys) {
  const auto start = std::clock();
  lease_names all;
  const lease_names::time_point now{};
  for (int i = 0; i < keys; ++i) all.add("name", "room", std::to_string(i), {}, now);
  REQUIRE(all.all_of("name").size() == static_cast<std::size_t>(keys));
  int found = 0;
  for (int i = 0; i < keys; ++i) {
    found += all.find("name", "room", std::to_string(i)) != nullptr ? 1 : 0;
    all.remove("name", "room", std::to_string(i));
  }
  REQUIRE(found == keys);
  REQUIRE(all.size() == 0);
  return static_cast<double>(std::clock() - start);
}

} // namespace

TEST_CASE("the cost of the keys of one lease name grows linearly") {
  // Twenty times the keys cost 400 times as much in a list, and 27 times as much in a tree.
  const auto ratio = [] {
    return cpu_for_keys_of_one_name(20'000) / cpu_for_keys_of_one_name(1000);
  };
  CHECK(std::min({ratio(), ratio(), ratio()}) < 100);
}

TEST_CASE("a lease replaces the one of the same name, topic and key only") {
  using std::chrono::seconds;
  lease_names all;
  const lease_names::time_point now{};
  all.add("name", "room", "ada", {{}, seconds{1}, now}, now);
  all.add("name", "room", "ada", {{}, seconds{2}, now}, now);
  all.add("name", "hall", "ada", {{}, seconds{3}, now}, now);
  all.add("other", "room", "ada", {{}, seconds{4}, now}, now);
  CHECK(all.size() == 3);
  CHECK(all.find("name", "room", "ada")->ttl == seconds{2});
  CHECK(all.find("name", "room", "bob") == nullptr);
  all.remove("name");
  CHECK(all.size() == 1);
}
