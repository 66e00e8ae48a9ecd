#include "gateway/basics/ban_list.hpp"

#include "test/support/catch.hpp"

#include <algorithm>
#include <numeric>

namespace bans_test {

using namespace std::chrono_literals;
using rollcall::millis;
using rollcall::gateway::ban_list;
using rollcall::gateway::ban_record;
using result = ban_list::merge_result;

constexpr std::size_t roomy = 1 << 20;

static result set_ban(ban_list& x, const std::string& topic, const std::string& key, millis ttl,
                      millis now) {
  return x.merge(x.successor(topic, key, ttl, now), now);
}

TEST_CASE("ban list: a ban holds in its topic, or in all, until it expires") {
  ban_list x{roomy};
  set_ban(x, "room", "ada", 10s, 1h);
  set_ban(x, {}, "bob", 10s, 1h);
  CHECK(x.end_of("room", "ada", 1h + 9999ms));
  CHECK_FALSE(x.end_of("room", "ada", 1h + 10s));
  CHECK_FALSE(x.end_of("hall", "ada", 1h));
  CHECK_FALSE(x.end_of({}, "ada", 1h));
  CHECK(x.end_of("hall", "bob", 1h));
  set_ban(x, "hall", "bob", 5s, 1h);
  CHECK(x.end_of("hall", "bob", 1h) == 1h + 10s);
  x.sweep(1h, 0s);
  x.sweep(1h + 10s, 10s);
  CHECK(x.empty());
}

TEST_CASE("ban list: a record that looks expired is held for as long as it could last") {
  ban_list x{roomy, 10min};
  set_ban(x, {}, "ada", 1h, 1h);
  set_ban(x, {}, "bob", 1min, 1h);
  CHECK(x.sweep(100h, 0s).empty());
  CHECK((x.memory() == 0 && x.changes_after(0, roomy).records.empty()));
  x.sweep(100h, 10min - 1ms);
  CHECK(x.forgotten().until == 0s);
  x.sweep(100h, 59min);
  CHECK(x.forgotten().until == 1h + 1min);
  SECTION("the clock goes back") {
    const auto known = x.revision();
    CHECK(x.has_clock_gone_back(1h + 59min));
    CHECK(x.end_of({}, "ada", 1h + 59min));
    CHECK(x.sweep(1h + 59min, 59min) == std::vector<ban_list::name>{{"ada", ""}});
    CHECK_FALSE(x.has_clock_gone_back(1h + 59min));
    CHECK(x.changes_after(known, roomy).records.size() == 1);
  }
  SECTION("it does not") {
    x.sweep(100h, 1h);
    CHECK((x.empty() && x.memory_with_expired() == 0));
  }
}

TEST_CASE("ban list: expired records give their room to new ones, the oldest first") {
  const auto size = ban_record{"00", ""}.memory();
  ban_list x{2 * size};
  for (int i = 0; i < 4; ++i) set_ban(x, {}, "a" + std::to_string(i), 1min * (4 - i), 1h);
  x.sweep(2h, 0s);
  CHECK_FALSE(x.is_full());
  for (const auto* key : {"b0", "b1"}) CHECK(set_ban(x, {}, key, 1h, 2h) == result::changed);
  CHECK(x.memory_with_expired() == 4 * size);
  CHECK((x.end_of({}, "a1", 1h) && !x.end_of({}, "a2", 1h)));
}

TEST_CASE("ban list: the order of merges does not matter") {
  const ban_record all[] = {{"ada", "room", 1s, 1h, 1h},
                            {"ada", "room", 2s, 0s, 24h},
                            {"ada", "room", 3s, 9s, 9s},
                            {"ada", "room", 3s, 8s, 8s}};
  std::size_t order[std::size(all)];
  std::iota(std::begin(order), std::end(order), std::size_t{0});
  do {
    ban_list x{roomy};
    for (const auto i : order) x.merge(all[i], 4s);
    CHECK(x.changes_after(0, roomy).records
          == std::vector<ban_record>{{"ada", "room", 3s, 9s, 24h}});
    for (const auto& again : all) CHECK(x.merge(again, 4s) == result::ignored);
  } while (std::ranges::next_permutation(order).found);
}

TEST_CASE("ban list: a lift beats a ban from a clock that is ahead, and one that arrives late") {
  ban_list ahead{roomy}, behind{roomy}, cut_off{1000};
  // Neither a list that is half full nor an expired ban makes it forget the lift.
  set_ban(cut_off, "room", "bob", 24h, 1h);
  set_ban(cut_off, "room", GENERATE("eve", "ada"), 1h, 1h);
  const auto ban = ahead.successor("room", "ada", 24h, 2h);
  behind.merge(ban, 1h);
  set_ban(behind, "room", "ada", 0s, 1h);
  set_ban(cut_off, "room", "ada", 0s, 3h);
  for (auto* x : {&behind, &cut_off}) {
    x->sweep(25h, 0s);
    x->merge(ban, 25h);
    CHECK_FALSE(x->end_of("room", "ada", 25h));
  }
}

TEST_CASE("ban list: a lift takes room only until its ban would have ended") {
  ban_list x{roomy}, peer{1000};
  const auto ban = x.successor("room", "ada", 1min, 1h);
  x.merge(ban, 1h);
  set_ban(x, "room", "ada", 0s, 1h + 1s);
  for (const auto* key : {"bob", "eve"}) set_ban(peer, {}, key, 1h, 1h); // It is half full.
  peer.merge(x.changes_after(0, roomy).records.at(0), 1h + 1s);
  for (auto* one : {&x, &peer}) {
    one->sweep(1h + 59s, 0s);
    CHECK(one->merge(ban, 1h + 59s) == result::ignored);
    CHECK(one->memory_of_lifts() == ban.memory());
    one->sweep(1h + 1min, 1min);
    CHECK(one->memory_of_lifts() == 0);
  }
  CHECK(x.memory() == 0);
}

TEST_CASE("ban list: it merges twice its limit, and needless lifts leave room for bans") {
  ban_list x{10 * ban_record{"00", ""}.memory()};
  int next = 10;
  const auto count_stored = [&](millis ttl) {
    int count = 0;
    while (set_ban(x, {}, std::to_string(next++), ttl, 1h) == result::changed) ++count;
    return count;
  };
  CHECK(count_stored(0s) == 5);
  CHECK_FALSE(x.is_full());
  CHECK(count_stored(1min) == 15);
  CHECK(x.is_full());
  CHECK(set_ban(x, {}, "99", 1min, 1h) == result::no_room);
  CHECK(set_ban(x, {}, "20", 0s, 1h) == result::changed);
  x.sweep(2h, 0s);
  CHECK_FALSE(x.is_full());
}

TEST_CASE("ban list: it gives only the changes since a revision, in parts") {
  ban_list x{roomy};
  for (const auto* key : {"ada", "bob", "eve"}) set_ban(x, {}, key, 1h, 1h);
  const auto known = x.revision();
  set_ban(x, {}, "bob", 0s, 1h);
  set_ban(x, {}, "ada", 2h, 1h);
  const auto first = x.changes_after(known, 1), second = x.changes_after(first.revision, 1);
  CHECK((first.records.size() == 1 && first.records[0].key == "bob" && !first.is_last));
  CHECK((second.records.size() == 1 && second.records[0].key == "ada" && second.is_last));
  CHECK(x.changes_after(second.revision, roomy).records.empty());
}

TEST_CASE("ban list: bytes and their spelling are the same name") {
  ban_list x{roomy};
  const std::string spelled = "m\xEF\xBF\xBD" + std::string{"fcller"};
  set_ban(x, "\xFF", spelled, 1h, 1h);
  CHECK(x.end_of("\xFF", "m\xFCller", 1h));
  CHECK_FALSE(x.end_of("\xFF", "m\xF6ller", 1h));
  CHECK(x.topics_of("m\xFCller", 1h).contains("\xFF"));
}

} // namespace bans_test
