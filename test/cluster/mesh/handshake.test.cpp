// How a membership machine answers hellos: which nodes it refuses and why, and what it does if
// an unexpected node answers at an address.
#include "cluster/mesh/membership.hpp"
#include "test/support/catch.hpp"

#include <algorithm>

using namespace rollcall;
using namespace rollcall::cluster;
using namespace rollcall::cluster::mesh;
using namespace std::chrono_literals;

namespace {

options of_m() {
  options x;
  x.cluster = "test";
  x.node = "m";
  x.inc = {10, 10};
  x.address = "10.0.0.0:1";
  return x;
}

/// The machine of node m. The tests write the packets of all other nodes.
struct m {
  explicit m(options x = of_m()) : machine(std::move(x), now) {}

  actions hears(channel_id channel, packet_kind kind, const hello& x) {
    const auto bytes = encode(x);
    return machine.step(received{channel, kind, bytes}, now);
  }
  actions hears(channel_id channel, const refusal& x) {
    const auto bytes = pack_refusal(x);
    return machine.step(received{channel, packet_kind::refusal, open_packet(bytes).body}, now);
  }
  actions ticks(millis later) { return machine.step(tick{}, now += later); }
  /// Ticks until it dials.
  mesh::dial dials();

  instant now = 1000ms;
  membership machine;
};

hello node(const std::string& name, std::uint64_t life = 20) {
  hello x;
  x.cluster = "test";
  x.node = name;
  x.inc = {life, life};
  x.address = "10.0.0." + std::to_string(name[0]) + ":1";
  return x;
}

template <class T>
const T* find(const actions& all) {
  for (const auto& x : all)
    if (const auto* y = std::get_if<T>(&x)) return y;
  return nullptr;
}

std::optional<refusal> refusal_in(const actions& all) {
  for (const auto& x : all)
    if (const auto* y = std::get_if<mesh::send>(&x))
      if (const auto p = open_packet(y->bytes); p.kind == packet_kind::refusal)
        return read_refusal(p.body);
  return std::nullopt;
}

bool contains(const std::string& text, std::string_view part) {
  return text.find(part) != std::string::npos;
}

mesh::dial m::dials() {
  for (int i = 0; i < 600; ++i)
    if (const auto todo = ticks(100ms); const auto* x = find<mesh::dial>(todo)) return *x;
  return {0, {}};
}

} // namespace

TEST_CASE("a node without a common version is refused, and the message says which one to upgrade") {
  m a;
  auto b = node("b");
  b.version = 200;
  b.version_min = 150;
  const auto todo = a.hears(7, packet_kind::hello, b);
  const auto why = refusal_in(todo);
  REQUIRE(why);
  CHECK(why->code == errc::version_mismatch);
  CHECK(contains(why->message, "b is version 150 to 200"));
  CHECK(contains(why->message, "upgrade the older one"));
  REQUIRE(find<refused>(todo) != nullptr);
  CHECK(find<refused>(todo)->node == "b");
  CHECK(a.machine.links() == 0);
  CHECK(a.machine.stats().handshakes_refused == 1);
  CHECK(a.machine.stats().refused[errc::version_mismatch] == 1);
  b.version_min = wire_version; // newer, but compatible
  CHECK(find<up>(a.hears(7, packet_kind::hello, b)) != nullptr);
}

TEST_CASE("a node before 1.0.0 is refused on every path, and both sides are told what to do") {
  auto options = of_m();
  options.release = "1.1.0";
  options.seeds = {{"10.0.0.98", 1}};
  m a{options};
  auto b = node("b");
  b.release = GENERATE("", "0.4.0", "0.9.0", "0.17.0", "0.100.0", "0.", "unreadable");
  CAPTURE(b.release);
  actions todo;
  SECTION("it dials") { todo = a.hears(7, packet_kind::hello, b); }
  SECTION("it comes through a relay") {
    todo = a.machine.step(received{7, packet_kind::hello, encode(b), "relay"}, a.now);
  }
  SECTION("it is dialed") {
    a.machine.step(dial_done{a.dials().id, 7}, a.now);
    todo = a.hears(7, packet_kind::welcome, b);
  }
  const auto why = refusal_in(todo);
  REQUIRE(why);
  CHECK(why->code == errc::version_mismatch);
  CHECK(why->message
        == "b runs rollcall " + (b.release.empty() ? "before 1.0.0" : b.release)
               + ", which is too old for m with rollcall 1.1.0: upgrade all older nodes to 1.0.0 "
                 "first");
  REQUIRE(find<refused>(todo) != nullptr);
  CHECK(find<refused>(todo)->code == errc::version_mismatch);
  CHECK(contains(find<refused>(todo)->message, why->message));
  CHECK(a.machine.links() == 0);
  CHECK(a.machine.stats().refused[errc::version_mismatch] == 1);
}

TEST_CASE("a node of 1.0.0 or later gets a link") {
  auto b = node("b");
  b.release = GENERATE("1.0.0", "1.0.0-rc1", "1.0.1", "1.1.0", "1.100.0", "10.2.0");
  CAPTURE(b.release);
  CHECK(find<up>(m{}.hears(7, packet_kind::hello, b)) != nullptr);
}

TEST_CASE("a node tells its release, and that of each peer") {
  auto options = of_m();
  options.release = "9.1";
  m a{options};
  auto b = node("b");
  b.release = "9.0\n";
  const auto todo = a.hears(7, packet_kind::hello, b);
  REQUIRE(find<up>(todo) != nullptr);
  CHECK(find<up>(todo)->release == "9.0?"); // fit for a log
  CHECK(a.machine.peers().at(0).version == "9.0?");
  const auto* answer = find<mesh::send>(todo);
  REQUIRE(answer != nullptr);
  CHECK(decode_hello(open_packet(answer->bytes).body).hello.release == "9.1");

  b.release = "8.0"; // It was rolled back.
  b.inc = {21, 21};
  a.machine.step(channel_lost{7, "gone"}, a.now);
  CHECK(a.machine.peers().at(0).version == "9.0?");
  CHECK(find<up>(a.hears(8, packet_kind::hello, b)) != nullptr);
  CHECK(a.machine.peers().at(0).version == "8.0");
}

TEST_CASE("a hello under our own name can end a node without links only, whatever age it claims") {
  m a;
  auto other = node("m", 5);
  SECTION("a node without links loses the name to one that has links") {
    other.inc = {50, 50};
    other.members = {{"b", "10.0.0.98:1"}};
    const auto todo = a.hears(7, packet_kind::hello, other);
    CHECK(find<name_lost>(todo) != nullptr);
    REQUIRE(find<fatal>(todo) != nullptr);
    CHECK(find<fatal>(todo)->code == errc::name_in_use);
    CHECK(a.machine.ended());
  }
  SECTION("if neither has links, the older one keeps the name") {
    CHECK(find<fatal>(a.hears(7, packet_kind::hello, other)) != nullptr);
  }
  SECTION("if neither has links, the younger one is refused") {
    other.inc = {50, 50};
    const auto todo = a.hears(7, packet_kind::hello, other);
    CHECK(find<fatal>(todo) == nullptr);
    CHECK(refusal_in(todo)->code == errc::name_in_use);
    CHECK(refusal_in(todo)->incumbent == incarnation{10, 10});
    CHECK_FALSE(refusal_in(todo)->has_links);
  }
  SECTION("a node with a link keeps the name, whatever age the other one claims") {
    a.hears(1, packet_kind::hello, node("b"));
    other.members = {{"c", "10.0.0.99:1"}, {"d", "10.0.0.100:1"}};
    const auto todo = a.hears(7, packet_kind::hello, other);
    CHECK(find<fatal>(todo) == nullptr);
    CHECK(find<name_lost>(todo) == nullptr);
    CHECK(refusal_in(todo)->has_links);
    CHECK(a.machine.link_to("b") == 1);
  }
}

TEST_CASE("an older life takes a name from a living holder only if a peer vouches for it") {
  m a;
  a.hears(1, packet_kind::hello, node("b"));
  a.hears(2, packet_kind::hello, node("x", 30));
  auto older = node("x", 5);
  older.address = "10.0.0.77:1";
  older.members = {{"b", "10.0.0.98:1"}};
  auto todo = a.hears(7, packet_kind::hello, older);
  const auto sent = [&todo](packet_kind kind, channel_id to) -> std::optional<std::string> {
    for (const auto& one : todo)
      if (const auto* x = std::get_if<mesh::send>(&one);
          x != nullptr && x->to == to && open_packet(x->bytes).kind == kind)
        return x->bytes;
    return {};
  };
  const auto ping = sent(packet_kind::ping, 2);
  REQUIRE(ping.has_value());
  REQUIRE(sent(packet_kind::ask_life, 1).has_value());
  CHECK_FALSE(sent(packet_kind::ask_life, 2).has_value()); // that is the life in question
  const auto pong = pack_number(packet_kind::pong, *read_number(open_packet(*ping).body));
  todo = a.machine.step(received{2, packet_kind::pong, open_packet(pong).body}, a.now);
  CHECK(a.machine.link_to("x") == 2);
  SECTION("no peer vouches: it is refused") {
    for (int i = 0; i < 21 && !refusal_in(todo); ++i) todo = a.ticks(100ms);
    REQUIRE(refusal_in(todo).has_value());
    CHECK(refusal_in(todo)->code == errc::name_in_use);
    CHECK(a.machine.link_to("x") == 2);
  }
  SECTION("it cannot vouch for itself") {
    const auto word = pack_life(packet_kind::vouch, {"x", {5, 5}});
    a.machine.step(received{7, packet_kind::vouch, open_packet(word).body}, a.now);
    CHECK(a.machine.link_to("x") == 2);
  }
  SECTION("a peer vouches for another life") {
    const auto word = pack_life(packet_kind::vouch, {"x", {6, 6}});
    a.machine.step(received{1, packet_kind::vouch, open_packet(word).body}, a.now);
    CHECK(a.machine.link_to("x") == 2);
  }
  SECTION("a peer vouches for it: the younger life is dropped") {
    const auto word = pack_life(packet_kind::vouch, {"x", {5, 5}});
    todo = a.machine.step(received{1, packet_kind::vouch, open_packet(word).body}, a.now);
    CHECK(refusal_in(todo)->code == errc::name_in_use);
    CHECK(a.machine.link_to("x") == 7);
  }
}

TEST_CASE("a holder that does not answer is told that its name is taken, for when it wakes") {
  m a;
  a.hears(1, packet_kind::hello, node("b"));
  a.hears(2, packet_kind::hello, node("x", 30));
  auto todo = a.hears(7, packet_kind::hello, node("x", 40));
  for (int i = 0; i < 50 && a.machine.link_to("x") == 2; ++i) todo = a.ticks(100ms);
  REQUIRE(a.machine.link_to("x") == 7);
  CHECK(std::any_of(todo.begin(), todo.end(), [](const auto& one) {
    const auto* x = std::get_if<mesh::send>(&one);
    return x != nullptr && x->to == 2 && open_packet(x->bytes).kind == packet_kind::refusal;
  }));
}

TEST_CASE("a node vouches only for a life that it has a link with") {
  m a;
  a.hears(1, packet_kind::hello, node("b"));
  a.hears(2, packet_kind::hello, node("x", 30));
  const auto asks = [&](incarnation inc, channel_id from = 1) {
    const auto bytes = pack_life(packet_kind::ask_life, {"x", inc});
    const auto todo =
        a.machine.step(received{from, packet_kind::ask_life, open_packet(bytes).body}, a.now);
    return find<mesh::send>(todo) != nullptr;
  };
  CHECK(asks({30, 30}));
  CHECK_FALSE(asks({29, 29}));
  CHECK_FALSE(asks({30, 30}, 2)); // the life itself asks
  CHECK_FALSE(asks({30, 30}, 9)); // no link
}

TEST_CASE("a node that dials itself through another address finds out, whichever end is first") {
  auto config = of_m();
  config.seeds = {address{"10.9.9.9", 1}};
  m a{config};
  const auto dialed = a.dials();
  REQUIRE(dialed.where == address{"10.9.9.9", 1});
  const auto greeted = a.machine.step(dial_done{dialed.id, 7}, a.now);
  REQUIRE(find<mesh::send>(greeted) != nullptr);
  actions todo;
  SECTION("the hello comes back over the channel that was dialed") {
    todo = a.hears(7, packet_kind::hello, node("m", 10));
    CHECK(refusal_in(todo)->self);
  }
  SECTION("the hello comes over another channel, and our refusal over the one that was dialed") {
    todo = a.hears(8, packet_kind::hello, node("m", 10));
    CHECK(refusal_in(todo)->self);
    CHECK(a.machine.peers().size() == 1); // the seed is still unknown
    todo = a.hears(7, {errc::none, "that is ourselves", {10, 10}, true});
  }
  CHECK(find<refused>(todo) == nullptr); // no error that a user should correct
  CHECK(a.machine.peers().empty());
  const auto before = a.now;
  CHECK(a.dials().where == address{"10.9.9.9", 1}); // again: it may lead to another node next time
  CHECK(a.now - before <= failure_times::redial);
}

TEST_CASE("if another node answers at an address, it is linked, and the expected one is dialed "
          "elsewhere") {
  m a;
  auto c = node("c");
  c.members = {{"z", "10.0.1.2:1"}};
  a.hears(1, packet_kind::hello, c);
  c.members = {{"z", "10.0.1.1:1"}}; // the latest is the first one to try
  a.hears(1, packet_kind::update, c);
  const auto first = a.dials();
  REQUIRE(first.where == address{"10.0.1.1", 1});
  a.machine.step(dial_done{first.id, 7}, a.now);
  const auto todo = a.hears(7, packet_kind::welcome, node("d"));
  REQUIRE(find<up>(todo) != nullptr);
  CHECK(find<up>(todo)->node == "d");
  REQUIRE(find<refused>(todo) != nullptr);
  CHECK(find<refused>(todo)->node == "z");
  CHECK(contains(find<refused>(todo)->message, "at 10.0.1.1:1 is d"));
  a.machine.step(received{7, packet_kind::bye, {}}, a.now);
  CHECK(a.dials().where == address{"10.0.1.2", 1});
}

TEST_CASE("a peer that is said to have our own address is dialed elsewhere") {
  m a;
  auto c = node("c");
  c.members = {{"z", "10.0.1.2:1"}};
  a.hears(1, packet_kind::hello, c);
  c.members = {{"z", "10.9.9.9:1"}};
  a.hears(1, packet_kind::update, c);
  const auto first = a.dials();
  REQUIRE(first.where == address{"10.9.9.9", 1});
  const auto todo = a.machine.step(dial_self{first.id}, a.now);
  REQUIRE(find<refused>(todo) != nullptr);
  CHECK(contains(find<refused>(todo)->message, "10.9.9.9:1 is our own address"));
  CHECK(a.dials().where == address{"10.0.1.2", 1});
}

TEST_CASE("an update under another name than that of the link is dropped and counted") {
  m a;
  a.hears(7, packet_kind::hello, node("b"));
  auto other = node("c");
  other.members = {{"d", "10.0.0.100:1"}};
  CHECK(a.hears(7, packet_kind::update, other).empty());
  CHECK(a.machine.stats().dropped_unknown == 1);
  CHECK(a.machine.peers().size() == 1); // d was not learnt
  CHECK(a.machine.link_to("b") == 7);
}

TEST_CASE("the limiter of repeated messages remembers 256 subjects, and forgets the oldest") {
  log_throttle x{60s};
  instant now = 1s;
  const auto told = [&](int i, const char* what) {
    return x.news(std::to_string(i), what, now += 1ms);
  };
  for (int i = 0; i < 256; ++i) CHECK(told(i, "absent"));
  for (int i = 0; i < 256; ++i) CHECK_FALSE(told(i, "absent"));
  CHECK(told(0, "refused")); // another reason is reported, and makes this subject the latest
  CHECK(told(256, "absent"));
  CHECK_FALSE(told(0, "refused"));
  CHECK(told(1, "absent"));
}

TEST_CASE("a log throttle has a quota for each period, which repeated messages do not use up") {
  log_throttle x{60s, 2};
  std::string passed;
  for (const auto now : {5s, 64s, 65s})
    for (const auto* text : {"a", "a", "b", "c"}) passed += x.news(text, {}, now) ? text : "-";
  CHECK(passed == "a-b-----a-b-");
}

// The holder's entry was used after it had been forgotten.
TEST_CASE("a contest ends well if its holder answered and then left") {
  m a;
  auto holder = node("z", 100);
  holder.address.clear();
  a.hears(1, packet_kind::hello, holder);
  REQUIRE(a.machine.link_to("z") == 1);
  auto older = node("z", 50);
  older.links = 1;
  const auto asked = a.hears(2, packet_kind::hello, older);
  std::string ping;
  for (const auto& x : asked)
    if (const auto* y = std::get_if<mesh::send>(&x))
      if (open_packet(y->bytes).kind == packet_kind::ping) ping = y->bytes;
  REQUIRE_FALSE(ping.empty());
  a.machine.step(received{1, packet_kind::pong, open_packet(ping).body}, a.now);
  a.hears(1, refusal{errc::unreachable, "bye", {}, false, false});
  CHECK(a.machine.link_to("z") == 0);
  for (int i = 0; i < 30; ++i) a.ticks(100ms);
  CHECK(a.machine.link_to("z") == 2);
}

TEST_CASE("a hello evicts at most one peer, however many names it has") {
  auto x = of_m();
  x.max_peers = 10;
  m a{x};
  a.hears(1, packet_kind::hello, node("b"));
  auto many = node("b");
  for (int i = 0; i < 9; ++i)
    many.members.push_back({"old" + std::to_string(i), "10.0.1." + std::to_string(i) + ":1"});
  a.hears(1, packet_kind::update, many);
  for (auto& y : many.members) y.name = "new" + y.name;
  a.hears(1, packet_kind::update, many);
  const auto all = a.machine.peers();
  CHECK(std::count_if(all.begin(), all.end(), [](auto& p) { return p.name.substr(0, 3) == "old"; })
        == 8);
}
