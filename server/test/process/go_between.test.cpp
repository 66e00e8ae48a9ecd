// Two nodes that cannot reach each other, and others that reach both: presences through a third.
#include "test/process/harness.hpp"
#include "test/support/catch.hpp"
#include "test/support/relay.hpp"

#include <boost/json/array.hpp>

#include <algorithm>

using namespace rollcall::test;

namespace {

/// Others can connect to it through its relay only.
struct hidden_node {
  hidden_node(std::string name, const node& seed)
      : hidden_node(std::move(name), seed, free_port()) {}
  node* operator->() { return &process; }

  relay way;
  node process;

private:
  hidden_node(std::string name, const node& seed, std::uint16_t port)
      : way(port),
        process((way.cut(), rollcall::test::node_settings{
                                .name = std::move(name),
                                .seeds = {seed.address()},
                                .listen = "127.0.0.1:" + std::to_string(port),
                                // A busy machine may be late.
                                .periods = {"--broadcast-period", "150ms", "--link-grace", "50s",
                                            "--down-period", "60s"},
                                .more = {"--advertise", way.address()}})) {}
};

/// Returns the go-between of the link to that node; "-" if it is direct, "" if there is none.
std::string way_to(hidden_node& from, std::string_view name) {
  const auto answer = from->ask(R"({"op":"peers"})");
  for (const auto& x : answer.at("peers").as_array()) {
    const auto& p = x.as_object();
    if (text(p, "name") == name && text(p, "state") == "up")
      return p.contains("via") ? text(p, "via") : "-";
  }
  return {};
}

bool has_lost(hidden_node& x, std::string_view name) {
  const auto all = x->events();
  return std::any_of(all.begin(), all.end(), [&](const object& e) {
    return text(e, "event") == "replica_down" && text(e, "name") == name;
  });
}

} // namespace

TEST_CASE(
    "presences of nodes that cannot reach each other stay shown while go-betweens come and go") {
  node c({.name = "c"}), d({.name = "d", .seeds = {c.address()}});
  hidden_node a{"a", c}, b{"b", c};
  a->track("ada", "lobby", "ada");
  b->track("bob", "lobby", "bob");
  for (auto* x : {&a, &b}) {
    INFO((*x)->log());
    REQUIRE(eventually([&] { return (*x)->list("lobby") == keys{"ada", "bob"}; }));
  }
  const auto first = way_to(a, "b");
  REQUIRE((first == "c" || first == "d"));
  (first == "c" ? c : d).kill();
  const std::string other = first == "c" ? "d" : "c";
  CHECK(eventually([&] { return way_to(a, "b") == other; }));
  a->track("amy", "lobby", "amy");
  CHECK(eventually([&] { return b->list("lobby") == keys{"ada", "amy", "bob"}; }));

  a.way.heal();
  b.way.heal();
  CHECK(eventually([&] { return way_to(a, "b") == "-" && way_to(b, "a") == "-"; }));
  b->track("ben", "lobby", "ben");
  CHECK(eventually([&] { return a->list("lobby") == keys{"ada", "amy", "ben", "bob"}; }));
  CHECK_FALSE(has_lost(a, "b"));
  CHECK_FALSE(has_lost(b, "a"));
}
