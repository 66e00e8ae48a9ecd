// Clients of @supabase/realtime-js.
#include "gateway/channels/client.hpp"
#include "test/support/catch.hpp"

#include <chrono>

using namespace rollcall::gateway;
using namespace std::chrono_literals;

namespace {

struct realtime_client {
  client_limits limits;
  instant now = instant{} + 1h;
  std::string checked;
  unsigned char permissions = 7;
  client_setup setup = [this] {
    client_setup x;
    x.check = [this](const std::string& token) -> admission {
      checked += token + " ";
      if (token == "bad") return "it is bad";
      grant rights;
      rights.subject = token;
      rights.topics = {{"realtime:room", permissions}};
      return rights;
    };
    return x;
  }();
  client c{limits, grant::all(), [] { return std::string{"random"}; }, setup};

  actions say(const std::string& event, const std::string& payload,
              const std::string& topic = "realtime:room") {
    return c.receive(R"(["1","2",")" + topic + R"(",")" + event + "\"," + payload + "]", now);
  }
};

template <class T>
const T* first(const actions& all) {
  for (const auto& x : all)
    if (const auto* one = std::get_if<T>(&x)) return one;
  return nullptr;
}

} // namespace

TEST_CASE_METHOD(realtime_client, "realtime: a client is tracked when it asks for it",
                 "[gateway]") {
  const auto joined = say("phx_join", R"({"config":{"presence":{"key":"ada"}}})");
  REQUIRE(joined.size() == 2);
  CHECK(std::get<send_text>(joined[0]).text.contains(R"({"postgres_changes":[]})"));
  CHECK(std::holds_alternative<start_listening>(joined[1]));
  const auto tracked = say("presence", R"({"type":"presence","event":"track","payload":{"n":1}})");
  REQUIRE(tracked.size() == 1);
  const auto& track = std::get<start_tracking>(tracked[0]);
  CHECK(track.key == "ada");
  CHECK(track.meta.to_json() == R"({"n":1})");
  // What comes before the answer waits for it.
  CHECK(say("presence", R"({"event":"track","payload":{"n":2}})").empty());
  const auto then = c.tracked(track.channel, {"r", {}}, now);
  REQUIRE(then.size() == 2);
  CHECK(std::get<update_meta>(then[1]).meta.to_json() == R"({"n":2})");
  CHECK(first<start_listening>(then) == nullptr);
  const auto end = say("presence", R"({"event":"untrack"})");
  REQUIRE(first<stop_tracking>(end) != nullptr);
  CHECK(first<stop_tracking>(end)->key == "ada");
  CHECK(first<stop_tracking>(say("presence", R"({"event":"untrack"})")) == nullptr);
  // A refused track ends nothing.
  const auto again = say("presence", R"({"event":"track","payload":{}})");
  CHECK(
      first<stop_listening>(c.tracked(first<start_tracking>(again)->channel, {{}, "draining"}, now))
      == nullptr);
  CHECK(first<start_tracking>(say("presence", R"({"event":"track","payload":{}})")) != nullptr);
}

TEST_CASE_METHOD(realtime_client, "realtime: tokens in a join and later renew the rights",
                 "[gateway]") {
  CHECK(first<refused>(say("phx_join", R"({"config":{},"access_token":"bad"})")) != nullptr);
  CHECK(first<renewed>(say("phx_join", R"({"config":{},"access_token":"ada"})")) != nullptr);
  CHECK(c.rights().subject == "ada");
  CHECK(first<refused>(say("phx_join", R"({"config":{}})", "realtime:other")) != nullptr);
  // The same token is not checked again.
  CHECK(first<refused>(say("access_token", R"({"access_token":"ada"})")) == nullptr);
  CHECK(checked == "bad ada ");
}

TEST_CASE_METHOD(realtime_client, "realtime: a guest who signs in is tracked under the new key",
                 "[gateway]") {
  say("phx_join", R"({"config":{}})");
  CHECK(first<refused>(say("access_token", R"({"access_token":"ada"})")) == nullptr);
  const auto out = say("presence", R"({"event":"track","payload":{}})");
  REQUIRE(first<start_tracking>(out) != nullptr);
  CHECK(first<start_tracking>(out)->key == "ada");
}

TEST_CASE_METHOD(realtime_client, "realtime: a guest's track is not retried under a user's key",
                 "[gateway]") {
  say("phx_join", R"({"config":{}})");
  const auto track = say("presence", R"({"event":"track"})");
  c.tracked(first<start_tracking>(track)->channel, {{}, "limit_reached"}, now);
  say("access_token", R"({"access_token":"ada"})");
  CHECK(c.channels() == 0);
  CHECK_FALSE(c.wake_time());
}

TEST_CASE_METHOD(realtime_client, "realtime: nothing of the former user stays", "[gateway]") {
  for (const std::string next : {R"("bob")", R"("bad")", "null"}) {
    INFO(next);
    say("phx_join", R"({"config":{},"access_token":"ada"})");
    const auto track = say("presence", R"({"event":"track","payload":{}})");
    c.tracked(first<start_tracking>(track)->channel, {"r", {}}, now);
    const auto out = say("access_token", R"({"access_token":)" + next + "}");
    REQUIRE(first<stop_tracking>(out) != nullptr);
    CHECK(first<stop_tracking>(out)->key == "ada");
    CHECK(first<stop_listening>(out) != nullptr);
    CHECK(c.channels() == 0);
    CHECK_FALSE(c.uses("ada"));
  }
}

TEST_CASE_METHOD(realtime_client,
                 "realtime: who wants changes of tables learns that there are none", "[gateway]") {
  const auto out =
      say("phx_join", R"({"config":{"postgres_changes":[{"event":"*","table":"x"}]}})");
  REQUIRE(out.size() == 3);
  CHECK(std::get<send_text>(out[0]).text.find(
            R"("postgres_changes":[{"event":"*","table":"x","id":1}])")
        != std::string::npos);
  CHECK(std::get<send_text>(out[2]).text.starts_with(R"([null,null,"realtime:room","system",)"));
}

TEST_CASE_METHOD(realtime_client, "realtime: a join without config is that of another client",
                 "[gateway]") {
  CHECK(first<start_tracking>(say("phx_join", R"({"key":"ada"})")) != nullptr);
}

TEST_CASE_METHOD(realtime_client,
                 "realtime: over the rate, only the newest token is checked, later", "[gateway]") {
  for (int i = 0; i < 100; ++i) say("phx_join", R"({"config":{}})");
  say("access_token", R"({"access_token":"eve"})");
  say("access_token", R"({"access_token":"ada"})");
  CHECK(checked.empty());
  c.wake(c.wake_time().value_or(now));
  CHECK(checked == "ada ");
  CHECK(c.rights().subject == "ada");
}

TEST_CASE_METHOD(realtime_client, "realtime: a token does not wait behind a track", "[gateway]") {
  say("phx_join", R"({"config":{"presence":{"key":"ada"}}})");
  say("presence", R"({"event":"track"})");
  say("access_token", R"({"access_token":"ada"})");
  CHECK(c.rights().subject == "ada");
}

TEST_CASE_METHOD(realtime_client, "realtime: of a flood of tracks, the last one is retried",
                 "[gateway]") {
  say("phx_join", R"({"config":{}})");
  int tracks = 0;
  for (int i = 0; i < 200; ++i) {
    const auto out = say("presence", R"({"event":"track"})");
    if (const auto* x = first<start_tracking>(out))
      c.tracked(x->channel, {std::to_string(++tracks), {}}, now);
    say("presence", R"({"event":"untrack"})");
  }
  CHECK(tracks == 100);
  CHECK_FALSE(c.wake_time());
  say("presence", R"({"event":"track","payload":{"n":1}})");
  say("presence", R"({"event":"track","payload":{"n":2}})");
  const auto retry = c.wake(c.wake_time().value_or(now));
  REQUIRE(retry.size() == 1);
  CHECK(std::get<start_tracking>(retry[0]).meta.to_json() == R"({"n":2})");
}

TEST_CASE_METHOD(realtime_client, "realtime: a retry needs the permission of the current token",
                 "[gateway]") {
  say("phx_join", R"({"config":{"presence":{"key":"ada"}}})");
  const auto track = say("presence", R"({"event":"track"})");
  c.tracked(first<start_tracking>(track)->channel, {{}, "limit_reached"}, now);
  permissions = 1;
  say("access_token", R"({"access_token":"ada"})");
  CHECK(c.channels() == 1);
  CHECK(c.wake(c.wake_time().value_or(now)).empty());
  CHECK_FALSE(c.wake_time());
}
