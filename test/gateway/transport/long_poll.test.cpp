// Long-poll sessions whose client has dropped its poll.
#include "gateway/transport/long_poll.hpp"

#include "test/catch.hpp"
#include "test/gateway/engine_rig.hpp"

#include <boost/json/parse.hpp>

namespace rig {

TEST_CASE("long poll: an abandoned session gives way to a successor, but not to its own join") {
  host a;
  auto& polls = *a.logic->polls;
  std::string token;
  polls.begin({grant::all()}, [&](const std::string& json) {
    token = boost::json::parse(json).at("token").as_string().c_str();
  });
  const auto ignore = [](const std::optional<std::string>&) {};
  const auto poll = polls.poll(token, ignore);
  polls.post(token, encode_push("1", "1", "room", "phx_join", R"({"key":"ada"})"), ignore);
  a.answer_one();
  polls.abandoned(token, poll);
  const auto sessions_after_join_on = [&](const std::string& node) {
    presence joined;
    joined.key = "ada";
    joined.who.replica.name = node;
    polls.joined({{"room", {joined}, {}}});
    a.settle();
    return a.logic->sessions->all().size();
  };
  CHECK(sessions_after_join_on("a") == 1);
  CHECK(sessions_after_join_on("b") == 0);
}

} // namespace rig
