#include "test/gateway/engine_rig.hpp"
#include "test/support/catch.hpp"

#include <sstream>

namespace rig {

struct gateway_with_file {
  void ban(const std::string& key, millis ttl = 1h) {
    a.logic->banning.submit({}, key, ttl, [this](const auto&, bool is_unsaved) {
      responses += is_unsaved ? "unsaved " : "saved ";
    });
    a.settle();
  }
  static void restore(host& x, const std::string& bytes) {
    x.file.bytes = bytes;
    std::istringstream file{bytes};
    REQUIRE(x.logic->banning.restore(file));
    x.settle();
  }
  /// Returns the keys that are banned after a restart.
  std::string restored() const {
    host next;
    next.wall_clock = a.wall_clock;
    restore(next, a.file.bytes);
    std::string keys;
    for (const auto& x : next.logic->bans.in_force({}, 100, a.wall_clock)) keys += x.key + " ";
    return keys;
  }

  host a;
  std::string responses;
};

TEST_CASE_METHOD(gateway_with_file, "ban store: nothing is written without a change") {
  a.advance(1h);
  CHECK(a.disk_operations == 0);
  ban("ada");
  host next;
  restore(next, a.file.bytes);
  next.advance(1min);
  CHECK(next.disk_operations == 0);
  CHECK(next.logic->is_banned({}, "ada"));
}

TEST_CASE_METHOD(gateway_with_file,
                 "ban store: the response follows the write, or comes after 5 s") {
  a.disk_hangs = true;
  ban("ada");
  CHECK(a.logic->is_banned({}, "ada"));
  CHECK(a.logic->waits_for_peers());
  a.advance(4999ms);
  ban("bob");
  ban("eve");
  CHECK(responses.empty());
  a.advance(1ms);
  CHECK(responses == "unsaved ");
  CHECK(a.warnings.at(0).contains("not responded within 5 s: correct that"));
  CHECK_FALSE(a.logic->waits_for_peers());
  a.disk_hangs = false;
  a.hanging_operation();
  a.settle();
  CHECK(responses == "unsaved saved saved ");
  CHECK(a.disk_operations == 2);
  CHECK(restored() == "ada bob eve ");
}

TEST_CASE_METHOD(gateway_with_file, "ban store: a failed write is logged once, and repeated") {
  a.disk_error = "No space left on device";
  for (const auto* key : {"ada", "bob", "eve"}) ban(key);
  CHECK(responses == "unsaved unsaved unsaved ");
  CHECK(a.appended_bytes == 3 * ban_file::lines_of({{"ada", "", 0s, 1h, 1h}}).size());
  REQUIRE(a.warnings.size() == 1);
  CHECK(a.warnings[0].contains(a.disk_error));
  CHECK(a.logic->banning.store().has_failed());
  a.disk_error.clear();
  SECTION("by itself") { a.advance(5s); }
  SECTION("at the next ban") {
    ban("ada");
    CHECK(responses.ends_with(" saved "));
  }
  CHECK_FALSE(a.logic->banning.store().has_failed());
  CHECK(restored() == "ada bob eve ");
}

TEST_CASE_METHOD(gateway_with_file, "ban store: a torn last record loses only itself") {
  ban("ada");
  const auto intact = a.file.bytes;
  ban("bob");
  const auto whole = a.file.bytes;
  for (auto size = intact.size() + 1; size + 1 < whole.size(); ++size) {
    gateway_with_file next;
    restore(next.a, whole.substr(0, size));
    CHECK(next.a.warnings.at(0).contains("line 3 is incomplete, as after a crash"));
    CHECK(next.a.disk_operations == 0);
    next.ban("eve");
    CHECK(next.restored() == "ada eve ");
  }
}

TEST_CASE_METHOD(gateway_with_file, "ban store: the file shrinks with the list, and goes with it") {
  const auto lines = [this] { return std::ranges::count(a.file.bytes, '\n'); };
  for (int i = 0; i < 1000; ++i) ban("ada", 2h);
  CHECK(lines() < 100);
  CHECK(a.disk_operations < 1050);
  for (int i = 0; i < 1000; ++i) ban("user" + std::to_string(i));
  a.advance(timing::ban_sweep);
  for (const auto left : {2, 0}) {
    a.wall_clock += 61min;
    a.advance(61min);
    CHECK(lines() == left);
  }
}

TEST_CASE_METHOD(gateway_with_file, "ban store: a rewrite keeps the bans that only look expired") {
  ban("ada", 24h);
  for (int i = 0; i < 200; ++i) ban("user" + std::to_string(i), 1min);
  gateway_with_file ahead;
  ahead.a.wall_clock = 1000h;
  restore(ahead.a, a.file.bytes);
  ahead.ban("bob", 1min); // It is forgotten, although it ends later than the ban of ada.
  ahead.a.advance(timing::ban_sweep); // Its hold begins, so that the same rewrite drops it.
  for (int i = 0; i < 2; ++i) {
    ahead.a.wall_clock += 1h;
    ahead.a.advance(1h);
  }
  CHECK(std::ranges::count(ahead.a.file.bytes, '\n') == 2);
  ahead.a.wall_clock = 2h;
  CHECK(ahead.restored() == "ada ");
}

TEST_CASE_METHOD(gateway_with_file,
                 "ban store: an edited file opens, and stays until the next ban") {
  const std::string start =
      GENERATE("\xEF\xBB\xBF{\"rollcall_bans\":1}\n", "{\"rollcall_bans\":1}\n",
               "\r\n { \"rollcall_bans\" : 1 }\r\n\r\n");
  const auto edited =
      start + R"({"key": "ada", "topic": null, "version": 0, "until": 9, "kept_until": 9})";
  restore(a, edited);
  a.advance(1min);
  CHECK(a.logic->is_banned("room", "ada"));
  CHECK((a.warnings.empty() && a.file.bytes == edited));
  ban("bob");
  CHECK(a.file.bytes // as release 1.0.0 needs it
        == std::string{ban_file::header}
               + ban_file::lines_of({{"ada", "", 0s, 9ms, 9ms}, {"bob", "", 0s, 1h, 1h}}));
}

TEST_CASE_METHOD(gateway_with_file, "ban store: a mistake is named by its line, and never erased") {
  const auto [line, fault] = GENERATE(table<std::string, std::string>({
      {"{\"key\":\"m\xFCller\",\"topic\":\"\",\"version\":0,\"until\":9,\"kept_until\":9}",
       "line 3 is not UTF-8"},
      {"{key: ada}", "line 3 is not a JSON object"},
      {R"({"key":"ada","version":0,"until":9,"kept_until":9})", "line 3 needs the strings key"},
  }));
  restore(a, std::string{ban_file::header} + "\n" + line + "\n");
  CHECK((a.warnings.at(0).contains(fault) && !a.warnings[0].contains("crash")));
  CHECK(a.disk_operations == 0);
  for (int i = 0; i < 200; ++i) ban("bob");
  CHECK(std::ranges::count(a.file.bytes, '\n') < 100);
  CHECK(a.file.bytes.contains(line));
}

TEST_CASE_METHOD(gateway_with_file, "ban store: a stale file brings no lifted ban back") {
  ban("ada");
  ban("bob");
  const auto stale = a.file.bytes;
  const auto start_beside_stale_file = [&stale](host& x, const std::string& own) {
    if (!own.empty()) restore(x, own);
    std::istringstream file{stale};
    REQUIRE(x.logic->banning.adopt(file, "stale", "lobby"));
    x.settle();
  };
  gateway_with_file moved, again;
  start_beside_stale_file(moved.a, {});
  CHECK(moved.restored() == "ada bob ");
  moved.ban("ada", 0s);
  moved.a.wall_clock = GENERATE(0h, 100h);
  for (int i = 0; i < 200; ++i) moved.ban("eve", 0s); // The file is rewritten.
  moved.a.advance(59min);
  start_beside_stale_file(again.a, moved.a.file.bytes);
  CHECK(again.restored() == "bob ");
}

TEST_CASE_METHOD(gateway_with_file,
                 "ban store: a gateway that has missed a lift brings no ban back") {
  host b{'b'};
  const auto link = [](host& x, host& y) {
    x.meet(y);
    y.meet(x);
    for (int i = 0; i < 5; ++i) {
      x.deliver_to(y);
      y.deliver_to(x);
    }
  };
  ban("ada");
  link(a, b);
  ban("ada", 0s); // b is down.
  host next_a{'c'}, next_b{'d'};
  next_a.wall_clock = next_b.wall_clock = 59min;
  a.file.compact(a.logic->capacity.bans, {59min});
  restore(next_a, a.file.bytes);
  restore(next_b, b.file.bytes);
  REQUIRE(next_b.logic->is_banned({}, "ada"));
  link(next_a, next_b);
  for (auto* x : {&next_a, &next_b}) CHECK_FALSE(x->logic->is_banned({}, "ada"));
}

TEST_CASE("ban store: expired bans do not pile up if the gateway restarts more often than daily") {
  const bool has_new_address = GENERATE(false, true);
  std::string bytes{ban_file::header};
  for (int day = 0; day < 20; ++day) {
    gateway_with_file x;
    x.a.wall_clock = day * 23h;
    if (std::istringstream file{bytes}; has_new_address)
      REQUIRE(x.a.logic->banning.adopt(file, "former", "lobby"));
    else
      x.restore(x.a, bytes);
    for (int i = 0; i < 20; ++i) x.ban(std::to_string(100 * day + i), 24h);
    bytes = x.a.file.bytes;
  }
  CHECK(std::ranges::count(bytes, '\n') < 20 * (has_new_address ? 7 : 16));
  host ahead;
  ahead.wall_clock = 10'000h;
  gateway_with_file::restore(ahead, bytes);
  ahead.advance(1min);
  CHECK(ahead.logic->bans.count_in_force(19 * 23h) == 40);
}

TEST_CASE("ban store: a lift for which the list has no room is not called saved") {
  host a{'a', {.bans = 2}};
  std::vector<bool> unsaved;
  for (const auto* key : {"ada", "bob"})
    a.logic->banning.submit({}, key, 0s, [&](const auto&, bool x) { unsaved.push_back(x); });
  a.settle();
  CHECK(unsaved == std::vector{false, true});
  CHECK(a.warnings.size() == 1);
}

TEST_CASE("ban store: any name is restored, and a file of another version is not") {
  host a, next, later;
  const std::string key{"a\"\n\\\0\xFF", 6};
  a.logic->banning.submit("\r\xFE", key, 1h);
  a.settle();
  a.file.bytes.insert(a.file.bytes.find('\n'), "\r"); // as an editor on Windows saves it
  gateway_with_file::restore(next, a.file.bytes);
  CHECK(next.logic->is_banned("\r\xFE", key));
  std::istringstream file{"{\"rollcall_bans\":2}\n"};
  CHECK_FALSE(later.logic->banning.restore(file));
}

} // namespace rig
