// The application decides about joins and answers events.
#include "gateway/channels/client.hpp"
#include "test/support/catch.hpp"

#include <chrono>

using namespace rollcall::gateway;
using namespace std::chrono_literals;

namespace {

using kind = answer::outcome::kind;
constexpr auto all = right::read | right::track | right::broadcast;

struct application_client {
  client_limits limits;
  instant now = instant{} + 1h;
  grant rights;
  client c{limits, rights, [] { return std::string{"random"}; },
           client_setup{serializer::v2, {}, true, true}};

  actions say(const std::string& event, const std::string& payload = "{}",
              const std::string& topic = "t") {
    const auto ref = std::to_string(++last);
    return c.receive("[\"1\",\"" + ref + "\",\"" + topic + "\",\"" + event + "\"," + payload + "]",
                     now);
  }
  /// Returns the replies as "REF:ok " and "REF:REASON ".
  static std::string replies(const actions& done) {
    std::string out;
    for (const auto& x : done) {
      const auto* sent = std::get_if<send_text>(&x);
      if (sent == nullptr) continue;
      const auto read = decode_frame(sent->text);
      const auto& f = std::get<frame>(read);
      const auto response = f.parse_payload().at("response").as_object();
      const auto* why = response.if_contains("reason");
      out += f.ref.substr(1, f.ref.size() - 2) + ":"
             + (why != nullptr ? std::string{why->as_string()} : "ok") + " ";
    }
    return out;
  }
  void join() {
    const auto asked =
        std::get<ask_application>(say("phx_join", R"({"key":"ada","room":7})").at(0));
    CHECK(asked.number == 0);
    CHECK(asked.what.topic == "t");
    CHECK(asked.what.key == "ada");
    CHECK(asked.what.payload.view()["room"].as_int() == 7);
    // The reply has a `key` and a `ref` already.
    const auto out = c.answered(
        asked.channel, 0, {kind::ok, {{"key", "bob"}, {"lines", 3}, {"ref", 7}}, {}, {}, all}, now);
    REQUIRE(out.size() == 1);
    id = std::get<start_tracking>(out[0]).channel;
    const auto joined = c.tracked(id, {"r", {}}, now);
    CHECK(std::get<send_text>(joined.at(0)).text.contains(R"({"key":"ada","ref":"r","lines":3})"));
  }

  int last = 0;
  channel_id id = 0;
};

} // namespace

TEST_CASE_METHOD(application_client,
                 "application: it lets in whom the token does not, and answers in order",
                 "[gateway]") {
  join();
  std::vector<std::uint64_t> asked;
  asked.reserve(3);
  for (int i = 0; i < 3; ++i)
    asked.push_back(std::get<ask_application>(say("buy", R"({"n":1})").at(0)).number);
  CHECK(c.answered(id, asked[2], {kind::ok, {}, {}, {}}, now).empty());
  CHECK(c.answered(id, asked[1], {kind::refused, {}, "sold_out", {}}, now).empty());
  const auto out = c.answered(id, asked[0], {kind::passed, {}, {}, {}}, now);
  CHECK(std::get<broadcast>(out.at(0)).tail == R"("t","buy",{"n":1}])");
  CHECK(replies(out) == "2:ok 3:sold_out 4:ok ");
  CHECK(c.answered(id, asked[0], {kind::ok, {}, {}, {}}, now).empty()); // the first one counts
}

TEST_CASE_METHOD(application_client, "application: a refused join leaves no channel", "[gateway]") {
  auto ask = std::get<ask_application>(say("phx_join").at(0));
  CHECK(say("hello").empty()); // waits for the join
  auto out = c.answered(ask.channel, 0, {kind::refused, {}, "full", "try later"}, now);
  CHECK(replies(out) == "1:full 2:unmatched topic ");
  CHECK(c.channels() == 0);
  // `pass` leaves it to the token, which has no rights here.
  ask = std::get<ask_application>(say("phx_join").at(0));
  CHECK(replies(c.answered(ask.channel, 0, {kind::passed, {}, {}, {}}, now)) == "3:unauthorized ");
  ask = std::get<ask_application>(say("phx_join").at(0));
  CHECK(replies(c.answered(ask.channel, 0, {kind::ok, {}, {}, {}}, now)) == "4:unauthorized ");
  // Topics of the nodes are not given away.
  ask = std::get<ask_application>(say("phx_join", R"({"track":false})", "rollcall:x").at(0));
  CHECK(replies(c.answered(ask.channel, 0, {kind::ok, {}, {}, {}, all}, now)) == "5:unauthorized ");
}

TEST_CASE_METHOD(application_client, "application: more events than it can answer are refused",
                 "[gateway]") {
  join();
  std::string refused;
  for (int i = 0; i < 80; ++i, now += 20ms) refused += replies(say("buy"));
  CHECK(refused.starts_with("66:limit_reached "));
}

TEST_CASE_METHOD(application_client, "client: disconnecting closes all channels of the key",
                 "[gateway]") {
  join();
  CHECK(c.uses("ada"));
  CHECK_FALSE(c.uses("bob"));
  const auto out = c.close_channels();
  REQUIRE(out.size() == 3); // first it stops listening
  CHECK(std::get<stop_tracking>(out[1]).key == "ada");
  CHECK(std::get<send_text>(out[2]).text == R"(["1","1","t","phx_close",{}])");
  CHECK_FALSE(c.uses("ada"));
}
