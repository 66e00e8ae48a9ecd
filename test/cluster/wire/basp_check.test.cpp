// The checker of CAF's protocol (BASP): which messages of a peer it passes on to CAF.
#include "cluster/wire/basp_check.hpp"

#include "test/support/catch.hpp"
#include "test/cluster/wire/basp.hpp"

#include <algorithm>
#include <random>

using namespace rollcall::cluster;
using rollcall::remote_actors;
using namespace rollcall::cluster::test;

namespace {

constexpr std::uint64_t endpoint = 7;
constexpr std::uint64_t application = 8;

std::string node(char c) { return "kindkind" + std::string(24, c); }
const std::string own = node('o');
const std::string sender = node('p');
const std::string third = node('t');

basp_rules some_rules() {
  basp_rules x;
  x.version = 3;
  x.own_node = own;
  x.endpoint = endpoint;
  x.max_message_bytes = 100'000;
  x.to_endpoint = {typed("@str"), typed("@strong_actor_ptr")};
  x.handle_to_endpoint = typed("@strong_actor_ptr");
  x.refused_types = {"@exit", "@message"};
  x.error_type = "@error";
  x.link_messages = {typed("@atom+@strong_actor_ptr") + "linklink"};
  return x;
}

std::shared_ptr<const basp_rules> rules(remote_actors access = remote_actors::handed_out) {
  auto x = some_rules();
  x.access = access;
  return std::make_shared<const basp_rules>(std::move(x));
}

const std::string handshake = message({client_handshake}, sender);

/// The result of checking bytes that follow the handshake.
struct outcome {
  bool ok;
  std::string out; ///< without the handshake
  std::uint64_t dropped;
};

outcome after_hello(const std::string& bytes,
                    const std::shared_ptr<const basp_rules>& by = rules()) {
  basp_check check{by, basp_role::accepted, sender};
  std::string out;
  const bool ok = check.take(handshake + bytes, out);
  REQUIRE(out.substr(0, handshake.size()) == handshake);
  CHECK(ok == check.why().empty());
  return {ok, out.substr(handshake.size()), check.dropped()};
}

bool passes(const std::string& bytes, remote_actors access = remote_actors::handed_out) {
  const auto x = after_hello(bytes, rules(access));
  return x.ok && x.out == bytes && x.dropped == 0;
}
bool is_dropped(const std::string& bytes, remote_actors access = remote_actors::handed_out) {
  const auto beat = bytes_of({heartbeat});
  const auto x = after_hello(bytes + beat, rules(access));
  return x.ok && x.out == beat && x.dropped == 1;
}
/// True if the message is dropped, and counted only the second time: honest nodes send it once.
bool is_ignored_once(const std::string& bytes) {
  const auto x = after_hello(bytes + bytes);
  return x.ok && x.out.empty() && x.dropped == 1;
}
bool is_cut(const std::string& bytes, remote_actors access = remote_actors::handed_out) {
  const auto x = after_hello(bytes, rules(access));
  return !x.ok && x.out.empty();
}

bool first_is_cut(const std::string& bytes, basp_role role = basp_role::accepted) {
  basp_check check{rules(), role, sender};
  std::string out;
  return !check.take(bytes, out) && out.empty();
}

constexpr std::uint64_t peer_endpoint = 7;

std::string to(std::uint64_t actor, const std::string& payload, basp_head x = {}) {
  x.operation = direct_message;
  x.dest = actor;
  if (actor == endpoint && x.source == 0) x.source = peer_endpoint; // as honest nodes do
  return message(x, payload);
}

} // namespace

TEST_CASE("basp: messages of an honest node pass unchanged") {
  CHECK(passes(bytes_of({heartbeat})));
  CHECK(passes(message({client_handshake, 2}, sender)));
  CHECK(passes(to(endpoint, text_message("a packet"))));
  CHECK(passes(to(endpoint, text_message(std::string(90'000, 'x')))));
  CHECK(passes(to(endpoint, typed("@strong_actor_ptr") + big_endian(3, 8) + sender)));
  CHECK(passes(to(application, typed("@str+@i32") + "whatever", {.source = 99})));
  CHECK(passes(message({monitor_message, 0, 0, 0, 0, application}, sender + own)));
  CHECK(passes(message({down_message, 0, 0, 0, 5, 0}, sender + own + "why")));
  basp_check dialed{rules(), basp_role::dialed, sender};
  std::string out;
  const auto server = message({server_handshake, 0, 0, 3}, sender + "apps");
  CHECK(dialed.take(server, out));
  CHECK(out == server);
}

TEST_CASE("basp: an empty handshake, a huge payload or an unknown operation ends the connection") {
  CHECK(first_is_cut(bytes_of({client_handshake})));
  CHECK(first_is_cut(bytes_of({server_handshake, 0, 0, 3}), basp_role::dialed));
  CHECK(first_is_cut(bytes_of({client_handshake, 0, 1'500'000'000})));
  CHECK(is_cut(bytes_of({direct_message, 0, 1'500'000'000, 0, 0, endpoint})));
  CHECK(is_cut(bytes_of({routed_message, 0, 100'001, 0, 0, endpoint})));
  CHECK(is_cut(bytes_of({direct_message, 0, 0, 0, 0, endpoint})));
  CHECK(is_cut(bytes_of({heartbeat, 0, 1})));
  CHECK(is_cut(bytes_of({7})));
  CHECK(is_cut(bytes_of({255})));
}

TEST_CASE("basp: the handshake comes first, and must be that of the sender's side") {
  CHECK(first_is_cut(bytes_of({heartbeat})));
  CHECK(first_is_cut(to(endpoint, text_message("early"))));
  CHECK(first_is_cut(message({server_handshake, 0, 0, 3}, sender)));
  CHECK(first_is_cut(message({client_handshake}, sender), basp_role::dialed));
  CHECK(first_is_cut(message({server_handshake, 0, 0, 4}, sender), basp_role::dialed));
}

TEST_CASE("basp: a handshake must name the node of the preamble") {
  CHECK(first_is_cut(message({client_handshake}, third)));
  CHECK(first_is_cut(message({client_handshake}, own)));
  CHECK(first_is_cut(message({client_handshake}, sender.substr(0, 20))));
  CHECK(first_is_cut(message({client_handshake}, sender + "more")));
  CHECK(is_cut(message({client_handshake, 2}, third)));
  std::string again;
  for (int i = 0; i < 8; ++i) again += handshake;
  CHECK_FALSE(after_hello(again).ok);
  // If the node is not known from a preamble, the first handshake decides.
  basp_check check{rules(), basp_role::accepted, {}};
  std::string out;
  CHECK(check.take(handshake, out));
  CHECK_FALSE(check.take(message({client_handshake}, third), out));
}

TEST_CASE("basp: messages to CAF's own servers and helpers, and to third nodes, are dropped") {
  CHECK(is_ignored_once(to(12'345, text_message("spawn"), {.flags = 1})));
  CHECK(is_dropped(message({routed_message, 0, 0, 0, 0, application}, sender + third + "x")));
  CHECK(is_dropped(message({monitor_message, 0, 0, 0, 0, application}, sender + third)));
  CHECK(is_cut(message({monitor_message, 0, 0, 0, 0, application}, third + own)));
  CHECK(is_cut(message({down_message, 0, 0, 0, 5, 0}, third + own)));
  CHECK(is_cut(message({monitor_message, 0, 0, 0, 0, application}, sender + own + "more")));
  const auto by = rules();
  basp_check check{by, basp_role::accepted, sender};
  // CAF asks the peer's spawn server through a helper actor that keeps whatever it receives.
  const auto question = to(12'345, text_message("info"), {.flags = 1, .source = 55});
  for (const char c : question) check.sent({&c, 1});
  std::string out;
  CHECK(check.take(handshake + to(55, typed("@ok") + "x"), out));
  CHECK(out == handshake);
  CHECK(check.dropped() == 1);
  CHECK(after_hello(to(55, text_message("x")), by).dropped == 1); // also over another connection
}

TEST_CASE("basp: the endpoint gets packets and actor handles only") {
  CHECK(is_dropped(to(endpoint, typed("@exit") + "kill")));
  CHECK(is_dropped(to(endpoint, typed("@message") + "nested")));
  CHECK(is_dropped(to(endpoint, typed("@strvec") + "x")));
  CHECK(is_dropped(to(endpoint, "\1" + text_message("over a third actor"))));
  CHECK(is_dropped(to(endpoint, typed("@strong_actor_ptr") + std::string(5000, 'x'))));
  // With a handle of a third node, CAF would route messages for that node through the sender.
  CHECK(is_dropped(to(endpoint, typed("@strong_actor_ptr") + big_endian(3, 8) + third)));
  CHECK(is_dropped(to(endpoint, typed("@strong_actor_ptr") + big_endian(3, 8) + own)));
}

TEST_CASE("basp: an application's actor gets no exit, no nested and no forged link message") {
  CHECK(is_dropped(to(application, typed("@exit") + "kill")));
  CHECK(is_dropped(to(application, typed("@i32+@exit") + "kill")));
  CHECK(is_dropped(to(application, typed("@message") + "nested")));
  CHECK(is_dropped(to(application, typed("@error") + "why")));
  CHECK(passes(to(application, typed("@error") + "why", {.data = std::uint64_t{1} << 63})));
  CHECK(is_dropped(to(application, std::string(2, '\0'))));
  CHECK(is_dropped(to(application, std::string(3, '\0') + length(2000) + "@<>")));
  CHECK(is_dropped(to(application, std::string(3, '\xff'))));
  const auto link = typed("@atom+@strong_actor_ptr") + "linklink" + big_endian(9, 8);
  CHECK(passes(to(application, link + sender)));
  CHECK(is_dropped(to(application, link + own)));
  CHECK(passes(to(application, typed("@atom+@strong_actor_ptr") + "otherone" + own)));
}

TEST_CASE("basp: messages for CAF's stream queue are dropped, since CAF reads them unchecked") {
  for (std::uint64_t queue = 0; queue < 4; ++queue) {
    const auto id = queue << 60 | 17;
    for (const auto actor : {endpoint, application}) {
      const auto bytes = to(actor, text_message("x"), {.data = id});
      CHECK((queue < 2 ? passes(bytes) : is_dropped(bytes)));
    }
    const auto empty = to(application, typed(""), {.data = id});
    CHECK((queue < 2 ? passes(empty) : is_dropped(empty)));
  }
}

TEST_CASE("basp: the access option decides which actors peers can write to") {
  const auto text = to(application, text_message("x"));
  CHECK(is_dropped(text, remote_actors::none));
  CHECK(passes(text, remote_actors::all));
  CHECK(passes(to(endpoint, text_message("x")), remote_actors::none));
  CHECK(passes(to(12'345, text_message("spawn"), {.flags = 1}), remote_actors::all));
  CHECK(passes(to(application, typed("@exit") + "kill"), remote_actors::all));
  CHECK(is_dropped(to(endpoint, typed("@exit") + "kill"), remote_actors::all));
}

TEST_CASE("basp: the number of actors that may send is limited, and ended ones do not count") {
  auto x = some_rules();
  x.max_remote_actors = 3;
  const auto by = std::make_shared<const basp_rules>(std::move(x));
  basp_check check{by, basp_role::accepted, sender};
  std::string out;
  REQUIRE(check.take(handshake, out));
  for (std::uint64_t i = 1; i <= 10; ++i)
    REQUIRE(check.take(to(endpoint, text_message("x"), {.source = i}), out));
  CHECK(check.dropped() == 7);
  REQUIRE(check.take(to(endpoint, text_message("x"), {.source = 2}), out));
  CHECK(check.dropped() == 7);
  REQUIRE(check.take(message({down_message, 0, 0, 0, 2, 0}, sender + own), out));
  REQUIRE(check.take(to(endpoint, text_message("x"), {.source = 11}), out));
  CHECK(check.dropped() == 7);
}

// CAF 1.x uses the sender of a message that it cannot read, without a check for null.
TEST_CASE("basp: messages without a sender do not reach the endpoint, nor CAF 1.x") {
  const basp_head anonymous{direct_message, 0, 0, 0, 0, endpoint};
  CHECK(is_dropped(message(anonymous, text_message("x"))));
  const auto to_all = [](std::uint64_t source, std::uint64_t id = 0) {
    return message({direct_message, 0, 0, id, source, application}, std::string("\0\1\0\5", 4));
  };
  auto x = some_rules();
  x.types = basp_rules::type_list::numbers;
  x.refused_types = {};
  x.error_type = {};
  const auto by = std::make_shared<const basp_rules>(std::move(x));
  CHECK(after_hello(to_all(0), by).dropped == 1);
  const auto known = to(endpoint, text_message("x"));
  const auto both = after_hello(known + to_all(0), by);
  CHECK(both.dropped == 0);
  // Marked as answered, so that the endpoint gets no replies.
  CHECK(both.out == known + to_all(peer_endpoint, std::uint64_t{1} << 62));
}

TEST_CASE("basp: handles that a peer sends to the endpoint count as its actors") {
  auto x = some_rules();
  x.max_remote_actors = 3;
  const auto by = std::make_shared<const basp_rules>(std::move(x));
  std::string all;
  const auto handle = typed("@strong_actor_ptr");
  for (std::uint64_t i = 100; i < 110; ++i) all += to(endpoint, handle + big_endian(i, 8) + sender);
  CHECK(after_hello(all, by).dropped == 8); // the endpoint itself is the third
  CHECK(is_dropped(to(endpoint, handle + big_endian(1, 8) + sender + std::string(2000, 'x'))));
}

TEST_CASE("basp: node ids are read from the text that CAF prints") {
  const std::string text = "0102030405060708090A0B0C0D0E0F1011121314#258";
  const auto bytes = basp_node_bytes(text, own);
  std::string host;
  for (int i = 1; i <= 20; ++i) host.push_back(static_cast<char>(i));
  CHECK(bytes == "kindkind" + std::string{"\0\0\1\2", 4} + host);
  for (const auto& wrong : {std::string{}, std::string{"no id"}, text + "x", text.substr(1),
                            std::string(40, 'g') + "#1", std::string(40, '1') + "#99999999999",
                            std::string(40, '1') + "#01"})
    CHECK(basp_node_bytes(wrong, own).empty());
}

TEST_CASE("basp: the result does not depend on how the bytes are split") {
  std::mt19937_64 random{20};
  const std::string all = handshake + to(endpoint, text_message(std::string(3000, 'a')))
                          + to(12'345, text_message("spawn"), {.flags = 1}) + bytes_of({heartbeat})
                          + to(application, typed("@i32") + "data")
                          + message({routed_message, 0, 0, 0, 0, 3}, std::string(5000, 'r'))
                          + to(endpoint, text_message("end"));
  basp_check whole{rules(), basp_role::accepted, sender};
  std::string expected;
  REQUIRE(whole.take(all, expected));
  for (int i = 0; i < 500; ++i) {
    basp_check check{rules(), basp_role::accepted, sender};
    std::string out;
    for (std::size_t at = 0; at < all.size();) {
      if (check.direct() > 0 && random() % 2 == 0) {
        const auto n = std::min(check.direct(), 1 + random() % 700);
        out += all.substr(at, n);
        check.passed(n);
        at += n;
        continue;
      }
      CHECK(check.wanted() > 0);
      const auto n = std::min<std::size_t>(all.size() - at, 1 + random() % 900);
      REQUIRE(check.take(std::string_view{all}.substr(at, n), out));
      at += n;
    }
    REQUIRE(out == expected);
    REQUIRE(check.dropped() == 1);
  }
}

/// Removes what the check itself has written in place of dropped requests.
static std::string without_markers(std::string_view bytes) {
  std::string result;
  while (bytes.size() >= basp_header_size) {
    std::size_t payload = 0;
    for (const char c : bytes.substr(4, 4)) payload = payload << 8 | static_cast<std::uint8_t>(c);
    const auto one = bytes.substr(0, basp_header_size + payload);
    bytes.remove_prefix(one.size());
    const bool is_marker = static_cast<std::uint8_t>(one[3]) == basp_dropped_request
                           && one.substr(basp_header_size).find("has dropped the request") != one.npos;
    if (!is_marker) result += one;
  }
  return result.append(bytes);
}

TEST_CASE("basp: whatever passes of random and mutated bytes passes a second check, too") {
  std::mt19937_64 random{7};
  const std::vector<std::string> seeds{handshake,
                                       bytes_of({heartbeat}),
                                       to(endpoint, text_message("packet")),
                                       to(application, typed("@i32+@str") + "abcdefgh"),
                                       message({monitor_message, 0, 0, 0, 0, 8}, sender + own),
                                       message({down_message, 0, 0, 0, 5, 0}, sender + own + "why")};
  for (int run = 0; run < 20'000; ++run) {
    basp_check check{rules(), basp_role::accepted, sender};
    std::string in = handshake, out;
    for (int i = 0; i < 4; ++i) {
      auto one = seeds[random() % seeds.size()];
      for (auto n = random() % 4; n > 0; --n)
        one[random() % one.size()] = static_cast<char>(random());
      in += one;
    }
    if (run % 10 == 0)
      for (auto& c : in) c = static_cast<char>(random());
    const bool ok = check.take(in, out);
    out = without_markers(out);
    REQUIRE(out.size() <= in.size());
    basp_check again{rules(), basp_role::accepted, sender};
    std::string out2;
    REQUIRE(again.take(out, out2));
    REQUIRE(out2 == out);
    REQUIRE(again.dropped() == 0);
    if (!ok) REQUIRE_FALSE(check.why().empty());
  }
}

TEST_CASE("basp: a dropped request is passed on as a marker, which no peer can send") {
  const basp_head request{direct_message, 0, 0, 5, 3, application};
  const auto x = after_hello(message(request, typed("@message") + std::string(5000, 'x')));
  CHECK(x.dropped == 1);
  const auto payload = x.out.substr(basp_header_size);
  CHECK(payload.starts_with(sender + "the other node has dropped the request"));
  auto marker = request;
  marker.flags = basp_dropped_request;
  CHECK(x.out == message(marker, payload));
  CHECK(is_dropped(x.out, remote_actors::all));
}
