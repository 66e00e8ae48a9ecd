// What --dump-config prints of rollcall's options.
#include "rollcall/config.hpp"
#include "test/support/catch.hpp"

#include <sstream>

using namespace rollcall;
using namespace std::chrono_literals;

namespace {

/// Returns the options under "rollcall" in a config that contains no others.
struct of_dump : rollcall::config {
  explicit of_dump(const caf::settings& dumped) {
    content["rollcall"] = dumped.find("rollcall")->second;
  }
};

} // namespace

TEST_CASE(
    "the dump of a config has the defaults of all options, and changes nothing when it is read") {
  rollcall::config cfg;
  const auto dumped = cfg.dump_content();
  const auto* ours = caf::get_if<caf::settings>(&dumped.find("rollcall")->second);
  REQUIRE(ours != nullptr);
  CHECK(ours->contains("pool-size"));
  CHECK(ours->contains("broadcast-period"));
  CHECK(ours->contains("reachable"));
  CHECK_FALSE(ours->contains("loaded"));

  const of_dump again{dumped};
  const auto x = read_tracker_options(again);
  REQUIRE(x);
  CHECK(x->name == tracker_options{}.name);
  CHECK(x->effective_down_period() == tracker_options{}.effective_down_period());
  cluster_options named;
  named.node_name = "a";
  const auto y = read_cluster_options(again, named);
  REQUIRE(y);
  CHECK(y->listen == named.listen);
  CHECK_FALSE(y->tls);
}

TEST_CASE(
    "the dump shows the defaults that a program sets, and what was given, but no passphrase") {
  rollcall::config cfg;
  cfg.set("rollcall.name", "lobby");
  cfg.set("rollcall.pool-size", 8);
  std::istringstream none;
  REQUIRE_FALSE(cfg.parse({"--rollcall.pool-size=4", "--rollcall.broadcast-period=2s"}, none));
  caf::put(cfg.content, "rollcall.tls-passphrase", std::string{"secret"});
  const of_dump again{cfg.dump_content()};
  const auto x = read_tracker_options(again);
  REQUIRE(x);
  CHECK(x->name == "lobby");
  CHECK(x->pool_size == 4);
  CHECK(x->broadcast_period == 2s);
  CHECK(caf::get_if(&again.content, "rollcall.tls-passphrase") == nullptr);
}

TEST_CASE("the error for an option is one sentence") {
  const rollcall::config cfg;
  const auto x = read_cluster_options(cfg);
  REQUIRE_FALSE(x);
  CHECK(render(x.error())
        == "bad_option: node-name must not be empty: give each node a name of its own");
}

TEST_CASE("a config can be loaded twice, and a file with a mark of older releases") {
  rollcall::init_types();
  caf::actor_system_config cfg;
  caf::put(cfg.content, "rollcall.loaded", true); // from a dump that was made into a config file
  CHECK_FALSE(load(cfg));
  CHECK_FALSE(load(cfg));
  CHECK(read_tracker_options(cfg));
  caf::actor_system system{cfg};
  CHECK(system.has_middleman());
}
