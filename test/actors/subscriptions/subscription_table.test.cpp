// Which subscribers get which topics of a diff.
#include "actors/subscriptions/subscription_table.hpp"

#include "test/support/fixture.hpp"

#include <map>
#include <random>

using namespace fixture;
using namespace rollcall::actors;
using rollcall::diff;
using rollcall::selection;

TEST_CASE("each subscriber gets the topics that it wants, whatever others subscribe to") {
  test_system system;
  auto who = system.idle();
  std::mt19937 random{1};
  const auto name = [&] {
    std::string result;
    for (auto n = random() % 5; n > 0; --n) result += static_cast<char>('a' + random() % 2);
    return result;
  };
  for (int round = 0; round < 300; ++round) {
    subscription_table table;
    std::map<std::uint64_t, std::pair<selection, std::string>> all;
    for (std::uint64_t id = 1; id <= 12; ++id) {
      subscriber x;
      x.id = id;
      x.who = who.address();
      x.what = id == 1 && round % 2 == 0 ? selection::all
               : id % 4 == 0             ? selection::topic
                                         : selection::prefix;
      x.text = name();
      all[id] = {x.what, x.text};
      const bool added = table.add(std::move(x));
      REQUIRE(added);
    }
    for (const std::uint64_t id : {2u, 8u}) { // others with the same text stay
      REQUIRE(table.remove(id));
      all.erase(id);
    }
    const auto wants = [&](std::uint64_t id, const std::string& topic) {
      const auto& [what, text] = all[id];
      return what == selection::all || (what == selection::topic && topic == text)
             || (what == selection::prefix && topic.starts_with(text));
    };
    std::set<std::string> topics;
    for (auto n = 1 + random() % 4; n > 0; --n) topics.insert(name());
    diff told;
    std::map<std::uint64_t, std::string> expected, got;
    for (const auto& topic : topics) {
      told.emplace_back().topic = topic;
      bool any = false;
      for (const auto& [id, x] : all)
        if (wants(id, topic)) {
          expected[id] += topic + " ";
          any = true;
        }
      CHECK(table.wanted(topic) == any);
    }
    table.route(std::make_shared<const diff>(told), [&](subscriber& to, const shared_diff& x) {
      for (const auto& one : *x) got[to.id] += one.topic + " ";
    });
    CHECK(got == expected);
  }
}

TEST_CASE("the subscriptions of an actor are found without those of others") {
  test_system system;
  auto ada = system.idle(), bob = system.idle();
  subscription_table table;
  const auto add = [&](std::uint64_t id, const caf::actor& who) {
    subscriber x;
    x.id = id;
    x.who = who.address();
    x.what = selection::topic;
    x.text = "room";
    return table.add(std::move(x));
  };
  for (std::uint64_t id = 1; id <= 6; ++id) REQUIRE(add(id, id % 2 == 0 ? ada : bob));
  CHECK_FALSE(add(3, ada));
  REQUIRE(table.remove(4));
  CHECK(table.ids_of(ada.id()) == std::vector<std::uint64_t>{2, 6});
  CHECK(table.ids_of(bob.id()) == std::vector<std::uint64_t>{1, 3, 5});
}
