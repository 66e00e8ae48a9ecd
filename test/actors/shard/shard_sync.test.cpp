// What concurrent syncs cost the endpoint, and what each of them covers.
#include "test/actors/socket_nodes.hpp"
#include "test/actors/virtual_nodes.hpp"

using namespace fixture;

TEST_CASE("any number of waiting syncs send the endpoint two requests for each shard") {
  two_socket_nodes net{patient(4)};
  REQUIRE(eventually([&] { return net.a.sync(patience)->synced.size() == 1; }));
  const auto before = net.links.requests();
  auto paused = net.links.pause();
  std::vector<std::future<rollcall::expected<rollcall::sync_reply>>> replies(1000);
  for (std::size_t i = 0; i < replies.size(); ++i)
    replies[i] = net.a.async(rollcall::sync_msg{60'000 + i % 10});
  REQUIRE(net.a.stats()); // All groups have had their turn.
  REQUIRE(net.a.stats()); // All shards have taken them.
  paused.unlock();
  for (auto& reply : replies) CHECK(reply.get()->synced.size() == 1);
  CHECK(net.links.requests() - before == 2 * 4);
}

TEST_CASE("a shared sync covers the tracks that each of its callers has sent before") {
  notes seen;
  two_nodes net{patient(4)};
  REQUIRE(net.run_until([&] { return net.a.sync(patience)->synced.size() == 1; }));
  const auto ada = net.idle("a");
  for (int i = 0; i < 500; ++i) {
    const auto topic = std::to_string(i);
    rollcall::compat::anon_send(net.a.as_actor(), rollcall::track_msg{ada.address(), topic, "ada"});
    REQUIRE(net.a.async(rollcall::sync_msg{60'000},
                        [&, topic](const auto&) { seen.add(keys(net.b.list(topic))); }));
  }
  REQUIRE(net.run_until([&] { return seen.get().size() == 500; }));
  CHECK(seen.count("ada") == 500);
}
