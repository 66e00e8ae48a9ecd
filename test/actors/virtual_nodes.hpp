// Shorthands for tests on a virtual cluster. Use it for several nodes, unless threads are the
// subject.
#pragma once

#include "rollcall/testing.hpp"
#include "test/support/fixture.hpp"

#include <optional>

namespace fixture {

/// The processes of "a", "b" and "c". Each joins the cluster with its first `node` or `started`.
class virtual_nodes : public rollcall::testing::cluster {
public:
  explicit virtual_nodes(std::uint64_t seed = 1)
      : cluster(seed, 3, [](auto& /*system*/, const auto& /*options*/) {}) {}

  rollcall::cluster_node node(std::string_view name) {
    auto& sys = system(name);
    auto& found = nodes_[&sys];
    if (!found)
      found = *rollcall::start_cluster(sys, *rollcall::read_cluster_options(sys.config()));
    return found;
  }

  /// Starts a tracker once the node has its links.
  rollcall::tracker started(std::string_view name, const rollcall::tracker_options& options,
                            const rollcall::handler_factory& handler = {}) {
    const auto home = node(name);
    advance(2s);
    const auto tracker = rollcall::start_tracker(system(name), handler, options, home);
    REQUIRE(tracker);
    return *tracker;
  }

  /// Spawns an actor that echoes numbers.
  caf::actor idle(std::string_view name) {
    return actors_.emplace_back(system(name).spawn(
        [](caf::event_based_actor*) { return caf::behavior{[](std::int32_t x) { return x; }}; }));
  }

  /// Drops the frames between two nodes, or stops that. Their link stays up.
  void block(const std::string& one, const std::string& other, bool blocks = true) {
    for (const auto& [from, to] : {std::pair{one, other}, {other, one}})
      REQUIRE((blocks ? node(from).block(to) : node(from).unblock(to)));
  }

  /// Sends a request from an actor of that node, and returns the response.
  template <class Reply, class Handle, class Message>
  rollcall::expected<Reply> ask(std::string_view name, const Handle& to, const Message& message) {
    std::optional<rollcall::expected<Reply>> result;
    system(name).spawn([&](caf::event_based_actor* self) {
      rollcall::send_request(self, to, message)
          .then([&](Reply& reply) { result.emplace(std::move(reply)); },
                [&](caf::error& why) { result.emplace(std::move(why)); });
    });
    REQUIRE(run_until([&] { return result.has_value(); }));
    return result.value();
  }

private:
  std::map<const caf::actor_system*, rollcall::cluster_node> nodes_;
  std::vector<caf::actor> actors_;
};

struct two_nodes : virtual_nodes {
  explicit two_nodes(const rollcall::tracker_options& options = patient(),
                     const rollcall::handler_factory& of_b = {})
      : a(started("a", options)), b(started("b", options, of_b)) {}

  rollcall::tracker a, b;
};

} // namespace fixture
