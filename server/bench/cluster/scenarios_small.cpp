#include "bench/cluster/node.hpp"
#include "bench/cluster/scenarios.hpp"

#include <fmt/format.h>

namespace rollcall::bench {

namespace {

/// Two nodes that know each other.
struct couple {
  node a{"a", ""};
  node b{"b", a.address()};

  couple() {
    a.ask(R"({"op":"track","as":"x","topic":"warm","key":"up"})");
    until_counted(b, "warm", 1);
  }
};

} // namespace

void burst(const sizes& n) {
  couple both;
  const auto from = steady::now();
  both.a.send(fmt::format(
      R"({{"op":"track_many","as":"y","topic":"burst","keys":[0,{}],"meta":{{"name":"user","status":"online"}}}})",
      n.burst));
  until_counted(both.b, "burst", n.burst);
  print_figure(fmt::format("burst_{}_ns", n.burst), ms_since(from) * 1e6);
}

void late_join(const sizes& n) {
  node a{"a", ""};
  a.track_many("x", "lobby", 0, n.late);
  node b{"b", a.address()};
  const auto ready = steady::now();
  until_counted(b, "lobby", n.late);
  print_figure(fmt::format("late_join_{}_ns", n.late), ms_since(ready) * 1e6);
}

} // namespace rollcall::bench
