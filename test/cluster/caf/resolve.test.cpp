// An endpoint asks another node for the handles of several actors, and answers once.
#include "test/cluster/caf/node.hpp"
#include "test/support/catch.hpp"
#include "test/support/eventually.hpp"

#include <optional>

using namespace rollcall;
using namespace rollcall::cluster;
using namespace rollcall::cluster::test;
using namespace std::chrono_literals;

namespace {

constexpr std::uint64_t tracked_actor = 1, untracked_actor = 2, unanswered_actor = 3;

/// A shard that tracks itself. Asked for `unanswered_actor`, it kills the endpoint of its node.
caf::behavior resolving_shard(caf::event_based_actor* self, const caf::actor& endpoint) {
  self->link_to(endpoint);
  return {[](const link_changed&) {},
          [self, endpoint](const find_actors& x) {
            const auto number = x.who.at(0).actor;
            if (number == unanswered_actor) caf::anon_send_exit(endpoint, caf::exit_reason::kill);
            resolved found;
            found.handles.emplace_back(number == tracked_actor ? self->ctrl() : nullptr);
            return found;
          }};
}

/// A shard that answers nothing until it gets a `bool`.
caf::behavior stalled_shard(caf::event_based_actor* self, const caf::actor& endpoint,
                            const std::shared_ptr<std::atomic<std::size_t>>& asked) {
  self->link_to(endpoint);
  auto waiting = std::make_shared<std::optional<std::vector<caf::response_promise>>>(std::in_place);
  return {[](const link_changed&) {},
          [self, asked, waiting](const find_actors&) -> caf::result<resolved> {
            ++*asked;
            if (!*waiting) return resolved{{held_actor{}}};
            (*waiting)->push_back(self->make_response_promise());
            return caf::delegated<resolved>{};
          },
          [waiting](bool) {
            for (auto& x : **waiting) x.deliver(resolved{{held_actor{}}});
            waiting->reset();
          }};
}

expected<resolved> resolve_at_b(node& asker, const std::vector<std::uint64_t>& actors) {
  resolve_remote question{"lobby", "b", {}};
  for (const auto actor : actors) question.who.push_back({actor, {}});
  expected<resolved> result{resolved{}};
  caf::scoped_actor self{asker.system()};
  compat::request(self, asker.endpoint(), 60s, std::move(question))
      .receive([&](const resolved& x) { result = x; }, [&](caf::error& e) { result = e; });
  return result;
}

} // namespace

TEST_CASE("handles of another node come in the order asked for, or not at all if the link ends") {
  node a{"a", {}};
  node b{"b", {a.address()}};
  const auto shard = b.system().spawn(resolving_shard, b.endpoint());
  compat::anon_send(b.endpoint(), attach_shard{{"lobby", 1, 1500ms, 30s, 1200s}, 0, shard});
  REQUIRE(a.wait_links({"b"}));
  REQUIRE(b.wait_links({"a"}));

  const auto none = resolve_at_b(a, {});
  REQUIRE(none);
  CHECK(none->handles.empty());

  const auto some = resolve_at_b(a, {untracked_actor, tracked_actor, untracked_actor});
  REQUIRE(some);
  std::vector<caf::actor_id> ids;
  for (const auto& x : some->handles) ids.push_back(x ? x->id() : 0);
  CHECK(ids == std::vector<caf::actor_id>{0, shard.id(), 0});

  const auto cut = resolve_at_b(a, {tracked_actor, unanswered_actor, tracked_actor});
  REQUIRE_FALSE(cut);
  CHECK(code_of(cut.error()) == errc::unreachable);
  CHECK(a.wait_links({}));
}

TEST_CASE("a node rejects resolves of its peers while too many wait for a shard") {
  static constexpr std::size_t limit = 100;
  node a{"a", {}};
  node b{"b", {a.address()}, [](endpoint_config& x) { x.max_open_resolves = limit; }};
  const auto asked = std::make_shared<std::atomic<std::size_t>>(0);
  const auto shard = b.system().spawn(stalled_shard, b.endpoint(), asked);
  compat::anon_send(b.endpoint(), attach_shard{{"lobby", 1, 1500ms, 30s, 1200s}, 0, shard});
  REQUIRE(a.wait_links({"b"}));
  REQUIRE(b.wait_links({"a"}));
  const auto comes_true = [](const auto& holds) { return polling::eventually(holds, 2min, 5ms); };

  compat::anon_send(a.endpoint(), resolve_remote{"lobby", "b", std::vector<actor_number>(limit)});
  CHECK(comes_true([&] { return *asked == limit; }));
  CHECK(comes_true([&] {
    const auto x = resolve_at_b(a, {tracked_actor});
    return !x && code_of(x.error()) == errc::limit_reached;
  }));
  CHECK(*asked == limit);
  CHECK(b.seen().wait([](const record::state& x) {
    return std::any_of(x.events.begin(), x.events.end(), [](const cluster_event& e) {
      return e.kind == cluster_event_kind::warning && e.code == errc::limit_reached;
    });
  }));

  compat::anon_send(shard, true);
  CHECK(comes_true([&] { return static_cast<bool>(resolve_at_b(a, {tracked_actor})); }));
}
