// A channel and its parts, without a client.
#include "gateway/channels/client_channel.hpp"

#include "test/support/catch.hpp"

namespace rollcall::gateway {

namespace {

struct lone_channel {
  static std::string random_key() { return "random"; }
  static frame message(std::string_view event, std::string_view payload = "{}") {
    return std::get<frame>(decode_frame(encode_push("1", "2", "room", event, payload)));
  }
  void sign_in(const std::string& user) {
    auto rights = grant::all();
    rights.subject = user;
    shared.who = shared.who.with_grant(rights, random_key);
  }

  const client_limits bounds{.update_rate = 1};
  channel_context shared{bounds, grant::all(), random_key, {}};
  const channel_address address{7, "room", "1"};
  const topic_access access{shared.who, address.topic};
  const instant now = instant{} + std::chrono::hours{1};
  actions out;
};

} // namespace

TEST_CASE("client_identity: a guest keeps its key until it signs out") {
  auto guest = grant::all();
  guest.guest = true;
  const key_generator next_key = [count = 0]() mutable { return std::to_string(++count); };
  client_identity who{guest, {}, next_key};
  CHECK(who.with_grant(guest, next_key).guest_key() == "guest:1");
  CHECK(who.with_grant(grant::all(), next_key).guest_key().empty());
  who.sign_out();
  CHECK(who.lacks_token());
  CHECK_FALSE(topic_access{who, "room"}.allows(access_to::read));
  who = who.with_grant(guest, next_key);
  CHECK(who.guest_key() == "guest:2");
  CHECK_FALSE(who.lacks_token());
}

TEST_CASE_METHOD(lone_channel,
                 "update_turns: nothing overtakes, and an ended topic takes no turn") {
  update_turns turns{1};
  const auto find = [&](const std::string& topic) { return topic == "room" ? &address : nullptr; };
  CHECK(turns.try_pass(now));
  for (const auto* topic : {"ended", "room"}) turns.wait(topic);
  const auto due = turns.wake_time();
  CHECK(due == now + std::chrono::seconds{1});
  CHECK_FALSE(turns.try_pass(due));
  CHECK(turns.take_due(due, find) == &address);
  CHECK(turns.wake_time() == instant::max());
}

TEST_CASE_METHOD(lone_channel, "channel_presence: a key follows the token until it is tracked") {
  channel_presence x{shared, address, key_origin::random};
  x.reserve("random");
  sign_in("ada");
  CHECK(x.can_keep_key(access));
  x.adapt_key(access);
  CHECK_FALSE(x.is_anonymous());
  auto track = message("presence", R"({"event":"track","payload":{}})");
  REQUIRE(x.on_message(track, access, now, out));
  CHECK(std::get<start_tracking>(out.at(0)).key == "ada");
  x.on_answer({{}, "limit_reached", errc::limit_reached}, now);
  CHECK_FALSE(x.is_tracked());
  sign_in("bob");
  CHECK_FALSE(x.can_keep_key(access));
  CHECK_FALSE(x.retry(access, out));
}

TEST_CASE_METHOD(lone_channel, "channel_events: events and pages share one rate") {
  channel_events x{shared, address.id};
  x.enable_echo();
  auto event = message("wave");
  x.send(event, channel_dialect::phoenix, access, "ada", now, out);
  CHECK(std::get<broadcast>(out.at(0)).to_sender);
  out.clear();
  x.list(message("presence_list"), access, now, out);
  CHECK(std::get<refused>(out.at(0)).why == refused::what::rate);
}

TEST_CASE_METHOD(lone_channel, "client_channel: messages wait for the end of the join") {
  client_channel x{shared, address, "1", key_origin::chosen, now};
  auto wanted = read_join(message("phx_join", R"({"key":"ada"})"), false);
  REQUIRE(x.admit(wanted, out));
  out.clear();
  auto event = message("wave");
  x.receive(event, now, out);
  CHECK(out.empty());
  CHECK(shared.early_bytes > 0);
  SECTION("the track succeeds") {
    CHECK(x.on_tracked({"ref", {}}, now, out));
    CHECK(x.state() == client_channel::phase::joined);
    CHECK(x.take_early().size() == 1);
  }
  SECTION("the track fails, so there is nothing to stop") {
    CHECK_FALSE(x.on_tracked({{}, "limit_reached"}, now, out));
    x.stop(departure::left, false, out);
    REQUIRE(out.size() == 2);
    CHECK(std::get<send_text>(out[1]).text.contains("unmatched topic"));
  }
  CHECK(shared.early_bytes == 0);
}

} // namespace rollcall::gateway
