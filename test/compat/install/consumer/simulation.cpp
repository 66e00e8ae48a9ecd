// A whole cluster in one thread, on virtual time: users can test the effects of a
// partition, a crash or a slow network. Link rollcall::simulation; neither CAF nor a
// network is needed.
#include "rollcall/simulation.hpp"

#include <chrono>
#include <cstdio>

using namespace std::chrono_literals;
namespace sim = rollcall::sim;

namespace {

int failures = 0;

void check(bool well, const char* what) {
  std::printf("%s: %s\n", well ? "ok" : "FAILED", what);
  failures += !well;
}

/// Our own scenario: three nodes, a partition longer than down_period, a crash.
void split_and_heal() {
  auto settings = sim::settings::calm(3);
  settings.shards = 2;
  sim::world w{42, settings};
  w.start_all();
  w.run_until(10s);
  w.track(0, "lobby", "ada");
  w.run_until(11s);
  check(w.sees(1, "lobby", "ada") && w.sees(2, "lobby", "ada"), "all see ada");

  const sim::links around_0{{0, 1}, {0, 2}, {1, 0}, {2, 0}};
  w.cut(around_0);
  w.run_until(w.now() + w.options().effective_down_period() + 2 * w.options().broadcast_period);
  check(!w.sees(1, "lobby", "ada"), "ada is hidden after down_period");
  w.track(0, "lobby", "eve");

  w.heal(around_0);
  const auto healed = w.now();
  // Takes at most the heartbeat interval of an idle node, and two periods.
  check(w.run_until(healed + 8 * w.options().broadcast_period, [&] { return w.agreed(); }),
        "after healing all agree");
  check(w.sees(2, "lobby", "eve"), "and see the changes that they missed");

  w.stop(0, false);
  w.run_until(w.now() + w.options().effective_down_period() + 2 * w.options().broadcast_period);
  check(!w.sees(1, "lobby", "ada"), "presences of the crashed node are hidden");
  w.check_all();
}

/// Random runs with the faults that are relevant to the application.
void seeds() {
  sim::mix mix;
  std::string unknown;
  sim::parse_faults("loss,partition,crash,clog", mix.faults, unknown);
  std::uint64_t failed = 0;
  for (std::uint64_t seed = 1; seed <= 50; ++seed) {
    const sim::outcome was = sim::run(seed, mix);
    if (was.passed()) continue;
    ++failed;
    std::printf("seed %llu: %s\n", static_cast<unsigned long long>(seed), was.what.c_str());
    const sim::script story = sim::drawn(seed, mix);
    const auto small = sim::shrink(story);
    std::fputs(sim::in_words(small.story).c_str(), stdout);
  }
  check(failed == 0, "50 random runs");
}

} // namespace

int main() {
  try {
    split_and_heal();
    seeds();
  } catch (const sim::violation& v) {
    check(false, v.what()); // names the invariant: "S4: …"
  }
  return failures == 0 ? 0 : 1;
}
