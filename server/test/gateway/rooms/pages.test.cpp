// A page of `presence_list`, and the messages that continue it.
#include "test/gateway/engine_rig.hpp"
#include "test/support/catch.hpp"

namespace rig {

namespace {

/// A room with the users 1 to 4, and one client that listens.
struct paged_room {
  explicit paged_room(std::size_t max_listed, gateway_options options = {})
      : a{'a', {}, with_limit(std::move(options), max_listed)} {
    a.state = {user(1), user(2), user(3), user(4)};
    reader.join("room");
  }
  static gateway_options with_limit(gateway_options options, std::size_t max_listed) {
    options.max_listed = max_listed;
    return options;
  }
  static presence user(std::uint64_t number, std::size_t bytes = 0) {
    presence x;
    x.key = "user" + std::to_string(number);
    x.meta = {{"text", std::string(bytes, 'x')}};
    x.ref.clock = number;
    return x;
  }
  void enters(std::uint64_t number, std::size_t bytes = 0) {
    a.logic->on_diff({{"room", {join{user(number, bytes), true}}, {}}});
    a.advance(1s);
  }
  void read_page() {
    reader.push("room", "presence_list");
    a.advance(1s);
  }
  /// Lets the reader fall behind, so that it misses the join of user 5.
  void stall() {
    reader.stalls = true;
    for (std::uint64_t i = 100; i < 1000 && a.logic->count.resyncs == 0; ++i) enters(i, 60'000);
    enters(5);
    reader.frames.clear();
  }
  bool last_has(std::string_view text) const {
    return !reader.frames.empty() && reader.frames.back().contains(text);
  }

  host a;
  browser reader{a};
};

} // namespace

TEST_CASE("pages: a large room keeps its list only once a page is read") {
  paged_room x{2};
  const auto first = x.a.last_subscription;
  x.reader.push("room", "presence_list");
  const auto second = x.a.last_subscription;
  REQUIRE(second != first);
  SECTION("later pages need no new state") {
    x.a.advance(1s);
    CHECK(x.last_has(R"("next":null,"count":4,"keys":4)"));
    x.enters(5);
    x.reader.push("room", "presence_list");
    CHECK(x.last_has(R"("next":null,"count":5,"keys":5)"));
    CHECK(x.a.last_subscription == second);
  }
  SECTION("a request whose channel ends gets an error") {
    x.reader.push("room", "phx_leave");
    x.a.settle();
    CHECK(x.last_has("unmatched topic"));
  }
  SECTION("the waiting requests have a limit") {
    for (int i = 0; i < 128; ++i) {
      x.a.time += 1s;
      x.reader.push("room", "presence_list");
    }
    CHECK(x.reader.count("too many pages") == 1);
  }
}

TEST_CASE("pages: a count has `more` whenever its client lacks changes") {
  paged_room x{2};
  x.read_page();
  x.enters(6);
  CHECK(x.last_has(R"("more":false)"));
  SECTION("the client was too slow") {
    x.stall();
    x.reader.read_all();
  }
  SECTION("the gateway was too slow, and gets a state of the same size") {
    x.a.state.push_back(paged_room::user(7));
    x.a.logic->topics->on_state("room", x.a.last_subscription, x.a.state);
  }
  x.a.advance(1s);
  CHECK(x.last_has(R"("more":true)"));
}

TEST_CASE(
    "pages: a slow client of a listed room gets its page after the diffs that it has missed") {
  paged_room x{1000};
  x.stall();
  x.read_page();
  CHECK(x.reader.frames.empty());
  x.reader.read_all();
  x.a.advance(1s);
  CHECK(x.reader.count("presence_diff") == 1);
  CHECK(x.last_has("phx_reply"));
}

TEST_CASE("pages: no page overtakes a count that waits for profiles") {
  std::vector<std::function<void(profiles)>> fetches;
  gateway_options options;
  options.fetch_timeout = 1h;
  options.fetch = [&](const auto&, auto done) { fetches.emplace_back(std::move(done)); };
  paged_room x{2, options};
  x.read_page();
  x.enters(5);
  REQUIRE(fetches.size() == 2);
  x.reader.frames.clear();
  fetches[0]({}); // of the page
  x.a.settle();
  CHECK(x.reader.frames.empty());
  fetches[1]({});
  x.a.settle();
  CHECK(x.reader.count("presence_count") == 1);
  CHECK(x.last_has(R"("next":null,"count":5)"));
}

} // namespace rig
