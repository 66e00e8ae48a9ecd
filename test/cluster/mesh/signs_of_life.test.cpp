// Signs of life: how often a node sends them, and how long a silent link is kept.
#include "cluster/wire/packet.hpp"
#include "test/support/catch.hpp"
#include "test/sim/mesh/world.hpp"

#include <string>
#include <variant>

using namespace rollcall;
using namespace rollcall::cluster;
using namespace rollcall::cluster::mesh;
using namespace rollcall::cluster::mesh::test;
using namespace std::chrono_literals;

namespace {

options options_of(const std::string& node) {
  options x;
  x.cluster = "c";
  x.node = node;
  x.inc = {1, 1};
  return x;
}

/// A machine with links to `peers` others, over the channels 1, 2 …
membership with_links(std::size_t peers) {
  membership m{options_of("a"), 0ms};
  for (std::size_t i = 1; i <= peers; ++i) {
    hello h;
    h.cluster = "c";
    h.node = "n" + std::to_string(i);
    h.inc = {2, i};
    m.step(received{i, packet_kind::hello, encode(h)}, 1ms);
  }
  REQUIRE(m.links() == peers);
  return m;
}

/// Runs the machine while all peers send signs of life. Returns those that it sends.
std::vector<std::string> signs_in(membership& m, instant& now, millis time) {
  std::vector<std::string> result;
  for (const auto end = now + time; now < end; now += 100ms) {
    for (channel_id i = 1; i <= m.links(); ++i) m.step(received{i, packet_kind::alive, {}}, now);
    for (auto& x : m.step(tick{}, now))
      if (auto* out = std::get_if<send>(&x);
          out && open_packet(out->bytes).kind == packet_kind::alive)
        result.push_back(std::move(out->bytes));
  }
  return result;
}

void start_sixty(world& w) {
  for (std::size_t i = 0; i < 60; ++i)
    w.start("n" + std::to_string(i), i,
            i == 0 ? std::vector<std::size_t>{} : std::vector<std::size_t>{0});
  REQUIRE(w.run_until([&] { return w.full_mesh(); }, 10s));
}

} // namespace

TEST_CASE("with few links a sign of life is sent on each every two seconds, in one byte") {
  auto m = with_links(8);
  instant now{1};
  signs_in(m, now, 10s);
  const auto sent = signs_in(m, now, 60s);
  CHECK(sent.size() >= 8 * 29);
  CHECK(sent.size() <= 8 * 31);
  for (const auto& x : sent) CHECK(x.size() == 1);
}

TEST_CASE("with many links signs of life are less frequent, and announce the time of the next") {
  for (const std::size_t links : {64u, 100u, 120u}) {
    auto m = with_links(links);
    instant now{1};
    signs_in(m, now, 20s);
    const auto sent = signs_in(m, now, 160s);
    CHECK(sent.size() <= 160 * 16 + links);
    CHECK(sent.size() >= 160 * 16 * 8 / 10 - links);
    for (const auto& x : sent) REQUIRE(read_alive(open_packet(x).body) == links * 1000 / 16);
  }
  auto m = with_links(1000);
  instant now{1};
  signs_in(m, now, 20s);
  const auto sent = signs_in(m, now, 80s);
  CHECK(sent.size() <= 11 * 1000);
  for (const auto& x : sent) REQUIRE(read_alive(open_packet(x).body) == 8000);
}

TEST_CASE("a silent link is kept for two and a half promised intervals, but 20 s at most") {
  struct row {
    std::uint64_t promised;
    millis silence;
  };
  for (const auto& x : {row{0, 5s}, row{1, 5s}, row{2000, 5s}, row{6250, 15'625ms}, row{8000, 20s},
                        row{9000, 20s}, row{std::uint64_t{1} << 63, 20s}}) {
    auto m = with_links(1);
    const auto packet = pack_alive(x.promised);
    instant now{100};
    m.step(tick{}, now);
    m.step(received{1, packet_kind::alive, open_packet(packet).body}, now);
    const auto heard = now;
    while (m.links() != 0 && now < 60s) m.step(tick{}, now += 100ms);
    CHECK(now - heard >= x.silence);
    CHECK(now - heard <= x.silence + 200ms);
  }
}

TEST_CASE("a peer that promises no interval any more is down after the usual silence") {
  auto m = with_links(1);
  const auto packet = pack_alive(8000);
  instant now{100};
  m.step(received{1, packet_kind::alive, open_packet(packet).body}, now);
  for (int i = 0; i < 10; ++i) m.step(tick{}, now += 100ms);
  m.step(received{1, packet_kind::alive, {}}, now);
  const auto heard = now;
  while (m.links() != 0 && now < 60s) m.step(tick{}, now += 100ms);
  CHECK(now - heard <= 5200ms);
}

TEST_CASE("a silent link ends in time, however often this node has something to tell") {
  auto m = with_links(1);
  instant now{1};
  for (trackers_changed x; m.links() != 0 && now < 60s; now += 500ms) {
    x.trackers.resize(1 - x.trackers.size());
    m.step(x, now); // a tick is due since the last one
    while (m.next_tick() <= now) m.step(tick{}, now);
  }
  CHECK(now <= 6s);
}

TEST_CASE("a sign of life that cannot be read is counted") {
  auto m = with_links(1);
  m.step(received{1, packet_kind::alive, "\x80"}, 100ms);
  CHECK(m.stats().dropped_unknown == 1);
  CHECK(m.links() == 1);
}

TEST_CASE("an idle mesh of sixty nodes loses no link, also after most of them have left",
          "[large]") {
  world w{21};
  start_sixty(w);
  for (auto* x : w.living()) x->downs.clear();
  w.run(60s);
  for (auto* x : w.living()) CHECK(x->downs.empty());
  auto all = w.living();
  for (std::size_t i = 10; i < all.size(); ++i) w.leave(*all[i]);
  w.run(1s);
  for (auto* x : w.living()) x->downs.clear();
  w.run(60s);
  for (auto* x : w.living()) CHECK(x->downs.empty());
  CHECK(w.full_mesh());
  CHECK(w.broken.empty());
}

TEST_CASE("in a mesh of sixty nodes a silent one is down within 10 s", "[large]") {
  world w{22};
  start_sixty(w);
  w.run(20s);
  auto all = w.living();
  w.power_off(*all.back());
  w.run(10s);
  for (auto* x : w.living()) CHECK(x->links.size() == 58);
}
