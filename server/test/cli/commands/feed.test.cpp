#include "cli/commands/feed.hpp"

#include "cli/commands/json_lines.hpp"
#include "rollcall/rollcall.hpp"
#include "test/support/catch.hpp"

#include <boost/json/parse.hpp>

#include <cstdio>
#include <future>
#include <memory>
#include <sstream>

TEST_CASE("a state that replaces missed diffs marks the final leave of a key as last") {
  using namespace rollcall;
  config cfg;
  caf::actor_system system{cfg};
  const scoped_tracker users{*start_tracker(system, {}, {.name = "users"})};
  const std::unique_ptr<std::FILE, void (*)(std::FILE*)> file{std::tmpfile(),
                                                              [](auto* x) { std::fclose(x); }};
  REQUIRE(file);
  const auto tab = [](const char* key, std::uint64_t number) {
    presence x;
    x.topic = "room";
    x.key = key;
    x.who.actor = x.ref.clock = number;
    return x;
  };
  {
    tool::line_output out{::fileno(file.get()), nullptr};
    const auto feed = std::make_shared<tool::feed>(out, *users, on_topic("room"));
    const auto callbacks = tool::feed::callbacks(feed);
    callbacks.state(0, {tab("ada", 1), tab("ada", 2), tab("bob", 3), tab("bob", 4)});
    const auto command = std::get<tool::command>(tool::parse_command(R"({"op":"subscribe"})", 1));
    REQUIRE(feed->answer(tool::arguments{command}, {}, std::chrono::seconds{1}));
    callbacks.state(0, {tab("bob", 4), tab("eve", 5), tab("eve", 6)});
  }
  REQUIRE(std::fseek(file.get(), 0, SEEK_SET) == 0);
  std::string text(4096, '\0');
  text.resize(std::fread(text.data(), 1, text.size(), file.get()));
  const auto event = boost::json::parse(text.substr(text.find('\n')));
  const auto marks = [&event](const char* list, const char* mark) {
    std::string all;
    for (const auto& x : event.at(list).as_array())
      all.append(x.at("key").as_string().c_str()).append(x.at(mark) == true ? "! " : " ");
    return all;
  };
  CHECK(marks("leaves", "last") == "ada ada! bob ");
  CHECK(marks("joins", "first") == "eve! eve ");
}

TEST_CASE("a feed that has fallen behind still reports the visit that a command has shown") {
  using namespace rollcall;
  config cfg;
  caf::actor_system system{cfg};
  const scoped_tracker users{*start_tracker(
      system, {}, {.name = "users", .pool_size = 1, .limits = {.subscriber_credit = 2}})};
  const std::unique_ptr<std::FILE, void (*)(std::FILE*)> file{std::tmpfile(),
                                                              [](auto* x) { std::fclose(x); }};
  REQUIRE(file);
  std::string wanted;
  {
    tool::line_output out{::fileno(file.get()), nullptr};
    const auto feed = std::make_shared<tool::feed>(out, *users, on_all());
    const auto direct = tool::feed::callbacks(feed);
    std::promise<void> resumed, caught_up;
    const auto stalled = [&direct, go = resumed.get_future().share()](auto shard, const diff& x) {
      go.wait();
      direct.diff(shard, x);
    };
    const auto noticed = [&](auto shard, const std::vector<presence>& all) {
      direct.state(shard, all);
      if (!all.empty()) caught_up.set_value();
    };
    const scoped_subscription feeding{*users->subscribe(on_all(), {noticed, stalled})};
    const auto command = std::get<tool::command>(tool::parse_command(R"({"op":"subscribe"})", 1));
    CHECK(feed->answer(tool::arguments{command}, feeding.get(), std::chrono::minutes{1}));

    const caf::scoped_actor self{system};
    const auto who = caf::actor_cast<caf::actor>(self);
    for (const auto* key : {"1", "2", "3", "4", "5"}) CHECK(users->track(who, "other", key));
    CHECK(users->track(who, "room", "visitor"));
    const auto read = [&] { return tool::live_read{*users, {feed.get()}, "room"}; };
    SECTION("nothing has shown it") {}
    SECTION("list") {
      CHECK(read().list().size() == 1);
      wanted = "+1-0 +0-1 ";
    }
    SECTION("get_by_key") {
      CHECK(read().list("visitor").size() == 1);
      wanted = "+1-0 +0-1 ";
    }
    SECTION("count") {
      CHECK(read().count() == 1);
      wanted = "+0-0 ";
    }
    SECTION("topics") {
      CHECK(read().topics().contains("room"));
      wanted = "+0-0 ";
    }
    CHECK(users->untrack(who, "room", "visitor"));
    resumed.set_value();
    REQUIRE(caught_up.get_future().wait_for(std::chrono::minutes{1}) == std::future_status::ready);
    feed->close();
    feeding.get().cancel();
  }
  REQUIRE(std::fseek(file.get(), 0, SEEK_SET) == 0);
  std::string text(65'536, '\0'), diffs;
  text.resize(std::fread(text.data(), 1, text.size(), file.get()));
  std::istringstream lines{text};
  for (std::string line; std::getline(lines, line);) {
    if (!line.contains(R"("topic":"room")")) continue;
    const auto event = boost::json::parse(line);
    diffs += "+" + std::to_string(event.at("joins").as_array().size()) + "-"
             + std::to_string(event.at("leaves").as_array().size()) + " ";
  }
  CHECK(diffs == wanted);
}
