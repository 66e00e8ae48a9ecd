// A copy of a presence is damaged in the memory of a real node: the audit has to repair it.
#include "test/support/catch.hpp"
#include "test/process/harness.hpp"

#include <algorithm>

using namespace rollcall::test;

namespace {

std::string status_of(node& x, const char* key) {
  for (const auto& p : x.presences("lobby"))
    if (text(p, "key") == key) return text(p.at("meta").as_object(), "status");
  return {};
}

std::int64_t divergences(node& x) {
  return x.ask(R"({"op":"stats"})").at("divergences").to_number<std::int64_t>();
}

} // namespace

TEST_CASE("the audit finds and repairs a flipped bit in a copy, and other nodes are not affected") {
  node a({.name = "a"}), b({.name = "b", .seeds = {a.address()}, .more = {"--test-ops"}}),
      c({.name = "c", .seeds = {a.address()}});
  a.track("ada", "lobby", "ada", R"({"status":"here"})");
  a.track("amy", "lobby", "amy", R"({"status":"here"})");
  b.track("bob", "lobby", "bob", R"({"status":"here"})");
  const keys all{"ada", "amy", "bob"};
  for (auto* x : {&a, &b, &c}) REQUIRE(eventually([&] { return x->list("lobby") == all; }));
  for (auto* x : {&a, &c})
    CHECK(x->ask(R"({"op":"subscribe","topic":"lobby"})").contains("presences"));
  CHECK(b.ask(R"({"op":"flip_a_bit","topic":"lobby","key":"ada"})").contains("ok"));
  b.events_until([](const auto& events) { return told(events, "diverged", "a"); });
  CHECK(eventually([&] { return status_of(b, "ada") == "here" && b.list("lobby") == all; }));
  CHECK(divergences(b) == 1);
  for (auto* x : {&a, &c}) {
    CHECK(divergences(*x) == 0);
    CHECK(x->list("lobby") == all);
    for (const auto& e : x->events()) CHECK(text(e, "event") != "diff");
  }
}

TEST_CASE("operations that damage a node are refused unless it was started with --test-ops") {
  node a({.name = "a"}), b({.name = "b", .seeds = {a.address()}, .more = {"--test-ops"}});
  const auto refused = a.ask(R"({"op":"flip_a_bit","topic":"lobby","key":"ada"})");
  CHECK(text(refused, "error") == "bad_command");
  b.track("bob", "lobby", "bob");
  // Only copies of other nodes' presences can be damaged.
  CHECK(text(b.ask(R"({"op":"flip_a_bit","topic":"lobby","key":"bob"})"), "error") == "nopresence");
}
