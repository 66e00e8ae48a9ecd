// meta_as_struct: the time of `as<T>()` for a struct with five fields.
#include "rollcall/messages.hpp"

#include <benchmark/benchmark.h>

#include <string>

namespace {

struct rated_player {
  std::string name, status;
  int rating = 0;
  double score = 0;
  bool ready = false;
};

template <class Inspector>
auto inspect(Inspector& f, rated_player& x) {
  using rollcall::compat::field;
  return rollcall::compat::fields(f, "player", x, field("name", x.name), field("status", x.status),
                                  field("rating", x.rating), field("score", x.score),
                                  field("ready", x.ready));
}

void meta_as_struct(benchmark::State& state) {
  const auto data = rollcall::meta::from(rated_player{"user1234", "online", 1500, 0.75, true});
  for ([[maybe_unused]] auto round : state) {
    auto player = data.view().as<rated_player>();
    benchmark::DoNotOptimize(player);
  }
}
BENCHMARK(meta_as_struct);

} // namespace
