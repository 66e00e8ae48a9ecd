#include "actors/subscriptions/change_log.hpp"

#include "test/actors/service/puppet.hpp"

#include <bit>
#include <set>

namespace {

struct logged_room {
  using position = rollcall::actors::change_log::position;

  static rollcall::presence user(const std::string& topic, const std::string& key,
                                 std::uint64_t actor) {
    rollcall::presence result{topic, key, {{}, actor}, {}, {}, {}};
    result.ref.clock = std::hash<std::string>{}(topic + key) + actor;
    return result;
  }
  void add(rollcall::topic_diff changes) {
    log.add(std::make_shared<const rollcall::diff>(rollcall::diff{std::move(changes)}), now += 10,
            max_bytes);
  }
  void join(const std::string& key, std::uint64_t actor = 0, const std::string& topic = "room") {
    add({topic, {rollcall::join{user(topic, key, actor)}}, {}});
  }
  void leave(const std::string& key, std::uint64_t actor = 0) {
    add({"room", {}, {{user("room", key, actor), rollcall::leave_reason::ended}}});
  }
  std::vector<rollcall::actors::shared_diff> blocks(position from, position to) {
    std::vector<rollcall::actors::shared_diff> all;
    while (from != to) {
      const auto next = log.read(from, to);
      for (const auto& one : next.stages) all.push_back(one.changes);
      from = next.end;
    }
    return all;
  }
  std::string text(position from, position to) {
    std::string all;
    for (const auto& one : blocks(from, to)) all += fixture::with_markers(*one) + ";";
    return all;
  }

  rollcall::actors::change_log log;
  rollcall::actors::tick now = 0;
  std::size_t max_bytes = SIZE_MAX;
};

} // namespace

TEST_CASE_METHOD(logged_room, "change_log: a run is one diff, and its parts are aligned blocks") {
  for (const auto* key : {"g", "f", "e", "d", "c", "b", "a"}) join(key);
  CHECK(text(0, 7) == "+a +b +c +d +e +f +g;");
  CHECK(text(0, 6) == "+d +e +f +g;+b +c;");
  CHECK(text(1, 7) == "+f;+d +e;+a +b +c;");
  CHECK(log.read(0, 2).stages[0].begins_run);
  CHECK_FALSE(log.read(2, 4).stages[0].begins_run);
  CHECK(log.read(0, 2).stages[0].run_bytes == log.bytes());
}

TEST_CASE_METHOD(logged_room,
                 "change_log: each range has its changes, in few blocks that all share") {
  constexpr position size = 50;
  for (position i = 0; i < size; ++i) join(std::to_string(100 + i));
  std::set<rollcall::actors::shared_diff> different;
  for (position from = 0; from < size; ++from)
    for (auto to = from + 1; to <= size; ++to) {
      const auto all = blocks(from, to);
      REQUIRE(all.size() <= 2 * static_cast<std::size_t>(std::bit_width(to - from)));
      auto next = from;
      for (const auto& one : all)
        for (const auto& joined : one->at(0).joins)
          REQUIRE(joined.key == std::to_string(100 + next++));
      REQUIRE(next == to);
      different.insert(all.begin(), all.end());
    }
  CHECK(different.size() <= 2 * size);
}

TEST_CASE_METHOD(logged_room, "change_log: a diff ends where merging would lose something") {
  join("b", 1);
  join("a", 2, "attic");
  std::string expected = "+a +b;-c:ended +d;";
  SECTION("a key repeats") {
    leave("b", 1);
    expected = "+a +b;-b:ended +d;";
  }
  SECTION("an actor has moved") { leave("c", 2); }
  SECTION("the caller asks for it") {
    log.cut();
    leave("c", 3);
  }
  SECTION("the run is large") {
    max_bytes = log.bytes() + 10;
    leave("c", 3);
    max_bytes = SIZE_MAX;
  }
  join("d", 4);
  CHECK(text(0, 4) == expected);
  CHECK(log.stages() == 2);
}

TEST_CASE_METHOD(logged_room, "change_log: only after four divisions does a leave change places") {
  for (const auto* key : {"a", "b", "c", "d", "e", "f", "g"}) {
    leave(key, 1);
    join(key, 2);
  }
  CHECK(text(0, 14)
        == "-a:ended;-b:ended +a;-c:ended +b;-d:ended +c;-e:ended -f:ended -g:ended +d;+e +f +g;");
  CHECK(log.runs() == 1);
}

TEST_CASE_METHOD(logged_room, "change_log: each visit keeps its place, however many there are") {
  std::string expected;
  for (const std::string key : {"a", "b", "c", "d", "e", "f", "g"}) {
    join(key);
    leave(key);
    expected.append("+").append(key).append(";-").append(key).append(":ended ");
  }
  expected.back() = ';';
  CHECK(text(0, 14) == expected);
}

TEST_CASE_METHOD(logged_room,
                 "change_log: it finds positions by tick and by actor, after a clear") {
  join("a", 1);
  log.clear();
  CHECK((log.empty() && log.begin() == 1 && log.bytes() == 0));
  join("a", 2);
  CHECK(log.after_changes_of(2) == 2);
  join("b", 3);
  join("c", 2);
  CHECK(text(1, 4) == "+a +b +c;");
  CHECK((log.after(19) == 1 && log.after(20) == 2 && log.after(39) == 3 && log.after(40) == 4));
  CHECK((log.after_changes_of(1) == 1 && log.after_changes_of(2) == 4));
}
