// Pages from a `rollcall node` in another process.
#include "test/process/harness.hpp"
#include "test/support/fixture.hpp"

#include <cstdlib>

namespace {

void check_pages_of(const std::string& program) {
  using namespace rollcall;
  test::node peer({.name = "peer", .program = program});
  peer.track("bob", "room", "bob");
  fixture::test_system system;
  const scoped_node node{
      start_cluster(system.get(), {.node_name = "new", .seeds = {peer.address()}}).value()};
  const auto lobby = system.started({.name = "lobby"}, {}, *node);
  REQUIRE(wait_until_ready(lobby, *node, fixture::patience));

  const auto reader = node->find_reader("peer", "lobby").value();
  const auto page = fixture::ask<page_reply>(system.get(), reader, page_msg{"room"});
  CHECK(page.value().presences.size() == 1);
}

} // namespace

TEST_CASE("a node serves pages to another process") { check_pages_of(ROLLCALL_PROGRAM); }

TEST_CASE("a node of the previous release serves pages", "[.older]") {
  const char* program = std::getenv("OLDER_ROLLCALL"); // NOLINT(concurrency-mt-unsafe)
  REQUIRE(program != nullptr);
  check_pages_of(program);
}
