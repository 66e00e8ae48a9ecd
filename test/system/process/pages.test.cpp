// Pages from a `rollcall node` of another version.
#include "test/actors/fixture.hpp"
#include "test/system/process/harness.hpp"

#include <cstdlib>

TEST_CASE("a page from a node of 0.16 or earlier fails at once, and the link stays", "[.older]") {
  const char* program = std::getenv("OLDER_ROLLCALL"); // NOLINT(concurrency-mt-unsafe)
  REQUIRE(program != nullptr);
  rollcall::test::node peer({.name = "peer", .program = program});
  peer.track("bob", "room", "bob");
  fixture::test_system system;
  const rollcall::scoped_node node{
      rollcall::start_cluster(system.get(), {.node_name = "new", .seeds = {peer.address()}})
          .value()};
  REQUIRE(
      fixture::eventually([&] { return static_cast<bool>(node->find_reader("peer", "lobby")); }));
  const auto reader = node->find_reader("peer", "lobby").value();

  const auto page =
      fixture::ask<rollcall::page_reply>(system.get(), reader, rollcall::page_msg{"room"});
  if (const auto release = node->peers().value().at(0).version;
      release.starts_with("0.") && std::stoi(release.substr(2)) <= 16)
    CHECK(fixture::code(page) == rollcall::errc::version_mismatch);
  else
    CHECK(page.value().presences.size() == 1);
  // The handle is valid only while its link lasts.
  CHECK(fixture::ask<rollcall::count_reply>(system.get(), reader, rollcall::count_msg{"room"})
            .value()
            .count
        == 1);
}
