// What keeps real time during a freeze. server/sim/gateway/freeze.cpp checks the deadlines that do
// not.
#include "test/gateway/engine_rig.hpp"
#include "test/support/catch.hpp"

namespace gateway_freezes {
namespace {

using namespace rig;

TEST_CASE("a token expires on time during a freeze") {
  host at;
  auto rights = grant::all();
  rights.expires = 5s;
  at.logic->polls->begin({rights}, [](const std::string& /*json*/) {});
  at.freeze(4s);
  CHECK(at.logic->count.closed_expired == 0);
  at.freeze(1s);
  CHECK(at.logic->count.closed_expired == 1);
}

TEST_CASE("a token expires while the host sleeps") {
  host at;
  const auto valid_until = [](std::chrono::seconds time) {
    auto rights = grant::all();
    rights.expires = time;
    return rights;
  };
  const client_setup how{
      .check = [&](const std::string& /*token*/) -> admission { return valid_until(9h); }};
  browser lasting{at, how, valid_until(std::chrono::seconds::max())},
      renewing{at, how, valid_until(1h)};
  browser sender{at, how, valid_until(1h)}, listener{at, how, valid_until(2h)};
  for (auto* x : {&lasting, &renewing, &sender, &listener}) x->join("room");
  renewing.push("room", "access_token", R"({"access_token":"new"})");
  at.logic->polls->begin({valid_until(1h)}, [](const std::string& /*json*/) {});
  at.wall_clock = 8h;
  sender.push("room", "news");
  CHECK(sender.closed);
  at.advance(1s);
  CHECK(listener.closed);
  CHECK(at.logic->count.closed_expired == 3);
  CHECK_FALSE(renewing.closed);
  CHECK_FALSE(lasting.closed);
  CHECK(lasting.count("news") == 0);
}

TEST_CASE("a long poll whose window ends during a freeze is answered at once") {
  host at;
  std::string response;
  at.logic->polls->poll(begin_long_poll(at), [&](const std::optional<std::string>& json) {
    response = json.value_or("");
  });
  at.freeze(9s);
  CHECK(response.empty());
  at.freeze(30s);
  CHECK(response.starts_with(R"({"status":204)"));
}

TEST_CASE("a client within its rates is not refused by a gateway that freezes again and again") {
  host at;
  browser page{at};
  page.join("room");
  const auto& limits = at.logic->options.client;
  for (int round = 0; round < 5; ++round) {
    at.freeze(1s);
    for (int i = 1; i < limits.update_rate; ++i) page.push("room", "cursor");
    for (int i = 1; i < limits.join_rate; ++i) page.push("hall", "phx_join", R"({"track":false})");
  }
  CHECK(page.count("limit_reached") == 0);
  for (int i = 0; i < 2; ++i) page.push("room", "cursor");
  CHECK(page.count("limit_reached") == 1);
}

TEST_CASE("an event that a peer dates into a freeze comes after all that preceded the freeze") {
  host at;
  const auto before = at.time;
  at.freeze(10s);
  at.advance(1s);
  CHECK(at.logic->time_of(6s) > before);
  CHECK(at.logic->time_of(12s) == before - 1s);
}

TEST_CASE("a later listener has not missed an event from before its sender's freeze") {
  host origin{'a'}, other{'b'};
  browser sender{origin}, early{other}, late{other};
  early.join("room");
  sender.join("room");
  sender.push("room", "news");
  origin.freeze(10s);
  other.advance(9s);
  late.join("room");
  origin.meet(other);
  sender.push("room", "news");
  origin.advance(100ms);
  other.advance(100ms);
  origin.deliver_to(other);
  other.advance(1s);
  CHECK(early.count("phx_missed") == 1);
  CHECK(late.count("phx_missed") == 0);
}

TEST_CASE("a removal from before a freeze spares a later login on a new gateway") {
  host origin{'a'}, started{'b'};
  origin.logic->remove_key("room", "ada");
  origin.freeze(14s);
  started.advance(10s);
  browser login{started};
  login.join("room", "ada");
  started.advance(3s);
  origin.meet(started);
  origin.deliver_to(started);
  CHECK(login.count("phx_close") == 0);
}

} // namespace
} // namespace gateway_freezes
