// Commands of a real node about a topic: `dispatch`, `count`, and `why` for the history of a key.
#include "base/descriptor.hpp"
#include "rollcall/rollcall.hpp"
#include "test/support/catch.hpp"
#include "test/process/harness.hpp"

#include <algorithm>
#include <cstdio>
#include <fcntl.h>
#include <map>
#include <string>
#include <unistd.h>

using namespace rollcall::test;
using namespace std::chrono_literals;

namespace {

std::int64_t number(const object& x, std::string_view member) {
  REQUIRE(x.contains(member));
  return x.at(member).to_number<std::int64_t>();
}

std::string story(node& n, const std::string& topic, const std::string& key) {
  const auto answer = n.ask(R"({"op":"why","topic":")" + topic + R"(","key":")" + key + "\"}");
  INFO(boost::json::value(answer));
  REQUIRE(answer.contains("story"));
  std::string result;
  for (const auto& x : answer.at("story").as_array()) {
    const auto& e = x.as_object();
    REQUIRE(text(e, "at").size() == 24);
    REQUIRE(e.contains("ref"));
    REQUIRE(e.contains("replica"));
    result += (result.empty() ? "" : ", ") + text(e, "what");
    if (!text(e, "reason").empty()) result += "(" + text(e, "reason") + ")";
  }
  return result;
}

} // namespace

TEST_CASE("beside a hung peer, the reply of a dispatch waits, but no later command does") {
  const std::vector<std::string> options{"--max-dispatch-backlog", "64000", "--link-timeout",
                                         "60s"};
  node a({.name = "a", .periods = options});
  node b({.name = "b", .seeds = {a.address()}, .periods = options});
  b.track("bob", "hall", "bob");
  REQUIRE(eventually([&] { return a.count("hall") == 1; }));
  const auto command =
      R"({"op":"dispatch","topic":"hall","text":")" + std::string(10'000, 'x') + "\"}";
  const auto timed = [](const auto& work) {
    const auto began = std::chrono::steady_clock::now();
    work();
    return std::chrono::steady_clock::now() - began;
  };
  b.suspend();
  for (int i = 0; i < 3; ++i) REQUIRE(number(a.ask(command), "nodes") == 1);
  const auto awaited = timed([&] { CHECK(number(a.ask(command), "nodes") == 1); });
  const auto followed = timed([&] {
    for (int i = 0; i < 3; ++i) a.send(command);
    a.send(R"({"op":"count","topic":"hall"})");
    for (int i = 0; i < 2; ++i) CHECK(number(a.next_answer(), "nodes") == 1);
    CHECK(text(a.next_answer(), "error") == "not_delivered");
    CHECK(number(a.next_answer(), "count") == 1);
  });
  CHECK(followed < awaited / 2);
  b.resume();
}

TEST_CASE("dispatch sends a text once to each actor in a topic, on every node") {
  node a({.name = "a"}), b({.name = "b", .seeds = {a.address()}}),
      c({.name = "c", .seeds = {a.address()}});
  a.track("ada", "hall", "ada");
  a.track("ada", "hall", "ada2");
  b.track("bob", "hall", "bob");
  b.track("eve", "hall", "eve");
  c.track("far", "elsewhere", "far");
  REQUIRE(eventually([&] { return a.count("hall") == 4; }));
  const auto sent = a.ask(R"({"op":"dispatch","topic":"hall","text":"hello \"all\""})");
  CHECK(number(sent, "nodes") == 2);
  CHECK(number(sent, "actors") == 3);
  std::map<std::string, int> heard;
  const auto take = [&](node& n) {
    for (const auto& e : n.events())
      if (text(e, "event") == "message") {
        CHECK(text(e, "topic") == "hall");
        CHECK(text(e, "text") == "hello \"all\"");
        ++heard[text(e, "as")];
      }
  };
  CHECK(eventually([&] {
    take(a);
    take(b);
    take(c);
    return heard.size() == 3;
  }));
  a.ask(R"({"op":"replicas"})");
  b.ask(R"({"op":"replicas"})");
  take(a);
  take(b);
  CHECK(heard == std::map<std::string, int>{{"ada", 1}, {"bob", 1}, {"eve", 1}});
  const auto nobody = a.ask(R"({"op":"dispatch","topic":"empty","text":"x"})");
  CHECK(number(nobody, "nodes") == 0);
  CHECK(number(nobody, "actors") == 0);
  CHECK(text(a.ask(R"({"op":"dispatch","topic":"","text":"x"})"), "error") == "bad_topic");
  CHECK(text(a.ask(R"({"op":"dispatch","topic":"hall"})"), "error") == "bad_command");
}

TEST_CASE(
    "count returns the number of keys, and diffs mark the first join and the last leave of a key") {
  node a({.name = "a"}), b({.name = "b", .seeds = {a.address()}});
  REQUIRE(eventually([&] { return b.replica("a") == "up"; }));
  b.ask(R"({"op":"subscribe","topic":"hall"})");
  a.track("one", "hall", "ada");
  a.track("two", "hall", "ada");
  a.ask(R"({"op":"untrack","as":"one"})");
  a.ask(R"({"op":"untrack","as":"two"})");
  a.track("three", "hall", "bob");
  a.track("four", "hall", "bob");
  REQUIRE(eventually([&] { return b.count("hall") == 2 && b.list("hall") == keys{"bob", "bob"}; }));
  CHECK(number(b.ask(R"({"op":"count","topic":"hall"})"), "keys") == 1);
  CHECK(number(b.ask(R"({"op":"count","topic":"empty"})"), "keys") == 0);
  // The frames decide which changes b sees, but not this: a key that is absent in the end has as
  // many first joins as last leaves, and a key that is present has one more.
  std::map<std::string, int> firsts, lasts;
  const auto events = b.events_until([](const std::vector<object>& all) {
    std::ptrdiff_t bobs = 0;
    for (const auto& e : all)
      if (text(e, "event") == "diff") bobs += std::ranges::count(keys_of(e.at("joins")), "bob");
    return bobs == 2;
  });
  for (const auto& e : events) {
    if (text(e, "event") != "diff") continue;
    for (const auto& x : e.at("joins").as_array())
      firsts[text(x.as_object(), "key")] += x.as_object().at("first").as_bool();
    for (const auto& x : e.at("leaves").as_array()) {
      lasts[text(x.as_object(), "key")] += x.as_object().at("last").as_bool();
      CHECK(text(x.as_object(), "reason") == "untracked");
    }
  }
  CHECK(firsts["ada"] == lasts["ada"]);
  CHECK(firsts["bob"] == 1);
}

TEST_CASE("why reports the history of a key, from the node and from its journal file") {
  const auto file = "/tmp/rollcall-why-" + std::to_string(::getpid());
  std::remove(file.c_str());
  node a({.name = "a"}), b({.name = "b", .seeds = {a.address()}, .more = {"--journal", file}});
  a.track("ada", "hall", "ada");
  REQUIRE(eventually([&] { return b.count("hall") == 1; }));
  a.suspend();
  REQUIRE(eventually([&] { return b.count("hall") == 0; }));
  a.resume();
  REQUIRE(eventually([&] { return b.count("hall") == 1; }));
  a.ask(R"({"op":"untrack","as":"ada"})");
  REQUIRE(eventually([&] { return b.count("hall") == 0; }));
  CHECK(story(a, "hall", "ada") == "joined, left(untracked)");
  const auto told = story(b, "hall", "ada");
  CHECK(told.rfind("joined, hidden(node_down), shown", 0) == 0);
  CHECK(told.substr(told.size() - 15) == "left(untracked)");
  CHECK(story(b, "no such topic", "ada").empty());
  CHECK(text(b.ask(R"({"op":"why","topic":"","key":"x"})"), "error") == "bad_topic");
  REQUIRE(b.end_input() == 0);
  const auto words = run({"why", "--journal", file, "hall", "ada"});
  INFO(words.out << words.err);
  CHECK(words.code == 0);
  CHECK(words.out.find(" joined by a ") != std::string::npos);
  CHECK(words.out.find(" hidden: ") != std::string::npos);
  CHECK(words.out.find("(last frame ") != std::string::npos);
  CHECK(words.out.find(" shown again: a was heard again") != std::string::npos);
  CHECK(words.out.find("it was untracked") != std::string::npos);
  CHECK(words.err.empty());
  const auto unknown = run({"why", "--journal=" + file, "hall", "nobody"});
  CHECK(unknown.code == 0);
  CHECK(unknown.out.find("nothing is known of \"nobody\"") == 0);
  CHECK(run({"why", "--journal", file}).code == 2);
  CHECK(run({"why", "hall"}).code == 2);
  CHECK(run({"why", "--journal", "/no/such/file", "hall", "ada"}).code == 2);
  std::remove(file.c_str());
}

TEST_CASE("a program sends a text to those who are tracked by JSON Lines") {
  node a({.name = "a", .more = {"--log-format", "json"}});
  a.track("ada", "hall", "ada");
  rollcall::config cfg;
  caf::actor_system system{cfg};
  const auto here =
      rollcall::start_cluster(system, {.node_name = "program", .seeds = {a.address()}});
  REQUIRE(here);
  const rollcall::scoped_node leave{*here};
  const auto halls = rollcall::start_tracker(system, {}, {.name = "lobby"}, *here);
  REQUIRE(halls);
  const rollcall::scoped_tracker stop{*halls};
  REQUIRE(eventually([&] { return halls->count("hall") == 1; }));

  REQUIRE(halls->dispatch("hall", caf::make_message(std::string{"only a text"})));
  CHECK(eventually([&] { return mentions(a.log(), "message_lost"); }));
  CHECK_FALSE(mentions(a.log(), "only a text")); // the log shows no content
  REQUIRE(halls->dispatch("hall", caf::make_message(std::string{"hall"}, std::string{"tea"})));
  CHECK(eventually([&] {
    const auto all = a.events();
    return std::any_of(all.begin(), all.end(), [](const auto& e) {
      return text(e, "event") == "message" && text(e, "as") == "ada" && text(e, "text") == "tea";
    });
  }));
}

TEST_CASE("two nodes do not mix their changes in one journal file") {
  const auto file = "/tmp/rollcall-shared-journal-" + std::to_string(::getpid());
  std::remove(file.c_str());
  const auto tells = [&](const std::string& key) {
    return mentions(run({"why", "--journal", file, "hall", key}).out, " joined ");
  };
  node a({.name = "a", .more = {"--journal", file}});
  REQUIRE(eventually([&] { // `ready` does not wait for the thread that takes the lock
    const rollcall::descriptor opened{::open(file.c_str(), O_RDONLY | O_CLOEXEC)};
    struct flock held {};
    return ::fcntl(opened.get(), F_GETLK, &held) == 0 && held.l_type == F_WRLCK;
  }));
  node b({.name = "b", .more = {"--journal", file}});
  CHECK(eventually([&] { return mentions(b.log(), "warning journal_in_use"); }));
  CHECK_FALSE(mentions(a.log(), "journal_in_use"));
  b.track("bob", "hall", "bob");
  a.track("ada", "hall", "ada");
  REQUIRE(eventually([&] { return tells("ada"); }));
  CHECK_FALSE(tells("bob"));
  // As a restarted node does, while its former process still ends.
  a.kill();
  CHECK(eventually([&] { return tells("bob"); }));
  std::remove(file.c_str());
}
