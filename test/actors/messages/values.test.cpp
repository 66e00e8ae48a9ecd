// Values of rollcall in programs of users: as text for people, and in their own messages.
#include "cluster/runtime/caf_actors.hpp"
#include "rollcall/rollcall.hpp"
#include "rollcall/type_ids.hpp"
#include "test/support/fixture.hpp"

#include <caf/deep_to_string.hpp>
#include <fmt/ranges.h>

#include <filesystem>
#include <fstream>
#include <functional>
#include <set>

using namespace fixture;
using rollcall::compat::message_bytes;
using rollcall::compat::message_of_bytes;

namespace {

const rollcall::incarnation inc{1'732'345'678'901'234, 0x9f3a61c2b7d4e5f0};

rollcall::presence ada() {
  return {"room:1", "ada", {{"a", inc}, 17}, meta{{"status", "here"}}, {inc, 42}, {}};
}

template <class T>
T after_travel(caf::actor_system& system, const T& x) {
  const auto bytes = message_bytes(system, caf::make_message(x));
  REQUIRE(bytes);
  const auto back = message_of_bytes(system, *bytes);
  REQUIRE(back);
  REQUIRE(back->template match_elements<T>());
  return back->template get_as<T>(0);
}

} // namespace

TEST_CASE("CAF and fmt show values as text that people can read") {
  const auto shown = [](const auto& x, const std::string& text) {
    CHECK(caf::deep_to_string(x) == text);
    CHECK(fmt::format("{}", x) == text);
    CHECK(to_string(x) == text);
  };
  const std::string ref = "1732345678901234-9f3a61c2b7d4e5f0-42";
  shown(ada().meta, R"({"status":"here"})");
  shown(ada().who, "a#17");
  shown(ada().ref, ref);
  shown(ada(), R"(presence("room:1", "ada", a#17, {"status":"here"}, )" + ref + ")");
  rollcall::replica_state replica;
  replica.id = ada().who.replica;
  shown(replica, "replica_state(a@1732345678901234-9f3a61c2b7d4e5f0, 0, up, 0)");
  rollcall::tracker_stats stats;
  stats.joins = 2;
  shown(stats, "tracker_stats(joins=2)");

  CHECK(fmt::format("{:>6}|{:<5}|", rollcall::peer_state::up, rollcall::errc::none)
        == "    up|none |");
  CHECK(fmt::format("{}", std::vector{ada().who, ada().who}) == "[a#17, a#17]");
}

TEST_CASE("counters travel in the form that 1.0.0 reads") {
  rollcall::tracker_stats stats;
  stats.lags_negative = 3;
  stats.busy_sum_us = 4;
  const auto bytes = rollcall::compat::packer<rollcall::tracker_stats>::pack(stats);
  CHECK(bytes.size() == 4 * rollcall::frame_kind_count + 24 + 2 * 24);
  rollcall::tracker_stats read;
  REQUIRE(rollcall::compat::packer<rollcall::tracker_stats>::unpack(bytes, read));
  CHECK(read.lags_negative == 3);
  CHECK(read.busy_sum_us == 0);
}

TEST_CASE("rollcall.hpp includes each header of the library") {
  const std::filesystem::path folder{ROLLCALL_SOURCE_DIR "/include/rollcall"};
  std::set<std::string> reached{"rollcall.hpp"},
      of_others{"flow.hpp", "gateway.hpp", "gateway_options.hpp", "prometheus.hpp", "testing.hpp"};
  const std::function<void(const std::string&)> follow = [&](const std::string& name) {
    std::ifstream file{folder / name};
    const std::string before = "#include \"rollcall/";
    for (std::string line; std::getline(file, line);)
      if (line.starts_with(before))
        if (const auto next = line.substr(before.size(), line.rfind('"') - before.size());
            reached.insert(next).second)
          follow(next);
  };
  follow("rollcall.hpp");
  for (const auto& x : std::filesystem::directory_iterator{folder})
    if (const auto name = x.path().filename().string(); x.is_regular_file()) {
      INFO(name);
      CHECK(reached.count(name) + of_others.count(name) == 1);
    }
}

TEST_CASE("CAF's log shows messages of rollcall with their values") {
  const rollcall::track_msg track{{}, "room:1", "ada", meta{{"status", "here"}}};
  CHECK(caf::deep_to_string(track).contains(R"({"status":"here"})"));
#if ROLLCALL_CAF_0 // CAF 1.x shows no message that stays in the process
  rollcall::diff_msg changed;
  changed.changes =
      std::make_shared<const rollcall::diff>(1, rollcall::topic_diff{"room:1", {}, {}});
  CHECK(caf::deep_to_string(changed) == R"(diff_msg(0, 0, [topic_diff("room:1", [], [])]))");
  CHECK(caf::deep_to_string(rollcall::subscribe_msg{}).find("rollcall::subscribe_msg") == 0);
#endif
}

TEST_CASE("values travel to other nodes as messages of users") {
  test_system system;
  const auto same = [&](const auto& x) { CHECK(after_travel(system.get(), x) == x); };
  same(ada());
  same(ada().meta);
  same(ada().who);
  same(ada().ref);
  same(ada().who.replica);
  same(rollcall::lease{1, 2, 3});
  same(std::vector{ada(), ada()});
  same(std::vector{ada().who});

  rollcall::topic_diff changed{"room:1", {}, {}};
  static_cast<rollcall::presence&>(changed.joins.emplace_back()) = ada();
  changed.joins.back().first = true;
  static_cast<rollcall::presence&>(changed.leaves.emplace_back()) = ada();
  changed.leaves.back().reason = rollcall::leave_reason::node_down;
  const auto text = to_string(changed);
  CHECK(text.contains(", first)], [leave("));
  CHECK(text.contains(", node_down)])"));
  CHECK(to_string(after_travel(system.get(), changed)) == text);
  CHECK(to_string(after_travel(system.get(), changed.joins.back()))
        == to_string(changed.joins.back()));
  CHECK(to_string(after_travel(system.get(), changed.leaves.back()))
        == to_string(changed.leaves.back()));
  CHECK(after_travel(system.get(), std::vector{changed, changed}).size() == 2);
}

TEST_CASE("a scoped tracker and a scoped node say whether they hold one") {
  CHECK_FALSE(rollcall::scoped_tracker{});
  CHECK_FALSE(rollcall::scoped_node{});
  test_system system;
  const rollcall::scoped_tracker held{system.started()};
  CHECK(held);
}

TEST_CASE("track takes the meta of another presence") {
  test_system system;
  const auto t = system.started();
  const auto user = system.idle();
  REQUIRE(t.track(user, "a", "ada", {{"tags", {"x", "y"}}}));
  for (const auto p : t.list("a")) REQUIRE(t.track(user, "b", p.key(), p.meta()));
  CHECK(t.list("b").to_vector().at(0).meta.to_json() == R"({"tags":["x","y"]})");
}
