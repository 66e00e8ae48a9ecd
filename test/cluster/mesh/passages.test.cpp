// Links through a third node: each of its three roles, one machine at a time.
#include "cluster/mesh/membership.hpp"
#include "cluster/wire/preamble.hpp"
#include "test/support/catch.hpp"

#include <algorithm>
#include <map>
#include <set>
#include <string>
#include <vector>

using namespace rollcall;
using namespace rollcall::cluster;
using namespace rollcall::cluster::mesh;
using namespace std::chrono_literals;

namespace {

const std::string some_ticket(ticket_size, 't');

std::string address_of(const std::string& name) {
  return "10.0.0." + std::to_string(static_cast<int>(name.front())) + ":4369";
}

/// A machine, and peers that say what the test tells them. Those with a link are never silent, and
/// answer at once that they have links with all nodes that the machine seeks.
class desk {
public:
  explicit desk(const std::string& name, bool passages = true)
      : machine_(setup(name, passages), 1s) {}

  void step(const event& e) {
    std::vector<std::pair<std::string, hello::question>> asked;
    for (auto& x : machine_.step(e, now_)) {
      if (const auto* u = std::get_if<up>(&x)) channels_[u->node] = u->channel;
      if (const auto* d = std::get_if<down>(&x)) channels_.erase(d->node);
      if (const auto* s = std::get_if<send>(&x))
        if (const auto p = open_packet(s->bytes); p.kind == packet_kind::update)
          if (const auto h = decode_hello(p.body).hello; h.asks)
            asked.emplace_back(std::string{machine_.node_of(s->to)}, *h.asks);
      done_.push_back(std::move(x));
    }
    for (const auto& [node, what] : asked) answer(node, what);
  }
  void run(millis time) {
    const auto end = now_ + time;
    while (machine_.next_tick() <= end) {
      now_ = std::max(now_, machine_.next_tick());
      for (const auto& [name, channel] : channels_)
        if (name != silent) machine_.heard(channel, now_);
      step(tick{});
    }
    now_ = end;
  }

  std::string_view relay_on_host(std::string_view host) { return machine_.relay_on_host(host); }

  /// That node connects to us.
  void comes(const std::string& name, channel_id channel, bool passages = true,
             const std::string& via = {}) {
    step(received{channel, packet_kind::hello, encode(hello_of(name, passages)), via});
  }
  /// A node that accepts no connections tells of that one, and disappears.
  void hears_of(const std::string& name, const std::string& address) {
    constexpr channel_id channel = 999;
    auto visitor = hello_of("visitor", false);
    visitor.address.clear();
    visitor.members.push_back({name, address});
    step(received{channel, packet_kind::hello, encode(visitor)});
    step(channel_lost{channel, "gone"});
    std::erase_if(done_, [](const action& x) {
      const auto* lost = std::get_if<down>(&x);
      return lost != nullptr && lost->node == "visitor";
    });
  }
  /// We connect to that node.
  void reaches(const std::string& name, channel_id channel, bool passages = true) {
    hears_of(name, address_of(name));
    run(1500ms);
    const auto dials = all<dial>();
    const auto mine = std::find_if(dials.rbegin(), dials.rend(), [&](const dial& x) {
      return to_string(x.where) == address_of(name);
    });
    REQUIRE(mine != dials.rend());
    step(dial_done{mine->id, channel});
    step(received{channel, packet_kind::welcome, encode(hello_of(name, passages))});
    REQUIRE(channels_.count(name) == 1);
  }
  void says(const std::string& name, packet_kind kind, const passage_note& x) {
    const auto bytes = pack_passage(kind, x);
    step(received{channels_.at(name), kind, std::string_view{bytes}.substr(1)});
  }

  template <class T>
  std::vector<T> all() const {
    std::vector<T> result;
    for (const auto& x : done_)
      if (const auto* one = std::get_if<T>(&x)) result.push_back(*one);
    return result;
  }
  /// The notes of that kind that were sent to a node with a link.
  std::vector<passage_note> sent(const std::string& to, packet_kind kind) const {
    std::vector<passage_note> result;
    for (const auto& x : all<send>())
      if (const auto p = open_packet(x.bytes); x.to == channels_.at(to) && p.kind == kind)
        result.push_back(read_passage(p.body).value());
    return result;
  }
  /// Answers a ping.
  void shows_up(const std::string& name) {
    const auto bytes = pack_number(packet_kind::pong, 0);
    step(received{channels_.at(name), packet_kind::pong, std::string_view{bytes}.substr(1)});
  }
  std::size_t pings_of(const std::string& name) const {
    const auto sent = all<send>();
    return static_cast<std::size_t>(std::count_if(sent.begin(), sent.end(), [&](const send& x) {
      return x.to == channels_.at(name) && open_packet(x.bytes).kind == packet_kind::ping;
    }));
  }
  /// That node tells of a new link.
  void tells_of(const std::string& by, const std::string& node) {
    auto h = hello_of(by, true);
    h.members.push_back({node, address_of(node)});
    step(received{channels_.at(by), packet_kind::update, encode(h)});
  }
  /// The answer of this node to a question for a passage.
  passage_note asked(const std::string& by, const std::string& node) {
    says(by, packet_kind::ask_passage, {7, node, {}, errc::none, {}});
    if (channels_.count(node) != 0 && node != silent) shows_up(node);
    const auto answers = sent(by, packet_kind::passage);
    return answers.empty() ? passage_note{} : answers.back();
  }
  cluster_peer shown(const std::string& name) const {
    for (const auto& x : machine_.peers())
      if (x.name == name) return x;
    return {};
  }
  void forget_actions() { done_.clear(); }
  membership& machine() { return machine_; }

  std::string silent;    ///< this one
  bool knows_all = true; ///< else nobody has a link with a lost node
  std::string only;      ///< if set, only this one has a link with a lost node: with b
  std::string b_is_at = address_of("b");
  std::map<std::string, int> questions; ///< to that node: who has a link with the lost ones

private:
  void answer(const std::string& node, const hello::question& what) {
    ++questions[node];
    auto h = hello_of(node, true);
    for (const auto& x : machine_.peers()) {
      const auto where = x.name == "b" ? b_is_at : address_of(x.name);
      const auto bucket = bucket_of(member_hash(x.name, where), what.of);
      const bool knows = only.empty() ? knows_all : node == only && x.name == "b";
      if (x.state != peer_state::up && x.name != node && knows
          && std::binary_search(what.buckets.begin(), what.buckets.end(), bucket))
        h.members.push_back({x.name, where});
    }
    if (!h.members.empty()) step(received{channels_.at(node), packet_kind::update, encode(h)});
  }

  static options setup(const std::string& name, bool passages) {
    options o;
    o.cluster = "test";
    o.node = name;
    o.inc = {1, 1};
    o.address = address_of(name);
    o.passages = passages;
    return o;
  }
  static hello hello_of(const std::string& name, bool passages) {
    hello h;
    h.cluster = "test";
    h.node = name;
    h.inc = {2, static_cast<std::uint64_t>(name.front())};
    h.address = address_of(name);
    h.links = 1;
    h.passages = passages;
    return h;
  }

  instant now_{1s};
  membership machine_;
  std::map<std::string, channel_id> channels_;
  actions done_;
};

/// Node a with links to b, c and d, which has just lost the one to b.
void lose_b(desk& a) {
  a.comes("b", 1);
  a.comes("c", 2);
  a.comes("d", 3);
  a.run(5s);
  a.forget_actions();
  a.step(channel_lost{1, "cut"});
}

} // namespace

TEST_CASE("passages: a lost peer that does not answer is asked for within a second") {
  desk a{"a"};
  lose_b(a);
  a.run(400ms);
  CHECK(a.sent("c", packet_kind::ask_passage).empty()); // the direct way comes first
  CHECK(a.all<dial>().size() == 1);
  a.run(400ms);
  const auto to_c = a.sent("c", packet_kind::ask_passage),
             to_d = a.sent("d", packet_kind::ask_passage);
  REQUIRE((to_c.size() == 1 && to_d.size() == 1));
  CHECK(to_c[0].node == "b");
  a.forget_actions();
  a.says("d", packet_kind::passage, {to_d[0].number, "b", {}, errc::unreachable, "no link"});
  CHECK(a.all<dial>().empty());
  a.says("c", packet_kind::passage, {to_c[0].number, "b", some_ticket, errc::none, {}});
  a.says("d", packet_kind::passage, {to_d[0].number, "b", some_ticket, errc::none, {}});
  a.run(400ms);
  const auto dials = a.all<dial>();
  REQUIRE(dials.size() == 1); // the first ticket is used
  CHECK(to_string(dials[0].where) == address_of("c"));
  CHECK(dials[0].ticket == some_ticket);
  CHECK(dials[0].via == "c");

  a.step(dial_done{dials[0].id, 9});
  a.comes("b", 9, true, "c"); // both greet at once
  CHECK(a.machine().link_to("b") == 9);
  CHECK(a.shown("b").via == "c");
  CHECK(a.all<up>().back().via == "c");
  CHECK(a.machine().stats().links_via == 1);
}

TEST_CASE(
    "passages: a go-between that we have reached is tried first, and the next one if it fails") {
  desk a{"a"};
  a.comes("b", 1);
  a.comes("c", 2);
  a.reaches("d", 3);
  a.run(5s);
  a.step(channel_lost{1, "cut"});
  a.run(800ms);
  const auto number = a.sent("c", packet_kind::ask_passage).at(0).number;
  a.forget_actions();
  a.says("c", packet_kind::passage, {number, "b", some_ticket, errc::none, {}});
  CHECK(a.all<dial>().empty());
  a.says("d", packet_kind::passage, {number, "b", some_ticket, errc::none, {}});
  REQUIRE(a.all<dial>().size() == 1);
  CHECK(a.all<dial>()[0].via == "d");
  a.step(dial_failed{a.all<dial>()[0].id, "no answer"});
  REQUIRE(a.all<dial>().size() == 2);
  CHECK(a.all<dial>()[1].via == "c");
}

TEST_CASE("passages: of go-betweens that we have never reached, one that is in reach is used") {
  desk a{"a"};
  lose_b(a);
  a.run(800ms);
  const auto number = a.sent("c", packet_kind::ask_passage).at(0).number;
  a.forget_actions();
  for (const auto* x : {"c", "d"})
    a.says(x, packet_kind::passage, {number, "b", some_ticket, errc::none, {}});
  CHECK(a.all<dial>().empty());
  const auto looked_for = a.all<verify>();
  REQUIRE(looked_for.size() == 2);
  CHECK(to_string(looked_for[1].where) == address_of("d"));
  a.step(verified{looked_for[1].id, "d", {}});
  REQUIRE(a.all<dial>().size() == 1);
  CHECK(a.all<dial>()[0].via == "d");
}

TEST_CASE("passages: the node with the larger name asks later, so that the two do not cross") {
  desk z{"z"};
  lose_b(z);
  z.run(1400ms);
  CHECK(z.sent("c", packet_kind::ask_passage).empty());
  z.run(200ms);
  CHECK(z.sent("c", packet_kind::ask_passage).size() == 1);
}

TEST_CASE(
    "passages: a link through a go-between is given up for a direct one as soon as that works") {
  desk a{"a"};
  lose_b(a);
  a.comes("b", 9, true, "c");
  REQUIRE(a.shown("b").via == "c");
  for (int i = 0; i < 20; ++i) { // direct attempts fail
    a.run(1s);
    for (const auto& x : a.all<dial>()) a.step(dial_failed{x.id, "no answer"});
  }
  CHECK(a.machine().link_to("b") == 9);
  CHECK(a.shown("b").reason == "no answer");
  CHECK(a.sent("c", packet_kind::ask_passage).empty());
  a.forget_actions();
  a.run(12s);
  REQUIRE(a.all<dial>().size() == 1);
  const auto direct = a.all<dial>()[0];
  CHECK(direct.ticket.empty());
  CHECK(to_string(direct.where) == address_of("b"));
  // The shell closes the old connection first.
  a.step(channel_lost{9, "replaced"});
  a.step(dial_done{direct.id, 10});
  a.comes("b", 10);
  CHECK(a.machine().link_to("b") == 10);
  CHECK(a.shown("b").via.empty());
  CHECK(a.machine().stats().links_via == 0);
}

TEST_CASE("passages: if a go-between ends, the others are asked within a second") {
  desk a{"a"};
  lose_b(a);
  a.comes("b", 9, true, "c");
  a.run(3s);
  a.forget_actions();
  a.step(channel_lost{9, "gone"});
  a.step(channel_lost{2, "gone"});
  a.run(800ms);
  CHECK_FALSE(a.sent("d", packet_kind::ask_passage).empty());
}

TEST_CASE("passages: a peer whose host name only the go-between knows is asked for") {
  desk a{"a"};
  a.comes("c", 2);
  a.b_is_at = "b.internal:4369";
  a.hears_of("b", a.b_is_at);
  a.run(4s);
  CHECK(a.sent("c", packet_kind::ask_passage).empty()); // the name is being looked up
  REQUIRE(a.all<look_up>().size() == 1);
  a.step(looked_up{a.all<look_up>()[0].id, {}, "the name cannot be resolved"});
  a.run(200ms);
  REQUIRE(a.sent("c", packet_kind::ask_passage).size() == 1);
  CHECK(a.sent("c", packet_kind::ask_passage)[0].node == "b");
  CHECK(a.all<dial>().empty());
}

TEST_CASE("passages: a newcomer is asked while another go-between is tried, and is the next one") {
  desk a{"a"};
  lose_b(a);
  a.run(800ms);
  const auto number = a.sent("c", packet_kind::ask_passage).at(0).number;
  a.says("c", packet_kind::passage, {number, "b", some_ticket, errc::none, {}});
  a.run(400ms);
  const auto first = a.all<dial>().back();
  REQUIRE(first.via == "c");
  a.forget_actions();
  a.comes("e", 9);
  a.run(600ms);
  const auto to_e = a.sent("e", packet_kind::ask_passage);
  REQUIRE(to_e.size() == 1);
  a.says("e", packet_kind::passage, {to_e[0].number, "b", some_ticket, errc::none, {}});
  CHECK(a.all<dial>().empty());
  a.step(dial_failed{first.id, "no answer"});
  REQUIRE(a.all<dial>().size() == 1);
  CHECK(a.all<dial>()[0].via == "e");
}

TEST_CASE(
    "passages: of two nodes that get a link with a newcomer, the smaller name asks it first") {
  for (const std::string name : {"a", "z"}) {
    desk x{name};
    x.comes("b", 1);
    x.comes("c", 2, false);
    x.run(5s);
    x.step(channel_lost{1, "cut"});
    x.run(30s); // nobody can help
    x.comes("e", 3);
    x.run(700ms);
    CHECK(x.sent("e", packet_kind::ask_passage).size() == (name == "a" ? 1 : 0));
    x.run(1s);
    CHECK(x.sent("e", packet_kind::ask_passage).size() == 1);
  }
}

TEST_CASE("passages: nodes without the option are not asked, and a refusal of the peer is final") {
  desk a{"a"};
  a.comes("b", 1);
  a.comes("c", 2, false);
  a.run(5s);
  a.forget_actions();
  a.step(channel_lost{1, "cut"});
  a.run(30s);
  for (const auto& x : a.all<send>()) CHECK(open_packet(x.bytes).kind != packet_kind::ask_passage);

  // A firewall may accept the connection and close it: then the handshake of TLS fails.
  for (const auto code : {errc::version_mismatch, errc::bad_tls}) {
    desk refused{"a"};
    lose_b(refused);
    refused.run(200ms);
    REQUIRE(refused.all<dial>().size() == 1);
    refused.step(dial_failed{refused.all<dial>()[0].id, "it is refused", code});
    refused.run(1s);
    CHECK(refused.sent("c", packet_kind::ask_passage).empty() == (code != errc::bad_tls));
  }
}

TEST_CASE("passages: many lost peers do not flood a go-between with questions") {
  desk a{"a"};
  a.comes("c", 1000);
  for (channel_id i = 1; i <= 200; ++i) a.comes("n" + std::to_string(i), i, false);
  a.run(3s);
  a.forget_actions();
  for (channel_id i = 1; i <= 200; ++i) a.step(channel_lost{i, "cut"});
  a.run(1s);
  const auto first = a.sent("c", packet_kind::ask_passage).size();
  CHECK(first >= 16);
  CHECK(first <= 24);
  a.run(10s);
  CHECK(a.sent("c", packet_kind::ask_passage).size() <= first + 81);
}

TEST_CASE(
    "passages: if half of a cluster has ended, each other node is asked for all of them at once") {
  desk a{"a"};
  a.knows_all = false;
  for (channel_id i = 1; i <= 100; ++i) a.comes("n" + std::to_string(i), i);
  a.run(3s);
  a.forget_actions();
  for (channel_id i = 1; i <= 50; ++i) {
    a.step(channel_lost{i, "killed"});
    a.run(2ms);
  }
  a.run(2s);
  int sum = 0;
  for (const auto& [node, n] : a.questions) {
    CHECK(n <= 2);
    sum += n;
  }
  CHECK(a.questions.size() == 50); // the only one that has a link with them would be found
  CHECK(sum <= 62);
  CHECK(a.sent("n51", packet_kind::ask_passage).empty());

  a.questions.clear();
  a.run(600s);
  sum = 0;
  for (const auto& [node, n] : a.questions) sum += n;
  CHECK(sum >= 4 * 10); // they may be back somewhere
  CHECK(sum <= 4 * 60);
}

TEST_CASE("passages: if all others still reach many lost peers, each is asked for at once") {
  desk a{"a"};
  for (channel_id i = 1; i <= 40; ++i) a.comes("c" + std::to_string(i), i);
  for (channel_id i = 1; i <= 50; ++i) a.comes("n" + std::to_string(i), 100 + i);
  a.run(3s);
  a.forget_actions();
  for (channel_id i = 1; i <= 50; ++i) a.step(channel_lost{100 + i, "cut"});
  a.run(800ms);
  std::set<std::string> asked;
  for (channel_id i = 1; i <= 40; ++i)
    for (const auto& x : a.sent("c" + std::to_string(i), packet_kind::ask_passage))
      asked.insert(x.node);
  CHECK(asked.size() == 50);
}

TEST_CASE("passages: the only go-between among many is found while other peers are lost, too") {
  for (const auto* only : {"c1", "c20", "c33", "c50", "c64"}) {
    INFO(only);
    desk a{"a"};
    a.only = only;
    for (channel_id i = 1; i <= 64; ++i) a.comes("c" + std::to_string(i), i);
    for (channel_id i = 1; i <= 8; ++i) a.comes("n" + std::to_string(i), 100 + i);
    a.comes("b", 200);
    a.run(3s);
    a.forget_actions();
    a.step(channel_lost{200, "cut"});
    for (channel_id i = 1; i <= 8; ++i) {
      a.step(channel_lost{100 + i, "killed"});
      a.run(300ms);
    }
    const auto first = a.sent(only, packet_kind::ask_passage);
    REQUIRE_FALSE(first.empty());
    // It cannot help yet. Nobody else can, so it is asked again, and not the others in turn.
    a.says(only, packet_kind::passage,
           {first[0].number, "b", {}, errc::unreachable, "it checks its address", 2000});
    a.run(2500ms);
    CHECK(a.sent(only, packet_kind::ask_passage).size() > first.size());
  }
}

TEST_CASE("passages: a lost peer that has moved is asked for under its new address") {
  desk a{"a"};
  lose_b(a);
  a.b_is_at = "10.7.7.7:4369";
  a.hears_of("b", a.b_is_at);
  a.run(800ms);
  CHECK(a.sent("c", packet_kind::ask_passage).size() == 1);
}

TEST_CASE("passages: news of a long lost peer lead to a question, unless it connects") {
  for (const bool connects : {false, true}) {
    desk a{"a"};
    lose_b(a);
    a.knows_all = false;
    a.run(200s);
    for (const int n = a.questions["c"]; a.questions["c"] == n;) a.run(1s);
    a.run(3s); // the next question comes after half a minute, or later
    a.forget_actions();
    a.knows_all = true;
    a.tells_of("c", "b");
    a.run(1s);
    CHECK(a.sent("c", packet_kind::ask_passage).empty());
    if (connects) a.comes("b", 9);
    a.run(12s);
    CHECK(a.sent("c", packet_kind::ask_passage).empty() == connects);
  }
}

TEST_CASE("passages: a go-between joins only peers that it has direct links with") {
  desk c{"c"};
  c.comes("a", 1);
  c.reaches("b", 2);
  c.comes("d", 3);
  c.comes("e", 4, true, "d");
  c.run(500ms);
  CHECK(c.asked("a", "b").ticket.empty()); // the shell answers
  auto opened = c.all<open_passage>();
  REQUIRE(opened.size() == 1);
  CHECK(opened[0].number == 7);
  CHECK(opened[0].to_asker == 1);
  CHECK(opened[0].asker == "a");
  CHECK(opened[0].node == "b");
  CHECK(to_string(opened[0].where) == address_of("b"));
  c.asked("a", "d"); // it has connected to us, and has to do so again
  opened = c.all<open_passage>();
  REQUIRE(opened.size() == 2);
  CHECK(opened[1].where.empty());
  CHECK(c.asked("a", "nobody").code == errc::unreachable);
  CHECK(c.asked("a", "a").code == errc::unreachable);
  CHECK(c.asked("a", "e").code == errc::unreachable);
  CHECK(c.asked("e", "b").code == errc::unreachable);
  c.silent = "b"; // possibly cut off from us, too
  c.run(4s);
  CHECK(c.asked("a", "b").code == errc::unreachable);
  CHECK(c.all<open_passage>().size() == 2);
}

TEST_CASE("passages: a node that has just started is left the time for direct links") {
  desk c{"c"};
  c.comes("a", 1);
  c.run(5s);
  c.comes("b", 2);
  c.run(200ms);
  const auto answer = c.asked("a", "b");
  CHECK(answer.code == errc::unreachable);
  CHECK(answer.again_ms == 300);
  c.run(300ms);
  c.asked("a", "b");
  CHECK(c.all<open_passage>().size() == 1);
}

TEST_CASE("passages: a go-between gives a ticket when the far end has shown that it is there") {
  desk c{"c"};
  c.comes("a", 1);
  c.comes("b", 2);
  c.comes("d", 3);
  c.run(500ms);
  for (std::uint64_t number : {7u, 8u}) // the later question counts
    c.says("a", packet_kind::ask_passage, {number, "b", {}, errc::none, {}});
  c.says("d", packet_kind::ask_passage, {4, "b", {}, errc::none, {}});
  CHECK(c.pings_of("b") == 1);
  CHECK(c.all<open_passage>().empty());
  c.shows_up("b");
  const auto opened = c.all<open_passage>();
  REQUIRE(opened.size() == 2);
  CHECK((opened[0].asker == "a" && opened[0].number == 8));
  CHECK((opened[1].asker == "d" && opened[1].number == 4));

  c.says("a", packet_kind::ask_passage, {9, "b", {}, errc::none, {}}); // it was there just now
  CHECK(c.all<open_passage>().size() == 3);
  c.run(1s);
  c.says("a", packet_kind::ask_passage, {10, "b", {}, errc::none, {}});
  c.says("d", packet_kind::ask_passage, {5, "b", {}, errc::none, {}});
  CHECK(c.pings_of("b") == 2);
  c.step(channel_lost{1, "gone"});
  c.shows_up("b");
  CHECK(c.all<open_passage>().size() == 4); // for d only

  // A peer that gets too many packets ignores some.
  c.run(1s);
  c.says("d", packet_kind::ask_passage, {6, "b", {}, errc::none, {}});
  c.run(1s);
  c.says("d", packet_kind::ask_passage, {6, "b", {}, errc::none, {}});
  CHECK(c.pings_of("b") == 4);
}

TEST_CASE("passages: a node without the option is the far end only where it has answered") {
  desk c{"c"};
  c.comes("a", 1);
  c.comes("b", 2, false);
  c.run(500ms);
  CHECK(c.asked("a", "b").message.contains("is checking its address"));
  c.run(200ms);
  REQUIRE(c.all<verify>().size() == 1);
  c.step(verified{c.all<verify>()[0].id, "somebody else", {}});
  c.asked("a", "b");
  CHECK(c.all<open_passage>().empty());
  c.run(200ms);
  REQUIRE(c.all<verify>().size() == 2);
  c.step(verified{c.all<verify>()[1].id, "b", {}});
  c.asked("a", "b");
  REQUIRE(c.all<open_passage>().size() == 1);
  CHECK(to_string(c.all<open_passage>()[0].where) == address_of("b"));
}

TEST_CASE("passages: a node without the option neither asks nor helps nor comes") {
  desk c{"c", false};
  c.reaches("a", 1);
  c.reaches("b", 2);
  CHECK(c.asked("a", "b").code == errc::limit_reached);
  c.says("a", packet_kind::come, {0, "b", some_ticket, errc::none, {}});
  c.step(channel_lost{2, "cut"});
  c.run(10s);
  CHECK(c.sent("a", packet_kind::ask_passage).empty());
  CHECK(c.all<open_passage>().empty());
  CHECK(c.all<fetch_passage>().empty());
}

TEST_CASE("passages: a node comes only to where the go-between has answered, at a limited rate") {
  desk b{"b"};
  b.reaches("c", 1);
  b.comes("d", 2);
  b.says("d", packet_kind::come, {0, "a", some_ticket, errc::none, {}});
  CHECK(b.all<fetch_passage>().empty());
  for (int i = 0; i < 100; ++i)
    b.says("c", packet_kind::come, {0, "a", some_ticket, errc::none, {}});
  const auto all = b.all<fetch_passage>();
  CHECK(all.size() == 16);
  CHECK(to_string(all.at(0).where) == address_of("c"));
  CHECK(all.at(0).ticket == some_ticket);
}

TEST_CASE("passages: a relayed link that gives way to a direct connection says so") {
  desk a{"a"};
  a.reaches("c", 1);
  a.comes("b", 2, true, "c");
  a.step(channel_lost{2, "closed", true});
  a.step(channel_lost{1, "closed", true});
  const auto all = a.all<down>();
  CHECK(all.at(0).reason == "a direct link replaces the relayed one");
  CHECK(all.at(1).reason == "closed");
}

TEST_CASE("passages: a peer's host counts as a relay only for a while after the relay's ping") {
  desk b{"b"};
  b.reaches("c", 1);
  b.reaches("d", 2);
  const auto ping = [&](channel_id channel, std::uint64_t nonce) {
    const auto bytes = pack_number(packet_kind::ping, nonce);
    b.step(received{channel, packet_kind::ping, open_packet(bytes).body});
  };
  ping(1, 0);
  ping(2, 17);
  CHECK(b.relay_on_host("10.0.0.99") == "c");
  CHECK(b.relay_on_host("::ffff:10.0.0.99") == "c");
  CHECK(b.relay_on_host("10.0.0.100").empty());
  b.run(15s);
  CHECK(b.relay_on_host("10.0.0.99").empty());
}
