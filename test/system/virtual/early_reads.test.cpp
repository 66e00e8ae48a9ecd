// The reads of `tracker` on a node that has just started.
#include "rollcall/testing.hpp"
#include "test/support/fixture.hpp"
#include "test/system/virtual/notice_log.hpp"

namespace early_reads {
namespace {

using namespace fixture;
using namespace rollcall;

struct restarted_reader {
  restarted_reader() {
    net.advance(6s);
    net.stop("a");
    net.delay("a", "b", 100ms);
    net.start("a");
    lobby = *find_tracker(net.system("a"), "lobby");
  }
  auto warnings() {
    net.advance(5s);
    return log.count("not_ready", "wait_until_ready");
  }

  notice_log log;
  testing::cluster net{1, 2, [](caf::actor_system& system, const cluster_options& options) {
                         system.spawn<tracker_impl>(tracker_options{.name = "lobby"},
                                                    system.spawn<node_impl>(options));
                       }};
  tracker lobby;
};

TEST_CASE_METHOD(restarted_reader, "reads before readiness log not_ready once") {
  const std::vector<std::function<void()>> reads{
      [this] { lobby.list("room"); },       [this] { lobby.get_by_key("room", "ada"); },
      [this] { lobby.count("room"); },      [this] { lobby.count_keys("room"); },
      [this] { lobby.dirty_list("room"); }, [this] { lobby.topics(); },
      [this] { lobby.count_topics(); },     [this] { lobby.count_presences(); }};
  const auto& read = reads.at(GENERATE(range(0U, 8U)));
  read();
  read();
  CHECK(warnings() == 1);
}

TEST_CASE_METHOD(restarted_reader, "a read after readiness logs nothing") {
  SECTION("the program has waited") { REQUIRE(wait_until_ready(lobby)); }
  SECTION("nobody has asked") { net.advance(5s); }
  SECTION("no seed responds") {
    net.crash("b");
    net.advance(30s);
  }
  lobby.count("room");
  CHECK(warnings() == 0);
}

TEST_CASE_METHOD(restarted_reader, "metrics do not count as a read of the application") {
  REQUIRE_FALSE(metrics_of(lobby).empty());
  const bool reads = GENERATE(false, true);
  if (reads) lobby.count("room");
  CHECK(warnings() == (reads ? 1 : 0));
}

} // namespace
} // namespace early_reads
