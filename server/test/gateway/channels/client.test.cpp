#include "gateway/channels/client.hpp"

#include "test/support/catch.hpp"

#include <chrono>

using namespace rollcall::gateway;
using namespace std::chrono_literals;

namespace {

template <class T>
std::vector<T> only(const actions& all) {
  std::vector<T> out;
  for (const auto& x : all)
    if (const auto* one = std::get_if<T>(&x)) out.push_back(*one);
  return out;
}

std::string texts(const actions& all) {
  std::string out;
  for (const auto& x : only<send_text>(all)) out += x.text + "\n";
  return out;
}

struct fixture {
  client_limits limits;
  instant now = instant{} + 1h;
  grant rights = grant::all();
  client c{limits, rights, [] { return std::string{"random"}; }};

  actions say(const std::string& text) { return c.receive(text, now); }
  channel_id join(const std::string& topic, const std::string& payload = R"({"key":"ada"})") {
    const auto out = say(R"(["1","1",")" + topic + R"(","phx_join",)" + payload + "]");
    const auto tracks = only<start_tracking>(out);
    REQUIRE(tracks.size() == 1);
    return tracks[0].channel;
  }
};

} // namespace

TEST_CASE_METHOD(
    fixture, "client: a join is answered after the tracker has answered, then the state follows",
    "[gateway]") {
  const auto out = say(R"(["1","2","t","phx_join",{"key":"ada","meta":{"n":1}}])");
  REQUIRE(out.size() == 1);
  const auto& track = std::get<start_tracking>(out[0]);
  CHECK(track.topic == "t");
  CHECK(track.key == "ada");
  CHECK(track.meta.to_json() == R"({"n":1})");
  const auto then = c.tracked(track.channel, {"r-1", {}}, now);
  REQUIRE(then.size() == 2);
  CHECK(std::get<send_text>(then[0]).text
        == R"(["1","2","t","phx_reply",{"status":"ok","response":{"key":"ada","ref":"r-1"}}])");
  CHECK(std::get<start_listening>(then[1]).join_ref == "\"1\"");
}

TEST_CASE_METHOD(fixture, "client: a join that the tracker refuses leaves no channel",
                 "[gateway]") {
  const auto id = join("t");
  const auto out = c.tracked(id, {{}, "limit_reached"}, now);
  CHECK(texts(out).find(R"("status":"error","response":{"reason":"limit_reached"})")
        != std::string::npos);
  CHECK(only<start_listening>(out).empty());
  CHECK(c.channels() == 0);
}

TEST_CASE_METHOD(fixture, "client: a second join untracks and closes the first", "[gateway]") {
  c.tracked(join("t"), {"r", {}}, now);
  const auto out = say(R"(["2","2","t","phx_join",{"key":"eve"}])");
  REQUIRE(out.size() == 4);
  CHECK(std::holds_alternative<stop_listening>(out[0]));
  CHECK(std::get<stop_tracking>(out[1]).key == "ada");
  CHECK(std::get<send_text>(out[2]).text == R"(["1","1","t","phx_close",{}])");
  CHECK(std::get<start_tracking>(out[3]).key == "eve");
}

TEST_CASE_METHOD(fixture, "client: a leave that overtakes the answer of the tracker untracks",
                 "[gateway]") {
  const auto id = join("t");
  const auto out = say(R"(["1","3","t","phx_leave",{}])");
  CHECK(only<stop_tracking>(out).size() == 1);
  CHECK(only<stop_listening>(out).empty());
  CHECK(c.tracked(id, {"r", {}}, now).empty());
}

TEST_CASE_METHOD(fixture, "client: messages of an earlier join are ignored", "[gateway]") {
  c.tracked(join("t"), {"r", {}}, now);
  CHECK(say(R"(["0","3","t","update",{}])").empty());
  CHECK(say(R"(["0","3","t","phx_leave",{}])").empty());
  CHECK(only<update_meta>(say(R"([null,"3","t","update",{}])")).size() == 1);
}

TEST_CASE_METHOD(fixture,
                 "client: the answer to an update of a channel that was replaced is dropped",
                 "[gateway]") {
  const auto id = join("t");
  c.tracked(id, {"r", {}}, now);
  CHECK(texts(c.updated(id, "t", "\"9\"", {"r2", {}}))
        == "[\"1\",\"9\",\"t\",\"phx_reply\",{\"status\":\"ok\",\"response\":{\"ref\":\"r2\"}}]\n");
  join("t");
  CHECK(c.updated(id, "t", "\"9\"", {"r2", {}}).empty());
}

TEST_CASE("client: a token limits the keys and topics of joins", "[gateway]") {
  client_limits limits;
  grant g;
  g.subject = "ada";
  g.topics = {{"room:*", 7}, {"news", 1}, {"drop", 2}};
  client c{limits, g, [] { return std::string{"random"}; }};
  const instant now = instant{} + 1h;
  const auto say = [&](const std::string& topic, const std::string& payload) {
    return c.receive("[\"1\",\"1\",\"" + topic + "\",\"phx_join\"," + payload + "]", now);
  };
  CHECK(only<start_tracking>(say("room:1", "{}")).at(0).key == "ada");
  CHECK(only<start_tracking>(say("room:2", R"({"key":"ada"})")).size() == 1);
  for (const auto& [topic, payload] :
       std::vector<std::pair<std::string, std::string>>{{"room:3", R"({"key":"eve"})"},
                                                        {"news", "{}"},
                                                        {"rooms", "{}"},
                                                        {"drop", R"({"track":false})"}}) {
    INFO(topic);
    const auto out = say(topic, payload);
    CHECK(texts(out).find("unauthorized") != std::string::npos);
    CHECK(only<start_tracking>(out).empty());
    CHECK(only<start_listening>(out).empty());
  }
  CHECK(only<start_listening>(say("news", R"({"track":false})")).size() == 1);
  // It may be tracked, but may not listen.
  const auto blind = only<start_tracking>(say("drop", "{}"));
  REQUIRE(blind.size() == 1);
  CHECK(only<start_listening>(c.tracked(blind[0].channel, {"r", {}}, now)).empty());
}

TEST_CASE("client: joins beyond their rate are refused until time has passed", "[gateway]") {
  client_limits limits;
  limits.join_rate = 2;
  client c{limits, grant::all(), [] { return std::string{"random"}; }};
  instant now = instant{} + 1h;
  const auto join = [&] {
    return only<start_tracking>(c.receive(R"(["1","1","t","phx_join",{}])", now)).size();
  };
  CHECK(join() == 1);
  CHECK(join() == 1);
  CHECK(join() == 0);
  now += 500ms;
  CHECK(join() == 1);
  CHECK(join() == 0);
}

TEST_CASE_METHOD(fixture, "client: one channel cannot use up the event rate of another", "[gateway]") {
  c.tracked(join("cursors"), {"r", {}}, now);
  c.tracked(join("chat"), {"r", {}}, now);
  for (int i = 0; i < 50; ++i) CHECK(only<broadcast>(say(R"(["1","2","cursors","at",{}])")).size() == 1);
  CHECK(texts(say(R"(["1","2","cursors","at",{}])")).find("--update-rate") != std::string::npos);
  CHECK(only<broadcast>(say(R"(["1","2","chat","line",{}])")).size() == 1);
}

TEST_CASE("client: the right to read, granted by a later token, reaches an open channel", "[gateway]") {
  const client_limits limits;
  client_setup setup;
  setup.check = [](const std::string&) -> admission { return grant::all(); };
  grant blind;
  blind.topics = {{"t", right::track | right::broadcast}};
  client c{limits, blind, [] { return std::string{"random"}; }, setup};
  const instant now = instant{} + 1h;
  const auto id = only<start_tracking>(c.receive(R"(["1","1","t","phx_join",{}])", now)).at(0).channel;
  CHECK(only<start_listening>(c.tracked(id, {"r", {}}, now)).empty());
  const auto out = c.receive(R"(["1","2","t","access_token",{"access_token":"x"}])", now);
  CHECK(only<start_listening>(out).size() == 1);
}

TEST_CASE("client: no more channels than allowed", "[gateway]") {
  client_limits limits;
  limits.max_channels = 2;
  client c{limits, grant::all(), [] { return std::string{"random"}; }};
  const instant now = instant{} + 1h;
  const auto join = [&](const std::string& topic) {
    return c.receive("[\"1\",\"1\",\"" + topic + "\",\"phx_join\",{}]", now);
  };
  join("a");
  join("b");
  CHECK(texts(join("c")).find("limit_reached") != std::string::npos);
  CHECK(only<start_tracking>(join("a")).size() == 1); // in place of the first
  CHECK(c.channels() == 2);
}

TEST_CASE_METHOD(fixture, "client: the end of the connection stops all listening", "[gateway]") {
  c.tracked(join("a"), {"r", {}}, now);
  join("b");
  const auto out = c.ended();
  REQUIRE(out.size() == 1);
  CHECK(std::get<stop_listening>(out[0]).topic == "a");
  CHECK(c.channels() == 0);
}

TEST_CASE_METHOD(fixture, "client: a bad frame is answered, and ends nothing", "[gateway]") {
  c.tracked(join("t"), {"r", {}}, now);
  const auto out = say(R"(["1","7","t",8,{}])");
  CHECK(only<refused>(out).size() == 1);
  CHECK(texts(out)
        == R"(["1","7","t","phx_reply",{"status":"error","response":{"reason":"bad_frame",)"
           R"("message":"topic and event must be strings"}}])"
           "\n");
  CHECK(texts(say("{")).starts_with(R"([null,null,"phoenix","phx_reply",{"status":"error")"));
  CHECK(c.channels() == 1);
}

TEST_CASE("client: what is not carried out is answered to the channel that sent it", "[gateway]") {
  CHECK(texts(client::reject(R"(["1","7","t","phx_join",{"key":"ada"}])", "too_large", "why"))
        == R"(["1","7","t","phx_reply",{"status":"error","response":{"reason":"too_large",)"
           R"("message":"why"}}])"
           "\n");
  const std::string push{"\0\1\2\1\3" "1" "42" "t" "say" "payload", 5 + 7 + 7};
  fixture x;
  CHECK(texts(x.c.receive_binary(push, x.now)).starts_with(R"(["1","42","t","phx_reply",{"status":"error")"));
  for (const auto* other : {"", "\3", "x"})
    CHECK(texts(x.c.receive_binary(other, x.now)).starts_with(R"([null,null,"phoenix","phx_reply",)"));
}

TEST_CASE("client: of updates beyond their rate the newest waits for its turn", "[gateway]") {
  client_limits limits;
  limits.update_rate = 10;
  client c{limits, grant::all(), [] { return std::string{"random"}; }};
  instant now = instant{} + 1h;
  for (const auto* topic : {"a", "b"}) {
    const auto out = c.receive(std::string{R"(["1","1",")"} + topic + R"(","phx_join",{}])", now);
    c.tracked(only<start_tracking>(out).at(0).channel, {"r", {}}, now);
  }
  const auto update = [&](const std::string& topic, int n) {
    const auto x = std::to_string(n);
    return c.receive("[\"1\",\"" + x + "\",\"" + topic + R"(","update",{"n":)" + x + "}]", now);
  };
  for (int n = 1; n <= 10; ++n) CHECK(only<update_meta>(update("a", n)).size() == 1);
  CHECK_FALSE(c.wake_time());
  CHECK(update("a", 11).empty());
  CHECK(update("b", 12).empty());
  CHECK(texts(update("a", 13))
        == R"(["1","11","a","phx_reply",{"status":"ok","response":{"replaced":true}}])" "\n");
  REQUIRE(c.wake_time());
  CHECK(c.wake(now).empty());
  CHECK(*c.wake_time() == now + 100ms);
  now += 100ms;
  const auto first = only<update_meta>(c.wake(now));
  REQUIRE(first.size() == 1);
  CHECK(first[0].meta.to_json() == R"({"n":13})");
  CHECK(first[0].ref == "\"13\"");
  // A channel that has ended does not stop the others.
  c.receive(R"(["1","9","b","phx_leave",{}])", now);
  now += 100ms;
  CHECK(c.wake(now).empty());
  CHECK_FALSE(c.wake_time());
}

TEST_CASE_METHOD(fixture, "client: messages that overtake the answer to the join wait for it",
                 "[gateway]") {
  const auto id = join("t");
  CHECK(say(R"(["1","2","t","update",{"n":1}])").empty());
  CHECK(say(R"(["1","3","t","hello",{"to":"all"}])").empty());
  const auto out = c.tracked(id, {"r", {}}, now);
  REQUIRE(out.size() == 5); // the answer, listening, update, hello and its answer
  CHECK(std::get<update_meta>(out[2]).ref == "\"2\"");
  CHECK(std::get<broadcast>(out[3]).tail == R"("t","hello",{"to":"all"}])");
  // If the join fails, they are answered as those of an unknown topic.
  const auto next = join("u");
  say(R"(["1","2","u","hello",{}])");
  CHECK(texts(c.tracked(next, {{}, "limit_reached"}, now)).find("unmatched topic")
        != std::string::npos);
}

TEST_CASE_METHOD(fixture, "client: an event of the application goes to the others by its name",
                 "[gateway]") {
  c.tracked(join("t"), {"r", {}}, now);
  const auto out = only<broadcast>(say(R"(["1","2","t","new_msg",{"body":"hi"}])"));
  REQUIRE(out.size() == 1);
  CHECK(out[0].tail == R"("t","new_msg",{"body":"hi"}])");
  CHECK_FALSE(out[0].to_sender);
  for (const auto* event : {"phx_reply", "presence_state"})
    CHECK(texts(say(std::string{R"(["1","2","t",")"} + event + R"(",{}])")).find("unknown_event")
          != std::string::npos);
}

TEST_CASE_METHOD(fixture, "client: a meta that cannot be stored is refused with the way out",
                 "[gateway]") {
  const auto answer = texts(say(R"(["1","1","t","phx_join",{"meta":{"id":9223372036854775808}}])"));
  CHECK(answer.find(R"("reason":"bad_meta","message":")") != std::string::npos);
  CHECK(answer.find("send it as a string") != std::string::npos);
}
