// The messages between gateways, byte for byte as release 0.13.0 sends them. Never edit a line of
// recorded_messages.txt: gateways of all releases must understand each other.
#include "gateway/peers/lease_desk.hpp"
#include "gateway/transport/long_poll.hpp"
#include "test/gateway/engine_rig.hpp"
#include "test/support/catch.hpp"

#include <boost/json/parse.hpp>

#include <fstream>
#include <set>

namespace rig {

struct recorded_pair {
  static std::string line_of(const peer_message& x) {
    return x.what + "|" + std::to_string(x.id) + "|" + x.token + "|" + std::to_string(x.text.size())
           + "|" + x.text.substr(0, 300) + "|";
  }

  /// Delivers and records messages until both gateways are quiet.
  void exchange() {
    do {
      for (auto [from, to] : {std::pair{&a, &b}, std::pair{&b, &a}}) {
        from->settle();
        for (const auto& x : from->sent) {
          lines.insert(line_of(x));
          CHECK(line_of(msg::encode(x.from, msg::decode(x).value_or(msg::bye{}))) == line_of(x));
        }
        from->deliver_to(*to);
      }
    } while (!a.sent.empty());
  }

  void forward_polls() {
    std::string token;
    const auto take_token = [&](const std::optional<std::string>& json) {
      token = boost::json::parse(json.value_or("")).at("token").as_string().c_str();
    };
    const auto ignore = [](const std::optional<std::string>&) {};
    auto& polls = *a.logic->polls;
    b.logic->polls->begin({grant::all()}, take_token);
    polls.abandoned(token, polls.poll(token, ignore));
    polls.poll(token, take_token);
    polls.forwarder().hurry();
    polls.post(token, encode_push("1", "1", "room", "phx_join", R"({"track":false})"), ignore);
    exchange();
    b.logic->events->send({"room", encode_tail("room", "news", padded(300'000))});
    polls.poll(token, take_token);
    polls.poll(b.logic->name + "-" + b.logic->name + "-" + std::string(32, '0'), ignore);
    exchange();
  }

  void serve_leases() {
    const auto name = to_string(lease{0, first_lease_number + 1, 7});
    const auto ignore = [](const http_reply&) {};
    a.logic->leases->adopt(R"({"lease":")" + name + R"(","topic":"room","key":"pump","meta":{},)"
                           + R"("ttl":9000,"left":8000,"generation":2})");
    a.answer_one();
    a.logic->leases->change(name, false, {}, grant::all(), ignore);
    exchange();
    a.logic->leases->hand_over(true);
    exchange();
    b.answer_one();
    a.logic->leases->change(name, false, R"({"key":"other"})", grant::all(), ignore);
    b.logic->on_message({a.logic->name, "lease", 5, "", R"({"lease":"none"})"});
    exchange();
  }

  host a{'a'}, b{'b'};
  std::set<std::string> lines;
};

TEST_CASE_METHOD(recorded_pair, "peer messages: each kind has the bytes of the released gateways") {
  a.meet(b);
  b.meet(a);
  forward_polls();
  a.logic->events->send(news("room", 1).front());
  serve_leases();
  a.logic->removals.announce_stop({"ada", "bob"});
  a.logic->remove_key("room", "ada");
  a.logic->disconnect_key("bob");
  a.logic->removals.on_gateway_gone("crashed", false);
  a.logic->removals.on_new_gateway(b.logic->name);
  exchange();
  a.logic->say_bye();
  exchange();

  std::ifstream file{ROLLCALL_SOURCE_DIR "/server/test/gateway/peers/recorded_messages.txt"};
  std::set<std::string> kinds;
  for (std::string line; std::getline(file, line);) {
    INFO(line);
    CHECK(lines.contains(line));
    kinds.insert(line.substr(0, line.find('|')));
  }
  CHECK(kinds.size() == 17);
}

TEST_CASE("peer messages: the end of a lease has the bytes of release 0.14.0") {
  const peer_message released{"a", "lease_ended", 0, "3", "0-1-0000000000000007"};
  const auto ended = std::get<msg::lease_ended>(msg::decode(released).value_or(msg::bye{}));
  CHECK(ended.name == "0-1-0000000000000007");
  CHECK(ended.generation == 3);
  CHECK(recorded_pair::line_of(msg::encode("a", ended)) == recorded_pair::line_of(released));
}

} // namespace rig
