// What keeps real time during a freeze. sim/gateway/freeze.cpp checks the deadlines that do not.
#include "test/apps/gateway/engine_rig.hpp"
#include "test/catch.hpp"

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

TEST_CASE("an event that a peer dates into a freeze comes after all that preceded the freeze") {
  host at;
  const auto before = at.time;
  at.freeze(10s);
  at.advance(1s);
  CHECK(at.logic->time_of(6s) > before);
  CHECK(at.logic->time_of(12s) == before - 1s);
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
