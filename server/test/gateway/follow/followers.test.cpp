#include "gateway/follow/followers.hpp"

#include "test/support/catch.hpp"

#include <algorithm>
#include <array>
#include <cstdint>
#include <deque>
#include <random>
#include <set>
#include <string>
#include <utility>
#include <vector>

using namespace rollcall;
using namespace rollcall::gateway;
using namespace std::chrono_literals;

namespace {

presence followed(const std::string& key, std::uint64_t clock, std::uint64_t actor = 1) {
  presence x;
  x.topic = "room";
  x.key = key;
  x.who.replica.name = "a";
  x.who.actor = actor;
  x.ref.clock = clock;
  return x;
}

event_text joins_of(const std::string& key, std::size_t count = 1) {
  return change_events({{"room", std::vector<join>(count, {followed(key, 1)}), {}}}, {});
}

event_text state_of(const std::string& key, std::size_t count = 1) {
  return state_events(std::vector<presence>(count, followed(key, 1)), {});
}

/// Returns the first string in `text` under that name.
std::string field_of(const std::string& text, const std::string& name) {
  const auto at = text.find('"' + name + "\":\"");
  if (at == std::string::npos) return {};
  const auto begin = at + name.size() + 4;
  return text.substr(begin, text.find('"', begin) - begin);
}

/// Returns each event as its name and its key, error or reason: "join ada", "reset start".
std::vector<std::string> summarize(const std::string& text) {
  std::vector<std::string> events;
  for (std::size_t at = 0; at < text.size();) {
    const auto end = text.find("\n\n", at);
    REQUIRE(end != std::string::npos);
    const auto event = text.substr(at, end - at);
    at = end + 2;
    if (!event.starts_with("event: ") || event.starts_with("event: keepalive")) continue;
    auto detail = field_of(event, "key") + field_of(event, "error");
    if (detail.empty()) detail = field_of(event, "reason");
    events.push_back(field_of(event, "event") + (detail.empty() ? "" : " " + detail));
  }
  return events;
}

using event_names = std::vector<std::string>;

struct test_reader final : stream_port {
  std::size_t subscribe(const followed_topics&) override {
    REQUIRE(!std::exchange(subscribed, true));
    ++subscriptions;
    return shards;
  }
  void unsubscribe() override { REQUIRE(std::exchange(subscribed, false)); }
  void write(std::string text, bool last) override {
    REQUIRE((unread.empty() && !ended && !text.empty()));
    unread = std::move(text);
    ended = last;
  }
  void cut() override { was_cut = true; }

  followers::id id = 0;
  std::size_t shards = 1, subscriptions = 0;
  std::string unread;
  bool subscribed = false, ended = false, was_cut = false;
};

struct follow_fixture {
  explicit follow_fixture(const follow_limits& limits = {}) : all(limits, count) {}

  test_reader& open(follow_request request = {}, std::size_t shards = 1) {
    auto& x = readers.emplace_back();
    x.shards = shards;
    REQUIRE(!all.check_room(request));
    x.id = all.open(std::move(request), x, now, 1000s);
    CHECK(read_once(x) == retry_field);
    return x;
  }
  test_reader& open_synced(follow_request request = {}) {
    auto& x = open(std::move(request));
    all.on_state(x.id, 0, {}, now);
    CHECK(read(x) == event_names{"reset start", "synced"});
    return x;
  }
  std::string read_once(test_reader& x) {
    auto text = std::exchange(x.unread, {});
    if (x.ended)
      all.on_closed(x.id, now);
    else
      all.on_written(x.id, now);
    return text;
  }
  event_names read(test_reader& x) {
    std::string text;
    while (!x.unread.empty()) text += read_once(x);
    return summarize(text);
  }
  void wait(std::chrono::seconds time) {
    for (; time > 0s; --time) {
      now += 1s;
      all.tick(now, 1000s + std::chrono::floor<event_time>(now.time_since_epoch()));
    }
  }

  counters count;
  instant now{};
  std::deque<test_reader> readers;
  followers all;
};

unsigned follow_status(const std::string& query, const grant& rights = grant::all()) {
  const auto x = read_follow_request(*parse_url("/api/changes?" + query), rights, "");
  return x ? 200 : x.error().status;
}

} // namespace

TEST_CASE("follow: a leave has its time, its topic, its reason and the flag last", "[gateway]") {
  const auto text =
      change_events({{"room", {}, {{followed("a\n\nb", 7), leave_reason::node_down, true}}}}, 5s);
  CHECK(text.parts
        == event_names{
            "event: leave\n"
            R"(data: {"event":"leave","time":5000,"topic":"room","key":"a\n\nb","meta":{},"ref":")"
            + to_string(ref{{}, 7})
            + R"(","replica":"a","pid":"a#1","reason":"node_down","last":true})"
              "\n\n"});
}

TEST_CASE("follow: an update is one event, and a key that moves joins before it leaves",
          "[gateway]") {
  auto updated = followed("ada", 9);
  updated.prev_ref = ref{{}, 8}; // an update that this node has never seen
  const auto text = change_events({{"room",
                                    {{updated}, {followed("bob", 4, 3)}},
                                    {{followed("ada", 1), leave_reason::updated, false},
                                     {followed("bob", 2, 2), leave_reason::moved, false}}}},
                                  {});
  CHECK(summarize(text.parts.at(0)) == event_names{"update ada", "join bob", "leave bob"});
  CHECK(field_of(text.parts[0], "prev_ref") == to_string(ref{{}, 1}));
}

TEST_CASE("follow: a large state is divided between events", "[gateway]") {
  const auto text = state_of("ada", 1000);
  CHECK(text.parts.size() > 3);
  std::size_t events = 0, bytes = 0;
  for (const auto& part : text.parts) {
    CHECK(part.size() < event_part_bytes + 200);
    events += summarize(part).size();
    bytes += part.size();
  }
  CHECK(events == 1000);
  CHECK(bytes == text.bytes);
}

TEST_CASE("follow: a request names one topic or prefix, all of which its token may read",
          "[gateway]") {
  for (const char* query :
       {"", "topics=a", "topic=", "topic=a&topic=b", "topic=a&prefix=b", "prefix=a*"})
    CHECK(follow_status(query) == 400);
  CHECK(follow_status("prefix=" + std::string(1025, 'x')) == 400);
  CHECK(follow_status("topic=" + std::string(1024, 'x')) == 200);
  CHECK(follow_status("prefix=") == 200);
  grant rights;
  rights.topics = {{"room:*", right::read | right::track},
                   {"lobby", right::read | right::track},
                   {"*", right::track | right::broadcast}};
  for (const char* query : {"topic=room:1", "topic=lobby", "prefix=room:", "prefix=room:a"})
    CHECK(follow_status(query, rights) == 200);
  for (const char* query : {"topic=other", "prefix=lobby", "prefix=room", "prefix="})
    CHECK(follow_status(query, rights) == 403);
}

TEST_CASE("follow: changes wait for the states of all shards", "[gateway]") {
  follow_fixture f;
  auto& x = f.open({}, 2);
  f.all.on_state(x.id, 1, state_of("ada"), f.now);
  f.all.on_changes(x.id, joins_of("bob"), f.now);
  CHECK(f.read(x) == event_names{"reset start", "present ada"});
  f.all.on_state(x.id, 0, state_of("eve"), f.now);
  CHECK(x.unread.ends_with(synced_event(2, {})));
  CHECK(f.read(x) == event_names{"present eve", "synced", "join bob"});
}

TEST_CASE("follow: a removal ends the user's streams of that topic", "[gateway]") {
  follow_fixture f;
  const auto ends = [&f](follow_request request) {
    auto& x = f.open_synced(std::move(request));
    f.all.remove("room:1", "ada", f.now);
    return x.ended && x.unread.ends_with("\nid: removed\n\n");
  };
  CHECK(ends({{"room:1"}, "ada"}));
  CHECK_FALSE(ends({{"room:"}, "ada"}));
  CHECK_FALSE(ends({{"room:1"}, "bob"}));
  ends({.topics = {"room:1"}, .subject = "ada", .backend = true});
  CHECK_FALSE(f.readers.back().ended);
}

TEST_CASE("follow: a prefix loses the topics of removals, up to a limit", "[gateway]") {
  follow_fixture f;
  auto& x = f.open_synced({{"ro", true}, "ada"});
  for (const auto* topic : {"room", "room", "hall"}) f.all.remove(topic, "ada", f.now);
  CHECK(x.subscriptions == 2);
  f.all.on_state(x.id, 0, state_events({followed("bob", 1)}, {}, {"room"}), f.now);
  CHECK(x.unread.contains("\nid: removed.cm9vbQ\n\n"));
  CHECK(f.read(x) == event_names{"reset removed", "synced"});

  followed_topics next{"ro", true};
  CHECK(next.resume("removed.cm9vbQ.?."));
  CHECK_FALSE(next.includes("room"));
  CHECK(next.includes("roof"));

  for (int i = 0; i < 40; ++i)
    f.all.remove("ro" + std::string(100, 'o') + std::to_string(i), "ada", f.now);
  CHECK(f.read(x) == event_names{"end disconnected"});
}

TEST_CASE("follow: a slow reader gets the state again when it reads on", "[gateway]") {
  follow_fixture f{{.max_change_bytes = 1000}};
  auto& x = f.open_synced();
  for (int i = 0; i < 20; ++i) f.all.on_changes(x.id, joins_of("ada"), f.now);
  f.wait(3s);
  CHECK(!x.subscribed);
  CHECK(f.count.stream_resets == 1);
  CHECK(f.read(x) == event_names{"join ada"});
  REQUIRE(x.subscribed);
  f.all.on_state(x.id, 0, state_of("bob"), f.now);
  CHECK(f.read(x) == event_names{"reset behind", "present bob", "synced"});
}

TEST_CASE("follow: a repeated state of a shard, or a gap, starts the stream over", "[gateway]") {
  follow_fixture f;
  auto& x = f.open_synced();
  f.all.on_state(x.id, 0, state_of("ada"), f.now);
  CHECK(x.subscriptions == 2);
  f.all.on_gap(x.id, f.now);
  CHECK(x.subscriptions == 3);
  CHECK(x.unread.empty());
}

TEST_CASE("follow: changes during a large state do not make the reader start over", "[gateway]") {
  follow_fixture f{{.max_change_bytes = 1000}};
  auto& x = f.open();
  f.all.on_state(x.id, 0, state_of("ada", 1000), f.now);
  for (int i = 0; i < 500; ++i) f.all.on_changes(x.id, joins_of("bob"), f.now);
  CHECK(f.read(x).size() == 1502);
  f.all.on_changes(x.id, joins_of("bob", 1000), f.now); // one diff may exceed the limit
  CHECK(f.read(x).size() == 1000);
  CHECK(f.count.stream_resets == 0);
  for (int i = 0; i < 20; ++i) f.all.on_changes(x.id, joins_of("bob"), f.now);
  CHECK(f.count.stream_resets == 1);
}

TEST_CASE("follow: when all backlogs together are too large, the largest one goes", "[gateway]") {
  follow_fixture f{{.max_total_bytes = 10 * joins_of("ada").bytes}};
  auto &slow = f.open_synced(), &other = f.open_synced();
  for (int i = 0; i < 9; ++i) f.all.on_changes(slow.id, joins_of("ada"), f.now);
  for (int i = 0; i < 4; ++i) f.all.on_changes(other.id, joins_of("ada"), f.now);
  CHECK(!slow.subscribed);
  CHECK(f.read(other).size() == 4);
}

TEST_CASE("follow: states are copied in turns, and a slow reader cannot keep others waiting",
          "[gateway]") {
  follow_fixture f{{.max_total_bytes = 1000, .max_loading = 1}};
  auto &slow = f.open(), &next = f.open();
  CHECK((slow.subscribed && !next.subscribed));
  f.all.on_state(slow.id, 0, state_of("ada", 2000), f.now);
  f.wait(29s);
  f.read_once(slow);
  f.read(next);
  CHECK(!next.subscribed);
  f.wait(2s);
  CHECK(next.subscribed);
  CHECK(f.read(slow).back() == "end too_slow");
}

TEST_CASE("follow: an idle stream gets keepalives, and a reader that is stuck is cut",
          "[gateway]") {
  follow_fixture f;
  auto& x = f.open_synced();
  f.wait(14s);
  CHECK(x.unread.empty());
  f.wait(1s);
  CHECK(x.unread == keepalive_event(1015s));
  f.wait(30s);
  CHECK(!x.was_cut);
  f.wait(1s);
  CHECK((x.was_cut && !x.subscribed && f.all.empty()));
  CHECK(f.count.closed_slow == 1);
}

TEST_CASE("follow: keepalives and tokens keep real time during a freeze", "[gateway]") {
  follow_fixture f;
  auto& lasting = f.open_synced();
  f.open_synced({.topics = {}, .expires = 1005s});
  f.all.tick(f.now, 1015s);
  CHECK(lasting.unread == keepalive_event(1015s));
  CHECK(f.count.closed_expired == 1);
}

TEST_CASE("follow: a wall clock that is set back does not prolong a token", "[gateway]") {
  follow_fixture f;
  auto& reader = f.open_synced({.topics = {}, .expires = 1005s});
  f.all.tick(f.now + 4s, 500s);
  CHECK(reader.subscribed);
  SECTION("the process runs") { f.all.tick(f.now + 5s, 501s); }
  SECTION("it is frozen") { f.all.tick(f.now + 4s, 501s, 1s); }
  CHECK(f.read(reader) == event_names{"end unauthorized"});
}

TEST_CASE("follow: nothing is sent after the token has expired", "[gateway]") {
  follow_fixture f;
  auto& busy = f.open_synced({.topics = {}, .expires = 1005s});
  auto& idle = f.open_synced({.topics = {}, .expires = 1005s});
  auto& lasting = f.open_synced({.topics = {}, .expires = 999'999'999'999s});
  f.all.on_changes(busy.id, joins_of("ada"), f.now);
  f.all.on_changes(busy.id, joins_of("bob"), f.now);
  f.now += 5s;
  CHECK(f.read(busy) == event_names{"join ada", "end unauthorized"});
  f.wait(1s);
  CHECK(f.read(idle) == event_names{"end unauthorized"});
  CHECK(lasting.subscribed);
  CHECK(f.count.closed_expired == 2);
  CHECK(f.count.streams == 1);
}

TEST_CASE("follow: a stream says why it ends", "[gateway]") {
  follow_fixture f;
  auto& ada = f.open_synced({.topics = {}, .subject = "ada"});
  auto& bob = f.open_synced({.topics = {}, .subject = "bob"});
  auto &refused = f.open(), &unanswered = f.open();
  f.all.disconnect("ada", f.now);
  CHECK(f.read(ada) == event_names{"end disconnected"});
  f.all.on_refused(refused.id, errc::limit_reached, f.now);
  CHECK(f.read(refused) == event_names{"end limit_reached"});
  for (int i = 0; i < 7; ++i) {
    f.read(bob);
    CHECK(f.read(unanswered).empty());
    f.wait(10s);
  }
  CHECK(f.read(unanswered) == event_names{"end unavailable"});
  f.all.stop(f.now);
  CHECK(f.read(bob) == event_names{"end shutting_down"});
  CHECK(f.all.empty());
}

TEST_CASE("follow: the number of streams is limited for each user and for the gateway",
          "[gateway]") {
  follow_fixture f{{.max_streams = 3, .max_streams_per_user = 1}};
  const auto status = [&](const follow_request& x) {
    return f.all.check_room(x).value_or(http_reply{}).status;
  };
  f.open({{}, "ada", "here"});
  auto& anonymous = f.open({{}, {}, "here"});
  CHECK(status({{}, "ada", "there"}) == 429);
  CHECK(status({{}, {}, "here"}) == 429);
  f.open({{}, {}, "there"});
  CHECK(status({{}, "bob", "here"}) == 503);
  f.all.on_closed(anonymous.id, f.now);
  CHECK(status({{}, {}, "here"}) == 200);
  CHECK(f.count.refused_requests == 3);
}

TEST_CASE("follow: one user who reads nothing keeps no other user waiting", "[gateway]") {
  follow_fixture f{{.max_total_bytes = 1'000'000}};
  for (int i = 0; i < 100; ++i)
    f.all.on_state(f.open({{}, "eve"}).id, 0, state_of("ada", 1000), f.now);
  f.open_synced({{}, "bob"});
  CHECK(!f.all.is_congested(f.now));
  CHECK(f.all.is_congested(f.now + 11s));
}

TEST_CASE("follow: the backend has places, turns and memory that users cannot take", "[gateway]") {
  follow_fixture f{{.max_streams = 20, .max_total_bytes = 10'000}};
  auto& slow = f.open_synced();
  for (int i = 1; i < 20; ++i)
    f.all.on_state(f.open({{}, std::to_string(i)}).id, 0, state_of("ada", 1000), f.now);
  REQUIRE(f.all.check_room({{}, "bob"}));
  auto& backend = f.open_synced({.topics = {}, .backend = true});
  for (int i = 0; i < 60; ++i) f.all.on_changes(backend.id, joins_of("ada"), f.now);
  for (int i = 0; i < 200; ++i) f.all.on_changes(slow.id, joins_of("ada"), f.now);
  CHECK(!slow.subscribed);
  CHECK(f.read(backend).size() == 60);
}

// Two shards report to three readers through queues, and everybody runs at a random pace.
TEST_CASE("follow: under any schedule, each reader ends up with the tracker's keys", "[gateway]") {
  struct report {
    bool is_state;
    event_text events;
  };
  struct view {
    test_reader* reader;
    std::size_t subscription = 0;
    std::array<std::deque<report>, 2> on_the_way{};
    std::set<std::string> keys{};
    bool synced = false;
  };
  std::uint64_t resets = 0;
  for (unsigned seed = 1; seed <= 40; ++seed) {
    CAPTURE(seed);
    std::mt19937 random{seed};
    follow_fixture f{{.max_change_bytes = 600, .max_total_bytes = 1500, .max_loading = 2}};
    std::array<std::set<std::string>, 2> shards;
    std::vector<view> views;
    views.reserve(3);
    for (int i = 0; i < 3; ++i) views.push_back({&f.open({}, 2)});
    const auto report_state = [&](view& x, std::size_t shard) {
      std::vector<presence> all;
      for (const auto& key : shards[shard]) all.push_back({followed(key, 1)});
      x.on_the_way[shard].push_back({true, state_events(all, {})});
    };
    const auto notice_subscriptions = [&] {
      for (auto& x : views) {
        const bool fresh =
            std::exchange(x.subscription, x.reader->subscriptions) != x.reader->subscriptions;
        if (fresh || !x.reader->subscribed) x.on_the_way = {};
        if (fresh && x.reader->subscribed)
          for (const std::size_t shard : {0U, 1U}) report_state(x, shard);
      }
    };
    const auto change = [&](std::size_t shard) {
      const auto key = std::to_string(shard * 10 + random() % 6);
      topic_diff one{"room", {}, {}};
      if (shards[shard].erase(key) != 0) {
        one.leaves.push_back({followed(key, 1)});
      } else {
        shards[shard].insert(key);
        one.joins.push_back({followed(key, 1)});
      }
      for (auto& x : views) x.on_the_way[shard].push_back({false, change_events({one}, {})});
    };
    const auto deliver = [&](view& x, std::uint32_t shard) {
      auto& queue = x.on_the_way[shard];
      if (queue.empty()) return;
      if (queue.front().is_state)
        f.all.on_state(x.reader->id, shard, queue.front().events, f.now);
      else
        f.all.on_changes(x.reader->id, queue.front().events, f.now);
      queue.pop_front();
    };
    const auto read = [&](view& x) {
      if (x.reader->unread.empty()) return;
      for (const auto& event : summarize(f.read_once(*x.reader))) {
        const auto key = event.substr(event.find(' ') + 1);
        if (event.starts_with("reset")) {
          x.keys.clear();
          x.synced = false;
        } else if (event == "synced") {
          x.synced = true;
        } else {
          REQUIRE(x.synced != event.starts_with("present"));
          REQUIRE(
              (event.starts_with("leave") ? x.keys.erase(key) == 1 : x.keys.insert(key).second));
        }
      }
    };
    for (int step = 0; step < 1500; ++step) {
      notice_subscriptions();
      auto& x = views[random() % 3];
      const auto shard = static_cast<std::uint32_t>(random() % 2);
      const bool calm = step >= 800;
      const auto dice = random() % 200;
      if (dice < 130)
        deliver(x, shard);
      else if (calm || dice < 140 + seed % 20)
        read(x);
      else if (dice < 199)
        change(shard);
      else
        report_state(x, shard); // the shard has restarted
    }
    shards[0].merge(shards[1]);
    for (const auto& x : views) CHECK((x.synced && x.keys == shards[0]));
    resets += f.count.stream_resets;
  }
  CHECK(resets > 40);
}

TEST_CASE("follow: a presence that leaves and joins with one ref makes no event") {
  auto bob = followed("bob", 3);
  bob.prev_ref = followed("bob", 2).ref;
  const topic_diff restart{"room",
                           {{followed("ada", 1)}, {bob}},
                           {{followed("ada", 1), leave_reason::moved}, {followed("cy", 4)}}};
  CHECK(summarize(change_events({restart}, {}).parts.at(0)) == event_names{"join bob", "leave cy"});
}

TEST_CASE_METHOD(follow_fixture, "followers: a burst of bans costs a stream two subscriptions") {
  auto& rooms = open_synced({.topics = {"room:", true}, .subject = "eve"});
  auto& other = open_synced({.topics = {"hall"}, .subject = "eve"});
  const auto end = [](const followed_topics&) { return std::optional<millis>{1h}; };
  for (int i = 0; i < 1000; ++i) all.ban("room:" + std::to_string(i), "eve", end, now);
  CHECK_FALSE(rooms.subscribed); // It gets nothing more from those topics.
  now += 1s;
  all.tick(now, 1001s);
  CHECK((rooms.subscriptions == 3 && other.subscriptions == 1));
  all.on_state(rooms.id, 0, {}, now);
  CHECK(read(rooms) == event_names{"reset banned", "synced"});
  all.ban("hall", "eve", end, now);
  CHECK(read(other) == event_names{"end banned"});
  CHECK(rooms.subscribed);
}
