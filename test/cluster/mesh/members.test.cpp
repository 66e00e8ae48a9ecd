// Peer exchange: nodes compare digests of the members that they know, and list those that differ.
#include "cluster/mesh/membership.hpp"
#include "test/support/catch.hpp"

#include <algorithm>
#include <memory>

using namespace rollcall;
using namespace rollcall::cluster;
using namespace rollcall::cluster::mesh;
using namespace std::chrono_literals;

namespace {

std::string address_of(int i) {
  return "10.0." + std::to_string(i / 200) + "." + std::to_string(1 + i % 200) + ":1";
}

hello node(const std::string& name, const std::string& address) {
  hello x;
  x.cluster = "test";
  x.node = name;
  x.inc = {20, 20};
  x.address = address;
  x.links = 1;
  return x;
}

/// A machine that has links with members `from` to `to` - 1 of a list.
struct knower {
  instant now = 1000ms;
  std::unique_ptr<membership> machine;
  channel_id last = 0;

  knower(const std::string& name, const std::string& address, int from, int to) {
    options o;
    o.cluster = "test";
    o.node = name;
    o.inc = {10, 10};
    o.address = address;
    machine = std::make_unique<membership>(std::move(o), now);
    for (int i = from; i < to; ++i)
      hears(packet_kind::hello, node("node-" + std::to_string(i), address_of(i)), ++last);
    machine->step(tick{}, now += 100ms);
  }
  /// Returns the hellos, of any kind, that it sends over the channel.
  std::vector<hello> hears(packet_kind kind, const hello& x, channel_id channel) {
    const auto bytes = encode(x);
    std::vector<hello> result;
    for (const auto& a : machine->step(received{channel, kind, bytes}, now))
      if (const auto* s = std::get_if<mesh::send>(&a); s != nullptr && s->to == channel)
        if (auto d = decode_hello(open_packet(s->bytes).body); d.code == errc::none)
          result.push_back(std::move(d.hello));
    return result;
  }
};

/// `a` has dialed `b`. Returns all hellos of the exchange, in order.
std::vector<hello> exchange(knower& a, const std::string& name_a, knower& b) {
  constexpr channel_id c = 9999;
  auto first = node(name_a, address_of(390));
  first.inc = {10, 10};
  first.links = static_cast<std::uint32_t>(a.machine->links());
  // The same digest as that of a's machine: see `membership::hello_to`.
  hello::knowledge known;
  for (const auto& p : a.machine->peers()) known.add(member_hash(p.name, p.address));
  first.known = known;
  std::vector<hello> all{first};
  auto answers = b.hears(packet_kind::hello, first, c);
  REQUIRE(answers.size() == 1);
  all.push_back(answers[0]);
  // From here on a has a link with b.
  auto of_b = node("b", address_of(391));
  of_b.inc = answers[0].inc;
  a.hears(packet_kind::hello, of_b, c);
  for (bool to_a = true; !answers.empty(); to_a = !to_a) {
    const auto x = answers.front();
    answers =
        (to_a ? a : b)
            .hears(to_a && all.size() == 2 ? packet_kind::welcome : packet_kind::update, x, c);
    all.insert(all.end(), answers.begin(), answers.end());
    REQUIRE(all.size() < 10);
  }
  return all;
}

std::size_t told(const std::vector<hello>& all) {
  std::size_t n = 0;
  for (const auto& x : all) n += x.members.size();
  return n;
}

} // namespace

TEST_CASE("members: a digest does not depend on the order, and shows which bucket differs") {
  hello::knowledge a{0, 0, std::vector<std::uint16_t>(64)}, b = a;
  for (int i = 0; i < 100; ++i) a.add(member_hash("n" + std::to_string(i), address_of(i)));
  for (int i = 99; i >= 0; --i) b.add(member_hash("n" + std::to_string(i), address_of(i)));
  CHECK(a.root == b.root);
  CHECK(differing(a.buckets, b.buckets).empty());
  const auto more = member_hash("m", address_of(7));
  b.add(more);
  CHECK(a.root != b.root);
  CHECK(b.count == 101);
  const auto where = differing(a.buckets, b.buckets);
  REQUIRE(where.size() == 1);
  CHECK(where[0] == bucket_of(more, 64));
  CHECK(member_hash("n", "10.0.0.1:1") != member_hash("n", "10.0.0.2:1"));
  CHECK(member_hash("ab", "c") != member_hash("a", "bc"));
  CHECK(buckets_for(0) == 1);
  CHECK(buckets_for(100) == 64);
  CHECK(buckets_for(4096) == max_hello_buckets);
}

TEST_CASE("members: a node that knows no members gets the whole list with its welcome") {
  knower b{"b", address_of(391), 0, 100};
  auto newcomer = node("z", address_of(390));
  newcomer.links = 0;
  newcomer.known = hello::knowledge{};
  const auto answer = b.hears(packet_kind::hello, newcomer, 5000);
  REQUIRE(answer.size() == 1);
  CHECK(answer[0].members.size() == 100);
}

TEST_CASE("members: nodes that know the same members list none") {
  knower a{"a", address_of(390), 0, 100}, b{"b", address_of(391), 0, 100};
  const auto all = exchange(a, "a", b);
  CHECK(told(all) == 0);
  CHECK(all.size() == 2);
  CHECK(all[1].known->buckets.empty());
}

TEST_CASE("members: if two sets differ, only the buckets that differ are listed") {
  knower a{"a", address_of(390), 0, 100}, b{"b", address_of(391), 4, 104};
  const auto all = exchange(a, "a", b);
  // Eight members differ, and a bucket has two members on average.
  CHECK(told(all) >= 8);
  CHECK(told(all) <= 60);
  const auto knows = [](const knower& x, int i) {
    const auto peers = x.machine->peers();
    return std::any_of(peers.begin(), peers.end(), [&](const cluster_peer& p) {
      return p.name == "node-" + std::to_string(i);
    });
  };
  for (int i = 0; i < 104; ++i) {
    INFO(i);
    CHECK(knows(a, i));
    CHECK(knows(b, i));
  }
}

TEST_CASE("members: a peer that repeats its question is answered four times, then every 250 ms") {
  knower b{"b", address_of(391), 0, 100};
  b.hears(packet_kind::hello, node("a", address_of(390)), 5000);
  auto question = node("a", address_of(390));
  question.asks = hello::question{1, {0}};
  std::size_t answers = 0;
  for (int i = 0; i < 100; ++i) answers += b.hears(packet_kind::update, question, 5000).size();
  CHECK(answers == 4);
  b.now += 300ms;
  CHECK(b.hears(packet_kind::update, question, 5000).size() == 1);
}
