// A shard that dies within a step of its state machine, which only a failed allocation can cause.
#include "test/actors/service/puppet.hpp"
#include "test/actors/virtual_nodes.hpp"

#include <cstdlib>
#include <new>

#if defined(__SANITIZE_ADDRESS__) || defined(__SANITIZE_THREAD__)
#  define SANITIZER_HAS_OPERATOR_NEW
#elif defined(__has_feature)
#  if __has_feature(address_sanitizer) || __has_feature(thread_sanitizer)
#    define SANITIZER_HAS_OPERATOR_NEW
#  endif
#endif

#ifndef SANITIZER_HAS_OPERATOR_NEW

namespace {
thread_local bool next_allocation_fails = false;
} // namespace

void* operator new(std::size_t size) {
  if (!std::exchange(next_allocation_fails, false))
    if (auto* const memory = std::malloc(std::max<std::size_t>(size, 1))) return memory;
  throw std::bad_alloc{};
}
void operator delete(void* memory) noexcept { std::free(memory); }
void operator delete(void* memory, std::size_t /*size*/) noexcept { std::free(memory); }

TEST_CASE("a follower gets true diffs when its shard dies within a step") {
  using namespace fixture;
  two_nodes net;
  const auto ada = net.idle("a");
  REQUIRE(net.a.track(ada, "room", "ada"));
  REQUIRE(net.b.track(net.idle("b"), "room", "bob"));
  net.advance(1s);
  std::vector<std::string> diffs;
  const auto follower = net.system("a").spawn([&](caf::event_based_actor* self) -> caf::behavior {
    follow(self, net.a, rollcall::on_topic("room"));
    return {[&](const rollcall::diff_msg& diff) { diffs.push_back(with_markers(*diff.changes)); }};
  });
  net.advance(1s);
  CHECK_FALSE(net.a.update(ada, "room", "ada", [](rollcall::meta_view) {
    meta next{{"status", std::string(1000, 'x')}};
    next_allocation_fails = true;
    return next;
  }));
  net.advance(10s);
  CHECK(diffs
        == std::vector<std::string>{"+ada! +bob!", "-ada:moved -bob:node_down! +ada", "+bob!"});
  CHECK(keys(net.b.list("room")) == "ada bob");
}

#endif
